/** The handle of task queues: any free worker does the next task, and unfinished tasks are handed out again. */
import { badOption, shown } from "../../core/arguments.ts";
import { limits } from "../../core/limits.ts";
import { controllerUnder } from "../../platform/signals.ts";
import {
  checkedJson,
  type DeadTask,
  type EnqueueAnswer,
  type Json,
  type QueueState,
  type RemoveAnswer,
  type RetryAnswer,
  type TaskPlace,
} from "../../state/index.ts";
import type { ClaimedTask } from "../../state/queues.ts";
import { workerCheckMs } from "../../state/task-queue.ts";
import { isNoSuchCall, tooOldError } from "../call.ts";
import type { GroupClient } from "../group-client.ts";
import type { HeldTask, Task } from "./held-task.ts";
import {
  callChecks,
  checkCall,
  checkName,
  checkRead,
  checkToken,
  checkWhole,
  countdown,
  isWhole,
  writeChecker,
  type Call,
  type CheckedRead,
  type Checks,
  type ReadCall,
} from "../options.ts";
import { checkWork, doTasks, type WorkOptions } from "./queue-workers.ts";
import { mayHaveExpired, TableClient } from "../table-client.ts";
import { type ClaimOptions, TaskClaim } from "./task-claim.ts";
import type { ClaimTask } from "./worker-claims.ts";

/** Options of `enqueue`. */
export interface EnqueueOptions extends Call {
  /** Tasks with the same key are done one at a time, in the order in which they were enqueued. */
  readonly key?: string | undefined;
  /** Time before a worker can get the task, in milliseconds. Default 0. */
  readonly delayMs?: number | undefined;
  /** How many attempts the task has before it becomes a dead letter. Default 5. */
  readonly attemptsMax?: number | undefined;
  /**
   * Ids of tasks, in any queue, that must be done before a worker can get this one. An id that is in no queue any
   * more counts as done. If one of them becomes a dead letter, this task waits until you `retry` it. If you `remove` it,
   * this task becomes a dead letter, too.
   */
  readonly after?: readonly number[] | undefined;
}

/** A task whose last attempt failed, or that waited for a task that was removed. It is kept until you `retry` or `remove` it. */
export type DeadLetter<V = Json> = Omit<DeadTask, "value" | "key"> & {
  readonly value: V;
  readonly key: string | undefined;
};

/** Task queues by name, made by `queues()`. */
export interface QueueFace<V = Json> {
  /** Adds a task. Resolves to its id. Calls with the same `requestId` add only one task. */
  enqueue(queue: string, value: V, options?: EnqueueOptions): Promise<number>;
  /** Waits for a task. Resolves to undefined if none came in time. */
  claim(queue: string, options?: ClaimOptions): Promise<Task<V> | undefined>;
  /**
   * Runs the queue's tasks until `signal` aborts or the handle is closed, then waits for those that have begun. Closing
   * hands them back at once, and aborts their signals. When `run` returns, the task is acknowledged. When it throws, the
   * task is tried again after a delay, which doubles with each attempt.
   */
  work(queue: string, run: (task: Task<V>) => unknown, options?: WorkOptions): Promise<void>;
  /** How many tasks the queue has in each state, and how many workers wait. */
  get(queue: string, call?: ReadCall): Promise<QueueState>;
  /** All queues that have tasks or workers, sorted by name. */
  list(call?: ReadCall): Promise<readonly QueueState[]>;
  /** Where a task is. Resolves to undefined once it is done or removed. */
  find(queue: string, id: number, call?: ReadCall): Promise<TaskPlace | undefined>;
  /** The queue's first blocked tasks, up to a thousand, and what each of them waits for. */
  blocked(queue: string, call?: ReadCall): Promise<readonly TaskPlace[]>;
  /** The queue's dead letters, in the order in which they were enqueued. */
  deadLetters(queue: string, call?: ReadCall): Promise<readonly DeadLetter<V>[]>;
  /**
   * Adds a dead letter again as a new task, at the end of the queue. Resolves to its new id, or to undefined if there
   * is no such dead letter. It keeps its id if it waits for other tasks, or others wait for it.
   */
  retry(queue: string, id: number, call?: Call): Promise<number | undefined>;
  /** Deletes a dead letter. Resolves to false if there is none with this id. */
  remove(queue: string, id: number, call?: Call): Promise<boolean>;
}

const attemptsMaxDefault = 5;

const checkEnqueue = writeChecker("enqueue", '{ key: "customer-17" }', {
  ...callChecks,
  key: (key) => (key === undefined ? "" : checkName("key", key)),
  delayMs: (delayMs, name) => checkWhole(name, delayMs ?? 0, 0, limits.leaseMsMax),
  attemptsMax: (count, name) => checkWhole(name, count ?? attemptsMaxDefault, 1, limits.taskAttemptsMax),
  after: checkAfter,
} satisfies Checks<EnqueueOptions>);

