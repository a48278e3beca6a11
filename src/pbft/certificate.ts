/**
 * Proof that a command was decided, for anyone with the group's public keys. It contains the request with the command,
 * and only digests of the batch's other requests.
 */
import {
  checkEntryForm,
  MalformedError,
  type Cryptography,
  type Sequence,
  type Term,
} from "../core/index.ts";
import { decode, encode } from "../log/layout.ts";
import { isSignedBy } from "./agreement.ts";
import { batchDigest, type NamedRequest } from "./batches.ts";
import type { VerificationContext } from "./evidence.ts";
import { certificateLayout } from "./fields.ts";
import type { Batch, Decision, ReplicaIndex, Signed } from "./messages.ts";
import { statement } from "./statements.ts";

export interface Certificate {
  readonly sequence: Sequence;
  /** The view in which the batch was decided. */
  readonly view: Term;
  readonly commits: readonly Signed[];
  readonly batch: Pick<Batch, "view" | "time" | "setsClock">;
  readonly requests: readonly NamedRequest[];
  readonly position: number;
  /** The commands of that request. */
  readonly commands: Uint8Array;
  readonly offset: number;
}

export function certify(
  { hash }: Pick<Cryptography, "hash">,
  { sequence, view, commits, batch }: Decision,
  position: number,
  offset: number,
): Certificate {
  const { view: proposedIn, time, setsClock, requests } = batch;
  return {
    sequence,
    view,
    commits,
    batch: { view: proposedIn, time, setsClock },
    requests: requests.map(({ proposer, number, commands }) => ({
      proposer,
      number,
      digest: hash([commands]),
    })),
    position,
    commands: requests[position]!.commands,
    offset,
  };
}

/** The places of the signers; undefined if the certificate is invalid. */
export function signersOf(
  context: VerificationContext,
  quorum: number,
  certificate: Certificate,
): readonly ReplicaIndex[] | undefined {
  const { sequence, view, commits, batch, requests, position, commands } = certificate;
  const { group, members, cryptography } = context;
  const own = cryptography.hash([commands]);
  const named = requests.map((request, at) => (at === position ? { ...request, digest: own } : request));
  const digest = batchDigest(cryptography, batch, named);
  const message = statement(group, "commit", view, sequence, digest);
  const isProven = isSignedBy(context, commits, quorum, (place, signature) =>
    cryptography.verify(members[place]!.id, message, signature),
  );
  return isProven ? commits.map(({ place }) => place) : undefined;
}

export function encodeCertificate(certificate: Certificate): Uint8Array {
  return encode(certificateLayout, certificate);
}

/** Throws {@link MalformedError}. */
export function decodeCertificate(encoded: Uint8Array): Certificate {
  const certificate = decode(certificateLayout, encoded);
  const { requests, position, commands, offset } = certificate;
  if (position >= requests.length)
    throw new MalformedError("a certificate's position is beyond its requests");
  // The offset must be the start of a command. Inside one, a payload could imitate any other command.
  let begins = 0;
  while (begins < offset) begins = checkEntryForm(commands, begins);
  if (begins !== offset) throw new MalformedError("a certificate's offset is inside a command");
  checkEntryForm(commands, offset);
  return certificate;
}
