import type { LeaseLine } from "./leases/lease-line.ts";
import { SendBudget } from "./session/send-budget.ts";
import type { SessionClient } from "./session/session-client.ts";
import { SessionPool } from "./session/session-pool.ts";
import type { SharedWait } from "./shared-wait.ts";

/** What a host's handles of one group share, so that a handle for each request costs the group no more than a single one. */
export class Siblings {
  /** All of their request ids and claims begin with this. */
  readonly requestPrefix: string;
  readonly sessions: SessionPool<SessionClient> = new SessionPool();
  readonly budget: SendBudget = new SendBudget();
  /** By state machine and topic. */
  readonly waits: Map<string, SharedWait> = new Map();
  /** Request ids of `appendEntries` calls with an unknown outcome. Once it is full, every id counts as one. */
  readonly appendsInDoubt: Set<string> = new Set();
  readonly #lines = new Map<string, Map<string, LeaseLine>>();
  #requestCount = 0;

  constructor(requestPrefix: string) {
    this.requestPrefix = requestPrefix;
  }

  newRequestId(): string {
    this.#requestCount += 1;
    // `join` gives a flat string. A template gives a rope, for which `JSON.stringify` of each command takes nearly twice as long.
    return [this.requestPrefix, this.#requestCount.toString(36)].join(".");
  }

  /** The callers that wait for leases of this state machine, by lease name. */
  linesOf(machine: string): Map<string, LeaseLine> {
    return this.#lines.getOrInsertComputed(machine, () => new Map<string, LeaseLine>());
  }
}
