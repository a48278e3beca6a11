/** Options and limits of a PBFT member. */
import {
  assert,
  limits,
  type AgentId,
  type Cryptography,
  type GroupName,
  type Limits,
  type LogIndex,
  type Prng,
  type RangeChecksum,
} from "../core/index.ts";
import { chosenLimits } from "../log/options.ts";

const lowered = [
  "inFlightBatchesMax",
  "uncommittedBytesMax",
  "applyBytesMax",
  "snapshotLogBytes",
  "logTailBytesMax",
  "logKeptBytesMax",
] as const;

/** Limits that simulations lower, so that short runs fill windows and reach checkpoints. */
export interface PbftLimits extends Pick<Limits, (typeof lowered)[number]> {
  /** Sequence numbers between checkpoints. Must be the same at every member, as must `snapshotLogBytes`. */
  readonly checkpointSequences: number;
}

/** A member and the key that verifies its signatures. */
export interface PbftMember {
  readonly id: AgentId;
  /** Ed25519, 32 bytes. */
  readonly publicKey: Uint8Array;
}

export interface PbftOptions {
  readonly self: AgentId;
  /** Part of everything that is signed, so that no signature counts in another cluster or group. */
  readonly cluster: Uint8Array;
  readonly group: GroupName;
  /** All members, including `self`, in any order. Membership never changes. */
  readonly members: readonly PbftMember[];
  /** Must verify signatures with the keys in `members`. */
  readonly cryptography: Cryptography;
  /** The log starts after this index, the same at every member. Above 0 if an earlier group may have used lower indexes. */
  readonly startsBehind?: LogIndex | undefined;
  readonly prng: Prng;
  /**
   * Timeouts of a waiting request: when to broadcast it, and when to complain about the primary. The second doubles
   * with every view that executes nothing.
   */
  readonly patienceMs: readonly [number, number];
  /** How often a member that lacks something broadcasts its status. The interval grows while nothing changes. */
  readonly statusMs: number;
  /** The platform's faster CRC-32. Must equal `crc32Range`, the default. */
  readonly checksum?: RangeChecksum | undefined;
  readonly limits?: Partial<PbftLimits> | undefined;
}

/** Size of the window of sequence numbers: two checkpoint intervals (the paper's L = 2K). */
export function windowOf({ checkpointSequences }: PbftLimits): number {
  return 2 * checkpointSequences;
}

export function pbftLimits(given: Partial<PbftLimits> = {}): PbftLimits {
  const { checkpointSequences = limits.checkpointSequencesMax } = given;
  assert(
    checkpointSequences > 0 && checkpointSequences <= limits.checkpointSequencesMax,
    "checkpointSequences must not exceed its limit, so that one input fits into the outbox",
  );
  return { checkpointSequences, ...chosenLimits(lowered, given) };
}
