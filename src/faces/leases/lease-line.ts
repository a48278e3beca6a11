/**
 * The callers of one host that wait for one lease, through any of its handles. They share one watch for grants, and only one of them polls to detect an
 * expired holder. The others only refresh their places, so a long line costs the group little.
 */
import type { QuorateError } from "../../core/errors.ts";
import type { FaceClock, FaceTimer } from "../../platform/face-clock.ts";
import { type LeaseNews, leaseTopic } from "../../state/index.ts";
import type { Attempt } from "../session/attempts.ts";
import { unansweredError } from "../call.ts";
import type { Claim } from "../claim.ts";
import { clockTickMs } from "../keep-alive.ts";
import { endsTheWait, type TableClient, type TableNews } from "../table-client.ts";

/** The group's answer to a caller in line. */
export interface LineAnswer {
  readonly index: number;
  /** Time until the holder's lease expires. */
  readonly remainingMs: number;
}

/** Refresh times are rounded to this step, so that callers refresh together: one timer, one write to the disk. */
const stepMs = 100;

/** A shared sentinel that ends a wait; no caller sees it. A new error for each wait would cost a stack trace. */
let timeToAsk: QuorateError | undefined;

export class LeaseLine {
  readonly #name: string;
  /** The callers between their first `wait` and their `leave`, with their handles. Keyed by topic, like the two maps below. */
  readonly #callers = new Map<string, TableClient>();
  /** The callers without a request in flight, in the order of their last answers. */
  readonly #asleep = new Map<string, Attempt<void>>();
  /** Grants to this host that have not ended. One may arrive before its caller waits for it. */
  readonly #grants = new Map<string, TableNews<LeaseNews>>();
  #stopWatching: (() => void) | undefined;
  #timer: FaceTimer | undefined;
  #dueAtMs = Number.POSITIVE_INFINITY;

  constructor(name: string) {
    this.#name = name;
  }

  get isEmpty(): boolean {
    return this.#callers.size === 0;
  }

  /** Resolves to the claim's grant, or to undefined when the caller must ask again: within `waitMs` at the latest. */
  async wait(
    claim: Claim,
    { index, remainingMs }: LineAnswer,
    waitMs: number,
  ): Promise<LeaseNews | undefined> {
    const { clock, questions } = claim.table.client;
    const topic = leaseTopic(this.#name, claim.id);
    const grant = (): LeaseNews | undefined => {
      const told = this.#grants.get(topic);
      return told !== undefined && told.index > index ? told.news : undefined;
    };
    const nowMs = clock.nowMs();
    const timeoutMs = Math.min(waitMs - ((nowMs + waitMs) % stepMs), claim.leftMs);
    this.#callers.set(topic, claim.table);
    if (grant() !== undefined || timeoutMs <= 0) return grant();
    this.#stopWatching ??= this.#watch(claim.table, index);
    this.#askBy(clock, nowMs, Math.min(clockTickMs, remainingMs + 1));
    const sleep = (attempt: Attempt<void>): (() => void) => {
      attempt.whenLate = () => (timeToAsk ??= unansweredError("TIMEOUT", "notDone"));
      this.#asleep.set(topic, attempt);
      return () => void this.#asleep.delete(topic);
    };
    try {
      await questions.attempt(sleep, { timeoutMs, signal: claim.signal });
    } catch (error) {
      if (error !== timeToAsk) throw error;
    }
    return grant();
  }

  /** The caller holds the lease, or has given up. */
  leave(claim: Claim): void {
    this.#callers.delete(leaseTopic(this.#name, claim.id));
    if (this.isEmpty) {
      this.#timer?.clear();
      this.#stopWatching?.();
    } else if (this.#timer === undefined) {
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

  #askBy(clock: FaceClock, nowMs: number, delayMs: number): void {
    if (this.#dueAtMs <= nowMs + delayMs) return;
    this.#timer?.clear();
    this.#dueAtMs = nowMs + delayMs;
    this.#timer = clock.after(delayMs, () => {
      this.#timer = undefined;
      this.#dueAtMs = Number.POSITIVE_INFINITY;
      this.#wakeOne();
    });
  }

  #wakeOne(): void {
    const [first] = this.#asleep.values();
    first?.succeed();
  }
}
