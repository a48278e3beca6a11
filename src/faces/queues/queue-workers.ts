/** Runs the tasks of a queue with a number of workers, until told to stop. */
import { badOption, shown, thrownMessage } from "../../core/arguments.ts";
import { limits } from "../../core/limits.ts";
import type { Json } from "../../state/index.ts";
import { asUnknownOutcome, isTemporary } from "../call.ts";
import { queuesAreFull } from "../../state/queues.ts";
import type { FaceClock } from "../../platform/face-clock.ts";
import { checkTaskTtlMs, type HeldTask, type Task } from "./held-task.ts";
import { IdleWorkers, waitingWorkersMax } from "./idle-workers.ts";
import { checker, checkFunction, checkSignal, checkWhole, type Checks } from "../options.ts";
import { stopListeningToAbort, listenToAbort } from "../../platform/signals.ts";
import { mayBeginTask, nextTurn } from "./turn-share.ts";
import { type ClaimTask, WorkerClaims } from "./worker-claims.ts";

/** Options of `work`. */
export interface WorkOptions {
  /** How many tasks run at the same time. Default 1. */
  readonly concurrency?: number | undefined;
  /**
   * Stops the workers: they start no further task and wait for those that have begun. Pass the signal to `run` too if
   * tasks should end early. A task that throws after the abort is given back. That is no failed attempt, unless the
   * task was given back this way `limits.taskReturnsMax` times before.
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * A task is handed out again this long after its last renewal, in milliseconds. It is renewed automatically. Default
   * 30,000.
   */
  readonly ttlMs?: number | undefined;
  /**
   * Delay before the second attempt of a task, in milliseconds. It doubles with each further attempt. Default
   * 1,000.
   */
  readonly retryMs?: number | undefined;
  /**
   * Called, and not awaited, after each failed attempt: `run` threw before the abort, or the task could not be acknowledged.
   * Default: the first error of each `work` call is reported as a process
   * warning, so that a bug in `run` does not go unnoticed. The error's message is also kept with the task until it is
   * done. If `onError` throws before the abort, that worker ends, and `work` rejects once the others have ended. A transient `QuorateError`,
   * such as `TIMEOUT`, only pauses the worker.
   */
  readonly onError?: ((error: unknown, task: Task) => void) | undefined;
}

const retryMsDefault = 1000;
/** Pause after an error that may be temporary. */
const pausedMs = 1000;
/**
 * A single worker claims ahead after a task that took less than this, and so does about 1.5 times as many. After a longer one it
 * gains little, and the group may have stalled meanwhile: if the worker is then killed, the next task loses an attempt.
 *
 * Many workers share syncs anyway. For them it doubles the unanswered commands: claims expire under overload, and the answers with
 * large tasks push those to acknowledgements out of the session.
 */
const quickTaskMs = 10;

const checkWorkOptions = checker("work", "{ concurrency: 4, signal }", {
  concurrency: (count, name) => checkWhole(name, count ?? 1, 1, limits.sessionUnsettledMax),
  signal: checkSignal,
  ttlMs: checkTaskTtlMs,
  retryMs: (retryMs, name) => checkWhole(name, retryMs ?? retryMsDefault, 0, limits.leaseMsMax),
  onError: checkListener,
} satisfies Checks<WorkOptions>);

/** The checked options of `work`, and what it runs. */
export interface Work<V extends Json> {
  readonly run: (task: Task<V>) => unknown;
  readonly concurrency: number;
  readonly signal: AbortSignal | undefined;
  readonly ttlMs: number;
  readonly retryMs: number;
  readonly onError: ErrorListener;
}

/** Throws `BAD_OPTION`. */
export function checkWork<V extends Json>(
  run: (task: Task<V>) => unknown,
  options: WorkOptions | undefined,
): Work<V> {
  checkFunction(run, "The function that runs the tasks");
  return { run, ...checkWorkOptions(options) };
}

/** `hasRun`: `run` has returned, but the task was lost meanwhile, or its acknowledgement failed. */
type ErrorListener = (error: unknown, task: Task, hasRun: boolean) => void;

function checkListener(onError: unknown): ErrorListener {
  if (onError === undefined) return warnOnce();
  if (typeof onError !== "function")
    throw badOption(`onError is ${shown(onError)}.`, "Give a function that takes the error and the task.");
  return (error, task) => (onError as NonNullable<WorkOptions["onError"]>)(error, task);
}

