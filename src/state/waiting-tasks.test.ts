/**
 * Goal: a task with dependencies runs after them or becomes a dead letter, and a graceful shutdown of its worker costs it no
 * attempt. Method: each rule on its own; `queues.test.ts` compares both with a model.
 */
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { limits, MalformedError } from "../core/index.ts";
import type { Backlog, TaskPlace } from "./queues.ts";
import { Table } from "./table.ts";
import { type Claimed, nothing, Queues, ttlMs } from "./test-queues.ts";

function placeOf(queues: Queues, id: number, name = "mail"): TaskPlace | null {
  return queues.ask("task", { name, id });
}

describe("a task that waits for others", () => {
  it("S35: is ready once all of them are done, also those of other queues", () => {
    const queues = new Queues();
    const [build, test] = [queues.enqueue("build"), queues.enqueue("test", { name: "checks" })];
    const deploy = queues.enqueue("deploy", { name: "deploys", after: [build, test, build] });
    expect(placeOf(queues, deploy, "deploys")?.waitsFor).toEqual([
      { queue: "mail", id: build, state: "ready" },
      { queue: "checks", id: test, state: "ready" },
    ]);
    expect(queues.claim("bob", { name: "deploys" })).toMatchObject({ kind: "empty" });
    const before = queues.index + 1;
    expect(queues.acknowledge(queues.take())).toBe("held");
    expect(placeOf(queues, deploy, "deploys")?.waitsFor).toMatchObject([{ id: test }]);
    queues.restore();
    const { token } = queues.claim("bob", { name: "checks" }) as Claimed;
    queues.call("bob", "acknowledge", { name: "checks", id: test, token });
    expect(queues.news("deploys\0bob", before)).toHaveLength(1);
    expect(queues.claim("bob", { name: "deploys" })).toMatchObject({
      id: deploy,
      value: "deploy",
      attempt: 1,
    });
    expect(placeOf(queues, test, "checks")).toBeNull();
  });

  it("is enqueued and listed without parsing any value", () => {
    const queues = new Queues();
    const value = { files: "large".repeat(1000), queue: "other", after: [1] };
    const name = 'plans,"queue":"a,';
    const plan = queues.enqueue(value, { name });
    const id = queues.enqueue(value, { after: [plan] });
    const parse = vi.spyOn(JSON, "parse");
    onTestFinished(() => parse.mockRestore());
    queues.enqueue("small", { name: "others", after: [plan, id] });
    expect(queues.ask("blocked", { name: "mail" })).toEqual({
      tasks: [{ id, state: "blocked", waitsFor: [{ queue: name, id: plan, state: "ready" }] }],
    });
    expect(parse.mock.calls.filter(([text]) => text.includes("large")).length).toBe(0);
  });

  it("is listed without looking up a shared dependency again", () => {
    const queues = new Queues();
    const after = Array.from({ length: 20 }, () => queues.enqueue("build"));
    for (let count = 0; count < 30; count++) queues.enqueue("test", { after });
    for (let count = 0; count < 10; count++) queues.acknowledge(queues.take());
    const get = vi.spyOn(Table.prototype, "get");
    onTestFinished(() => get.mockRestore());
    const { tasks } = queues.ask<{ tasks: TaskPlace[] }>("blocked", { name: "mail" });
    expect(tasks.at(-1)!.waitsFor.map(({ id }) => id)).toEqual(after.slice(10));
    expect(get.mock.calls.length).toBeLessThanOrEqual(30 + 2 * 20);
  });

  it("S35: waits while one of them is a dead letter, which keeps its id when it is retried", () => {
    const queues = new Queues();
    const build = queues.enqueue("build", { attemptsMax: 1 });
    const deploy = queues.enqueue("deploy", { after: [build] });
    queues.enqueue("other");
    queues.giveBack(queues.take());
    expect(placeOf(queues, deploy)?.waitsFor).toMatchObject([{ id: build, state: "dead" }]);
    expect(queues.retry(build)).toEqual({ kind: "enqueued", id: build });
    const later = queues.enqueue("announce", { after: [build] });
    expect(queues.acknowledge(queues.take())).toBe("held");
    const again = queues.take();
    expect(again).toMatchObject({ id: build, value: "build", attempt: 1 });
    expect(queues.state()).toEqual({ ...nothing, claimed: 1, blocked: 2 });
    queues.acknowledge(again);
    expect([queues.take().id, queues.take().id]).toEqual([deploy, later]);
  });

  it("S35: becomes a dead letter if one of them is removed, and runs without it if it is retried", () => {
    const queues = new Queues();
    const build = queues.enqueue("build", { attemptsMax: 1 });
    const test = queues.enqueue("test");
    const deploy = queues.enqueue("deploy", { after: [build, test] });
    const announce = queues.enqueue("announce", { after: [deploy] });
    queues.giveBack(queues.take());
    expect(queues.remove(build)).toBe("removed");
    const reason = `Task ${build}, which it waited for, was removed.`;
    expect(queues.dead().tasks).toMatchObject([{ id: deploy, value: "deploy", attempts: 0, reason }]);
    queues.retry(deploy);
    expect(placeOf(queues, deploy)?.waitsFor).toMatchObject([{ id: test }]);
    for (const id of [test, deploy, announce]) {
      const task = queues.take();
      expect(task.id).toBe(id);
      queues.acknowledge(task);
    }
    expect(queues.state()).toEqual(nothing);
    expect(queues.byteLength).toBeLessThan(new Queues().byteLength + 200);
  });

  it("S35: stays a dead letter, or removed, when the others that it waited for are done", () => {
    const queues = new Queues();
    const after = [queues.enqueue("build", { attemptsMax: 1 }), queues.enqueue("test")];
    const [kept, removed] = [queues.enqueue("deploy", { after }), queues.enqueue("announce", { after })];
    queues.giveBack(queues.take());
    queues.remove(after[0]!);
    queues.remove(removed);
    expect(placeOf(queues, kept)).toEqual({ id: kept, state: "dead", waitsFor: [] });
    queues.acknowledge(queues.take());
    expect(queues.state()).toEqual({ ...nothing, dead: 1 });
    queues.retry(kept);
    expect(queues.take().value).toBe("deploy");
  });

  it("S26: then waits for the first task of its key, and says so", () => {
    const queues = new Queues();
    const deploy = queues.enqueue("deploy", { key: "x", after: [queues.enqueue("build")] });
    const other = queues.enqueue("other", { key: "x" });
    queues.acknowledge(queues.take());
    expect(placeOf(queues, deploy)?.waitsFor).toEqual([{ queue: "mail", id: other, state: "ready" }]);
  });

  it("S35: can't be in a cycle: it names only earlier tasks, and blocks no task of its key meanwhile", () => {
    const queues = new Queues();
    const own = queues.index + 1;
    for (const after of [
      [own],
      [own + 5],
      [0],
      ["1"],
      "1",
      Array.from({ length: limits.taskAfterMax + 1 }, () => 1),
    ])
      expect(() => queues.enqueue("deploy", { after })).toThrow(MalformedError);
    const build = queues.enqueue("build", { key: "x", attemptsMax: 1 });
    const deploy = queues.enqueue("deploy", { key: "x", after: [build] });
    queues.giveBack(queues.take());
    // The retried task is behind all others of its key, but not behind the one that waits for it.
    queues.retry(build);
    for (const id of [build, deploy]) {
      const task = queues.take();
      expect(task.id).toBe(id);
      queues.acknowledge(task);
    }
  });

  it("is refused if too many wait for the same task", () => {
    const queues = new Queues();
    const build = queues.enqueue("build");
    for (let count = 0; count < limits.taskWaitersMax; count++) queues.enqueue(count, { after: [build] });
    expect(() => queues.enqueue("one more", { after: [build] })).toThrow("wait for one of those");
    queues.acknowledge(queues.take());
    expect(queues.state()).toMatchObject({ ready: limits.taskWaitersMax, blocked: 0 });
  });

  it("S29: does not exist in version 1, which refuses it in the words of the first release", () => {
    const queues = new Queues(1);
    const build = queues.enqueue("build");
    const digest = queues.digest();
    expect(() => queues.enqueue("deploy", { after: [build] })).toThrow(
      "the machine has no command or query of that name",
    );
    expect(queues.digest()).toBe(digest);
    const plain = { name: "other", value: 1, key: "", delayMs: 0, attemptsMax: 1 };
    queues.call("ann", "enqueue", { ...plain, after: [build] });
    expect(queues.claim("bob", { name: "other" }).kind).toBe("task");
    // It may wait for tasks from before the upgrade.
    queues.follow(2);
    const deploy = queues.enqueue("deploy", { after: [build] });
    queues.acknowledge(queues.take());
    expect(queues.take().id).toBe(deploy);
  });
});

