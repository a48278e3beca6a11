import { limits } from "../core/index.ts";

/**
 * Lifeguard's local health multiplier. A slow agent processes answers late, and would suspect healthy members. So each
 * point delays a suspicion by one more probe interval. 0 is healthy.
 */
export class LocalHealth {
  score: number = 0;

  /** Positive after a sign that this agent is slow, negative after a success. */
  change(points: number): void {
    this.score = Math.min(limits.healthScoreMax, Math.max(0, this.score + points));
  }

  stretched(duration: number): number {
    return duration * (this.score + 1);
  }
}
