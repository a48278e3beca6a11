/**
 * One queue of the machine `queues`, during one command. Tasks are stored as rows, so that the cost of a change does
 * not depend on their number:
 *
 * - `value`: what was enqueued, written once;
 * - `task`: its state, which is small and changes often;
 * - one row that orders it: `ready` by enqueueing, `due` by the end of its claim, `later` by the end of its delay,
 *   `dead` and `blocked` by id;
 * - `key`, if it has one, while it is in line: only the first task of a key may be claimed;
 * - `worker`, while it is claimed by a worker that takes only one task;
 * - `after`, for each unfinished task that it waits for. These may be in other queues.
 */
import { assert, limits } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { sortableNumber, type Table, type TableClock, type TableContext } from "./table.ts";

/** A waiting worker asks again this often, in case a notification was lost. */
export const workerCheckMs = 10_000;

/** A task behind more than so many won't change soon. We encode it at once, so that its rows don't push busy ones out of the memtable. */
const lazyTasksMax = 128;

/** `blocked`: waits for other tasks, or for an earlier one of the same key. */
export type TaskState = "ready" | "delayed" | "blocked" | "claimed" | "dead";

export interface Task {
  /** Index of the command that enqueued it, so earlier tasks have lower ids. */
  readonly id: number;
  readonly state: TaskState;
  /** Empty if it has none. */
  readonly key: string;
  /** How often it was claimed, without declined claims and `returns`. */
  readonly attempts: number;
  readonly attemptsMax: number;
  /** How often a worker gave it back during a graceful shutdown. */
  readonly returns?: number;
  /** How many unfinished tasks it waits for. It has no place among those of its key until there are none. */
  readonly waitsFor?: number;
  /** How many tasks wait for it, including those that have become dead letters since. */
  readonly awaitedBy?: number;
  /** Index at which it got its place among those of its key, if that was later than its id. */
  readonly inLineSince?: number;
  /** Index at which it was retried. From then on it is behind all tasks that were ready. */
  readonly retriedAt?: number;
  /** When its claim ends, by `TableClock.now`, so that a worker has all of the promised time. */
  readonly dueAt: number;
  /**
   * When its delay ends, by logged time, so that delays continue while all agents are down (S31). Absent for tasks of
   * version 1, where `dueAt` has it.
   */
  readonly readyAt?: number;
  /** Token of the last claim; 0 if there was none. */
  readonly token: number;
  /** The client of the last claim, and when it claimed and last extended, in logged time. Absent in version 1. */
  readonly held?: readonly [holder: string, sinceMs: number, heardAtMs: number];
  /** The worker of the last claim, if it takes only one task. Otherwise empty or absent. */
  readonly worker?: string;
  /** For a dead task: why and when it failed. */
  readonly reason: string;
  readonly sinceMs: number;
}

export interface Worker {
  readonly id: string;
  /** It uses this id until it has one task. So it can repeat a claim whose answer the group no longer keeps. */
  readonly takesOne: boolean;
}

/** A worker that found no task, and wants to be notified. */
interface Waiter {
  readonly worker: string;
  /** A worker that is silent until then is removed. */
  readonly until: number;
}

export interface QueueRow {
  readonly counts: Readonly<Record<TaskState, number>>;
  /** The worker that we heard from last is at the end. */
  readonly waiting: readonly Waiter[];
}

interface Reference {
  readonly id: number;
}

/** What was enqueued. Version 1 stores only the value, in a row that is found by queue and id. Keep `value` first: `linksOf` skips it. */
interface TaskContent {
  readonly value: Json;
  readonly queue?: string;
  /** The tasks that it waited for in the beginning. */
  readonly after?: readonly number[];
}

/** A task that waits for another one. */
interface DependentTask extends Reference {
  readonly queue: string;
}

type Blocker = DependentTask & Pick<Task, "state">;
/** By id. Undefined: that task has ended. */
export type SeenBlockers = Map<number, Blocker | undefined>;

