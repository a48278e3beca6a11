import type { GroupClient } from "./group-client.ts";

const pauseMsMin = 1000;
const pauseMsMax = 10_000;

/**
 * A grant that arrives after its TTL is useless, so its caller asks again. After a stall, thousands of callers may do so, and their
 * requests would keep each other's answers late for ever. So from its second late grant on, a caller backs off.
 *
 * `count`: the late grants so far. `leftMs`: the time until the caller gives up. Rejects with `ABORTED` or `CLOSED`.
 */
export async function backOffAfterLateGrant(
  { clock, questions }: GroupClient,
  count: number,
  leftMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (count < 2 || leftMs <= 0) return;
  const pauseMs = clock.random() * Math.min(pauseMsMin * 3 ** (count - 2), pauseMsMax, leftMs / 2);
  await questions.attempt<void>(
    (attempt) => {
      const timer = clock.after(pauseMs, () => attempt.succeed());
      return () => timer.clear();
    },
    { timeoutMs: Number.POSITIVE_INFINITY, signal },
  );
}
