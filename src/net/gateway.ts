/**
 * The way into one group: one that this process hosts (`LocalGateway`), or one at other agents (`RemoteGateway`). Both use callbacks and
 * keep nothing of a call beyond its answer; sessions, retries, time-outs and promises are built on top, once for both. No callback runs
 * inside the call that caused it.
 */
import type { Contradiction, Refusal, Role, ReplicaStatus } from "../core/boundary.ts";
import type { ProgressState } from "../core/decision.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import type { GroupName } from "../core/ids.ts";
import type { Changes } from "../core/machine.ts";
import type { QuorumSizes } from "../core/quorum.ts";
import type { Order, OrderResult } from "../driver/orders.ts";

/** The fewest calls in one part of a batch; see `Gateway.prefersParts`. Each part of commands costs a sync: with 16, we lose 4 to 8 %. */
export const batchPartMin = 32;

export interface ReplicaStatusView extends Omit<ReplicaStatus, "id"> {
  readonly id: string;
}

/** The status of a group, as one agent sees it. */
export interface GroupStatus {
  readonly mechanism: string;
  readonly group: string;
  /** The reporting agent. */
  readonly self: string;
  readonly role: Role;
  readonly term: number;
  readonly leader?: string;
  /** At a leader that is handing over: to whom. */
  readonly successor?: string;
  /** Those who vote. */
  readonly members: readonly string[];
  /** The old voters of a joint configuration; absent otherwise. */
  readonly outgoing?: readonly string[];
  readonly learners: readonly string[];
  /** Those who will vote once all of them have caught up; absent where no change is planned. */
  readonly next?: readonly string[];
  /** The quorum sizes set when the group was founded; absent for simple majorities. */
  readonly quorums?: QuorumSizes;
  /** The last index in its log, durable or not. */
  readonly last: number;
  readonly committed: number;
  readonly applied: number;
  /** The logged time of the last entry that it applied since its start, in milliseconds since 1970. */
  readonly loggedMs?: number;
  /** The group is idle, and this member sends no heartbeats until something happens. Absent if the agent's program does not report it. */
  readonly hibernating?: boolean;
  /** It leads, and answers reads by lease at the moment. Absent where it does not. */
  readonly holdsLease?: true;
  /** How much it is preferred as a leader. Absent where the agent's program does not say it. */
  readonly electionPriority?: number;
  /** The snapshot that it would restart from, and its size; absent if it has none. */
  readonly base?: { readonly index: number; readonly bytes: number };
  /** Milliseconds since it last heard from the leader; 0 at the leader, and while the group hibernates. */
  readonly lagMs: number;
  /** The digest of the state at `applied`, in hexadecimal digits. */
  readonly digest: string;
  /** The disk has no room, so nothing more is decided there. Absent where the agent's program does not say it. */
  readonly diskFull?: boolean;
  /** Why it can't take a snapshot, or store one that it needs. Absent again once it has a new one. */
  readonly snapshotFailure?: string;
  /** Set if it has stopped because others have lost entries that it knows to be decided. */
  readonly contradiction?: Contradiction;
  /** At the leader: each peer's progress. `objectsAt`: the peer has decided other entries up to that index. */
  readonly peers: readonly {
    readonly id: string;
    readonly matched: number;
    readonly mode: string;
    readonly objectsAt?: number;
  }[];
  /** Only with `pbft`: what each member last reported of itself, this one included. */
  readonly standings?: readonly ReplicaStatusView[];
  /** The index at which its state differed from the leader's (PBFT: a quorum's) after the same entries. Absent unless it still does. */
  readonly divergedAt?: number;
  /** By which rules it applies entries. Absent where the agent's program does not say it. */
  readonly rules?: RulesReport;
}

/** `brief` may leave the digest empty, because a machine of `defineMachine` reads its whole state for one. Default: `whole`. */
export type StatusForm = "brief" | "whole";

