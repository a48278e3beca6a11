/** Flow control of appends and proposals: pitfalls 21, 22, 29, 69 and 70. */
const unit = "src/log/cluster/pitfalls.test.ts";
const scenarioTests = "src/simulator/scenarios.test.ts";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const flowBugs = [
  {
    pitfall: 29,
    bug: "a leader appends all large commands at once",
    file: "src/driver/proposals.ts",
    text: " && !this.#isHeld()",
    becomes: "",
    unseen: "copying bytes takes no simulated time",
    test: "src/driver/proposals.test.ts",
    title: "pitfall 29: D59: a leader holds large commands back until earlier ones are applied",
  },
  {
    pitfall: 29,
    bug: "a slice of entries is not bounded in time",
    file: "src/driver/applying.ts",
    text: "if (this.#isTimeOver()) this.#entriesLeft = 0;",
    becomes: "",
    unseen: "no check bounds the length of a turn",
    test: "src/driver/commits.test.ts",
    title: "D9: a slow state machine gets shorter slices, so that heartbeats go on",
  },
  {
    pitfall: 29,
    bug: "each group gets a slice in every turn",
    file: "src/driver/driver.ts",
    text: "if (this.#isTurnLong()) break;",
    becomes: "",
    unseen: "no check bounds the length of a turn",
    test: "src/driver/turn.test.ts",
    title: "D61: take turns to apply, even if the first one is always busy",
  },
  {
    pitfall: 29,
    bug: "a group that waits for its slice misses its deadline",
    file: "src/driver/driver.ts",
    text: "for (const group of this.#stepped.toArray()) this.#endTurn(group);",
    becomes: "",
    unseen: "with two groups, it waits for one turn at most",
    test: "src/driver/turn.test.ts",
    title: "D61: a group that waits for its turn is still woken at its deadline",
  },
  {
    pitfall: 21,
    bug: "a rejection hints at the entry before, and no further",
    file: "src/log/following.ts",
    text: "const agreeing = state.log.lastOfTermAtMost(prevTerm, prevIndex);",
    becomes: "const agreeing = (prevIndex - 1) as LogIndex;",
    test: unit,
    title: "pitfall 21: R91: a long divergence costs at most one probe for each term, not for each entry",
  },
  {
    pitfall: 21,
    bug: "the leader probes back one by one",
    file: "src/log/progress.ts",
    text: "Math.max(lowest, Math.min(agreeing + 1, prevIndex))",
    becomes: "Math.max(lowest, prevIndex)",
    unseen: "it costs messages, and nothing else",
    test: unit,
    title: "pitfall 21: R91: a follower that only lags costs one probe",
  },
  {
    pitfall: 22,
    bug: "answers to heartbeats ask about no lost append",
    file: "src/log/replication.ts",
    text: "if (leading.beat - peer.lastAnswerBeat < unansweredBeatsMax) return;",
    becomes: "return;",
    test: unit,
    title: "pitfall 22: R92: a heartbeat answer reveals that a whole window was lost",
  },
  {
    pitfall: 22,
    bug: "only a full window is asked about",
    file: "src/log/replication.ts",
    text: `  if (peer.mode === "probe") {
    peer.probeSent = false;
    replicateTo(state, leading, peer);
  } else if`,
    becomes: "  if",
    test: unit,
    title: "pitfall 22: R92: a heartbeat answer also reveals a lost probe, or a lost last append",
  },
  {
    pitfall: 22,
    bug: "a rejection counts however late it comes",
    file: "src/log/progress.ts",
    text: `if (this.mode === "snapshot" || prevIndex <= this.matched) return false;
    if (this.mode === "probe" ? prevIndex !== this.next - 1 : prevIndex >= this.next) return false;`,
    becomes: "",
    unseen: "it costs messages, and nothing else",
    test: unit,
    title: "pitfall 22: R13: a late rejection of an earlier probe does not set the progress back",
  },
  {
    pitfall: 22,
    bug: "answers to heartbeats ask about no lost append",
    file: "src/log/replication.ts",
    text: "if (leading.beat - peer.lastAnswerBeat < unansweredBeatsMax) return;",
    becomes: "return;",
    test: scenarioTests,
    title:
      "pitfall 22: a follower that lost a full window of appends catches up, although no agent noticed the broken link",
  },
  {
    pitfall: 29,
    bug: "what is undecided has no limit",
    file: "src/log/proposals.ts",
    text: "if (inFlight > 0 && inFlight + byteLength > inFlightMax)",
    becomes: "if (inFlight < 0)",
    test: "src/log/cluster/flow.test.ts",
    title:
      "pitfall 29: R16: proposals beyond the limit on uncommitted bytes are refused completely, until more is committed",
  },
  {
    pitfall: 29,
    bug: "a peer's window has no end",
    file: "src/log/progress.ts",
    text: `      !this.window.full &&
      this.window.bytes`,
    becomes: "      this.window.bytes",
    test: unit,
    title: "pitfall 29: R16: an unavailable peer costs at most its window",
  },
  {
    pitfall: 29,
    bug: "what is not applied has no limit",
    file: "src/log/delivery.ts",
    text: "if (window.count > 0 && window.bytes + piece.bytes.length > this.#applyBytesMax) return false;",
    becomes: "",
    test: "src/log/cluster/flow.test.ts",
    title:
      "pitfall 29: R10: entries are delivered only as far as the apply window allows; applying them makes room",
  },
  {
    pitfall: 29,
    bug: "reads that wait have no limit",
    file: "src/log/reads.ts",
    text: "if (inFlight >= limits.readTicketsMax)",
    becomes: "if (inFlight < 0)",
    unseen: "it takes more reads at once than a simulated cluster has clients for",
    test: "src/log/cluster/reads.test.ts",
    title: "pitfall 29: R16: the number of open reads is limited",
  },
  {
    pitfall: 29,
    bug: "what is undecided has no limit",
    file: "src/log/proposals.ts",
    text: "if (inFlight > 0 && inFlight + byteLength > inFlightMax)",
    becomes: "if (inFlight < 0)",
    test: scenarioTests,
    title:
      "pitfall 29: while the disks of a majority hang, a leader accepts a bounded amount, and commits it afterwards",
  },
  {
    pitfall: 29,
    bug: "a new leader counts no uncommitted bytes",
    file: "src/log/state.ts",
    text: "this.committedBytes = log.bytesThrough(state.commitIndex);",
    becomes: "this.committedBytes = log.bytesAppended;",
    test: "src/log/cluster/flow.test.ts",
    title:
      "pitfall 29: R16: uncommitted entries of earlier leaders count, otherwise each election would allow as much again",
  },
  {
    pitfall: 29,
    bug: "a new leader counts only the uncommitted bytes in memory",
    file: "src/log/log.ts",
    text: "Math.min(next?.before ?? Infinity, this.#bytesAppended - this.#tailBytes)",
    becomes: "this.#bytesAppended - this.#tailBytes",
    test: "src/log/cluster/flow.test.ts",
    title: "pitfall 29: R16: uncommitted entries of earlier leaders count, even if they have left memory",
  },
  {
    pitfall: 29,
    bug: "commands of one client are handed in without end",
    file: "src/agent/server/command-window.ts",
    text: `return this.#waiting.count > 0 || this.#underWay >= limits.clientRequestsMax;
  }

  get #room(): number {
    const size = Math.ceil(bytesUnderWayMax / this.#expectedBytes);
    return Math.min(size, limits.clientRequestsMax) - this.#underWay;`,
    becomes: `return false;
  }

  get #room(): number {
    return limits.clientRequestsMax;`,
    unseen: "simulated clients are not the real one",
    test: "src/agent/server/client-connection.test.ts",
    title:
      "pitfall 29: one with too many commands under way is read no further until answers come, or a second has passed",
  },
  {
    pitfall: 69,
    bug: "what fills a hole in the heap of deadlines only sinks",
    file: "src/driver/heap.ts",
    text: `    this.#rise(last);
    this.#sink(last);`,
    becomes: "    this.#sink(last);",
    test: "src/driver/heap.test.ts",
    title: "pitfall 69: agrees with a sorted list, whatever is set, moved and removed",
  },
  {
    pitfall: 70,
    bug: "a watch that waits for its turn passes over its change",
    file: "src/agent/change-waiters.ts",
    text: "this.#pending.get(waiter) ?? Math.max",
    becomes: "Math.max",
    unseen: "no simulation has a thousand watches",
    test: "src/agent/change-waiters.test.ts",
    title: "pitfall 70: S14: are answered in several turns, and none passes over the change meanwhile",
  },
  {
    pitfall: 70,
    bug: "a search for changes uses the order of a history that was reset",
    file: "src/state/change-history.ts",
    text: "    this.#blocks.clear();\n",
    becomes: "",
    unseen: "no simulation has a thousand watches",
    test: "src/state/change-history.test.ts",
    title: "pitfall 70: S14: skips no change of theirs, while it wraps around and is reset",
  },
  {
    pitfall: 70,
    bug: "a repeated command sets back where a watch begins",
    file: "src/faces/session/last-seen.ts",
    text: "this.#index = Math.max(this.#index, index);",
    becomes: "this.#index = index;",
    unseen: "simulated clients are not the real one",
    test: "src/faces/stream.test.ts",
    title:
      "pitfall 70: a watch right after a write starts after it, and after everything read before, even if the write was a repeat",
  },
  {
    pitfall: 22,
    bug: "a leader does not wake for a deferred append",
    file: "src/log/thrift.ts",
    text: "Math.min(leading.deferredUntil, dueAt)",
    becomes: "leading.deferredUntil",
    test: "src/log/cluster/thrift.test.ts",
    title: "has all entries 10 ms after the last write",
  },
  {
    pitfall: 22,
    bug: "a spare follower stays spare when the quorum needs it",
    file: "src/log/thrift.ts",
    text: "!peer.isSpare || ",
    becomes: "",
    unseen: "it costs time, and nothing else",
    test: "src/log/cluster/thrift.test.ts",
    title: "takes the place of a follower that stalls",
  },
  {
    pitfall: 22,
    bug: "a deferred commit index waits for the next heartbeat",
    file: "src/log/replication.ts",
    text: "for (const peer of leading.peers.values()) sendCommit(state, leading, peer);",
    becomes: "",
    unseen: "it costs time, and nothing else",
    test: "src/log/cluster/thrift.test.ts",
    title: "is not woken for the commit index, and knows it 10 ms after its last append",
  },
  {
    pitfall: 22,
    bug: "a later read under the same ticket replaces the earlier one",
    file: "src/driver/queries.ts",
    text: "else pushAll(before, this.#new);",
    becomes: "else before.splice(0, before.length, ...this.#new);",
    test: "src/driver/queries.test.ts",
    title:
      "D10: one ticket covers all queries of a turn; they are answered once the core confirms it, not before",
  },
  {
    pitfall: 29,
    bug: "queries whose callers have left are still answered, and their retries wait behind them",
    file: "src/driver/queries.ts",
    text: "query.done = undefined;",
    becomes: "",
    test: "src/driver/queries.test.ts",
    title: "D10: cancelled ones cost the state nothing, and later ones don't wait for them",
    unseen: "it costs time, and nothing else",
  },
];
