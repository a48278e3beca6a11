/**
 * Each member's newest vote on one subject. Signatures cost more than anything else, so we check only as many as a
 * proof needs, once there are enough votes.
 */
import { equalBytes, type Term } from "../core/index.ts";
import type { ReplicaIndex, Signed } from "./messages.ts";

export interface Vote {
  readonly view: Term;
  readonly digest: Uint8Array;
  readonly signature: Uint8Array;
  isChecked: boolean;
}

export class Votes {
  readonly #check: (place: ReplicaIndex, vote: Vote) => boolean;
  readonly #byPlace: (Vote | undefined)[] = [];

  constructor(check: (place: ReplicaIndex, vote: Vote) => boolean) {
    this.#check = check;
  }

  of(place: ReplicaIndex): Vote | undefined {
    return this.#byPlace[place];
  }

  /** Whether there is a vote for that view or a later one. */
  hasFrom(view: Term): boolean {
    return this.#byPlace.some((vote) => vote !== undefined && vote.view >= view);
  }

  /**
   * Adds a vote, unless the member's last one is of a later view. Returns the previous one if the member signed two
   * different votes for one view, which a correct member never does.
   */
  add(place: ReplicaIndex, vote: Vote): Vote | undefined {
    const before = this.#byPlace[place];
    if (before !== undefined && before.view > vote.view) return undefined;
    if (before?.view === vote.view) {
      const isSame = equalBytes(before.digest, vote.digest);
      if (isSame && equalBytes(before.signature, vote.signature)) return undefined;
      // The first vote may be forged: it must not block the member's real one.
      if (this.#hasValidSignature(place, before))
        return !isSame && this.#hasValidSignature(place, vote) ? before : undefined;
    }
    this.#byPlace[place] = vote;
    return undefined;
  }

  /** Valid signatures of `needed` members on the same vote, in the order of places. Undefined if there are fewer. */
  proofOf(view: Term, digest: Uint8Array, needed: number): readonly Signed[] | undefined {
    const same: ReplicaIndex[] = [];
    for (const [place, vote] of this.#byPlace.entries()) {
      if (vote?.view === view && equalBytes(vote.digest, digest)) same.push(place);
    }
    if (same.length < needed) return undefined;
    // Use verified signatures first, to save checks.
    const right = same.filter((place) => this.#byPlace[place]!.isChecked);
    for (const place of same) {
      if (right.length >= needed) break;
      const vote = this.#byPlace[place]!;
      if (vote.isChecked) continue;
      if (this.#hasValidSignature(place, vote)) right.push(place);
      else this.#byPlace[place] = undefined;
    }
    if (right.length < needed) return undefined;
    return right
      .slice(0, needed)
      .toSorted((one, other) => one - other)
      .map((place) => ({ place, signature: this.#byPlace[place]!.signature }));
  }

  /** The vote that at least `needed` members agree on, with its proof. */
  agreed(needed: number): { readonly vote: Vote; readonly proof: readonly Signed[] } | undefined {
    const tried: Vote[] = [];
    for (const vote of this.#byPlace) {
      if (vote === undefined || tried.some((other) => isSameVote(other, vote))) continue;
      tried.push(vote);
      const proof = this.proofOf(vote.view, vote.digest, needed);
      if (proof !== undefined) return { vote, proof };
    }
    return undefined;
  }

  #hasValidSignature(place: ReplicaIndex, vote: Vote): boolean {
    vote.isChecked ||= this.#check(place, vote);
    return vote.isChecked;
  }
}

function isSameVote(one: Vote, other: Vote): boolean {
  return one.view === other.view && equalBytes(one.digest, other.digest);
}
