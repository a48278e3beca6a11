/** Bugs in PBFT. Simulated groups with liars find them: `npm run sim -- --mechanism pbft`. */

/**
 * @param {number} pitfall @param {string} bug @param {string} file Of `src/pbft`, or a path. @param {string} text @param {string} becomes
 * @param {string} [unseen]
 * @returns {import("../bugs.mjs").Mutant}
 */
const mutant = (pitfall, bug, file, text, becomes, unseen) => ({
  mechanism: "pbft",
  pitfall,
  bug,
  file: file.includes("/") ? file : `src/pbft/${file}`,
  text,
  becomes,
  ...(unseen !== undefined && { unseen }),
});

/** @type {readonly import("../bugs.mjs").Mutant[]} */
const quorums = [
  mutant(
    32,
    "two quorums have only liars in common, where there are more members than 3f + 1",
    "src/core/quorum.ts",
    "quorum: Math.ceil((count + faulty + 1) / 2), weak",
    "quorum: 2 * faulty + 1, weak",
  ),
  mutant(
    33,
    "commits for another batch count as well",
    "votes.ts",
    "if (vote?.view === view && equalBytes(vote.digest, digest)) same.push(place);",
    "if (vote?.view === view) same.push(place);",
  ),
  mutant(
    33,
    "votes of any view count together",
    "votes.ts",
    "if (vote?.view === view && equalBytes(vote.digest, digest)) same.push(place);",
    "if (vote !== undefined && equalBytes(vote.digest, digest)) same.push(place);",
  ),
  mutant(
    33,
    "one commit too few decides",
    "agreement.ts",
    "slot.votes.commit.agreed(state.quorum.quorum)",
    "slot.votes.commit.agreed(state.quorum.quorum - 1)",
  ),
  mutant(
    33,
    "one prepare too few is enough",
    "agreement.ts",
    "slot.votes.prepare.proofOf(view, digest, quorum.quorum - 1)",
    "slot.votes.prepare.proofOf(view, digest, quorum.quorum - 2)",
  ),
  mutant(
    33,
    "a primary's prepare counts besides its pre-prepare",
    "agreement.ts",
    "if (!state.isInWindow(sequence) || primaryOf(state, view) === from) return;",
    "if (!state.isInWindow(sequence)) return;",
  ),
  mutant(
    52,
    "no signature under a vote is checked",
    "votes.ts",
    "vote.isChecked ||= this.#check(place, vote);",
    "vote.isChecked = true;",
  ),
];

/** @type {readonly import("../bugs.mjs").Mutant[]} */
const newViews = [
  mutant(
    34,
    "a new view goes on behind the first checkpoint that it finds",
    "view-plan.ts",
    "if (change.stable.sequence > stable.sequence) stable = change.stable;",
    "stable = first!.stable;",
  ),
  mutant(
    34,
    "the checkpoint in a view change is not checked",
    "view-plan.ts",
    "if (!isStableProof(state, stable)) return false;",
    "",
  ),
  mutant(
    35,
    "one view change counts as often as it is shown",
    "view-plan.ts",
    "if (places.size !== changes.length || places.size < state.quorum.quorum) return undefined;",
    "if (changes.length < state.quorum.quorum) return undefined;",
    "the codec reads no message in which a place stands twice",
  ),
  mutant(
    35,
    "a new view may begin with less than a quorum",
    "view-plan.ts",
    "places.size < state.quorum.quorum) return undefined;",
    "places.size < state.quorum.weak) return undefined;",
  ),
  mutant(
    35,
    "the prepared batches in a view change are not checked",
    "view-plan.ts",
    "if (!isPreparedProof(state, proof)) return false;",
    "",
  ),
  mutant(
    35,
    "members enter a view whatever its primary takes over",
    "view-plan.ts",
    "return isProposed ? plan : undefined;",
    "return plan;",
    "what they go by is what they work out themselves, and what the primary has signed for it is shown only to prove more",
  ),
  mutant(
    36,
    "of two batches for a number a new view takes the older one",
    "view-plan.ts",
    "if (before === undefined || proof.view > before.view) newest.set(proof.sequence, proof);",
    "if (before === undefined || proof.view < before.view) newest.set(proof.sequence, proof);",
  ),
  mutant(
    36,
    "a new view forgets the last number that was prepared",
    "view-plan.ts",
    "for (let sequence = stable.sequence + 1; sequence <= last; sequence++) {",
    "for (let sequence = stable.sequence + 1; sequence < last; sequence++) {",
  ),
  mutant(
    36,
    "in a new view each member accepts whatever comes first",
    "ordering.ts",
    "if (planned !== undefined) {\n    if (equal",
    "if (planned !== undefined && equalBytes(planned.digest, digest)) {\n    if (equal",
    "members that know the batch accept it as they enter the view, and the others are fewer than a quorum",
  ),
  mutant(
    36,
    "numbers behind which a view began are open in it",
    "ordering.ts",
    "if (sequence <= state.plannedFrom) return true;",
    "",
    "enough members have executed them, and accept nothing else for them either",
  ),
  mutant(
    37,
    "a missing batch is never asked for",
    "ordering.ts",
    "    else state.askForBatch(sequence, digest);\n",
    "",
  ),
  mutant(
    38,
    "what waited under the last primary is not handed to the next one",
    "view-change.ts",
    "  takeOver(state);\n  resubmitRequests(state);",
    "  takeOver(state);",
  ),
  mutant(
    40,
    "a view change forgets what was prepared in earlier views",
    "view-change.ts",
    ".filter((slot) => slot.prepared !== undefined)",
    ".filter((slot) => slot.prepared?.proof.view === state.view)",
  ),
];

