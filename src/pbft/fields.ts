/** Layouts that messages and records share. */
import {
  digestBytes,
  limits,
  MalformedError,
  signatureBytes,
  splitCommands,
  type Sequence,
  type Term,
} from "../core/index.ts";
import {
  boolean,
  bytes,
  checked,
  constant,
  decode,
  encode,
  fixedBytes,
  list,
  oneOf,
  pair,
  struct,
  uint16,
  uint32,
  uint53,
  uint8,
  union,
  type FieldLayouts,
  type Layout,
} from "../log/layout.ts";
import { index } from "../log/fields.ts";
import type { NamedRequest } from "./batches.ts";
import type { Certificate } from "./certificate.ts";
import type { ConflictingStatements, Evidence, SignedStatement } from "./evidence.ts";
import type {
  Batch,
  CheckpointContent,
  CheckpointProof,
  Decision,
  NewView,
  PreparedProof,
  Request,
  Signed,
  SignedViewChange,
  SnapshotProof,
  ViewChange,
} from "./messages.ts";
import { uniqueStatementKinds } from "./statements.ts";

/** A window spans two checkpoint intervals. */
const preparedMax = 2 * limits.checkpointSequencesMax;

export const view = uint53 as Layout<Term>;
export const sequence = uint53 as Layout<Sequence>;
export const digest: Layout<Uint8Array> = fixedBytes(digestBytes);
export const signature: Layout<Uint8Array> = fixedBytes(signatureBytes);

/** Signers come in the order of places, each once. */
function byPlace<T extends { readonly place: number }>(layout: Layout<T>): Layout<readonly T[]> {
  return checked(list(layout, limits.votersMax), (signed) => {
    let last = -1;
    for (const { place } of signed) {
      if (place >= limits.votersMax) throw new MalformedError("a signer's place is too high");
      if (place <= last) throw new MalformedError("signers are out of order");
      last = place;
    }
  });
}

const signatures: Layout<readonly Signed[]> = byPlace(struct<Signed>({ place: uint8, signature }));

// ── requests and batches ──

/** The length goes in the head, the bytes in the tail. */
const commands: Layout<Uint8Array> = {
  write(value, head, tail) {
    head.uint32(value.length);
    tail.push(value);
  },
  read(head, tail) {
    const byteLength = head.uint32();
    if (byteLength > limits.batchBytesMax) throw new MalformedError("a request beyond the limit");
    const value = tail.raw(byteLength);
    splitCommands(value);
    return value;
  },
};

export const request: Layout<Request> = checked(
  struct<Request>({ proposer: uint8, number: uint53, signature, commands }),
  ({ proposer }) => {
    if (proposer >= limits.votersMax) throw new MalformedError("a request's proposer is out of range");
  },
);

export const batch: Layout<Batch> = checked(
  struct<Batch>({
    view,
    time: uint53,
    setsClock: boolean,
    requests: list(request, limits.requestsPerBatchMax),
  }),
  ({ requests }) => {
    const byteLength = requests.reduce((sum, each) => sum + each.commands.length, 0);
    if (byteLength > limits.batchBytesMax) throw new MalformedError("a batch beyond the limit");
  },
);

export const decision: Layout<Decision> = struct({ sequence, view, commits: signatures, batch });

// ── checkpoints ──

/** Members sign these bytes, and every snapshot contains them. */
export const content: Layout<CheckpointContent> = struct({
  sequence,
  index,
  term: view,
  time: uint53,
  sinceSnapshot: uint53,
  executed: list(bytes, limits.votersMax, uint8),
});

export function encodeContent(value: CheckpointContent): Uint8Array {
  return encode(content, value);
}

/** Throws {@link MalformedError}. */
export function decodeContent(value: Uint8Array): CheckpointContent {
  return decode(content, value);
}

export const checkpointProof: Layout<CheckpointProof> = struct({ sequence, digest, signatures });
export const snapshotProof: Layout<SnapshotProof> = struct({
  checkpoint: checkpointProof,
  digest,
  signatures,
});

// ── view changes ──

export const preparedProof: Layout<PreparedProof> = struct({
  sequence,
  view,
  digest,
  proposed: signature,
  prepares: signatures,
});

/** What the signature covers. */
const unsignedChange: FieldLayouts<Omit<ViewChange, "kind" | "signature">> = {
  view,
  stable: checkpointProof,
  prepared: list(preparedProof, preparedMax),
};

export const viewChange: Layout<ViewChange> = struct({
  kind: constant("viewChange"),
  ...unsignedChange,
  signature,
});

export function encodeViewChange(change: Omit<ViewChange, "signature">): Uint8Array {
  return encode(struct(unsignedChange), change);
}

/** What the signature covers. */
const unsignedNewView: FieldLayouts<Omit<NewView, "kind" | "signature">> = {
  view,
  changes: byPlace(struct<SignedViewChange>({ place: uint8, change: viewChange })),
  proposed: list(signature, preparedMax),
};

export const newView: Layout<NewView> = struct({ kind: constant("newView"), ...unsignedNewView, signature });

export function encodeNewView(message: Omit<NewView, "signature">): Uint8Array {
  return encode(struct(unsignedNewView), message);
}

// ── proofs for others ──

export const certificateLayout: Layout<Certificate> = struct({
  sequence,
  view,
  commits: signatures,
  batch: struct<Certificate["batch"]>({ view, time: uint53, setsClock: boolean }),
  requests: list(
    struct<NamedRequest>({ proposer: uint8, number: uint53, digest }),
    limits.requestsPerBatchMax,
  ),
  position: uint16,
  offset: uint32,
  commands: bytes,
});

const signedStatement: Layout<SignedStatement> = struct({ sequence, digest, signature });

const conflictingStatements: Layout<Omit<ConflictingStatements, "kind">> = struct({
  place: uint8,
  view,
  said: oneOf("a statement", uniqueStatementKinds),
  statements: pair(signedStatement),
});

export const evidenceLayout: Layout<Evidence> = union("evidence", {
  twoWords: [1, conflictingStatements],
  forgotten: [2, struct({ place: uint8, view, commit: signedStatement, change: viewChange })],
});
