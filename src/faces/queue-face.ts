/** The handle of task queues: any free worker does the next task, and unfinished tasks are handed out again. */
import { badOption, shown } from "../core/arguments.ts";
import { QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import {
  checkedJson,
  type ClaimAnswer,
  type DeadTask,
  type EnqueueAnswer,
  type Json,
  noSuchCall,
  type QueueState,
  queueTopic,
  type RemoveAnswer,
  type RetryAnswer,
  type TaskPlace,
} from "../state/index.ts";
import type { Cancel } from "../net/gateway.ts";
import { closedError, tooOldError } from "./call.ts";
import type { GroupClient } from "./group-client.ts";
import { checkTaskTtlMs, HeldTask, type ClaimedTask, type Task } from "./held-task.ts";
import {
  callChecks,
  checkCall,
  checker,
  checkName,
  checkRead,
  checkSignal,
  checkTimeoutMs,
  checkToken,
  checkWhole,
  isWhole,
  ordinaryCall,
  type Call,
  type CheckedRead,
  type Checks,
  type ReadCall,
} from "./options.ts";
import { checkWork, type Claim, doTasks, type OnWait, type WorkOptions } from "./queue-workers.ts";
import { stopListeningToAbort, listenToAbort } from "./signals.ts";
import { clockTickMs } from "./keep-alive.ts";
import { TableClient } from "./table-client.ts";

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

/** Options of `claim`. */
export interface ClaimOptions {
  /**
   * The task is handed out again this long after its last renewal, in milliseconds. It is renewed automatically.
   * Default 30,000.
   */
  readonly ttlMs?: number | undefined;
  /** Time to wait for a task, in milliseconds. Default 5,000. */
  readonly timeoutMs?: number | undefined;
  /** Time that the group has to answer, even if `timeoutMs` is over, in milliseconds. Default 1,000. */
  readonly answerTimeoutMs?: number | undefined;
  /** Stops waiting; the call then rejects with `ABORTED`. */
  readonly signal?: AbortSignal | undefined;
}

/** A task whose last attempt failed. It is kept until you `retry` or `remove` it. */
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
   * Runs the queue's tasks until `signal` aborts or the handle is closed, then waits for those that have begun. When
   * `run` returns, the task is acknowledged. When it throws, the task is tried again after a delay, which doubles with
   * each attempt.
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
   * is no such dead letter. It keeps its id if others wait for it.
   */
  retry(queue: string, id: number, call?: Call): Promise<number | undefined>;
  /** Deletes a dead letter. Resolves to false if there is none with this id. */
  remove(queue: string, id: number, call?: Call): Promise<boolean>;
}

const attemptsMaxDefault = 5;
/** While we wait for a task, we ask again this often, in case a notification was lost. */
const lookMs = 10_000;
/** The group offers no task to a waiting worker that it has not heard from for this long. */
const waitMsMax = 3 * lookMs;
const answerTimeoutMsDefault = 1000;

const checkEnqueue = checker("enqueue", '{ key: "customer-17" }', {
  ...callChecks,
  key: (key) => (key === undefined ? "" : checkName("key", key)),
  delayMs: (delayMs, name) => checkWhole(name, delayMs ?? 0, 0, limits.leaseMsMax),
  attemptsMax: (count, name) => checkWhole(name, count ?? attemptsMaxDefault, 1, limits.taskAttemptsMax),
  after: checkAfter,
} satisfies Checks<EnqueueOptions>);

const checkClaim = checker("claim", "{ timeoutMs: 30_000 }", {
  ttlMs: checkTaskTtlMs,
  timeoutMs: checkTimeoutMs,
  answerTimeoutMs: (ms, name) => checkTimeoutMs(ms ?? answerTimeoutMsDefault, name),
  signal: checkSignal,
} satisfies Checks<ClaimOptions>);

type Table = TableClient<QueueState>;