/** @type {readonly import("../bugs.mjs").Mutant[]} */
const promises = [
  mutant(
    40,
    "promises leave before they are on disk",
    "state.ts",
    "out.sendsOnceDurable.push(",
    "out.sends.push(",
  ),
  mutant(
    40,
    "a member's own word counts before it is on disk",
    "agreement.ts",
    "  state.onceDurable(record, () => {",
    "  state.onceDurable(0 as RecordNumber, () => {",
  ),
  mutant(
    40,
    "after a restart, a member does not repeat its messages",
    "view-change.ts",
    "    restoreOwnVotes(state, slot);\n",
    "",
  ),
  mutant(
    40,
    "a restart begins with the first request number again",
    "pbft.ts",
    "state.nextNumber = state.currentView.numbersThrough + 1;",
    "state.nextNumber = 1;",
  ),
  mutant(
    40,
    "request numbers are used before they are set aside on disk",
    "proposals.ts",
    "return number <= state.numbersDurable;",
    "return number > 0;",
  ),
  mutant(
    40,
    "the journal lets go of records while those that replace them are not on disk",
    "records.ts",
    "state.onceDurable((state.nextRecord - 1) as RecordNumber, () => {",
    "state.onceDurable(0 as RecordNumber, () => {",
  ),
];

/** @type {readonly import("../bugs.mjs").Mutant[]} */
const requests = [
  mutant(
    41,
    "a request in two batches is executed twice",
    "batches.ts",
    "if (isOld || numbers[proposer]!.has(number) || seen.has(name)) repeated.push(position);",
    "if (isOld || seen.has(name)) repeated.push(position);",
  ),
  mutant(
    41,
    "a request that is twice in a batch is executed twice",
    "batches.ts",
    "if (isOld || numbers[proposer]!.has(number) || seen.has(name)) repeated.push(position);",
    "if (isOld || numbers[proposer]!.has(number)) repeated.push(position);",
  ),
  mutant(
    42,
    "a newer request of a member has the older ones dropped",
    "request-numbers.ts",
    "if (number > this.#highest) return false;\n",
    "if (number > this.#highest) return false;\n    if (number < this.#highest) return true;\n",
  ),
  mutant(
    43,
    "requests that were executed meanwhile keep waiting",
    "execution.ts",
    "for (const request of batch.requests) state.requests.executed(request);",
    "if (state.isActive) for (const request of batch.requests) state.requests.executed(request);",
  ),
  mutant(
    52,
    "a primary may put anything into a batch",
    "ordering.ts",
    ": isAuthentic(state, request),",
    ": true,",
  ),
  mutant(
    52,
    "logged time is whatever the primary says",
    "ordering.ts",
    "return time >= wall - clockDifference && time <= Math.max(wall + clockDifference, newestTime);",
    "return time >= 0;",
  ),
  mutant(
    42,
    "a request that the primary ignores is not sent to the others",
    "proposals.ts",
    "if (forwardDue(state) > state.now.monotonic) return;",
    "if (forwardDue(state) <= state.now.monotonic) state.forwardedAt = state.now.monotonic;\n  return;",
  ),
];

