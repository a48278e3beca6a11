/** A group that would be too large has no latency, so its size is its only obstacle. */
import { expect, it } from "vitest";
import { plan } from "./plan.ts";

it("suggests fewer failures if no group is large enough and the signatures alone miss the deadline", () => {
  const stakes = { disagreement: 1, delayPerSecond: 1, failures: 20, proof: true, deadlineMs: 10 };
  const { because, changes } = plan(stakes);
  expect(changes).toEqual([expect.stringMatching(/^Allow for 3 failures at once, and \d+ ms: raft\.$/)]);
  expect(because.at(-1)).toBe(changes[0]);
});
