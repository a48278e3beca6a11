/** Elections, leaders and reads: pitfalls 9, 10, 12, 13, 19, 20, 23, 28 and 30. */
const unit = "src/log/cluster/pitfalls.test.ts";
const slowDisks = "src/log/cluster/slow-disks.test.ts";
const scenarioTests = "src/simulator/scenarios.test.ts";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const electionBugs = [
  {
    pitfall: 9,
    bug: "a new leader reads at what it knows to be decided",
    file: "src/log/reads.ts",
    text: "state.commitIndex > leading.firstIndex ? state.commitIndex : leading.firstIndex",
    becomes: "state.commitIndex",
    test: unit,
    title: "pitfall 9: R14: a new leader answers no read before it has committed an entry of its own term",
  },
  {
    pitfall: 9,
    bug: "reads go by a leader's first entry before it is committed",
    file: "src/log/reads.ts",
    text: "leading.confirmingReads.length === 0 || !hasCommittedInTerm(state, leading)",
    becomes: "leading.confirmingReads.length === 0",
    test: "src/log/cluster/reads.test.ts",
    title: "pitfall 9: R14: no read waits for an uncommitted entry, which may be replaced by a shorter log",
  },
  {
    pitfall: 10,
    bug: "any answer confirms every round",
    file: "src/log/leadership.ts",
    text: "if (peer.roundAnswered < message.round) peer.roundAnswered = message.round;",
    becomes: "peer.roundAnswered = leading.round;",
    test: unit,
    title: "pitfall 10: R14: after a pause, old answers do not confirm new reads",
  },
  {
    pitfall: 10,
    bug: "answers count whatever their term",
    file: "src/log/replicated-log.ts",
    text: 'if (message.term !== state.term || state.role.kind !== "leader") return;',
    becomes: 'if (state.role.kind !== "leader") return;',
    test: unit,
    title: "pitfall 10: R14: an answer of an earlier term confirms nothing",
  },
  {
    pitfall: 10,
    bug: "a confirmed read is answered before the state is there",
    file: "src/log/member-state.ts",
    text: "confirmedReads[released]!.index <= delivery.applied",
    becomes: "confirmedReads[released]!.index <= delivery.delivered",
    test: "src/log/cluster/reads.test.ts",
    title: "pitfall 10: R14: a confirmed read waits until the state has the commit index of its round",
  },
  {
    pitfall: 10,
    bug: "a leader answers reads without asking",
    file: "src/log/reads.ts",
    text: "  leading.confirmingReads.push(batch);",
    becomes: `  if (batch.ticket !== undefined) state.confirmedReads.push({ ticket: batch.ticket, index: batch.index });
  releaseReads(state);`,
    test: scenarioTests,
    title: "pitfall 10: a leader cut off from the others, but not from its clients, answers no stale reads",
  },
  {
    pitfall: 12,
    bug: "a pre-vote raises the term of the voter",
    file: "src/raft/election.ts",
    text: "  const granted = message.term > state.term && isWithoutLeader(",
    becomes: `  if (message.term > state.term) enterTerm(state, message.term, undefined);
  const granted = message.term >= state.term && isWithoutLeader(`,
    test: unit,
    title: "pitfall 12: R15: a pre-vote of any term changes no term, and its answer has the requested one",
  },
  {
    pitfall: 12,
    bug: "an append of a past term is not answered",
    file: "src/log/following.ts",
    text: `    reject(state, from, message);
    return;
  }
  if (!takeEntries(`,
    becomes: `    return;
  }
  if (!takeEntries(`,
    unseen: "the answer to the next heartbeat says the same",
    test: unit,
    title:
      "pitfall 12: R15: an agent that returns with a higher term deposes the leader by rejecting its appends",
  },
  {
    pitfall: 13,
    bug: "a learner does not answer candidates",
    file: "src/log/election.ts",
    text: "  const isNewTerm = term > state.term;\n",
    becomes: `  if (!state.isVoter(state.self)) return undefined;
  const isNewTerm = term > state.term;
`,
    test: unit,
    title: "pitfall 13: R12: a learner votes if asked: it may have become a voter without knowing it",
  },
  {
    pitfall: 19,
    bug: "an agent gives its vote twice",
    file: "src/log/election.ts",
    text: "return term === state.term && state.votedFor === undefined && state.leader === undefined;",
    becomes: "return term === state.term && state.leader === undefined;",
    test: unit,
    title: "pitfall 19: R3: of two requests in one turn, one gets the vote",
  },
  {
    pitfall: 19,
    bug: "an input runs inside the call that brings it",
    file: "src/driver/driver.ts",
    text: "this.#inputs.push({ group: runner, from, message });",
    becomes: "runner.receive(from, message);",
    test: "src/driver/turn.test.ts",
    title:
      "pitfall 19: D1: inputs never run inside the call that brings them; one turn takes all that wait, in order",
  },
  {
    pitfall: 20,
    bug: "a vote counts whatever its term",
    file: "src/log/election.ts",
    text: 'if (role.kind !== "candidate" || term !== state.term || role.votes.has(from)) return false;',
    becomes: 'if (role.kind !== "candidate") return false;',
    test: unit,
    title: "pitfall 20: R12: a repeated vote counts once, and one for an earlier candidacy does not count",
  },
  {
    pitfall: 23,
    bug: "a leader that was paused goes on",
    file: "src/log/leadership.ts",
    text: "const wasPaused = lateness > state.electionTimeoutMax;",
    becomes: "const wasPaused = lateness < 0;",
    unseen: "it has heard nobody for as long, and resigns for that",
    test: unit,
    title:
      "pitfall 23: R90: timeouts are random, a pause does not start a campaign, and missed heartbeats are not sent later",
  },
  {
    pitfall: 23,
    bug: "a follower that was paused campaigns",
    file: "src/log/election.ts",
    text: "const wasPaused = state.now.monotonic - state.deadline > state.electionTimeoutMin;",
    becomes: "const wasPaused = state.now.monotonic < state.deadline;",
    unseen: "it costs an election, and nothing else",
    test: unit,
    title:
      "pitfall 23: R90: timeouts are random, a pause does not start a campaign, and missed heartbeats are not sent later",
  },
  {
    pitfall: 23,
    bug: "missed heartbeats are made up for",
    file: "src/log/leadership.ts",
    text: "const missed = Math.floor((now - due) / interval);",
    becomes: "const missed = Math.min(0, now - due);",
    test: unit,
    title:
      "pitfall 23: R90: timeouts are random, a pause does not start a campaign, and missed heartbeats are not sent later",
  },
  {
    pitfall: 23,
    bug: "messages that waited come before the late wake",
    file: "src/driver/driver.ts",
    text: `      this.#wakeDue();
      this.#takeInputs();`,
    becomes: `      this.#takeInputs();
      this.#wakeDue();`,
    unseen: "the late member finds out a moment later",
    test: "src/driver/time.test.ts",
    title:
      "pitfall 23: D6: after a stall, a core is woken once with the current time, before it gets the queued messages",
  },
  {
    pitfall: 23,
    bug: "a leader goes on until it hears of another",
    file: "src/log/leadership.ts",
    text: "if (!state.isSoleVoter && (wasPaused || isDiskTooSlow(state, leading) || !hearsQuorum(state, leading))) {",
    becomes: "if (lateness < 0) {",
    test: scenarioTests,
    title: "pitfall 23: a leader that was paused and can then only reach its clients steps down",
  },
  {
    pitfall: 28,
    bug: "the only voter campaigns again before its own vote is durable",
    file: "src/log/election.ts",
    text: " || awaitsOwnVote",
    becomes: "",
    unseen: "it only delays an election until the faults end",
    test: "src/log/cluster/election.test.ts",
    title: "R90: the only voter is elected and stays leader, even if each sync takes longer than its timeout",
  },
  {
    pitfall: 28,
    bug: "heartbeats leave whatever the disk does",
    file: "src/log/state.ts",
    text: "return this.pending.oldestPushedAt + this.electionTimeoutMax < this.now.monotonic;",
    becomes: "return this.now.monotonic < 0;",
    test: unit,
    title:
      "pitfall 28: R90: heartbeats do not wait for the disk, but a leader with a hanging disk steps down",
  },
  {
    pitfall: 28,
    bug: "silent followers get fewer heartbeats while the group is idle",
    file: "src/log/hibernation.ts",
    text: "    if (idle.hibernatingPeers.has(peer) || askedAtBeat > answersBy) continue;",
    becomes: `    const isLost = leading.round - peer.roundAnswered > 2 && leading.round % 8 !== 0;
    if (idle.hibernatingPeers.has(peer) || askedAtBeat > answersBy || isLost) continue;`,
    unseen: "it costs an election, and nothing else",
    test: unit,
    title: "pitfall 28: R93: a follower that restarts hears the leader before its election timeout ends",
  },
  {
    pitfall: 28,
    bug: "silent followers get fewer heartbeats while the group is in use",
    file: "src/log/reads.ts",
    text: "  for (const peer of leading.peers.values()) sendHeartbeat(state, leading, peer);",
    becomes: `  for (const peer of leading.peers.values()) {
    const isLost = leading.round - peer.roundAnswered > 2;
    if (!isLost || leading.round % 8 === 0) sendHeartbeat(state, leading, peer);
  }`,
    unseen: "it costs an election, and nothing else",
    test: unit,
    title: "pitfall 28: R93: a follower that restarts hears the leader before its election timeout ends",
  },
  {
    pitfall: 28,
    bug: "heartbeats leave whatever the disk does",
    file: "src/log/state.ts",
    text: "return this.pending.oldestPushedAt + this.electionTimeoutMax < this.now.monotonic;",
    becomes: "return this.now.monotonic < 0;",
    test: scenarioTests,
    title: "pitfall 28: a leader whose disk hangs for 30 s steps down, and the others continue",
  },
  {
    pitfall: 30,
    bug: "a leader without answers goes on leading",
    file: "src/log/leadership.ts",
    text: "  return state.isQuorum(hears);",
    becomes: "  return state.isQuorum(hears) !== undefined;",
    test: unit,
    title:
      "pitfall 30: R90: an agent that can send but not receive disturbs no one, and a leader without answers steps down",
  },
  {
    pitfall: 30,
    bug: "a voter that hears a leader votes for another one",
    file: "src/log/state.ts",
    text: "this.leaderHeardAt + this.electionTimeoutMin > this.now.monotonic;",
    becomes: "this.now.monotonic < 0;",
    test: unit,
    title:
      "pitfall 30: R11: an agent that reaches only one other does not depose a leader that the others hear",
  },
  {
    pitfall: 30,
    bug: "a voter that hears a leader votes for another one",
    file: "src/log/state.ts",
    text: "this.leaderHeardAt + this.electionTimeoutMin > this.now.monotonic;",
    becomes: "this.now.monotonic < 0;",
    test: scenarioTests,
    title:
      "pitfall 30: three agents in a chain keep the leader at one end, and the agent at the other end does not disrupt it",
  },
  {
    pitfall: 30,
    bug: "a leader without answers goes on leading",
    file: "src/log/leadership.ts",
    text: "  return state.isQuorum(hears);",
    becomes: "  return state.isQuorum(hears) !== undefined;",
    test: scenarioTests,
    title: "pitfall 30: if only one agent reaches the others and its log is up to date, it becomes leader",
  },
  {
    pitfall: 30,
    bug: "a vote goes to any log",
    file: "src/raft/election.ts",
    text: "  return !mayLackAcknowledged(state, end) && !endsBefore(end, state.logEnd);",
    becomes: "  return !mayLackAcknowledged(state, end) && lastTerm >= state.log.lastTerm;",
    test: scenarioTests,
    title:
      "pitfall 30, a limit: if only an agent with an old log reaches the others, there is no leader until a link heals",
  },
  {
    pitfall: 28,
    bug: "a leader steps down although all disks are slow",
    file: "src/log/slow-disk.ts",
    text: " && pace.slowAt < since",
    becomes: "",
    test: slowDisks,
    title: "pitfall 28: R90: a leader stays if all disks are slow",
  },
  {
    pitfall: 28,
    bug: "a leader waits for its disk for ever",
    file: "src/log/slow-disk.ts",
    text: "microsFromMs(1500)",
    becomes: "microsFromMs(1e9)",
    test: slowDisks,
    title: "pitfall 28: R90: a leader steps down in the end if all disks hang",
  },
  {
    pitfall: 28,
    bug: "each election interrupts the one before",
    file: "src/log/election-timer.ts",
    text: "voteBackOffFactorMax = 16",
    becomes: "voteBackOffFactorMax = 1",
    test: slowDisks,
    title: "pitfall 28: R100: an election ends although it takes longer than the timeout",
  },
  {
    pitfall: 28,
    bug: "a follower keeps the long timeout of its election",
    file: "src/log/following.ts",
    text: "electionSucceeded(state);",
    becomes: "",
    test: slowDisks,
    title: "pitfall 28: R100: after a long election, followers have their usual timeout again",
  },
  {
    pitfall: 28,
    bug: "a transfer gets no time for slow syncs",
    file: "src/log/slow-disk.ts",
    text: "? 3 * wait : 0",
    becomes: "? 0 : 0",
    test: slowDisks,
    title: "pitfall 28: R101: a transfer takes one term on slow disks",
  },
];
