/** Creates signed messages of any member, for tests that play a member's peers. */
import {
  concatBytes,
  encodeCommand,
  encodeText,
  equalBytes,
  type AgentId,
  type GroupName,
  type Sequence,
  type Term,
} from "../core/index.ts";
import { Digests } from "./batches.ts";
import { encodeNewView, encodeViewChange } from "./fields.ts";
import type {
  Batch,
  CheckpointProof,
  StateVote,
  Commit,
  Decision,
  NewView,
  ReplicaIndex,
  PrePrepare,
  Prepare,
  PreparedProof,
  Request,
  Signed,
  SignedViewChange,
  SnapshotProof,
  Status,
  ViewChange,
} from "./messages.ts";
import { firstCheckpoint } from "./state.ts";
import { groupDigest, statement, type StatementKind } from "./statements.ts";
import { SimulatedKeys } from "../simulator/byzantine/simulated-keys.ts";

export const cluster = new Uint8Array(16);
export const group = "main" as GroupName;

const none = new Uint8Array();

export class MessageFactory {
  readonly names: readonly AgentId[];
  readonly secrets: SimulatedKeys;
  readonly digests: Digests;
  readonly #group: Uint8Array;
  #nextNumbers = new Map<ReplicaIndex, number>();

  /** The members are m1, m2 and so on. m1, at place 0, is the primary of view 1. */
  constructor(count: number, name: GroupName = group) {
    this.names = Array.from({ length: count }, (_, place) => `m${place + 1}` as AgentId);
    this.secrets = new SimulatedKeys(this.names);
    const cryptography = this.secrets.of(this.names[0]!);
    this.digests = new Digests(cryptography);
    this.#group = groupDigest(cryptography, cluster, name, this.secrets.members);
  }

  get places(): readonly ReplicaIndex[] {
    return this.names.map((_, place) => place);
  }

  primaryOf(view: number): ReplicaIndex {
    return (view - 1) % this.names.length;
  }