interface TaskInQueue {
  readonly queue: string;
  readonly task: Task;
}

export const emptyQueue: QueueRow = {
  counts: { ready: 0, delayed: 0, blocked: 0, claimed: 0, dead: 0 },
  waiting: [],
};

export class TaskQueue {
  readonly #table: Table;
  readonly #name: string;
  readonly #context: TableContext;
  readonly #before: QueueRow["counts"];
  readonly #counts: Record<TaskState, number>;
  #waiting: Waiter[];

  /** Loads the queue, and handles expired claims and delays. */
  constructor(table: Table, name: string, context: TableContext) {
    const { counts, waiting } = table.get<QueueRow>(queueKey(name)) ?? emptyQueue;
    this.#table = table;
    this.#name = name;
    this.#context = context;
    this.#before = counts;
    this.#counts = { ...counts };
    this.#waiting = waiting.filter(({ until }) => until > context.now);
    this.#processDue();
  }

  /** `after`: unfinished tasks that it waits for. */
  add(
    value: Json,
    { key, attemptsMax, delayMs }: Pick<Task, "key" | "attemptsMax"> & Delay,
    after: readonly number[] = [],
  ): number {
    const { index: id } = this.#context;
    const queue = this.#name;
    const task = {
      id,
      key,
      attemptsMax,
      attempts: 0,
      ...this.#readyIn(delayMs),
      token: 0,
      reason: "",
      sinceMs: 0,
      ...(after.length > 0 && { waitsFor: after.length }),
    };
    const content: TaskContent = after.length > 0 ? { value, queue, after } : { value, queue };
    if (this.#isVersion2) this.#table.set(contentKey(id), content);
    else this.#table.set(valueKey(queue, id), { value });
    for (const other of after) this.#addDependency(other, { queue, id });
    this.#lineUp(undefined, task);
    return id;
  }

  #addDependency(id: number, waiting: DependentTask): void {
    const found = findTask(this.#table, this.#name, id);
    assert(found !== undefined, "S35: only a command for a task itself ends it");
    const { queue, task } = found;
    this.#table.set(afterKey(id, waiting.id), waiting);
    this.#table.set(taskKey(queue, id), { ...task, awaitedBy: (task.awaitedBy ?? 0) + 1 });
  }

  /** Gives a dead letter all of its attempts again, behind all others, under the same id. */
  retry(task: Task): void {
    const { index } = this.#context;
    const { returns: _returns, ...rest } = task;
    const again = { ...rest, attempts: 0, reason: "", sinceMs: 0, inLineSince: index, retriedAt: index };
    this.#lineUp(task, { ...again, ...this.#readyIn(0) });
  }

  /** Claims the first ready task for the worker, which then no longer waits. Undefined if there is none. */
  claim(worker: Worker, ttlMs: number): Task | undefined {
    this.#removeWaiter(worker.id);
    this.#declineUnseen(worker);
    const task = firstOf(this.#table, this.#name, "ready");
    if (task === undefined) return undefined;
    // `save` notifies by how much `ready` has grown. Taking an older task hides one that has just become ready.
    const { ready } = this.#before;
    if (this.#isVersion2 && ready > 0 && this.#counts.ready > ready) this.#notifyOne();
    const { proposer, time } = this.#context;
    const claimed = {
      ...task,
      state: "claimed" as const,
      attempts: task.attempts + 1,
      dueAt: this.#context.now + ttlMs,
      token: this.#context.nextToken(),
      ...(this.#isVersion2 && { held: [proposer, time, time] as const }),
      // Claims without `takesOne` must give the bytes that they gave before that field existed.
      ...((worker.takesOne || task.worker !== undefined) && { worker: worker.takesOne ? worker.id : "" }),
    };
    this.#change(task, claimed);
    return claimed;
  }

  /** A worker that takes only one task, and asks again or leaves, has not seen the task that it got. */
  #declineUnseen({ id, takesOne }: Worker): void {
    const claimed = takesOne ? this.#table.get<Reference>(workerKey(this.#name, id)) : undefined;
    const task = claimed && taskOf(this.#table, this.#name, claimed.id);
    if (task !== undefined) this.decline(task);
  }

  /** The task, if it is still claimed with this token. */
  held(id: number, token: number): Task | undefined {
    const task = taskOf(this.#table, this.#name, id);
    const isHeld = task?.state === "claimed" && task.token === token && task.dueAt > this.#context.now;
    return isHeld ? task : undefined;
  }

  dead(id: number): Task | undefined {
    const task = taskOf(this.#table, this.#name, id);
    return task?.state === "dead" ? task : undefined;
  }

  extend(task: Task, ttlMs: number): void {
    const { now, time } = this.#context;
    const heard = task.held && { held: [task.held[0], task.held[1], time] as const };
    this.#change(task, { ...task, ...heard, dueAt: now + ttlMs });
  }

  /** The worker has not started the task: undoes the claim, except that its token is used up. */
  decline(task: Task): void {
    this.#makeAvailable(task, { ...task, attempts: task.attempts - 1, ...this.#readyIn(0) });
  }

  /**
   * The worker shuts down gracefully, so this is not a failed attempt. But a task that stops every worker must not be retried
   * for ever.
   */
  handBack(task: Task, reason: string): void {
    const { returns = 0 } = task;
    if (returns === limits.taskReturnsMax) this.giveBack(task, { delayMs: 0, reason });
    else this.decline({ ...task, returns: returns + 1 });
  }

  /** A claim failed: the task returns to its position, or becomes a dead letter after its last attempt. */
  giveBack(task: Task, { delayMs, reason }: Delay & Pick<Task, "reason">): void {
    if (task.attempts < task.attemptsMax) {
      this.#makeAvailable(task, { ...task, ...this.#readyIn(delayMs) });
      return;
    }
    this.#change(task, { ...task, state: "dead", reason, sinceMs: this.#context.time });
    this.#unblockNext(task);
  }

  /** The task is done, or it is a dead letter that nobody wants any more. */
  remove(task: Task): void {
    this.#change(task, undefined);
    this.#table.delete(contentKey(task.id));
    this.#table.delete(valueKey(this.#name, task.id));
    if (task.state !== "dead") this.#unblockNext(task);
    if (task.awaitedBy !== undefined) this.#updateDependents(task);
  }

  /** This task has ended: updates the tasks that wait for it, in all queues. */
  #updateDependents({ id, state }: Task): void {
    const queues = new Map<string, TaskQueue>([[this.#name, this]]);
    for (const { key, value } of this.#table.rows<DependentTask>(afterPrefix(id), limits.taskWaitersMax)) {
      this.#table.delete(key);
      // Loading a queue removes no task, so this does not recurse.
      const queue = queues.get(value.queue) ?? new TaskQueue(this.#table, value.queue, this.#context);
      queues.set(value.queue, queue);
      queue.#endDependency(value.id, state === "dead" ? `Task ${id}, which it waited for, was removed.` : "");
    }
    queues.delete(this.#name);
    for (const queue of queues.values()) queue.save();
  }

  /** One dependency has ended. With a `reason`, the task becomes a dead letter. */
  #endDependency(id: number, reason: string): void {
    const before = taskOf(this.#table, this.#name, id);
    // It was given up and removed.
    if (before === undefined) return;
    const task = { ...before, waitsFor: (before.waitsFor ?? 1) - 1 };
    if (before.state === "dead") this.#change(before, task);
    else if (reason === "") this.#lineUp(before, { ...task, inLineSince: this.#context.index });
    else this.#change(before, { ...task, state: "dead", reason, sinceMs: this.#context.time });
  }

  /** Removes a waiting worker. If it was already notified of a task, notifies another one instead. */
  leave(worker: Worker): void {
    if (!this.#removeWaiter(worker.id) && this.#counts.ready > 0) this.#notifyOne();
    this.#declineUnseen(worker);
  }

  /**
   * Stores the queue, and adds `waiter`. Notifies one worker for each task that became ready, and one for a new delayed
   * task, so that some worker knows when to ask again.
   */
  save(waiter?: Waiter): void {
    const { ready, delayed } = this.#before;
    for (let count = ready; count < this.#counts.ready; count++) this.#notifyOne();
    if (this.#counts.delayed > delayed) this.#notifyOne();
    if (waiter !== undefined) this.#waiting.push(waiter);
    const waiting = this.#waiting.slice(-limits.queueWaitersMax);
    const isEmpty = waiting.length === 0 && Object.values(this.#counts).every((count) => count === 0);
    if (isEmpty) this.#table.delete(queueKey(this.#name));
    else
      this.#table.setLazily(queueKey(this.#name), {
        counts: { ...this.#counts },
        waiting,
      } satisfies QueueRow);
  }

  /**
   * For a worker that stops waiting: it may be the only one that knew when a delay ends, so another one must ask. That one keeps its
   * place, because earlier releases must reach the same state.
   */
  passOnDelay(): void {
    const next = this.#waiting.at(-1);
    if (next === undefined || this.#counts.delayed === 0) return;
    if ((nextDueMs(this.#table, this.#name, this.#context) ?? 0) <= workerCheckMs)
      this.#table.notify(queueTopic(this.#name, next.worker), {});
  }

  /** Returns false if it was not waiting. */
  #removeWaiter(worker: string): boolean {
    const before = this.#waiting.length;
    this.#waiting = this.#waiting.filter((waiter) => waiter.worker !== worker);
    return this.#waiting.length < before;
  }

  /** Notifies the worker that we heard from last, because it is the most likely to be alive. */
  #notifyOne(): void {
    const waiter = this.#waiting.pop();
    if (waiter !== undefined) this.#table.notify(queueTopic(this.#name, waiter.worker), {});
  }

  /** Handles a limited number of expired claims and delays, to keep commands short. Later commands handle the rest. */
  #processDue(): void {
    for (let count = 0; count < limits.tasksDuePerCommandMax; count++) {
      const task = this.#nextDue();
      if (task === undefined) return;
      if (task.state === "delayed") this.#makeAvailable(task, task);
      else this.giveBack(task, { delayMs: 0, reason: "Nothing was heard of its worker in time." });
    }
  }

  /** The next task whose claim or delay is over, or whose delay is left over from version 1. */
  #nextDue(): Task | undefined {
    const { now, time } = this.#context;
    const { claimed, delayed } = this.#counts;
    // Every command comes here, so we search only if there is something to find.
    const due = claimed + delayed > 0 ? firstOf(this.#table, this.#name, "due") : undefined;
    if (due !== undefined && (due.dueAt <= now || (due.state === "delayed" && this.#isVersion2))) return due;
    const later = delayed > 0 ? firstOf(this.#table, this.#name, "later") : undefined;
    return later?.readyAt !== undefined && later.readyAt <= time ? later : undefined;
  }

  /** The group follows version 2, which `queueParts` describes. */
  get #isVersion2(): boolean {
    return this.#context.version >= 2;
  }

  /** The fields for a task that is delayed by `delayMs`. */
  #readyIn(delayMs: number): Pick<Task, "dueAt" | "readyAt"> {
    const { now, time } = this.#context;
    return this.#isVersion2 ? { dueAt: now, readyAt: time + delayMs } : { dueAt: now + delayMs };
  }

  /** Gives the task its place, behind all others of its key, unless it waits for other tasks. */
  #lineUp(before: Task | undefined, task: Omit<Task, "state">): void {
    const { id, key, waitsFor = 0 } = task;
    const isBehind = key !== "" && firstOfKey(this.#table, this.#name, key) !== undefined;
    if (key !== "" && waitsFor === 0)
      this.#table.setLazily(keyedKey(this.#name, task), { id } satisfies Reference);
    if (isBehind || waitsFor > 0) this.#change(before, { ...task, state: "blocked" });
    else this.#makeAvailable(before, task);
  }

  /** The task is first of its key: makes it ready, or delayed until its time has come. */
  #makeAvailable(before: Task | undefined, offered: Omit<Task, "state">): void {
    const { now, time } = this.#context;
    const isOld = this.#isVersion2 && offered.readyAt === undefined;
    const task = isOld ? { ...offered, ...this.#readyIn(Math.max(0, offered.dueAt - now)) } : offered;
    const isDelayed = task.readyAt === undefined ? task.dueAt > now : task.readyAt > time;
    this.#change(before, { ...task, state: isDelayed ? "delayed" : "ready" });
  }

  #unblockNext(task: Task): void {
    if (task.key === "") return;
    this.#table.delete(keyedKey(this.#name, task));
    const next = firstOfKey(this.#table, this.#name, task.key);
    if (next !== undefined) this.#makeAvailable(next, next);
  }

  /** All state changes of tasks go through here. `undefined`: the task does not exist. */
  #change(before: Task | undefined, after: Task | undefined): void {
    if (before !== undefined) {
      this.#counts[before.state] -= 1;
      if (this.#isOrdered(before)) this.#table.delete(orderedKey(this.#name, before));
      if (before.state === "claimed" && before.worker)
        this.#table.delete(workerKey(this.#name, before.worker));
      if (after === undefined) this.#table.delete(taskKey(this.#name, before.id));
    }
    if (after === undefined) return;
    this.#counts[after.state] += 1;
    const isFarBehind = after.state !== "claimed" && this.#counts[after.state] > lazyTasksMax;
    const set = isFarBehind ? "set" : "setLazily";
    this.#table[set](taskKey(this.#name, after.id), after);
    if (this.#isOrdered(after))
      this.#table[set](orderedKey(this.#name, after), { id: after.id } satisfies Reference);
    if (after.state === "claimed" && after.worker)
      this.#table.setLazily(workerKey(this.#name, after.worker), { id: after.id } satisfies Reference);
  }

  /** Version 1 has no order of blocked tasks. */
  #isOrdered({ state }: Task): boolean {
    return state !== "blocked" || this.#isVersion2;
  }
}

interface Delay {
  readonly delayMs: number;
}

/** The topic that a worker watches while it waits for a task. */
export function queueTopic(name: string, worker: string): string {
  return `${name}\0${worker}`;
}

/** Milliseconds until the next claim or delay ends; undefined if there is none. */
export function nextDueMs(table: Table, name: string, { now, time }: TableClock): number | undefined {
  const dueMs = (firstOf(table, name, "due")?.dueAt ?? Number.POSITIVE_INFINITY) - now;
  const laterMs = (firstOf(table, name, "later")?.readyAt ?? Number.POSITIVE_INFINITY) - time;
  const nextMs = Math.min(dueMs, laterMs);
  return nextMs === Number.POSITIVE_INFINITY ? undefined : Math.max(0, nextMs);
}

/** The first `count` tasks in this order, behind `after`: an id, or for `due` the time at which a claim ends. */
export function tasksThatAre(
  state: "dead" | "blocked" | "due",
  table: Table,
  name: string,
  count: number,
  after: number,
): readonly Task[] {
  const prefix = orderKey(name, state);
  const rows = table.rows<Reference>(prefix, count, prefix + sortableNumber(after));
  return rows.flatMap(({ value }) => taskOf(table, name, value.id) ?? []);
}

export function taskOf(table: Table, name: string, id: number): Task | undefined {
  return table.get<Task>(taskKey(name, id));
}

export function valueOf(table: Table, name: string, id: number): Json {
  return (
    (table.get<TaskContent>(contentKey(id)) ?? table.get<TaskContent>(valueKey(name, id)))?.value ?? null
  );
}

/**
 * What a blocked task waits for now: other tasks, or the first of its key. `seen`: the dependencies that this query has
 * looked up, since a thousand tasks may share a hundred.
 */
export function blockersOf(
  table: Table,
  name: string,
  task: Task,
  seen: SeenBlockers = new Map(),
): readonly Blocker[] {
  if (task.state !== "blocked") return [];
  if ((task.waitsFor ?? 0) === 0) {
    const first = firstOfKey(table, name, task.key);
    return first === undefined ? [] : [{ queue: name, id: first.id, state: first.state }];
  }
  const blockers = (linksOf(table, task.id)?.after ?? []).map((id) => {
    if (!seen.has(id)) {
      const found = table.get<DependentTask>(afterKey(id, task.id)) && findTask(table, name, id);
      seen.set(id, found && { queue: found.queue, id, state: found.task.state });
    }
    return seen.get(id);
  });
  return blockers.filter((blocker) => blocker !== undefined);
}

/** An unfinished task of any queue. Those of version 1 are found only in the queue `name`. */
export function findTask(table: Table, name: string, id: number): TaskInQueue | undefined {
  const queue = linksOf(table, id)?.queue ?? name;
  const task = taskOf(table, queue, id);
  return task === undefined ? undefined : { queue, task };
}

/** Skips the value: it may have a megabyte, and one query follows thousands of dependencies. */
function linksOf(table: Table, id: number): Omit<TaskContent, "value"> | undefined {
  return table.getFrom(contentKey(id), "queue");
}

export function queueKey(name: string): string {
  return `queue ${name}`;
}

export function firstReady(table: Table, name: string): Task | undefined {
  return firstOf(table, name, "ready");
}

function firstOf(table: Table, name: string, order: "ready" | "due" | "later"): Task | undefined {
  return firstWith(table, name, orderKey(name, order));
}

function firstOfKey(table: Table, name: string, key: string): Task | undefined {
  return firstWith(table, name, keyedPrefix(name, key));
}

function firstWith(table: Table, name: string, prefix: string): Task | undefined {
  const first = table.first<Reference>(prefix);
  return first && taskOf(table, name, first.id);
}

/** Ids are unique in all queues. No queue's name is empty, so this can't collide with a queue's `valueKey`. */
function contentKey(id: number): string {
  return valueKey("", id);
}

function afterPrefix(id: number): string {
  return `after ${sortableNumber(id)}\0`;
}

/** Key of the row that says that the task `waiting` waits for the task `id`. */
function afterKey(id: number, waiting: number): string {
  return afterPrefix(id) + sortableNumber(waiting);
}

function valueKey(name: string, id: number): string {
  return `value ${name}\0${sortableNumber(id)}`;
}

function taskKey(name: string, id: number): string {
  return `task ${name}\0${sortableNumber(id)}`;
}

function workerKey(name: string, worker: string): string {
  return `worker ${name}\0${worker}`;
}

function orderKey(name: string, order: "ready" | "due" | "later" | "dead" | "blocked"): string {
  return `${order} ${name}\0`;
}

/** Key of the row that orders a task. */
function orderedKey(name: string, { id, state, dueAt, readyAt, retriedAt }: Task): string {
  if (state === "ready") return orderKey(name, state) + sortableNumber(retriedAt ?? id);
  if (state === "dead" || state === "blocked") return orderKey(name, state) + sortableNumber(id);
  if (state === "delayed" && readyAt !== undefined)
    return orderKey(name, "later") + sortableNumber(readyAt) + sortableNumber(id);
  return orderKey(name, "due") + sortableNumber(dueAt) + sortableNumber(id);
}

function keyedPrefix(name: string, key: string): string {
  return `key ${name}\0${key}\0`;
}

function keyedKey(name: string, { key, id, inLineSince }: Omit<Task, "state">): string {
  // Several tasks may get their places at the same index.
  const place = inLineSince === undefined ? "" : sortableNumber(inLineSince);
  return keyedPrefix(name, key) + place + sortableNumber(id);
}
