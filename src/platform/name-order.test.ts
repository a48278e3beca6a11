/** Goal: names sort as people expect. Method: compare with the English locale. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { compareNames } from "./name-order.ts";

test("names sort as in English, with numbers by their value", async () => {
  const english = new Intl.Collator("en", { numeric: true, sensitivity: "base" });
  const name = fc.stringMatching(/^[abB0129_.-]{1,6}$/);
  expect(["agent_10", "agent_2"].toSorted(compareNames)).toEqual(["agent_2", "agent_10"]);
  await fc.assert(
    fc.property(name, name, (one, other) => compareNames(one, other) === english.compare(one, other)),
    { numRuns: 2000 },
  );
});
