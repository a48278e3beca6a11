/** The replicated state: pitfalls 17, 18 and 27. */
const scenarioTests = "src/simulator/scenarios.test.ts";
const clock = "src/log/cluster/leader-clock.test.ts";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const stateBugs = [
  {
    pitfall: 17,
    bug: "a snapshot says one entry less than it holds",
    file: "src/state/replicated.ts",
    text: `      applied: this.#applied,
      digest`,
    becomes: `      applied: this.#applied - 1,
      digest`,
    test: "src/state/state-snapshot.test.ts",
    title:
      "pitfall 17: S1, S10: contains its applied index, so that the restored state continues with exactly the next entry",
  },
  {
    pitfall: 17,
    bug: "a snapshot looks for its records under ids that were given out again",
    file: "src/state/slabs.ts",
    text: "return [...this.byId];",
    becomes: "return this.byId;",
    test: "src/state/records.test.ts",
    title: "S10: stay in order while thousands come and go, also in frozen views and after a restore",
  },
  {
    pitfall: 17,
    bug: "memory that a snapshot still reads is used again",
    file: "src/state/slabs.ts",
    text: " && slab.generation === this.#generation",
    becomes: "",
    unseen: "it takes 16 KB of changes while one snapshot is taken",
    test: "src/state/map-memory.test.ts",
    title: "pitfall 17: S10, S13: is not reused while a snapshot reads it, and matches a simple model",
  },
  {
    pitfall: 17,
    bug: "the index moves on before the entry is applied",
    file: "src/driver/applying.ts",
    text: `      const answer = this.#state.apply(run.bytes, offset);
      if (answer.length > 0 && !this.isReplaying) this.hasAnswered = true;
      this.applied = index;`,
    becomes: `      this.applied = index;
      if (index === run.last && !digestAfter) continue;
      const answer = this.#state.apply(run.bytes, offset);
      if (answer.length > 0 && !this.isReplaying) this.hasAnswered = true;`,
    test: "src/driver/commits.test.ts",
    title:
      "pitfall 17: D9: are applied in order and reported to the observer, then to the core, with the digest on request",
  },
  {
    pitfall: 18,
    bug: "random numbers are not the entry's own",
    file: "src/state/entry-context.ts",
    text: "new Prng((this.index % indexRange) * termRange + term)",
    becomes: "new Prng(Math.floor(Math.random() * indexRange) * termRange + term)",
    test: "src/state/replicated.test.ts",
    title:
      "pitfall 18: S12: get their index, proposer, logged time, and the same random numbers on every agent",
  },
  {
    pitfall: 18,
    bug: "random numbers go on where the last command left off",
    file: "src/state/entry-context.ts",
    text: `    this.#proposer = undefined;
    this.#prng = undefined;`,
    becomes: "    this.#proposer = undefined;",
    test: "src/state/replicated.test.ts",
    title:
      "pitfall 18: S12: get the same random numbers whatever was drawn before, also after a restart from a snapshot",
  },
  {
    pitfall: 18,
    bug: "a leader stamps with its wall clock",
    file: "src/log/leader-clock.ts",
    text: "    return now.monotonic + this.#offset;",
    becomes: `    this.#offset = Math.max(this.#offset, now.wall - now.monotonic);
    return now.monotonic + this.#offset;`,
    test: clock,
    title:
      "pitfall 18: R98: follows the monotonic clock, even if the wall clock is set back or a little ahead",
  },
  {
    pitfall: 18,
    bug: "logged time jumps, and no entry says so",
    file: "src/log/proposals.ts",
    text: 'if (leading.clock.mustBeSet(state.now)) appendOwn(state, leading, "noop", emptyBytes);',
    becomes: "if (leading.clock.mustBeSet(state.now)) leading.clock.set(state.now);",
    test: clock,
    title: "pitfall 18: R98: jumps only at a no-op entry, and continues from there",
  },
  {
    pitfall: 18,
    bug: "leases expire while their agent is paused",
    file: "src/log/leader-clock.ts",
    text: " || wasPaused;",
    becomes: ";",
    unseen: "a lease may expire once its time has passed",
    test: clock,
    title: "R98: one no-op entry follows a pause of the agent",
  },
  {
    pitfall: 18,
    bug: "digests are not compared",
    file: "src/log/checkpoints.ts",
    text: "if (equalBytes(own.digest, theirs.digest)) return;",
    becomes: "return;",
    unseen: "an alarm about other bugs",
    test: "src/log/cluster/checkpoints.test.ts",
    title:
      "pitfall 18: R21: a follower with a different state learns it with the next heartbeat, once for each checkpoint",
  },
  {
    pitfall: 27,
    bug: "a repeat runs again",
    file: "src/state/replicated.ts",
    text: `    if (sequence < expected) {
      const first`,
    becomes: `    if (sequence < 0) {
      const first`,
    test: "src/state/replicated.test.ts",
    title: "pitfall 27: S2: take effect once, and S3: repeats get the bytes of the first answer",
  },
  {
    pitfall: 27,
    bug: "a full session table drops sessions in use",
    file: "src/state/sessions.ts",
    text: `      this.close(this.#leastRecent);
    }
    this.#insert`,
    becomes: `      this.close(this.#mostRecent!);
    }
    this.#insert`,
    unseen: "it takes ten thousand sessions",
    test: "src/state/sessions.test.ts",
    title: "pitfall 27: S6: closes the least recently used session when it is full",
  },
  {
    pitfall: 27,
    bug: "a restored session has forgotten its answers",
    file: "src/state/sessions.ts",
    text: "    for (const answer of answers) this.#keep(session, answer);\n",
    becomes: "",
    test: "src/state/sessions.test.ts",
    title: "pitfall 27: S10: does not change, and is restored as the same table",
  },
  {
    pitfall: 27,
    bug: "a repeat runs again",
    file: "src/state/replicated.ts",
    text: `    if (sequence < expected) {
      const first`,
    becomes: `    if (sequence < 0) {
      const first`,
    test: scenarioTests,
    title: "pitfall 27: clients lose every tenth call or answer and repeat it, and each command runs once",
  },
  {
    pitfall: 27,
    bug: "what was sent and not answered counts as not done",
    file: "src/faces/session/pending-command.ts",
    text: 'return this.place !== "retrying" && this.neverAppended && !this.isRepeat ? "notDone" : "unknown";',
    becomes: 'return "notDone";',
    unseen: "simulated clients are not the real one",
    test: "src/api/append-entries.test.ts",
    title: "pitfall 27: an unknown outcome has a request id for a retry, and the retry appends nothing twice",
  },
  {
    pitfall: 18,
    bug: "a delay begins anew with each leader",
    file: "src/state/task-queue.ts",
    text: "return this.#context.version >= 2;",
    becomes: "return this.#context.version > 2;",
    unseen: "no simulated worker minds when a delay ends",
    test: "src/state/queues.test.ts",
    title:
      "pitfall 18: S31: a delay continues while there is no leader; by the first rules that time does not count",
  },
  {
    pitfall: 27,
    bug: "what the last step did not do counts as not done at all",
    file: "src/faces/gates/gate-hold.ts",
    text: "throw asUnknownOutcome(",
    becomes: "throw ((as: unknown, _hint: string) => as)(",
    unseen: "simulated clients are not the real one",
    test: "src/faces/gates/gate-face.test.ts",
    title: "pitfall 27: never reports notDone once the action has begun, whatever it rejects with",
  },
  {
    pitfall: 73,
    bug: "a state that goes on from a later index keeps its history",
    file: "src/state/replicated.ts",
    text: "    for (const { machine } of this.#machines.included) machine.moveTo?.(index);\n",
    becomes: "",
    unseen: "simulated clusters are not restored from backups",
    test: "src/state/moved.test.ts",
    title: "pitfall 73: S32: keeps its versions, but no history from before that index",
  },
  ...[
    {
      bug: "a row that is encoded late gets the index of that time",
      text: "records.set(recordOf(key, value), version);",
      becomes: "records.set(recordOf(key, value), Math.max(version, this.index));",
    },
    {
      bug: "a row is both encoded and kept as an object",
      text: "      this.#records.delete(keyBytes(key), version);\n",
      becomes: "",
    },
  ].map((change) => ({
    pitfall: 72,
    file: "src/state/table.ts",
    test: "src/state/memtable.test.ts",
    title: "pitfall 72: S51: give the same answers and state, whenever they are encoded",
    ...change,
  })),
  {
    pitfall: 17,
    bug: "a snapshot is of whatever the state is while it is written",
    file: "src/state/records.ts",
    text: "    this.#generation += 1;\n",
    becomes: "",
    test: "src/state/records.test.ts",
    title: "S10: match a sorted plain map, and frozen views do not change",
  },
  {
    pitfall: 17,
    bug: "a snapshot that has arrived does not take the place of the state",
    file: "src/state/replicated.ts",
    text: "for (const machine of restored) machine.install();",
    becomes: "if (this.#applied === 0) for (const machine of restored) machine.install();",
    test: "src/state/state-snapshot.test.ts",
    title: "resets machines that it does not contain to their initial state",
  },
  {
    pitfall: 27,
    bug: "a command that comes too early is applied",
    file: "src/state/replicated.ts",
    text: "if (sequence > expected)",
    becomes: "if (sequence > expected + 1)",
    test: "src/state/replicated.test.ts",
    title: "S2: need the one before: after a gap the answer has the next sequence",
  },
  {
    pitfall: 17,
    bug: "readers of the log get entries that are not applied yet",
    file: "src/driver/group-records.ts",
    text: "read.last <= applied ? read : truncateRun(read, applied)",
    becomes: "truncateRun(read, read.last)",
    test: "src/driver/loads.test.ts",
    title: "readers of the log get only the applied part of a record in the journal",
  },
  {
    pitfall: 18,
    bug: "a new leader's clock sets the logged time back",
    file: "src/log/state.ts",
    text: "this.clock = new LeaderClock(log.lastTime(), now);",
    becomes: "this.clock = new LeaderClock(now.wall, now);",
    test: "src/log/cluster/replication.test.ts",
    title: "logged time never falls, with any clocks and any leader",
  },
  {
    pitfall: 27,
    bug: "a late repeat ends the session",
    file: "src/state/replicated.ts",
    text: 'first ?? encodeAnswer("forgotten", index)',
    becomes: 'first ?? encodeAnswer("sessionExpired", index)',
    test: "src/state/replicated.test.ts",
    title: "S3: declare which answers may still be needed, and a late repeat does not change that",
  },
  {
    pitfall: 27,
    bug: "a restored state has forgotten the request ids",
    file: "src/state/replicated.ts",
    text: "    this.#requestIds = requestIds;\n    this.#skipped",
    becomes: "    this.#skipped",
    test: "src/state/state-snapshot.test.ts",
    title:
      "pitfall 17: S1, S10: contains its applied index, so that the restored state continues with exactly the next entry",
  },
  {
    pitfall: 17,
    bug: "a watch misses the last change before a restored state",
    file: "src/state/records.ts",
    text: "  records.moveTo(changedAt);\n",
    becomes: "  records.moveTo(changedAt);\n  records.history.reset(changedAt);\n",
    test: "src/state/map.test.ts",
    title: "S14: is told that changes before a restored snapshot are gone",
  },
  {
    pitfall: 17,
    bug: "an answer that a session has forgotten stays in the digest",
    file: "src/state/sessions.ts",
    text: "if (sequence <= session.hashedThrough) {",
    becomes: "if (sequence < session.hashedThrough) {",
    test: "src/state/sessions.test.ts",
    title: "S9: has a different digest after each change, and the old one after it is reversed",
  },
  {
    pitfall: 17,
    bug: "a restored state takes skipped entries for decisions",
    file: "src/state/replicated.ts",
    text: "for (const index of head.skipped) this.#skipped.add(index);",
    becomes: "",
    unseen: "simulated readers compare only the entries' bytes",
    test: "src/state/state-snapshot.test.ts",
    title: "S10: keeps the record of entries without effect, because the log still has them after a restart",
  },
];
