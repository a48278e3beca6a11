/**
 * Figures of an independent simulation of the same algorithms: rounds, and SWIM with Lifeguard at the timings that memberlist has for a local
 * network. Medians of few runs are rough: for crashes it made 300 among 128 agents, 60 among 1,000 and 6 among 10,000.
 */
import type { Calls } from "../src/simulator/fleet/test-rounds.ts";

export type Size = 128 | 1000 | 10000;
export const losses = [0, 0.25] as const;
export type Loss = (typeof losses)[number];

type Figure = number | undefined;

export interface Reference {
  /** Means, in the order of {@link processes}: rounds until all know, and how often each agent told it. */
  readonly rounds: readonly (readonly [rounds: number, sends: number])[];
  /** Seconds, medians: until half, 99 % and all know. */
  readonly news: Readonly<Record<Loss, readonly [half: Figure, most: Figure, all: Figure]>>;
  /** Seconds, medians: until the first suspects, until it is dead for the first, for all; and how often each agent told something of it. */
  readonly crashes: Readonly<
    Record<Loss, readonly [suspected: Figure, failed: Figure, known: Figure, sends: Figure]>
  >;
}

/** Whom an agent calls in each round. */
export const processes: readonly { readonly calls: Calls; readonly fanout: number }[] = [
  { calls: "push", fanout: 1 },
  { calls: "pull", fanout: 1 },
  { calls: "push-pull", fanout: 1 },
  { calls: "push", fanout: 3 },
  { calls: "push-pull", fanout: 3 },
];

const none = undefined;

export const references: Readonly<Record<Size, Reference>> = {
  128: {
    rounds: [
      [12.93, 5.9],
      [10.22, 3.2],
      [6.82, 4.6],
      [6, 7],
      [4, 7.7],
    ],
    news: { 0: [0.37, 0.66, 0.71], 0.25: [none, 0.87, 0.95] },
    crashes: { 0: [1.58, 10.01, 10.47, 33.7], 0.25: [1.67, 10.1, 10.68, 35.5] },
  },
  1000: {
    rounds: [
      [18, 7.9],
      [13.82, 3.7],
      [9.15, 5.5],
      [8.17, 9],
      [5.05, 7.6],
    ],
    news: { 0: [0.49, 0.79, 0.98], 0.25: [none, 1.07, 1.35] },
    crashes: { 0: [1.94, 13.94, 14.55, 42.5], 0.25: [1.74, 13.74, 14.5, 45.9] },
  },
  10000: {
    rounds: [
      [23.84, 10.5],
      [17.85, 4.1],
      [11.57, 6.2],
      [10.53, 11.1],
      [6.66, 10.2],
    ],
    news: { 0: [0.67, 0.97, 1.33], 0.25: [none, 1.28, 1.76] },
    crashes: { 0: [2.65, 18.65, 19.41, 43.1], 0.25: [none, none, none, none] },
  },
};

/** The share by which our figures may differ from the reference. */
const goals: Readonly<Record<Size, number>> = { 128: 0.05, 1000: 0.05, 10000: 0.1 };

/** Ours, the reference and the difference; with a star where that is above the goal for fleets of this size. */
export function beside(size: Size, ours: number, reference: Figure): string {
  if (reference === undefined) return ours.toFixed(2);
  const difference = ours / reference - 1;
  const sign = difference < 0 ? "−" : "+";
  const star = Math.abs(difference) > goals[size] ? " *" : "";
  return `${ours.toFixed(2)} / ${reference} ${sign}${Math.abs(difference * 100).toFixed(0)} %${star}`;
}