export interface RulesReport {
  readonly number: number;
  /** Versions by kind of state, once the log has named them. */
  readonly kinds?: Readonly<Record<string, number>>;
  /** Agents that are away or run an earlier program: without them the group would follow newer rules. Absent: there are none. */
  readonly waitsFor?: readonly string[];
}

/** Whether the reporting agent is a member: neither removed nor waiting to join. */
export function takesPart({ self, members, outgoing = [], learners }: GroupStatus): boolean {
  return [members, outgoing, learners].some((ids) => ids.includes(self));
}

/** The part of a status whose changes watchers hear of: leader, term and members. */
export function statusKey(status: GroupStatus): string {
  const { self, role, term, leader, members, outgoing, learners, next } = status;
  return JSON.stringify([self, role, term, leader, members, outgoing, learners, next]);
}

/** What this member reports of itself; undefined if members do not sign. */
export function ownReplicaStatus({ self, standings = [] }: GroupStatus): ReplicaStatusView | undefined {
  return standings.find(({ id }) => id === self);
}

/** A PBFT member that is cut off never leaves its view, and still names the primary, even if that is itself. But it complains. */
export function hasWorkingLeader(status: GroupStatus | undefined): boolean {
  return status?.leader !== undefined && ownReplicaStatus(status)?.complains !== true;
}

/** No answer came. With `denied`, nothing was done, and a retry is useless: the client's role or the request's size forbids it. */
export interface Lost {
  readonly kind: "lost";
  readonly denied?: QuorateError;
}

export type QueryResult =
  | { readonly kind: "reply"; /** An answer envelope. */ readonly bytes: Uint8Array }
  | { readonly kind: "refused"; readonly refusal: Refusal }
  | Lost;

export type ChangesResult = Changes | Lost;

export type EntriesResult =
  | {
      readonly kind: "entries";
      /** A run of applied entries, as it is in the log. */ readonly bytes: Uint8Array;
      /** Rising: the indices in it at which nothing took effect (repeats, what came out of order or was refused). */
      readonly withoutEffect: readonly number[];
    }
  | { readonly kind: "compacted"; /** The earliest index still known. */ readonly earliest: number }
  | Lost;

export type CertificateAnswer =
  /** For `verifyCertificate`. */
  | { readonly kind: "certificate"; readonly bytes: Uint8Array }
  /** The log begins later: the earliest index still known. */
  | { readonly kind: "compacted"; readonly earliest: number }
  /** An internal entry: no client proposed it. */
  | { readonly kind: "noCommand" }
  /** The group's mechanism uses no signatures. */
  | { readonly kind: "unsigned" };

/** `tooOld`: the agent's program knows of no certificates. */
export type CertificateResult = CertificateAnswer | Lost | { readonly kind: "tooOld" };

export type CampaignResult =
  | { readonly kind: "over"; readonly leading: boolean }
  | { readonly kind: "refused"; readonly refusal: Refusal }
  | Lost;

/** `tooOld`: the agent's program has no such order. */
export type OrderOutcome = OrderResult | Lost | { readonly kind: "tooOld" };

/** `why`: as `state/access.ts` words it. */
export function deniedError(why: string): QuorateError {
  return notDone(
    "DENIED",
    why,
    "Set QUORATE_ACCESS_TOKEN, use other keys at an agent's address, or ask an admin: `quorate access` changes roles.",
  );
}

/** Empty query; only the applied index in the reply matters. */
export const anyQuestion: Uint8Array = new Uint8Array(1);

/** The current end of the log. */
export type NowResult =
  | { readonly kind: "now"; readonly index: number }
  | {
      readonly kind: "lost";
      /** An upper bound on the end of the log at the time of the call. Absent if unknown. */
      readonly indexMax?: number;
    };

export type StatusResult =
  | { readonly kind: "status"; readonly status: GroupStatus }
  | { readonly kind: "lost" };

/** Cancels a question: its `done` is not called any more. Calling it twice, or too late, does nothing. */
export type Cancel = () => void;

/** How commands are handed in. */
export interface ProposeOptions {
  /** Refuse rather than forward. */
  readonly onlyAsLeader?: boolean;
  /** Also report the progress of these commands to the listeners (`progressed`). */
  readonly tracked?: boolean;
}

