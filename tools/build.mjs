/**
 * Builds `dist` from `src`. The compiler checks the types and writes the declarations; esbuild bundles each entry point with shared chunks, and the
 * commands of clients into one CommonJS file, which Node loads soonest. Does nothing if no source has changed. `--clean` removes `dist` first. `--lenient` is for `prepare`: type errors are shown, but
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
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const startedAt = new Date();
const root = fileURLToPath(new URL("..", import.meta.url));
process.chdir(root);

/** Its time is that at which the last build without errors began. The compiler's own files don't tell: it may have run without this script. */
const stamp = "dist/.built";
if (!process.argv.includes("--clean") && isUpToDate()) process.exit(0);

const { build } = await import("esbuild").catch(() => {
  // `npm install ../quorate` in another project runs `prepare` here, and installs nothing here.
  console.error(`Run \`npm ci\` in ${root} first: its build needs the packages that this installs.`);
  process.exit(1);
});

if (process.argv.includes("--clean")) rmSync("dist", { recursive: true, force: true });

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
const entryPoints = [...published, "./dist/cli/main.js"].map((path) =>
  path.replace("./dist/", "src/").replace(/\.js$/, ".ts"),
);

/** The commands of clients are in one file, which loads all others from `main.js`. */
const otherCommands = {
  name: "other-commands",
  /** @param {import("esbuild").PluginBuild} bundle */
  setup(bundle) {
    bundle.onResolve({ filter: /^\.\/main\.ts$/ }, () => ({ path: "./main.js", external: true }));
  },
};

/** @type {import("esbuild").BuildOptions & { write: false }} */
const common = {
  outbase: "src",
  outdir: "dist",
  bundle: true,
  packages: "external",
  platform: "node",
  // Comments and white space are a fifth of the package. Stack traces still name functions and places.
  minifySyntax: true,
  minifyWhitespace: true,
  lineLimit: 500,
  target: "node20.19",
  plugins: [otherCommands],
  write: false,
  logLevel: "warning",
};
const modules = await build({
  ...common,
  entryPoints,
  chunkNames: "chunks/[hash]",
  splitting: true,
  format: "esm",
});
const commands = await build({
  ...common,
  entryPoints: ["src/cli/quorate.ts"],
  outExtension: { ".js": ".cjs" },
  format: "cjs",
  minifyIdentifiers: true,
  define: { "import.meta.url": "thisFile" },
  banner: { js: 'const thisFile = require("node:url").pathToFileURL(__filename).href;' },
});
const outputFiles = [...modules.outputFiles, ...commands.outputFiles];
const made = new Set(outputFiles.map(({ path }) => relative(root, path)));
// Programs may start during the build. So we replace each file in one step, and remove unused files last.
for (const { path, contents } of outputFiles) replace(path, contents);
for (const name of readdirSync("dist", { recursive: true, encoding: "utf8" })) {
  const path = join("dist", name);
  if (/\.c?js(\.map)?$/.test(name) && !made.has(path)) rmSync(path, { force: true });
}
for (const program of ["main.js", "quorate.cjs"]) chmodSync(join("dist/cli", program), 0o755);

// No program can import these folders, so nobody reads the comments in their declarations: 4 % of the package.
for (const folder of ["agent", "client", "files", "net", "platform"]) {
  for (const name of readdirSync(join("dist", folder), { recursive: true, encoding: "utf8" })) {
    // The package exports functions from there.
    if (!name.endsWith(".d.ts") || /^proofs|^memory-network/.test(name)) continue;
    const path = join("dist", folder, name);
    const text = readFileSync(path, "utf8");
    replace(path, Buffer.from(text.replaceAll(/^[ \t]*\/\*\*(?:(?!\*\/)[^])*\*\/\n/gm, "")));
  }
}

// Programs can only import what the package exports, so it has only the declarations that those entry points reach.
const reached = new Set(published.map((path) => join(path.replace(/\.js$/, ".d.ts"))));
for (const path of reached) {
  for (const [, target = ""] of readFileSync(path, "utf8").matchAll(/(?:from|import)\s*\(?"(\.[^"]+)"/g)) {
    reached.add(join(dirname(path), target.replace(/\.ts$/, ".d.ts")));
  }
}
const unreached = readdirSync("dist", { recursive: true, encoding: "utf8" }).filter(
  (name) => name.endsWith(".d.ts") && !reached.has(join("dist", name)),
);
replace("dist/.npmignore", Buffer.from(unreached.map((name) => `/${name}\n`).join("")));

if (status === 0) {
  writeFileSync(stamp, "");
  utimesSync(stamp, startedAt, startedAt);
}

/** Folders count, too: their time changes when a file is removed or renamed. */
function isUpToDate() {
  if (![stamp, "dist/cli/quorate.cjs", "dist/index.js"].every((path) => existsSync(path))) return false;
  const sources = readdirSync("src", { recursive: true, encoding: "utf8" }).map((name) => join("src", name));
  const settings = readdirSync(".").filter((name) => /^(package|tsconfig).*\.json$/.test(name));
  const builtAt = statSync(stamp).mtimeMs;
  return ["src", "tools/build.mjs", ...settings, ...sources].every(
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
