/** How a person's answer at a prompt is read. `test/cli/vote.test.ts` has the prompt itself. */
import { expect, test } from "vitest";
import { wordsOf } from "./ask-person.ts";

test.each([
  [" not yet ", ["now", "not yet"], ["not yet"]],
  ["2 now", ["now", "not yet"], ["not yet", "now"]],
  ["1 2=3", ["a", "b", "c"], ["a", "b=c"]],
  ["x=1 2", ["x=1", "b"], ["x=1", "b"]],
  ["2", ["10", "20"], ["20"]],
  // The rows have no numbers here, so 1 is no choice.
  ["1", ["3", "2", "5"], ["1"]],
  ["", ["a"], []],
])("the answer %j to the choices %j is %j", (answer, choices, words) => {
  expect(wordsOf(answer, choices)).toEqual(words);
});
