/**
 * Disaster recovery after a majority of voters is lost for good: an operator names new voters, without any agreement. Keeps
 * everything in this agent's log, committed or not; entries that only the lost voters had are gone. The agent must be stopped
 * and its journal intact. The caller must make sure that no old voter is heard again, by changing the cluster id.
 */
import {
  encodeCommand,
  isSound,
  assert,
  stampEntry,
  type LogIndex,
  type Members,
  type Recovered,
  type Term,
} from "../core/index.ts";
import { encodeMembers } from "./fields.ts";
import type { BaseRecord, LogProtocol, LogRecord } from "./messages.ts";
import type { LogOptions } from "./options.ts";
import { recover } from "./records.ts";
import { LogState } from "./state.ts";

/** The state on the agent's disk. Of several survivors, choose the one with the highest `lastTerm`, then the highest `last`. */
export interface Survivor {
  readonly term: Term;
  readonly lastTerm: Term;
  readonly last: LogIndex;
  readonly members: Members;
}

export interface Forced {
  readonly before: Survivor;
  /** To append to the journal, in this order. */
  readonly records: readonly LogRecord[];
}

/**
 * `wall`: the current time in microseconds; logged time continues from there or later. `base`: a snapshot of everything in
 * the log, at a higher index, from which the group continues.
 */
export function forceMembers(
  options: LogOptions,
  recovered: Recovered<LogProtocol>,
  members: Members,
  wall: number,
  base?: BaseRecord,
): Forced {
  assert(
    isSound(members) && members.voters.includes(options.self),
    "R60: the surviving agent is among the new voters",
  );
  const state = new LogState(options);
  recover(state, recovered);
  const { log } = state;
  // In a new term, no other agent can have an entry with the same index and term.
  const term = (state.term + 1) as Term;
  assert(base === undefined || base.index > log.last, "S32: no index is used again");
  const index = ((base?.index ?? log.last) + 1) as LogIndex;
  const bytes = encodeCommand(
    { kind: "forcedMembers", session: 0, sequence: 0, unsettled: 0 },
    encodeMembers(members),
  );
  stampEntry(bytes, 0, index, term, Math.max(log.lastTime(), wall));
  return {
    before: { term: state.term, lastTerm: log.lastTerm, last: log.last, members: state.members },
    records: [
      ...(base === undefined ? [] : [base]),
      { kind: "hardState", term, votedFor: options.self },
      { kind: "entries", run: { first: index, last: index, bytes } },
    ],
  };
}
