/**
 * Rates voters by past votes whose right answer is now known. Voters with correlated errors add little: nine can be worth
 * two. `n / (1 + (n - 1) * r)` independent voters would have done as well, where `r` is
 * the mean correlation of two voters' errors (L. Kish, "Survey Sampling", 1965, for the size of a sample).
 */

/** One past vote: what turned out to be right, and what each voter said. Voters may be missing. */
export interface PastVote {
  readonly right: string;
  readonly said: Readonly<Record<string, string>>;
}

export interface VoterRecord {
  readonly voter: string;
  readonly votes: number;
  readonly errors: number;
}

export interface Worth {
  /** Fewest errors per vote first. */
  readonly voters: readonly VoterRecord[];
  /** From 0 (independent errors) to 1 (always the same errors). Undefined without errors to compare. */
  readonly correlation: number | undefined;
  /** This many voters with independent errors would have done as well. */
  readonly independentVoters: number | undefined;
  /** How often the most named answer was right. A tie is not. */
  readonly panelRight: number;
  /** Votes in which the panel was right and its best voter was not, and the reverse. */
  readonly onlyPanelRight: number;
  readonly onlyBestRight: number;
  readonly bestAloneWouldDo: boolean;
}

export function worthOfVotes(past: readonly PastVote[]): Worth {
  const names = [...new Set(past.flatMap(({ said }) => Object.keys(said)))];
  const voters = names.map((voter) => recordOf(voter, past)).toSorted(byErrors);
  const correlation = meanCorrelation(names, past);
  const count = names.length;
  const best = voters[0]?.voter ?? "";
  const rights = past.map((vote) => ({
    panel: mostNamed(vote) === vote.right,
    best: answerOf(vote, best) === vote.right,
  }));
  const onlyPanelRight = rights.filter(({ panel, best: alone }) => panel && !alone).length;
  const onlyBestRight = rights.filter(({ panel, best: alone }) => alone && !panel).length;
  return {
    voters,
    correlation,
    independentVoters: correlation === undefined ? undefined : count / (1 + (count - 1) * correlation),
    panelRight: rights.filter(({ panel }) => panel).length,
    onlyPanelRight,
    onlyBestRight,
    bestAloneWouldDo: onlyPanelRight <= onlyBestRight,
  };
}

/** Own properties only: a voter may be named `constructor`. */
function answerOf({ said }: PastVote, voter: string): string | undefined {
  return Object.hasOwn(said, voter) ? said[voter] : undefined;
}

function recordOf(voter: string, past: readonly PastVote[]): VoterRecord {
  const voted = past.filter((vote) => answerOf(vote, voter) !== undefined);
  return {
    voter,
    votes: voted.length,
    errors: voted.filter((vote) => answerOf(vote, voter) !== vote.right).length,
  };
}

function byErrors(a: VoterRecord, b: VoterRecord): number {
  return a.errors * b.votes - b.errors * a.votes || b.votes - a.votes || (a.voter < b.voter ? -1 : 1);
}

/** Over all pairs in which both voters were sometimes right and sometimes wrong. A negative mean counts as 0. */
function meanCorrelation(names: readonly string[], past: readonly PastVote[]): number | undefined {
  const found = names.flatMap((one, at) =>
    names.slice(at + 1).flatMap((other) => correlationOf(one, other, past) ?? []),
  );
  return found.length === 0
    ? undefined
    : Math.max(0, found.reduce((sum, each) => sum + each, 0) / found.length);
}

function correlationOf(one: string, other: string, past: readonly PastVote[]): number | undefined {
  let [count, ones, others, both] = [0, 0, 0, 0];
  for (const vote of past) {
    const [first, second] = [answerOf(vote, one), answerOf(vote, other)];
    if (first === undefined || second === undefined) continue;
    const [a, b] = [first !== vote.right, second !== vote.right];
    count += 1;
    if (a) ones += 1;
    if (b) others += 1;
    if (a && b) both += 1;
  }
  const spread = ones * (count - ones) * others * (count - others);
  return spread === 0 ? undefined : (count * both - ones * others) / Math.sqrt(spread);
}

/** Undefined for a tie. */
function mostNamed({ said }: PastVote): string | undefined {
  const counts = new Map<string, number>();
  for (const answer of Object.values(said)) counts.set(answer, (counts.get(answer) ?? 0) + 1);
  const most = Math.max(...counts.values());
  const [first, ...equal] = [...counts].filter(([, count]) => count === most);
  return equal.length === 0 ? first?.[0] : undefined;
}
