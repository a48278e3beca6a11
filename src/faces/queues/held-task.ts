/** A task that a worker has claimed. It is renewed until it is acknowledged or given back. */
import { badOption, shown } from "../../core/arguments.ts";
import { QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { startOfText } from "../../core/text.ts";
import type { ClaimAnswer, HeldAnswer, Json } from "../../state/index.ts";
import {
  checker,
  checkWhole,
  decliningCall,
  endingCall,
  ordinaryCall,
  undoingCall,
  type CheckedCall,
  type Checks,
} from "../options.ts";
import type { Details, TableClient } from "../table-client.ts";
import { checkTtlMs, KeepAlive } from "../keep-alive.ts";

/**
 * A task that this process has claimed, renewed in the background.
 *
 * If this process is paused for too long, another worker may get the task before this one notices. So make the task idempotent,
 * or let the resources that it changes reject any token lower than one they have seen.
 */
export interface Task<V = Json> extends AsyncDisposable {
  /** The task's id, the same for every attempt. */
  readonly id: number;
  readonly value: V;
  readonly key: string | undefined;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  /** The fencing token. It is higher than the tokens of all earlier attempts. */
  readonly token: number;
  /** Aborts with `LEASE_LOST` before another worker can get the task, and when it is acknowledged or given back. */
  readonly signal: AbortSignal;
  /**
   * Marks the task as done. Resolves to false if it took too long and the task was, or will be, handed out again.
   * Rejects if the group does not answer: call it again, or call `giveBack`, which does nothing if the task was
   * acknowledged after all. After `SESSION_EXPIRED`, false may also mean that the first call succeeded.
   */
  acknowledge(): Promise<boolean>;
  /**
   * Returns the task to the queue for another attempt. After the last attempt it becomes a dead letter. If the group
   * does not answer, the task returns by itself when its claim expires. Does nothing after `acknowledge` or `giveBack`.
   * `await using` calls this at the end of the block.
   */
  giveBack(options?: GiveBackOptions): Promise<void>;
}

/** Options of `giveBack`. */
export interface GiveBackOptions {
  /** Time before the next attempt, in milliseconds. Tasks with the same key wait behind it. Default 0. */
  readonly delayMs?: number | undefined;
  /** Why the task was not done; kept with its dead letter. Cut to 300 characters. */
  readonly reason?: string | undefined;
}

const ttlMsDefault = 30_000;

const checkGiveBack = checker("giveBack", "{ delayMs: 1000 }", {
  delayMs: (delayMs, name) => checkWhole(name, delayMs ?? 0, 0, limits.leaseMsMax),
  reason: (reason) => checkReason(reason ?? "It was given back."),
} satisfies Checks<GiveBackOptions>);

/** Throws `BAD_OPTION`. */
export function checkTaskTtlMs(ttlMs: unknown): number {
  return checkTtlMs(ttlMs ?? ttlMsDefault);
}

/** Cuts it to the length that the queue accepts. Throws `BAD_OPTION`. */
export function checkReason(reason: unknown): string {
  if (typeof reason === "string") return startOfText(reason, limits.rejectionCharactersMax);
  throw badOption(`reason is ${shown(reason)}.`, "Give a text: why the task was not done.");
}

export type ClaimedTask = Extract<ClaimAnswer, { readonly kind: "task" }>;

/** A claimed task, with its queue and the time of the claim. */
export interface TaskGrant {
  readonly queue: string;
  readonly ttlMs: number;
  /** When the claim was sent, not when its answer came. */
  readonly askedAtMs: number;
  readonly answer: ClaimedTask;
}

export class HeldTask<V extends Json> implements Task<V> {
  readonly id: number;
  readonly value: V;
  readonly key: string | undefined;
  readonly attempt: number;
  readonly token: number;
  #table: TableClient;
  readonly #queue: string;
  readonly #ttlMs: number;
  #keepAlive: KeepAlive;
  /** Set once `acknowledge` or `giveBack` was called. Resolves to whether the task is done. */
  #ending: Promise<boolean> | undefined;
  /** Request id of an acknowledgement whose outcome is unknown, for the next try. */
  #requestId = "";

  constructor(table: TableClient, { queue, ttlMs, askedAtMs, answer }: TaskGrant) {
    const { id, value, key, attempt, token } = answer;
    this.id = id;
    // The user chose `V` for the queue's values, so we trust that the stored value is of that type.
    this.value = value as V;
    this.key = key === "" ? undefined : key;
    this.attempt = attempt;
    this.token = token;
    this.#table = table;
    this.#queue = queue;
    this.#ttlMs = ttlMs;
    this.#keepAlive = this.#keptFrom(askedAtMs);
  }

  /** Lost, acknowledged or given back. Cheaper than reading `signal`. */
  get isOver(): boolean {
    return this.#keepAlive.isOver;
  }

  /** `acknowledge` or `giveBack` was called. */
  get isEnding(): boolean {
    return this.#ending !== undefined;
  }

  get isUnconfirmed(): boolean {
    return this.#keepAlive.isUnconfirmed;
  }

  get signal(): AbortSignal {
    return this.#keepAlive.signal;
  }

  acknowledge(): Promise<boolean> {
    return (this.#ending ??= this.#acknowledge());
  }

  async giveBack(options?: GiveBackOptions): Promise<void> {
    await this.#giveBack(checkGiveBack(options));
  }

  /** Returns the task because this worker shuts down, not because the task failed. This does not count as an attempt. */
  async handBack(reason = "Its worker has left."): Promise<void> {
    await this.#giveBack({ ...checkGiveBack({ reason }), workerEnds: true });
  }

  async #giveBack(details: Details): Promise<void> {
    // If an acknowledgement is under way, give back only if it fails.
    if (this.#ending !== undefined) await this.#ending.catch(() => {});
    if (this.#ending === undefined) await this.#leave("giveBack", details);
  }

  /** Returns a task that its caller never saw. This does not count as an attempt. */
  decline(): Promise<void> {
    return this.#leave("decline", {});
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.giveBack();
  }

  /**
   * Goes on with a task that was lost because this machine slept, under a new `signal`. Resolves to undefined unless the group still
   * has this claim: only then no other worker had the task. Wait for it before you end the task.
   */
  async regain(signal?: AbortSignal): Promise<this | undefined> {
    if (!this.#keepAlive.wasAsleep || this.isEnding) return undefined;
    const kept = await this.#keepAlive.askAgain(signal, async (call, askedAtMs) => {
      const isHeld = await this.#send("extend", { ttlMs: this.#ttlMs }, call);
      const { isSameCluster } = this.#keepAlive;
      return isHeld && isSameCluster ? this.#keptFrom(askedAtMs) : undefined;
    });
    if (kept === undefined) return undefined;
    this.#keepAlive = kept;
    return this;
  }

  /** For a task that is over: from now on, another client of the group reports it. The group knows a claim by its token alone. */
  moveTo(table: TableClient): void {
    this.#table = table;
  }

  #keptFrom(askedAtMs: number): KeepAlive {
    const ttlMs = this.#ttlMs;
    return new KeepAlive({
      client: this.#table.client,
      what: () => `The task ${this.id} of the queue ${shown(this.#queue)}`,
      ttlMs,
      askedAtMs,
      renew: async (call) => this.#send("extend", { ttlMs }, call),
      giveBack: async () => this.handBack(),
    });
  }

  async #acknowledge(): Promise<boolean> {
    // The aborted signal may have cut the work short, so the task must run again. The group might still accept an
    // acknowledgement, because claims do not expire while it is down.
    if (this.#keepAlive.wasSignalRead && this.isOver && this.#requestId === "") {
      await this.#leave("giveBack", checkGiveBack({ reason: "It could not be renewed in time." }));
      return false;
    }
    // The task is still renewed while we wait, so wait at least as long as we hold it.
    const timeoutMs = Math.max(ordinaryCall.timeoutMs, this.#keepAlive.remainingMs);
    try {
      const call = { ...endingCall, timeoutMs, requestId: this.#requestId };
      const isDone = await this.#send("acknowledge", {}, call);
      this.#keepAlive.end(isDone ? "is done" : "was handed out again");
      return isDone;
    } catch (error) {
      this.#ending = undefined;
      // When a session has expired, the group has forgotten its answers, so the request id is of no use.
      const isKnown = error instanceof QuorateError && error.code !== "SESSION_EXPIRED";
      this.#requestId = isKnown ? (error.requestId ?? "") : "";
      throw error;
    }
  }

  async #leave(command: "decline" | "giveBack", details: Details): Promise<void> {
    await this.#keepAlive.endWith("was given back", () => {
      // If this does not arrive, the claim expires soon.
      const call = command === "decline" ? decliningCall : undoingCall;
      const leaving = this.#send(command, details, call).catch(() => false);
      this.#ending = leaving.then(() => false);
      return this.#table.client.finishBeforeClosing(leaving);
    });
  }

  /** Sends a command about this task. Resolves to false if it is no longer this worker's. */
  async #send(
    command: "extend" | "acknowledge" | "decline" | "giveBack",
    details: Details,
    call: CheckedCall,
  ): Promise<boolean> {
    const about = { id: this.id, token: this.token, ...details };
    try {
      return (await this.#table.change<HeldAnswer>(command, this.#queue, about, call)).kind === "held";
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code !== "SESSION_EXPIRED") throw error;
      // The token makes a repeat safe. Unless it succeeds, the outcome of the first try stays unknown.
      const repeat = { name: this.#queue, ...about };
      const repeated = await this.#table
        .commandWithClaim<HeldAnswer>(command, repeat, { ...call, requestId: "" })
        .catch(() => undefined);
      if (repeated?.answer.kind !== "held") throw error;
      return true;
    }
  }
}
