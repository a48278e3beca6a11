/**
 * Checks each record that a correct member writes against what the members really have on disk. A skipped step of the protocol
 * rarely splits the log, because several faults must meet for that. This check finds it the first time.
 */
import { unreachable } from "../../core/assert.ts";
import { equalBytes } from "../../core/bytes.ts";
import type { AgentId } from "../../core/ids.ts";
import type {
  AcceptedRecord,
  CheckpointProof,
  NewView,
  PbftRecord,
  PreparedProof,
  ReplicaIndex,
} from "../../pbft/messages.ts";
import { primaryOf, type PbftState } from "../../pbft/state.ts";
import { Violation } from "../violation.ts";

type Signers = readonly { readonly place: ReplicaIndex }[];
type Vote = Pick<PreparedProof, "view" | "sequence" | "digest">;

export class RecordWatch {
  /** Knows the members and computes digests. */
  readonly #state: PbftState;
  readonly #liars: Pick<ReadonlySet<AgentId>, "has">;
  /** The digests that members have accepted or prepared on disk, by member, step, view and sequence number. */
  readonly #votes = new Map<string, Uint8Array>();
  /** The messages with which members entered their views, by member and view. */
  readonly #newViews = new Map<string, NewView>();
  /** The highest sequence number that each member has executed or restored, on disk. */
  readonly #reached = new Map<AgentId, number>();

  constructor(state: PbftState, liars: Pick<ReadonlySet<AgentId>, "has">) {
    this.#state = state;
    this.#liars = liars;
  }

  durable(id: AgentId, record: PbftRecord): void {
    if (record.kind === "accepted")
      this.#votes.set(keyOf(id, "accepted", record), this.#state.digests.ofBatch(record.batch));
    if (record.kind === "prepared") this.#votes.set(keyOf(id, "prepared", record.proof), record.proof.digest);
    if (record.kind === "executed") this.#reach(id, record.decision.sequence);
    if (record.kind === "base") this.#reach(id, record.content.sequence);
  }

  written(id: AgentId, record: PbftRecord): void {
    if (this.#liars.has(id)) return;
    switch (record.kind) {
      case "standing":
        return record.newView && this.#entered(id, record.newView);
      case "accepted":
        return this.#accepted(id, record);
      case "prepared":
        return this.#prepared(id, record.proof);
      case "executed": {
        const { view, sequence, batch, commits } = record.decision;
        const vote = { view, sequence, digest: this.#state.digests.ofBatch(batch) };
        return this.#requireQuorum(id, `decision ${sequence}`, commits, (signer) =>
          this.#has(signer, "prepared", vote),
        );
      }
      case "stable":
        return this.#stable(id, record.proof);
      case "base":
        return record.proof && this.#stable(id, record.proof.checkpoint);
      default:
        return unreachable(record);
    }
  }

  #entered(id: AgentId, newView: NewView): void {
    const { view, changes } = newView;
    if (this.#newViews.get(`${id} ${view}`) === newView) return;
    this.#newViews.set(`${id} ${view}`, newView);
    this.#requireQuorum(id, `view ${view}`, changes, () => true);
    for (const { change } of changes) {
      this.#stable(id, change.stable);
      for (const proof of change.prepared) this.#prepared(id, proof);
    }
  }

  /** B6. We don't use `planOf`, since that is the code under test. */
  #accepted(id: AgentId, { view, sequence, batch }: AcceptedRecord): void {
    const changes = this.#newViews.get(`${id} ${view}`)?.changes ?? [];
    if (changes.some(({ change }) => change.stable.sequence >= sequence))
      throw new Violation(
        "leaderCompleteness",
        `${id} accepts a batch ${sequence}, but view ${view} began after it`,
      );
    const shown = changes.flatMap(({ change }) =>
      change.prepared.filter((proof) => proof.sequence === sequence),
    );
    if (shown.length === 0) return;
    const newest = Math.max(...shown.map((proof) => proof.view));
    const digest = this.#state.digests.ofBatch(batch);
    if (shown.some((proof) => proof.view === newest && equalBytes(proof.digest, digest))) return;
    throw new Violation(
      "leaderCompleteness",
      `in view ${view}, ${id} replaces batch ${sequence} of view ${newest}`,
    );
  }

  /** B4. The primary may have no record of the batch: it can re-propose a digest alone. */
  #prepared(id: AgentId, proof: PreparedProof): void {
    const place = primaryOf(this.#state, proof.view);
    const primary = this.#state.members[place]?.id;
    const hasVoted = (signer: AgentId): boolean => signer === primary || this.#has(signer, "accepted", proof);
    this.#requireQuorum(id, `prepared batch ${proof.sequence}`, [{ place }, ...proof.prepares], hasVoted);
  }

  /** B8, B20. The writer's own batches come earlier in the same journal. */
  #stable(id: AgentId, { sequence, signatures }: CheckpointProof): void {
    if (sequence === 0) return;
    const hasReached = (signer: AgentId): boolean =>
      signer === id || (this.#reached.get(signer) ?? 0) >= sequence;
    this.#requireQuorum(id, `checkpoint ${sequence}`, signatures, hasReached);
  }

  #reach(id: AgentId, sequence: number): void {
    this.#reached.set(id, Math.max(sequence, this.#reached.get(id) ?? 0));
  }

  #has(id: AgentId, step: "accepted" | "prepared", vote: Vote): boolean {
    const digest = this.#votes.get(keyOf(id, step, vote));
    return digest !== undefined && equalBytes(digest, vote.digest);
  }

  /** A liar may sign anything. A correct signer counts only if it took the step. */
  #requireQuorum(id: AgentId, what: string, signers: Signers, tookStep: (signer: AgentId) => boolean): void {
    const { members, quorum } = this.#state;
    const count = members.filter(
      ({ id: signer }, at) =>
        signers.some(({ place }) => place === at) && (this.#liars.has(signer) || tookStep(signer)),
    ).length;
    // B10: any two such sets share more members than may lie.
    if (2 * count - members.length > quorum.faulty) return;
    throw new Violation(
      "provenSteps",
      `${id} relies on ${what}, which only ${count} of ${members.length} members back`,
    );
  }
}

function keyOf(id: AgentId, step: string, { view, sequence }: Omit<Vote, "digest">): string {
  return `${id} ${step} ${view} ${sequence}`;
}