export function queueFace<V extends Json>(client: GroupClient, machine: string): QueueFace<V> {
  const table: Table = new TableClient(client, machine, { of: "queue" });
  const get: QueueFace["get"] = async (queue, call) => {
    const read = checkRead(call);
    return noticed(table, (await table.get(queue, read)) as QueueState, read);
  };
  return {
    enqueue: async (queue, value, options) => enqueue(table, queue, value, options),
    claim: async (queue, options) => new TaskClaim<V>(table, queue, options).wait(),
    work: async (queue, run, options) => {
      const name = table.named(queue);
      const work = checkWork(run, options);
      // Closing the client ends the work, like the caller's signal does.
      const closing = new AbortController();
      const cancelAbort = client.beforeClosing(async () => closing.abort());
      const signal = AbortSignal.any([closing.signal, ...(work.signal === undefined ? [] : [work.signal])]);
      const claim: Claim<V> = (want, onWait) => new TaskClaim<V>(table, name, want).wait(onWait);
      try {
        await doTasks({ ...work, signal }, claim, client.clock);
      } finally {
        cancelAbort();
      }
    },
    get,
    list: async (call) => {
      const read = checkRead(call);
      return Promise.all((await table.list(read)).map(async (queue) => noticed(table, queue, read)));
    },
    find: async (queue, id, call) => {
      const argument = { name: table.named(queue), id: checkToken(id, "id") };
      // This read makes the machine notice a claim or a delay that has ended.
      await get(queue, call);
      return (await table.ask<TaskPlace | null>("task", argument, checkRead(call))) ?? undefined;
    },
    blocked: async (queue, call) => {
      type Page = { readonly tasks: readonly TaskPlace[] };
      return (await table.ask<Page>("blocked", { name: table.named(queue) }, checkRead(call))).tasks;
    },
    deadLetters: async (queue, call) => {
      const { name } = await get(queue, call);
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
      const answer = await table.change<RetryAnswer>(
        "retry",
        queue,
        { id: checkToken(id, "id") },
        checkCall(call),
      );
      return answer.kind === "enqueued" ? answer.id : undefined;
    },
    remove: async (queue, id, call) => {
      const { kind } = await table.change<RemoveAnswer>(
        "remove",
        queue,
        { id: checkToken(id, "id") },
        checkCall(call),
      );
      return kind === "removed";
    },
  };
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
    const isUnknown = error instanceof QuorateError && error.message === noSuchCall;
    throw isUnknown ? tooOldError("agent", "to let tasks wait for others") : error;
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
    if (at === "local" || queue.dueAtMs === undefined || queue.dueAtMs > Date.now()) break;
    const { name, delayed, claimed } = queue;
    queue = (await table.commandToRead<QueueState>("look", { name }, { ...wait, timeoutMs })).answer;
    // Our clock may be ahead of the group's.
    if (delayed + claimed - queue.delayed - queue.claimed < limits.tasksDuePerCommandMax) break;
  }
  return queue;
}

