/** Forged new views, and view changes that claim too much or too little. */
import { digestBytes } from "../../../core/cryptography.ts";
import type { Sequence, Term } from "../../../core/ids.ts";
import { nullBatch } from "../../../pbft/batches.ts";
import { windowOf } from "../../../pbft/options.ts";
import { firstCheckpoint } from "../../../pbft/state.ts";
import type {
  Batch,
  NewView,
  PrePrepare,
  PreparedProof,
  SignedViewChange,
  ViewChange,
} from "../../../pbft/messages.ts";
import { isSignedChange, planOf } from "../../../pbft/view-plan.ts";
import type { LiarTools } from "./liar-tools.ts";

// ── view changes ──

const changeForgeries: readonly ((change: ViewChange, tools: LiarTools) => ViewChange)[] = [
  // No receiver can tell that something is missing.
  (change) => ({ ...change, prepared: [] }),
  (change) => ({ ...change, prepared: change.prepared.slice(1) }),
  (change) => ({ ...change, prepared: change.prepared.slice(0, -1) }),
  (change) => ({ ...change, stable: firstCheckpoint }),
  (change) => ({
    ...change,
    stable: { ...change.stable, sequence: (change.stable.sequence + 1) as Sequence },
  }),
  (change) => ({
    ...change,
    stable: { ...change.stable, sequence: (change.stable.sequence + 40) as Sequence },
    prepared: [],
  }),
  (change) => withProof(change, (proof) => ({ ...proof, view: (proof.view + 1) as Term })),
  (change) => withProof(change, (proof) => ({ ...proof, sequence: (proof.sequence + 1) as Sequence })),
  (change) => withProof(change, (proof) => ({ ...proof, prepares: proof.prepares.slice(1) })),
  (change) =>
    withProof(change, (proof) => ({ ...proof, digest: new Uint8Array(proof.digest.length).fill(7) })),
  // A proof for an empty batch at every sequence number of the last view.
  (change, { state, place }) => {
    const view = Math.max(1, change.view - 1) as Term;
    const digest = state.digests.ofBatch(nullBatch);
    const prepared = Array.from({ length: windowOf(state.limits) }, (_, at): PreparedProof => {
      const sequence = (change.stable.sequence + 1 + at) as Sequence;
      const proposed = state.sign("prePrepare", view, sequence, digest);
      const prepares = [{ place, signature: state.sign("prepare", view, sequence, digest) }];
      return { sequence, view, digest, proposed, prepares };
    });
    return { ...change, prepared };
  },
  // Valid proofs of others that may be outdated.
  (change, { collusion, prng }) => {
    const shown = collusion.of("viewChange").flatMap(({ prepared }) => prepared);
    return shown.length === 0 ? change : { ...change, prepared: [prng.pick(shown)] };
  },
];

function withProof(change: ViewChange, alter: (proof: PreparedProof) => PreparedProof): ViewChange {
  return { ...change, prepared: change.prepared.map((proof, at) => (at === 0 ? alter(proof) : proof)) };
}

/** Uses the same forgery each time: some bugs only show when it is repeated. */
export function changeForger(tools: LiarTools): (change: ViewChange) => ViewChange {
  const forge = tools.prng.pick(changeForgeries);
  return (change) => tools.signedChange(forge(change, tools));
}

// ── new views ──

/** Selections of view changes on which a new view may be based. */
const choices: readonly ((
  known: readonly SignedViewChange[],
  own: SignedViewChange,
  tools: LiarTools,
) => SignedViewChange[])[] = [
  // Its own view change under the names of others.
  (known, own) => known.map(({ place }) => ({ place, change: own.change })),
  // Too few view changes, and those with the fewest prepared batches.
  (known, own, { state }) => [own, ...shortest(known, own)].slice(0, state.quorum.weak),
  (known, own, { state }) => [own, ...shortest(known, own)].slice(0, state.quorum.quorum - 1),
  // The view changes of others without their prepared batches.
  (known) => known.map(({ place, change }) => ({ place, change: { ...change, prepared: [] } })),
  // A view change for another view.
  (known, own, { collusion, prng }) => {
    const foreign = collusion.of("viewChange").filter(({ view }) => view !== own.change.view);
    return known.map((each, at) =>
      at === 0 && foreign.length > 0 ? { ...each, change: prng.pick(foreign) } : each,
    );
  },
];

function shortest(known: readonly SignedViewChange[], own: SignedViewChange): readonly SignedViewChange[] {
  return known
    .filter(({ place }) => place !== own.place)
    .toSorted((one, other) => one.change.prepared.length - other.change.prepared.length);
}

/** Creates invalid new views: they don't follow from their view changes, or have too few of them. */
export function newViewForger(tools: LiarTools): (message: NewView) => NewView {
  const { prng, state } = tools;
  const choose = prng.pick(choices);
  const signsWrongDigests = prng.chance(0.1);
  return (message) => {
    if (signsWrongDigests) {
      const proposed = message.proposed.map((_, at) =>
        state.sign("prePrepare", message.view, at + 1, new Uint8Array(digestBytes).fill(9)),
      );
      return tools.signedNewView({ ...message, proposed });
    }
    const known = heardChanges(message, tools);
    return following(message, choose(known, ownEmptyChange(known, tools), tools), tools);
  };
}

/** A second valid new view, based on other view changes, so that members may enter the same view with different plans. */
export function otherNewView(message: NewView, tools: LiarTools): NewView {
  const known = heardChanges(message, tools);
  const own = ownEmptyChange(known, tools);
  const others = tools.prng.shuffled(known.filter(({ place }) => place !== own.place));
  const changes = [own, ...others].slice(0, tools.state.quorum.quorum);
  return following(message, changes, tools);
}

function heardChanges(message: NewView, { state, collusion }: LiarTools): readonly SignedViewChange[] {
  const known = new Map(message.changes.map((each) => [each.place, each]));
  for (const change of collusion.of("viewChange").filter(({ view }) => view === message.view)) {
    const place = state.members.findIndex((_, at) => isSignedChange(state, at, change));
    if (place >= 0) known.set(place, { place, change });
  }
  return [...known.values()];
}

/** Its own view change without prepared batches. */
function ownEmptyChange(known: readonly SignedViewChange[], tools: LiarTools): SignedViewChange {
  const { place } = tools;
  const before = known.find((each) => each.place === place) ?? known[0]!;
  return { place, change: tools.signedChange({ ...before.change, prepared: [] }) };
}

/** A new view that follows from these view changes. */
function following(message: NewView, chosen: readonly SignedViewChange[], tools: LiarTools): NewView {
  const changes = chosen.toSorted((one, other) => one.place - other.place);
  const { stable, digests } = planOf(tools.state, changes);
  const first = stable.sequence + 1;
  const proposed = digests.map((digest, at) =>
    tools.state.sign("prePrepare", message.view, first + at, digest),
  );
  return tools.signedNewView({ ...message, changes, proposed });
}

/** New batches for the sequence numbers that the view takes over, and the numbers next to them. */
export function otherBatches({ view, changes }: NewView, tools: LiarTools): readonly PrePrepare[] {
  const { stable, digests } = planOf(tools.state, changes);
  const batch: Batch = { view, time: tools.wall, setsClock: false, requests: [tools.invented()] };
  return Array.from({ length: digests.length + 2 }, (_, at) => {
    const sequence = Math.max(1, stable.sequence - 1 + at) as Sequence;
    const signature = tools.state.sign("prePrepare", view, sequence, tools.state.digests.ofBatch(batch));
    return { kind: "prePrepare", view, sequence, batch, signature };
  });
}
