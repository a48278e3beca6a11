/** Each start of an agent has a higher number than all before, whatever its clock and its disk say. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { nextGeneration } from "./life-file.ts";

test("the number rises if the clock stands still or was set back", () => {
  const folder = temporaryFolder();
  expect(nextGeneration(folder, 5000)).toBe(5000);
  expect(nextGeneration(folder, 5000)).toBe(5001);
  expect(nextGeneration(folder, 10)).toBe(5002);
  expect(nextGeneration(folder, 9000)).toBe(9000);
});

test("an invalid file is ignored", () => {
  const folder = temporaryFolder();
  for (const text of ["", "{", '{"life":"9"}', '{"life":9.5}', "null"]) {
    writeFileSync(join(folder, "life.json"), text);
    expect(nextGeneration(folder, 7)).toBe(7);
  }
});
