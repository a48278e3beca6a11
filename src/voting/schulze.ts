/**
 * Ranks choices by Schulze's method (M. Schulze, "A new monotonic, clone-independent, reversal symmetric, and
 * Condorcet-consistent single-winner election method", 2011). A choice beats another if a chain of pairwise wins leads from
 * it to the other that is stronger than every chain back. A chain is as strong as its weakest win, and a win as the weight
 * of those who prefer the winner.
 */

/** A ranking, best first, with the weight behind it. A choice that it does not name comes after all that it names. */
export interface WeightedRanking {
  readonly places: readonly (readonly string[])[];
  readonly weight: number;
}

/** `preferred[a][b]`: the weight of the ballots that rank choice `a` above choice `b`. */
export function preferences(choices: readonly string[], ballots: Iterable<WeightedRanking>): number[][] {
  const preferred = choices.map(() => choices.map(() => 0));
  for (const { places, weight } of ballots) {
    const placeOf = new Map(places.flatMap((place, at) => place.map((name) => [name, at] as const)));
    const ranks = choices.map((name) => placeOf.get(name) ?? places.length);
    for (const [a, rank] of ranks.entries())
      for (let b = 0; b < ranks.length; b++) if (rank < ranks[b]!) preferred[a]![b]! += weight;
  }
  return preferred;
}

/** The strength of the strongest chain from each choice to each other one (Floyd and Warshall's algorithm). */
export function strongestPaths(preferred: readonly (readonly number[])[]): number[][] {
  const strength = preferred.map((row, a) =>
    row.map((weight, b) => (weight > preferred[b]![a]! ? weight : 0)),
  );
  for (const [middle, onwards] of strength.entries())
    for (const [from, row] of strength.entries())
      for (let to = 0; to < row.length; to++)
        if (from !== to) row[to] = Math.max(row[to]!, Math.min(row[middle]!, onwards[to]!));
  return strength;
}

/** The choices in their order, best first; tied choices share a place. */
export function schulzeRanking(
  choices: readonly string[],
  ballots: Iterable<WeightedRanking>,
): readonly (readonly string[])[] {
  const paths = strongestPaths(preferences(choices, ballots));
  const ranking: string[][] = [];
  let left = [...choices.keys()];
  while (left.length > 0) {
    const best = left.filter((one) => left.every((other) => paths[other]![one]! <= paths[one]![other]!));
    ranking.push(best.map((at) => choices[at]!));
    left = left.filter((one) => !best.includes(one));
  }
  return ranking;
}
