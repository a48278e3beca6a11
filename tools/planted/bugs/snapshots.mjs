/** Transfers of snapshots: pitfalls 15 and 16. */
const test = "src/log/cluster/snapshots.test.ts";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const snapshotBugs = [
  {
    pitfall: 15,
    bug: "the configuration that a snapshot brings is ignored",
    file: "src/log/records.ts",
    text: "  configurations.startAt(index, record.members);",
    becomes: "  if (index === 0) configurations.startAt(index, record.members);",
    test,
    title: "pitfall 15: R23: its members are in force from then on, and after a restart",
  },
  {
    pitfall: 16,
    bug: "a snapshot is installed whatever is there",
    file: "src/log/snapshots.ts",
    text: `  if (ownTerm === anchor.term) {
    // The log has the entry by now. Entries in a snapshot are committed.
    state.commitThrough(index);
    // One of them may remove this agent, or replace a member whose vote it has counted (R102).
    if (state.role.kind !== "follower") becomeFollower(state, undefined);
  } else if (index > state.commitIndex) {`,
    becomes: "  if (index > state.base.index) {",
    test,
    title: "pitfall 16: R32: one that the log already covers is acknowledged but not installed",
  },
  {
    pitfall: 16,
    bug: "a snapshot is received again while it is hashed",
    file: "src/driver/snapshot-receiver.ts",
    text: "    if (this.#snapshots.isHashing) return;",
    becomes: "",
    unseen: "only groups of PBFT hash snapshots, and their simulated members have no driver",
    test: "src/driver/transfers.test.ts",
    title: "pitfall 16: D36: keeps a snapshot that it is hashing, although another member offers it, too",
  },
  {
    pitfall: 16,
    bug: "a snapshot that contradicts what is decided is acknowledged",
    file: "src/log/snapshots.ts",
    text: `    stopOnEntryConflict(state, from, index, { term: anchor.term });
    return;`,
    becomes: "",
    unseen: "no snapshot contradicts anything unless another bug made it",
    test,
    title:
      "pitfall 16: R32: one that contradicts committed entries stops the member and changes nothing else",
  },
  {
    pitfall: 16,
    bug: "entries behind a snapshot stay, whatever they follow",
    file: "src/log/records.ts",
    text: "} else if (index > log.start && log.termAt(index) !== term) {",
    becomes: "} else if (index > log.start && log.termAt(index) === undefined) {",
    test,
    title:
      "pitfall 16: R32, R6: entries that contradict it are removed with all after them, and their late writes do not count",
  },
  {
    pitfall: 16,
    bug: "the state is replaced before the snapshot's record is durable",
    file: "src/log/snapshots.ts",
    text: "const isNew = state.durableBase < state.base.index && state.baseRecord <= state.pending.durableRecord;",
    becomes: "const isNew = state.durableBase < state.base.index;",
    test,
    title: "pitfall 16: R33: before the first is durable: the state is replaced only by the second",
  },
  {
    pitfall: 16,
    bug: "a second snapshot does not interrupt the first",
    file: "src/log/snapshots.ts",
    text: "if (state.delivery.isPaused) {",
    becomes: "if (state.delivery.isPaused && !state.delivery.isRestoring) {",
    test,
    title: "pitfall 16: R33: while the first replaces the state: the second replaces it instead",
  },
  {
    mechanism: "pbft",
    pitfall: 16,
    bug: "any member may interrupt the transfer of a snapshot",
    file: "src/driver/snapshot-receiver.ts",
    text: "group.options.hashSnapshot && new SenderTurns()",
    becomes: "undefined",
    test: "src/driver/sender-turns.test.ts",
    title: "D60: a snapshot arrives although liars stall its transfer",
    unseen: "simulated liars send no messages of transfers",
  },
  {
    pitfall: 16,
    bug: "a snapshot has its name before its bytes are on the disk",
    file: "src/journal/draft.ts",
    text: "this.#await((done) => this.#file.sync(done), then);",
    becomes: "this.#await((done) => this.#drafts.schedule(() => done()), then);",
    test: "src/journal/snapshots.test.ts",
    title: "J22: has no final name and is not reported before all of it is durable",
  },
  {
    pitfall: 16,
    bug: "the snapshot before goes before the disk knows of the next",
    file: "src/driver/snapshots.ts",
    text: "new Set([this.#base, offered, ...this.#previousBases.map(({ index }) => index)]);",
    becomes: "new Set([this.#base, offered]);",
    test: "src/driver/snapshots.test.ts",
    title: "D31: are that of the base, and the previous one until the records of the new one are durable",
  },
  {
    pitfall: 16,
    bug: "a snapshot on its way here is removed when another one is done",
    file: "src/driver/snapshots.ts",
    text: "[this.#taking?.index, this.receiving.index, ",
    becomes: "[this.#taking?.index, ",
    test: "src/driver/transfers.test.ts",
    title: "D31: keeps what it has received while it takes a snapshot of its own",
  },
  {
    pitfall: 16,
    bug: "a snapshot that could not be sent is offered for ever",
    file: "src/log/replication.ts",
    text: '  if (outcome === "failed") {\n    peer.transfer = undefined;\n    return;\n  }',
    becomes: '  if (outcome === "failed") return;',
    test: "src/log/cluster/transfers.test.ts",
    title: "after a failure the leader sends the newest snapshot, but not at once",
  },
  {
    pitfall: 16,
    bug: "a snapshot that could not be taken is the last one",
    file: "src/driver/snapshots.ts",
    text: "    this.#taking = undefined;\n    this.#group.host.snapshotWriteSlots.release(this);\n",
    becomes:
      '    this.#taking = undefined;\n    if (result.kind === "stored") this.#group.host.snapshotWriteSlots.release(this);\n',
    test: "src/driver/snapshots.test.ts",
    title: "D30: is reported once, has no other effect, and is tried again later",
  },
  {
    pitfall: 16,
    bug: "a group takes a snapshot before its first wake",
    file: "src/driver/snapshots.ts",
    text: "    host.activate(this.#group);\n",
    becomes: "",
    unseen: "it takes more than eight groups",
    test: "src/driver/sleeping.test.ts",
    title: "D53: start if they take a snapshot, since a core writes no record before its first wake",
  },
];
