/** Goal: a worker claims its next task with the acknowledgement, and leaves nothing behind. Method: real handles and state in simulated time. */
import { describe, expect, it } from "vitest";
import type { HeldTask, Task } from "./held-task.ts";
import { IdleWorkers } from "./idle-workers.ts";
import { world } from "./test-workers.ts";
import { type ClaimTask, WorkerClaims } from "./worker-claims.ts";

async function withTasks(count: number, key?: string) {
  const { small, join, during } = world();
  const [ann, bob] = [join("ann"), join("bob")];
  const values = Array.from({ length: count }, (_, number) => String(number));
  await during(100, Promise.all(values.map(async (value) => bob.queues.enqueue("mail", value, { key }))));
  return { small, ann, bob, during, values };
}

describe("a worker", () => {
  it.each([undefined, "one key"])(
    "needs one round trip for a task, and holds one at a time; key: %s",
    async (key) => {
      const { small, ann, bob, during, values } = await withTasks(20, key);
      const ending = new AbortController();
      const begun: { value: string; atMs: number }[] = [];
      const claimed: Promise<number>[] = [];
      const run = ({ value }: Task<string>): void => {
        begun.push({ value, atMs: small.nowMs });
        claimed.push(bob.queues.get("mail").then((queue) => queue.claimed));
      };
      const work = ann.queues.work("mail", run, { signal: ending.signal });
      await small.pass(2000);
      ending.abort();
      await during(100, work);
      expect(begun.map(({ value }) => value)).toEqual(values);
      expect(Math.max(...(await Promise.all(claimed)))).toBe(1);

      const startMs = small.nowMs;
      const answered = ann.queues.enqueue("mail", "another").then(() => small.nowMs - startMs);
      const roundTripMs = await during(100, answered);
      expect(begun.at(-1)!.atMs - begun[0]!.atMs).toBe(19 * roundTripMs);
    },
  );

  it.each([10, 20, 30])(
    "that is stopped %i ms after a task returns the next one without using an attempt",
    async (ms) => {
      const { small, ann, bob, during } = await withTasks(2);
      const ending = new AbortController();
      const run = (): void => small.after(ms, () => ending.abort());
      await during(1000, ann.queues.work("mail", run, { signal: ending.signal }));
      expect(await during(100, bob.queues.claim("mail"))).toMatchObject({ value: "1", attempt: 1 });
    },
  );

  it.each([
    ["after a quick task", 1, 0, 1],
    ["not after a slow one", 1, 100, 0],
    ["not if there are several", 2, 0, 0],
  ])("claims ahead %s", async (_when, concurrency, taskMs, claimed) => {
    const { small, ann, bob, during } = await withTasks(2, "one key");
    const run = async (): Promise<void> => {
      if (taskMs > 0) await new Promise<void>((resolve) => small.after(taskMs, resolve));
      // Its next batch leaves, but it hears nothing more.
      small.after(0, () => {
        ann.clock.tick();
        ann.isStopped = true;
      });
    };
    void ann.queues.work("mail", run, { concurrency });
    await small.pass(500);
    expect(await during(100, bob.queues.get("mail"))).toMatchObject({ claimed, ready: 1 - claimed });
  });

  it("that is stopped while its claim has no answer returns the task without hearing of it", async () => {
    const { small, ann, bob, during } = await withTasks(1);
    await during(100, ann.queues.enqueue("other", "opens the session"));
    const ending = new AbortController();
    ann.isStopped = true;
    void ann.queues.work("mail", () => {}, { signal: ending.signal });
    for (const step of [() => {}, () => ending.abort()]) {
      step();
      await small.pass(0);
      ann.clock.tick();
      await small.pass(50);
    }
    expect(await during(2000, bob.queues.claim("mail", { timeoutMs: 100 }))).toMatchObject({ attempt: 1 });
  });

  it("that ends after it got a task ahead returns it", async () => {
    const { small, ann, bob, during } = await withTasks(1);
    const claim: ClaimTask<string> = async (want) =>
      (await ann.queues.claim("mail", want)) as HeldTask<string>;
    const claims = new WorkerClaims({ ttlMs: 1000, signal: undefined }, claim, new IdleWorkers(ann.clock));
    claims.claimAhead();
    await small.pass(100);
    await during(100, claims.end());
    expect(await during(100, bob.queues.claim("mail"))).toMatchObject({ value: "0", attempt: 1 });
  });
});
