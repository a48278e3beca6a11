/** Goal: an unsupported version of Node gives a message with the required versions, and no stack. Method: the current Node, without the features that Node 18 lacks. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

import { isSupported } from "../../src/platform/supported-node.ts";
import { root, Workplace } from "./harness.ts";

const sentence = `Quorate needs Node 20.19 or newer, except 21, 22.0 and 22.1. This is Node ${process.versions.node}.`;

test("both a command and a program that imports the package say so", async () => {
  await using place = new Workplace();
  writeFileSync(
    "old.cjs",
    `delete require("zlib").crc32;
    require("module").syncBuiltinESMExports();
    for (const name of ["isWellFormed", "toWellFormed"]) delete String.prototype[name];
    for (const name of ["toSorted", "toReversed", "toSpliced", "with"]) delete Array.prototype[name];`,
  );
  const environment = { NODE_OPTIONS: `--require ${JSON.stringify(join(place.folder, "old.cjs"))}` };
  expect(await place.runProcess(["status"], "", environment)).toEqual({
    code: 1,
    stdout: "",
    stderr: `${sentence}\n`,
  });
  writeFileSync("program.mjs", `import ${JSON.stringify(join(root, "dist/index.js"))};`);
  const program = new Workplace(join(place.folder, "program.mjs"));
  const { code, stderr } = await program.runProcess([], "", environment);
  await program[Symbol.asyncDispose]();
  expect(code).toBe(1);
  expect(stderr).toContain(`Error: ${sentence}`);
  expect(stderr).not.toContain("    at ");
});

test("package.json requires the same versions", () => {
  const { engines } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { engines: object };
  expect(engines).toEqual({ node: "^20.19.0 || >=22.2.0" });
  const versions = ["18.20.8", "20.18.3", "20.19.0", "21.7.3", "22.1.0", "22.2.0", "23.0.0", "24.1.0"];
  expect(versions.filter(isSupported)).toEqual(["20.19.0", "22.2.0", "23.0.0", "24.1.0"]);
});
