/**
 * Ballots in, an outcome out. The order of the ballots does not matter. A tie is reported, never broken.
 *
 * {@link isDecided} says whether further ballots can still change the outcome, so that a vote can close early.
 */
import { assert } from "../core/index.ts";
import {
  placesOf,
  totalOf,
  type Ballots,
  type Choice,
  type Electorate,
  type Question,
  type Rule,
} from "./ballots.ts";
import { middleOf, type Middle } from "./numbers.ts";
import { schulzeRanking } from "./schulze.ts";

export type Count = {
  /** The weight for each choice, or for each number that was named. With rankings: of those who put it first. */
  readonly tally: Readonly<Record<string, number>>;
  /** The weight of the ballots that chose something. */
  readonly cast: number;
  readonly abstained: number;
  readonly missing: readonly string[];
};

export type Outcome =
  | (Count & {
      readonly kind: "chosen";
      readonly choice: string;
      /** Best first. Equal choices share a place. */
      readonly ranking: readonly (readonly string[])[];
    })
  | (Count & Middle & { readonly kind: "measured" })
  | (Count & { readonly kind: "undecided"; readonly why: Why });

type Why = "quorum" | "threshold" | "tie" | "veto";

/** Counts what was cast so far, as if the vote closed now. */
export function outcomeOf(question: Question, electorate: Electorate, ballots: Ballots): Outcome {
  const count = countOf(question, electorate, ballots);
  const undecided = (why: Why): Outcome => ({ kind: "undecided", why, ...count });
  if (count.cast + count.abstained < electorate.quorum) return undecided("quorum");
  if (count.cast === 0) return undecided("threshold");
  if ("number" in question) {
    const middle = middleOf(question, electorate, ballots);
    return middle === undefined ? undecided("threshold") : { kind: "measured", ...middle, ...count };
  }
  const ranking = rankingOf(question, electorate, ballots, count);
  const [choice, equal] = ranking[0]!;
  assert(choice !== undefined, "a question has choices");
  if (equal !== undefined) return undecided("tie");
  if (!reaches(question.rule, count.tally[choice]!, count.cast)) return undecided("threshold");
  if (isVetoed(electorate, ballots, choice)) return undecided("veto");
  return { kind: "chosen", choice, ranking, ...count };
}

/**
 * Whether the missing voters can no longer change the outcome: the same choice wins, or none can. Rankings and numbers are
 * decided only once all have answered.
 */
export function isDecided(question: Question, electorate: Electorate, ballots: Ballots): boolean {
  const count = countOf(question, electorate, ballots);
  if (count.missing.length === 0) return true;
  if ("number" in question || question.rule === "schulze") return false;
  const { choices, rule } = question;
  const open = totalOf(electorate.weights) - count.cast - count.abstained;
  const now = outcomeOf(question, electorate, ballots);
  const [first = 0, second = 0] = Object.values(count.tally).toSorted((a, b) => b - a);
  if (now.kind === "chosen") {
    const mayObject = count.missing.some((name) => electorate.vetoes.has(name));
    return !mayObject && staysFirst(now.choice);
  }
  return choices.every((choice) => !canWin(choice));

  /** Whether the choice wins if it gets all missing votes. */
  function canWin(choice: string): boolean {
    const weight = count.tally[choice]! + open;
    const strongestRival = count.tally[choice] === first ? second : first;
    const hasShare = weight > strongestRival && reaches(rule, weight, count.cast + open);
    return hasShare && !isVetoed(electorate, ballots, choice);
  }

  /** Whether it still wins if its strongest rival gets all missing votes. */
  function staysFirst(choice: string): boolean {
    const weight = count.tally[choice]!;
    return weight > second + open && reaches(rule, weight, count.cast + open);
  }
}

function countOf(question: Question, { weights }: Electorate, ballots: Ballots): Count {
  const tally = new Map("choices" in question ? question.choices.map((choice) => [choice, 0]) : []);
  const missing: string[] = [];
  let [cast, abstained] = [0, 0];
  for (const [voter, weight] of weights) {
    const ballot = ballots.get(voter);
    if (ballot === undefined) missing.push(voter);
    else if ("abstain" in ballot) abstained += weight;
    else {
      cast += weight;
      const named = "number" in ballot ? [String(ballot.number)] : (placesOf(ballot)[0] ?? []);
      for (const name of named) tally.set(name, (tally.get(name) ?? 0) + weight);
    }
  }
  return { tally: Object.fromEntries(tally), cast, abstained, missing };
}

function rankingOf(
  { choices, rule }: Choice,
  { weights }: Electorate,
  ballots: Ballots,
  { tally }: Count,
): readonly (readonly string[])[] {
  if (rule === "schulze") {
    const rankings = [...ballots].map(([voter, ballot]) => ({
      places: placesOf(ballot),
      weight: weights.get(voter) ?? 0,
    }));
    return schulzeRanking(choices, rankings);
  }
  const sums = [...new Set(choices.map((choice) => tally[choice]!))].toSorted((a, b) => b - a);
  return sums.map((sum) => choices.filter((choice) => tally[choice] === sum));
}

/** Whether the leading choice, with `weight` out of `cast`, meets the rule's threshold. */
function reaches(rule: Rule, weight: number, cast: number): boolean {
  if (typeof rule === "object") {
    const [part, whole] = rule.atLeast;
    return weight * whole >= part * cast;
  }
  if (rule === "majority") return weight * 2 > cast;
  if (rule === "unanimity") return weight === cast;
  // A ranking may be won by a choice that nobody puts first.
  return rule === "schulze" || weight > 0;
}

/** Whether a voter with a veto has voted against this choice. Abstentions don't count. */
function isVetoed({ vetoes }: Electorate, ballots: Ballots, choice: string): boolean {
  return [...vetoes].some((voter) => {
    const ballot = ballots.get(voter);
    return ballot !== undefined && !("abstain" in ballot) && !(placesOf(ballot)[0] ?? []).includes(choice);
  });
}
