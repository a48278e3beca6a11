/** Changes of members: pitfalls 9, 13, 14 and 15. */

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const memberBugs = [
  {
    pitfall: 9,
    bug: "a leader changes members before its first entry is decided",
    file: "src/log/membership.ts",
    text: `  if (commitIndex < role.firstIndex) return { kind: "busy", because: "election" };
`,
    becomes: "",
    test: "src/log/cluster/membership.test.ts",
    title: "pitfall 9: a leader changes no members before its first entry is committed",
  },
  {
    pitfall: 13,
    bug: "a learner does not answer candidates",
    file: "src/log/election.ts",
    text: "  const isNewTerm = term > state.term;\n",
    becomes: `  if (!state.isVoter(state.self)) return undefined;
  const isNewTerm = term > state.term;
`,
    test: "src/log/cluster/newcomers.test.ts",
    title: "pitfall 13: votes if asked, since the candidate may know that it is a voter",
  },
  {
    pitfall: 26,
    bug: "a candidate with other founders gets votes",
    file: "src/log/founders.ts",
    text: "base.index > state.commitIndex",
    becomes: "base.index >= 0",
    test: "src/log/cluster/founders.test.ts",
    title: "R103: a candidate with other founders gets no vote",
    unseen: "all simulated founders have the same options",
  },
  {
    pitfall: 26,
    bug: "a member with an empty log votes for any candidate",
    file: "src/log/election.ts",
    text: "if (votesFrom === undefined) return log.last === 0 && members.voters.length === 0;",
    becomes: "if (votesFrom === undefined) return log.last > log.last;",
    test: "src/log/cluster/newcomers.test.ts",
    title: "pitfall 26: votes for no one while it has no log, since another agent may have had its name",
    unseen: "700 seeds had nobody wiped whose removal another voter had missed; `newcomers.test.ts` has both",
  },
  {
    pitfall: 26,
    bug: "a newcomer whose link comes up is given the log from its beginning",
    file: "src/log/replication.ts",
    text: "const behind = peer.matched === 0 || peer.matched < start",
    becomes: "const behind = peer.matched < start",
    test: "src/log/cluster/newcomers.test.ts",
    title: "pitfall 26: is first told the end of a log, even if its link comes up after the change",
    unseen:
      "700 seeds had no newcomer that was lost on its way through the old entries; `newcomers.test.ts` has one",
  },
  {
    pitfall: 26,
    bug: "a leader remembers what an absent member acknowledged after its removal",
    file: "src/log/membership.ts",
    text: "  for (const id of absent) resetRemovedPeer(state, leading, id);\n",
    becomes: "",
    test: "src/log/cluster/leavers.test.ts",
    title:
      "R95: it also forgets them if the link was down at the removal, since messages may pass before the link is up",
    unseen: "a simulated link is reported as up before it carries a message",
  },
  {
    pitfall: 13,
    bug: "an agent of priority 0 never campaigns, even if only it has the newest log",
    file: "src/raft/election.ts",
    text: "  if (!state.hearsLeader && !hasEnough) state.isNeededAsLeader = true;",
    becomes: "",
    test: "src/log/cluster/needed.test.ts",
    title:
      "pitfall 13: campaigns although it is a learner, and transfers leadership once its entries are committed",
  },
  {
    pitfall: 14,
    bug: "a second change may begin in the middle of the first",
    file: "src/log/membership.ts",
    text: '  if (commitIndex < configurations.newestIndex) return { kind: "busy", because: "memberChange" };',
    becomes: "",
    test: "src/log/cluster/membership.test.ts",
    title: "pitfall 14: a second change waits until the first has ended or is only planned",
  },
  {
    pitfall: 14,
    bug: "a new leader does not finish a change of members",
    file: "src/log/membership.ts",
    text: "else if (isJoint(members)) appendMembers",
    becomes: "else if (isJoint(members) && configurations.newestIndex > leading.firstIndex) appendMembers",
    test: "src/log/cluster/membership.test.ts",
    title: "pitfall 14: the leader is lost when the joint configuration is in its log",
  },
  {
    pitfall: 14,
    bug: "a leader that is removed goes before that is decided",
    file: "src/log/membership.ts",
    text: `  if (commitIndex < leading.firstIndex || commitIndex < configurations.newestIndex) return;
  if (!state.isVoter(state.self)) stepDownAfterRemoval(state, leading);`,
    becomes: `  if (!state.isVoter(state.self)) return stepDownAfterRemoval(state, leading);
  if (commitIndex < leading.firstIndex || commitIndex < configurations.newestIndex) return;
  if (members.voters.length === 0) return;`,
    test: "src/log/cluster/leavers.test.ts",
    title:
      "pitfall 14: a leader that removes itself leads until that is committed, and then transfers leadership",
  },
  {
    pitfall: 15,
    bug: "a configuration outlives its entry",
    file: "src/log/records.ts",
    text: "  state.configurations.truncate(last);",
    becomes: "",
    test: "src/log/cluster/membership.test.ts",
    title: "pitfall 15: if its entry is truncated, an agent that it made a voter loses its election timer",
  },
  {
    pitfall: 15,
    bug: "a restart knows only the configuration that the log starts from",
    file: "src/log/records.ts",
    text: "  noteChanges(state, run);\n}",
    becomes: "  if (state.woken) noteChanges(state, run);\n}",
    test: "src/log/cluster/membership.test.ts",
    title: "pitfall 15: a restart restores it from the base and the entries after it",
  },
  {
    pitfall: 15,
    bug: "a snapshot has the newest configuration",
    file: "src/log/snapshots.ts",
    text: "members: configurations.at(applied) }",
    becomes: "members: configurations.newest }",
    test: "src/log/cluster/membership.test.ts",
    title: "pitfall 15: a snapshot has the configuration as of its last entry, not the newest",
  },
  {
    pitfall: 14,
    bug: "newcomers vote before they have caught up",
    file: "src/log/membership.ts",
    text: "peer.matched >= leading.earlierEnd",
    becomes: "peer.matched >= 0",
    test: "src/log/cluster/newcomers.test.ts",
    title: "a new member that lags by more than an election timeout is not promoted",
  },
  {
    pitfall: 14,
    bug: "one new voter that is ready is enough",
    file: "src/log/membership.ts",
    text: "return ready >= neededOf(next.length, state.members.quorums);",
    becomes: "return ready > 0;",
    test: "src/log/cluster/newcomers.test.ts",
    title: "a change waits if too few of the new voters are still heard, even without a new member",
  },
];
