/** The events that every replicated log reports, whatever its mechanism. */
import type { Contradiction, Refusal, Role, Snapshot } from "./boundary.ts";
import type { AgentId, LogIndex, Term, Ticket } from "./ids.ts";
import type { Members } from "./members.ts";

/** Members have different histories of their group. */
export type ContradictionEvent =
  /** The leader lacks entries that are decided here. This member has stopped, answers no peer, and keeps its data (R99). */
  | { readonly kind: "contradicted"; readonly contradiction: Contradiction }
  /** This leader lacks entries that are decided at that member, up to `index`. With the `term` of that entry, the member has stopped. */
  | {
      readonly kind: "objected";
      readonly by: AgentId;
      readonly index: LogIndex;
      readonly term?: Term | undefined;
    }
  /** The candidate was founded with other voters than this member, and gets no vote from it (R103). */
  | {
      readonly kind: "otherFounders";
      readonly candidate: AgentId;
      readonly theirs: readonly AgentId[];
      readonly own: readonly AgentId[];
    };

export type LogEvent =
  /** Role, term or leader changed. */
  | { readonly kind: "role"; readonly role: Role; readonly term: Term; readonly leader?: AgentId }
  /** The leader has not appended these forwarded commands and never will. */
  | {
      readonly kind: "refused";
      readonly commands: readonly { readonly session: number; readonly sequence: number }[];
      readonly refusal: Refusal;
    }
  /** The reads with this ticket may be answered from the current state. */
  | { readonly kind: "readable"; readonly ticket: Ticket }
  /** They can't be answered; read again. */
  | { readonly kind: "readRefused"; readonly ticket: Ticket; readonly refusal: Refusal }
  /** After the same entries up to `index`, this agent's state differs from the leader's. */
  | { readonly kind: "diverged"; readonly index: LogIndex }
  /** After `diverged`, also from before a restart: it no longer differs. */
  | { readonly kind: "converged" }
  /** Replace the state by this snapshot. Runs that are not applied yet are void; see `LogCore.snapshotArrived`. */
  | { readonly kind: "restore"; readonly snapshot: Snapshot }
  /** An entry with new rules is about to be written. Older programs can't read the log from here on. */
  | { readonly kind: "rules" }
  /** The configuration in force has changed; it may not be committed yet. */
  | { readonly kind: "members"; readonly members: Members }
  | ContradictionEvent;
