/**
 * All limits, each with what happens when it is reached. Sizes are in bytes, times in milliseconds.
 *
 * `npm run limits` writes LIMITS.md from the limits that users, wire, disk or state depend on. Their comments begin with what a
 * change affects, as LIMITS.md explains: `agent`, `wire`, `disk`, `state`. All others only pace one agent's work. They stay
 * here because `limits` is a released export; put a new pacing constant beside its code.
 * `limits.test.ts` checks what has to fit into what.
 */
const declared = {
  // ── commands and entries ──
  /** wire, disk: One command with its header. A larger one is refused with `TOO_LARGE`. */
  entryBytesMax: 1_048_576, // 1 MiB
  /** wire: Commands in one call of `propose`. A longer batch is proposed in several turns; a frame with more is malformed. */
  batchEntriesMax: 4096,
  /** wire: Bytes in one call of `propose`, in one run of entries, and in an HTTP body (more: `TOO_LARGE`). */
  batchBytesMax: 1_048_576, // 1 MiB
  /** agent: Proposed but uncommitted bytes in one group, at its leader, and as many that wait to be proposed. It refuses more; clients retry until their timeout, then `OVERLOADED`. */
  uncommittedBytesMax: 33_554_432, // 32 MiB
  /** Committed entries handed to the state machine but not yet applied. */
  applyBytesMax: 4_194_304, // 4 MiB
  /** Runs of committed entries handed to the state machine but not yet applied. */
  applyRunsMax: 1024,
  /** Entries from one checkpoint to the next. At checkpoints the members compare the digests of their states. */
  checkpointEntriesMax: 4096,
  /** Own digests that a member keeps, to compare with a leader that lags. */
  checkpointsKeptMax: 64,
  /** wire: The digest of a state. A longer one in a message is malformed. */
  digestBytesMax: 64,
  /** Entries that a core keeps in memory while peers or the state machine need them. Older ones are read from the journal. */
  logTailBytesMax: 2_097_152, // 2 MiB
  /** Entries before the newest snapshot that stay in the journal, for followers that lag. */
  logKeptBytesMax: 16_777_216, // 16 MiB
  /** agent: Bytes of entries that the journal keeps for a member that lags or is down, or the size of the newest snapshot if that is more. A member further behind gets the snapshot. `logHeldBytes` lowers it for a group that an `AgentRuntime` hosts. */
  logHeldBytesMax: 268_435_456, // 256 MiB

  // ── replication ──
  /** Entries in one message to a follower. */
  appendBytesMax: 262_144, // 256 KiB
  /** Runs in one message to a follower. Each becomes one record there. */
  appendRunsMax: 256,
  /** Messages with entries in flight to one follower. */
  inFlightAppendsMax: 64,
  /** Entries in flight to one follower. */
  inFlightEntriesMax: 16_384,
  /** Bytes of entries in flight to one follower. */
  inFlightBytesMax: 4_194_304, // 4 MiB
  /** agent: How much faster one agent's clock may run than another's, in percent, for lease reads. With a larger difference, a replaced leader may answer a read from its old state. */
  clockDriftPercentMax: 10,
  /** agent: Rounds of linearizable reads that wait for the leader, per agent and group. More are refused; clients retry until their timeout. */
  readTicketsMax: 1024,

  // ── agreement among agents that may lie ──
  /** wire: Sequence numbers from one checkpoint to the next. The primary may be two checkpoints ahead. */
  checkpointSequencesMax: 64,
  /** Checkpoints from one snapshot to the next, however few bytes their entries have. At most as many stay in the journal before the newest snapshot. */
  snapshotCheckpointsMax: 1024,
  /** state: Batches that a PBFT primary has in flight. The next primary pads the log that far. */
  inFlightBatchesMax: 8,
  /** wire: Requests in one batch. A batch with more is malformed. */
  requestsPerBatchMax: 256,
  /** state: Size of the window in which a member's newest requests are deduplicated. Half as many may be in flight; older ones count as executed. */
  requestNumbersMax: 1024,
  /** agent: How far the clock of a primary may be from the clocks of replicas that accept its batches. If it is further off, they replace the primary. */
  clockDifferenceMsMax: 10_000,
  /** How many times the view change timeout may double. */
  patienceDoublingsMax: 7,
  /** Longest pause between a member's status messages while they change nothing, and before it forwards a request again. */
  statusPauseMsMax: 5000,
  /** wire: Decided batches with their proofs in one message to a member that lags. */
  decisionsPerMessageMax: 64,

  // ── groups ──
  /** wire: Voters of a group. A larger group is refused with `BAD_OPTION`. Each further voter makes every decision slower; others can be clients. */
  votersMax: 7,
  /** wire: The highest election priority. A higher one is refused with `BAD_OPTION`. */
  priorityMax: 100,
  /** wire: Learners of a group, with voters that are to become learners. A change to more is refused. */
  learnersMax: 32,
  /** wire: A member's address in a configuration. */
  addressBytesMax: 300,
  /** agent: Groups that one agent hosts. One more is refused with `BAD_OPTION`. */
  groupsPerAgentMax: 4096,

  // ── driver ──
  /** Effects of one input in one lane of the outbox. */
  laneEffectsMax: 4096,
  /** Inputs that the driver takes in one turn. The rest wait for the next. */
  inputsPerTurnMax: 16_384,
  /** Groups that one turn informs about a link that went up or down. The others follow in the next turns. */
  linkChangesPerTurnMax: 128,
  /** Groups of one agent that search for a leader at the same time. The others wait for their turn. */
  searchingGroupsMax: 64,
  /** After this time without finding a leader, a group gives up its place among the searching ones. */
  searchMsMax: 1000,
  /** Commands of one group that one turn hands to its core. */
  commandsPerTurnMax: 512,
  /** Reads from the journal in one turn for one group. */
  loadsPerTurnMax: 4,
  /** Entries that one turn applies in one group; fewer if that takes over 5 ms. */
  applySliceEntriesMax: 512,
  /** The same in bytes. */
  applySliceBytesMax: 1_048_576, // 1 MiB
  /** Items (map entries, sessions) that one turn reads from a snapshot to restore the state, and at most one piece. */
  restoreSliceEntriesMax: 1024,
  /** Applied entries kept in memory for readers of the log. Older ones are read from the journal. */
  recentEntriesBytesMax: 1_048_576, // 1 MiB
  /** agent: Commands of one group whose progress `submit` reports. More are decided without reports in between. */
  trackedCommandsMax: 1024,

  // ── sessions and state ──
  /** state: Open sessions of one group. One more closes the least recently used. Its retries get `SESSION_EXPIRED`; a request id still finds the first answer. */
  sessionsMax: 10_000,
  /** state: Commands of one session in flight, and answers kept for it. More wait at the caller, then `OVERLOADED`. */
  sessionUnsettledMax: 8192,
  /** state: Answers kept for one session, with their overhead. More: the oldest are dropped, but never the newest. */
  sessionAnswersBytesMax: 4_194_304, // 4 MiB
  /** state: Answers kept for all sessions of a group, and as much again by request id. More: the quietest sessions are closed, the oldest ids dropped. */
  answersBytesMax: 67_108_864, // 64 MiB
  /** state: Request ids whose answers a group keeps. One more drops the oldest. After that, the same id is a new request. */
  requestIdsMax: 100_000,
  /** state: A longer request id is refused with `BAD_OPTION`. */
  requestIdBytesMax: 64,
  /** agent: Entries without effect (repeats, rejected commands) that an agent remembers in one group. `entries` may show older ones as if they took effect. */
  skippedEntriesMax: 65_536,
  /** agent: A state machine's reply to one query. A larger one is refused with `REJECTED`; ask for it in parts. */
  replyBytesMax: 3_145_728, // 3 MiB
  /** state: A longer key of a map is refused with `TOO_LARGE`. */
  mapKeyBytesMax: 4096, // 4 KiB
  /** state: Keys that one map transaction compares, and as many that it writes. More: `TOO_LARGE`. */
  mapTransactionKeysMax: 64,
  /** state: Values that a failed transaction returns for conflicting keys. `get` gives the others. */
  mapConflictBytesMax: 1_048_576, // 1 MiB
  /** agent: Keys in one page of a range. A full page says whether more follow. */
  mapRangeEntriesMax: 10_000,
  /** agent: Keys and values in one page of a range or of changes, but at least one. The rest follow in the next page. */
  mapRangeBytesMax: 1_048_576, // 1 MiB
  /** agent: Changes that a map keeps for watchers. A request for older ones gets `COMPACTED`. */
  watchHistoryMax: 65_536,
  /** agent: The same in bytes. The newest change always stays. */
  watchHistoryBytesMax: 8_388_608, // 8 MiB
  /** state: The name of a lease, gate or queue, or of a claim on one. Longer: `BAD_OPTION`. */
  nameBytesMax: 255,
  /** agent: Leases, gates or tasks in one answer; fewer if they exceed `mapRangeBytesMax`. The rest follow in the next page, except with `queues.blocked`. */
  tableRowsPerReplyMax: 1_000,
  /** state: Time to live of a lease or a task's claim, and a task's delay: a day. Longer: `BAD_OPTION`. */
  leaseMsMax: 86_400_000,
  /** state: Concurrent holders of a lease that is a semaphore. More: `BAD_OPTION`. */
  leasePlacesMax: 256,
  /** state: Callers that wait for one lease. One more: `OVERLOADED`. */
  leaseWaitersMax: 10_000,
  /** state: Places in line that one command renews. Clients send several commands for more. */
  leaseClaimsPerStayMax: 256,
  /** state: Leases that one command acquires or releases. Clients send several commands for more. */
  leasesPerCommandMax: 32,
  /** state: Held leases, plus twice the callers that wait for one, in one state. More: `OVERLOADED`. Expired ones count, and slow `list`, until removed: each request for a new lease checks up to two. */
  leasesMax: 100_000,
  /** state: Gates and rules in one state, finished gates included; an unfinished one counts twice. More: `REJECTED`, until some are deleted (`gates.forget`). */
  gatesMax: 1_000_000,
  /** state: Approvers that one gate may name. More: `BAD_OPTION`. */
  approversMax: 100,
  /** state: Rows of statements in one state: two for each, and one for each key that has ever signed. More: `REJECTED`. */
  statementRowsMax: 3_000_000,
  /** state: A signed statement or ballot with its key, as JSON. More: `REJECTED`. */
  signedCharactersMax: 12_288,
  /** state: A certificate that the verifier reads. Agents certify no record larger than `replyBytesMax`. More: invalid. */
  certificateBytesMax: 8_388_608, // 8 MiB
  /** state: Pieces of evidence that one statement names. More: `REJECTED`. */
  evidenceMax: 16,
  /** state: Names in one policy. More: `BAD_OPTION`. */
  policyNamesMax: 64,
  /** state: Signing keys that one name registers, one after the other. More: `REJECTED`. */
  keysPerNameMax: 256,
  /** state: Refusals of one gate under a rule. After that many it is refused for all arguments, until an admin forgets it. */
  refusalsMax: 8,
  /** state: Rules of gates in one state. More: `REJECTED`. */
  gateRulesMax: 100,
  /** state: The arguments of an action that needs approval under a rule, as JSON. More: `REJECTED`. */
  approvalCharactersMax: 16_384,
  /** state: Motions and signed ballots in one state, closed ones included. More: a new motion is `REJECTED`, until some are deleted. */
  motionsMax: 100_000,
  /** state: Areas that are held or waited for in one state. More: `OVERLOADED`. */
  areasMax: 1000,
  /** state: Areas that are waited for in one state. More: `OVERLOADED`. */
  areaWaitersMax: 64,
  /** state: Areas in one request. More: `BAD_OPTION`. */
  areasPerRequestMax: 32,
  /** state: The intent of a request for areas. More: `BAD_OPTION`. */
  intentCharactersMax: 300,
  /** state: Names with a role in one group, revoked ones included; one with a token counts twice. More: `REJECTED`, except for revocations. */
  grantRowsMax: 100_000,
  /** state: A client's identity in the entry that opens its session. A certificate with a longer name is refused. */
  clientIdBytesMax: 512,
  /** state: Denied commands that a state remembers. The log before the oldest of them can't be read any more: `COMPACTED`. */
  denialsMax: 65_536,
  /** state: How long a link of `quorate login` works. */
  loginLinkMsMax: 300_000,
  /** state: Browsers that are signed in under one name. One more signs out the oldest. */
  browsersPerNameMax: 8,
  /** state: Prefixes to which one role may be limited. More: `REJECTED`. */
  grantPrefixesMax: 32,
  /** state: Voters of one motion. More: `BAD_OPTION`. */
  motionVotersMax: 1000,
  /** state: Choices of one motion. More: `BAD_OPTION`. */
  motionChoicesMax: 100,
  /** state: The question of a motion, and the reason for a ballot. Longer: `BAD_OPTION`; for a reason, `REJECTED`. `get` and `list` leave out the ballots of a motion that exceeds `replyBytesMax`. */
  motionTextBytesMax: 4096, // 4 KiB
  /** state: How long a motion may be open: 30 days. Longer: `BAD_OPTION`. */
  motionMsMax: 2_592_000_000,
  /** state: Rows of all queues in one state: three per task, and one more for its key, its worker and each task that it waits for. Each queue takes one; an abandoned one keeps it until queues are listed. More: `REJECTED`. */
  queueRowsMax: 1_000_000,
  /** state: Idle workers of one queue that are told of new tasks. Others ask every ten seconds. */
  queueWaitersMax: 100,
  /** state: How often one task may be handed out. More: `BAD_OPTION`. */
  taskAttemptsMax: 1_000,
  /** state: How often workers that shut down cleanly may give back one task. From then on, each time counts as a failed attempt. */
  taskReturnsMax: 100,
  /** state: Tasks that one task may wait for. More: `BAD_OPTION`. */
  taskAfterMax: 100,
  /** state: Tasks that may wait for the same one. More: `REJECTED`. */
  taskWaitersMax: 1_000,
  /** state: Claims and delays that one command expires. The next commands expire the rest. */
  tasksDuePerCommandMax: 100,
  /** state: Nesting depth of plain data. Deeper: `BAD_VALUE`. This is far below the stack limit of any engine, which differs from agent to agent. */
  jsonDepthMax: 128,
  /** state: Values within one piece of plain data. More: `BAD_VALUE`. Also ends the copying of cyclic or repeated structures. */
  jsonValuesMax: 1_000_000,
  /** state: Characters of all strings in one value together. More: `TOO_LARGE`. An engine can't build a string beyond some size. */
  jsonCharactersMax: 16_777_216,
  /** state: A state machine's error message, or the reason for giving back a task: the rest is cut off. A longer reason for refusing a gate or revoking a statement is `REJECTED`. */
  rejectionCharactersMax: 300,
  /** state: Kinds of state in one group whose rules the log can name. A group with more keeps its current rules. */
  kindsOfStateMax: 1024,

  // ── snapshots ──
  /** agent: Applied bytes after which a snapshot is taken and the log compacted. The threshold is at least the last snapshot's size (a quarter of it while writes are slow), plus up to half as jitter. Until then, each sync takes about 150 bytes of memory. */
  snapshotLogBytes: 33_554_432, // 32 MiB
  /** wire, disk: The unit in which a snapshot is written, sent and read. */
  snapshotPieceBytesMax: 262_144, // 256 KiB
  /** agent: Pieces of one snapshot: 16 GiB in all. A larger one is not accepted from a peer, and not taken, so the log keeps growing. */
  snapshotPiecesMax: 65_536,
  /** wire, disk: The mechanism's own data in a snapshot: term or view, members with their addresses, certificate. */
  snapshotAnchorBytesMax: 65_536, // 64 KiB
  /** Pause after a failed snapshot, before the next attempt. */
  snapshotPausedMsMax: 30_000,
  /** Pieces that a receiver has requested and not yet received. */
  piecesAskedMax: 4,
  /** Snapshots that an agent takes at the same time, in all its groups: each keeps an old state in memory. The others wait, except with PBFT. */
  takingsMax: 1,
  /** Snapshots that an agent receives at the same time, in all its groups. Further offers wait. */
  arrivalsMax: 4,
  /** Shortest time after which an unanswered transfer message is sent again. */
  transferAnswerMsMax: 1000,
  /** A transfer that was silent for this long is aborted. The pieces that arrived stay. */
  transferSilenceMsMax: 10_000,

  // ── journal ──
  /** disk: The unit that a disk writes atomically. A synced block never shares one with a later write, so each sync costs the rest of a sector. */
  sectorBytes: 4096, // 4 KiB
  /** disk: One file of the journal. */
  segmentBytes: 16_777_216, // 16 MiB
  /** disk: One block, header included. More records wait for the next sync. */
  blockBytesMax: 4_194_304, // 4 MiB
  /** Bytes of records copied forward in one step, to keep the event loop responsive. Snapshot files are synced after as many. */
  pieceBytesMax: 1_048_576, // 1 MiB
  /** Runs of records copied into one piece. Each may lie in a block of its own. */
  runsCopiedMax: 256,
  /** Zeros written to the next segment between two syncs. More if the active segment fills faster. */
  zeroedBytesMax: 262_144, // 256 KiB
  /** Read-ahead when blocks are read back from the journal. */
  readAheadBytes: 65_536, // 64 KiB
  /** With more segments, the records still needed are copied out of mostly obsolete ones. */
  segmentsKeptMax: 4,
  /** Segments that wait to be recycled. More are deleted. */
  freeSegmentsMax: 2,

  // ── links and clients ──
  /** wire: A longer frame closes the connection. A command's answer that does not fit counts as no longer kept: `SESSION_EXPIRED`. */
  frameBytesMax: 4_194_304, // 4 MiB
  /** wire: The same for a frame from a client. A query that does not fit gets `TOO_LARGE`. */
  clientFrameBytesMax: 2_097_152, // 2 MiB
  /** Bytes written to one socket but not yet accepted by the kernel. */
  socketBufferBytesMax: 262_144, // 256 KiB
  /** agent: Bytes queued for one slow peer. More: the oldest `stream` messages are dropped, and the protocol sends them again. A client that sends faster than its agent reads is refused as overloaded. */
  linkQueueBytesMax: 16_777_216, // 16 MiB
  /** agent: Unanswered requests of one client connection. Further commands are read once some are answered. Each open watch is a request: further ones retry until there is room, and the client warns. */
  clientRequestsMax: 16_384,
  /** agent: Reads and orders that a connection may have beyond `clientRequestsMax`, so that its watches can't block them. More are refused as overloaded. */
  clientExtraRequestsMax: 1024,
  /** agent: Clients of one agent, and as many again over HTTP. It turns a further one away with `OVERLOADED`, and the client tries the next agent. */
  clientConnectionsMax: 1024,
  /** agent: Open HTTP requests with `wait` for a lease, areas, a gate or a task. More get 429, so that holders find a connection to renew and release. */
  httpWaitersMax: 1000,
  /** Connections that have not completed the handshake. One more closes the oldest. A pool may open all its connections before it uses one. */
  strangersMax: 1024,
  /** wire: A longer frame before the handshake is complete closes the connection. */
  handshakeBytesMax: 1024, // 1 KiB
  /** Time for the handshake. */
  handshakeMsMax: 5000,
  /** A peer that is silent for longer is reconnected. */
  linkSilenceMsMax: 5000,
  /** The same for the snapshot connection, while the other connection is active. */
  bulkSilenceMsMax: 25_000,
  /** Alternative addresses of a peer that does not answer. */
  placesPerPeerMax: 4,
  /** agent: If an agent is silent for longer (stopped or hanging), its client fails over to another one. */
  clientSilenceMsMax: 1500,
  /** Urgent frames queued for one peer. They are small, so a peer with this many does not read at all. */
  urgentQueueBytesMax: 1_048_576, // 1 MiB
  /** Messages queued for one agent within a process. More are lost; senders repeat them. */
  memoryLettersMax: 65_536,
  /** Group names kept in encoded form. */
  encodedGroupsMax: 8192,
  /** agent: Backups of one group that clients read from an agent at the same time. A further client retries until its timeout. */
  backupsMax: 4,
  /** agent: A backup that was not read for this long is closed. */
  backupIdleMsMax: 60_000,
  /** Number of recent disk syncs whose durations an agent reports. */
  syncTimesMax: 1024,
  /** agent: A disk counts as hanging when a sync takes this long. Log, `status` and `doctor` say so. */
  syncMsMax: 1000,
  /** Answers that wait for one client. With more, we stop reading its commands. */
  clientUnreadBytesMax: 1_048_576, // 1 MiB
  /** agent: A client that reads no answer for this long is disconnected, if 1 MiB of answers is waiting; over HTTP, if any is. Streams are cut after 30 s without room in the socket: over TCP, that can hit a client below 100 KB/s. */
  clientUnreadMsMax: 60_000,
  /** agent: Bodies of HTTP requests that are still arriving, together. More: those over 64 KiB get 429. */
  httpBodiesBytesMax: 67_108_864, // 64 MiB
  /** agent: Answers to commands that were in flight when we stopped reading a slow client. More: it is disconnected. Half of it bounds how many of its commands are in flight. */
  clientAnswersBytesMax: 67_108_864, // 64 MiB
  /** agent: The same for all clients of an agent. More: the client with the most waiting answers is disconnected. */
  agentAnswersBytesMax: 268_435_456, // 256 MiB
  /** agent: How long a stopping agent waits for others to take over its leaderships. */
  handOverMsMax: 500,
  /** agent: How long a stopping agent waits for snapshots that shorten its next start. */
  lastSnapshotMsMax: 4000,
  /** A client that we stopped reading is read again after this long without an answer: it may report a lost one. */
  clientPausedMsMax: 1000,
  /** Answers batched into one frame. */
  answerFrameBytesMax: 262_144, // 256 KiB
  /** Changes in one answer to a watcher. */
  watchAnswerChangesMax: 1000,
  /** The same in bytes. */
  watchAnswerBytesMax: 1_048_576, // 1 MiB
  /** Sessions whose clients an agent remembers in one group. One more drops the oldest, until its next command. */
  sessionRoutesMax: 20_000,

  // ── gossip ──
  /** wire: One datagram with all headers. Larger messages go over a stream, because one lost fragment would lose all. */
  datagramBytesMax: 1400,
  /** The part of a datagram for membership updates. The rest is for the message that carries them. */
  newsBytesMax: 1272,
  /** wire: A member's metadata: 506 bytes of tags, and 6 of versions. More: `TOO_LARGE`. */
  metadataBytesMax: 512,
  /** agent: Members that one agent knows, dead ones included. More are ignored until some are forgotten. */
  fleetMembersMax: 100_000,
  /** Forgotten members that are remembered as dead. One more: a late update may bring back the oldest. */
  buriedMembersMax: 10_000,
  /** Updates that an agent still spreads; of those about members, two per member if that is more. One more drops the one sent most often; comparing state finds it later. */
  rumoursMax: 4096,
  /** Highest health score (Lifeguard): an unhealthy agent waits up to this many times longer for an answer. */
  healthScoreMax: 7,
  /** Indirect probes that one agent runs for others at the same time. More requests are ignored. */
  probeErrandsMax: 1024,
  /** agent: Agents that `createConsensus("gossip", …)` runs in one process. More: `BAD_OPTION`. */
  localFleetMax: 1000,
  /** Connections for gossip. One more closes the oldest. */
  gossipStreamsMax: 256,
  /** wire: Members in one message of a state exchange. The rest follow in the next message. */
  exchangeMembersMax: 2000,
  /** agent: Members whose shared values are kept; each restart of a member counts as another one. Values of further ones are dropped. */
  ledgersMax: 100_000,
  /** wire: All shared values written by one agent; deleted and ended keys count for another day. More: `OVERLOADED`. */
  ledgerBytesMax: 1_048_576, // 1 MiB
  /** wire: A key of shared state, with its kind and name. Longer: `BAD_VALUE`. */
  sharedKeyBytesMax: 512,
  /** Shared values in one message, but at least one. The next comparison sends the rest. */
  deltasBytesMax: 1_048_576, // 1 MiB
  /** agent: A shared value with a timestamp further ahead of our clock is accepted, but does not advance the clock. The log says so. */
  clockAheadMsMax: 60_000,
  /** agent: A datagram of a program that uses Go's memberlist, after decompression. A larger one is dropped and counted. */
  memberlistPacketBytesMax: 65_536, // 64 KiB
  /** agent: The same for a message over a connection, which is closed. */
  memberlistStreamBytesMax: 20_971_520, // 20 MiB
  /** agent: Connections with such programs, in both directions. */
  memberlistStreamsMax: 128,
  /** agent: How long such a connection may last. */
  memberlistStreamMsMax: 10_000,

  // ── callers ──
  /** agent: A longer `timeoutMs` than a day is refused with `BAD_OPTION`. */
  callTimeoutMsMax: 86_400_000,
  /** agent: Commands of one session that wait to be sent; most calls are one each. More: `OVERLOADED`, except for renewals and, up to twice as many, releases. */
  waitingCallsMax: 65_536,
  /** Answers kept for callers that had given up before they arrived, with at most `sessionAnswersBytesMax`. */
  lateAnswersMax: 1024,
  /** agent: Input that a command reads whole: a value, past votes, or decisions from stdin or a pipe. More: `TOO_LARGE`. A file with one decision a line or row may have any size. */
  decisionFileBytesMax: 268_435_456, // 256 MiB
  /** agent: A repeated id in a file of decisions is refused if at most this many ids lie between. Otherwise both lines may be decided. */
  decisionIdsMax: 1_048_576,
  /** agent: Characters in one line or row of a file of decisions or tasks. More: `TOO_LARGE`. */
  lineCharactersMax: 8_388_608,
};

export type Limits = { readonly [Name in keyof typeof declared]: number };

export const limits: Limits = declared;
