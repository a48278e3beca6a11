/** A data folder in a database: pitfall 77. */
const inMemory = {
  pitfall: 77,
  test: "test/database.test.ts",
  unseen: "simulated agents have disks",
};
const writer = { ...inMemory, file: "src/database/writer.ts" };
const loader = { ...inMemory, file: "src/database/file-loader.ts", test: "src/database/file-loader.test.ts" };
const standby = { ...inMemory, file: "src/agent/standby.ts", test: "src/agent/standby.test.ts" };
const copied = {
  ...inMemory,
  test: "test/integration/database.test.ts",
  title: "E8: that was copied leads neither clients nor replicas to the original's replica",
};
const machines = { ...inMemory, test: "test/integration/database-machines.test.ts" };
const offline = {
  ...inMemory,
  test: "test/cli/own-states.test.ts",
  unseen: "no simulation recovers with another program",
};
const lease = "E3: stops answering before a standby takes over, also if its machine slept";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const databaseBugs = [
  {
    ...inMemory,
    bug: "a part is deleted though later writes have covered only its middle",
    file: "src/database/stored-files.ts",
    text: "else if (end >= extent.to) extent.to = Math.min(extent.to, at);",
    becomes: "else if (at < extent.to) extent.to = extent.from;",
    title: "E1: are loaded as they were at the last sync, after any writes, renames and removals",
  },
  {
    ...writer,
    bug: "a writer does not compare the head",
    text: "this.engine.commit(expected, transaction)",
    becomes: 'this.engine.commit("any", transaction)',
    title: "pitfall 77: E2: that another has replaced stores nothing, and says so",
  },
  {
    ...writer,
    bug: "a writer counts its lease from the answer",
    text: "this.#holdsUntilMs = holdsUntilMs;",
    becomes: "this.#holdsUntilMs = nodeFaceClock.passedMs() + head.leaseMs;",
    title: lease,
  },
  {
    ...writer,
    bug: "a writer's clock leaves out sleep",
    text: "return nodeFaceClock.passedMs() < this.#holdsUntilMs;",
    becomes: "return performance.now() < this.#holdsUntilMs;",
    title: lease,
  },
  {
    ...writer,
    bug: "another's transaction is taken for the one whose answer was lost",
    text: "this.#attempt(head, {",
    becomes: "this.#attempt({ ...(await this.engine.head()), number: head.number }, {",
    title: "E4: finds out what became of a transaction whose connection broke",
  },
  {
    ...writer,
    bug: "a transaction that can be read is taken for confirmed",
    text: 'return await this.#attempt(head, { head, puts: [], deletes: [] }, "first");',
    becomes: "return (await this.engine.head())?.writer === head.writer;",
    title: "E4: counts a transaction that it only found there once a later commit is confirmed",
  },
  {
    ...inMemory,
    bug: "an older head of the same writer is believed",
    file: "src/database/watch.ts",
    text: " || head.number < known.number",
    becomes: "",
    title: "E5: a database that went back in time is refused, even by a new replica that never saw it",
  },
  {
    ...loader,
    bug: "files that were read early are used though their writer has written since",
    text: " && pass.head.number === head.number",
    becomes: "",
    title: "E7: a takeover reads nothing more only if nothing was written since the prefetch",
  },
  {
    ...loader,
    bug: "a standby keeps the files of an earlier writer",
    text: "one?.writer === other.writer &&",
    becomes: "one !== undefined &&",
    title: "E7: does not mix the files of two writers that used the same number",
  },
  {
    ...loader,
    bug: "a standby keeps parts that the database has lost",
    text: "lastPart - Number(checks)",
    becomes: "lastPart",
    title: "E7: drops parts that the database has lost",
  },
  {
    ...standby,
    bug: "a standby keeps the state that it made from an earlier writer's log",
    text: "this.#head = head;\n    this.#groups = new Map();",
    becomes: "this.#head = head;",
    title:
      "E9: a standby drops its states when another replica takes over, which may have found fewer entries",
  },
  {
    ...standby,
    bug: "a standby never reads a later snapshot than its first",
    text: "snapshot <= (known?.base ?? 0)",
    becomes: "known !== undefined",
    title: "E9: a standby restores the snapshot if its state has another digest",
  },
  {
    ...standby,
    bug: "a standby keeps a state that differs from the snapshot",
    file: "src/agent/warm-group.ts",
    text: " || !equalBytes(mark.digest, digest)",
    becomes: "",
    title: "E9: a standby restores the snapshot if its state has another digest",
  },
  {
    ...standby,
    bug: "a takeover leaves out the entries since the standby's last pass",
    text: "await this.#catchUp([...this.#groups.keys()]);",
    becomes: "",
    title: "E9: a standby takes over with the states of the active replica, however it has followed",
  },
  {
    ...standby,
    bug: "the log before a takeover does not count towards the next snapshot",
    file: "src/driver/group.ts",
    text: "options.appliedBytes ?? 0",
    becomes: "0",
    title: "E9: the entries that a standby has applied count towards the next snapshot",
  },
  {
    ...inMemory,
    bug: "a sole voter goes on from a state with another entry than its log has",
    file: "src/log/records.ts",
    text: "state.log.termAt(index) !== term",
    becomes: "index > state.log.last",
    test: "src/log/cluster/recovery.test.ts",
    title: "R10: a sole voter's state may be ahead of its snapshot, but only by entries of its log",
  },
  {
    ...machines,
    bug: "a replica skips the commands of a machine that it lacks",
    file: "src/state/replicated.ts",
    text: " || name === used",
    becomes: "",
    title: "E10: ends a replica that lacks the machine, and goes on at the next one",
  },
  {
    ...machines,
    bug: "a replica serves a group whose recovery is not complete",
    file: "src/agent/replica.ts",
    text: "unmovedGroups(copy.path)",
    becomes: "[]",
    title: "E6: goes on above all lost versions after `recover`, from a log",
  },
  {
    ...machines,
    bug: "a recovery drops the commands that a stand-in has refused",
    file: "src/state/unknown-machine.ts",
    text: "answer.message === refusal",
    becomes: "false",
    title: "S32: a recovery keeps the commands of a user's machine after a snapshot",
    test: "src/api/recover.test.ts",
    unseen: "no simulation recovers with another program",
  },
  {
    ...offline,
    bug: "a recovery takes a state's name for its kind",
    file: "src/files/recover.ts",
    text: "answer[0] === answerStatuses.rejected",
    becomes: "false",
    title: "S32: recovery keeps a machine with a built-in name, with guessed kinds",
  },
  {
    ...offline,
    bug: "a recovery adds unused states under the first rules",
    file: "src/files/recover.ts",
    text: "firstRulesOf(folder.identity.cluster) === 1",
    becomes: "false",
    title: "S32: recovery adds no state to a group of the first release",
  },
  {
    ...copied,
    bug: "a client trusts the address in a head that stands still",
    file: "src/database/finder.ts",
    text: "(watch.hasMoved ||",
    becomes: "(true ||",
  },
  {
    ...copied,
    bug: "a standby trusts the address in a head that stands still",
    file: "src/agent/replica.ts",
    text: "this.#watch.hasMoved ? target : undefined",
    becomes: "target",
  },
  {
    ...copied,
    bug: "a client accepts any cluster at the address of an earlier replica",
    file: "src/api/connect.ts",
    text: "finder.hasNewClusterAt(address)",
    becomes: 'address !== ""',
    title: "E8: keeps its clients from another cluster at the port of an earlier replica",
  },
];