/** @type {readonly import("../bugs.mjs").Mutant[]} */
const views = [
  mutant(
    45,
    "one member alone has the others change the view",
    "view-change.ts",
    "if (others.length + 1 >= quorum.weak) startViewChange(",
    "if (others.length + 1 >= 1) startViewChange(",
  ),
  mutant(
    45,
    "one member alone takes the others to a far view",
    "view-change.ts",
    "if (later.length < state.quorum.weak) return;",
    "if (later.length < 1) return;",
  ),
  mutant(
    46,
    "a member joins the highest view that any other asks for",
    "view-change.ts",
    "startViewChange(state, Math.min(...views) as Term);",
    "startViewChange(state, Math.max(...views) as Term);",
  ),
  mutant(
    46,
    "a view that does not begin is never given up",
    "view-change.ts",
    "if (state.newViewDue === never)\n    state.newViewDue = (state.now.monotonic + viewChangeTimeout(state)) as Micros;",
    "",
  ),
  mutant(
    47,
    "a member that left a view ignores decisions of a later one",
    "catch-up.ts",
    "    if (decision.view > state.view) startViewChange(state, decision.view);\n",
    "",
  ),
  mutant(
    44,
    "the view change timeout never grows",
    "view-change.ts",
    "return (baseViewChangeTimeout * 2 ** Math.min(failedViews, limits.patienceDoublingsMax)) as Micros;",
    "return (baseViewChangeTimeout + 0 * failedViews) as Micros;",
  ),
];

/** @type {readonly import("../bugs.mjs").Mutant[]} */
const catchingUp = [
  mutant(
    49,
    "decisions are believed without a proof",
    "catch-up.ts",
    "    if (!isProven(state, decision)) return;\n",
    "",
  ),
  mutant(
    49,
    "of a snapshot only the quick digest is compared",
    "snapshots.ts",
    "if (!equalBytes(name.hash, proof.digest)) return;",
    "",
  ),
  mutant(
    49,
    "a checkpoint is stable once one more than may lie say so",
    "checkpoints.ts",
    "?.agreed(state.quorum.quorum);",
    "?.agreed(state.quorum.weak);",
  ),
  mutant(
    49,
    "the window moves on to where others are",
    "checkpoints.ts",
    "  if (own?.digest === undefined && !isInBase(state, proof.sequence)) return;\n",
    "",
  ),
  mutant(
    48,
    "after a restart a member says no more of the checkpoint that its state is of",
    "pbft.ts",
    "    resumeCheckpoint(state);\n",
    "",
  ),
  mutant(
    53,
    "a read is answered as soon as it is ordered",
    "reads.ts",
    "{ ticket: ordered.ticket, index: position.index }",
    "{ ticket: ordered.ticket, index: 0 as typeof position.index }",
  ),
  mutant(
    53,
    "a read joins the request in flight, which is older",
    "reads.ts",
    "  const ticket = (state.gatheringReads ??=",
    "  if (state.orderingReads !== undefined) return state.orderingReads.ticket;\n  const ticket = (state.gatheringReads ??=",
  ),
  mutant(
    41,
    "a snapshot does not say which requests were executed",
    "records.ts",
    "  state.numbers = executed.map((numbers) => RequestNumbers.decode(numbers));\n",
    "  if (state.woken) state.numbers = executed.map(() => new RequestNumbers());\n",
  ),
];

/** @type {readonly import("../bugs.mjs").Mutant[]} */
export const pbftBugs = [...quorums, ...newViews, ...promises, ...requests, ...views, ...catchingUp];
