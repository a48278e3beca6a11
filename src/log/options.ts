/** The options of one member of a group. */
import {
  assert,
  limits,
  type AgentId,
  type Contradiction,
  type Limits,
  type Members,
  type Prng,
  type RangeChecksum,
} from "../core/index.ts";
import type { Checkpoint, LogEnd } from "./messages.ts";

export const logMechanisms = ["raft", "paxos"] as const;
export type LogMechanism = (typeof logMechanisms)[number];

const lowered = [
  "appendBytesMax",
  "inFlightAppendsMax",
  "inFlightEntriesMax",
  "inFlightBytesMax",
  "uncommittedBytesMax",
  "applyBytesMax",
  "logTailBytesMax",
  "logKeptBytesMax",
  "logHeldBytesMax",
  "checkpointEntriesMax",
] as const;

/** Limits that a simulation makes small, so that a short run fills windows and compacts the log. */
export type LogLimits = Pick<Limits, (typeof lowered)[number]>;

/** What the host remembers from before a restart, beyond the journal. */
export interface Remembered {
  /** An entry that was committed, and durable here. */
  readonly decided?: LogEnd | undefined;
  /** Why the member had stopped; it stays stopped (R99). */
  readonly contradiction?: Contradiction | undefined;
  /** Its last checkpoint that differed from the leader's (R107). */
  readonly diverged?: Checkpoint | undefined;
}

export interface LogOptions {
  readonly self: AgentId;
  /** The founders, or `unknownMembers` if this agent joins a group. A base record in the journal takes precedence. */
  readonly members: Members;
  readonly prng: Prng;
  /** The range, both ends included, from which each election timeout is drawn. */
  readonly electionTimeoutMs: readonly [number, number];
  /** The heartbeat interval: at most half of the shortest election timeout. */
  readonly heartbeatMs: number;
  /** 0 to `limits.priorityMax`, 50 by default. The available voter with the highest should lead. 0: avoids leading (R42). */
  readonly priority?: number | undefined;
  /**
   * False by default. If true, this agent answers reads by lease while it leads, and pledges its vote to other leaders. Only
   * voters that pledge count towards a lease. `lease.ts` says what this assumes about clocks.
   */
  readonly leaseReads?: boolean | undefined;
  /** For members on one machine. Absent: every follower gets every entry at once. */
  readonly thrift?: ThriftOptions | undefined;
  /**
   * For an agent that rejoins with an empty disk after its removal: the end of a log that contains the removal, committed or
   * not. Its old promises are void, but members that have not heard of the removal may still count on them (R97). Needed
   * only at the first start: the journal then has it.
   */
  readonly beginsAnew?: LogEnd | undefined;
  /** This agent's public key. If the log has another one for its name, it does not campaign (R102). */
  readonly publicKey?: Uint8Array | undefined;
  readonly remembers?: Remembered | undefined;
  /**
   * For a sole voter whose state is ahead of its snapshot: the last entry that the state has. Delivery starts after it. The constructor
   * throws `BAD_OPTION` if the log lacks that entry, or if there are other voters.
   */
  readonly applied?: LogEnd | undefined;
  /** The platform's faster CRC-32. Must give the same results as `crc32Range`, the default. */
  readonly checksum?: RangeChecksum | undefined;
  readonly limits?: Partial<LogLimits>;
  /** Absent: an idle group keeps sending heartbeats. Else the host must watch the peers of a hibernating group (`Hibernation`). */
  readonly hibernation?: HibernationOptions | undefined;
}

/** During steady writes, followers that the quorum does not need get their entries in batches. */
export interface ThriftOptions {
  /** The time between two batches; at most the heartbeat interval. Twice this time without a write is a pause. */
  readonly deferralMsMax: number;
  /** Writes are steady after this time without a pause, and without a caller at that follower. */
  readonly steadyAfterMs: number;
}

export interface HibernationOptions {
  /** The leader makes its group hibernate after this many idle heartbeats. */
  readonly quietBeats: number;
  /** The leader renews a hibernation within this time. A follower wakes if that has not happened after twice this time. */
  readonly renewalMs: number;
}

export const priorityDefault = 50;

/** The paper suggests these for networks with latencies well below 15 ms (section 9.3). */
export const logTimings = { electionTimeoutMs: [150, 300], heartbeatMs: 50 } as const;

/** Entering and leaving hibernation cost about as much as two heartbeats, so a group should hibernate for longer than that. */
export const logHibernation: HibernationOptions = { quietBeats: 1, renewalMs: 180_000 };

/** With one caller, 3 ms give 10 % more writes, and 10 ms give 17 %. */
export const logThrift: ThriftOptions = { deferralMsMax: 10, steadyAfterMs: 100 };

/** The named limits: each as given, or its default. */
export function chosenLimits<K extends keyof Limits>(
  names: readonly K[],
  given: Partial<Pick<Limits, K>> = {},
): Pick<Limits, K> {
  const chosen = Object.fromEntries(names.map((name) => [name, given[name] ?? limits[name]]));
  for (const value of Object.values(chosen)) {
    assert(Number.isSafeInteger(value) && value > 0, "a limit is a positive integer");
  }
  return chosen as Pick<Limits, K>;
}

export function logLimits(given?: Partial<LogLimits>): LogLimits {
  const chosen = chosenLimits(lowered, given);
  assert(
    chosen.inFlightAppendsMax <= limits.inFlightAppendsMax,
    "the sends of one input fit into the outbox",
  );
  assert(chosen.appendBytesMax <= limits.batchBytesMax, "a run fits into a record");
  return chosen;
}

// One input can fill every peer's window and also send each peer a commit, a heartbeat and a read answer. The leader also
// keeps sending to removed members for a while; these are at most as many as the outgoing voters of a joint configuration.
export const peersMax: number = 2 * limits.votersMax + limits.learnersMax;
assert(peersMax * (limits.inFlightAppendsMax + 4) <= limits.laneEffectsMax, "the sends of one input fit");
assert(limits.appendRunsMax + 4 <= limits.laneEffectsMax, "the records of one input fit");
assert(limits.applyRunsMax <= limits.laneEffectsMax, "the commits of one input fit");
assert(2 * limits.readTicketsMax + 4 <= limits.laneEffectsMax, "the events of one input fit");
