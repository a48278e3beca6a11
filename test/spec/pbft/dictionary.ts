/**
 * Translates messages of PBFT members into the model's terms, and back. The model names batches by numbers, and states by what was
 * executed. Real members use digests. We learn a digest from the first message that has it, or make one up if that is the liar's.
 */
import { assert, encodeText, present, unreachable, type Term } from "../../../src/core/index.ts";
import { nullBatch } from "../../../src/pbft/batches.ts";
import type {
  Batch,
  CheckpointProof,
  NewView,
  PbftPromise,
  ReplicaIndex,
  PreparedProof,
  SignedViewChange,
  ViewChange,
} from "../../../src/pbft/messages.ts";
import { firstCheckpoint } from "../../../src/pbft/state.ts";
import type { Beginning, Change, Choice, Said, State, Word } from "../../../tools/spec/pbft-traces.mjs";
import { MessageFactory } from "../../../src/pbft/test-messages.ts";

const quorum = 3;
/** Everybody's wall clock, in microseconds. */
export const wall = 1e15;

/** The model knows no snapshots. */
export type Told = Exclude<PbftPromise, { readonly kind: "snapshot" }>;

export class Dictionary {
  readonly words = new MessageFactory(4);
  /** Everybody's monotonic clock. */
  timeMs = 1000;
  /** Every message so far, keyed by its form in the model. */
  readonly #promises = new Map<string, Told>();
  readonly #signatures = new Set<string>();
  /** Batches by sequence number and name; below, their names by sequence number and digest. */
  readonly #batches = new Map<string, Batch>();
  readonly #names = new Map<string, number>();
  /** Digests by state; below, states by digest. */
  readonly #digests = new Map<string, Uint8Array>();
  readonly #states = new Map<string, State>();

  placeOf(id: string): ReplicaIndex {
    return this.words.names.findIndex((name) => name === id);
  }

  /** A message that is repeated or forwarded adds nothing. */
  isNew({ signature }: Told): boolean {
    return !this.#signatures.has(String(signature));
  }

