/** Proposals: the leader stamps commands and appends them to its log, a follower forwards them. */
import {
  assert,
  emptyBytes,
  encodeCommand,
  entryLength,
  entrySequence,
  entrySession,
  isProposable,
  limits,
  stampEntry,
  type AgentId,
  type LogIndex,
  type Refusal,
} from "../core/index.ts";
import type { Forward } from "./messages.ts";
import { notLeader } from "./reads.ts";
import { persist } from "./records.ts";
import { replicate } from "./replication.ts";
import type { LeaderState, LogState } from "./state.ts";

export type ProposeResult = { kind: "accepted"; count: number; first?: LogIndex } | Refusal;

/** Accepts all of the commands or none. */
export function propose(state: LogState, commands: readonly Uint8Array[]): ProposeResult {
  const { role } = state;
  if (role.kind === "leader") return append(state, role, commands);
  if (role.kind !== "follower" || role.leader === undefined) return notLeader(state.leader);
  // The leader accepts commands only from members.
  if (!state.isMember(state.self)) return notLeader(state.leader);
  checkBatch(commands);
  if (commands.length > 0) {
    const message: Forward = { kind: "forward", term: state.term, commands };
    state.send(role.leader, message, "stream");
  }
  return { kind: "accepted", count: commands.length };
}

/** Appends forwarded commands, whatever their term: sessions make sure that each is applied once. */
export function receiveForward(state: LogState, from: AgentId, message: Forward): void {
  const { commands } = message;
  const { role } = state;
  const isTaken = role.kind === "leader" && state.isMember(from);
  const result = isTaken ? append(state, role, commands) : notLeader(state.leader);
  if (result.kind === "accepted") {
    const peer = role.kind === "leader" ? role.peers.get(from) : undefined;
    if (peer !== undefined) peer.forwardedThrough = state.log.last;
    return;
  }
  const names = commands.map((command) => ({
    session: entrySession(command, 0),
    sequence: entrySequence(command, 0),
  }));
  state.send(from, { kind: "forwardRefused", commands: names, refusal: result }, "stream");
}

/** Appends the leader's own entry, without replicating it. Only `noop` sets the leader's clock (R98). */
export function appendOwn(
  state: LogState,
  leading: LeaderState,
  kind: "noop" | "members" | "rules",
  payload: Uint8Array,
): void {
  if (kind === "noop") leading.clock.set(state.now);
  const bytes = encodeCommand({ kind, session: 0, sequence: 0, unsettled: 0 }, payload);
  const index = (state.log.last + 1) as LogIndex;
  stampEntry(bytes, 0, index, state.term, leading.clock.at(state.now));
  persist(state, { kind: "entries", run: { first: index, last: index, bytes } });
}

/** Refused until the leader's first entry is committed: entries of earlier leaders may still change the rules. */
export function changeRules(state: LogState, payload: Uint8Array): { kind: "accepted" } | Refusal {
  const { role } = state;
  if (role.kind !== "leader") return notLeader(state.leader);
  if (role.transfer !== undefined) return { kind: "busy", because: "transfer" };
  if (state.commitIndex < role.firstIndex) return { kind: "busy", because: "election" };
  appendOwn(state, role, "rules", payload);
  replicate(state, role);
  return { kind: "accepted" };
}

function append(state: LogState, leading: LeaderState, commands: readonly Uint8Array[]): ProposeResult {
  if (leading.transfer !== undefined) return { kind: "busy", because: "transfer" };
  const byteLength = checkBatch(commands);
  const inFlight = state.log.bytesAppended - leading.committedBytes;
  const inFlightMax = state.limits.uncommittedBytesMax;
  if (inFlight > 0 && inFlight + byteLength > inFlightMax)
    return { kind: "overloaded", inFlight, inFlightMax };
  // No limit applies: the entry is small, and there is at most one for each batch.
  if (leading.clock.mustBeSet(state.now)) appendOwn(state, leading, "noop", emptyBytes);
  const first = (state.log.last + 1) as LogIndex;
  const time = leading.clock.stamp(state.now);
  for (let from = 0; from < commands.length;) from = appendRun(state, time, commands, from);
  replicate(state, leading);
  return { kind: "accepted", count: commands.length, first };
}

/** Asserts that the batch is within the limits. Returns its size in bytes. */
function checkBatch(commands: readonly Uint8Array[]): number {
  let byteLength = 0;
  for (const command of commands) {
    assert(entryLength(command, 0) === command.length, "a command is exactly one entry");
    assert(isProposable(command, 0), "only commands and sessions are proposed");
    byteLength += command.length;
  }
  assert(commands.length <= limits.batchEntriesMax, "a batch is within the limit on its entries");
  assert(byteLength <= limits.batchBytesMax, "a batch is within the limit on its bytes");
  return byteLength;
}

/** Appends one run, in one record: as many commands as fit into one append. Returns the position of the next command. */
function appendRun(state: LogState, time: number, commands: readonly Uint8Array[], from: number): number {
  let byteLength = 0;
  let to = from;
  while (to < commands.length) {
    const after = byteLength + commands[to]!.length;
    if (to > from && after > state.limits.appendBytesMax) break;
    byteLength = after;
    to += 1;
  }
  const bytes = state.slab.take(byteLength);
  const first = (state.log.last + 1) as LogIndex;
  let offset = 0;
  for (let position = from; position < to; position++) {
    const command = commands[position]!;
    bytes.set(command, offset);
    const index = (first + position - from) as LogIndex;
    stampEntry(bytes, offset, index, state.term, time, state.checksum);
    offset += command.length;
  }
  const last = (first + to - from - 1) as LogIndex;
  persist(state, { kind: "entries", run: { first, last, bytes } });
  return to;
}