export interface Gateway {
  /** The id of the cluster that has answered last. Absent before that, or if it never changes. */
  readonly cluster?: string | undefined;
  readonly group: GroupName;
  /**
   * Many callers often wake up together. True: their next commands should leave in about four parts, so that the agent works on the
   * first while the client prepares the others. That gains a tenth with a single agent in another process. With three it loses as
   * much, even at 1,000 callers, because each part costs a round of messages and syncs.
   */
  readonly prefersParts?: boolean;
  /**
   * Hands in commands, each in the form of an entry (`core/entry.ts`). The listeners get an answer or a refusal for each, unless it
   * is lost. The order is kept. Give the commands of one session in the order of their sequences.
   */
  propose(commands: readonly Uint8Array[], options?: ProposeOptions): void;
  /** Sends the commands that were handed in now, not at the end of the tick. */
  flush?(): void;
  /** Another handle has taken over this session, so our listeners need no more of its answers. */
  forgetSession?(session: number): void;
  /** `lost`: the question may not have arrived; ask again. */
  query(question: Uint8Array, at: "linearizable" | "local", done: (result: QueryResult) => void): Cancel;
  /**
   * Long poll: answers once there is a change from index `from` on, or the history there is gone. If only other keys change, it answers
   * without a change after about a second, so that the next question does not start where the history is gone.
   */
  changes(filter: Uint8Array, from: number, done: (result: ChangesResult) => void): Cancel;
  /** Long poll: answers once an entry at index `from` is applied; a run of at least one entry. */
  entries(from: number, done: (result: EntriesResult) => void): Cancel;
  /** Answers once the entry at that index is applied: with proof that it was decided, where the group's members sign what they say. */
  certificate(index: number, done: (result: CertificateResult) => void): Cancel;
  /** Campaigns at once, and says whether that agent leads when it is over. */
  campaign(done: (result: CampaignResult) => void): Cancel;
  /** Asks the leader for something; `notLeader` where it was not found this time. `lost`: it may have been done. */
  order(order: Order, done: (result: OrderOutcome) => void): Cancel;
  /** The newest status known without asking. */
  status(form?: StatusForm): GroupStatus | undefined;
  refreshStatus(done: (result: StatusResult) => void, form?: StatusForm): Cancel;
  /** Whether the agent is among the members that it knows to be decided. Only a local gateway tells. */
  isMember?(): boolean | undefined;
  /**
   * The current end of the log: everything that was acknowledged before this call is at or before the index. A remote gateway asks the
   * group, so `lost` also means that the group can't tell at the moment. A local gateway uses the agent's own log: entries that it lacks
   * count as new, and commands proposed in this process after the call come behind the index.
   */
  now(done: (result: NowResult) => void): Cancel;
  /** The current problem (no agent answers, or none hosts the group), to be named in a time-out. */
  problem(): QuorateError | undefined;
  /** Returns how to stop listening. */
  listen(listener: GatewayListener): Cancel;
  /** Idempotent. What is under way ends as `lost`, and listeners hear `closed`. */
  close(): void;
}

export interface GatewayListener {
  /** A command of that session was applied; `answer` is its answer envelope. */
  answered(session: number, sequence: number, answer: Uint8Array): void;
  /** That command was certainly not appended by the agent that refused it. */
  refused(session: number, sequence: number, refusal: Refusal): void;
  /**
   * How far a command has come that was handed in as `tracked`, as one agent saw it. Any may be missing, and after a
   * repeat or a change of the agent an earlier one may come again.
   */
  progressed(session: number, sequence: number, state: ProgressState): void;
  /** Unanswered commands may be lost: hand them in again, in order. */
  interrupted(): void;
  /** Another cluster answers from now on, as after a restore. Sessions and indexes of the old one mean nothing there. */
  clusterChanged?(): void;
  statusChanged(status: GroupStatus): void;
  /** The last call. With an error where it was not the owner who closed. */
  closed(error?: QuorateError): void;
}
