/**
 * Queues: each task is claimed by one worker at a time, returns to the queue if the worker is silent for too long, and
 * is removed once it is acknowledged. Each claim has a fencing token that is higher than all before. A worker that was
 * suspended may continue with a task that another one has claimed since; only the resource it works on can refuse it,
 * by the token. SPEC.md has the invariants.
 *
 * There are no timers: the next command for a queue finds out which claims and delays are over, and waiting workers
 * send one in time.
 */
import { limits, MalformedError } from "../core/index.ts";
import type { Fields } from "./fields.ts";
import type { Json } from "../core/json.ts";
import type { Table, TableClock, TableContext, TableMachineParts } from "./table.ts";
import {
  blockersOf,
  emptyQueue,
  findTask,
  firstReady,
  nextDueMs,
  queueKey,
  type QueueRow,
  type SeenBlockers,
  type Task,
  taskOf,
  TaskQueue,
  tasksThatAre,
  type TaskState,
  valueOf,
  type Worker,
} from "./task-queue.ts";

export type QueueState = { readonly [State in TaskState]: number } & {
  readonly name: string;
  readonly waiting: number;
  /** When the next delay or claim ends, in logged time, in milliseconds since 1970. Absent if there is none. */
  readonly dueAtMs?: number;
};

/** How much there is to do in a queue, as of the last command. */
export type Backlog = {
  readonly name: string;
  readonly counts: Readonly<Record<TaskState, number>>;
  /**
   * When the first ready task became ready, or when the next delay or claim ends if that is earlier. In logged time, in
   * milliseconds since 1970. Absent if there is no such task.
   */
  readonly sinceMs?: number;
};

/** A task that failed in its last attempt. */
export type DeadTask = {
  readonly id: number;
  readonly value: Json;
  /** Empty if it has none. */
  readonly key: string;
  readonly attempts: number;
  readonly reason: string;
  /** When it failed, in logged time, in milliseconds since 1970. */
  readonly sinceMs: number;
};

/** Where an unfinished task is. */
export type TaskPlace = {
  readonly id: number;
  readonly state: TaskState;
  /** What it waits for, if it is blocked: the tasks given by `after`, or the one whose turn it is among those of its key. */
  readonly waitsFor: readonly { readonly queue: string; readonly id: number; readonly state: TaskState }[];
};

/** A task that a worker has. Times are logged times, in milliseconds since 1970. */
export type ClaimedTask = {
  readonly id: number;
  readonly value: Json;
  readonly token: number;
  /** Empty, and its times 0, if it was claimed before the group followed version 2. */
  readonly holder: string;
  readonly sinceMs: number;
  readonly heardAtMs: number;
};

export type EnqueueAnswer = { readonly id: number };
export type ClaimAnswer =
  | {
      readonly kind: "task";
      readonly id: number;
      readonly value: Json;
      /** Empty if it has none. */
      readonly key: string;
      /** Starts at 1. Declined attempts don't count. */
      readonly attempt: number;
      readonly token: number;
    }
  /** Ask again within this time, or when notified. */
  | { readonly kind: "empty"; readonly dueMs: number };
/** `lost`: the task is no longer claimed under that token, and nothing was changed. */
export type HeldAnswer = { readonly kind: "held" | "lost" };
export type RetryAnswer = { readonly kind: "enqueued"; readonly id: number } | { readonly kind: "absent" };
export type RemoveAnswer = { readonly kind: "removed" | "absent" };

export const queueParts: TableMachineParts = {
  // Version 2 measures delays in logged time, lets tasks wait for others, and does not count an attempt if its worker shuts
  // down gracefully or repeats its claim.
  version: 2,
  since: [1, 2],
  commands: {
    enqueue,
    // A name of its own, because version 1 would ignore the field `after`.
    enqueueAfter: enqueue,
    claim,
    decline,
    leave,
    extend,
    acknowledge,
    giveBack,
    retry,
    remove,
    look,
  },
  commandsSince: { enqueueAfter: 2 },
  namesOf: (table, fields) => {
    const name = fields.name("name");
    const after = fields.value("after");
    // `enqueue` rejects a longer list.
    const ids = Array.isArray(after)
      ? after.slice(0, limits.taskAfterMax).filter((id) => Number.isSafeInteger(id))
      : [];
    return [name, ...ids.flatMap((id) => findTask(table, name, Number(id))?.queue ?? [])];
  },
  declines: {
    extend: ["lost"],
    acknowledge: ["lost"],
    giveBack: ["lost"],
    decline: ["lost"],
    retry: ["absent"],
    remove: ["absent"],
  },
  queries: {
    fill: (table) => table.size / limits.queueRowsMax,
    get: (table, fields, clock) => {
      const name = fields.name("name");
      return stateOf(table, name, clock);
    },
    list: (table, fields, clock) => {
      const { rows, next } = table.page<QueueRow>(queueKey(""), fields);
      return { queues: rows.map(({ key, value }) => stateOf(table, key, clock, value)), ...next };
    },
    backlog: (table, fields, clock) => {
      const { rows } = table.page<QueueRow>(queueKey(""), fields);
      return rows.map(({ key, value: { counts } }) => {
        const readyAt = firstReady(table, key)?.readyAt ?? Number.POSITIVE_INFINITY;
        const dueMs = nextDueMs(table, key, clock) ?? Number.POSITIVE_INFINITY;
        const sinceMs = Math.min(readyAt, clock.time + dueMs);
        return { name: key, counts, ...(Number.isFinite(sinceMs) && { sinceMs }) } satisfies Backlog;
      });
    },
    dead,
    claimed: (table, fields, { now }) => {
      const name = fields.name("name");
      const due = tasksThatAre("due", table, name, limits.tableRowsPerReplyMax, 0);
      const found = due.filter(({ state, dueAt }) => state === "claimed" && dueAt > now);
      const shown = ({ id, token, held: [holder, sinceMs, heardAtMs] = ["", 0, 0] }: Task): ClaimedTask => {
        return { id, value: valueOf(table, name, id), token, holder, sinceMs, heardAtMs };
      };
      return { tasks: fitting(found, shown) };
    },
    task: (table, fields) => {
      const name = fields.name("name");
      const task = taskOf(table, name, fields.integer("id", 1, Number.MAX_SAFE_INTEGER));
      return task === undefined ? null : placeOf(table, name, task);
    },
    blocked: (table, fields) => {
      const name = fields.name("name");
      const found = tasksThatAre("blocked", table, name, limits.tableRowsPerReplyMax, 0);
      const seen: SeenBlockers = new Map();
      return { tasks: fitting(found, (task) => placeOf(table, name, task, seen)) };
    },
  },
};

