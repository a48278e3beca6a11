/** Bugs that simulated groups with liars find, with the tests of a single member that find them too. */
import { pbftBugs } from "./pbft.mjs";

/** Bugs that a single member shows best. @type {readonly import("../bugs.mjs").Mutant[]} */
const more = [
  {
    pitfall: 40,
    bug: "a member votes for a checkpoint before its batch is on disk",
    file: "src/pbft/records.ts",
    text: "    flushDeferred(state);\n  } else if (",
    becomes: "  }\n  if (",
  },
  {
    pitfall: 39,
    bug: "a restart has forgotten batches without entries",
    file: "src/pbft/records.ts",
    text: "  state.executed = sequence;\n  state.position = { index, term: stamp.term, time: stamp.time };",
    becomes:
      "  if (state.woken || run !== undefined) state.executed = sequence;\n  state.position = { index, term: stamp.term, time: stamp.time };",
  },
  {
    pitfall: 43,
    bug: "a member waits for requests that were executed already",
    file: "src/pbft/proposals.ts",
    text: "numbers[proposer]?.has(number) !== false) return;",
    becomes: "numbers[proposer] === undefined) return;",
  },
  {
    pitfall: 46,
    bug: "a member that waits for a view does not tell members in other views",
    file: "src/pbft/catch-up.ts",
    text: '  if (!isActive && change !== undefined) state.sendOnceDurable(to, change, "stream");\n',
    becomes: "",
  },
  {
    pitfall: 46,
    bug: "the new-view message is not repeated for members that missed it",
    file: "src/pbft/catch-up.ts",
    text: "  if (maySay && newView.view >= status.view) state.sendOnceDurable(",
    becomes: "  if (maySay && newView.view < status.view) state.sendOnceDurable(",
  },
  {
    pitfall: 48,
    bug: "a batch that is shown again is executed again",
    file: "src/pbft/catch-up.ts",
    text: "    if (decision.sequence !== state.executed + 1) continue;\n",
    becomes: "",
  },
  {
    pitfall: 49,
    bug: "the offer of a snapshot is not checked",
    file: "src/pbft/snapshots.ts",
    text: "if (checkpoint.sequence <= state.executed || !isProvenSnapshot(state, proof)) return;",
    becomes: "if (checkpoint.sequence <= state.executed) return;",
  },
  {
    pitfall: 50,
    bug: "a member does not notice that its state is another one",
    file: "src/pbft/checkpoints.ts",
    text: "own?.digest !== undefined && !equalBytes(own.digest, digest)) {",
    becomes: "own === undefined && !equalBytes(digest, digest)) {",
    unseen: "an alarm about other bugs",
  },
  {
    pitfall: 51,
    bug: "a snapshot replaces a state that has come further meanwhile",
    file: "src/pbft/snapshots.ts",
    text: "if (content === undefined || content.sequence <= state.executed || content.index !== index)",
    becomes: "if (content === undefined || content.index !== index)",
  },
  {
    pitfall: 54,
    bug: "what a quorum has accepted is executed",
    file: "src/pbft/agreement.ts",
    text: "slot.votes.commit.agreed(state.quorum.quorum)",
    becomes: "slot.votes.prepare.agreed(state.quorum.quorum - 1)",
  },
  {
    pitfall: 37,
    bug: "a batch of a later view replaces the earlier one",
    file: "src/pbft/slots.ts",
    text: "this.#everAccepted.push(accepted)",
    becomes: "this.#everAccepted[0] = accepted",
    unseen: "no simulated liar keeps a proof back for several views",
  },
  {
    pitfall: 46,
    bug: "a member that left the view counts as content with it",
    file: "src/pbft/view-change.ts",
    text: "hasLeft(place) ||",
    becomes: "",
    unseen: "the next request of another member ends the wait",
  },
  {
    pitfall: 29,
    bug: "only entries count towards a snapshot, and reads have none",
    file: "src/pbft/records.ts",
    text: "(limits.checkpointSequences * snapshotCheckpointsMax) === 0",
    becomes: "1 === 1",
    unseen: "no run has a thousand checkpoints",
  },
  {
    pitfall: 51,
    bug: "a member can't adopt a stable checkpoint before its snapshot",
    file: "src/pbft/checkpoints.ts",
    text: "content.sequence >= sequence && delivery",
    becomes: "content.sequence === sequence && delivery",
    unseen: "another member must stay away from exactly that checkpoint on",
  },
].map((bug) => ({ ...bug, mechanism: /** @type {const} */ ("pbft") }));