  #note(said: Said, promise: Told): void {
    this.#promises.set(textOf(said), promise);
    // In a new view there are pre-prepares.
    const proposed = promise.kind === "newView" ? promise.proposed : [];
    for (const signature of [promise.signature, ...proposed]) this.#signatures.add(String(signature));
  }

  // ── from the members ──

  /** `log`: what the member has executed. */
  read(place: ReplicaIndex, promise: Told, log: State): Said {
    const view = promise.kind === "checkpoint" ? 0 : promise.view;
    const said = { from: this.words.names[place]!, view, word: this.#wordOf(promise, log) };
    this.#note(said, promise);
    return said;
  }

  #wordOf(promise: Told, log: State): Word {
    switch (promise.kind) {
      case "prePrepare": {
        const { view, sequence: number, batch } = promise;
        const name = 10 * view + 1;
        this.#name(number, name, batch);
        return { tag: "PrePrepare", value: { number, batch: name } };
      }
      case "prepare":
      case "commit": {
        const { kind, sequence: number, digest } = promise;
        const value = { number, batch: this.nameOf(number, digest) };
        return { tag: kind === "prepare" ? "Prepare" : "Commit", value };
      }
      case "checkpoint":
        return { tag: "Checkpoint", value: this.#learnState(log.slice(0, promise.sequence), promise.digest) };
      case "viewChange":
        return { tag: "ViewChange", value: this.#changeOf(promise) };
      case "newView":
        return { tag: "NewView", value: this.#beginningOf(promise) };
      default:
        return unreachable(promise);
    }
  }

  #learnState(state: State, digest: Uint8Array): State {
    const known = this.#digests.get(textOf(state)) ?? digest;
    assert(String(known) === String(digest), "members that executed the same are in the same state");
    this.#digests.set(textOf(state), digest);
    this.#states.set(String(digest), state);
    return state;
  }

  #changeOf({ view, stable, prepared }: ViewChange): Change {
    const choices: Record<number, Choice> = {};
    for (const { sequence, view: before, digest } of prepared) {
      choices[sequence] = { view: before, batch: this.nameOf(sequence, digest) };
    }
    const isFirst = stable.sequence === 0;
    const state = isFirst
      ? []
      : present(this.#states.get(String(stable.digest)), "a member has reached that checkpoint");
    return { view, stable: state, prepared: choices };
  }

  #beginningOf({ view, changes: signed, proposed }: NewView): Beginning {
    const changes: Record<string, Change> = {};
    for (const { place, change } of signed) changes[this.words.names[place]!] = this.#changeOf(change);
    const first = settledIn(changes) + 1;
    return { changes, proposed: proposed.map((signature, at) => this.#signed(view, first + at, signature)) };
  }

  /** Finds the batch behind a signature: a new view carries only the signatures of its pre-prepares. */
  #signed(view: number, number: number, signature: Uint8Array): number {
    const isSigned = (batch: Batch): boolean =>
      String(this.words.prePrepare(number, batch, view).signature) === String(signature);
    for (const [name, batch] of this.#batches) {
      if (name.startsWith(`${number} `) && isSigned(batch)) return Number(name.split(" ")[1]);
    }
    assert(isSigned(nullBatch), "a view takes over what was proposed, or nothing");
    return 0;
  }

  // ── to the members ──

  /** The real message behind one of the model. The liar's messages are made up here. */
  write(said: Said): Told {
    const known = this.#promises.get(textOf(said));
    if (known !== undefined) return known;
    const promise = this.#lie(said);
    this.#note(said, promise);
    return promise;
  }

  #lie({ from, view, word: { tag, value } }: Said): Told {
    const { words } = this;
    const place = this.placeOf(from);
    switch (tag) {
      case "PrePrepare":
        return words.prePrepare(value.number, this.batch(value.number, value.batch), view);
      case "Prepare":
        return words.prepare(place, value.number, this.batch(value.number, value.batch), view);
      case "Commit":
        return words.commit(place, value.number, this.batch(value.number, value.batch), view);
      case "Checkpoint":
        return words.checkpoint(place, value.length, this.#digestOf(value));
      case "ViewChange":
        return this.#viewChange(place, value);
      case "NewView":
        return this.#newView(view, value);
      default:
        return unreachable(tag);
    }
  }

  /** With proofs of its own: the model's liar shows only what can be proven. */
  #viewChange(place: ReplicaIndex, { view, stable, prepared }: Change): ViewChange {
    const proofs = Object.entries(prepared).map(([number, choice]) => this.#proof(Number(number), choice));
    return this.words.viewChange(place, view, proofs, this.#stable(stable));
  }

  #proof(number: number, { view, batch }: Choice): PreparedProof {
    const { places } = this.words;
    const others = places.filter((place) => place !== this.words.primaryOf(view));
    return this.words.prepared(number, this.batch(number, batch), others.slice(0, quorum - 1), view);
  }

  #stable(state: State): CheckpointProof {
    if (state.length === 0) return firstCheckpoint;
    const places = this.words.places.slice(0, quorum);
    return this.words.checkpointProof(state.length, this.#digestOf(state), places);
  }

  #newView(view: number, { changes, proposed }: Beginning): NewView {
    const before = settledIn(changes);
    const batches = proposed.map((name, at) => this.batch(before + 1 + at, name));
    const signed = Object.entries(changes).map(([from, change]): SignedViewChange => {
      const said: Said = { from, view, word: { tag: "ViewChange", value: change } };
      return { place: this.placeOf(from), change: this.write(said) as ViewChange };
    });
    const inOrder = signed.toSorted((one, other) => one.place - other.place);
    return this.words.newView(view, inOrder, batches, before);
  }

  // ── names ──

  batch(number: number, name: number): Batch {
    if (name === 0) return nullBatch;
    const known = this.#batches.get(`${number} ${name}`);
    if (known !== undefined) return known;
    const view = Math.floor(name / 10) as Term;
    const request = this.words.request(this.words.primaryOf(view), `a lie, ${number} ${name}`);
    const batch: Batch = { view, time: wall, setsClock: false, requests: [request] };
    this.#name(number, name, batch);
    return batch;
  }

  #name(number: number, name: number, batch: Batch): void {
    this.#batches.set(`${number} ${name}`, batch);
    this.#names.set(keyOf(number, this.words.digests.ofBatch(batch)), name);
  }

  nameOf(number: number, digest: Uint8Array): number {
    if (String(digest) === String(this.words.digests.ofBatch(nullBatch))) return 0;
    return present(this.#names.get(keyOf(number, digest)), "somebody has proposed it");
  }

  #digestOf(state: State): Uint8Array {
    return this.#digests.get(textOf(state)) ?? this.words.hash(encodeText(textOf(state)));
  }
}

/** JSON with sorted keys. */
export function textOf(words: unknown): string {
  return JSON.stringify(words, (_, value: unknown) =>
    typeof value === "object" && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).toSorted(([one], [other]) => (one < other ? -1 : 1)))
      : value,
  );
}

function keyOf(number: number, digest: Uint8Array): string {
  return [number, ...digest].join(" ");
}

/** The newest stable checkpoint that anybody shows. */
function settledIn(changes: Beginning["changes"]): number {
  return Math.max(...Object.values(changes).map(({ stable }) => stable.length));
}
