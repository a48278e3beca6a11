/**
 * Keeps a lease, gate or task by renewing it, and aborts a signal before another client can get it.
 *
 * We count the time from when the renewal was sent, not answered, and trust only nine tenths of it: clocks drift, and
 * the holder needs a moment to stop. Timers stop while the machine sleeps, but the lease keeps expiring, so we
 * check the clock often.
 *
 * A holder that never reads the signal works on when its time is over, so we go on renewing for it. If the group still has the
 * claim, no other client had it in between. That is usual after a sleep or an outage, because that time does not count in the group.
 */
import { withoutStop } from "../core/arguments.ts";
import { QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { certainUntil } from "../state/index.ts";
import type { FaceClock, FaceTimer } from "../platform/face-clock.ts";
import { isTemporary, isUnreachable, silenceMsMax } from "./call.ts";
import { type Check, checkIntervalMs } from "./checks.ts";
import type { GroupClient } from "./group-client.ts";
import { checkWhole, ordinaryCall, type CheckedCall } from "./options.ts";

export interface KeepAliveOptions {
  readonly client: GroupClient;
  /** Subject of error messages: `The lease "deploy"`. Made on demand, because few holders ever read it. */
  readonly what: () => string;
  readonly ttlMs: number;
  /** The first period, if it is longer than `ttlMs`. */
  readonly firstTtlMs?: number | undefined;
  /** When the successful request was sent, by the clock's `passedMs`. */
  readonly askedAtMs: number;
  /** Renews it. Resolves to false if it is no longer held. */
  readonly renew: (call: CheckedCall) => Promise<boolean>;
  /** Called if the client closes while it is held. */
  readonly giveBack?: () => Promise<void>;
}

const ttlMsDefault = 10_000;
/** With a shorter TTL, a brief delay on any machine would lose the lease. */
export const ttlMsMin = 100;

/** If this long passed between two checks, the machine slept or the process was paused. */
const sleepMsMin = 2000;

/**
 * A waiting client sends a command at least this often. The group's time advances only with log entries, and time
 * between the last entry and a new leader's first one does not count: without these commands, waiting clients would
 * have to wait that much longer.
 */
export const clockTickMs = 2000;

/** Throws `BAD_OPTION`. */
export function checkTtlMs(ttlMs: unknown = ttlMsDefault): number {
  return checkWhole("ttlMs", ttlMs, ttlMsMin, limits.leaseMsMax);
}

export class KeepAlive {
  readonly #options: KeepAliveOptions;
  readonly #clock: FaceClock;
  readonly #ownCheck: Check | undefined;
  /** Created lazily: an abort costs more than everything else that a short lock does here. */
  #ending: AbortController | undefined;
  /** Why it is no longer held, as the end of the error message. */
  #endedBecause: string | undefined;
  readonly #cancelGiveBack: (() => void) | undefined;
  #certainUntilMs = 0;
  /** Infinity while a renewal is in flight. */
  #renewAtMs = Number.POSITIVE_INFINITY;
  #lookedAtMs: number;
  /** Set only if something is due before the client's next check. */
  #timer: FaceTimer | undefined;
  #wasAsleep = false;
  #wasSignalRead = false;
  #hasRenewalFailed = false;
  /** The client's `clusterChanges` at the grant, and when the last request was sent. */
  readonly #clusterChangesAtGrant: number;
  #clusterChanges: number;

  constructor(options: KeepAliveOptions) {
    const { client, giveBack } = options;
    this.#options = options;
    this.#clock = client.clock;
    this.#clusterChangesAtGrant = client.clusterChanges;
    this.#clusterChanges = client.clusterChanges;
    this.#lookedAtMs = this.#clock.passedMs();
    this.#renewed(options.askedAtMs, options.firstTtlMs);
    if (this.isOver) return;
    this.#ownCheck = client.checks.add(() => this.#check());
    this.#check();
    // Also without `giveBack`, because `beforeClosing` pins the client's session.
    this.#cancelGiveBack = client.beforeClosing(giveBack ?? (async () => {}));
  }

  /** No longer held for certain, for any reason. True from the start if the grant arrived too late. Once true, it stays so. */
  get isOver(): boolean {
    return this.remainingMs === 0;
  }

  /** Its time is over, but a renewal may still save it. Unlike `isOver`, this does not end it. */
  get isUnconfirmed(): boolean {
    return this.#endedBecause === undefined && this.#certainUntilMs <= this.#clock.passedMs();
  }

  /** Aborts with `LEASE_LOST` when it is over. */
  get signal(): AbortSignal {
    const { isOver } = this;
    this.#wasSignalRead = true;
    this.#ending ??= new AbortController();
    if (isOver) this.#abort();
    return this.#ending.signal;
  }

  get wasSignalRead(): boolean {
    return this.#wasSignalRead;
  }

  /** How long it is still held for certain, even if the group can't be reached. */
  get remainingMs(): number {
    if (this.#endedBecause !== undefined) return 0;
    const nowMs = this.#clock.passedMs();
    // The caller will act on a 0, so no late renewal may undo it.
    this.#endIfLate(nowMs, false);
    return Math.max(0, this.#certainUntilMs - nowMs);
  }

  /** It expired while the machine slept or this process was paused, so it could not be renewed. */
  get wasAsleep(): boolean {
    return this.#wasAsleep;
  }

  /** A cluster that has replaced ours may have the claim from a backup, and not know of later holders. */
  get isSameCluster(): boolean {
    return this.#options.client.clusterChanges === this.#clusterChangesAtGrant;
  }

  /**
   * After a sleep: repeats `ask` until the group answers, unless no agent can be reached after a minute. `ask` resolves to what is
   * held now, or to undefined if it is lost.
   */
  async askAgain<Held extends { readonly isOver: boolean }>(
    signal: AbortSignal | undefined,
    ask: (call: CheckedCall, askedAtMs: number) => Promise<Held | undefined>,
  ): Promise<Held | undefined> {
    const goneAtMs = this.#clock.nowMs() + silenceMsMax;
    while (this.#options.client.closedBecause === undefined && signal?.aborted !== true) {
      try {
        const held = await ask({ ...ordinaryCall, signal }, this.#clock.passedMs());
        if (held?.isOver !== true) return held;
      } catch (error) {
        // After a sleep, the network may need a moment too. But the agents may also be gone for good.
        if (isUnreachable(error) ? this.#clock.nowMs() >= goneAtMs : !isTemporary(error)) break;
      }
    }
    return undefined;
  }

  /** Stops renewing and aborts the signal. `because` completes the error message: "was released". Idempotent. */
  end(because: string): void {
    if (this.#endedBecause !== undefined) return;
    this.#timer?.clear();
    if (this.#ownCheck !== undefined) this.#options.client.checks.delete(this.#ownCheck);
    this.#certainUntilMs = 0;
    this.#endedBecause = because;
    this.#cancelGiveBack?.();
    this.#abort();
  }

  /**
   * Calls `giveBack`, and ends. In that order, because a listener of the signal may close the client. But its command leaves only
   * after the listeners have run, because another client may get the claim at once.
   */
  endWith<T>(because: string, giveBack: () => T): T {
    const session = this.#wasSignalRead ? this.#options.client.session : undefined;
    // Not `this`: a listener may call us again.
    const hold = {};
    session?.hold(hold);
    try {
      return giveBack();
    } finally {
      this.end(because);
      session?.release(hold);
    }
  }

  /** Does nothing unless the signal exists. */
  #abort(): void {
    if (this.#ending === undefined) return;
    const error = new QuorateError("LEASE_LOST", `${this.#options.what()} ${this.#endedBecause ?? ""}.`, {
      // Callers pass this error on for the work that was done under the lease, whose outcome is unknown.
      outcome: "unknown",
      hint: "Stop the work that needs it: another client may have it now. That work may be half done.",
    });
    this.#ending.abort(error);
  }

  #renewed(askedAtMs: number, promisedMs: number = this.#options.ttlMs): void {
    // A renewal never shortens the period that was granted before.
    this.#certainUntilMs = Math.max(this.#certainUntilMs, certainUntil(askedAtMs, promisedMs));
    this.#wasAsleep = false;
    this.#hasRenewalFailed = false;
    this.#renewAtMs = askedAtMs + promisedMs / 3;
  }

  get #mayRenewLate(): boolean {
    return !this.#wasSignalRead && this.isSameCluster;
  }

  #endIfLate(nowMs: number, mayRenewLate: boolean): void {
    if (this.#certainUntilMs > nowMs) return;
    this.#wasAsleep ||= nowMs - this.#lookedAtMs > sleepMsMin;
    if (!mayRenewLate) this.end("could not be renewed in time");
  }

  /** Checks whether it has expired or must be renewed, and sets a timer if either comes soon. */
  #check(): void {
    if (this.#endedBecause !== undefined) return;
    const nowMs = this.#clock.passedMs();
    this.#endIfLate(nowMs, this.#mayRenewLate);
    this.#lookedAtMs = nowMs;
    // The database has gone back in time. After its recovery, another client can get the claim at once.
    if (this.#options.client.closedBecause?.code === "DIVERGED")
      this.end("may have been lost with the group's data");
    if (this.#endedBecause !== undefined) return;
    // A cluster that has replaced ours may not know the lease, so we ask it now.
    const isReplaced = this.#clusterChanges !== this.#options.client.clusterChanges;
    if (isReplaced ? this.#renewAtMs < Number.POSITIVE_INFINITY : this.#renewAtMs <= nowMs)
      void this.#renew();
    const endMs = this.#certainUntilMs > nowMs ? this.#certainUntilMs : Number.POSITIVE_INFINITY;
    const delayMs = Math.min(endMs, this.#renewAtMs) - nowMs;
    this.#timer?.clear();
    this.#timer = delayMs < checkIntervalMs ? this.#clock.after(delayMs, () => this.#check()) : undefined;
  }

  async #renew(): Promise<void> {
    const { client, ttlMs, renew } = this.#options;
    this.#clusterChanges = client.clusterChanges;
    this.#renewAtMs = Number.POSITIVE_INFINITY;
    const askedAtMs = this.#clock.passedMs();
    const isLate = this.#certainUntilMs <= askedAtMs;
    const timeoutMs = isLate ? ordinaryCall.timeoutMs : Math.max(1, this.#certainUntilMs - askedAtMs);
    const { signal } = (this.#ending ??= new AbortController());
    const call: CheckedCall = { timeoutMs, signal, requestId: "", overtakes: true };
    // An outage may last for ever. Renewals must neither pile up then, nor keep the process alive.
    const isOutage = isLate && this.#hasRenewalFailed;
    try {
      const isHeld = await renew(isOutage ? { ...call, isInBackground: true } : call);
      if (this.#endedBecause !== undefined || (!this.#mayRenewLate && this.isOver)) return;
      if (isHeld) this.#renewed(askedAtMs);
      else this.end("is no longer held by this client");
    } catch (error) {
      const mayPass = isTemporary(error) || isUnreachable(error);
      if (error instanceof QuorateError && (error.code === "DENIED" || (isLate && !mayPass)))
        this.end(`can't be renewed. ${withoutStop(error.message)}`);
      // Retry after any other error.
      this.#hasRenewalFailed = true;
      this.#renewAtMs = this.#clock.passedMs() + ttlMs / 20;
    }
    this.#check();
  }
}