function enqueue(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const value = fields.value("value");
  const key = fields.value("key") === "" ? "" : fields.name("key");
  const delayMs = fields.integer("delayMs", 0, limits.leaseMsMax);
  const attemptsMax = fields.integer("attemptsMax", 1, limits.taskAttemptsMax);
  if (value === undefined) throw new MalformedError("a task has a value");
  const after = context.version < 2 ? [] : readAfter(table, name, fields, context);
  checkCapacity(table);
  const queue = new TaskQueue(table, name, context);
  const id = queue.add(value, { key, attemptsMax, delayMs }, after);
  queue.save();
  return { id } satisfies EnqueueAnswer;
}

/** The unfinished tasks among those that a new one is to wait for. Tasks can only wait for earlier ones, so there are no cycles. */
function readAfter(table: Table, name: string, fields: Fields, { index }: TableContext): readonly number[] {
  const given = fields.value("after") ?? [];
  if (!Array.isArray(given) || given.length > limits.taskAfterMax)
    throw new MalformedError(`after is not a list of up to ${limits.taskAfterMax} tasks`);
  const ids = [...new Set(given)].map((id) => {
    if (Number.isSafeInteger(id) && Number(id) > 0 && Number(id) < index) return Number(id);
    throw new MalformedError(`there is no task ${JSON.stringify(id)} yet that another one could wait for`);
  });
  return ids.filter((id) => {
    const found = findTask(table, name, id);
    if (found?.task.awaitedBy !== limits.taskWaitersMax) return found !== undefined;
    throw new MalformedError(
      `${limits.taskWaitersMax} tasks wait for task ${id} already: wait for one of those`,
    );
  });
}

/** Claims the first ready task. If there is none, the worker waits for up to `waitMs`, and is notified if it should ask again. */
function claim(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const worker = readWorker(fields, context);
  const ttlMs = fields.integer("ttlMs", 1, limits.leaseMsMax);
  const waitMs = fields.integer("waitMs", 0, limits.leaseMsMax);
  if (table.get(queueKey(name)) === undefined) checkCapacity(table);
  const queue = new TaskQueue(table, name, context);
  const task = queue.claim(worker, ttlMs);
  if (task === undefined) {
    queue.save(waitMs === 0 ? undefined : { worker: worker.id, until: context.now + waitMs });
    return {
      kind: "empty",
      dueMs: nextDueMs(table, name, context) ?? limits.leaseMsMax,
    } satisfies ClaimAnswer;
  }
  queue.save();
  queue.passOnDelay();
  const { id, key, attempts: attempt, token } = task;
  return { kind: "task", id, value: valueOf(table, name, id), key, attempt, token } satisfies ClaimAnswer;
}

function readWorker(fields: Fields, { version }: TableContext): Worker {
  return { id: fields.name("worker"), takesOne: version >= 2 && fields.value("takesOne") === true };
}

/** For a worker that was assigned the task but has not started it. */
function decline(table: Table, fields: Fields, context: TableContext): Json {
  return changeClaimed(table, fields, context, (queue, task) => queue.decline(task));
}

function leave(table: Table, fields: Fields, context: TableContext): Json {
  const worker = readWorker(fields, context);
  const queue = new TaskQueue(table, fields.name("name"), context);
  queue.leave(worker);
  queue.save();
  queue.passOnDelay();
  return null;
}

function extend(table: Table, fields: Fields, context: TableContext): Json {
  const ttlMs = fields.integer("ttlMs", 1, limits.leaseMsMax);
  return changeClaimed(table, fields, context, (queue, task) => queue.extend(task, ttlMs));
}

