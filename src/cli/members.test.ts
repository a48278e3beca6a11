/** The hints of `quorate members`. `test/cli/members.test.ts` has the command on real processes. */
import { expect, test } from "vitest";
import type { CommandFailure } from "./failure.ts";
import { refuseHalfTakeBack } from "./members.ts";

test.each([
  [["a", "b", "e"], ["c", "d"], "members promote c d"],
  [["a", "b", "c", "e"], ["d"], "members replace e d="],
])("with the plan %j, the way to take back e keeps %j", (next, _, command) => {
  const status = { members: ["a", "b", "c", "d"], learners: ["e"], next, peers: [] };
  expect(() => refuseHalfTakeBack(status as never, { e: "removed" })).toThrow(
    expect.toSatisfy(({ failure }: CommandFailure) => failure.hint.includes(command)),
  );
});
