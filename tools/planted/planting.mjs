/** Plants bugs in the code while it is loaded or bundled. Files on disk don't change. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

/**
 * @typedef {object} Change
 * @property {string} file The file to change.
 * @property {string} text The original text, which occurs once in the file.
 * @property {string} becomes The new text.
 */

export const root = fileURLToPath(new URL("../..", import.meta.url));

/** The changed file; undefined if the original text does not occur exactly once. @param {Change} change */
export function changedSource({ file, text, becomes }) {
  const pieces = readFileSync(join(root, file), "utf8").split(text);
  return pieces.length === 2 ? pieces.join(becomes) : undefined;
}

/** Plants a bug in a bundle. Throws if its text does not occur exactly once. @param {Change} change @returns {import("esbuild").Plugin} */
export function planted(change) {
  const contents = changedSource(change);
  if (contents === undefined)
    throw new Error(`The bug's original text must occur exactly once in ${change.file}.`);
  return {
    name: "planted-bug",
    setup: (bundle) => {
      bundle.onLoad({ filter: /\.ts$/ }, ({ path }) =>
        path === join(root, change.file) ? { contents, loader: "ts" } : undefined,
      );
    },
  };
}

/**
 * Bundles `swarm-worker.mjs` with the whole simulator into one text.
 * @param {Change | undefined} change Undefined: the unchanged code.
 */
export async function swarmProgram(change) {
  const { outputFiles } = await build({
    entryPoints: [join(root, "tools/planted/swarm-worker.mjs")],
    bundle: true,
    platform: "node",
    format: "cjs",
    target: "node26",
    write: false,
    logLevel: "silent",
    plugins: change === undefined ? [] : [planted(change)],
  });
  return /** @type {import("esbuild").OutputFile} */ (outputFiles[0]).text;
}
