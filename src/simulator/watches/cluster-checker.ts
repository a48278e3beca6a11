/**
 * Checks the invariants across all agents of a group after every input of every core (Ongaro and Ousterhout, "In Search of an
 * Understandable Consensus Algorithm", 2014, figure 3). The checks are incremental: we compare a log where it grows, a leader
 * when it is elected, and a commit index when it advances.
 */
import type { Role } from "../../core/boundary.ts";
import { present } from "../../core/assert.ts";
import { readUint32 } from "../../core/bytes.ts";
import {
  entryIndex,
  entryKind,
  entryLength,
  entrySequence,
  entrySession,
  entryTerm,
  entryTime,
  type EntryKind,
} from "../../core/entry.ts";
import type { AgentId, LogIndex } from "../../core/ids.ts";
import { isSameMembers, membersOf, unknownMembers, type Members } from "../../core/members.ts";
import { majority, quorumOf, type Phase, type QuorumSizes } from "../../core/quorum.ts";
import type { SnapshotNews } from "../../driver/hosted.ts";
import { refusalRound } from "../../log/following.ts";
import type {
  AppendMatched,
  BaseRecord,
  HardState,
  LogEnd,
  LogPromise,
  LogRecord,
} from "../../log/messages.ts";
import type { SimulatedMessage } from "../tracing/message-facts.ts";
import { isBehind, Mirror, unknownTerm, type Configuration } from "../agents/mirror.ts";
import type { CoreView } from "../agents/parts.ts";
import { endBefore, PromiseWatch } from "./promise-watch.ts";
import { Violation } from "../violation.ts";

/** An entry that at least one agent has had at an index. */
interface SeenEntry {
  readonly term: number;
  readonly checksum: number;
  readonly previousTerm: number;
}

/** A committed entry. */
export interface DecidedEntry {
  readonly term: number;
  readonly checksum: number;
  readonly kind: EntryKind;
  readonly session: number;
  readonly sequence: number;
  /** Logged time. */
  readonly time: number;
}

/** An agent's status at the last check. */
interface LastStatus {
  role: Role;
  term: number;
  commit: number;
  applied: number;
}

/** The records and votes of a member before it began anew. */
interface FormerLife {
  readonly mirror: Mirror;
  readonly votes: Map<number, string>;
  /** Number of the first record after that; undefined: not known yet. */
  first: number | undefined;
}

export class ClusterChecker {
  readonly mirrors: Mirror[];
  readonly #names: readonly AgentId[];
  readonly #seen: LastStatus[];
  readonly #leaders = new Map<number, number>();
  /** Terms whose leader has asked another agent to take over (`campaignNow`). */
  readonly #transferTerms = new Set<number>();
  /** Agents that have refused a pre-vote or answered a ballot request since they last followed a leader. Such a learner may lead (R45). */
  readonly #mayBeNeeded = new Set<number>();
  readonly #votes: Map<number, string>[];
  /** By agent. Until the disk has a record of the new life, a crash brings the old records back. */
  readonly #formerLives: (FormerLife | undefined)[] = [];
  readonly #entries: SeenEntry[][] = [];
  /** Term of each committed entry, by index. */
  readonly #committed: number[] = [0];
  /** Commit index of the leaders, by term; both rise. */
  readonly #commits: { readonly term: number; readonly index: number }[] = [];
  readonly #decided: (DecidedEntry | undefined)[] = [undefined];
  /** The committed configurations, by rising index. */
  readonly #configurations: Configuration[];
  readonly #promises = new PromiseWatch();
  elections = 0;
  /** Snapshots taken, snapshots that began to arrive from a peer and that arrived, and states restored from one. */
  snapshots = 0;
  arriving = 0;
  arrivals = 0;
  restores = 0;

  /** `joiners`: this many of the last agents are not founders and know no peers at first. */
  constructor(names: readonly AgentId[], joiners: number, quorums?: QuorumSizes) {
    this.#names = names;
    const founders = names.slice(0, names.length - joiners);
    const members = membersOf(founders, [], quorums);
    this.#configurations = [{ index: 0, members }];
    this.mirrors = names.map((_, at) => new Mirror(at < founders.length ? members : unknownMembers));
    this.#votes = names.map(() => new Map<number, string>());
    this.#seen = names.map(() => ({ role: "follower", term: 0, commit: 0, applied: 0 }));
  }

