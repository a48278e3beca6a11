/** Goal: `work` says truthfully what went wrong with a task. Method: real handles and state in simulated time. */
import { once } from "node:events";
import { describe, expect, it, onTestFinished } from "vitest";
import { QuorateError } from "../../core/errors.ts";
import type { Task } from "./held-task.ts";
import { world } from "./test-workers.ts";

function collectWarnings(): string[] {
  const warnings: string[] = [];
  const listen = ({ message }: Error): void => void warnings.push(message);
  process.on("warning", listen);
  onTestFinished(() => void process.removeListener("warning", listen));
  return warnings;
}

describe("a task", () => {
  it("that fails is reported to onError, or else once as a process warning, and is tried again later", async () => {
    const { small, join } = world();
    const ann = join("ann");
    const warnings = collectWarnings();
    const ending = new AbortController();
    const told: string[] = [];
    const onError = (error: unknown, { attempt }: Task): void =>
      void told.push(`${String(error)}, attempt ${attempt}`);
    const fail = (): never => {
      throw new Error("no such address");
    };
    const works = [
      ann.queues.work("mail", fail, { signal: ending.signal, onError }),
      ann.queues.work("post", fail, { signal: ending.signal }),
    ];
    await Promise.all([
      ann.queues.enqueue("mail", "a letter"),
      ann.queues.enqueue("post", "a card"),
      small.pass(2500),
    ]);
    ending.abort();
    await small.pass(100);
    await Promise.all(works);
    expect(told).toEqual(["Error: no such address, attempt 1", "Error: no such address, attempt 2"]);
    expect(warnings).toEqual([
      expect.stringMatching(/^Task \d+ failed at attempt 1: no such address\. .*onError/),
    ]);
  });

  it("that has run, but whose acknowledgement gets no answer, is not reported as failed", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const ending = new AbortController();
    const warnings = collectWarnings();
    const work = ann.queues.work("mail", () => ann.connection.loseLeader(), {
      signal: ending.signal,
      ttlMs: 1000,
    });
    await during(100, bob.queues.enqueue("mail", "a letter"));
    await small.pass(20_000);
    ending.abort();
    await during(6000, work);
    expect(warnings).toEqual([expect.stringMatching(/^Task \d+ has run, but is not confirmed as done: /)]);
  });

  it("that has run, but can't be acknowledged after the abort, is reported, unlike one that threw", async () => {
    const { join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const ending = new AbortController();
    const told: unknown[] = [];
    const run = async ({ value }: Task<string>): Promise<void> => {
      await once(ending.signal, "abort");
      ann.connection.loseLeader();
      if (value === "cut short") throw new Error("stopped");
    };
    const onError = (_: unknown, { value }: Task): void => void told.push(value);
    const work = ann.queues.work("mail", run, {
      signal: ending.signal,
      ttlMs: 1000,
      concurrency: 2,
      onError,
    });
    await during(
      500,
      Promise.all(["finished", "cut short"].map(async (text) => bob.queues.enqueue("mail", text))),
    );
    ending.abort();
    await during(30_000, work);
    expect(told).toEqual(["finished"]);
  });

  it("that was lost while it ran is reported to onError, unlike one that `run` gave back", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const ending = new AbortController();
    const told: unknown[] = [];
    const onError = (error: unknown, { value }: Task): void =>
      void told.push([value, (error as QuorateError).code]);
    const run = async (task: Task<string>): Promise<void> => {
      if (task.value === "given back") await task.giveBack();
      else await once(task.signal, "abort");
    };
    const work = ann.queues.work("mail", run, { signal: ending.signal, ttlMs: 1000, onError });
    await during(100, bob.queues.enqueue("mail", "given back", { attemptsMax: 1 }));
    await small.pass(500);
    await during(100, bob.queues.enqueue("mail", "lost", { attemptsMax: 1 }));
    await small.pass(200);
    ann.isStopped = true;
    await small.pass(3000);
    ann.wake();
    await small.pass(1000);
    ending.abort();
    await during(100, work);
    expect(told).toEqual([["lost", "LEASE_LOST"]]);
  });

  it("has begun, so a later error of work() does not say that nothing was done", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    const idle = ann.queues.work("post", () => {}).catch((error: unknown) => error);
    const busy = ann.queues.work("mail", () => {}).catch((error: unknown) => error);
    await during(200, ann.queues.enqueue("mail", "a letter"));
    const failed = { outcome: "unknown", hint: "Look at the agent's log." } as const;
    ann.client.closed(new QuorateError("CLOSED", "Agent ann has ended: its disk failed.", failed));
    expect(await idle).toMatchObject({ code: "CLOSED", outcome: "notDone" });
    expect(await busy).toMatchObject({ code: "CLOSED", outcome: "unknown" });
    await small.pass(100);
  });
});
