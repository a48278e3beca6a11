/** Arbitrary messages and records of the log, for tests of its codec. */
import * as fc from "fast-check";
import {
  concatBytes,
  encodeCommand,
  limits,
  enterJoint,
  membersOf,
  planMembers,
  stampEntry,
  unknownMembers,
  type Address,
  type AgentId,
  type LogIndex,
  type Members,
  type Micros,
  type Refusal,
  type Run,
  type Term,
  type Ticket,
} from "../core/index.ts";
import { encodeMembers } from "./fields.ts";
import type { HardState, LogMessage, LogPromise, LogRecord } from "./messages.ts";

export type Word = LogMessage | LogPromise;

const number = fc.maxSafeNat();
const index = number as fc.Arbitrary<LogIndex>;
const term = number as fc.Arbitrary<Term>;
const ticket = number as fc.Arbitrary<Ticket>;
const id = fc.stringMatching(/^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$/) as fc.Arbitrary<AgentId>;
const ids = (maxLength: number): fc.Arbitrary<AgentId[]> => fc.uniqueArray(id, { maxLength });

const refusal: fc.Arbitrary<Refusal> = fc.oneof(
  fc.constant<Refusal>({ kind: "notLeader" }),
  fc.record({ kind: fc.constant("notLeader" as const), leader: id }),
  fc.record({ kind: fc.constant("overloaded" as const), inFlight: number, inFlightMax: number }),
  fc.record({
    kind: fc.constant("busy" as const),
    because: fc.constantFrom("memberChange" as const, "transfer" as const, "election" as const),
  }),
  fc.record({
    kind: fc.constant("badChange" as const),
    fault: fc.constantFrom("joint" as const, "noVoters" as const, "tooManyVoters" as const),
  }),
  fc.record({ kind: fc.constant("notReady" as const), agents: ids(7) }),
  fc.constant<Refusal>({ kind: "diskFull" }),
  fc.constant<Refusal>({ kind: "closed" }),
);

/** Without a change, planned, or joint. */
const members: fc.Arbitrary<Members> = fc
  .record({
    all: fc.uniqueArray(id, { minLength: 1, maxLength: 7 }),
    kinds: fc.array(fc.constantFrom("voter" as const, "learner" as const, "removed" as const), {
      maxLength: 7,
    }),
    address: fc.string({ maxLength: 20 }) as fc.Arbitrary<Address>,
    isJoint: fc.boolean(),
  })
  .map(({ all, kinds, address, isJoint }) => {
    const steps = kinds.slice(0, all.length).map((kind, position) => ({ kind, id: all[position]! }));
    const addresses = new Map(all.slice(-2).map((who) => [who, address]));
    const keys = new Map(all.map((who, position) => [who, new Uint8Array(32).fill(position)]));
    const quorums = isJoint ? { replicationQuorum: 2, electionQuorum: 2 } : undefined;
    const founding = membersOf(all.slice(0, 3), all.slice(3, 5), quorums);
    const result = planMembers(founding, { steps, addresses, keys });
    if (result.kind === "fault") return founding;
    return isJoint && result.members.next.length > 0 ? enterJoint(result.members) : result.members;
  });
const memberRecord = fc.oneof({ weight: 9, arbitrary: members }, fc.constant(unknownMembers));

export const membersEntry = (of: Members): Uint8Array =>
  encodeCommand({ kind: "members", session: 0, sequence: 0, unsettled: 0 }, encodeMembers(of));

const command = fc
  .record({
    session: number,
    sequence: number,
    unsettled: fc.nat(),
    payload: fc.uint8Array({ maxLength: 40 }),
  })
  .map(({ payload, ...header }) => encodeCommand({ kind: "command", ...header }, payload));

export function stampedRun(first: number, terms: readonly number[], commands: readonly Uint8Array[]): Run {
  const stamped = commands.map((bytes, position) => {
    const entry = bytes.slice();
    stampEntry(entry, 0, (first + position) as LogIndex, terms[position]! as Term, 1000);
    return entry;
  });
  return {
    first: first as LogIndex,
    last: (first + commands.length - 1) as LogIndex,
    bytes: concatBytes(stamped),
  };
}

export const run = fc
  .record({
    first: fc.integer({ min: 1, max: 2 ** 40 }),
    commands: fc.array(fc.oneof({ weight: 4, arbitrary: command }, members.map(membersEntry)), {
      minLength: 1,
      maxLength: 4,
    }),
    base: fc.integer({ min: 1, max: 1000 }),
  })
  .map(({ first, commands, base }) =>
    stampedRun(
      first,
      commands.map((_, position) => base + position),
      commands,
    ),
  );

