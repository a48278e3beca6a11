/** A hosted group without consensus: the test decides what is applied, who leads and what is answered. */
import type { Contradiction, Refusal, Role } from "../../src/core/boundary.ts";
import type { ProgressState } from "../../src/core/decision.ts";
import { encodeCommand, stampEntry } from "../../src/core/entry.ts";
import type { AgentId, GroupName, LogIndex, Term } from "../../src/core/ids.ts";
import { membersOf, type Members } from "../../src/core/members.ts";
import type { Changes, MachineChange } from "../../src/core/machine.ts";
import type {
  AppliedEntries,
  GroupObserver,
  HeldRecord,
  HostedGroup,
  HostedStatus,
  ProposeOptions,
  QueryAnswer,
  SnapshotTaken,
} from "../../src/driver/hosted.ts";
import type { Order, OrderResult } from "../../src/driver/orders.ts";
import type { SnapshotFound } from "../../src/journal/snapshots.ts";

export class FakeGroup implements HostedGroup {
  readonly name: GroupName;
  readonly self: AgentId;
  role: Role = "follower";
  term = 1;
  leader: AgentId | undefined;
  members: Members;
  applied = 0 as LogIndex;
  observer: GroupObserver | undefined;
  readonly proposals: ({ commands: Uint8Array[] } & ProposeOptions)[] = [];
  readonly untracked: number[] = [];
  readonly queries: { question: Uint8Array; at: string; done: (answer: QueryAnswer) => void }[] = [];
  readonly history: MachineChange[] = [];
  base = 0 as LogIndex;
  /** First index of the remaining history and entries. */
  earliest = 1;
  campaigns = 0;
  readonly orders: { order: Order; done: (result: OrderResult) => void }[] = [];
  /** The target of a leadership transfer in progress. */
  successor: AgentId | undefined;
  diskFull = false;
  contradiction: Contradiction | undefined;
  divergedAt: LogIndex | undefined;
  closes = 0;
  /** Indexes of entries that had no effect. */
  readonly withoutEffect = new Set<number>();
  readonly #entries = new Map<number, Uint8Array>();

  constructor(name = "main", self = "agent_1") {
    this.name = name as GroupName;
    this.self = self as AgentId;
    this.members = membersOf([this.self]);
  }

  // ── controlled by the test ──

  lead(role: Role, leader?: string, term = this.term): void {
    this.role = role;
    this.leader = leader as AgentId | undefined;
    this.term = term;
    this.observer?.statusChanged();
  }

  /** The group hears of a contradicting history, from a leader of the next term. */
  stop(): void {
    const decided = { term: this.term as Term, index: this.applied };
    const from = "agent_9" as AgentId;
    this.contradiction = { kind: "leaders", other: this.self, from, term: this.term as Term, decided };
    this.observer?.contradicted?.({ kind: "contradicted", contradiction: this.contradiction });
  }

  /** The leader has another state for the same index. */
  diverge(): void {
    this.divergedAt = this.applied;
    this.observer?.diverged(this.applied);
  }

  change(members: Members): void {
    this.members = members;
    this.observer?.membersChanged(members);
  }

  /** Applies the next entry, a command of this session. */
  apply(session: number, sequence: number, answer: Uint8Array, change?: Uint8Array): void {
    const index = this.applied + 1;
    const kind = sequence === 0 ? "openSession" : "command";
    const entry = encodeCommand({ kind, session, sequence, unsettled: 1 }, new Uint8Array(3));
    stampEntry(entry, 0, index as LogIndex, this.term as Term, 1);
    this.#entries.set(index, entry);
    this.applied = index as LogIndex;
    if (change !== undefined) this.history.push({ index, bytes: change });
    this.observer?.applied(entry, 0, answer);
  }

  /** Restores a state of this index. Entries and changes up to it are gone. */
  restore(index: number): void {
    this.applied = index as LogIndex;
    this.base = index as LogIndex;
    this.earliest = index + 1;
    this.divergedAt = undefined;
    this.observer?.restored(this.applied);
  }

  refuse(session: number, sequence: number, refusal: Refusal): void {
    this.observer?.refused(session, sequence, refusal);
  }

  progress(session: number, sequence: number, state: ProgressState): void {
    this.observer?.progressed(session, sequence, state);
  }

  // ── the group ──

  status(): HostedStatus {
    return {
      mechanism: "raft",
      self: this.self,
      role: this.role,
      term: this.term as Term,
      leader: this.leader,
      base: this.base,
      first: 1 as LogIndex,
      last: this.applied,
      durable: this.applied,
      committed: this.applied,
      applied: this.applied,
      hibernating: false,
      holdsLease: false,
      electionPriority: 50,
      members: this.members,
      decidedMembers: this.members,
      peers: [],
      successor: this.successor,
      contradiction: this.contradiction,
      ...(this.divergedAt !== undefined && { divergedAt: this.divergedAt }),
      lagMs: 1.6,
      diskFull: this.diskFull,
      baseBytes: this.base * 10,
    };
  }

  propose(commands: readonly Uint8Array[], options: ProposeOptions): void {
    this.proposals.push({ commands: [...commands], ...options });
  }

  untrack(session: number): void {
    this.untracked.push(session);
  }

  query(question: Uint8Array, at: "linearizable" | "local", done: (answer: QueryAnswer) => void): void {
    this.queries.push({ question, at, done });
  }

  entries(from: LogIndex): AppliedEntries | undefined {
    if (from < this.earliest) return { kind: "compacted", earliest: this.earliest as LogIndex };
    const bytes = this.#entries.get(from);
    if (bytes === undefined) return undefined;
    return { first: from, last: from, bytes, withoutEffect: this.withoutEffect.has(from) ? [from] : [] };
  }

  recordAt(index: LogIndex): HeldRecord | undefined {
    if (index < this.earliest) return { kind: "compacted", earliest: this.earliest as LogIndex };
    return index > this.applied ? undefined : { kind: "record", record: { index } };
  }

  changes(_filter: Uint8Array, from: number, changesMax: number): Changes {
    if (from < this.earliest) return { kind: "compacted", earliest: this.earliest };
    const changes = this.history.filter(({ index }) => index >= from).slice(0, changesMax);
    return { kind: "changes", changes, through: this.applied };
  }

  campaign(): void {
    this.campaigns += 1;
  }

  order(order: Order, done: (result: OrderResult) => void): void {
    this.orders.push({ order, done });
  }

  takeSnapshot(done: (taken: SnapshotTaken) => void): void {
    done({ kind: "nothing" });
  }

  readSnapshot(): SnapshotFound {
    return { kind: "missing" };
  }

  digest(): Uint8Array {
    return Uint8Array.of(0xab, this.applied);
  }

  close(): void {
    this.closes += 1;
  }
}