type Table = TableClient<QueueState>;

const tables = new WeakMap<object, Table>();

/** Sends the `acknowledge` or `giveBack` of a lost task through `face`, so that its own client may close. */
export function moveLostTask(task: Task, face: QueueFace): void {
  (task as HeldTask<Json>).moveTo(tables.get(face)!);
}

export function queueFace<V extends Json>(client: GroupClient, machine: string): QueueFace<V> {
  const table: Table = new TableClient(client, machine, { of: "queue" });
  const face: QueueFace<V> = {
    enqueue: async (queue, value, options) => enqueue(table, queue, value, options),
    claim: async (queue, options) => new TaskClaim<V>(table, queue, options).wait(),
    work: async (queue, run, options) => {
      const name = table.named(queue);
      const work = checkWork(run, options);
      // Closing the client ends the work, like the caller's signal does.
      const end = controllerUnder(work.signal);
      const cancelAbort = client.beforeClosing(async () => end.abort());
      const claim: ClaimTask<V> = (want, onWait) => new TaskClaim<V>(table, name, want).wait(onWait);
      try {
        await doTasks({ ...work, signal: end.signal }, claim, client.clock);
      } finally {
        cancelAbort();
        end.abort();
      }
    },
    get: async (queue, call) => {
      const ask = async (read: CheckedRead): Promise<QueueState[]> => [await stateOf(table, queue, read)];
      return (await withoutDeadWorkers(table, checkRead(call), ask))[0]!;
    },
    list: async (call) => {
      const read = checkRead(call);
      const all = await withoutDeadWorkers(table, read, async (within) => allNoticed(table, within));
      if (read.at !== "local") await removeAbandoned(table, all, read);
      return all.filter(isInUse);
    },
    find: async (queue, id, call) => {
      const argument = { name: table.named(queue), id: checkToken(id, "id") };
      // This read makes the machine notice a claim or a delay that has ended.
      await stateOf(table, queue, checkRead(call));
      return (await table.ask<TaskPlace | null>("task", argument, checkRead(call))) ?? undefined;
    },
    blocked: async (queue, call) => {
      const { name } = await stateOf(table, queue, checkRead(call));
      return (await table.ask<{ tasks: TaskPlace[] }>("blocked", { name }, checkRead(call))).tasks;
    },
    deadLetters: async (queue, call) => {
      const { name } = await stateOf(table, queue, checkRead(call));
      const letters: DeadLetter<V>[] = [];
      for (;;) {
        const argument = { name, after: letters.at(-1)?.id ?? 0 };
        type Page = { readonly tasks: readonly DeadTask[]; readonly more: boolean };
        const { tasks, more } = await table.ask<Page>("dead", argument, checkRead(call));
        for (const { value, key, ...task } of tasks)
          letters.push({ ...task, value: value as V, key: key === "" ? undefined : key });
        if (!more) return letters;
      }
    },
    retry: async (queue, id, call) => {
      const details = { id: checkToken(id, "id") };
      const answer = await table.change<RetryAnswer>("retry", queue, details, checkCall(call));
      return answer.kind === "enqueued" ? answer.id : undefined;
    },
    remove: async (queue, id, call) => {
      const details = { id: checkToken(id, "id") };
      const { kind } = await table.change<RemoveAnswer>("remove", queue, details, checkCall(call));
      return kind === "removed";
    },
  };
  tables.set(face, table);
  return face;
}

async function enqueue(
  table: Table,
  queue: string,
  value: Json,
  options: EnqueueOptions | undefined,
): Promise<number> {
  const call = checkEnqueue(options);
  const { after, key, delayMs, attemptsMax } = call;
  const details = { value: checkedJson(value), key, delayMs, attemptsMax };
  try {
    // Without `after`, send the same bytes as earlier releases: a retry under the same request id must match them.
    const { id } = await (after.length === 0
      ? table.change<EnqueueAnswer>("enqueue", queue, details, call)
      : table.change<EnqueueAnswer>("enqueueAfter", queue, { ...details, after }, call));
    return id;
  } catch (error) {
    throw isNoSuchCall(error) && after.length > 0
      ? tooOldError("agent", "to let tasks wait for others")
      : error;
  }
}

/**
 * Only commands make the queue notice expired claims and due tasks. So if something is due, run `look` and use its
 * answer. A command handles only some of them, so we repeat it, for half the call's time at most.
 */
