/** Finds this package's files, whether it runs compiled or as TypeScript. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

import { assert } from "../core/assert.ts";

const thisFile = fileURLToPath(import.meta.url);

export const packageRoot: string = rootAbove(thisFile);

/** The program's main file: compiled, or TypeScript if a loader runs it directly. */
export const mainFile: string = join(
  packageRoot,
  thisFile.endsWith(".ts") ? "src/cli/main.ts" : "dist/cli/quorate.cjs",
);

function rootAbove(file: string): string {
  let folder = dirname(file);
  while (!existsSync(join(folder, "package.json"))) {
    assert(folder !== dirname(folder), "the package's files are below its package.json");
    folder = dirname(folder);
  }
  return folder;
}
