/**
 * Goal: whatever its peers send, a member does not fail, never contradicts itself, and keeps everything that it
 * applied. Method: one real member; all its peers are faulty and send random signed messages, also across its crashes.
 */
import { ok } from "node:assert/strict";
import * as fc from "fast-check";
import { test } from "vitest";
import type { Sequence, Term } from "../core/index.ts";
import { nullBatch } from "./batches.ts";
import type { Batch, ReplicaIndex } from "./messages.ts";
import { TestMember, type AnyMessage } from "./test-member.ts";
import { promisesOf } from "./test-promises.ts";
import { status } from "./test-messages.ts";

/** Few values, so that messages often match. */
const step = fc.record({
  what: fc.nat(),
  from: fc.constantFrom(0, 2, 3),
  view: fc.integer({ min: 1, max: 4 }) as fc.Arbitrary<Term>,
  sequence: fc.integer({ min: 0, max: 13 }) as fc.Arbitrary<Sequence>,
  before: fc.constantFrom(0, 0, 4, 8),
  text: fc.constantFrom("a", "b", "c"),
});
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

const liars: readonly ReplicaIndex[] = [0, 2, 3];

/** What the faulty peer of a step sends about its batch. */
const lies: readonly ((member: TestMember, batch: Batch, step: Step) => AnyMessage)[] = [
  ({ messages }, batch, { sequence, view }) => messages.prePrepare(sequence, batch, view),
  ({ messages }, batch, { sequence, view, from }) => messages.prepare(from, sequence, batch, view),
  ({ messages }, batch, { sequence, view, from }) => messages.commit(from, sequence, batch, view),
  ({ messages, core }, batch, { view }) => ({
    kind: "decisions",
    decisions: [messages.decision(core.executed + 1, batch, liars, view)],
  }),
  ({ messages }, batch, { sequence, from }) =>
    messages.checkpoint(from, sequence, messages.digests.ofBatch(batch)),
  ({ messages }, batch, { sequence, from }) =>
    messages.snapshot(from, sequence, messages.digests.ofBatch(batch)),
  ({ messages }, batch, { before }) => ({
    kind: "checkpointNews",
    proof: messages.checkpointProof(before, messages.digests.ofBatch(batch), before === 0 ? [] : liars),
  }),
  (member, batch, one) => viewChange(member, one.from, batch, one),
  (member, batch, one) => {
    const { messages } = member;
    const { view, before, sequence } = one;
    const changes = liars.map((place) => ({ place, change: viewChange(member, place, batch, one) }));
    const gap = Math.max(0, sequence - before - 1);
    const batches = sequence > before ? [...Array.from({ length: gap }, () => nullBatch), batch] : [];
    return messages.newView(view + 1, changes, batches, before);
  },
  (_, __, { view, sequence, before }) =>
    status({ view, executed: sequence, complains: before > 0, isActive: before < 8, asks: true }),
  (_, __, { sequence }) => ({ kind: "decisionsRequest", after: sequence }),
  (_, { requests }) => ({ kind: "request", request: requests[0]! }),
];

/** A view change with the batch prepared in the previous view. */
function viewChange(
  { messages }: TestMember,
  place: ReplicaIndex,
  batch: Batch,
  one: Step,
): ReturnType<typeof messages.viewChange> {
  const { view, sequence, before } = one;
  const voters = messages.places.filter((voter) => voter !== messages.primaryOf(view)).slice(0, 2);
  const prepared = sequence > before ? [messages.prepared(sequence, batch, voters, view)] : [];
  const stable = messages.checkpointProof(before, new Uint8Array(32), before === 0 ? [] : liars);
  return messages.viewChange(place, view + 1, prepared, stable);
}

/** Events other than messages. */
const events: readonly ((member: TestMember, step: Step) => unknown)[] = [
  (member) => member.restart().settle(),
  (member, { sequence }) => member.advance(20 * sequence),
  (member, { text }) => member.propose(text),
  (member) => member.core.snapshotDue && member.takeSnapshot(),
];

test("B2, B3: never contradicts itself, and never fails", async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 150 }), (steps) => {
      const member = TestMember.woken();
      const batches = new Map(["a", "b", "c"].map((text) => [text, member.batch(text).requests]));
      const promises = new Map<string, string>();
      for (const one of steps) {
        const at = one.what % (lies.length + events.length);
        const batch = { ...member.batch(batches.get(one.text)!), view: one.view };
        const before = member.entries.length;
        if (at < lies.length) member.receive(one.from, lies[at]!(member, batch, one));
        else events[at - lies.length]!(member, one);
        member.settle();
        ok(member.entries.length >= before, "it keeps what it has applied");
        promisesOf(member, promises);
        member.clearSent();
      }
    }),
    { numRuns: 40 },
  );
});
