/** Questions, electorates and ballots. Weights and shares are integers, so every agent gets the same count. */
import { isList, isRecord } from "../core/arguments.ts";
import { measurementError, stepsOf, type Measurement } from "./scale.ts";

export const namedRules = ["majority", "unanimity", "plurality", "approval", "schulze"] as const;

/** `atLeast: [2, 3]`: two thirds of the weight that was cast, abstentions not counted. */
export type Rule = (typeof namedRules)[number] | { readonly atLeast: readonly [number, number] };

/** One choice, several approved ones, a ranking that may have ties, a number, or an abstention. */
export type Ballot =
  | { readonly choice: string }
  | { readonly choices: readonly string[] }
  | { readonly ranking: readonly (string | readonly string[])[] }
  | { readonly number: number }
  | { readonly abstain: true };

/** The voters with their weights, the quorum and the vetoes. Fixed when a vote opens. */
export interface Electorate {
  readonly weights: ReadonlyMap<string, number>;
  /** How much weight has to answer. Abstentions count. */
  readonly quorum: number;
  /** Nothing is chosen against the ballot of one of these voters. */
  readonly vetoes: ReadonlySet<string>;
}

export type Choice = {
  readonly choices: readonly string[];
  readonly rule: Rule;
};

export type Question = Choice | Measurement;

export type Ballots = ReadonlyMap<string, Ballot>;

/** More than half of the weight. */
export function usualQuorum(weights: ReadonlyMap<string, number>): number {
  return Math.floor(totalOf(weights) / 2) + 1;
}

/** What is wrong with an electorate; undefined if it is fine. */
export function electorateError({ weights, quorum, vetoes }: Electorate): string | undefined {
  if (weights.size === 0) return "a vote needs at least one voter";
  for (const [name, weight] of weights)
    if (!Number.isSafeInteger(weight) || weight < 1 || weight > weightMax)
      return `the weight of ${name} has to be a whole number from 1 to ${weightMax}`;
  const total = totalOf(weights);
  if (!Number.isSafeInteger(quorum) || quorum < 1 || quorum > total)
    return `the quorum has to be a whole number from 1 to ${total}, the weight of all voters`;
  const stranger = [...vetoes].find((name) => !weights.has(name));
  return stranger === undefined ? undefined : `${stranger} has a veto, but is no voter`;
}

/** So that sums and products with a share stay exact. */
const weightMax = 1_000_000;
const shareMax = 1000;

/** What is wrong with a question; undefined if it is fine. */
export function questionError(question: Question): string | undefined {
  if ("number" in question) return measurementError(question);
  const { choices, rule } = question;
  if (choices.length < 2) return "a vote needs at least two choices";
  if (new Set(choices).size < choices.length) return "a choice is named twice";
  if (namedRules.some((name) => name === rule)) return undefined;
  if (!isRecord(rule) || !isList(rule.atLeast))
    return `the rule is none of ${namedRules.join(", ")}, or a share like { atLeast: [2, 3] }`;
  const [part, whole] = rule.atLeast;
  const isWhole = Number.isSafeInteger(part) && Number.isSafeInteger(whole);
  const isShare = isWhole && part >= 1 && part <= whole && whole <= shareMax;
  return isShare ? undefined : `atLeast takes a share like [2, 3], with whole numbers up to ${shareMax}`;
}

/** What is wrong with a ballot; undefined if it counts. */
export function ballotError(ballot: Ballot, question: Question): string | undefined {
  if ("abstain" in ballot) return undefined;
  if ("number" in question) {
    if (!("number" in ballot)) return "this vote asks for a number";
    const { min, max, step } = question.number;
    const isOnScale = stepsOf(ballot.number, question.number) !== undefined;
    return isOnScale ? undefined : `${ballot.number} is not one of ${min} to ${max} in steps of ${step}`;
  }
  const { choices, rule } = question;
  if ("number" in ballot) return "this vote asks for a choice, not for a number";
  if ("choices" in ballot && rule !== "approval") return "this vote takes one choice, not several";
  if ("ranking" in ballot && rule !== "schulze") return "this vote takes no ranking";
  const named = placesOf(ballot).flat();
  const unknown = named.find((name) => !choices.includes(name));
  if (unknown !== undefined) return `${unknown} is none of the choices: ${choices.join(", ")}`;
  return new Set(named).size < named.length ? "a choice is named twice" : undefined;
}

/** A ballot as a ranking, best first. Approved choices share the first place. */
export function placesOf(ballot: Ballot): readonly (readonly string[])[] {
  if ("choice" in ballot) return [[ballot.choice]];
  if ("choices" in ballot) return [ballot.choices];
  if (!("ranking" in ballot)) return [];
  return ballot.ranking.map((place) => (typeof place === "string" ? [place] : place));
}

export function totalOf(weights: ReadonlyMap<string, number>): number {
  let sum = 0;
  for (const weight of weights.values()) sum += weight;
  return sum;
}