const pledge = fc.integer({ min: 1 }) as fc.Arbitrary<Micros>;
const end = fc.record({ term, index });
const logEnd = { term, lastIndex: index, lastTerm: term };
const base = fc.record({ index, voters: ids(7) });
export const word: fc.Arbitrary<Word> = fc.oneof(
  fc.record(
    { kind: fc.constant("preVoteRequest" as const), ...logEnd, base },
    { requiredKeys: ["kind", "term", "lastIndex", "lastTerm"] },
  ),
  fc.record(
    { kind: fc.constant("voteRequest" as const), ...logEnd, transfer: fc.constant(true as const), base },
    { requiredKeys: ["kind", "term", "lastIndex", "lastTerm"] },
  ),
  fc.record({ kind: fc.constant("campaignNow" as const), term }),
  fc.record(
    { kind: fc.constant("ballotRequest" as const), ticket, end, base },
    { requiredKeys: ["kind", "ticket", "end"] },
  ),
  fc.record({ kind: fc.constant("ballotAnswer" as const), ticket, term, isFree: fc.boolean(), end }),
  fc.record(
    {
      kind: fc.constant("prepare" as const),
      term,
      end,
      transfer: fc.constant(true as const),
      quorums: fc.constant({ replicationQuorum: 2, electionQuorum: 4 }),
      base,
    },
    { requiredKeys: ["kind", "term", "end"] },
  ),
  fc.record({ kind: fc.constant("promised" as const), term, granted: fc.boolean(), end }),
  fc.record({ kind: fc.constant("suffixRequest" as const), ticket, term, index, indexTerm: term }),
  fc.record({ kind: fc.constant("preVoteAnswer" as const), term, granted: fc.boolean() }),
  fc.record({ kind: fc.constant("voteAnswer" as const), term, granted: fc.boolean() }),
  fc.record({ kind: fc.constant("appendMatched" as const), term, matched: index }),
  fc.record({
    kind: fc.constant("appendRejected" as const),
    term,
    prevIndex: index,
    hintIndex: index,
    hintTerm: term,
  }),
  fc.record(
    {
      kind: fc.constant("heartbeat" as const),
      term,
      commit: index,
      round: number,
      checkpoint: fc.record({ index, digest: fc.uint8Array({ maxLength: 64 }) }),
      nextPriority: fc.integer({ min: 1, max: limits.priorityMax }),
      heldFrom: index.filter((value) => value > 0),
    },
    { requiredKeys: ["kind", "term", "commit", "round"] },
  ),
  fc.record(
    {
      kind: fc.constant("heartbeatAnswer" as const),
      term,
      round: number,
      priority: fc.integer({ min: 0, max: limits.priorityMax }),
      pledge,
      checkpoint: fc.record({ index, digest: fc.uint8Array({ maxLength: 64 }) }),
    },
    { requiredKeys: ["kind", "term", "round"] },
  ),
  fc.record({ kind: fc.constant("commit" as const), term, commit: index }),
  fc.record({ kind: fc.constant("hibernate" as const), term, last: index }),
  fc.record({ kind: fc.constant("hibernating" as const), term, last: index }),
  fc.record({ kind: fc.constant("wakeUp" as const), term }),
  fc.record({ kind: fc.constant("forward" as const), term, commands: fc.array(command, { maxLength: 4 }) }),
  fc.record({
    kind: fc.constant("forwardRefused" as const),
    commands: fc.array(fc.record({ session: number, sequence: number }), { maxLength: 4 }),
    refusal,
  }),
  fc.record({ kind: fc.constant("readRequest" as const), ticket }),
  fc.record({
    kind: fc.constant("readAnswer" as const),
    ticket,
    outcome: fc.oneof(refusal, fc.record({ kind: fc.constant("index" as const), index })),
  }),
  run.map((one): Word => ({
    kind: "suffix",
    ticket: 4 as Ticket,
    term: 2000 as Term,
    prevIndex: (one.first - 1) as LogIndex,
    prevTerm: 0 as Term,
    runs: [one],
  })),
  run.map((one): Word => ({
    kind: "append",
    term: 2000 as Term,
    prevIndex: (one.first - 1) as LogIndex,
    prevTerm: 0 as Term,
    commit: 3 as LogIndex,
    runs: [one],
  })),
);

const hardState: fc.Arbitrary<HardState> = fc.record(
  { term, votedFor: id, pledge, votesFrom: fc.record({ term, index }) },
  { requiredKeys: ["term"] },
);
export const record: fc.Arbitrary<LogRecord> = fc.oneof(
  fc.record(
    {
      kind: fc.constant("base" as const),
      index,
      term,
      time: number,
      members: memberRecord,
      snapshot: fc.record({ digest: fc.uint8Array({ maxLength: 64 }), byteLength: number }),
      hardState,
    },
    { requiredKeys: ["kind", "index", "term", "time", "members"] },
  ),
  hardState.map((one): LogRecord => ({ kind: "hardState", ...one })),
  run.map((one): LogRecord => ({ kind: "entries", run: one })),
);