  get committed(): number {
    return this.#committed.length - 1;
  }

  /** The newest term in which a leader has committed an entry. */
  get decidingTerm(): number {
    return this.#commits.at(-1)?.term ?? 0;
  }

  /** The newest committed configuration. */
  get members(): Members {
    return this.#membersAt(this.committed);
  }

  /** All configurations that may still commit an entry: the newest committed one, and the newest two of every log. */
  configurations(): readonly Members[] {
    const inLogs = this.mirrors.flatMap(({ pushed }) => [pushed.configuration, pushed.previousConfiguration]);
    return [this.members, ...inLogs.flatMap((configuration) => configuration?.members ?? [])];
  }

  #membersAt(index: number): Members {
    const found = this.#configurations.findLast((configuration) => configuration.index <= index);
    return present(found, "a group starts with its founders").members;
  }

  /** The committed entry at `index`, once an agent has applied it. */
  decided(index: number): DecidedEntry | undefined {
    return this.#decided[index];
  }

  // ── records ──

  recordPushed(agent: number, record: LogRecord, number: number, checksum: number): void {
    const mirror = this.#mirror(agent);
    if (record.kind === "base") this.#checkBase(agent, record);
    if (record.kind === "entries")
      this.#checkNotUndone(agent, record.run.first, entryTerm(record.run.bytes, 0));
    mirror.push(record, number, checksum);
    if (record.kind !== "entries") return;
    this.#checkEntries(agent, record.run.bytes, mirror.pushed.terms[record.run.first - 1] ?? 0);
    this.#checkOneChange(agent);
    const { index, members } = mirror.pushed.configuration;
    if (index >= record.run.first && members.outgoing.length > 0) this.#checkReady(agent, members);
  }

  reportedDurable(agent: number, through: number): void {
    this.#mirror(agent).reportedDurable(through, (record) => this.#noteVote(agent, record));
  }

  /** The group has committed the agent's removal, so its earlier records and promises no longer count. */
  beginsAnew(agent: number, removedAt: LogEnd): void {
    this.#formerLives[agent] ??= {
      mirror: this.#mirror(agent),
      votes: this.#votes[agent] as Map<number, string>,
      first: undefined,
    };
    this.mirrors[agent] = new Mirror(unknownMembers, removedAt);
    this.#votes[agent] = new Map();
  }

  /** The records that a restart finds, before a core sees them. */
  recovered(agent: number, records: readonly LogRecord[], checksums: readonly number[], next: number): void {
    this.#restoreFormerLife(agent, next - records.length, records.length);
    this.#mirror(agent).recover(this.#name(agent), records, checksums, next);
    for (const record of records) this.#noteVote(agent, record);
  }

  #restoreFormerLife(agent: number, first: number, count: number): void {
    const former = this.#formerLives[agent];
    if (former === undefined) return;
    if (count === 0) former.first = first;
    else {
      this.#formerLives[agent] = undefined;
      if (first >= present(former.first, "it had no record when it began")) return;
      this.mirrors[agent] = former.mirror;
      this.#votes[agent] = former.votes;
    }
  }

  /** Entries with the same index and term must be equal and follow an entry of the same term. By induction, so must all before. */
  #checkEntries(agent: number, bytes: Uint8Array, termBefore: number): void {
    let previousTerm = termBefore;
    for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
      const index = entryIndex(bytes, offset);
      const term = entryTerm(bytes, offset);
      const checksum = readUint32(bytes, offset + 4);
      const at = (this.#entries[index] ??= []);
      const same = at.find((entry) => entry.term === term);
      if (same === undefined) at.push({ term, checksum, previousTerm });
      else if (same.checksum !== checksum || same.previousTerm !== previousTerm) {
        throw new Violation(
          "logMatching",
          `${this.#name(agent)} has a different entry ${index} of term ${term}, or a different one before it`,
        );
      }
      previousTerm = term;
    }
  }

  /** A base must cover committed entries and have their configuration. Before the first entry the members don't matter. */
  #checkBase(agent: number, { index, term, members }: BaseRecord): void {
    if (this.#committed[index] !== term) {
      throw new Violation(
        "stateMachineSafety",
        `${this.#name(agent)} has a base at ${index} of term ${term}, which is not committed`,
      );
    }
    if (index === 0 || isSameMembers(members, this.#membersAt(index))) return;
    throw new Violation("snapshotMembers", `${this.#name(agent)} has a base at ${index} with other members`);
  }

  /** A new configuration may only follow a committed one. It is enough to check the newest two, since a log with the newest has all before it. */
  #checkOneChange(agent: number): void {
    const { previousConfiguration } = this.#mirror(agent).pushed;
    if (previousConfiguration === undefined || previousConfiguration.index <= this.committed) return;
    throw new Violation(
      "oneChange",
      `${this.#name(agent)} has new members while those of entry ${previousConfiguration.index} are uncommitted`,
    );
  }

  /** Most of the new voters must have a log: otherwise nothing can be committed until they have caught up, and they may be unreachable. */
  #checkReady(agent: number, { voters }: Members): void {
    if (this.#seen[agent]?.role !== "leader") return;
    const without = voters.filter((id) => this.#mirror(this.#names.indexOf(id)).pushed.last === 0);
    if (voters.length - without.length >= majority(voters.length)) return;
    throw new Violation(
      "votersAreReady",
      `${this.#name(agent)} lets ${voters.join(", ")} vote, though ${without.join(", ")} have no log`,
    );
  }

  #checkNotUndone(agent: number, first: number, term: number): void {
    const committedTerm = this.#committed[first];
    if (committedTerm === undefined || committedTerm === term) return;
    const { terms, term: ownTerm } = this.#mirror(agent).pushed;
    if (terms[first] !== committedTerm) return;
    // A member that was away may still follow an earlier leader. Its copy was not counted for the commit.
    const commit = this.#commits.find(({ index }) => index >= first);
    if (commit !== undefined && ownTerm < commit.term) return;
    throw new Violation(
      "commitDurability",
      `${this.#name(agent)} replaces the committed entry ${first} of term ${committedTerm}`,
    );
  }

  /** We count votes once they are on disk: no candidate has heard of a vote that a crash lost. */
  #noteVote(agent: number, record: LogRecord): void {
    const { term, votedFor } = hardStateOf(record) ?? {};
    if (term === undefined || votedFor === undefined) return;
    const votes = this.#votes[agent] as Map<number, string>;
    const before = votes.get(term);
    votes.set(term, votedFor);
    if (before === undefined || before === votedFor) return;
    throw new Violation(
      "oneVote",
      `${this.#name(agent)} voted for ${before} and for ${votedFor} in term ${term}`,
    );
  }

  // ── messages ──

  #checkTransfer(agent: number, term: number): void {
    if (this.#transferTerms.has(term - 1)) return;
    throw new Violation(
      "leaderIsBacked",
      `${this.#name(agent)} campaigns in term ${term} for a leadership transfer, but the leader of the term before has asked for none`,
    );
  }

  sent(agent: number, to: string, message: SimulatedMessage): void {
    if (message.kind === "campaignNow") this.#transferTerms.add(message.term);
    if (message.kind === "ballotAnswer" || (message.kind === "preVoteAnswer" && !message.granted))
      this.#mayBeNeeded.add(agent);
    if (message.kind === "heartbeatAnswer" && message.round !== refusalRound) this.#mayBeNeeded.delete(agent);
    if ("transfer" in message && message.transfer === true) this.#checkTransfer(agent, message.term);
    if (message.kind === "heartbeatAnswer") this.#checkPledge(agent, message.pledge ?? 0);
    else if (message.kind === "readAnswer" && message.outcome.kind === "index")
      this.#checkReadEnds(agent, message.outcome.index);
    else if (isPromise(message)) this.promiseSent(agent, to, message);
  }

  /** The content of a promise must be on disk, as reported by the journal, before it is sent. */
  promiseSent(agent: number, to: string, promise: LogPromise): void {
    if (promise.kind === "promised") this.#promises.sent(this.#name(agent), promise);
    const { durable } = this.#mirror(agent);
    const broken = (what: string): never => {
      throw new Violation(
        "promiseDurability",
        `${this.#name(agent)} sends ${promise.kind} of term ${promise.term} to ${to}, but ${what} on its disk`,
      );
    };
    if (promise.term > durable.term) broken(`only term ${durable.term} is`);
    if (promise.term < durable.term) return;
    if ((promise.kind === "voteRequest" || promise.kind === "prepare") && durable.vote !== this.#name(agent))
      broken("its vote for itself is not");
    if ("granted" in promise && promise.granted && durable.vote !== to) broken("the vote is not");
    if (promise.kind === "appendMatched" && promise.matched > durable.last)
      broken(`its log ends at ${durable.last}`);
    const other = this.#names.indexOf(to as AgentId);
    if (promise.kind === "voteAnswer" && promise.granted) this.#checkUpToDate(agent, other, promise.term);
    if (promise.kind === "appendMatched") this.#checkAcknowledged(agent, other, promise);
  }

  /** The agent tells a reader to wait for the entry at `index`. */
  #checkReadEnds(agent: number, index: number): void {
    if (index <= this.committed) return;
    throw new Violation(
      "readsEnd",
      `${this.#name(agent)} has a read wait for entry ${index}, but only ${this.committed} are committed`,
    );
  }

  /** A restart must know how long the agent pledged its vote, since it has to wait for that long. */
  #checkPledge(agent: number, pledge: number): void {
    const { durable } = this.#mirror(agent);
    if (pledge <= durable.pledge) return;
    throw new Violation(
      "promiseDurability",
      `${this.#name(agent)} pledges its vote for ${pledge} µs, but its disk has ${durable.pledge} µs`,
    );
  }

  /** Checks each vote by itself: a vote for an older log is wrong even if no committed entry is lost. */
  #checkUpToDate(voter: number, candidate: number, inTerm: number): void {
    const leader = this.#leaders.get(inTerm);
    const { pushed } = this.#mirror(candidate);
    // The candidate may have followed a leader since, and replaced its log.
    if (pushed.term !== inTerm || (leader !== undefined && leader !== candidate)) return;
    const its = pushed.endBefore(inTerm);
    const least = this.#mirror(voter).oldestVotableLog(inTerm);
    if (its.term === unknownTerm || least.term === unknownTerm || !isBehind(its, least)) return;
    throw new Violation(
      "upToDateVote",
      `${this.#name(voter)}, with entry ${least.index} of term ${least.term}, votes for ${this.#name(candidate)} with ${its.index} of term ${its.term}`,
    );
  }

  #checkAcknowledged(agent: number, leader: number, { term, matched }: AppendMatched): void {
    const { role, term: leadsIn } = this.#seen[leader] as LastStatus;
    if (role !== "leader" || leadsIn !== term) return;
    // Records that are not yet durable may be of a later term and replace the entry.
    const [its, own] = [
      this.#mirror(leader).pushed.terms[matched],
      this.#mirror(agent).durable.terms[matched],
    ];
    if (its === own || its === unknownTerm || own === unknownTerm) return;
    throw new Violation(
      "knownProgress",
      `${this.#name(agent)} acknowledges entry ${matched} of term ${own}, but its leader has ${its === undefined ? "none" : `one of term ${its}`}`,
    );
  }

  // ── cores ──

  /** After a restart the core must match its records. */
  restarted(agent: number, core: CoreView): void {
    const { term, vote, last, terms } = this.#mirror(agent).pushed;
    const is = [core.term, core.votedFor, core.lastIndex, core.termAt(core.lastIndex)].join(", ");
    const was = [term, vote, last, terms[last]].join(", ");
    if (is !== was) {
      const what = `${is} (term, vote, last entry and its term), but its records have ${was}`;
      throw new Violation("recovery", `${this.#name(agent)} restarts with ${what}`);
    }
    this.#seen[agent] = { role: core.role, term: core.term, commit: 0, applied: 0 };
  }

  /** Checks a core after an input. Returns whether role, term or commit index changed. */
  stepped(agent: number, core: CoreView): boolean {
    core.checkInvariants();
    const seen = this.#seen[agent] as LastStatus;
    const { role, term, commitIndex } = core;
    const changed = role !== seen.role || term !== seen.term;
    if (changed) {
      if (term < seen.term)
        throw new Violation("recovery", `${this.#name(agent)} went from term ${seen.term} back to ${term}`);
      seen.role = role;
      seen.term = term;
      if (role === "leader") this.#elected(agent, core);
    }
    if (commitIndex === seen.commit) return changed;
    this.#committedUpTo(agent, core, seen.commit);
    seen.commit = commitIndex;
    return true;
  }

  #elected(agent: number, core: CoreView): void {
    const before = this.#leaders.get(core.term);
    if (before !== undefined && before !== agent) {
      throw new Violation(
        "electionSafety",
        `${this.#name(before)} and ${this.#name(agent)} both lead in term ${core.term}`,
      );
    }
    if (before === undefined) this.elections += 1;
    this.#leaders.set(core.term, agent);
    this.#checkVotes(agent, core);
    this.#checkAdoptedLog(agent, core);
    const commit = this.#commits.findLast(({ term }) => term < core.term);
    if (commit === undefined) return;
    const expected = this.#committed[commit.index];
    if (core.termAt(commit.index as LogIndex) === expected) return;
    // The entry is in the snapshot, which covers only committed entries.
    if (commit.index <= this.#mirror(agent).pushed.base) return;
    throw new Violation(
      "leaderCompleteness",
      `${this.#name(agent)} leads in term ${core.term} without entry ${commit.index} of term ${expected}, committed in term ${commit.term}`,
    );
  }

  /** A leader that is being removed may still be elected, but its own vote does not count then. */
  #checkVotes(agent: number, core: CoreView): void {
    const name = this.#name(agent);
    const { configuration, previousConfiguration } = this.#mirror(agent).pushed;
    const leaving = configuration.index > core.commitIndex ? previousConfiguration?.members : undefined;
    const mayVote = votersOf(configuration.members).includes(name) || votersOf(leaving).includes(name);
    const isNeeded = this.#mayBeNeeded.has(agent) && configuration.members?.learners.includes(name) === true;
    if (!mayVote && !isNeeded)
      throw new Violation("electionQuorum", `${name} leads in term ${core.term} but is not a voter`);
    if (this.#isQuorum(configuration.members, "election", (at) => this.#votes[at]?.get(core.term) === name))
      return;
    throw new Violation(
      "electionQuorum",
      `${name} leads in term ${core.term} without the votes of ${votersText(configuration.members)}`,
    );
  }

  #checkAdoptedLog(agent: number, core: CoreView): void {
    const { term } = core;
    const its = endBefore(core);
    const { members } = this.#mirror(agent).pushed.configuration;
    const isAdopted = (at: number): boolean =>
      at === agent || this.#promises.hasAdopted(this.#name(at), term, its);
    if (its.term === unknownTerm || this.#isQuorum(members, "election", isAdopted)) return;
    throw new Violation(
      "newestLog",
      `${this.#name(agent)} leads in term ${term} with entry ${its.index} of term ${its.term}, but lacks entries of the quorum that promised`,
    );
  }

  /** Whether the agents that `have` it are a quorum of the voters and, in a joint configuration, of the outgoing ones. */
  #isQuorum({ voters, outgoing, quorums }: Members, phase: Phase, have: (agent: number) => boolean): boolean {
    return [voters, outgoing].every((ids) => {
      const count = ids.filter((id) => have(this.#names.indexOf(id))).length;
      return ids.length === 0 || count >= quorumOf(ids.length, quorums, phase);
    });
  }

  #committedUpTo(agent: number, core: CoreView, before: number): void {
    const index = core.commitIndex;
    if (index < before)
      throw new Violation(
        "commitDurability",
        `${this.#name(agent)} moves its commit index from ${before} back to ${index}`,
      );
    const term = core.termAt(index);
    if (index <= this.committed) {
      if (term === this.#committed[index]) return;
      throw new Violation(
        "stateMachineSafety",
        `${this.#name(agent)} commits entry ${index} of term ${term}, others of term ${this.#committed[index]}`,
      );
    }
    // Earlier entries are committed with it. By itself, an entry of an earlier term on most disks may still be replaced.
    if (term !== core.term) {
      throw new Violation(
        "ownTerm",
        `${this.#name(agent)} commits entry ${index} of term ${term} in term ${core.term}`,
      );
    }
    // The mirror does not have the entries of this input yet, so these are the members that the leader counted.
    const { pushed } = this.#mirror(agent);
    const { members } = pushed.configuration;
    const holds = (at: number): boolean => this.mirrors[at]?.durable.terms[index] === term;
    if (!this.#isQuorum(members, "replication", holds)) {
      const holders = this.#names.filter((_, at) => holds(at));
      throw new Violation(
        "commitDurability",
        `${this.#name(agent)} commits entry ${index} of term ${term}, which only the disks of ${holders.join(", ")} hold; the voters are ${votersText(members)}`,
      );
    }
    this.#configurations.push(...pushed.configurationsBetween(this.committed + 1, index));
    for (let at = this.committed + 1; at <= index; at++)
      this.#committed.push(core.termAt(at as LogIndex) ?? -1);
    const last = this.#commits.at(-1);
    if (last?.term === core.term) this.#commits.pop();
    this.#commits.push({ term: Math.max(core.term, last?.term ?? 0), index });
  }

  // ── states ──

  restored(agent: number, index: number): void {
    const seen = this.#seen[agent] as LastStatus;
    const name = this.#name(agent);
    if (index > this.committed)
      throw new Violation("stateMachineSafety", `${name} has a state of ${index}, which is not committed`);
    if (index <= seen.applied)
      throw new Violation("stateMachineSafety", `${name} goes from ${seen.applied} back to ${index}`);
    seen.applied = index;
    this.restores += 1;
  }

  snapshotNews(news: SnapshotNews): void {
    if (news.kind === "taken") this.snapshots += 1;
    if (news.kind === "receiving") this.arriving += 1;
    if (news.kind === "received") this.arrivals += 1;
  }

  /** Checks an entry before an agent applies it. */
  applying(agent: number, bytes: Uint8Array, offset: number): DecidedEntry {
    const seen = this.#seen[agent] as LastStatus;
    const index = entryIndex(bytes, offset);
    const entry: DecidedEntry = {
      term: entryTerm(bytes, offset),
      checksum: readUint32(bytes, offset + 4),
      kind: entryKind(bytes, offset),
      session: entrySession(bytes, offset),
      sequence: entrySequence(bytes, offset),
      time: entryTime(bytes, offset),
    };
    const name = this.#name(agent);
    if (index !== seen.applied + 1)
      throw new Violation("stateMachineSafety", `${name} applies entry ${index} after ${seen.applied}`);
    if (index > this.committed)
      throw new Violation("stateMachineSafety", `${name} applies entry ${index}, which is not committed`);
    if (entry.term !== this.#committed[index])
      throw new Violation("stateMachineSafety", `${name} applies another entry ${index} than was committed`);
    const before = this.#decided[index];
    if (before !== undefined && before.checksum !== entry.checksum) {
      throw new Violation("stateMachineSafety", `${name} applies another entry ${index} than others did`);
    }
    const { time = 0 } = this.#decided[index - 1] ?? {};
    if (entry.time < time)
      throw new Violation(
        "timeRises",
        `entry ${index} has time ${entry.time}, but the one before it ${time}`,
      );
    if (before === undefined) this.#decided[index] = entry;
    seen.applied = index;
    return before ?? entry;
  }

  #mirror(agent: number): Mirror {
    return this.mirrors[agent] as Mirror;
  }

  #name(agent: number): AgentId {
    return this.#names[agent] as AgentId;
  }
}

const promiseKinds: ReadonlySet<string> = new Set<LogPromise["kind"]>([
  "voteRequest",
  "voteAnswer",
  "prepare",
  "promised",
  "appendMatched",
  "appendRejected",
]);

function isPromise(message: SimulatedMessage): message is LogPromise {
  return promiseKinds.has(message.kind);
}

function hardStateOf(record: LogRecord): HardState | undefined {
  if (record.kind === "base") return record.hardState;
  return record.kind === "hardState" ? record : undefined;
}

function votersOf(members: Members | undefined): readonly AgentId[] {
  return members === undefined ? [] : [...members.voters, ...members.outgoing];
}

function votersText({ voters, outgoing }: Members): string {
  return outgoing.length === 0 ? voters.join(", ") : `${voters.join(", ")} and of ${outgoing.join(", ")}`;
}