function warnOnce(): ErrorListener {
  let hasWarned = false;
  return (error, task, hasRun) => {
    if (hasWarned) return;
    hasWarned = true;
    const what = hasRun
      ? `Task ${task.id} has run, but is not confirmed as done: ${thrownMessage(error)}. A worker may do it again if it has attempts left.`
      : `Task ${task.id} failed at attempt ${task.attempt}: ${thrownMessage(error)}. It is tried again if it has attempts left.`;
    process.emitWarning(`${what} Give work() an onError to hear of others.`, "QuorateWarning");
  };
}

/**
 * Resolves once the signal has aborted and all tasks that had begun are finished. Rejects if no more tasks can be
 * claimed.
 */
export async function doTasks<V extends Json>(
  work: Work<V>,
  claim: ClaimTask<V>,
  clock: FaceClock,
): Promise<void> {
  let hasBegun = false;
  const run = (task: Task<V>): unknown => {
    hasBegun = true;
    return work.run(task);
  };
  const idle = new IdleWorkers(clock);
  const workers = Array.from({ length: work.concurrency }, async (_, number) => {
    if (number >= waitingWorkersMax) await idle.park();
    const claims = new WorkerClaims(work, claim, idle);
    try {
      await doOneByOne({ ...work, run }, claims, idle, clock);
    } finally {
      // A parked worker replaces one that has ended, or ends for the same reason.
      idle.wakeOne();
      await claims.end();
    }
  });
  const ends = await Promise.allSettled(workers);
  const hint = "Tasks have been done: those that were not acknowledged come back by themselves.";
  for (const end of ends) {
    if (end.status === "rejected") throw hasBegun ? asUnknownOutcome(end.reason, hint) : end.reason;
  }
}

async function doOneByOne<V extends Json>(
  work: Work<V>,
  claims: WorkerClaims<V>,
  idle: IdleWorkers,
  clock: FaceClock,
): Promise<void> {
  const isOver = (): boolean => work.signal?.aborted === true;
  while (!isOver()) {
    try {
      const task = await claims.next();
      while (task !== undefined && !mayBeginTask(clock)) await nextTurn(clock);
      // Meanwhile the client may have begun to close, the signal may have aborted, or other tasks may have blocked the renewals.
      if (task?.isEnding === true) continue;
      if (isOver() || task?.isOver === true) await task?.decline();
      else if (task === undefined) await claims.parked;
      else {
        idle.gotTask();
        await attempt(work, task, claims, clock);
      }
    } catch (error) {
      if (isOver()) return;
      // While other queues fill the table, a worker can't register at an empty one.
      if (!isTemporary(error) && thrownMessage(error) !== queuesAreFull) throw error;
      await pause(clock, pausedMs, work.signal);
    }
  }
}

async function attempt<V extends Json>(
  { run, concurrency, retryMs, signal, onError }: Work<V>,
  task: HeldTask<V>,
  claims: WorkerClaims<V>,
  clock: FaceClock,
): Promise<void> {
  const begunAtMs = clock.nowMs();
  let hasRun = false;
  try {
    await run(task);
    hasRun = true;
    const wasEnded = task.isEnding;
    const acknowledged = task.acknowledge();
    if (concurrency === 1 && clock.nowMs() - begunAtMs < quickTaskMs) claims.claimAhead();
    if (!(await acknowledged) && !wasEnded) throw task.signal.reason;
  } catch (error) {
    const reason = thrownMessage(error);
    if (signal?.aborted === true) {
      await task.handBack(reason);
      // The abort explains why `run` threw. It does not explain why finished work may be done again.
      if (hasRun) onError(error, task, hasRun);
      return;
    }
    const delayMs = retryMs * 2 ** (task.attempt - 1);
    await task.giveBack({ delayMs: Math.min(delayMs, limits.leaseMsMax), reason });
    onError(error, task, hasRun);
  }
}

/** Ends early if the signal aborts. */
function pause(clock: FaceClock, delayMs: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const listener = { aborted: () => end() };
    const timer = clock.after(delayMs, () => end());
    const end = (): void => {
      timer.clear();
      stopListeningToAbort(signal, listener);
      resolve();
    };
    timer.ref();
    listenToAbort(signal, listener);
  });
}
