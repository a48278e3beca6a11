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
