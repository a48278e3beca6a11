/**
 * Encodes messages and records. The head has the kind and the fields in the order in which they are listed here, numbers
 * little-endian; the tail has the commands of requests, unchanged. Decoding throws `MalformedError` for anything that encoding
 * does not produce.
 */
import {
  crc32Range,
  limits,
  MalformedError,
  ByteReader,
  ByteWriter,
  type Encoded,
  type ProtocolCodec,
  type RangeChecksum,
  type WireVersion,
} from "../core/index.ts";
import {
  boolean,
  bytes,
  decodeParts,
  embedded,
  encodeParts,
  list,
  optional,
  struct,
  uint16,
  uint53,
  union,
  type Layout,
} from "../log/layout.ts";
import { has } from "../log/additions.ts";
import { index } from "../log/fields.ts";
import { runOfBatch } from "./batches.ts";
import {
  batch,
  checkpointProof,
  content,
  decision,
  digest,
  newView,
  preparedProof,
  request,
  sequence,
  signature,
  snapshotProof,
  view,
  viewChange,
} from "./fields.ts";
import type {
  BaseRecord,
  ExecutedRecord,
  PbftMessage,
  PbftPromise,
  PbftProtocol,
  PbftRecord,
  SequenceVote,
  SnapshotName,
  Stamp,
  StateVote,
  Status,
  ViewRecord,
} from "./messages.ts";
import { bringsRules } from "./rules.ts";

/** The first wire version with PBFT. */
const addedIn: WireVersion = 2;

const vote: Layout<Omit<SequenceVote<never>, "kind">> = struct({ view, sequence, digest, signature });
const checkpointVote: Layout<Omit<StateVote, "kind">> = struct({ sequence, digest, signature });

const status: Layout<Omit<Status, "kind">> = struct({
  view,
  isActive: boolean,
  complains: boolean,
  stable: sequence,
  executed: sequence,
  asks: boolean,
});

/** Wire format: never change a number. */
const message: Layout<PbftMessage | PbftPromise> = union("a message", {
  request: [1, struct({ request })],
  prePrepare: [2, struct({ view, sequence, signature, batch })],
  prepare: [3, vote],
  commit: [4, vote],
  checkpoint: [5, checkpointVote],
  checkpointNews: [6, struct({ proof: checkpointProof })],
  viewChange: [7, viewChange],
  newView: [8, newView],
  status: [9, status],
  decisionsRequest: [10, struct({ after: sequence })],
  decisions: [11, struct({ decisions: list(decision, limits.decisionsPerMessageMax) })],
  batchRequest: [12, struct({ sequence, digest })],
  batchAnswer: [13, struct({ sequence, batch })],
  snapshot: [14, checkpointVote],
  snapshotNews: [15, struct({ proof: snapshotProof })],
});

const stamp: Layout<Stamp> = struct({
  first: index,
  term: view,
  time: uint53,
  opens: boolean,
  closes: boolean,
  repeated: list(uint16, limits.requestsPerBatchMax),
});

const snapshotName: Layout<SnapshotName> = struct({ digest: bytes, byteLength: uint53, hash: digest });

/** The entries follow from the decision and its stamp. */
type StoredRecord = Exclude<PbftRecord, ExecutedRecord> | Omit<ExecutedRecord, "run">;

const viewRecord: Layout<Omit<ViewRecord, "kind">> = struct({
  view,
  isActive: boolean,
  numbersThrough: uint53,
  newView: optional(newView),
  change: optional(viewChange),
});

const base: Layout<Omit<BaseRecord, "kind">> = struct({
  content: embedded(content),
  snapshot: optional(snapshotName),
  proof: optional(snapshotProof),
  latest: embedded(content),
});

/** Disk format: never change a number. */
const record: Layout<StoredRecord> = union("a record", {
  standing: [1, viewRecord],
  accepted: [2, struct({ view, sequence, proposed: signature, batch })],
  prepared: [3, struct({ proof: preparedProof })],
  executed: [4, struct({ stamp, content: optional(embedded(content)), decision })],
  stable: [5, struct({ proof: checkpointProof })],
  base: [6, base],
});

/** A peer that gets an entry which its version lacks closes the connection. */
function isSupported(value: PbftMessage | PbftPromise, version: WireVersion): boolean {
  if (has(version, "entry.rules")) return true;
  if (version < addedIn) return false;
  if (value.kind === "decisions") return !value.decisions.some((decided) => bringsRules(decided.batch));
  if (value.kind === "request") return !bringsRules({ requests: [value.request] });
  return !("batch" in value && bringsRules(value.batch));
}

/** `checksum`: the platform's faster CRC-32. Must equal `crc32Range`. */
export function pbftCodecWith(checksum: RangeChecksum): ProtocolCodec<PbftProtocol> {
  return {
    encodeMessage: (value: PbftMessage | PbftPromise, version: WireVersion): Encoded | undefined =>
      isSupported(value, version) ? encodeParts(message, value) : undefined,
    decodeMessage(head: Uint8Array, tail: Uint8Array, version: WireVersion): PbftMessage | PbftPromise {
      if (version < addedIn) throw new MalformedError("a message that its version does not have");
      return decodeParts(message, head, tail);
    },
    encodeRecord(value: PbftRecord): Encoded {
      const { head, tail } = encodeParts(record, value);
      // The kind does not determine the length of the head, so we store it.
      return { head: new ByteWriter().bytes(head).finish(), tail };
    },
    decodeRecord(stored: Uint8Array): PbftRecord {
      const whole = new ByteReader(stored);
      const value = decodeParts(record, whole.bytes(), whole.rest());
      if (value.kind !== "executed") return value;
      const run = runOfBatch(value.decision.batch, value.stamp, checksum);
      return run === undefined ? value : { ...value, run };
    },
  };
}

export const pbftCodec: ProtocolCodec<PbftProtocol> = pbftCodecWith(crc32Range);
