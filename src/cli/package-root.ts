/** Finds this package's files, whether it runs compiled or as TypeScript. */
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

import { nearestWith } from "../client/project.ts";
import { present } from "../core/assert.ts";

const thisFile = fileURLToPath(import.meta.url);

export const packageRoot: string = present(
  nearestWith(dirname(thisFile), "package.json"),
  "the package's files are below its package.json",
);

/** The program's main file: compiled, or TypeScript if a loader runs it directly. */
export const mainFile: string = join(
  packageRoot,
  thisFile.endsWith(".ts") ? "src/cli/main.ts" : "dist/cli/quorate.cjs",
);