describe("a worker that shuts down gracefully", () => {
  it("S25: costs its task no attempt, but a task that stops every worker is not retried for ever", () => {
    const queues = new Queues();
    const id = queues.enqueue("train", { attemptsMax: 2 });
    for (let count = 0; count < limits.taskReturnsMax; count++) {
      const task = queues.take();
      expect(task).toMatchObject({ id, attempt: 1 });
      expect(queues.handBack(task)).toBe("held");
    }
    expect(queues.handBack(queues.take())).toBe("held");
    const last = queues.take();
    expect(last.attempt).toBe(2);
    queues.handBack(last);
    expect(queues.dead().tasks).toMatchObject([{ id, attempts: 2, reason: "its worker ends" }]);
    queues.retry(id);
    queues.handBack(queues.take());
    expect(queues.take().attempt).toBe(1);
    queues.timeMs += ttlMs;
    expect(queues.take().attempt).toBe(2);
  });

  it("S29: uses up an attempt in version 1", () => {
    const queues = new Queues(1);
    queues.enqueue("train");
    queues.handBack(queues.take());
    expect(queues.take().attempt).toBe(2);
  });
});

it("a queue says since when a task has waited for a worker, or when one will", () => {
  const queues = new Queues();
  const since = (): number | undefined => queues.ask<Backlog[]>("backlog", {})[0]?.sinceMs;
  const addedAtMs = queues.timeMs;
  queues.enqueue("a letter");
  queues.timeMs += 5;
  queues.enqueue("another one");
  expect(since()).toBe(addedAtMs);
  queues.take();
  expect(since()).toBe(addedAtMs + 5);
  queues.take();
  expect(since()).toBe(addedAtMs + 5 + ttlMs);
});
