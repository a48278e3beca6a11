/**
 * Goal: a task ends as its worker said first, and the worker gets a truthful result. Method: real handles and state in
 * simulated time, with calls that overlap and sessions that expire.
 */
import { describe, expect, it, vi } from "vitest";
import { notDone, type QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { queueParts, TableMachine } from "../../state/index.ts";
import { SmallWorld } from "../test-world.ts";
import type { HeldTask } from "./held-task.ts";
import { queueFace } from "./queue-face.ts";

async function claimedByAnn() {
  const small = new SmallWorld({ queues: new TableMachine(queueParts) });
  const ann = small.join("ann");
  const queues = queueFace<string>(ann.client, "queues");
  await small.during(100, queues.enqueue("mail", "a letter", { key: "bob" }));
  const task = (await small.during(100, queues.claim("mail", { ttlMs: 3000 })))!;
  const readyCount = async (): Promise<number> => (await small.during(100, queues.get("mail"))).ready;
  return { small, ann, queues, task, readyCount };
}

it("a task has its key, and its signal aborts once it is acknowledged", async () => {
  const { small, task } = await claimedByAnn();
  await small.during(100, task.acknowledge());
  expect([task.key, task.signal.aborted]).toEqual(["bob", true]);
});

it("giveBack waits for an acknowledgement, and returns the task if that fails", async () => {
  const { small, ann, task, readyCount } = await claimedByAnn();
  vi.spyOn(ann.client.session, "run").mockRejectedValueOnce(notDone("OVERLOADED", "No room.", ""));
  await small.during(100, Promise.allSettled([task.acknowledge(), task.giveBack()]));
  expect(await readyCount()).toBe(1);
});

it("S25: a task that was given back is not acknowledged, even if the group never heard of its return", async () => {
  const { small, ann, task, readyCount } = await claimedByAnn();
  vi.spyOn(ann.client.session, "run").mockRejectedValueOnce(notDone("OVERLOADED", "No room.", ""));
  await task.giveBack();
  expect(await small.during(3000, task.acknowledge())).toBe(false);
  expect(await readyCount()).toBe(1);
});

it("S24: a worker whose claim and session have expired is never told that its task is done", async () => {
  const { small, ann, task } = await claimedByAnn();
  ann.connection.cut();
  const acknowledging = task.acknowledge();
  await small.pass(4000);
  small.closeSessions();
  ann.connection.mend();
  const unknown = { code: "SESSION_EXPIRED", outcome: "unknown" };
  await expect(small.during(200, acknowledging)).rejects.toMatchObject(unknown);
  expect(await small.during(200, task.acknowledge())).toBe(false);
});

it("S25: an acknowledgement does not overtake a giveBack that was not awaited", async () => {
  const { small, task, readyCount } = await claimedByAnn();
  void task.giveBack();
  expect(await small.during(100, task.acknowledge())).toBe(false);
  expect(await readyCount()).toBe(1);
});

it("S25: a task that was told to stop comes back, even if an outage has kept its claim from expiring", async () => {
  const { small, ann, task, readyCount } = await claimedByAnn();
  ann.connection.cut();
  await small.pass(4000);
  expect(task.signal.aborted).toBe(true);
  small.changeLeader();
  ann.connection.mend();
  expect(await small.during(3100, task.acknowledge())).toBe(false);
  expect(await readyCount()).toBe(1);
});

it("a worker that never read the signal has done all its work, and may acknowledge after an outage", async () => {
  const { small, ann, task } = await claimedByAnn();
  ann.connection.cut();
  await small.pass(4000);
  small.changeLeader();
  ann.connection.mend();
  expect(await small.during(3100, task.acknowledge())).toBe(true);
});

it("a task that was given back sends nothing more at the end of its `await using` block", async () => {
  const { small, task } = await claimedByAnn();
  await small.during(100, task.giveBack());
  const before = small.state.applied;
  await small.during(100, Promise.resolve(task[Symbol.asyncDispose]()));
  expect(small.state.applied).toBe(before);
});

it("S24: a repeated acknowledgement reports the success of the first, even after the signal has aborted", async () => {
  const { small, ann, task } = await claimedByAnn();
  const { signal } = task;
  const first = task.acknowledge();
  ann.clock.tick();
  ann.connection.cut();
  await expect(small.during(5100, first)).rejects.toMatchObject({ outcome: "unknown" });
  expect(signal.aborted).toBe(true);
  ann.connection.mend();
  expect(await small.during(100, task.acknowledge())).toBe(true);
});

it("S24: a worker that watches the signal can acknowledge in time", async () => {
  const { small, task } = await claimedByAnn();
  task.signal.throwIfAborted();
  expect(await small.during(100, task.acknowledge())).toBe(true);
});

describe("a task whose claim got no answer", () => {
  it("loses no attempt if the group has dropped the answer to its claim (S25)", async () => {
    const small = new SmallWorld({ queues: new TableMachine(queueParts) });
    const ann = small.join("ann");
    const queues = queueFace<string>(ann.client, "queues");
    const large = "x".repeat(limits.sessionAnswersBytesMax / 5);
    const eight = Array.from({ length: 8 });
    for (const _ of eight) await small.during(100, queues.enqueue("mail", large, { attemptsMax: 1 }));
    const claims = Promise.all(eight.map(async () => queues.claim("mail", { timeoutMs: 600_000 })));
    // The requests arrive, but their answers are lost.
    await small.pass(1);
    ann.connection.cut();
    await small.pass(100);
    ann.connection.mend();
    const tasks = await small.during(1000, claims);
    expect(tasks.map((task) => task?.attempt)).toEqual(eight.map(() => 1));
    expect(new Set(tasks.map((task) => task?.id)).size).toBe(8);
  });

  it("returns at once if its worker gave up, and the group has closed its session (S25)", async () => {
    const small = new SmallWorld({ queues: new TableMachine(queueParts) });
    const [ann, bob] = [small.join("ann"), small.join("bob")];
    const queues = queueFace<string>(ann.client, "queues");
    await small.during(100, queues.enqueue("mail", "a letter", { attemptsMax: 1 }));
    const claiming = queues.claim("mail", { timeoutMs: 1000 });
    await small.pass(1);
    ann.connection.cut();
    await expect(small.during(2000, claiming)).rejects.toMatchObject({ outcome: "unknown" });
    small.closeSessions();
    ann.connection.mend();
    expect(await small.during(5000, queueFace(bob.client, "queues").claim("mail"))).toMatchObject({
      value: "a letter",
      attempt: 1,
    });
  });
});

describe("a claim that timed out in an outage", () => {
  async function timedOut(outageMs: number, problem?: QuorateError) {
    const small = new SmallWorld({ queues: new TableMachine(queueParts) });
    const ann = small.join("ann");
    const queues = queueFace<string>(ann.client, "queues");
    await small.during(100, queues.enqueue("mail", "a letter", { attemptsMax: 1 }));
    ann.connection.cut();
    vi.spyOn(ann.connection, "problem").mockReturnValue(problem);
    const claiming = queues.claim("mail", { timeoutMs: 1000, ttlMs: 1000 });
    await expect(small.during(outageMs, claiming)).rejects.toMatchObject({ outcome: "unknown" });
    return { small, ann, queues };
  }

  it.each([3000, 12_000])("S25: uses no attempt after %i ms without an agent", async (ms) => {
    const { small, ann, queues } = await timedOut(ms, notDone("CANNOT_CONNECT", "No agent.", ""));
    ann.connection.mend();
    await small.pass(1500);
    expect(await small.during(100, queues.get("mail"))).toMatchObject({ ready: 1, dead: 0 });
  });

  it("soon holds up neither the end of the process nor close", async () => {
    const { ann } = await timedOut(6500);
    expect(ann.client.waiters.count).toBe(0);
    void ann.client.closeGracefully();
    expect(ann.client.closedBecause).toBeDefined();
  });

  it("is not asked about for ever if its session has expired", async () => {
    const { small, ann } = await timedOut(1500);
    small.closeSessions();
    ann.connection.mend();
    await small.pass(200);
    const { applied } = small.state;
    await small.pass(500);
    expect(small.state.applied).toBe(applied);
  });
});

it("S25: a worker that stops while there is no leader uses no attempt", async () => {
  const small = new SmallWorld({ queues: new TableMachine(queueParts) });
  const ann = small.join("ann");
  const queues = queueFace<string>(ann.client, "queues");
  await small.during(100, queues.enqueue("mail", "a letter", { attemptsMax: 1 }));
  const stop = new AbortController();
  const run = (): never => {
    ann.connection.loseLeader();
    stop.abort();
    throw new Error("stopped");
  };
  await small.during(5500, queues.work("mail", run, { signal: stop.signal }));
  ann.connection.mend();
  await small.pass(100);
  expect(await small.during(100, queues.get("mail"))).toMatchObject({ ready: 1, claimed: 0 });
});

it("the task of a dead worker is shown as ready, although the group's clock is far ahead of ours", async () => {
  const { small, ann, task } = await claimedByAnn();
  small.setClockForward(Date.now());
  await small.pass(1500);
  ann.isStopped = true;
  await small.pass(3100);
  const queues = queueFace(small.join("bob").client, "queues");
  expect(await small.during(200, queues.find("mail", task.id))).toMatchObject({ state: "ready" });
});

it("a read of a queue with a long claim writes nothing to the log", async () => {
  const small = new SmallWorld({ queues: new TableMachine(queueParts) });
  const queues = queueFace<string>(small.join("ann").client, "queues");
  await small.during(100, queues.enqueue("mail", "a letter"));
  const { token } = (await small.during(100, queues.claim("mail", { ttlMs: 600_000 })))!;
  // A token is the logged time of its grant.
  using _ = vi.spyOn(Date, "now").mockReturnValue(token);
  const { applied } = small.state;
  expect(await small.during(100, queues.list())).toMatchObject([{ claimed: 1 }]);
  expect(small.state.applied).toBe(applied);
});

describe("after a sleep", () => {
  /** The task's signal aborts after 2,700 ms, and its claim expires after 3,000. */
  async function sleptFor(ms: number) {
    const claimed = await claimedByAnn();
    const { small, ann } = claimed;
    const task = claimed.task as HeldTask<string>;
    ann.isStopped = true;
    await small.pass(ms);
    ann.wake();
    expect(task.signal.aborted).toBe(true);
    return { ...claimed, task };
  }

  it.each([false, true])(
    "a worker goes on with a claim that the group still has; new session: %s",
    async (isNew) => {
      const { small, task, queues } = await sleptFor(2700);
      if (isNew) small.closeSessions();
      expect(await small.during(100, task.regain())).toBe(task);
      await small.pass(10_000);
      expect(task.signal.aborted).toBe(false);
      expect(await small.during(100, task.acknowledge())).toBe(true);
      expect(await small.during(100, queues.get("mail"))).toMatchObject({ ready: 0, claimed: 0 });
    },
  );

  it("S25: a worker does not regain a task that another one has", async () => {
    const { small, task, queues } = await sleptFor(5000);
    const other = await small.during(3000, queues.claim("mail", { timeoutMs: 2500 }));
    expect(await small.during(100, task.regain())).toBeUndefined();
    expect(await small.during(100, task.acknowledge())).toBe(false);
    expect(await small.during(100, other!.acknowledge())).toBe(true);
  });

  it("S25: a worker does not regain its task from another cluster", async () => {
    const { small, ann, task } = await sleptFor(2700);
    ann.connection.clusterChanged();
    expect(await small.during(300, task.regain())).toBeUndefined();
  });

  it("S25: a worker that was cut off, but awake, does not regain its task", async () => {
    const { small, ann, task } = await claimedByAnn();
    const { signal } = task;
    ann.connection.cut();
    await small.pass(2700);
    ann.connection.mend();
    expect(signal.aborted).toBe(true);
    expect(await small.during(100, (task as HeldTask<string>).regain())).toBeUndefined();
  });
});
