/** Writes, acknowledgements and commits: pitfalls 1 to 8. */
const unit = "src/log/cluster/pitfalls.test.ts";
const scenarioTests = "src/simulator/scenarios.test.ts";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const logBugs = [
  {
    pitfall: 1,
    bug: "a rejection leaves before its term is on disk",
    file: "src/log/following.ts",
    text: 'state.sendPromise(to, { kind: "appendRejected"',
    becomes: 'state.send(to, { kind: "appendRejected"',
    test: unit,
    title:
      "pitfall 1: R3, R5: votes, acknowledgements and rejections are sent only once their records are durable",
  },
  {
    pitfall: 1,
    bug: "votes are asked for before the own vote is on disk",
    file: "src/raft/election.ts",
    text: "state.sendPromise(to, {",
    becomes: "state.send(to, {",
    test: unit,
    title: "pitfall 1: R3: a candidate asks for votes only once its own is durable",
  },
  {
    pitfall: 1,
    bug: "a promise waits for the last record but one",
    file: "src/driver/promise-gate.ts",
    text: "this.#needs.peek() <= through",
    becomes: "this.#needs.peek() <= through + 1",
    test: "src/driver/promise-gate.test.ts",
    title: "pitfall 1: D3: in any order of pushes and syncs, promises leave in order and none too early",
  },
  {
    pitfall: 1,
    bug: "a failed write is reported, and the turn goes on",
    file: "src/driver/driver.ts",
    text: `    this.#state = "failed";
    if (wasRunning) this.#stop();`,
    becomes: "",
    test: "src/driver/journal-use.test.ts",
    title: "pitfalls 1 and 24: D14: a failed write ends the driver: nothing is stepped or sent after it",
  },
  {
    pitfall: 1,
    bug: "messages leave although their block could not be written",
    file: "src/driver/driver.ts",
    text: `    if (this.#state !== "running") return false;
`,
    becomes: "",
    unseen: "what leaves before the disk has anything promises nothing",
    test: "src/driver/journal-use.test.ts",
    title:
      "pitfall 1: D14: a turn whose block can't be written ends there: peers hear nothing of it, and nothing is applied",
  },
  {
    pitfall: 1,
    bug: "what is written counts as durable",
    file: "src/journal/journal.ts",
    text: "    active.file.sync((error) => this.#onSynced(runs, withDirectory, error));",
    becomes: "    this.#onSynced(runs, withDirectory, undefined);",
    test: scenarioTests,
    title:
      "pitfalls 1, 2 and 3: all agents lose power at once, again and again, and nothing that was acknowledged is lost",
  },
  {
    pitfall: 2,
    bug: "the own vote counts at once",
    file: "src/log/election.ts",
    text: "const votes = new Map<AgentId, boolean>();",
    becomes: "const votes = new Map<AgentId, boolean>([[state.self, true]]);",
    test: unit,
    title: "pitfall 2: R3: a candidate's own vote counts only once it is durable",
  },
  {
    pitfall: 2,
    bug: "the leader's own entries count at once",
    file: "src/log/state.ts",
    text: "(id === self ? state.pending.durableIndex :",
    becomes: "(id === self ? state.log.last :",
    test: unit,
    title:
      "pitfall 2: R5: a leader's own entry counts only once it is durable; a majority of others is enough without it",
  },
  {
    pitfall: 2,
    bug: "a group of one decides at once",
    file: "src/log/proposals.ts",
    text: `  replicate(state, leading);
  return`,
    becomes: `  replicate(state, leading);
  state.commitIndex = state.log.last;
  return`,
    test: unit,
    title: "pitfall 2: R10: in a group of one, too, nothing is committed before it is durable",
  },
  {
    pitfall: 3,
    bug: "the term of an append is not written down",
    file: "src/log/transitions.ts",
    text: "  persistTerm(state, term, votedFor);",
    becomes: `  state.term = term;
  state.votedFor = votedFor;`,
    test: unit,
    title: "pitfall 3: R4: the record of a term comes before its entries, at leader and follower",
  },
  {
    pitfall: 4,
    bug: "entries of any term are decided by counting",
    file: "src/log/replication.ts",
    text: `if (index <= state.commitIndex || index < leading.firstIndex) return;
  assert(state.log.termAt(index) === state.term, "R7: counting commits only entries of the own term");`,
    becomes: "if (index <= state.commitIndex) return;",
    test: unit,
    title: "pitfall 4: R7: figure 8 of the paper: entries of an earlier term are not committed by counting",
  },
  {
    pitfall: 5,
    bug: "a follower commits as far as its own log reaches",
    file: "src/log/following.ts",
    text: "state.commitThrough(message.commit < last ? message.commit : last);",
    becomes: "state.commitThrough(message.commit < state.log.last ? message.commit : state.log.last);",
    test: unit,
    title:
      "pitfall 5: R8: a follower applies a new leader's commit index only to entries that this leader has verified",
  },
  {
    pitfall: 5,
    bug: "a heartbeat carries all that is decided",
    file: "src/log/reads.ts",
    text: "const commit = peer.matched < state.commitIndex ? peer.matched : state.commitIndex;",
    becomes: "const commit = state.commitIndex;",
    test: unit,
    title: "pitfall 5: R8: a heartbeat's commit index is at most what its receiver has acknowledged",
  },
  {
    pitfall: 6,
    bug: "every append replaces what follows it",
    file: "src/log/log.ts",
    text: "index < this.#start || this.termAt(index as LogIndex) === entryTerm(run.bytes, offset);",
    becomes: "index < this.#start;",
    test: unit,
    title: "pitfall 6: R9: a late append does not delete matching later entries",
  },
  {
    pitfall: 7,
    bug: "a completion counts by index",
    file: "src/log/records.ts",
    text: "  state.pending.truncate(last);",
    becomes: "",
    test: unit,
    title: "pitfall 7: R6: a completed write of replaced entries does not make the new ones durable",
  },
  {
    pitfall: 7,
    bug: "acknowledgements count whatever their term",
    file: "src/log/replicated-log.ts",
    text: 'if (message.term !== state.term || state.role.kind !== "leader") return;',
    becomes: 'if (state.role.kind !== "leader") return;',
    test: unit,
    title: "pitfall 7: R5: an acknowledgement of an earlier term is ignored",
  },
  {
    pitfall: 7,
    bug: "what is written counts as durable",
    file: "src/journal/journal.ts",
    text: "    active.file.sync((error) => this.#onSynced(runs, withDirectory, error));",
    becomes: "    this.#onSynced(runs, withDirectory, undefined);",
    test: "src/journal/journal.test.ts",
    title:
      "pitfalls 1 and 7: J1: reports nothing before the sync has returned, then each group once with its last record",
  },
  {
    pitfall: 8,
    bug: "one voter too few commits",
    file: "src/core/quorum.ts",
    text: "return descending[needed - 1] as LogIndex;",
    becomes: "return descending[Math.max(0, needed - 2)] as LogIndex;",
    test: "src/core/quorum.test.ts",
    title: "pitfall 8: commits the same index as brute force, also if some indices are unknown",
  },
  {
    pitfall: 8,
    bug: "a vote that is out counts as a yes",
    file: "src/core/quorum.ts",
    text: '  if (yes >= needed) return "won";',
    becomes: '  if (yes + open >= needed && yes > 0) return "won";',
    test: "src/core/quorum.test.ts",
    title: "pitfall 8: decides a vote as soon as the missing votes can't change it, and no sooner",
  },
  {
    pitfall: 8,
    bug: "of two sets the incoming one suffices",
    file: "src/core/quorum.ts",
    text: "return incoming < before ? incoming : before;",
    becomes: "return incoming;",
    test: "src/core/quorum.test.ts",
    title: "pitfall 8: commit only what both sets commit",
  },
];
