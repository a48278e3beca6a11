/**
 * Packs the library and checks the file that would be published: its size, its manifest (publint), its types (attw), and whether projects of each
 * kind can `require` it, `import` every subpath and compile against it. Needs no network. With the path of a packed file, it checks that one.
 */
import { spawnSync } from "node:child_process";
import { createRequire } from "node:module";
import {
  copyFileSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";

const root = fileURLToPath(new URL("..", import.meta.url));
const modules = join(root, "node_modules");
const folder = mkdtempSync(join(tmpdir(), "quorate-package-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));

/** @param {string} name @param {string} command @param {readonly string[]} args @param {string} cwd */
function step(name, command, args, cwd) {
  console.log(`package-check: ${name}`);
  const { status, stdout, stderr, error } = spawnSync(command, args, {
    cwd,
    encoding: "utf8",
    timeout: 600_000,
  });
  if (status === 0) return;
  console.error(`${stdout}${stderr}${error?.message ?? ""}`);
  console.error(`package-check: ${name} failed`);
  process.exit(1);
}

const manifest = /** @type {{ exports: object, dependencies: object }} */ (
  JSON.parse(readFileSync(join(root, "package.json"), "utf8"))
);
const subpaths = Object.keys(manifest.exports).filter((path) => path !== "./package.json");
const sourceless = subpaths.filter((path) => !existsSync(join(root, "src", path, "index.ts")));
if (sourceless.length > 0) {
  console.error(`package-check: package.json exports ${sourceless.join(", ")}, but src has no such index.ts`);
  process.exit(1);
}

function pack() {
  step("pack", "npm", ["pack", "--pack-destination", folder], root);
  const tarball = readdirSync(folder).find((name) => name.endsWith(".tgz"));
  if (tarball === undefined) throw new Error("npm pack wrote no file");
  return join(folder, tarball);
}

const packed = resolve(process.argv[2] ?? pack());
const { size } = statSync(packed);
if (size > 1_000_000) {
  console.error(`package-check: the package has ${size} bytes, more than 1 MB`);
  process.exit(1);
}
const bin = join(modules, ".bin");
step("publint", join(bin, "publint"), ["run", packed, "--strict"], root);
step("attw", join(bin, "attw"), [packed, "--ignore-rules", "cjs-resolves-to-esm"], root);

const stranger = join(folder, "stranger");
const installed = join(stranger, "node_modules", "quorate");
mkdirSync(installed, { recursive: true });
step("unpack", "tar", ["-xzf", packed, "-C", installed, "--strip-components=1"], folder);
for (const name of [...Object.keys(manifest.dependencies), "undici-types"]) {
  const place = join(stranger, "node_modules", name);
  mkdirSync(dirname(place), { recursive: true });
  symlinkSync(join(modules, name), place);
}

// The package has no room for the whole manual. A message that names one of the other pages must say where it is.
for (const path of globSync("dist/**/*.js", { cwd: installed }))
  for (const [page] of readFileSync(join(installed, path), "utf8").matchAll(
    /docs\/[\w/-]+\.md(?! in the repository)/g,
  ))
    if (!existsSync(join(installed, page))) {
      console.error(`package-check: ${path} names ${page}, which the package lacks`);
      process.exit(1);
    }

const names = subpaths.map((path) => `quorate${path.slice(1)}`);
const lines = names.map(
  (name, i) => `import * as m${i} from "${name}";\nif (typeof m${i} !== "object") throw new Error();\n`,
);
writeFileSync(join(stranger, "package.json"), JSON.stringify({ name: "stranger", private: true }));
writeFileSync(
  join(stranger, "required.cjs"),
  `if (typeof require("quorate") !== "object") throw new Error();\n`,
);
writeFileSync(join(stranger, "imported.mjs"), lines.join(""));
writeFileSync(join(stranger, "typed.mts"), lines.join(""));
step('require("quorate")', process.execPath, ["required.cjs"], stranger);
step("import every subpath", process.execPath, ["imported.mjs"], stranger);

const pure = [
  "browser",
  "core",
  "log",
  "raft",
  "paxos",
  "pbft",
  "gossip",
  "state",
  "journal",
  "driver",
  "simulator",
];
writeFileSync(
  join(stranger, "page.mjs"),
  pure.map((name) => `export * as ${name} from "quorate/${name}";\n`).join(""),
);
buildSync({
  entryPoints: [join(stranger, "page.mjs")],
  bundle: true,
  platform: "browser",
  write: false,
  logLevel: "error",
});

const server = `import { Agent } from "quorate";
Agent.init({ id: "a", dataDir: "bundled" });
Agent.start({ id: "a", dataDir: "bundled", listen: "127.0.0.1:0" }).then(async (agent) => {
  const { status } = await fetch("http://" + agent.address + "/v1/openapi.json");
  await agent.close();
  if (status !== 200) throw new Error("HTTP " + status);
});`;
buildSync({
  stdin: { contents: server, resolveDir: stranger },
  bundle: true,
  platform: "node",
  outfile: join(stranger, "bundled.cjs"),
  logLevel: "error",
});
step("an agent in a CommonJS bundle", process.execPath, ["bundled.cjs"], stranger);

const gate = `import { createConsensus, gates } from "quorate";
const group = createConsensus("raft", "a", [], { state: { gates: gates() } });
group.state.gates.once("refund", 1, () => 1).then(() => group.close());`;
buildSync({
  stdin: { contents: gate, resolveDir: stranger },
  bundle: true,
  platform: "node",
  outfile: join(stranger, "gate.cjs"),
  logLevel: "error",
});
const inContext = `const own = new Set(vm.runInNewContext("Object.getOwnPropertyNames(globalThis)"));
const lent = Object.getOwnPropertyNames(globalThis).filter((name) => !own.has(name));
const context = Object.fromEntries(lent.map((name) => [name, globalThis[name]]));
vm.runInNewContext(fs.readFileSync("gate.cjs", "utf8"), { ...context, Uint8Array });`;
step("a gate in a context like those of Jest 29", process.execPath, ["-e", inContext], stranger);

const compiler = join(modules, "typescript/bin/tsc");
/** TypeScript 7 no longer resolves modules as Node 10 did. The one that attw brings does. */
const olderCompiler = createRequire(join(modules, "@arethetypeswrong/core/package.json")).resolve(
  "typescript/lib/tsc.js",
);
const values = join(root, "test/package/values.ts");
const everySubpath = join(stranger, "typed.mts");
const script = join(root, "test/package/script.js");
const nodenext = { module: "nodenext" };
/** @type {readonly (readonly [kind: string, type: "module" | "commonjs", options: object, program: string, compiler?: string])[]} */
const projects = [
  ["ES modules", "module", nodenext, values],
  [
    "every subpath, with the types of all libraries",
    "module",
    { ...nodenext, skipLibCheck: false },
    everySubpath,
  ],
  ["CommonJS", "commonjs", nodenext, values],
  [
    "CommonJS, resolved as by Node 10",
    "commonjs",
    { module: "commonjs", moduleResolution: "node10" },
    values,
    olderCompiler,
  ],
  ["a bundler", "module", { module: "esnext", moduleResolution: "bundler" }, values],
  ["JavaScript", "module", { ...nodenext, allowJs: true, checkJs: true }, script],
  ["a library with declarations", "module", { ...nodenext, declaration: true }, values],
  ["exact optional properties", "module", { ...nodenext, exactOptionalPropertyTypes: true }, values],
];
for (const [at, [kind, type, options, program, tsc = compiler]] of projects.entries()) {
  const project = join(stranger, `project-${at}`);
  const file = basename(program);
  mkdirSync(project);
  copyFileSync(program, join(project, file));
  writeFileSync(join(project, "package.json"), JSON.stringify({ type }));
  const compilerOptions = { target: "es2022", strict: true, noEmit: true, skipLibCheck: true, ...options };
  writeFileSync(join(project, "tsconfig.json"), JSON.stringify({ compilerOptions, files: [file] }));
  step(`types: ${kind}`, process.execPath, [tsc, "-p", "."], project);
}
console.log("package-check: passed");
