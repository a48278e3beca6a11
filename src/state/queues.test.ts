/**
 * Goal: a task has one worker at a time, returns to its position until it is done or dead, and is never lost. Method:
 * each rule on its own; then workers act at random, and we compare with a model that searches one list of all tasks.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { hex } from "../../test/support/state-log.ts";
import { assert, encodeText, limits, MalformedError, Prng } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { digestOf } from "./hash.ts";
import { queuesAreFull, type QueueState } from "./queues.ts";
import { Model, type ModelTask } from "./test-queue-model.ts";
import { type Claimed, nothing, Queues, ttlMs, waitMs } from "./test-queues.ts";
import { withRowCount } from "./test-table.ts";

/** Fixed commands of every kind, and a hash of their answers and of the final state. */
function someWork(queues: Queues): string {
  const random = new Prng(7);
  const answers: Json[] = [];
  const held: Claimed[] = [];
  for (let step = 0; step < 300; step++) {
    const dice = random.uint32() % 1000;
    queues.timeMs += (dice % 5) * 400;
    if (dice % 17 === 0) queues.setClock(queues.timeMs + 3000);
    const task = held[dice % Math.max(held.length, 1)];
    if (dice % 3 === 0 || task === undefined) {
      const key = ["", "x", "y"][dice % 7] ?? "";
      answers.push(queues.enqueue(dice, { key, attemptsMax: 1 + (dice % 3), delayMs: (dice % 4) * 900 }));
      const answer = queues.claim(`worker ${dice % 4}`);
      answers.push(answer);
      if (answer.kind === "task") held.push(answer);
    } else {
      const way = (["extend", "acknowledge", "decline", "giveBack"] as const)[dice % 4]!;
      answers.push(way === "giveBack" ? queues.giveBack(task, (dice % 2) * 900) : queues[way](task));
    }
  }
  answers.push(queues.call("ann", "look", { name: "mail" }), queues.dead().tasks);
  return `${hex(digestOf(encodeText(JSON.stringify(answers))))} ${queues.digest()}`;
}

