/** Goal: an incomplete file of past votes gives a clear error, not an internal one. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import { readPastVotes } from "./past-votes.ts";

test.each(["right,ann,bob\nx,,\n", '{"right":"x"}', '{"right":"x","said":null}'])(
  "a file in which no voter answers is refused: %j",
  async (text) => {
    const file = join(temporaryFolder(), "past");
    writeFileSync(file, text);
    await expect(readPastVotes(file)).rejects.toThrow("The file has no votes.");
  },
);

test("two columns that could say what was right are refused, and `said` may be a voter", async () => {
  const file = join(temporaryFolder(), "past");
  writeFileSync(file, "answer,correct,ann\nx,y,y\n");
  await expect(readPastVotes(file)).rejects.toThrow("has both answer and correct");
  writeFileSync(file, "right,said\nyes,yes\n");
  expect(await readPastVotes(file)).toEqual([{ right: "yes", said: { said: "yes" } }]);
});

test.each([",right,ann\n0,x,y\n", '"","right","ann"\n"1","x","y"\n', ",Unnamed: 0,right,ann\n0,0,x,y\n"])(
  "the row numbers of a data frame are no voter: %j",
  async (text) => {
    const file = join(temporaryFolder(), "past");
    writeFileSync(file, text);
    expect(await readPastVotes(file)).toEqual([{ right: "x", said: { ann: "y" } }]);
    writeFileSync(file, `${text.trim()},z\n`);
    await expect(readPastVotes(file)).rejects.toThrow("a cell without a name above it: z");
  },
);

test("whole numbers are the same answers in a column that pandas wrote as floats", async () => {
  const file = join(temporaryFolder(), "past");
  writeFileSync(file, "right,ann,bob,cyd,dan\n10,10.0,-1.0,1.10,v1.0\n");
  expect(await readPastVotes(file)).toEqual([
    { right: "10", said: { ann: "10", bob: "-1", cyd: "1.10", dan: "v1.0" } },
  ]);
});
