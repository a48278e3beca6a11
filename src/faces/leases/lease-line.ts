/**
 * The callers of one client that wait for one lease. They share one watch for grants, and only one of them polls to detect an
 * expired holder. The others only refresh their places, so a long line costs the group little.
 */
import type { QuorateError } from "../../core/errors.ts";
import type { FaceTimer } from "../../platform/face-clock.ts";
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
  readonly #table: TableClient;
  readonly #name: string;
  /** The callers between their first `wait` and their `leave`. Keyed by topic, like the two maps below. */
  readonly #callers = new Set<string>();
  /** The callers without a request in flight, in the order of their last answers. */
  readonly #asleep = new Map<string, Attempt<void>>();
  /** Grants to this client that have not ended. One may arrive before its caller waits for it. */
  readonly #grants = new Map<string, TableNews<LeaseNews>>();
  #stopWatching: (() => void) | undefined;
  #timer: FaceTimer | undefined;
  #dueAtMs = Number.POSITIVE_INFINITY;

  constructor(table: TableClient, name: string) {
    this.#table = table;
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
    const { clock, questions } = this.#table.client;
    const topic = leaseTopic(this.#name, claim.id);
    const grant = (): LeaseNews | undefined => {
      const told = this.#grants.get(topic);
      return told !== undefined && told.index > index ? told.news : undefined;
    };
    const nowMs = clock.nowMs();
    const timeoutMs = Math.min(waitMs - ((nowMs + waitMs) % stepMs), claim.leftMs);
    this.#callers.add(topic);
    if (grant() !== undefined || timeoutMs <= 0) return grant();
    this.#stopWatching ??= this.#watch(index);
    this.#askBy(nowMs, Math.min(clockTickMs, remainingMs + 1));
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

  #watch(after: number): () => void {
    const topics = leaseTopic(this.#name) + this.#table.client.requestPrefix;
    const heard = (all: readonly TableNews<LeaseNews>[]): void => {
      for (const told of all) {
        if (told.news.kind === "held") this.#grants.set(told.topic, told);
        else this.#grants.delete(told.topic);
      }
      for (const { topic } of all) this.#asleep.get(topic)?.succeed();
    };
    return this.#table.follow(topics, after, heard, (error) => {
      this.#stopWatching = undefined;
      this.#grants.clear();
      // We may have missed a grant, so all ask again.
      for (const attempt of this.#asleep.values()) {
        if (endsTheWait(error)) attempt.fail(error);
        else attempt.succeed();
      }
    });
  }

  #askBy(nowMs: number, delayMs: number): void {
    if (this.#dueAtMs <= nowMs + delayMs) return;
    this.#timer?.clear();
    this.#dueAtMs = nowMs + delayMs;
    this.#timer = this.#table.client.clock.after(delayMs, () => {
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