function acknowledge(table: Table, fields: Fields, context: TableContext): Json {
  return changeClaimed(table, fields, context, (queue, task) => queue.remove(task));
}

function giveBack(table: Table, fields: Fields, context: TableContext): Json {
  const delayMs = fields.integer("delayMs", 0, limits.leaseMsMax);
  const reason = fields.value("reason");
  if (typeof reason !== "string" || reason.length > limits.rejectionCharactersMax)
    throw new MalformedError(`a reason is a text of up to ${limits.rejectionCharactersMax} characters`);
  const isHandedBack = context.version >= 2 && fields.value("workerEnds") === true;
  return changeClaimed(table, fields, context, (queue, task) => {
    if (isHandedBack) queue.handBack(task, reason);
    else queue.giveBack(task, { delayMs, reason });
  });
}

/** Applies a change that only the holder of the task may make. */
function changeClaimed(
  table: Table,
  fields: Fields,
  context: TableContext,
  act: (queue: TaskQueue, task: NonNullable<ReturnType<TaskQueue["held"]>>) => void,
): Json {
  const name = fields.name("name");
  const id = fields.integer("id", 1, Number.MAX_SAFE_INTEGER);
  const token = fields.integer("token", 1, Number.MAX_SAFE_INTEGER);
  const queue = new TaskQueue(table, name, context);
  const task = queue.held(id, token);
  if (task !== undefined) act(queue, task);
  queue.save();
  return { kind: task === undefined ? "lost" : "held" } satisfies HeldAnswer;
}

/**
 * Enqueues a dead letter as a new task, after all others, because tasks of its key have continued without it. It keeps
 * its id if tasks wait for it, or if it still waits for others.
 */
function retry(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const id = fields.integer("id", 1, Number.MAX_SAFE_INTEGER);
  const queue = new TaskQueue(table, name, context);
  const task = queue.dead(id);
  let answer: RetryAnswer = { kind: "absent" };
  const { awaitedBy = 0, waitsFor = 0 } = task ?? {};
  if (task !== undefined && awaitedBy + waitsFor > 0) {
    answer = { kind: "enqueued", id };
    queue.retry(task);
  } else if (task !== undefined) {
    answer = { kind: "enqueued", id: queue.add(valueOf(table, name, id), { ...task, delayMs: 0 }) };
    queue.remove(task);
  }
  queue.save();
  return answer;
}

function remove(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const id = fields.integer("id", 1, Number.MAX_SAFE_INTEGER);
  const queue = new TaskQueue(table, name, context);
  const task = queue.dead(id);
  if (task !== undefined) queue.remove(task);
  queue.save();
  return { kind: task === undefined ? "absent" : "removed" } satisfies RemoveAnswer;
}

/** Returns the queue's state after handling expired claims and delays. */
function look(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  new TaskQueue(table, name, context).save();
  return stateOf(table, name, context);
}

/** Returns dead letters with their values, as many as fit into a reply. */
function dead(table: Table, fields: Fields): Json {
  const name = fields.name("name");
  const after = fields.integer("after", 0, Number.MAX_SAFE_INTEGER);
  const found = tasksThatAre("dead", table, name, limits.tableRowsPerReplyMax + 1, after);
  const letterOf = ({ id, key, attempts, reason, sinceMs }: Task): DeadTask => {
    return { id, value: valueOf(table, name, id), key, attempts, reason, sinceMs };
  };
  const tasks = fitting(found.slice(0, limits.tableRowsPerReplyMax), letterOf);
  return { tasks, more: found.length > tasks.length };
}

/** Maps the first tasks with `show`: as many as fit into a reply, but at least one. */
function fitting<Shown extends Json>(found: readonly Task[], show: (task: Task) => Shown): Shown[] {
  const all: Shown[] = [];
  let characters = 0;
  for (const task of found) {
    const shown = show(task);
    // We count characters. In UTF-8, the reply may reach 1.5 times `mapRangeBytesMax`.
    characters += JSON.stringify(shown).length;
    if (all.length > 0 && characters > limits.mapRangeBytesMax / 2) break;
    all.push(shown);
  }
  return all;
}

function placeOf(table: Table, name: string, task: Task, seen?: SeenBlockers): TaskPlace {
  return { id: task.id, state: task.state, waitsFor: blockersOf(table, name, task, seen) };
}

export const queuesAreFull = "there are as many tasks as the limits allow: see queueRowsMax";

function checkCapacity(table: Table): void {
  if (table.size >= limits.queueRowsMax) throw new MalformedError(queuesAreFull);
}

function stateOf(
  table: Table,
  name: string,
  clock: TableClock,
  { counts, waiting }: QueueRow = table.get<QueueRow>(queueKey(name)) ?? emptyQueue,
): QueueState {
  const dueMs = nextDueMs(table, name, clock);
  const state = { name, ...counts, waiting: waiting.filter(({ until }) => until > clock.now).length };
  return dueMs === undefined ? state : { ...state, dueAtMs: clock.time + dueMs };
}
