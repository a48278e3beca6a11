/**
 * Which sets of agents are enough to decide. Any two quorums share a voter. An index is committed when the voters that have
 * reached it form a quorum. A vote is won when the voters that said yes form a quorum, and lost when those that have not
 * said no can't form one any more.
 *
 * The kinds of quorum: a majority (Raft, Multi-Paxos); a fixed size per phase, such that every replication quorum meets
 * every election quorum (Howard, Malkhi and Spiegelman, "Flexible Paxos", 2016); a majority of the weight (Gifford,
 * "Weighted Voting for Replicated Data", 1979); or a quorum of each of two sets while one replaces the other (Ongaro,
 * "Consensus: Bridging Theory and Practice", 2014, section 4.3).
 *
 * An empty set of voters commits every index and wins every vote, so it can serve as the second half of a joint quorum.
 */
import { assert } from "./assert.ts";
import { notDone, type QuorateError } from "./errors.ts";
import type { AgentId, LogIndex } from "./ids.ts";

export type VoteResult = "won" | "lost" | "pending";

/** The index up to which an agent's log is known to match; undefined: unknown. It must not call functions of this file. */
export type MatchedOf = (id: AgentId) => LogIndex | undefined;

/** An agent's vote; undefined: none yet. */
export type VoteOf = (id: AgentId) => boolean | undefined;

/** The committed index of an empty set of voters: no limit. */
export const everyIndex: LogIndex = Number.POSITIVE_INFINITY as LogIndex;

/** The smallest majority of `count`. */
export function majority(count: number): number {
  assert(Number.isSafeInteger(count) && count >= 0, "a count of voters is a whole number from 0");
  return Math.floor(count / 2) + 1;
}

/**
 * Reused by all calls: allocating an array per acknowledgement would be the most expensive part. The `undefined` keeps the
 * engine from switching to an array of doubles, which would turn indices into heap-allocated doubles.
 */
const descending: (number | undefined)[] = [undefined];

/**
 * The highest index that at least `needed` of the (distinct) voters have reached; by default a majority. {@link everyIndex}
 * if there are no voters. Sorts by insertion, which suits few voters.
 */
export function committedIndex(
  voters: readonly AgentId[],
  matchedOf: MatchedOf,
  needed: number = majority(voters.length),
): LogIndex {
  const count = voters.length;
  if (count === 0) return everyIndex;
  assert(needed >= 1 && needed <= count, "a quorum has at least one voter and at most all");
  for (let filled = 0; filled < count; filled++) {
    const matched = matchedOf(voters[filled]!) ?? 0;
    let at = filled;
    for (; at > 0 && descending[at - 1]! < matched; at--) descending[at] = descending[at - 1]!;
    descending[at] = matched;
  }
  return descending[needed - 1] as LogIndex;
}

/** The result of a vote that needs `needed` of the (distinct) voters; by default a majority. Won if there are no voters. */
export function voteResult(
  voters: readonly AgentId[],
  voteOf: VoteOf,
  needed: number = majority(voters.length),
): VoteResult {
  if (voters.length === 0) return "won";
  assert(needed >= 1 && needed <= voters.length, "a quorum has at least one voter and at most all");
  let yes = 0;
  let open = 0;
  for (const voter of voters) {
    const vote = voteOf(voter);
    if (vote === true) yes += 1;
    else if (vote === undefined) open += 1;
  }
  return resultOf(yes, open, needed);
}

function resultOf(yes: number, open: number, needed: number): VoteResult {
  if (yes >= needed) return "won";
  return yes + open >= needed ? "pending" : "lost";
}

// ── joint quorums ──────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Two sets of voters that must both agree. `outgoing` is empty except during a change of voters. */
export interface JointVoters {
  readonly voters: readonly AgentId[];
  readonly outgoing: readonly AgentId[];
  /** Undefined: majorities. */
  readonly quorums?: QuorumSizes | undefined;
}

/** What the voters decide: an entry of the log, or a leader. */
export type Phase = "replication" | "election";

/** The highest index that a replication quorum of `voters` AND one of `outgoing` have reached. */
export function jointCommittedIndex(
  { voters, outgoing, quorums }: JointVoters,
  matchedOf: MatchedOf,
): LogIndex {
  const incoming = committedIndex(voters, matchedOf, quorumOf(voters.length, quorums, "replication"));
  if (outgoing.length === 0) return incoming;
  const before = committedIndex(outgoing, matchedOf, quorumOf(outgoing.length, quorums, "replication"));
  return incoming < before ? incoming : before;
}

/** Won once both sets have won, lost as soon as one has lost. */
export function jointVoteResult(members: JointVoters, voteOf: VoteOf, phase: Phase = "election"): VoteResult {
  const { voters, quorums } = members;
  const incoming = voteResult(voters, voteOf, quorumOf(voters.length, quorums, phase));
  if (members.outgoing.length === 0) return incoming;
  const needed = quorumOf(members.outgoing.length, quorums, phase);
  const outgoing = voteResult(members.outgoing, voteOf, needed);
  if (incoming === outgoing) return incoming;
  return incoming === "lost" || outgoing === "lost" ? "lost" : "pending";
}

// ── flexible quorums ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** The configured sizes. {@link quorumOf} adjusts them to the number of voters. */
export interface QuorumSizes {
  readonly replicationQuorum: number;
  readonly electionQuorum: number;
}