describe("a queue", () => {
  it("assigns tasks in the order in which they were enqueued, and removes acknowledged ones", () => {
    const queues = new Queues();
    const values: Json[] = [{ to: "cyd" }, null, "three"];
    const ids = values.map((value) => queues.enqueue(value));
    expect(queues.state()).toEqual({ ...nothing, ready: 3 });
    const tasks = values.map(() => queues.take());
    expect(tasks.map(({ value }) => value)).toEqual(values);
    expect(tasks.map(({ id }) => id)).toEqual(ids);
    expect(tasks.map((task) => queues.acknowledge(task))).toEqual(["held", "held", "held"]);
    expect(queues.state()).toEqual(nothing);
    expect(queues.ask("list", {})).toEqual({ queues: [] });
  });

  it("S24: a task has one worker at a time, each with a higher token, and old tokens change nothing", () => {
    const queues = new Queues();
    queues.enqueue("a letter");
    const first = queues.take();
    expect(queues.claim("cyd")).toEqual({ kind: "empty", dueMs: ttlMs });
    queues.timeMs += ttlMs;
    const second = queues.take("cyd");
    expect(second.token).toBeGreaterThan(first.token);
    const before = queues.state();
    for (const answer of [queues.extend(first), queues.acknowledge(first), queues.giveBack(first)])
      expect(answer).toBe("lost");
    expect(queues.state()).toEqual(before);
    expect(queues.acknowledge(second)).toBe("held");
    expect(queues.acknowledge(second)).toBe("lost");
  });

  it("S25: a claim lasts until its last extension ends, to the millisecond, whatever happens to clocks", () => {
    const queues = new Queues();
    queues.enqueue("a letter");
    const task = queues.take();
    queues.timeMs += ttlMs - 1;
    expect(queues.extend(task)).toBe("held");
    queues.setClock(queues.timeMs + 3_600_000);
    queues.timeMs += ttlMs - 1;
    expect(queues.claim("cyd")).toEqual({ kind: "empty", dueMs: 1 });
    queues.timeMs += 1;
    expect(queues.acknowledge(task)).toBe("lost");
    expect(queues.take("cyd")).toMatchObject({ id: task.id, attempt: 2 });
  });

  it("S25: a task becomes a dead letter after its last attempt, with the reason, until it is retried or removed", () => {
    const queues = new Queues();
    const id = queues.enqueue("a letter", { attemptsMax: 2, key: "cyd" });
    queues.giveBack(queues.take());
    queues.take();
    queues.timeMs += ttlMs;
    expect(queues.claim("bob").kind).toBe("empty");
    const reason = "Nothing was heard of its worker in time.";
    const letter = { id, value: "a letter", key: "cyd", attempts: 2, reason, sinceMs: queues.timeMs };
    expect(queues.dead()).toEqual({ tasks: [letter], more: false });
    const answer = queues.retry(id);
    assert(answer.kind === "enqueued", "it was there");
    expect(queues.retry(id)).toEqual({ kind: "absent" });
    expect(queues.take()).toMatchObject({ id: answer.id, value: "a letter", key: "cyd", attempt: 1 });
    expect(queues.remove(answer.id)).toBe("absent");
    queues.timeMs += ttlMs;
    queues.giveBack(queues.take());
    expect(queues.dead().tasks).toMatchObject([{ id: answer.id, reason: "no paper" }]);
    expect(queues.remove(answer.id)).toBe("removed");
    queues.timeMs += waitMs;
    queues.claim("bob", { waitMs: 0 });
    expect(queues.state()).toEqual(nothing);
  });

  it("S25: a declined claim does not count as an attempt, and the task keeps its position", () => {
    const queues = new Queues();
    const id = queues.enqueue("first", { attemptsMax: 1, key: "cyd" });
    queues.enqueue("second", { key: "cyd" });
    queues.enqueue("third");
    const declined = [1, 2, 3].map(() => {
      const task = queues.take();
      expect(task).toMatchObject({ id, attempt: 1 });
      expect(queues.decline(task)).toBe("held");
      return task;
    });
    expect(queues.state()).toEqual({ ...nothing, ready: 2, blocked: 1 });
    const task = queues.take();
    expect(task).toMatchObject({ id, attempt: 1 });
    expect(task.token).toBeGreaterThan(declined[2]!.token);
    expect(queues.decline(declined[2]!)).toBe("lost");
    // A silent worker may have started the task.
    queues.timeMs += ttlMs;
    expect(queues.decline(task)).toBe("lost");
    expect(queues.dead().tasks).toMatchObject([{ id, attempts: 1 }]);
  });

  it("S25: a worker that takes one task declines it by asking again or leaving; others keep theirs", () => {
    const queues = new Queues();
    const [id] = ["a", "b", "c"].map((value) => queues.enqueue(value));
    const one = { takesOne: true };
    const unseen = queues.claim("bob", one) as Claimed;
    const task = queues.claim("bob", one) as Claimed;
    expect(task).toMatchObject({ id, attempt: 1 });
    expect([queues.extend(unseen), queues.extend(task)]).toEqual(["lost", "held"]);
    queues.call("bob", "leave", { name: "mail", worker: "bob", ...one });
    const next = queues.take("cyd");
    expect(next).toMatchObject({ id, attempt: 1 });
    // Neither the former worker nor its own next claim takes it away.
    queues.claim("bob", one);
    queues.take("cyd");
    expect(queues.acknowledge(next)).toBe("held");
  });

  it("S29: with version 1, a repeated claim takes another task", () => {
    const queues = new Queues(1);
    const ids = ["a", "b"].map((value) => queues.enqueue(value));
    expect(ids.map(() => (queues.claim("bob", { takesOne: true }) as Claimed).id)).toEqual(ids);
  });

  it("S26: tasks of one key are assigned one at a time, without blocking others", () => {
    const queues = new Queues();
    for (const value of ["a1", "a2", "b1", "-", "a3"]) {
      const key = value === "-" ? "" : value.slice(0, 1);
      queues.enqueue(value, { key, attemptsMax: 2 });
    }
    const [a1, b1, none] = [queues.take(), queues.take(), queues.take()];
    expect([a1.value, b1.value, none.value]).toEqual(["a1", "b1", "-"]);
    expect(queues.state()).toEqual({ ...nothing, claimed: 3, blocked: 2 });
    expect(queues.claim("cyd").kind).toBe("empty");
    queues.giveBack(a1);
    const again = queues.take();
    expect(again).toMatchObject({ value: "a1", attempt: 2 });
    queues.giveBack(again);
    const a2 = queues.take();
    expect(a2.value).toBe("a2");
    expect(queues.claim("cyd").kind).toBe("empty");
    queues.acknowledge(a2);
    expect(queues.take().value).toBe("a3");
  });

  it("S26: delayed tasks come later, and returned tasks keep their position", () => {
    const queues = new Queues();
    queues.enqueue("later", { delayMs: 500 });
    queues.enqueue("first of x", { delayMs: 500, key: "x" });
    queues.enqueue("second of x", { key: "x" });
    queues.enqueue("now");
    queues.enqueue("last");
    const now = queues.take();
    expect(now.value).toBe("now");
    queues.giveBack(now, 200);
    expect(queues.state()).toEqual({ ...nothing, ready: 1, delayed: 3, blocked: 1 });
    queues.timeMs += 200;
    expect(queues.take().value).toBe("now");
    queues.timeMs += 300;
    expect([queues.take().value, queues.take().value, queues.take().value]).toEqual([
      "later",
      "first of x",
      "last",
    ]);
    expect(queues.claim("bob").kind).toBe("empty");
  });

  it("pitfall 18: S31: a delay continues while there is no leader; by the first rules that time does not count", () => {
    for (const [version, answer] of [
      [1, { kind: "empty", dueMs: 8000 }],
      [2, { kind: "task", value: "call ann" }],
    ] as const) {
      const queues = new Queues(version);
      queues.enqueue("call ann", { delayMs: 8000 });
      for (let restarts = 0; restarts < 2; restarts++) queues.setClock(queues.timeMs + 6000);
      expect(queues.claim("bob")).toMatchObject(answer);
    }
  });

  it("S29: with version 1, its answers and bytes are those of the first release", () => {
    const asReleased = "dda2aa80e5fc55a9ac6f9a52b0c7b431 9a189c645fde2763b8c430ff5b814d07";
    expect(someWork(new Queues(1))).toBe(asReleased);
    expect(someWork(new Queues(2))).not.toBe(asReleased);
  });

  it("S31: a delay from the first rules continues under the next ones, for the remaining time", () => {
    const queues = new Queues(1);
    queues.enqueue("later", { delayMs: 8000 });
    queues.enqueue("now", { key: "x" });
    queues.enqueue("behind it", { key: "x", delayMs: 8000 });
    queues.timeMs += 3000;
    const now = queues.take();
    queues.follow(2);
    expect(queues.extend(now)).toBe("held");
    expect(queues.claim("bob")).toEqual({ kind: "empty", dueMs: 5000 });
    queues.setClock(queues.timeMs + 4999);
    expect(queues.acknowledge(now)).toBe("held");
    queues.restore();
    expect(queues.claim("bob")).toEqual({ kind: "empty", dueMs: 1 });
    queues.timeMs += 1;
    expect(queues.take().value).toBe("later");
    queues.setClock(queues.timeMs + 8000);
    expect(queues.take().value).toBe("behind it");
    expect(queues.state()).toEqual({ ...nothing, claimed: 2 });
  });

  it("S27: for each task that becomes ready, the worker heard from last is notified", () => {
    const queues = new Queues();
    const workers = ["bob", "cyd", "dan"];
    for (const worker of workers) expect(queues.claim(worker).kind).toBe("empty");
    expect(queues.state()).toEqual({ ...nothing, waiting: 3 });
    const before = queues.index + 1;
    queues.enqueue("a letter");
    expect(queues.told(workers, before)).toEqual(["dan"]);
    // Workers that were not notified may claim it, too, because no task is reserved.
    const task = queues.take("bob");
    expect(queues.state()).toEqual({ ...nothing, claimed: 1, waiting: 1 });
    expect(queues.claim("dan").kind).toBe("empty");
    const between = queues.index + 1;
    queues.giveBack(task);
    expect(queues.told(workers, between)).toEqual(["dan"]);
  });

  it("S27: if a notified worker leaves, another one is notified; silent workers get nothing", () => {
    const queues = new Queues();
    const workers = ["bob", "cyd", "dan"];
    queues.claim("bob");
    queues.timeMs += waitMs / 2;
    queues.claim("cyd");
    queues.claim("dan");
    queues.timeMs += waitMs / 2;
    queues.enqueue("a letter");
    const before = queues.index + 1;
    queues.call("dan", "leave", { name: "mail", worker: "dan" });
    expect(queues.told(workers, before)).toEqual(["cyd"]);
    queues.call("cyd", "leave", { name: "mail", worker: "cyd" });
    expect(queues.told(["bob"], 0)).toEqual([]);
    expect(queues.state()).toEqual({ ...nothing, ready: 1 });
  });

  it("S27: one waiting worker knows when the next delay or claim ends", () => {
    const queues = new Queues();
    const workers = ["bob", "cyd"];
    for (const worker of workers) queues.claim(worker);
    const before = queues.index + 1;
    queues.enqueue("later", { delayMs: 700 });
    expect(queues.told(workers, before)).toEqual(["cyd"]);
    expect(queues.claim("cyd")).toEqual({ kind: "empty", dueMs: 700 });
  });

  it("S27: a worker is notified of a task whose delay ends while another task is claimed", () => {
    const queues = new Queues();
    for (const worker of ["bob", "cyd"]) queues.claim(worker);
    queues.enqueue("later", { delayMs: 700 });
    queues.claim("cyd");
    queues.enqueue("now");
    queues.timeMs += 700;
    queues.take("cyd");
    expect([queues.state().ready, queues.told(["bob"], 0)]).toEqual([1, ["bob"]]);
  });

  it("S27: of too many waiting workers, those heard from last are kept", () => {
    const queues = new Queues();
    for (let at = 0; at <= limits.queueWaitersMax; at++) queues.claim(`worker ${at}`);
    expect(queues.state().waiting).toBe(limits.queueWaitersMax);
    queues.call("ann", "leave", { name: "mail", worker: "worker 0" });
    expect(queues.state().waiting).toBe(limits.queueWaitersMax);
  });

  it("shows expired claims and delays when it is queried, and when the next one ends", () => {
    const queues = new Queues();
    queues.enqueue("a letter");
    queues.enqueue("later", { delayMs: 3 * ttlMs });
    const dueAtMs = queues.timeMs + ttlMs;
    queues.take();
    expect(queues.ask("get", { name: "mail" })).toMatchObject({ claimed: 1, delayed: 1, dueAtMs });
    queues.timeMs += ttlMs;
    const seen = { claimed: 0, ready: 1, delayed: 1, dueAtMs: dueAtMs + 2 * ttlMs };
    expect(queues.call("ann", "look", { name: "mail" })).toMatchObject(seen);
    expect(queues.call("ann", "look", { name: "none" })).toEqual({ name: "none", ...nothing });
    expect(queues.ask("list", {})).toMatchObject({ queues: [seen] });
  });

  it("limits the work of one command, however many claims expire at once", () => {
    const queues = new Queues();
    const count = limits.tasksDuePerCommandMax + 1;
    for (let at = 0; at < count; at++) queues.enqueue(at, { delayMs: 500 });
    queues.timeMs += 500;
    expect(queues.take().value).toBe(0);
    expect(queues.state()).toMatchObject({ ready: count - 2, delayed: 1 });
    const last = Array.from({ length: count - 1 }, () => queues.take()).at(-1);
    expect(last?.value).toBe(count - 1);
  });

  it("is listed page by page, and so are its dead letters, by count and by size", () => {
    const queues = new Queues();
    const names = Array.from({ length: limits.tableRowsPerReplyMax + 1 }, (_, at) => `q ${at}`).toSorted();
    for (const name of names) queues.enqueue(0, { name });
    type Page = { queues: QueueState[]; next?: string };
    const first = queues.ask<Page>("list", {});
    const rest = queues.ask<Page>("list", { after: first.next! });
    expect(rest.next).toBeUndefined();
    expect([...first.queues, ...rest.queues].map(({ name }) => name)).toEqual(names);

    const large = "x".repeat(limits.mapRangeBytesMax / 4);
    const ids = [1, 2, 3, 4, 5].map(() => queues.enqueue(large, { attemptsMax: 1 }));
    for (const _ of ids) queues.giveBack(queues.take());
    const found: number[] = [];
    for (let page = queues.dead(); ; page = queues.dead(found.at(-1))) {
      found.push(...page.tasks.map(({ id }) => id));
      if (!page.more) break;
      expect(page.tasks.length).toBeLessThan(ids.length);
    }
    expect(found).toEqual(ids);
  });

  it("takes no new tasks or queues in a full table, but lets workers empty it", () => {
    const queues = new Queues();
    withRowCount(limits.queueRowsMax - 1, () => queues.enqueue("a letter"));
    withRowCount(limits.queueRowsMax, () => {
      expect(() => queues.enqueue("one more")).toThrow(queuesAreFull);
      expect(() => queues.claim("bob", { name: "another" })).toThrow(queuesAreFull);
      expect(queues.acknowledge(queues.take())).toBe("held");
    });
  });

  it("S24: an expired claim is lost, even if the command has too many others to expire first", () => {
    const queues = new Queues();
    const tasks = Array.from({ length: limits.tasksDuePerCommandMax + 1 }, () => {
      queues.enqueue("a letter");
      return queues.take();
    });
    queues.timeMs += ttlMs;
    queues.call("ann", "tick", {});
    expect(queues.ask("claimed", { name: "mail" })).toEqual({ tasks: [] });
    expect(queues.acknowledge(tasks.at(-1)!)).toBe("lost");
  });

  it("S26: removing a dead letter leaves the claim of the next task of its key alone", () => {
    const queues = new Queues();
    const first = queues.enqueue("first", { key: "x", attemptsMax: 1 });
    queues.enqueue("second", { key: "x" });
    queues.giveBack(queues.take());
    const second = queues.take();
    queues.remove(first);
    expect([queues.claim("cyd").kind, queues.acknowledge(second)]).toEqual(["empty", "held"]);
  });

  it("S7: rejects invalid commands without any change", () => {
    const queues = new Queues();
    queues.enqueue("a letter");
    const task = queues.take();
    queues.timeMs += ttlMs;
    const digest = queues.digest();
    const tasks = [{ name: "" }, { key: "a\0b" }, { key: 1 }, { delayMs: -1 }, { attemptsMax: 0 }];
    for (const options of tasks) expect(() => queues.enqueue(0, options)).toThrow(MalformedError);
    expect(() => queues.call("ann", "enqueue", { name: "mail" })).toThrow(MalformedError);
    const withoutValue = { name: "mail", key: "", delayMs: 0, attemptsMax: 1 };
    expect(() => queues.call("ann", "enqueue", withoutValue)).toThrow("has a value");
    const claims = [{ worker: "" }, { ttlMs: 0 }, { ttlMs: limits.leaseMsMax + 1 }, { waitMs: 0.5 }];
    for (const options of claims) expect(() => queues.claim("bob", options)).toThrow(MalformedError);
    expect(() => queues.giveBack({ ...task, token: -1 })).toThrow(MalformedError);
    expect(() => queues.giveBack(task, 0, "x".repeat(1000))).toThrow(MalformedError);
    expect(queues.digest()).toBe(digest);
  });
});

