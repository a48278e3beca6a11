/**
 * How long a suspect has to refute (Lifeguard, "dynamic suspicion timeouts"). The time starts long and shrinks with
 * each further accuser, since a single accuser may be the one that is cut off.
 */
import { never, type AgentId, type Micros } from "../core/index.ts";
import type { GossipTimings } from "./timings.ts";

export interface SuspicionBounds {
  /** With this many confirmations, the timeout is `minMs`. */
  readonly confirmations: number;
  readonly minMs: number;
  readonly maxMs: number;
}

/** `thereCount`: members that are alive or suspect, this agent included. */
export function suspicionBounds(timings: GossipTimings, thereCount: number): SuspicionBounds {
  const { probeIntervalMs, suspicionFactor, suspicionMaxFactor } = timings;
  // A refutation takes longer to spread in a larger fleet. Rounded down to thousandths, as in Go's memberlist.
  const scale = Math.floor(Math.max(1, Math.log10(Math.max(1, thereCount))) * 1000) / 1000;
  const minMs = suspicionFactor * scale * probeIntervalMs;
  const wanted = suspicionFactor - 2;
  // Accuser and suspect can't confirm. If too few others are left, use the shortest timeout.
  const confirmations = thereCount - 2 < wanted ? 0 : wanted;
  return { confirmations, minMs, maxMs: suspicionMaxFactor * minMs };
}

/** The timeout after `confirmed` confirmations. */
export function suspicionMs(confirmed: number, { confirmations, minMs, maxMs }: SuspicionBounds): number {
  if (confirmations < 1) return minMs;
  const share = Math.log(confirmed + 1) / Math.log(confirmations + 1);
  return Math.max(minMs, Math.floor(maxMs - share * (maxMs - minMs)));
}

export class Suspicion {
  readonly #bounds: SuspicionBounds;
  readonly #accusers: Set<AgentId>;
  #since: Micros;
  #reminders = 0;

  constructor(accuser: AgentId, bounds: SuspicionBounds, now: Micros) {
    this.#accusers = new Set([accuser]);
    this.#bounds = bounds;
    this.#since = now;
  }

  /** When the suspect is declared dead. */
  get deadline(): Micros {
    return (this.#since + suspicionMs(this.#accusers.size - 1, this.#bounds) * 1000) as Micros;
  }

  /**
   * Without confirmations, the suspect may have refuted without our hearing it, so we tell it directly. First after half
   * of the shortest timeout, which is all the time there is in a fleet of two.
   */
  get reminderAt(): Micros {
    const { confirmations, minMs } = this.#bounds;
    if (confirmations > 0 && this.#accusers.size > confirmations) return never;
    return (this.#since + (this.#reminders + 0.5) * minMs * 1000) as Micros;
  }

  reminded(): void {
    this.#reminders += 1;
  }

  /** False if this accuser is known, or enough others are. Then there is nothing to pass on. */
  confirm(accuser: AgentId): boolean {
    if (this.#accusers.size > this.#bounds.confirmations || this.#accusers.has(accuser)) return false;
    this.#accusers.add(accuser);
    return true;
  }

  /** This agent was suspended, so that time does not count. */
  postpone(duration: number): void {
    this.#since = (this.#since + duration) as Micros;
  }
}