  sign(
    place: ReplicaIndex,
    kind: StatementKind,
    view: number,
    sequence: number,
    digest: Uint8Array,
  ): Uint8Array {
    return this.secrets.of(this.names[place]!).sign(statement(this.#group, kind, view, sequence, digest));
  }

  hash(bytes: Uint8Array): Uint8Array {
    return this.secrets.of(this.names[0]!).hash([bytes]);
  }

  // ── requests and votes ──

  request(
    proposer: ReplicaIndex,
    texts: string | readonly string[],
    number = this.#nextNumber(proposer),
  ): Request {
    const commands = concatBytes([texts].flat().map((text) => command(text)));
    const unsigned: Request = { proposer, number, commands, signature: none };
    return {
      ...unsigned,
      signature: this.sign(proposer, "request", proposer, number, this.digests.ofRequest(unsigned)),
    };
  }

  #nextNumber(proposer: ReplicaIndex): number {
    const number = (this.#nextNumbers.get(proposer) ?? 0) + 1;
    this.#nextNumbers.set(proposer, number);
    return number;
  }

  prePrepare(sequence: number, batch: Batch, view = 1): PrePrepare {
    const digest = this.digests.ofBatch(batch);
    const signature = this.sign(this.primaryOf(view), "prePrepare", view, sequence, digest);
    return { kind: "prePrepare", view: view as Term, sequence: sequence as Sequence, batch, signature };
  }

  prepare(place: ReplicaIndex, sequence: number, batch: Batch, view = 1): Prepare {
    return { kind: "prepare", ...this.#vote(place, "prepare", sequence, batch, view) };
  }

  commit(place: ReplicaIndex, sequence: number, batch: Batch, view = 1): Commit {
    return { kind: "commit", ...this.#vote(place, "commit", sequence, batch, view) };
  }

  #vote(
    place: ReplicaIndex,
    kind: "prepare" | "commit",
    sequence: number,
    batch: Batch,
    view: number,
  ): Omit<Prepare, "kind"> {
    const digest = this.digests.ofBatch(batch);
    const signature = this.sign(place, kind, view, sequence, digest);
    return { view: view as Term, sequence: sequence as Sequence, digest, signature };
  }

  decision(sequence: number, batch: Batch, places: readonly ReplicaIndex[], view = 1): Decision {
    const commits = signatures(places, (place) => this.commit(place, sequence, batch, view));
    return { sequence: sequence as Sequence, view: view as Term, batch, commits };
  }

  // ── checkpoints ──

  checkpoint(place: ReplicaIndex, sequence: number, digest: Uint8Array): StateVote<"checkpoint"> {
    const signature = this.sign(place, "checkpoint", 0, sequence, digest);
    return { kind: "checkpoint", sequence: sequence as Sequence, digest, signature };
  }

  checkpointProof(sequence: number, digest: Uint8Array, places: readonly ReplicaIndex[]): CheckpointProof {
    const signed = signatures(places, (place) => this.checkpoint(place, sequence, digest));
    return { sequence: sequence as Sequence, digest, signatures: signed };
  }

  // ── snapshots ──

  /** `digest`: of the snapshot's bytes. */
  snapshot(place: ReplicaIndex, sequence: number, digest: Uint8Array): StateVote<"snapshot"> {
    const signature = this.sign(place, "snapshot", 0, sequence, digest);
    return { kind: "snapshot", sequence: sequence as Sequence, digest, signature };
  }

  snapshotProof(
    checkpoint: CheckpointProof,
    digest: Uint8Array,
    places: readonly ReplicaIndex[],
  ): SnapshotProof {
    const signed = signatures(places, (place) => this.snapshot(place, checkpoint.sequence, digest));
    return { checkpoint, digest, signatures: signed };
  }

  // ── view changes ──

  /** With the prepares of those members. */
  prepared(sequence: number, batch: Batch, places: readonly ReplicaIndex[], view = 1): PreparedProof {
    const prepares = signatures(places, (place) => this.prepare(place, sequence, batch, view));
    return {
      sequence: sequence as Sequence,
      view: view as Term,
      digest: this.digests.ofBatch(batch),
      proposed: this.prePrepare(sequence, batch, view).signature,
      prepares,
    };
  }

  viewChange(
    place: ReplicaIndex,
    view: number,
    prepared: readonly PreparedProof[] = [],
    stable: CheckpointProof = firstCheckpoint,
  ): ViewChange {
    const unsigned = { kind: "viewChange", view: view as Term, stable, prepared } as const;
    const digest = this.hash(encodeViewChange(unsigned));
    return { ...unsigned, signature: this.sign(place, "viewChange", view, stable.sequence, digest) };
  }

  isChangeOf(place: ReplicaIndex, change: ViewChange): boolean {
    const { view, stable, signature } = change;
    const digest = this.hash(encodeViewChange(change));
    return equalBytes(this.sign(place, "viewChange", view, stable.sequence, digest), signature);
  }

  /** `batches`: what it re-proposes after `before`, valid or not. */
  newView(
    view: number,
    changes: readonly SignedViewChange[],
    batches: readonly Batch[] = [],
    before = 0,
    signer: ReplicaIndex = this.primaryOf(view),
  ): NewView {
    const proposed = batches.map((batch, position) =>
      this.sign(signer, "prePrepare", view, before + 1 + position, this.digests.ofBatch(batch)),
    );
    const unsigned = { kind: "newView", view: view as Term, changes, proposed } as const;
    return {
      ...unsigned,
      signature: this.sign(signer, "newView", view, before, this.hash(encodeNewView(unsigned))),
    };
  }
}

function signatures(
  places: readonly ReplicaIndex[],
  of: (place: ReplicaIndex) => Omit<Signed, "place">,
): Signed[] {
  return places.map((place) => ({ place, signature: of(place).signature }));
}

/** The session does not matter here. */
export function command(text: string): Uint8Array {
  return encodeCommand({ kind: "command", session: 1, sequence: 1, unsettled: 1 }, encodeText(text));
}

/** By default, of an active member of view 1 that has executed nothing. */
export function status(said: Partial<Omit<Status, "kind">> = {}): Status {
  return {
    kind: "status",
    view: 1 as Term,
    isActive: true,
    complains: false,
    stable: 0 as Sequence,
    executed: 0 as Sequence,
    asks: false,
    ...said,
  };
}
