/** Packs a commit's `node_modules/quorate` as users have it, with its dependencies bundled, for `released-program.ts`. */
import { build, type BuildOptions } from "esbuild";
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { packFolder } from "./packed-folder.ts";
import { releasedFile } from "./released-program.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

export async function packProgram(commit: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-release-"));
  const source = join(folder, "source");
  const made = join(folder, "package");
  const run = (command: string, ...args: string[]): void => {
    execFileSync(command, args, { cwd: source, stdio: ["ignore", "inherit", "inherit"] });
  };
  try {
    execFileSync("git", ["clone", "--quiet", "--shared", "--no-checkout", root, source]);
    run("git", "checkout", "--quiet", "--detach", commit);
    run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund");
    run("npm", "run", "--silent", "build");
    await bundle(source, made);
    copyFileSync(join(source, "package.json"), join(made, "package.json"));
    const file = releasedFile(commit, "package.br");
    mkdirSync(dirname(file), { recursive: true });
    packFolder(made, file);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function bundle(source: string, made: string): Promise<void> {
  const manifest = JSON.parse(readFileSync(join(source, "package.json"), "utf8")) as {
    readonly exports: Readonly<Record<string, string | { readonly default: string }>>;
  };
  const entries = Object.values(manifest.exports).flatMap((target) =>
    typeof target === "string" ? [] : [target.default],
  );
  const options = {
    absWorkingDir: source,
    outbase: "dist",
    outdir: join(made, "dist"),
    bundle: true,
    minify: true,
    platform: "node",
    format: "esm",
    target: "node26",
    mainFields: ["module", "main"],
    // Some dependencies are CommonJS, and require Node's modules.
    banner: {
      js: 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);',
    },
    logLevel: "error",
  } satisfies BuildOptions;
  await build({ ...options, entryPoints: entries, chunkNames: "chunks/[hash]", splitting: true });
  // All in one file: a CommonJS module that is imported on demand, like pino, loses its named exports in a separate file.
  await build({ ...options, entryPoints: ["./dist/cli/main.js"] });
}
