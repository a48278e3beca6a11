/**
 * What agents say about members, and which of two claims wins. Claims about one member are totally ordered, so agents
 * that have heard the same ones agree, whatever the order, delay or repetition (G1).
 */
import type { Address, AgentId } from "../core/index.ts";

/** The incarnation that a claim is about. Only the member itself raises these numbers (G2). */
export interface Incarnation {
  readonly member: AgentId;
  /** Rises with each restart, and outranks every claim about an earlier life. */
  readonly generation: number;
  /** Rises within one life, whenever the member changes its card or refutes an accusation. */
  readonly incarnation: number;
}

/** A member's claim to be alive, with its address and metadata. */
export interface Card extends Incarnation {
  readonly kind: "alive";
  readonly address: Address;
  /** At most `limits.metadataBytesMax` bytes, defined by the program. */
  readonly metadata: Uint8Array;
}

/** `suspect` and `dead` come from other members, `left` from the member itself. */
export interface Accusation extends Incarnation {
  readonly kind: "suspect" | "dead" | "left";
  readonly by: AgentId;
}

export type Claim = Card | Accusation;
export type Status = Claim["kind"];

/** What is known of a member that is not alive: the accusation, and its last card. */
export interface Doubt extends Accusation {
  readonly card: Card;
}

/** What one agent knows of another: the highest claim that it has heard. */
export type MemberState = Card | Doubt;

export function cardOf(state: MemberState): Card {
  return state.kind === "alive" ? state : state.card;
}

/** A suspect still counts as present. */
export function isThere(state: MemberState): boolean {
  return state.kind === "alive" || state.kind === "suspect";
}

/** It has four bytes on the wire. */
const incarnationMax = 0xffff_ffff;

const statusRanks: Readonly<Record<Status, number>> = { alive: 0, suspect: 1, dead: 2, left: 3 };

/** Above 0 if `a` is newer than `b`, below 0 if it is older. */
export function compareIncarnations(a: Omit<Incarnation, "member">, b: Omit<Incarnation, "member">): number {
  return a.generation - b.generation || a.incarnation - b.incarnation;
}

/** Undefined at the end of the range, which only a false claim can reach. */
export function nextIncarnation({
  generation,
  incarnation,
}: Omit<Incarnation, "member">): Omit<Incarnation, "member"> | undefined {
  if (incarnation < incarnationMax) return { generation, incarnation: incarnation + 1 };
  return nextGeneration({ generation });
}

/** Undefined at the end of the range. */
export function nextGeneration({
  generation,
}: Pick<Incarnation, "generation">): Omit<Incarnation, "member"> | undefined {
  return generation < Number.MAX_SAFE_INTEGER ? { generation: generation + 1, incarnation: 0 } : undefined;
}

/** Whether `claim` replaces `known`: it has a newer incarnation, or a worse status in the same one (G1). */
export function outranks(claim: Claim, known: Claim): boolean {
  const newer = compareIncarnations(claim, known);
  return newer === 0 ? statusRanks[claim.kind] > statusRanks[known.kind] : newer > 0;
}
