/** Phase 1 of Multi-Paxos, and quorums that are no majorities. */

const unit = "src/log/cluster/newest-log.test.ts";
const file = "src/paxos/election.ts";
const mechanism = "paxos";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const paxosBugs = [
  {
    mechanism,
    pitfall: 31,
    bug: "the longest log counts as the newest",
    file,
    text: "endsBefore(role.newestLog.end, end);",
    becomes: "role.newestLog.end.index < end.index;",
    test: unit,
    title: "pitfall 31: the newest log is the one whose last entry has the highest term, however short it is",
  },
  {
    mechanism,
    pitfall: 31,
    bug: "a candidate leads as soon as it has promises",
    file,
    text: "if (role.newestLog !== undefined && endsBefore(state.logEnd, role.newestLog.end)) {",
    becomes: "if (role.newestLog !== undefined && state.logEnd.index < 0) {",
    test: unit,
    title:
      "pitfall 31: it copies in parts, from the journal if they are not in memory, without waiting in between",
  },
  {
    mechanism,
    pitfall: 31,
    bug: "the voter with the newest log is not asked for a promise",
    file,
    text: "  if (state.members !== members) askForPromises(state, {});\n",
    becomes: "",
    test: unit,
    title: "pitfall 31: if the log has other members, their promises are needed, too",
    unseen: "its next candidacy asks them from the start",
  },
  {
    mechanism,
    pitfall: 31,
    bug: "a log is given away whatever has been promised since",
    file: "src/paxos/newest-log.ts",
    text: "  if (term !== state.term || state.votedFor !== from) return;\n",
    becomes: "",
    test: unit,
    title:
      "pitfall 31: stops sending its log after a promise in a later term: the candidate gives up, and another one leads",
    unseen: "700 seeds had no question that came after the next promise; `newest-log.test.ts` has one",
  },
  {
    mechanism,
    pitfall: 31,
    bug: "a candidate leads after it has copied entries of its own term",
    file,
    text: "|| termHasLeader ||",
    becomes: "||",
    test: unit,
    title: "P1: a candidate that copies entries of its own term gives up",
    unseen: "a whole change of members must pass while one request is late; `newest-log.test.ts` has that",
  },
  {
    mechanism,
    pitfall: 13,
    bug: "a new voter that knows no quorum sizes refuses every candidate",
    file,
    text: "state.members.voters.length === 0 || ",
    becomes: "",
    test: unit,
    title: "P5: new voters promise before they know the quorum sizes",
    unseen:
      "the leader must fail while two new voters lack the entry that adds them; `newest-log.test.ts` has that",
  },
  {
    mechanism,
    pitfall: 26,
    bug: "the promise of a removed agent counts for a new member of its name",
    file,
    text: " || !learnVoterKeys(state)",
    becomes: "",
    test: "src/log/cluster/newcomers.test.ts",
    title: "R102: a candidate that copies a new key starts again",
    unseen: "no two simulated agents have one name at a time",
  },
  {
    mechanism,
    pitfall: 26,
    bug: "a candidate keeps its promises when a snapshot commits a new key",
    file: "src/log/snapshots.ts",
    text: '(R102).\n    if (state.role.kind !== "follower")',
    becomes: '\n    if (state.role.kind !== "follower" && !state.canCampaign)',
    test: "src/log/cluster/newcomers.test.ts",
    title: "R102: a candidate whose copied entries a snapshot commits starts again",
    unseen: "no two simulated agents have one name at a time",
  },
];

/** What no unit test is named for. @type {readonly import("../bugs.mjs").Mutant[]} */
export const paxosSwarmBugs = [
  {
    mechanism,
    pitfall: 8,
    bug: "with fewer to decide, no more are needed to elect",
    file: "src/core/quorum.ts",
    text: "return Math.max(half, count + 1 - replication, Math.min(sizes.electionQuorum, count));",
    becomes: "return half;",
  },
  {
    mechanism,
    pitfall: 8,
    bug: "reads and leases count on more than half, whatever it takes to decide",
    file: "src/log/state.ts",
    text: 'phase: Phase = "replication")',
    becomes: 'phase: Phase = "election")',
    unseen: "it asks more voters than it needs, or as many as an election does",
  },
  {
    mechanism,
    pitfall: 11,
    bug: "after a transfer, the new term skips those that the candidate has heard of",
    file,
    text: 'const heard = because === "preVote" && role.kind',
    becomes: "const heard = role.kind",
    unseen: "2,000 seeds had no `campaignNow` that was late enough; `transfer.test.ts` has one",
  },
  {
    mechanism,
    pitfall: 30,
    bug: "a candidate with the shorter log always gives way",
    file,
    text: "role.ballots?.isBehind === true && state.attempts === 1;",
    becomes: "role.ballots?.isBehind === true;",
  },
  {
    mechanism,
    pitfall: 31,
    bug: "a candidate takes over the log of the first voter that answers",
    file,
    text: "const isNewest = role.newestLog === undefined || endsBefore(role.newestLog.end, end);",
    becomes: "const isNewest = role.newestLog === undefined;",
  },
];