const ofHeld = ["extend", "acknowledge", "decline", "giveBack", "handBack"] as const;
const ofDead = ["retry", "remove"] as const;
const actions = ["enqueue", "claim", ...ofHeld, ...ofDead, "restore", "setClock"] as const;

interface Step {
  readonly action: (typeof actions)[number];
  readonly afterMs: number;
  readonly dice: number;
}

/** Applies the same commands to the machine and the model. */
class Workers {
  readonly queues: Queues;
  readonly model: Model;
  /** All claims ever made, including expired ones. */
  readonly claims: Claimed[] = [];

  readonly #version: number;

  constructor(version: number) {
    this.queues = new Queues(version);
    this.model = new Model(version);
    this.#version = version;
  }

  act({ action, afterMs, dice }: Step): void {
    const { queues, model } = this;
    queues.timeMs += afterMs;
    if (action === "setClock") {
      queues.setClock(queues.timeMs);
      model.setClock(queues.timeMs);
    } else if (action === "restore") {
      queues.restore();
    } else if (action === "enqueue") {
      model.turnTo(queues.timeMs);
      const [key, attemptsMax, delayMs] = [["", "x", "y"][dice % 3] ?? "", 1 + (dice % 4), (dice % 2) * 900];
      // In version 1 tasks don't wait for others.
      const after = this.#version === 1 ? [] : this.#some(dice);
      const details = after.length === 0 ? {} : { after };
      const id = queues.enqueue(dice, { key, attemptsMax, delayMs, ...details });
      model.add(id, key, attemptsMax, delayMs, after);
    } else if (action === "claim") {
      this.claim();
    } else if (action === "retry" || action === "remove") {
      // In version 1 a retry makes another task.
      if (this.#version > 1) this.changeDead(action, dice);
    } else if (this.claims.length > 0) {
      this.#resume(action, this.claims[dice % this.claims.length]!, (dice % 2) * 900);
    }
  }

  claim(): Claimed | undefined {
    const { queues, model } = this;
    model.turnTo(queues.timeMs);
    const expected = model.next();
    const answer = queues.claim("bob");
    assert(
      (answer.kind === "task" ? answer.id : undefined) === expected?.id,
      "S26: the first eligible task is next",
    );
    if (answer.kind !== "task" || expected === undefined) return undefined;
    assert(answer.attempt === expected.attempts + 1, "S25: every attempt counts");
    assert(answer.token > (this.claims.at(-1)?.token ?? 0), "S24: tokens rise");
    model.claim(expected, answer.token);
    this.claims.push(answer);
    return answer;
  }

  /** Up to two tasks, whatever became of them. */
  #some(dice: number): number[] {
    const { tasks } = this.model;
    const ids = [tasks[dice % 7], tasks[dice % 11]].flatMap((task) => task?.id ?? []);
    return dice % 2 === 0 ? [...new Set(ids)] : [];
  }