export interface FlexibleQuorum extends QuorumSizes {
  readonly count: number;
}

/** Checks that every replication quorum meets every election quorum. Throws `BAD_OPTION` if two could be disjoint. */
export function flexible(sizes: FlexibleQuorum): FlexibleQuorum {
  const { count, replicationQuorum, electionQuorum } = sizes;
  if (!Number.isSafeInteger(count) || count < 1) throw badQuorum("A group has at least one voter.");
  for (const quorum of [replicationQuorum, electionQuorum]) {
    if (!Number.isSafeInteger(quorum) || quorum < 1 || quorum > count) {
      throw badQuorum(`A quorum of ${quorum} is not from 1 to all ${count} voters.`);
    }
  }
  if (replicationQuorum + electionQuorum <= count) {
    throw badQuorum(
      `${replicationQuorum} and ${electionQuorum} of ${count} voters need not share one, so a new leader could miss what was decided.`,
    );
  }
  return { count, replicationQuorum, electionQuorum };
}

/**
 * The quorum size for `count` voters; `sizes` may have been chosen for another count. For any count, each replication quorum
 * meets each election quorum. Any two election quorums meet as well, so that only one candidate can win. That costs nothing:
 * with smaller ones, replication would need more than half, and a leader that can't reach those could commit nothing.
 */
export function quorumOf(count: number, sizes: QuorumSizes | undefined, phase: Phase): number {
  const half = majority(count);
  if (sizes === undefined || count === 0) return half;
  const replication = Math.min(sizes.replicationQuorum, count);
  if (phase === "replication") return replication;
  return Math.max(half, count + 1 - replication, Math.min(sizes.electionQuorum, count));
}

/** How many of `count` voters must be available to elect a leader and to commit. */
export function neededOf(count: number, sizes: QuorumSizes | undefined): number {
  return Math.max(quorumOf(count, sizes, "replication"), quorumOf(count, sizes, "election"));
}

// ── quorums among agents that may lie ──────────────────────────────────────────────────────────────────────────────────────

/** How many members may be Byzantine, and the resulting quorum sizes. */
export interface ByzantineQuorum {
  /** Up to this many may behave arbitrarily. */
  readonly faulty: number;
  /** Any two sets of this size share an honest member; and this many remain while at most `faulty` are down. */
  readonly quorum: number;
  /** Any set of this size has an honest member. */
  readonly weak: number;
}

/**
 * For a group of `count`. The common `2 * faulty + 1` is right only if `count` is `3 * faulty + 1`: with five members, two
 * such quorums may share only the Byzantine one.
 */
export function byzantineQuorum(count: number): ByzantineQuorum {
  assert(Number.isSafeInteger(count) && count >= 1, "a group has at least one voter");
  const faulty = Math.floor((count - 1) / 3);
  return { faulty, quorum: Math.ceil((count + faulty + 1) / 2), weak: faulty + 1 };
}

// ── weighted quorums ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** Voters with their weights (whole numbers, so that sums are exact in any order), and the weight that is enough. No core uses weights; this part stays as a released export. */
export interface WeightedQuorum {
  readonly weights: ReadonlyMap<AgentId, number>;
  readonly threshold: number;
}

/** Checks that any two sets that reach the threshold share a voter. Throws `BAD_OPTION` if they need not. */
export function weighted(quorum: WeightedQuorum): WeightedQuorum {
  let total = 0;
  for (const [voter, weight] of quorum.weights) {
    if (!Number.isSafeInteger(weight) || weight < 0) {
      throw badQuorum(`The weight ${weight} of ${voter} is not a whole number from 0.`);
    }
    total += weight;
  }
  if (!Number.isSafeInteger(total))
    throw badQuorum("The weights add up to more than can be counted exactly.");
  const { threshold } = quorum;
  if (!Number.isSafeInteger(threshold) || threshold * 2 <= total || threshold > total) {
    const range = `from ${Math.floor(total / 2) + 1} to the total weight ${total}`;
    throw badQuorum(`A threshold of ${threshold} is not a whole number ${range}.`);
  }
  return { weights: new Map(quorum.weights), threshold };
}

/** The highest index that voters with enough total weight have reached. */
export function weightedCommittedIndex(quorum: WeightedQuorum, matchedOf: MatchedOf): LogIndex {
  if (quorum.weights.size === 0) return everyIndex;
  let committed = 0;
  for (const candidate of quorum.weights.keys()) {
    const index = matchedOf(candidate) ?? 0;
    if (index <= committed) continue;
    let weight = 0;
    for (const [voter, share] of quorum.weights) {
      if ((matchedOf(voter) ?? 0) >= index) weight += share;
    }
    if (weight >= quorum.threshold) committed = index;
  }
  return committed as LogIndex;
}

/** Won once the yes votes weigh enough, lost once they no longer can. */
export function weightedVoteResult(quorum: WeightedQuorum, voteOf: VoteOf): VoteResult {
  if (quorum.weights.size === 0) return "won";
  let yes = 0;
  let open = 0;
  for (const [voter, weight] of quorum.weights) {
    const vote = voteOf(voter);
    if (vote === true) yes += weight;
    else if (vote === undefined) open += weight;
  }
  return resultOf(yes, open, quorum.threshold);
}

function badQuorum(message: string): QuorateError {
  return notDone("BAD_OPTION", message, "Raise the quorum sizes until the quorums always overlap.");
}
