/** What the comparisons of the planner with the simulator and with real agents have in common. */
import type { Prng } from "../src/core/prng.ts";
import { type Measured, plan, type Stakes } from "../src/planner/index.ts";
import type { PlanChoice, Judgement } from "../src/planner/stakes.ts";

/** By the name of a figure: what was predicted, and what was found. */
export type Compared = Record<string, readonly [predicted: number, found: number]>;

/** The calls of one decision, step by step. Those of one step don't depend on each other. */
export type Steps<Call> = readonly (readonly Call[])[];

export type Opinions = "voting" | "attestation";

/** With these figures, the planner asks for 4 yeses of 5. */
export const judgement: Judgement = { wrong: 3, missed: 1, voters: 5, errorRate: 0.2, together: 0.3 };

export function planned(stakes: Partial<Stakes>, measured: Measured): PlanChoice {
  const answer = plan({ disagreement: Infinity, delayPerSecond: 1, ...stakes }, measured);
  if (answer.kind === "plan") return answer;
  throw new Error(answer.because.join(" "));
}

export function timesBeside(predicted: { p50Ms: number; p99Ms: number }, found: readonly number[]): Compared {
  const sorted = found.toSorted((a, b) => a - b);
  return {
    "p50 ms": [predicted.p50Ms, sorted[sorted.length >> 1]!],
    "p99 ms": [predicted.p99Ms, sorted[Math.floor(sorted.length * 0.99)]!],
  };
}

/** Whether a decision causes such a message. Heartbeats also go by the clock, so they count only while a read waits for them. */
export function isOfDecision(kind: string, isReading: boolean): boolean {
  return (
    /^(append|appendMatched|prePrepare|prepare|commit)$/.test(kind) ||
    (isReading && kind.startsWith("heartbeat"))
  );
}

/** Which voters say yes to a proposal. Proposals with even numbers are the good ones. One voter who errs makes the next more likely to (Pólya's urn). */
export function drawYeses(proposal: number, prng: Prng): readonly boolean[] {
  const { voters, errorRate, together } = judgement;
  const errors: boolean[] = [];
  for (let at = 0; at < voters; at++) {
    const weight = errorRate * (1 - together) + together * errors.filter(Boolean).length;
    errors.push(prng.chance(weight / (1 - together + together * at)));
  }
  return errors.map((errs) => errs !== (proposal % 2 === 0));
}

/** `passed`: by the number of the proposal. */
export function risksBeside({ risks }: PlanChoice, passed: readonly boolean[]): Compared {
  const percent = (rest: number): number =>
    (200 * passed.filter((isPassed, number) => isPassed && number % 2 === rest).length) / passed.length;
  return { "wrong %": [100 * risks.wrong!, percent(1)], "missed %": [100 * risks.missed!, 100 - percent(0)] };
}
