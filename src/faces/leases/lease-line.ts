/**
 * The callers of one host that wait for one lease, through any of its handles. They share one watch for grants and the renewals
 * of their places. Only one of them polls to detect an expired holder. So a long line costs the group little.
 */
import { type Busy, type LeaseNews, leaseTopic } from "../../state/leases.ts";
import type { Attempt } from "../session/attempts.ts";
import type { Claim } from "../claim.ts";
import { clockTickMs } from "../keep-alive.ts";
import { PollTimer } from "../poll-timer.ts";
import { endsTheWait, type TableClient, type TableNews } from "../table-client.ts";
import { type LinePlace, LineRenewals } from "./line-renewals.ts";

export class LeaseLine {
  /** The holder, by the latest answer to any caller. A caller's own answer may be much older. `endsAtMs`: by the clock's `passedMs`. */
  busy: { readonly holder: string; readonly endsAtMs: number } | undefined;
  readonly #name: string;
  /** The callers between their first `wait` and their `leave`, with their handles. Keyed by topic, like the two maps below. */
  readonly #callers = new Map<string, TableClient>();
  /** The callers without a request in flight, in the order of their last answers. */
  readonly #asleep = new Map<string, Attempt<void>>();
  /** Grants to this host that have not ended. One may arrive before its caller waits for it. */
  readonly #grants = new Map<string, TableNews<LeaseNews>>();
  readonly #renewals = new LineRenewals();
  #stopWatching: (() => void) | undefined;
  readonly #timer = new PollTimer(() => this.#wakeOne());

  constructor(name: string) {
    this.#name = name;
  }

  get isEmpty(): boolean {
    return this.#callers.size === 0;
  }

  /**
   * Keeps the place. Resolves to its grant, or to undefined when the caller must ask again. Rejects
   * with `TIMEOUT` at the claim's deadline.
   */
  async wait(place: LinePlace, busy: Busy): Promise<LeaseNews | undefined> {
    const { claim } = place;
    const { clock, questions } = claim.table.client;
    this.busy = { holder: busy.holder, endsAtMs: clock.passedMs() + busy.remainingMs };
    const topic = leaseTopic(this.#name, claim.id);
    const grant = (): LeaseNews | undefined => {
      const told = this.#grants.get(topic);
      return told !== undefined && told.index > place.index ? told.news : undefined;
    };
    const timeoutMs = claim.leftMs;
    this.#callers.set(topic, claim.table);
    if (grant() !== undefined || timeoutMs <= 0) return grant();
    this.#stopWatching ??= this.#watch(claim.table, place.index);
    this.#timer.fireWithin(clock, Math.min(clockTickMs, busy.remainingMs + 1));
    const sleep = (attempt: Attempt<void>): (() => void) => {
      const stopRenewing = this.#renewals.keep(place, () => attempt.succeed());
      this.#asleep.set(topic, attempt);
      return () => {
        this.#asleep.delete(topic);
        stopRenewing();
      };
    };
    await questions.attempt(sleep, { timeoutMs, signal: claim.signal });
    return grant();
  }

  /** The caller holds the lease, or has given up. */
  leave(claim: Claim): void {
    this.#callers.delete(leaseTopic(this.#name, claim.id));
    if (this.isEmpty) {
      this.#timer.clear();
      this.#stopWatching?.();
    } else if (!this.#timer.isSet) {
      // The leaving caller may have been the one that polls, so wake another.
      this.#wakeOne();
    }
  }

  #watch(table: TableClient, after: number): () => void {
    const topics = leaseTopic(this.#name) + table.client.siblings.requestPrefix;
    let through = after;
    const heard = (all: readonly TableNews<LeaseNews>[]): void => {
      for (const told of all) {
        through = told.index;
        if (told.news.kind === "held") this.#grants.set(told.topic, told);
        else this.#grants.delete(told.topic);
      }
      for (const { topic } of all) this.#asleep.get(topic)?.succeed();
    };
    return table.follow(topics, after, heard, (error) => {
      const isOpen = ({ client }: TableClient): boolean => client.closedBecause === undefined;
      // If only that handle has closed, continue through the last in line, which stays longest.
      const next = isOpen(table) ? undefined : [...this.#callers.values()].findLast(isOpen);
      this.#stopWatching = next && this.#watch(next, through);
      if (next !== undefined) return;
      this.#grants.clear();
      // We may have missed a grant, so all ask again.
      for (const attempt of this.#asleep.values()) {
        if (endsTheWait(error)) attempt.fail(error);
        else attempt.succeed();
      }
    });
  }

  #wakeOne(): void {
    const [first] = this.#asleep.values();
    first?.succeed();
  }
}