/** By file of `src/pbft`: the bug, and the title of the test. @type {Readonly<Record<string, readonly (readonly [bug: string, title: string])[]>>} */
const seen = {
  agreement: [
    [
      "commits for another batch count as well",
      "pitfall 33: B11: only for its batch, not for another one with the same number",
    ],
    [
      "a primary may put anything into a batch",
      "pitfall 52: no request that its proposer did not sign, as a backup or as the primary",
    ],
  ],
  attacks: [
    [
      "a member can't adopt a stable checkpoint before its snapshot",
      "B15: a member that restarts from a snapshot beyond its window adopts an earlier stable checkpoint",
    ],
    [
      "a batch of a later view replaces the earlier one",
      "B15: a member still has a batch that a later view replaced, also after a restart",
    ],
    [
      "a member that left the view counts as content with it",
      "B15: a member that left the view counts as complaining",
    ],
    [
      "only entries count towards a snapshot, and reads have none",
      "reads alone bring snapshots and compaction, and leave the signed count of bytes as it is",
    ],
  ],
  checkpoints: [
    [
      "a member votes for a checkpoint before its batch is on disk",
      "B20: gets a member's vote only once a crash can't take its batch from that member",
    ],
    [
      "after a restart a member says no more of the checkpoint that its state is of",
      "B8: makes its member repeat its checkpoint vote after a restart, because others may need it",
    ],
    [
      "the journal lets go of records while those that replace them are not on disk",
      "releases old records only once their replacements are on disk",
    ],
    [
      "a snapshot does not say which requests were executed",
      "pitfall 41: B14: contains the executed requests, so that none is executed again",
    ],
    [
      "of a snapshot only the quick digest is compared",
      "pitfall 49: B17: is not installed if its bytes differ, even with the same state digest",
    ],
    [
      "the offer of a snapshot is not checked",
      "pitfall 49: B17: of a peer is accepted only with a quorum for the state and f + 1 signatures for the bytes",
    ],
    [
      "a member does not notice that its state is another one",
      "pitfall 50: a member whose state differs from the quorum's reports it",
    ],
    [
      "a snapshot replaces a state that has come further meanwhile",
      "pitfall 51: is ignored if the member has passed it by then",
    ],
  ],
  "new-views": [
    [
      "of two batches for a number a new view takes the older one",
      "B6: for each number, the batch that was prepared in the highest view",
    ],
    [
      "a new view goes on behind the first checkpoint that it finds",
      "pitfall 34: only numbers after the highest checkpoint, even if some members show an older one",
    ],
    [
      "the checkpoint in a view change is not checked",
      "pitfall 34: after a checkpoint without a quorum of signatures",
    ],
    ["one view change counts as often as it is shown", "pitfall 35: with two view changes of one member"],
    ["a new view may begin with less than a quorum", "pitfall 35: with fewer view changes than a quorum"],
    ["the prepared batches in a view change are not checked", "pitfall 35: if a batch has too few prepares"],
    [
      "a new view forgets the last number that was prepared",
      "pitfall 36: null batches in gaps, up to the last prepared number",
    ],
    [
      "a missing batch is never asked for",
      "pitfall 37: asks for a batch that it never saw, and accepts the others meanwhile",
    ],
    [
      "what waited under the last primary is not handed to the next one",
      "pitfall 38: resubmits a request that had a number in the old view but was prepared nowhere",
    ],
    [
      "what waited under the last primary is not handed to the next one",
      "pitfall 38: orders waiting requests as the new primary, from the first free number",
    ],
  ],
  quorums: [
    [
      "two quorums have only liars in common, where there are more members than 3f + 1",
      "pitfall 32: B10: shares a correct member with every other one, and needs no faulty member: in groups of 1 to 100",
    ],
    [
      "two quorums have only liars in common, where there are more members than 3f + 1",
      "pitfall 32: B1: has at most one of them decided, however it splits 6 members",
    ],
  ],
  requests: [
    [
      "a request in two batches is executed twice",
      "pitfall 41: B14: even if it was executed before the last restart",
    ],
    [
      "a request that is twice in a batch is executed twice",
      "pitfall 41: B14: even if a primary puts it into two batches, or twice into one",
    ],
    [
      "a newer request of a member has the older ones dropped",
      "pitfall 42: B14: in any order in which a primary takes the requests of one member",
    ],
    [
      "a batch that is shown again is executed again",
      "pitfall 48: B16: even if a peer sends its decision again and a new view re-proposes it",
    ],
    [
      "a read is answered as soon as it is ordered",
      "pitfall 53: a read waits until it is ordered and everything before it is applied",
    ],
    [
      "a read joins the request in flight, which is older",
      "pitfall 53: reads behind a request that takes long are refused, and never use that request",
    ],
    [
      "what a quorum has accepted is executed",
      "pitfall 54: nothing is applied before a quorum has committed it, even if all members accepted it",
    ],
  ],
  restarts: [
    [
      "after a restart, a member does not repeat its messages",
      "votes are resent in the same bytes to a member that lacks them",
    ],
    [
      "a member's own word counts before it is on disk",
      "a group of one decides the batches that it had accepted",
    ],
    [
      "a restart has forgotten batches without entries",
      "pitfall 39: a batch without requests is remembered, so that the next one gets the next number",
    ],
    [
      "promises leave before they are on disk",
      "pitfall 40: B4: a commit waits until its prepared record is on disk, so that a later view re-proposes the batch even after a crash",
    ],
  ],
  "view-change": [
    ["one member alone has the others change the view", "B12: complains, but keeps voting in its view"],
    [
      "a member waits for requests that were executed already",
      "pitfall 43: does not wait for a request that was executed before it arrived",
    ],
    [
      "the view change timeout never grows",
      "pitfall 44: the timeout doubles with every view that executes nothing, up to a limit",
    ],
    [
      "one member alone takes the others to a far view",
      "pitfall 45: stays while all of their senders may be faulty, however far or many the views are",
    ],
    [
      "a member that waits for a view does not tell members in other views",
      "pitfall 46: a member resends its view change to members in other views, so that they meet",
    ],
    [
      "the new-view message is not repeated for members that missed it",
      "pitfall 46: a member that is already in the view sends its new-view message",
    ],
    [
      "a member that left a view ignores decisions of a later one",
      "pitfall 47: a decision of a later view makes the member ask for that view, and the new-view message takes it there",
    ],
  ],
};

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const seenByMembers = Object.entries(seen).flatMap(([file, tests]) =>
  tests.map(([name, title]) => {
    const bug = [...pbftBugs, ...more].find((one) => one.bug === name);
    if (bug === undefined) throw new Error(`There is no bug called "${name}".`);
    return { ...bug, test: `src/pbft/${file}.test.ts`, title };
  }),
);
