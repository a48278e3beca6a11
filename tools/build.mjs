/**
 * Builds `dist` from `src`. The compiler checks the types and writes the declarations; Rolldown bundles each entry point with shared chunks, and the
 * start of `quorate` as CommonJS. Does nothing if no source has changed. `--clean` removes `dist` first. `--lenient` is for `prepare`: type errors are shown, but
 * don't stop `npm ci`.
 */
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { chunkByUses } from "./chunks.mjs";

const startedAt = new Date();
const root = fileURLToPath(new URL("..", import.meta.url));
process.chdir(root);

/** This file's modification time is the start of the last successful build. The compiler's files can't tell: it may have run without this script. */
const stamp = "dist/.built";
if (!process.argv.includes("--clean") && isUpToDate()) process.exit(0);

const [{ transformSync }, { build }, { parseSync, Visitor }, { bundledDeclarations }] = await Promise.all([
  import("esbuild"),
  import("rolldown"),
  import("rolldown/utils"),
  import("./bundle-declarations.mjs"),
]).catch(() => {
  // `npm install ../quorate` in another project runs `prepare` here, and installs nothing here.
  console.error(`Run \`npm ci\` in ${root} first: its build needs the packages that this installs.`);
  process.exit(1);
});

if (process.argv.includes("--clean"))
  for (const folder of ["dist", ".cache/types"]) rmSync(folder, { recursive: true, force: true });

const compiler = "node_modules/typescript/bin/tsc";
const projects = ["tsconfig.pure.json", "tsconfig.node.json"];
const { status } = spawnSync(process.execPath, [compiler, "-b", ...projects], { stdio: "inherit" });
if (status !== 0 && !process.argv.includes("--lenient")) process.exit(status ?? 1);

const manifest = /** @type {{ exports: Record<string, { default: string } | string> }} */ (
  JSON.parse(readFileSync("package.json", "utf8"))
);
/** For example `dist/raft/index.js` in `exports` is built from `src/raft/index.ts`. */
const published = Object.values(manifest.exports).flatMap((target) =>
  typeof target === "string" ? [] : [target.default],
);
const nameOf = (/** @type {string} */ path) => path.slice("./dist/".length, -".js".length);
const entryPoints = [...published.map(nameOf), "cli/main", "simulator/stories/index"];

/** These are built into files of their own: the commands, the SDK of MCP, and commander, so that the code cache covers it. */
const builtApart = new Map([
  ["./main.ts", "./main.js"],
  ["./sdk.ts", "../mcp/sdk.js"],
  ["commander", "../cli/commander.js"],
]);

/** @type {import("rolldown").Plugin} */
const ownCodeOnly = {
  name: "own-code-only",
  resolveId(id, importer) {
    return isPackage(id, importer) || builtApart.has(id)
      ? { id: builtApart.get(id) ?? id, external: "absolute" }
      : null;
  },
};

/** The SDK's validator of JSON Schema is a third of it. It checks only the forms of elicitation, which we don't use. @type {import("rolldown").Plugin} */
const noValidator = {
  name: "no-validator",
  load: (id) =>
    /server.dist.shimsNode\.mjs$/.test(id)
      ? `export { default as process } from "node:process";
        export class DefaultJsonSchemaValidator { getValidator() { throw new Error("tools/build.mjs leaves the validator out"); } }`
      : null,
};

/** The SDK turns Zod's schemas into JSON Schema only for tools, prompts and forms that are written in Zod. Ours are not. @type {import("rolldown").Plugin} */
const noZodConverter = {
  name: "no-zod-converter",
  transform(code, id) {
    if (!/zod.v4.core.(?:to-json-schema|json-schema-processors)\.js$/.test(id)) return null;
    const stubbed = code.replaceAll(
      /^export (const|function) (\w+Processor|toJSONSchema|create\w+Method)\b/gm,
      (_, kind, /** @type {string} */ name) =>
        `export const ${name} = ${name.startsWith("create") ? "() => " : ""}leftOut; ${kind} unused_${name}`,
    );
    return `${stubbed}\nfunction leftOut() { throw new Error("tools/build.mjs leaves Zod's converter out"); }`;
  },
};

/** Stack traces still name functions and classes. */
const keepingNames = {
  compress: { keepNames: { function: true, class: true } },
  mangle: { toplevel: true, keepNames: true },
  // One character beyond Latin-1 makes V8 keep a whole file with two bytes a character.
  codegen: { asciiOnly: true },
};

const outputFiles = [
  ...(await bundled(entryPoints, ownCodeOnly, {
    chunkFileNames: chunkName,
    codeSplitting: {
      groups: [{ name: chunkByUses(entryPoints), debugName: "uses" }],
      includeDependenciesRecursively: false,
    },
    minify: keepingNames,
  })),
  ...(await bundled(["cli/quorate"], ownCodeOnly, {
    format: "cjs",
    entryFileNames: "[name].cjs",
    codeSplitting: false,
    strict: true,
  })),
  ...(await bundled(["mcp/sdk"], [noValidator, noZodConverter], {})),
  ...(await bundled(["cli/commander"], [], { minify: keepingNames })),
  ...(await bundledDeclarations(published.map(nameOf))),
];
const made = new Set(outputFiles.map(({ path }) => path));
// The page runs as it is written. We only take out comments and white space, for the package's size.
for (const name of readdirSync("src/page").filter((each) => !each.endsWith(".ts"))) {
  const text = readFileSync(join("src/page", name), "utf8");
  const loader = /** @type {"js" | "css" | undefined} */ (/\.(js|css)$/.exec(name)?.[1]);
  made.add(join("dist/page", name));
  replace(
    join("dist/page", name),
    Buffer.from(loader ? transformSync(text, { loader, minify: true }).code : text),
  );
}
// Programs may start during the build. So we replace each file in one step, and remove unused files last.
for (const { path, text } of outputFiles) replace(path, Buffer.from(text));
for (const name of readdirSync("dist", { recursive: true, encoding: "utf8" })) {
  const path = join("dist", name);
  if (/\.(c?js|map|d\.ts|npmignore)$/.test(name) && !made.has(path)) rmSync(path, { force: true });
}
rmSync("dist/cli/cache", { recursive: true, force: true });
for (const program of ["main.js", "quorate.cjs"]) chmodSync(join("dist/cli", program), 0o755);

