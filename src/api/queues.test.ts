/**
 * Goal: task queues work in a real group within one process. Tasks are held for a day, and waiting workers ask only
 * every ten seconds, so whatever comes sooner shows that they are notified.
 */
import { getEventListeners } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { MemoryNetwork } from "../net/memory-network.ts";
import { createConsensus } from "./create-consensus.ts";
import { queues } from "../faces/state-kinds.ts";
import type { QueueFace } from "../faces/queues/queue-face.ts";

const aDayMs = 86_400_000;
const forLong = { ttlMs: aDayMs, timeoutMs: aDayMs } as const;

type Letter = { readonly to: string };

type Group = ReturnType<typeof threeMembers>;

function threeMembers() {
  const group = createConsensus("raft", "a", ["b", "c"], {
    network: new MemoryNetwork(),
    state: { queues: queues<Letter>() },
  });
  onTestFinished(async () => group.close());
  return group;
}

function queuesOf(group: Group, member: string): QueueFace<Letter> {
  return group.peer(member).state.queues;
}

const counts = { ready: 0, delayed: 0, blocked: 0, claimed: 0, dead: 0 };

test("a task is claimed, done and removed; a waiting worker gets the next one at once", async () => {
  const group = threeMembers();
  const [a, b] = [group.state.queues, queuesOf(group, "b")];
  const id = await a.enqueue("mail", { to: "ann" }, { key: "ann" });
  const task = (await b.claim("mail"))!;
  expect(task).toMatchObject({ id, value: { to: "ann" }, key: "ann", attempt: 1 });
  expect(await a.get("mail")).toMatchObject({ ...counts, name: "mail", claimed: 1 });
  expect(await a.claim("mail", { timeoutMs: 1 })).toBeUndefined();
  expect(await task.acknowledge()).toBe(true);
  expect(task.signal.reason).toMatchObject({ code: "LEASE_LOST" });

  const waits = [a, b].map(async (face) => face.claim("mail", forLong));
  await expect.poll(async () => (await a.get("mail")).waiting).toBe(2);
  for (const to of ["bob", "cyd"]) await a.enqueue("mail", { to });
  const tasks = await Promise.all(waits);
  expect(tasks.map((one) => one!.value.to).toSorted()).toEqual(["bob", "cyd"]);
  for (const one of tasks) await one?.acknowledge();
  expect(await a.list()).toEqual([]);
});

test("a task that is given back returns, and after its last attempt becomes a dead letter, which can be retried", async () => {
  const { queues: face } = threeMembers().state;
  const id = await face.enqueue("mail", { to: "ann" }, { attemptsMax: 2 });
  {
    await using task = (await face.claim("mail", forLong))!;
    expect(task.attempt).toBe(1);
  }
  const task = (await face.claim("mail", forLong))!;
  await task.giveBack({ reason: "no such street" });
  await task.giveBack({ reason: "said twice" });
  expect(await task.acknowledge()).toBe(false);
  expect(await face.deadLetters("mail")).toMatchObject([
    { id, value: { to: "ann" }, key: undefined, attempts: 2, reason: "no such street" },
  ]);
  const newId = await face.retry("mail", id);
  expect(newId).toBeGreaterThan(id);
  expect(await face.retry("mail", id)).toBeUndefined();
  const last = (await face.claim("mail", forLong))!;
  expect(last.id).toBe(newId);
  await last.giveBack();
  await (await face.claim("mail", forLong))!.giveBack();
  expect(await face.remove("mail", last.id)).toBe(true);
  expect(await face.remove("mail", last.id)).toBe(false);
});

test("a task is enqueued once per request id", async () => {
  const { queues: face } = threeMembers().state;
  const again = async (): Promise<number> =>
    face.enqueue("mail", { to: "ann" }, { requestId: "letter 1", key: "ann" });
  expect(await again()).toBe(await again());
  expect(await face.get("mail")).toMatchObject({ ready: 1, blocked: 0 });
});

