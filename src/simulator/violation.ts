/** The invariants that a run can violate. Names are stable: reports, tests and the track record use them. */
export const invariants = {
  electionSafety: "At most one agent leads in a term (Raft, figure 3).",
  oneVote: "An agent gives its vote in a term to one candidate only, restarts included (Raft, section 5.2).",
  logMatching:
    "Entries of one index and term are the same everywhere, and so is all before them (Raft, figure 3).",
  leaderCompleteness: "A leader holds every entry committed in earlier terms (Raft, figure 3).",
  stateMachineSafety: "All agents apply the same entry at an index, in order, once each (Raft, figure 3).",
  commitDurability:
    "Committed entries are on the disks of a quorum of the members in force; of both quorums in a joint configuration.",
  ownTerm: "A leader commits by counting replicas only entries of its own term (Raft, section 5.4.2).",
  knownProgress: "A leader's match index for a peer is never above what is on the peer's disk.",
  membersInForce: "An agent uses the newest configuration in its own log (Raft, section 6).",
  pollIsFree: "A pre-vote request does not change the voter's term (thesis, section 9.6).",
  leaderIsBacked:
    "An agent that hears a leader rejects pre-votes for others, and campaigns for a transfer only if a leader asked for it (thesis, section 4.2.3).",
  upToDateVote: "A voter rejects candidates whose log is older than its own (Raft, section 5.4.1).",
  newestLog:
    "A new Multi-Paxos leader has adopted the newest log of a quorum that promised (Lamport, 2001, phase 1).",
  electionQuorum: "A leader was elected by a quorum of the members in force (Ongaro's thesis, section 4.3).",
  oneChange: "At most one configuration is uncommitted (Ongaro, raft-dev, 2015).",
  votersAreReady: "Most voters of a new configuration have caught up when it starts (thesis, section 4.2.1).",
  safeRejoin:
    "An agent that rejoins sends only in terms after its removal, and campaigns only with a log that has it (R95, R97).",
  snapshotMembers: "A snapshot has the configuration of the last entry that it covers (Raft, section 7).",
  promiseDurability: "A vote or an acknowledgement is sent only once its record is on disk.",
  journalDurability: "After a crash, all records that were reported durable are there, unchanged.",
  snapshotDurability: "A snapshot gets its final name only once all its bytes are on disk.",
  recovery: "A core restarts with the term, the vote and the log of its records.",
  acknowledgedKept: "A command that was acknowledged to a client stays committed, with the same answer.",
  exactlyOnce: "Each command of a session takes effect once, in the order of the session.",
  decidedIsRead: "A log reader gets all committed entries, in order and without gaps.",
  changesAreTold: "A map watcher gets every change once, in order and with the right value.",
  timeRises: "Logged time never goes back, across leaders too (R37).",
  timeFlows:
    "Between two commands logged time advances as the leader's monotonic clock does, unless an entry without a command is in between (R98, B32).",
  sessionsLast: "A client that returns before its session expires finds its session.",
  sameContext: "A command gets the same time and random numbers on every agent.",
  leaseIsExclusive:
    "No agent is elected while another one answers reads by its lease (thesis, section 6.4.1).",
  linearizable: "A read reflects everything committed before it began, and nothing uncommitted.",
  oneMap: "All answers about the map fit one map that handles one call at a time (Herlihy and Wing, 1990).",
  oneHolder: "No client is granted a place of a lease, or a task, while another one may still rely on it.",
  leaseLasts: "A client that renews its lease or task in time keeps it until it releases it.",
  tokensRise: "Each grant of a lease or a task has a higher token than all earlier grants.",
  lineIsKept: "Clients that keep waiting for a lease get it in the order in which they came.",
  oneLease: "All answers about a lease fit one that has one holder at a time (Gray and Cheriton, 1989).",
  runsOnce: "An action behind a gate runs once, and no caller hears that it is done before it is.",
  oneVerdict:
    "As of one entry there is one verdict, in every certificate too, by each name's last word, and it accuses nobody who is honest (S47 to S49).",
  votesCount: "A motion counts each voter's last ballot before its close, and comes to one outcome (S33).",
  keysInOrder: "Tasks of one key are handed out in the order in which they were enqueued.",
  doneForGood: "A task that was acknowledged is never handed out again.",
  attemptsAreBegun: "A task counts no more attempts than workers may have begun.",
  tasksAreKept: "Each task stays in the queue until it is acknowledged or becomes a dead letter.",
  waitsForOthers: "A task is handed out only once those that it waits for are done.",
  waitingEnds:
    "Once the faults end, every client that waits for a lease or at a gate gets its turn, and every task ends, in bounded time.",
  readsEnd: "No read waits for an entry that may never be committed.",
  noContradiction: "No agent sees a history that contradicts its own, unless a disk loses data (R99).",
  equalDigests: "Agents that applied the same entries are in the same state.",
  plainMap: "The map answers each command as a plain `Map` would.",
  officeIsKept: "A leader that no quorum can answer, or whose disk hangs, steps down soon.",
  waitingIsBounded: "A leader over its limit of uncommitted bytes accepts no more until some are committed.",
  sleepIsWatched: "An agent that can't hear its leader's agent does not sleep for long.",
  validity: "A client asked for each command that is decided, even where some members lie.",
  oneWord:
    "An honest member signs one value for each sequence number in a view, and nothing more in a view that it has left.",
  provenSteps:
    "An honest member prepares, decides, moves its window or enters a view only once a quorum has really voted for it (B4, B8, B11).",
  viewIsKept:
    "A view ends only if its primary resigns, f + 1 members complain, or a quorum has waited in vain for its start (B12).",
  justAccusation: "Only members that lied are accused, and each accusation has a proof.",
  claimsOnlyRise:
    "What an agent knows about a peer is replaced only by a newer claim of that peer, or by a worse state for the same claim (G1, G5).",
  wordIsOwn: "Only a member itself raises its generation or incarnation (G2).",
  newsEnd: "Each agent sends an update a few times only, and a fleet without updates is quiet (G10).",
  valuesAgree:
    "Once all is quiet, all agents read the same value of every key, and no value is missing that an agent still has (G7, G8).",
  seenIsTrue:
    "A writer that waits until a majority or all have seen its value continues only when they have (G12).",
  noCrash: "No agent fails by itself: no broken assertion, no unexpected error.",
  convergence: "Once the faults end, a quorum decides all that clients ask for, in bounded time.",
  tolerance:
    "A scenario leaves a group that can go on. If it takes more than the protocol tolerates, the agents are not at fault.",
  expectation: "What a scenario expects happens within the given time.",
} as const;

export type Invariant = keyof typeof invariants;

export class Violation extends Error {
  override readonly name = "Violation";
  readonly invariant: Invariant;

  constructor(invariant: Invariant, detail: string, options?: { readonly cause?: unknown }) {
    super(detail, options);
    this.invariant = invariant;
  }
}
