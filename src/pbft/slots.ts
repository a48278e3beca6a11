/** State of one sequence number after the last stable checkpoint. */
import { equalBytes, type RecordNumber, type Sequence, type Term } from "../core/index.ts";
import type { Digests } from "./batches.ts";
import type { Batch, Decision, PreparedProof } from "./messages.ts";
import type { Votes } from "./votes.ts";

/** The batch that this member accepted for the number, in the newest view in which it accepted one. */
export interface AcceptedBatch {
  readonly view: Term;
  readonly batch: Batch;
  readonly digest: Uint8Array;
  /** The primary's signature on the pre-prepare. */
  readonly proposed: Uint8Array;
  /** This member's vote is sent and counted once this record is durable. */
  readonly record: RecordNumber;
}

export interface Prepared {
  readonly proof: PreparedProof;
  readonly record: RecordNumber;
}

export class Slot {
  readonly sequence: Sequence;
  accepted: AcceptedBatch | undefined;
  /** Also those of earlier views: another member may be prepared for one, and a later view then needs it (B15). */
  readonly #everAccepted: AcceptedBatch[] = [];
  prepared: Prepared | undefined;
  /** Its batch never changes (B1). A peer's proof of the same batch may replace it. */
  decision: Decision | undefined;
  readonly votes: Readonly<Record<"prepare" | "commit", Votes>>;
  /** The first record about this number; undefined if there is none. */
  firstRecord: RecordNumber | undefined;

  constructor(sequence: Sequence, votes: Slot["votes"]) {
    this.sequence = sequence;
    this.votes = votes;
  }

  /** Whether there is a vote in that view or a later one. Votes of earlier views may never lead to a decision. */
  hasActivity(view: Term): boolean {
    return (
      (this.accepted !== undefined && this.accepted.view >= view) ||
      this.votes.prepare.hasFrom(view) ||
      this.votes.commit.hasFrom(view)
    );
  }

  accept(accepted: AcceptedBatch): void {
    this.accepted = accepted;
    if (this.#everAccepted.every(({ digest }) => !equalBytes(digest, accepted.digest)))
      this.#everAccepted.push(accepted);
  }

  /** The accepted or decided batch with this digest. */
  batchWith(digest: Uint8Array, digests: Digests): Batch | undefined {
    const decided = this.decision?.batch;
    if (decided !== undefined && equalBytes(digests.ofBatch(decided), digest)) return decided;
    return this.#everAccepted.find((known) => equalBytes(known.digest, digest))?.batch;
  }
}
