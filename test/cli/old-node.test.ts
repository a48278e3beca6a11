/** Goal: an unsupported version of Node gives a message with the required versions, and no stack. Method: the current Node, without features that Node 18 lacks. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

import { root, Workplace } from "./harness.ts";

const sentence = `Quorate needs Node 26 or newer. This is Node ${process.versions.node}.`;

test("both a command and a program that imports the package say so", async () => {
  await using place = new Workplace();
  writeFileSync(
    "old.cjs",
    `delete Map.prototype.getOrInsert;
    delete require("zlib").crc32;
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
  expect(engines).toEqual({ node: ">=26" });
});
