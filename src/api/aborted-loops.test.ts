/** Goal: a loop ends at once when it is aborted or left. Method: groups in this process, with a backlog or with nothing to tell. */
import { expect, test } from "vitest";
import { map } from "../faces/state-kinds.ts";
import { createConsensus } from "./create-consensus.ts";

/** How many items a loop gets if it aborts at the first. */
async function countAborted(open: (signal: AbortSignal) => AsyncIterable<unknown>): Promise<number> {
  const abort = new AbortController();
  let count = 0;
  for await (const _ of open(abort.signal)) {
    abort.abort();
    count += 1;
  }
  return count;
}

async function expectLeavingEnds(idle: AsyncIterable<unknown>): Promise<void> {
  const iterator = idle[Symbol.asyncIterator]();
  const next = iterator.next();
  await iterator.return?.();
  expect(await next).toMatchObject({ done: true });
}

test("loops over a log drop their backlog, but finish a transaction", async () => {
  await using log = createConsensus("raft", "a", ["b", "c"], { state: { map: map() } });
  await log.state.map.transact({ put: { a: 1, b: 1 } });
  await Promise.all([1, 2, 3].flatMap((value) => [log.state.map.put("a", value), log.propose(value)]));
  expect(await countAborted((signal) => log.state.map.watch("", { from: 1, signal }))).toBe(2);
  expect(await countAborted((signal) => log.entries({ signal }))).toBe(1);
  expect(await countAborted((signal) => log.history({ signal }))).toBe(1);
  await expectLeavingEnds(log.history({ from: 1000, follow: true }));
});

test("so do loops over shared values", async () => {
  await using fleet = createConsensus("gossip", "a", ["b", "c"]);
  await Promise.all(["a", "b", "c"].map(async (key) => fleet.setValue(key, 1)));
  expect(await countAborted((signal) => fleet.values({ signal }))).toBe(1);
  await expectLeavingEnds(fleet.values({ prefix: "none" }));
});