/** One call of `claim`, until it has a task or stops waiting. */
class TaskClaim<V extends Json> {
  readonly #table: Table;
  readonly #argument: {
    readonly name: string;
    readonly worker: string;
    readonly ttlMs: number;
    readonly waitMs: number;
  };
  readonly #deadlineMs: number;
  readonly #answerTimeoutMs: number;
  readonly #signal: AbortSignal | undefined;

  /** Throws `BAD_OPTION`. */
  constructor(table: Table, queue: string, options: ClaimOptions | undefined) {
    const { ttlMs, timeoutMs, answerTimeoutMs, signal } = checkClaim(options);
    const { client } = table;
    this.#table = table;
    this.#argument = {
      name: table.named(queue),
      worker: client.newRequestId(),
      ttlMs,
      waitMs: Math.ceil(Math.min(timeoutMs, waitMsMax)),
    };
    this.#deadlineMs = client.clock.nowMs() + timeoutMs;
    this.#answerTimeoutMs = answerTimeoutMs;
    this.#signal = signal;
  }

  /** `onWait` works only together with a signal. */
  async wait(onWait?: OnWait): Promise<HeldTask<V> | undefined> {
    const signal = this.#signal;
    const { client } = this.#table;
    // A new signal costs as much as the rest of a claim, so we make one only to combine the caller's signal with the client's.
    const both = signal && new AbortController();
    const over = both?.signal ?? client.closing;
    const listener = { aborted: (): void => both?.abort() };
    if (signal?.aborted === true) both?.abort();
    else listenToAbort(signal, listener);
    let isStopped = false;
    const stop = (): void => {
      isStopped = true;
      both?.abort();
    };
    const waiting = this.#wait(over, () => onWait?.(stop));
    // Unless the caller gets a task, leave the queue, so that no task is handed to a worker that is gone.
    const left = waiting.then(
      async (task) => task ?? this.#leave(),
      async (error: unknown) => this.#leave(error),
    );
    const cancelTask = client.beforeClosing(async () => {
      both?.abort();
      await left;
    });
    void left.then(cancelTask);
    try {
      return await waiting;
    } catch (error) {
      if (isStopped) return undefined;
      const isClosing = over.aborted && signal?.aborted !== true;
      throw isClosing ? closedError() : error;
    } finally {
      stopListeningToAbort(signal, listener);
    }
  }

  /** Waits for a task or the deadline. Asks when notified, when a delayed task is due, and at least every `lookMs`. */
  async #wait(signal: AbortSignal, waits: () => Cancel | undefined): Promise<HeldTask<V> | undefined> {
    const { clock } = this.#table.client;
    const { name, worker, ttlMs } = this.#argument;
    const deadlineMs = this.#deadlineMs;
    // Nobody tells us of another worker's claim. Its TTL is likely ours, so we look often enough to see when it ends.
    const pauseMs = Math.min(lookMs, Math.max(ttlMs, clockTickMs));
    for (let isFirst = true; ; isFirst = false) {
      const leftMs = deadlineMs - clock.nowMs();
      if (leftMs <= 0 && !isFirst) return undefined;
      const call = { timeoutMs: Math.max(leftMs, this.#answerTimeoutMs), signal, requestId: "" };
      const askedAtMs = clock.passedMs();
      const { answer, index } = await this.#table.command<ClaimAnswer>("claim", this.#argument, call);
      if (answer.kind === "task") {
        const task = this.#hold(answer, askedAtMs);
        if (!task.isOver && !signal.aborted) return task;
        // The caller has left, or the answer took so long that another worker may have the task. Return it at once, so
        // that no worker waits for it to expire.
        await task.decline();
        continue;
      }
      const newsTimeoutMs = Math.min(pauseMs, answer.dueMs + 1, deadlineMs - clock.nowMs());
      if (newsTimeoutMs <= 0) return undefined;
      await this.#table
        .waitForNews(queueTopic(name, worker), index, { timeoutMs: newsTimeoutMs, signal })
        .finally(waits());
    }
  }

  #hold(answer: ClaimedTask, askedAtMs: number): HeldTask<V> {
    const { name, ttlMs } = this.#argument;
    return new HeldTask(this.#table, { queue: name, ttlMs, askedAtMs, answer });
  }

  /**
   * Leaves the queue. If the claim got no answer (`error`), the group may have handed us a task: ask again with the
   * same request id, and return it.
   */
  async #leave(error?: unknown): Promise<undefined> {
    const { client } = this.#table;
    if (client.closedBecause !== undefined) return undefined;
    const { name, worker } = this.#argument;
    const requestId =
      error instanceof QuorateError && error.outcome === "unknown" ? error.requestId : undefined;
    try {
      if (requestId !== undefined) {
        const askedAtMs = client.clock.passedMs();
        const again = { ...ordinaryCall, requestId };
        const { answer } = await this.#table.command<ClaimAnswer>("claim", this.#argument, again);
        if (answer.kind === "task") await this.#hold(answer, askedAtMs).decline();
      }
      await this.#table.command("leave", { name, worker }, ordinaryCall);
    } catch {
      // Ignored: the claim and the place in line expire soon.
    }
    return undefined;
  }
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