test("a client that closes gives its tasks back at once, and stops waiting", async () => {
  const group = threeMembers();
  const [a, b] = [group.state.queues, queuesOf(group, "b")];
  await a.enqueue("mail", { to: "ann" });
  const task = await b.claim("mail", forLong);
  const waiting = b.claim("mail", forLong).catch((error: unknown) => error);
  await expect.poll(async () => (await a.get("mail")).waiting).toBe(1);
  await group.peer("b").close();
  expect(task?.signal.aborted).toBe(true);
  expect(await waiting).toMatchObject({ code: "CLOSED" });
  expect(await a.claim("mail", forLong)).toMatchObject({ id: task?.id, attempt: 1 });
  expect(await a.get("mail")).toMatchObject({ waiting: 0 });
});

test("a task that was handed to a caller that had left is given back", async () => {
  const { queues: face } = threeMembers().state;
  await face.enqueue("mail", { to: "ann" });
  const leaving = new AbortController();
  const claim = face.claim("mail", { ...forLong, signal: leaving.signal });
  // Calls are sent at the end of the tick, so this one is under way now.
  await new Promise(setImmediate);
  leaving.abort();
  await expect(claim).rejects.toMatchObject({ code: "ABORTED", outcome: "unknown" });
  expect(await face.claim("mail", forLong)).toMatchObject({ value: { to: "ann" } });
});

test("work runs all tasks, keeps the order within a key, retries failures, and ends with its signal", async () => {
  const group = threeMembers();
  const ending = new AbortController();
  const done: string[] = [];
  const people = ["ann", "bob", "cyd"];
  const letters = people.flatMap((to) => [1, 2, 3].map((count) => `${to} ${count}`));
  const works = ["a", "b"].map(async (member) =>
    queuesOf(group, member).work(
      "mail",
      async ({ value, attempt }) => {
        await new Promise(setImmediate);
        if (value.to.startsWith("bob") && attempt === 1) throw new Error("the dog has bitten");
        done.push(value.to);
        if (done.length === letters.length) ending.abort();
      },
      { concurrency: 2, signal: ending.signal, retryMs: 0, onError: () => {} },
    ),
  );
  for (const to of letters) await group.state.queues.enqueue("mail", { to }, { key: to.slice(0, 3) });
  await Promise.all(works);
  for (const person of people)
    expect(done.filter((to) => to.startsWith(person))).toEqual(letters.filter((to) => to.startsWith(person)));
  await expect.poll(async () => group.state.queues.list()).toEqual([]);
});

test("invalid arguments are refused before anything is sent", async () => {
  const { queues: face } = threeMembers().state;
  const letter = { to: "ann" };
  const wrong = [
    face.enqueue("", letter),
    face.enqueue("mail", letter, { delayMs: -1 }),
    face.enqueue("mail", letter, { key: "a\0b" }),
    face.enqueue("mail", letter, { attemptsMax: 0 }),
    face.claim("mail", { ttlMs: 1 }),
    face.claim("mail", { requestId: "x" } as object),
    face.work("mail", "run" as never),
    face.work("mail", () => {}, { concurrency: 0 }),
    face.retry("mail", 0),
  ];
  for (const call of wrong) await expect(call).rejects.toMatchObject({ code: "BAD_OPTION" });
  await expect(face.enqueue("mail", undefined as never)).rejects.toMatchObject({ code: "BAD_VALUE" });
  expect(await face.list()).toEqual([]);
});

test("work that ends with its handle leaves nothing on the caller's signal", async () => {
  // A signal refers to every signal that `any` made from it, until a full garbage collection.
  using any = vi.spyOn(AbortSignal, "any");
  const group = threeMembers();
  const { signal } = new AbortController();
  await Promise.all([group.state.queues.work("letters", () => {}, { signal }), group.close()]);
  expect(any).not.toHaveBeenCalled();
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("the event loop turns between tasks that block it, so that the others are renewed and acknowledged", async () => {
  const tasks = threeMembers().state.queues;
  await Promise.all(["a", "b", "c", "d"].map(async (to) => tasks.enqueue("mail", { to })));
  const [ending, events] = [new AbortController(), [] as string[]];
  const block = (): void => {
    events.push("task");
    setImmediate(() => events.push("turn") === 8 && ending.abort());
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  };
  await tasks.work("mail", block, { concurrency: 4, ttlMs: aDayMs, signal: ending.signal });
  expect(events.join(" ")).toMatch(/^task turn task turn task turn task/);
});