async function noticed(table: Table, seen: QueueState, { at, ...wait }: CheckedRead): Promise<QueueState> {
  const { clock } = table.client;
  const deadlineMs = clock.nowMs() + wait.timeoutMs;
  let queue = seen;
  for (
    let timeoutMs = wait.timeoutMs;
    timeoutMs > wait.timeoutMs / 2;
    timeoutMs = deadlineMs - clock.nowMs()
  ) {
    if (at === "local" || !(await mayBeDue(table, queue, { ...wait, at, timeoutMs }))) break;
    const { name, delayed, claimed } = queue;
    queue = (await table.commandToRead<QueueState>("look", { name }, { ...wait, timeoutMs })).answer;
    // Our clock may be ahead of the group's.
    if (delayed + claimed - queue.delayed - queue.claimed < limits.tasksDuePerCommandMax) break;
  }
  return queue;
}

/** A `look` may take 2 ms, and the commands of other clients wait behind those that we have sent. */
const looksAtOnce = 32;

/** Page by page: a session has no room for a `look` at every queue at once. */
async function allNoticed(table: Table, read: CheckedRead): Promise<readonly QueueState[]> {
  const all: QueueState[] = [];
  for await (const page of table.pages(read)) {
    const left = countdown(table.client.clock, read);
    for (const rest = [...page]; rest.length > 0;) {
      const wait = left();
      // Over a slow link, there is no time for many rounds.
      const some = rest.splice(0, wait.timeoutMs >= read.timeoutMs / 2 ? looksAtOnce : rest.length);
      all.push(...(await Promise.all(some.map(async (queue) => noticed(table, queue, wait)))));
    }
  }
  return all;
}

/** The state with all expired claims and due tasks noticed. Its `waiting` may still count dead workers. */
async function stateOf(table: Table, queue: string, read: CheckedRead): Promise<QueueState> {
  return noticed(table, (await table.get(queue, read))!, read);
}

const nextLookMs = new WeakMap<Table, number>();

/**
 * The group drops a dead worker from `waiting` only when it applies a command. So if workers seem to wait, we send `look` and ask
 * again, at most once in `workerCheckMs`. If that fails, the first answer will do.
 */
async function withoutDeadWorkers(
  table: Table,
  read: CheckedRead,
  ask: (read: CheckedRead) => Promise<readonly QueueState[]>,
): Promise<readonly QueueState[]> {
  const seen = await ask(read);
  const nowMs = table.client.clock.nowMs();
  const name = seen.find(({ waiting }) => waiting > 0)?.name;
  if (name === undefined || read.at === "local" || nowMs < (nextLookMs.get(table) ?? nowMs)) return seen;
  nextLookMs.set(table, nowMs + workerCheckMs);
  const brief = { ...read, timeoutMs: Math.ceil(read.timeoutMs / 4) };
  return table
    .commandToRead("look", { name }, brief)
    .then(async () => ask(brief))
    .catch(() => seen);
}

/** If all claims seem to last longer than this, our clock may be behind the group's. Then we check when they were last renewed. */
const usualClaimMsMax = 60_000;

async function mayBeDue(
  table: Table,
  { name, claimed, dueAtMs }: QueueState,
  read: CheckedRead,
): Promise<boolean> {
  if (dueAtMs === undefined) return false;
  const leftMs = dueAtMs - Date.now();
  if (leftMs <= 0) return true;
  if (claimed === 0 || leftMs <= usualClaimMsMax) return false;
  try {
    const { tasks } = await table.ask<{ tasks: ClaimedTask[] }>("claimed", { name }, read);
    // The query leaves out claims that had expired at the last command.
    return tasks.length === 0 || tasks.some(({ heardAtMs }) => mayHaveExpired(heardAtMs, dueAtMs));
  } catch (error) {
    if (isNoSuchCall(error)) return false;
    throw error;
  }
}

function isInUse({ ready, delayed, blocked, claimed, dead, waiting }: QueueState): boolean {
  return ready + delayed + blocked + claimed + dead + waiting > 0;
}

/** One listing removes at most this many. */
const abandonedMax = 100;

/** A worker that died while it waited leaves its empty queue behind, until a command names that queue. */
async function removeAbandoned(table: Table, all: readonly QueueState[], read: CheckedRead): Promise<void> {
  const abandoned = all.filter((queue) => !isInUse(queue)).slice(0, abandonedMax);
  const wait = { timeoutMs: read.timeoutMs / 2, signal: read.signal };
  await Promise.allSettled(abandoned.map(async ({ name }) => table.commandToRead("look", { name }, wait)));
}

function checkAfter(after: unknown = []): readonly number[] {
  if (
    Array.isArray(after) &&
    after.length <= limits.taskAfterMax &&
    after.every((id) => isWhole(id) && id > 0)
  )
    return after as readonly number[];
  throw badOption(
    `after is ${shown(after)}.`,
    `Give a list of up to ${limits.taskAfterMax} ids, as enqueue() returned them: { after: [1017] }.`,
  );
}
