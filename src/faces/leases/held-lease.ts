/** A lease that this process holds: how it is renewed, released, and regained after a sleep. */
import { shown } from "../../core/arguments.ts";
import { leaseTopic, type AcquireAnswer, type LeaseNews, type RenewAnswer } from "../../state/index.ts";
import type { Claim } from "../claim.ts";
import { KeepAlive } from "../keep-alive.ts";
import type { CheckedCall } from "../options.ts";

/**
 * A lease held by this process, renewed in the background until it is released.
 *
 * Pass `token` to the resource that the lease protects, and let the resource reject any token lower than one it has
 * seen. That is the only full protection: a process that was paused may not know yet that it has lost the lease.
 */
export interface Lease extends AsyncDisposable {
  readonly name: string;
  /** The fencing token. It is higher than the tokens of all earlier holders. */
  readonly token: number;
  /** Which of the lease's places this holder has, from 0. */
  readonly place: number;
  /**
   * Aborts with `LEASE_LOST` before another client can hold the lease, and when it is released. Pass it to everything
   * that you do under the lease.
   */
  readonly signal: AbortSignal;
  /**
   * How long the lease is still held for certain, in milliseconds, even if the group can't be reached. 0 once it is
   * lost.
   */
  readonly remainingMs: number;
  /**
   * Releases the lease; the next client in line gets it at once. If the group can't be reached, the lease expires by
   * itself. Idempotent.
   */
  release(): Promise<void>;
}

/** What the group has granted. */
export interface Grant {
  readonly token: number;
  readonly place: number;
  /** Log index of the last answer that confirmed it. */
  readonly index: number;
  /** When the successful request was sent, by the clock's `passedMs`. */
  readonly askedAtMs: number;
  /** How long it is held unless it is renewed, if that is longer than the claim's `ttlMs`. */
  readonly firstTtlMs?: number;
}

export class HeldLease implements Lease {
  readonly name: string;
  readonly token: number;
  readonly place: number;
  readonly #claim: Claim;
  /** How many clients may hold the lease at the same time. */
  readonly #places: number;
  readonly #keepAlive: KeepAlive;
  #index: number;
  /** The client's `clusterChanges` at the answer with `#index`. */
  #clusterChanges: number;
  #released: Promise<void> | undefined;

  constructor(claim: Claim, places: number, grant: Grant) {
    this.name = claim.name;
    this.token = grant.token;
    this.place = grant.place;
    this.#claim = claim;
    this.#places = places;
    this.#index = grant.index;
    this.#clusterChanges = claim.table.client.clusterChanges;
    this.#keepAlive = new KeepAlive({
      client: claim.table.client,
      what: () => `The lease ${shown(claim.name)}`,
      ttlMs: claim.ttlMs,
      firstTtlMs: grant.firstTtlMs,
      askedAtMs: grant.askedAtMs,
      renew: (call) => this.#renew(call),
      giveBack: () => this.release(),
    });
  }

  /** Lost or released. Cheaper than reading `signal`. */
  get isOver(): boolean {
    return this.#keepAlive.isOver;
  }

  get isUnconfirmed(): boolean {
    return this.#keepAlive.isUnconfirmed;
  }

  get signal(): AbortSignal {
    return this.#keepAlive.signal;
  }

  get remainingMs(): number {
    return this.#keepAlive.remainingMs;
  }

  release(): Promise<void> {
    const claim = this.#claim;
    return this.#keepAlive.endWith(
      "was released",
      () => (this.#released ??= claim.table.client.finishBeforeClosing(claim.giveUp("release"))),
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  async #renew(call: CheckedCall): Promise<boolean> {
    const { answer, index } = await this.#claim.send<RenewAnswer>(
      "renew",
      { ttlMs: this.#claim.ttlMs },
      call,
    );
    if (answer.kind !== "held") return false;
    this.#index = index;
    this.#clusterChanges = this.#claim.table.client.clusterChanges;
    return true;
  }

  /** See `regain`. Asks again under the same claim, so that we keep our place if the group still has the claim. */
  async regain(signal: AbortSignal | undefined): Promise<HeldLease | undefined> {
    if (!this.#keepAlive.wasAsleep) return undefined;
    const wanted = { ttlMs: this.#claim.ttlMs, places: this.#places, waitMs: 0 };
    let isTaken = false;
    const lease = await this.#keepAlive.askAgain(signal, async (call, askedAtMs) => {
      const { answer, index } = await this.#claim.send<AcquireAnswer>("acquire", wanted, call);
      isTaken = answer.kind !== "held";
      if (answer.kind !== "held" || (await this.#wasHeldByOthers(answer.token, signal))) return undefined;
      const { token, place } = answer;
      return new HeldLease(this.#claim, this.#places, { token, place, index, askedAtMs });
    });
    // If the caller aborted, it releases the lease itself.
    if (lease === undefined && !isTaken && signal?.aborted !== true) await this.#claim.giveUp("release");
    return lease;
  }

  /**
   * Whether another client held this place between this token and the new one. Also true if the history no longer goes
   * back that far, or is that of another cluster: even one that has our token from a backup has missed later holders.
   */
  async #wasHeldByOthers(newToken: number, signal: AbortSignal | undefined): Promise<boolean> {
    const { name, token, place } = this;
    if (this.#clusterChanges !== this.#claim.table.client.clusterChanges) return true;
    if (newToken === token) return false;
    const since = { from: this.#index + 1, signal };
    for await (const news of this.#claim.table.news<LeaseNews>(leaseTopic(name), since)) {
      if (news.kind !== "held" || news.token <= token) continue;
      if (news.token === newToken) return news.place !== place;
      if (news.place === place) return true;
    }
    return true;
  }
}

/**
 * Regains a lease that was lost because this machine slept. Resolves to undefined if another client held it since, or
 * may have, or if it was lost for another reason; otherwise work under the old token may continue. Waits until the
 * group has answered, unless no agent can be reached after a minute.
 */
export async function regain(lease: Lease, signal?: AbortSignal): Promise<Lease | undefined> {
  return lease instanceof HeldLease ? lease.regain(signal) : undefined;
}
