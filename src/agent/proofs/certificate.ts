/** Certificates from journal records: proof of a decision, for anyone who knows the members' keys. */
import { entryLength } from "../../core/entry.ts";
import type { LogIndex } from "../../core/ids.ts";
import { certify, encodeCertificate } from "../../pbft/certificate.ts";
import type { ExecutedRecord } from "../../pbft/messages.ts";
import { nodeVerifier } from "../../platform/cryptography.ts";
import { decodeProofFile, encodeProofFile } from "../../proofs/proof-file.ts";
import type { Roster, Signers } from "../../proofs/roster.ts";
import { type Verify, verifierWith } from "../../proofs/verify.ts";

/** Undefined if no client proposed the entry at that index. */
export function certificateOf(
  roster: Roster,
  { decision, stamp }: ExecutedRecord,
  index: LogIndex,
): Uint8Array | undefined {
  const place = findCommand(decision.batch.requests, stamp, index);
  if (place === undefined) return undefined;
  const certificate = certify(nodeVerifier(new Map()), decision, place.position, place.offset);
  const proof = encodeCertificate(certificate);
  return encodeProofFile({ kind: "certificate", roster, proof }, { index, sequence: decision.sequence });
}

/** The request with the command, and the command's offset in it. */
function findCommand(
  requests: ExecutedRecord["decision"]["batch"]["requests"],
  { first, opens, repeated }: ExecutedRecord["stamp"],
  index: LogIndex,
): { readonly position: number; readonly offset: number } | undefined {
  let at = first + (opens ? 1 : 0);
  for (const [position, { commands }] of requests.entries()) {
    if (repeated.includes(position)) continue;
    for (let offset = 0; offset < commands.length; offset += entryLength(commands, offset)) {
      if (at === index) return { position, offset };
      at += 1;
    }
  }
  return undefined;
}

/** The members that the certificate names, unchecked. Throws `MalformedError`. */
export function signersInCertificate(bytes: Uint8Array): Signers {
  return decodeProofFile(bytes, "certificate").roster;
}

/** Checks a certificate with public keys alone. Works offline. */
export const verifyCertificate: Verify = verifierWith(nodeVerifier);