  /** Retries or removes a dead letter. Returns false if there is none. */
  changeDead(action: (typeof ofDead)[number], dice: number): boolean {
    const { queues, model } = this;
    queues.call("ann", "look", { name: "mail" });
    model.turnTo(queues.timeMs);
    const dead = model.tasks.filter(({ state }) => state === "dead");
    const task = dead[dice % Math.max(dead.length, 1)];
    if (task === undefined) return false;
    if (action === "retry") assert(queues.retry(task.id).kind === "enqueued", "S25: a dead letter is kept");
    else assert(queues.remove(task.id) === "removed", "S25: a dead letter is kept");
    model[action](task, queues.index);
    return true;
  }

  #resume(action: (typeof ofHeld)[number], claim: Claimed, delayMs: number): void {
    const { queues, model } = this;
    model.turnTo(queues.timeMs);
    const held = model.held(claim);
    const answer = action === "giveBack" ? queues.giveBack(claim, delayMs) : queues[action](claim);
    assert(
      (answer === "held") === (held !== undefined),
      "S24: a worker holds its task exactly as long as the model says",
    );
    if (held === undefined) return;
    if (action === "extend") model.extend(held);
    else if (action === "acknowledge") model.remove(held, queues.index);
    else if (action === "decline" || (action === "handBack" && this.#version > 1)) model.decline(held);
    else model.end(held, action === "handBack" ? 0 : delayMs);
  }

  check(): void {
    const { claimed, dead, ready, delayed, blocked } = this.queues.state();
    const count = (...states: ModelTask["state"][]): number =>
      this.model.tasks.filter(({ state }) => states.includes(state)).length;
    // The next command handles expired claims, in the model as well.
    assert(claimed + ready + delayed + blocked === count("claimed", "open"), "S25: no task is lost");
    assert(dead === count("dead"), "S25: a task is given up after its last attempt, and not before");
  }
}

describe("many workers at one queue", () => {
  it.each([1, 2])(
    "S24 to S26: every task is acknowledged once or becomes a dead letter, with version %d",
    async (version) => {
      const step = fc.record({
        action: fc.constantFrom(...actions, "claim" as const, "enqueue" as const),
        afterMs: fc.constantFrom(0, 0, 1, 899, 900, 5000, ttlMs - 1, ttlMs),
        dice: fc.nat(1000),
      });
      await fc.assert(
        fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
          const workers = new Workers(version);
          for (const one of steps) {
            workers.act(one);
            workers.check();
          }
          // Finally, one worker finishes all remaining tasks. Those that wait for a dead letter need a decision.
          workers.queues.timeMs += ttlMs;
          const { queues, model } = workers;
          do {
            for (let task = workers.claim(); task !== undefined; task = workers.claim()) {
              assert(queues.acknowledge(task) === "held", "S24: it was just handed out");
              model.remove(model.held(task)!, queues.index);
            }
          } while (model.tasks.some(({ state }) => state === "open") && workers.changeDead("retry", 0));
          const isOver = workers.model.tasks.every(({ state }) => state === "done" || state === "dead");
          assert(isOver, "S25, S35: every task comes to an end, so there is no cycle");
          workers.check();
        }),
        { numRuns: 100 },
      );
    },
  );
});
