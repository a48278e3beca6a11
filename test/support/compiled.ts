/** Bundles a script with its imports into one JavaScript file. Compiling 200 files in each child process would take a second. */
import { build, buildSync, type BuildOptions, type Plugin } from "esbuild";
import { renameSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";

const cache = fileURLToPath(new URL("../../.cache/test-children", import.meta.url));
const built = new Map<string, string>();

/** Returns the path of the bundle. */
export function compiled(script: URL): string {
  const path = fileURLToPath(script);
  const before = built.get(path);
  if (before !== undefined) return before;
  const outfile = outfileOf(path, "");
  const own = `${outfile}.${process.pid}`;
  buildSync(optionsFor(path, own));
  // Another test file may build or start the same script at this moment.
  renameSync(own, outfile);
  built.set(path, outfile);
  return outfile;
}

/** Builds a changed bundle. The caller removes it. */
export async function compiledWith(script: URL, plugin: Plugin): Promise<string> {
  const path = fileURLToPath(script);
  const outfile = outfileOf(path, `.planted-${process.pid}`);
  await build({ ...optionsFor(path, outfile), plugins: [plugin] });
  return outfile;
}

function outfileOf(path: string, suffix: string): string {
  return join(cache, `${basename(path, ".ts")}${suffix}.mjs`);
}

function optionsFor(path: string, outfile: string): BuildOptions {
  return {
    entryPoints: [path],
    outfile,
    bundle: true,
    packages: "external",
    // No script uses a database. In a bundle, its driver would load at every start.
    external: ["../database/finder.ts"],
    platform: "node",
    format: "esm",
    target: "node26",
    logLevel: "warning",
  };
}
