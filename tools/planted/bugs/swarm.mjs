/** More bugs for the same pitfalls, only for `npm run mutants`: whole clusters find them, and no unit test is named for them. */

/** @type {readonly import("../bugs.mjs").Mutant[]} */
export const swarmBugs = [
  {
    pitfall: 1,
    bug: "promises leave at once",
    file: "src/driver/group.ts",
    text: "this.#promises.add(out.sendsOnceDurable.at(at), this.pushed);",
    becomes: "this.#promises.add(out.sendsOnceDurable.at(at), 0);",
  },
  {
    pitfall: 5,
    bug: "a commit speaks of what was sent, acknowledged or not",
    file: "src/log/replication.ts",
    text: `  const commit = peer.matched < state.commitIndex ? peer.matched : state.commitIndex;
  if (commit <= peer.commitSent) return;`,
    becomes: `  const commit = (peer.next <= state.commitIndex ? peer.next - 1 : state.commitIndex) as LogIndex;
  if (commit <= peer.commitSent) return;`,
  },
  {
    pitfall: 6,
    bug: "a follower does not compare the term before the entries",
    file: "src/log/following.ts",
    text: "log.termAt(prevIndex) !== prevTerm",
    becomes: "log.termAt(prevIndex) === undefined",
  },
  {
    pitfall: 6,
    bug: "a follower acknowledges all of its log",
    file: "src/log/following.ts",
    text: '{ kind: "appendMatched", term: state.term, matched: last }',
    becomes: '{ kind: "appendMatched", term: state.term, matched: state.log.last }',
  },
  {
    pitfall: 7,
    bug: "what was cut off stays durable",
    file: "src/log/pending-records.ts",
    text: "if (this.#durableIndex > last) this.#durableIndex = last;",
    becomes: "",
  },
  {
    pitfall: 8,
    bug: "half of an even number is a majority",
    file: "src/core/quorum.ts",
    text: "return Math.floor(count / 2) + 1;",
    becomes: "return Math.ceil(count / 2);",
  },
  {
    pitfall: 8,
    bug: "learners are counted",
    file: "src/log/replication.ts",
    text: "const index = jointCommittedIndex(state.members, leading.matchedOf);",
    becomes: `const { voters, outgoing, learners } = state.members;
  const index = jointCommittedIndex({ voters: [...voters, ...learners], outgoing }, leading.matchedOf);`,
  },
  {
    pitfall: 12,
    bug: "a leader does not mind a higher term in an answer",
    file: "src/log/replicated-log.ts",
    text: `    if (message.term > state.term && state.isMember(from)) enterTerm(state, message.term, undefined);
`,
    becomes: "",
  },
  {
    pitfall: 14,
    bug: "newcomers vote before they have caught up",
    file: "src/log/membership.ts",
    text: "peer.matched >= leading.earlierEnd",
    becomes: "peer.matched >= 0",
  },
  {
    pitfall: 16,
    bug: "a snapshot has its name before its bytes are on the disk",
    file: "src/journal/draft.ts",
    text: "this.#await((done) => this.#file.sync(done), then);",
    becomes: "this.#await((done) => this.#drafts.schedule(() => done()), then);",
  },
  {
    pitfall: 16,
    bug: "the snapshot before goes before the disk knows of the next",
    file: "src/driver/snapshots.ts",
    text: "new Set([this.#base, offered, ...this.#previousBases.map(({ index }) => index)]);",
    becomes: "new Set([this.#base, offered]);",
  },
  {
    pitfall: 17,
    bug: "a snapshot is of whatever the state is while it is written",
    file: "src/state/records.ts",
    text: "    this.#age += 1;\n",
    becomes: "",
  },
  {
    pitfall: 17,
    bug: "a snapshot that has arrived does not take the place of the state",
    file: "src/state/replicated.ts",
    text: "for (const machine of restored) machine.install();",
    becomes: "if (this.#applied === 0) for (const machine of restored) machine.install();",
  },
  {
    pitfall: 19,
    bug: "the vote is forgotten at a restart",
    file: "src/log/records.ts",
    text: "  state.votedFor = votedFor;\n",
    becomes: "  state.votedFor = state.woken ? votedFor : undefined;\n",
  },
  {
    pitfall: 23,
    bug: "an idle follower does not wake up when its leader's agent is gone",
    file: "src/log/hibernation.ts",
    text: `    wakeUp(state, up ? "other" : "leaderGone");
    return;`,
    becomes: "    return;",
  },
  {
    pitfall: 26,
    bug: "a restarted member begins with an empty log",
    file: "src/driver/driver.ts",
    text: "create({ records: decoded(options, recovered.records), next: recovered.next })",
    becomes: "create({ records: [], next: recovered.next })",
  },
  {
    pitfall: 26,
    bug: "a member that begins anew speaks in the term of its removal",
    file: "src/log/state.ts",
    text: "term: (removedAt.term + 1) as Term",
    becomes: "term: removedAt.term",
  },
  {
    pitfall: 26,
    bug: "a member that begins anew votes for candidates that do not know of its removal",
    file: "src/log/election.ts",
    text: "  return endsBefore(end, votesFrom);",
    becomes: "  return endsBefore(end, end);",
  },
  {
    pitfall: 26,
    bug: "a member that begins anew campaigns although it is not a voter any more",
    file: "src/log/state.ts",
    text: "  if (this.isStillJoining) return false;\n",
    becomes: "",
  },
  {
    pitfall: 27,
    bug: "a command that comes too early is applied",
    file: "src/state/replicated.ts",
    text: "if (sequence > expected) return",
    becomes: "if (sequence > expected + 1) return",
  },
  {
    pitfall: 7,
    bug: "entries are read from where those lie that they replaced",
    file: "src/driver/journal-reader.ts",
    text: "  const near = places.recordOf(last) ?? Number.POSITIVE_INFINITY;\n",
    becomes: `  const near = places.recordOf(last) ?? Number.POSITIVE_INFINITY;
  if (near < Number.POSITIVE_INFINITY) return near;
`,
  },
  {
    pitfall: 11,
    bug: "a snapshot's record forgets the pledge",
    file: "src/log/snapshots.ts",
    text: "const hardState = hardStateOf(state, state.term, state.votedFor);",
    becomes: 'const hardState = hardStateOf(state, state.term, state.votedFor, 0 as Now["monotonic"]);',
  },
  {
    pitfall: 17,
    bug: "readers of the log get entries that are not applied yet",
    file: "src/driver/group-records.ts",
    text: "read.last <= applied ? read : truncateRun(read, applied)",
    becomes: "truncateRun(read, read.last)",
  },
  {
    pitfall: 18,
    bug: "a new leader's clock sets the logged time back",
    file: "src/log/state.ts",
    text: "this.clock = new LeaderClock(log.lastTime(), now);",
    becomes: "this.clock = new LeaderClock(now.wall, now);",
  },
  {
    pitfall: 19,
    bug: "what one group says of a link leaves with the next group",
    file: "src/driver/group.ts",
    text: `    this.core.linkChanged(peer, up, this.host.now, this.#out);
    this.#drain();
`,
    becomes: `    this.core.linkChanged(peer, up, this.host.now, this.#out);
`,
  },
  {
    pitfall: 23,
    bug: "one group that wakes ends the watch over all that sleep",
    file: "src/driver/pulse.ts",
    text: "if (this.#watches.get(peer)?.groups.size === 0) this.#watches.delete(peer);",
    becomes: "this.#watches.delete(peer);",
  },
  {
    pitfall: 24,
    bug: "records that are missing in the middle are not missed",
    file: "src/journal/recovery.ts",
    text: "doubtful || !group.index.holds(group.needed, group.last)",
    becomes: "doubtful",
  },
  {
    pitfall: 25,
    bug: "a segment is reused before its release is on disk",
    file: "src/journal/journal.ts",
    text: "if (withDirectory) this.#store.retireObsolete();",
    becomes: `if (withDirectory) {
      this.#store.retireObsolete();
      this.#store.freeObsolete();
    }`,
  },
  {
    pitfall: 27,
    bug: "a late repeat ends the session",
    file: "src/state/replicated.ts",
    text: 'first ?? encodeAnswer("forgotten", index)',
    becomes: 'first ?? encodeAnswer("sessionExpired", index)',
  },
  {
    pitfall: 27,
    bug: "a restored state has forgotten the request ids",
    file: "src/state/replicated.ts",
    text: "    this.#requestIds = requestIds;\n    this.#skipped",
    becomes: "    this.#skipped",
  },
  {
    pitfall: 30,
    bug: "a transfer to an unreachable member never ends",
    file: "src/log/transfer.ts",
    text: "if (state.now.monotonic >= transfer.endsAt) {",
    becomes: "if (state.now.monotonic < 0) {",
  },
  {
    pitfall: 11,
    bug: "a transfer by an earlier leader still starts an election",
    file: "src/log/election.ts",
    text: "if (message.term !== state.term || !state.isVoter(state.self) || state.isStillJoining) return;",
    becomes: "if (!state.isVoter(state.self) || state.isStillJoining) return;",
  },
  {
    pitfall: 16,
    bug: "a snapshot on its way here is removed when another one is done",
    file: "src/driver/snapshots.ts",
    text: "[this.#taking?.index, this.receiving.index, ",
    becomes: "[this.#taking?.index, ",
  },
  {
    pitfall: 17,
    bug: "a watch misses the last change before a restored state",
    file: "src/state/records.ts",
    text: "  records.moveTo(changedAt);\n",
    becomes: "  records.moveTo(changedAt);\n  records.history.reset(changedAt);\n",
  },
  {
    pitfall: 22,
    bug: "a later read under the same ticket replaces the earlier one",
    file: "src/driver/queries.ts",
    text: "else pushAll(before, this.#new);",
    becomes: "else before.splice(0, before.length, ...this.#new);",
  },
  {
    pitfall: 26,
    bug: "that a group begins anew is not written down with its first record",
    file: "src/journal/journal.ts",
    text: "(begins || this.#directoryWanted) && active",
    becomes: "this.#directoryWanted && active",
  },
  {
    pitfall: 23,
    bug: "a follower may go idle before it has acknowledged everything",
    file: "src/log/hibernation.ts",
    text: 'return peer.mode === "replicate" && peer.matched === state.log.last &&',
    becomes: 'return peer.mode === "replicate" && peer.next > state.log.last &&',
  },
  {
    pitfall: 23,
    bug: "a member that was away once counts as away for ever",
    file: "src/log/hibernation.ts",
    text: "  if (state.absent.size > 0) state.absent.delete(from);\n",
    becomes: "",
  },
  {
    pitfall: 16,
    bug: "a snapshot that could not be sent is offered for ever",
    file: "src/log/replication.ts",
    text: `  if (outcome === "failed") {
    peer.transfer = undefined;
    return;
  }`,
    becomes: '  if (outcome === "failed") return;',
  },
  {
    pitfall: 16,
    bug: "a snapshot that could not be taken is the last one",
    file: "src/driver/snapshots.ts",
    text: "    this.#taking = undefined;\n    this.#group.host.takings.release();\n",
    becomes:
      '    this.#taking = undefined;\n    if (result.kind === "stored") this.#group.host.takings.release();\n',
  },
  {
    pitfall: 10,
    bug: "the round before confirms a read",
    file: "src/log/reads.ts",
    text: `  nextFullRound(state, leading);
  for (const peer of leading.peers.values()) sendHeartbeat(state, leading, peer);
  confirmQueued(state, leading);`,
    becomes: `  confirmQueued(state, leading);
  nextFullRound(state, leading);
  for (const peer of leading.peers.values()) sendHeartbeat(state, leading, peer);`,
  },
  {
    pitfall: 13,
    bug: "a learner that becomes a voter never campaigns",
    file: "src/log/transitions.ts",
    text: "  if (state.deadline === never && state.woken && hasElectionTimer(state)) startElectionTimer(state);\n",
    becomes: "",
  },
  {
    pitfall: 14,
    bug: "one new voter that is ready is enough",
    file: "src/log/membership.ts",
    text: "return ready >= neededOf(next.length, state.members.quorums);",
    becomes: "return ready > 0;",
  },
  {
    pitfall: 17,
    bug: "an answer that a session has forgotten stays in the digest",
    file: "src/state/sessions.ts",
    text: "if (sequence <= session.hashedThrough) {",
    becomes: "if (sequence < session.hashedThrough) {",
  },
  {
    pitfall: 25,
    bug: "what is left of records that were copied on is not counted as needed",
    file: "src/journal/run-index.ts",
    text: "    for (const rest of kept) if (rest !== run) rest.block.segment.addRun(rest.byteLength);\n",
    becomes: "",
  },
  {
    pitfall: 11,
    bug: "the end of vote pledges is stored before the last pledge is over",
    file: "src/log/lease.ts",
    text: "if (pledge !== state.pledge && (pledge > state.pledge || state.now.monotonic >= state.earlierPledgeEnds)) {",
    becomes: "if (pledge !== state.pledge) {",
    unseen: "its agent would have to start twice within an election time-out, with other settings in between",
  },
];
