/** How a person's answer at a prompt is read. `test/cli/vote.test.ts` has the prompt itself. */
import { PassThrough } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { askPerson, wordsOf } from "./ask-person.ts";

test("one line answers one question, and a typo repeats that question", async () => {
  const stdin = Object.assign(new PassThrough(), { isTTY: true });
  vi.spyOn(process, "stdin", "get").mockReturnValue(stdin as never);
  const shown = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => void vi.restoreAllMocks());
  const { signal } = new AbortController();
  const answers = ["First?", "Second?"].map(async (question) =>
    askPerson({ question, choices: ["yes", "no"], signal }),
  );
  for (const [question, answer] of [
    ["First?", "yse"],
    ["First?", "yes"],
    ["Second?", "no"],
  ]) {
    await expect.poll(() => shown.mock.calls.join()).toContain(question);
    shown.mockClear();
    stdin.write(`${answer}\n`);
  }
  expect(await Promise.all(answers)).toEqual(["yes", "no"]);
});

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
