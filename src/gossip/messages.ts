/** Messages between the agents of a fleet. Any of them may be lost: later ones repeat what matters. */
import type { Address, AgentId, Protocol } from "../core/index.ts";
import type { Card, Claim, Doubt } from "./claims.ts";
import type { Delta, Version } from "./ledger.ts";
import type { SeenBy } from "./receipts.ts";

/** A message from a program to the whole fleet. Gossip does not interpret the bytes. */
export interface Note {
  readonly kind: "note";
  /** A later note replaces a queued one of the same topic. */
  readonly topic: string;
  readonly bytes: Uint8Array;
}

/** Spreads by gossip: each agent that learns it tells a few others. */
export type Rumour = Claim | Delta | Note;

/** Rumours piggyback on other messages, as many as fit into one packet. */
interface WithNews {
  readonly news: readonly Rumour[];
}

/** A probe, answered by `ack`. */
export interface Ping extends WithNews {
  readonly kind: "ping";
  /** Repeated in the answer. */
  readonly sequence: number;
  /** The member that is probed: another agent may listen at its address by now. */
  readonly to: AgentId;
  /** Hash over all versions of the sender (`VersionTree.hash`). If the receiver's differs, it starts anti-entropy. */
  readonly versions: number;
  /** Sent over a stream, and answered there, in case only datagrams are lost. */
  readonly isOverStream: boolean;
}

/** Push/pull: all members that the sender knows. A large state takes several messages, each complete in itself. */
export interface Exchange {
  readonly kind: "exchange";
  readonly from: Card;
  /** The receiver shall send its state, too. */
  readonly wantsAnswer: boolean;
  /** Members that are alive. */
  readonly cards: readonly Card[];
  readonly doubts: readonly AgedDoubt[];
}

/** With the age, all agents forget a dead member at the same time, and do not bring it back to each other. */
export interface AgedDoubt {
  readonly doubt: Doubt;
  readonly ageMs: number;
}

/** Hashes of nodes in the sender's version tree. */
export interface Compare {
  readonly kind: "compare";
  readonly hashes: readonly { readonly node: number; readonly hash: number }[];
}

/** The versions of all ledgers in some leaves of the sender's version tree. */
export interface Versions {
  readonly kind: "versions";
  readonly leaves: readonly number[];
  readonly versions: readonly Version[];
  /** The receiver shall send its versions if it lacks any of these. */
  readonly wantsAnswer: boolean;
}

/** Entries that the receiver lacks. */
export interface Deltas {
  readonly kind: "deltas";
  readonly deltas: readonly Delta[];
  /** The receiver shall send a receipt for the sender's own ledger. */
  readonly wantsReceipt: boolean;
}

export type GossipMessage =
  | Ping
  | (WithNews & { readonly kind: "ack"; readonly sequence: number })
  /** SWIM's ping-req: the receiver probes the target, and answers `ack` or `nack`. */
  | (WithNews & { readonly kind: "pingRequest"; readonly sequence: number; readonly target: AgentId })
  /** The target does not answer the helper either. It also shows that the prober can be heard. */
  | { readonly kind: "nack"; readonly sequence: number }
  | (WithNews & { readonly kind: "news" })
  | Exchange
  | Compare
  | Versions
  | Deltas
  /** `from` has the receiver's ledger up to `through`. */
  | (Pick<Version, "generation" | "through"> & { readonly kind: "receipt"; readonly from: AgentId });

/** A change in what this agent knows of a member. */
export interface MemberChange {
  /**
   * `joined`: it is alive, for the first time or after it was dead or had left.
   * `restarted`: it is alive, and has lost what it knew.
   * `updated`: it has a new address or new metadata.
   * `suspected`, `cleared`: a suspicion began, or was refuted.
   * `failed`: it is dead.
   * `left`: it left on purpose.
   * `forgotten`: it has been gone for `forgetMs`.
   */
  readonly change:
    | "joined"
    | "restarted"
    | "updated"
    | "suspected"
    | "cleared"
    | "failed"
    | "left"
    | "forgotten";
  readonly card: Card;
  /** For `restarted`: its address until now, if the new card looks like the refutation of another agent of that name. */
  readonly rival?: Address;
}

export type GossipEvent =
  | { readonly kind: "members"; readonly changes: readonly MemberChange[] }
  /** These keys may have new values. */
  | { readonly kind: "values"; readonly keys: readonly string[] }
  /** Enough members have what this agent wrote up to `sequence`. */
  | { readonly kind: "seen"; readonly sequence: number; readonly by: SeenBy }
  /** A member's writes have timestamps far in the future. */
  | { readonly kind: "clockAhead"; readonly member: AgentId }
  | { readonly kind: "note"; readonly note: Note }
  /** Another agent uses this one's name. */
  | { readonly kind: "nameTaken"; readonly address: Address };

export interface GossipProtocol extends Protocol {
  message: GossipMessage;
  promise: never;
  record: never;
  event: GossipEvent;
}
