/** Waits for one task of a queue. */
import type { Cancel } from "../../net/gateway.ts";
import { type ClaimAnswer, type Json, type QueueState, queueTopic } from "../../state/index.ts";
import { workerCheckMs } from "../../state/task-queue.ts";
import { closedError, hasUnknownOutcome } from "../call.ts";
import { DuePacer } from "./due-pacer.ts";
import { checkTaskTtlMs, type ClaimedTask, HeldTask } from "./held-task.ts";
import { clockTickMs } from "../keep-alive.ts";
import { backOffAfterLateGrant } from "../late-grants.ts";
import {
  type CheckedCall,
  checker,
  type Checks,
  checkSignal,
  checkTimeoutMs,
  endingCall,
  ordinaryCall,
} from "../options.ts";
import { listenToAbort, stopListeningToAbort } from "../../platform/signals.ts";
import type { TableClient } from "../table-client.ts";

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

/** Called whenever a claim begins to wait for a task, and cancelled when that wait ends. `stop` ends the claim without a task. */
export type OnWait = (stop: () => void) => Cancel;

/** The group offers no task to a waiting worker that it has not heard from for this long. */
const waitMsMax = 3 * workerCheckMs;
const answerTimeoutMsDefault = 1000;

const ignore = (): void => {};

const checkClaim = checker("claim", "{ timeoutMs: 30_000 }", {
  ttlMs: checkTaskTtlMs,
  timeoutMs: checkTimeoutMs,
  answerTimeoutMs: (ms, name) => checkTimeoutMs(ms ?? answerTimeoutMsDefault, name),
  signal: checkSignal,
} satisfies Checks<ClaimOptions>);

/** One call of `claim`, until it has a task or stops waiting. */
export class TaskClaim<V extends Json> {
  readonly #table: TableClient<QueueState>;
  readonly #argument: {
    readonly name: string;
    readonly worker: string;
    readonly takesOne: true;
    readonly ttlMs: number;
    readonly waitMs: number;
  };
  readonly #deadlineMs: number;
  readonly #answerTimeoutMs: number;
  readonly #signal: AbortSignal | undefined;

  /** Throws `BAD_OPTION`. */
  constructor(table: TableClient<QueueState>, queue: string, options: ClaimOptions | undefined) {
    const { ttlMs, timeoutMs, answerTimeoutMs, signal } = checkClaim(options);
    const { client } = table;
    this.#table = table;
    this.#argument = {
      name: table.named(queue),
      worker: client.newRequestId(),
      takesOne: true,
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
    if (client.isClosing) return client.refuse();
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
      async (error: unknown) => this.#leave(error, onWait === undefined ? "caller" : "worker"),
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
      // The process may exit right after an abort, and the group may have handed us a task.
      if (signal?.aborted === true && hasUnknownOutcome(error)) await client.waitBriefly(left);
      const isClosing = over.aborted && signal?.aborted !== true;
      throw isClosing ? closedError() : error;
    } finally {
      stopListeningToAbort(signal, listener);
    }
  }

  /** Waits for a task or the deadline. Asks when notified, when a delayed task is due, and at least every `workerCheckMs`. */
  async #wait(signal: AbortSignal, waits: () => Cancel | undefined): Promise<HeldTask<V> | undefined> {
    const { clock } = this.#table.client;
    const { name, worker, ttlMs } = this.#argument;
    const deadlineMs = this.#deadlineMs;
    // We get no news when another worker's claim expires. It likely has our TTL, so we ask again at least that often.
    const pauseMs = Math.min(workerCheckMs, Math.max(ttlMs, clockTickMs));
    let mustAsk = true;
    let wasNotified = false;
    let lateGrants = 0;
    let pacer: DuePacer | undefined;
    for (;;) {
      const leftMs = deadlineMs - clock.nowMs();
      if (leftMs <= 0 && !mustAsk) return undefined;
      const call = { timeoutMs: Math.max(leftMs, this.#answerTimeoutMs), signal, requestId: "" };
      const calledAtMs = clock.passedMs();
      // A session keeps only so many bytes of answers, and large tasks fill them. With `takesOne`, a repeat costs no attempt (S25).
      const { answer, index, waitedMs } = await this.#table.commandWithClaim<ClaimAnswer>(
        "claim",
        this.#argument,
        call,
      );
      if (answer.kind === "task") {
        const task = this.#hold(answer, calledAtMs + waitedMs);
        if (!task.isOver && !signal.aborted) return task;
        // The caller has left, or the answer took so long that another worker may have the task. Return it at once, so
        // that no worker waits for it to expire.
        await task.decline();
        lateGrants += 1;
        await backOffAfterLateGrant(this.#table.client, lateGrants, deadlineMs - clock.nowMs(), signal);
        // There is a task, so don't report none while the group still has time to answer.
        mustAsk = !signal.aborted && clock.nowMs() < deadlineMs + this.#answerTimeoutMs;
        continue;
      }
      mustAsk = false;
      lateGrants = 0;
      const restMs = deadlineMs - clock.nowMs();
      if (restMs <= 0) return undefined;
      pacer ??= new DuePacer(clock);
      const newsTimeoutMs = Math.min(pauseMs, restMs, pacer.pauseMs(answer.dueMs, restMs, wasNotified));
      wasNotified = await this.#table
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
  async #leave(error?: unknown, of?: "caller" | "worker"): Promise<undefined> {
    const { client } = this.#table;
    if (client.closedBecause !== undefined) return undefined;
    const requestId = hasUnknownOutcome(error) ? (error.requestId ?? "") : "";
    const again = { ...ordinaryCall, requestId };
    const { name, worker, takesOne } = this.#argument;
    // If this fails, the place in line expires soon.
    const leave = async (): Promise<unknown> =>
      this.#table.commandWithClaim("leave", { name, worker, takesOne }, endingCall).catch(ignore);
    try {
      // A stalled agent may read a worker's claim only after its process has ended. A `leave` right behind it returns the task (S25).
      // Other callers may claim in a loop: each of those claims would get the task, and fill the session with answers.
      if (requestId !== "") await Promise.all([of === "worker" && leave(), this.#declineAnswerTo(again)]);
    } catch {
      // The claim may still be applied after the outage (S25). Keep asking in the background, so that the process can end.
      void this.#declineAnswerTo({ ...again, isInBackground: true })
        .catch(ignore)
        .then(() => this.#leave());
      return undefined;
    }
    await leave();
    return undefined;
  }

  async #declineAnswerTo(again: CheckedCall): Promise<void> {
    const askedAtMs = this.#table.client.clock.passedMs();
    const { answer } = await this.#table.command<ClaimAnswer>("claim", this.#argument, again);
    if (answer.kind === "task") await this.#hold(answer, askedAtMs).decline();
  }
}