if (status === 0) {
  writeFileSync(stamp, "");
  utimesSync(stamp, startedAt, startedAt);
}

/** @param {string} id @param {string | undefined} importer */
function isPackage(id, importer) {
  return importer !== undefined && /^[\w@]/.test(id) && !id.startsWith("@oxc-project/runtime");
}

/** The licence of each package that these modules come from. @param {readonly string[]} modules */
function licencesOf(modules) {
  /** @type {Map<string, Set<string>>} */
  const packages = new Map();
  for (const id of modules) {
    const [folder, name = ""] =
      /^.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(id.replaceAll("\\", "/")) ?? [];
    if (folder === undefined) continue;
    const text = readFileSync(join(folder, "LICENSE"), "utf8");
    packages.set(text, (packages.get(text) ?? new Set()).add(name));
  }
  if (packages.size === 0) return "";
  const texts = Array.from(packages, ([text, names]) => `\n${[...names].join(", ")}:\n${text}`);
  return `/* This file holds code of others.\n${texts.join("")}*/\n`;
}

/** Folders count, too: their time changes when a file is removed or renamed. */
function isUpToDate() {
  if (![stamp, "dist/cli/quorate.cjs", "dist/index.js"].every((path) => existsSync(path))) return false;
  const sources = readdirSync("src", { recursive: true, encoding: "utf8" }).map((name) => join("src", name));
  const settings = readdirSync(".").filter((name) => /^(package|tsconfig).*\.json$/.test(name));
  const scripts = ["build", "bundle-declarations", "chunks"].map((name) => `tools/${name}.mjs`);
  const builtAt = statSync(stamp).mtimeMs;
  return ["src", ...scripts, ...settings, ...sources].every(
    (path) => path.endsWith(".test.ts") || statSync(path).mtimeMs < builtAt,
  );
}

/** @param {string} path @param {Uint8Array} contents */
function replace(path, contents) {
  if (existsSync(path) && readFileSync(path).equals(contents)) return;
  mkdirSync(dirname(path), { recursive: true });
  const temporary = `${path}.${process.pid}`;
  writeFileSync(temporary, contents);
  renameSync(temporary, path);
}

/**
 * Bundles and minifies these files of `src`.
 * @param {readonly string[]} names @param {import("rolldown").RolldownPluginOption} plugin @param {import("rolldown").OutputOptions} options
 */
async function bundled(names, plugin, options) {
  const { output } = await build({
    input: Object.fromEntries(
      names.map((name) => [name, name === "cli/commander" ? "commander" : `./src/${name}.ts`]),
    ),
    // For Node, Rolldown imports `node:module` in every entry point, also in those for browsers.
    platform: names.includes("browser/index") ? "neutral" : "node",
    // Without `using`: an old Node must parse the library, or it can't say that it is too old.
    transform: { target: "es2025" },
    plugins: [plugin],
    // `chunkByUses` needs it.
    preserveEntrySignatures: "allow-extension",
    // Or else entry points export what only our other files need.
    experimental: { chunkOptimization: false },
    write: false,
    // No `topLevelVar`: V8 builds the value of a `const` into optimized code, but loads a `var` at each use.
    output: { minify: true, comments: false, ...options },
  });
  return output.flatMap((file) =>
    file.type === "chunk"
      ? [{ path: join("dist", file.fileName), text: inLines(file.code) + licencesOf(file.moduleIds) }]
      : [],
  );
}

/**
 * Node prints the whole line of an uncaught error, so we begin a new one behind a block, or else after 1,000 characters. Breaks at
 * regular places pack better than breaks by length alone.
 * @param {string} code
 */
function inLines(code) {
  /** @type {number[]} */
  const starts = [];
  const note = (/** @type {{ start: number }} */ { start }) => void starts.push(start);
  const kinds = [
    "ExpressionStatement",
    "FunctionDeclaration",
    "ImportDeclaration",
    "MethodDefinition",
    "Property",
    "VariableDeclarator",
  ];
  new Visitor(Object.fromEntries(kinds.map((kind) => [kind, note]))).visit(
    parseSync("chunk.js", code).program,
  );
  const cuts = [0];
  for (const start of starts)
    if (code[start - 1] === "}" || start - (cuts.at(-1) ?? 0) > 1000) cuts.push(start);
  return cuts.map((cut, at) => code.slice(cut, cuts[at + 1])).join("\n");
}

/** Begins with the folder of most of its modules. So similar code is adjacent in the package, which packs better. @param {import("rolldown").PreRenderedChunk} chunk */
function chunkName({ moduleIds }) {
  const folders = moduleIds
    .map((id) => /src.(\w+)[\\/]/.exec(id.slice(root.length))?.[1] ?? "other")
    .toSorted();
  return `chunks/${folders[Math.floor(folders.length / 2)] ?? "other"}-[hash].js`;
}
