/** Checks that a quorum of a PBFT group's members has signed a decision. */
import { toBase64Url } from "../core/byte-text.ts";
import type { VerifierOf } from "../core/cryptography.ts";
import { entryKind, entryPayload } from "../core/entry.ts";
import { byzantineQuorum } from "../core/quorum.ts";
import { decodeCertificate, signersOf } from "../pbft/certificate.ts";
import { decodeCommandEnvelope, decodeProposal, type Json } from "../state/index.ts";
import { verified } from "./proof-file.ts";
import { verificationContext } from "./roster.ts";

export type CertificateVerdict =
  | {
      readonly kind: "valid";
      /**
       * The proposed value, or a list if several were proposed at once. For a command of a state machine: its name, and
       * the command in base64url.
       */
      readonly value: Json;
      /** The state machine that the command is for. Absent for a proposal, whose value may have any shape, also that of a command. */
      readonly machine?: string;
      /** The request id of the proposal; empty if there was none. */
      readonly requestId: string;
      /** Members whose signatures the certificate contains. */
      readonly signers: readonly string[];
      /** No other command was decided in its place, unless a third of the members or more lie. */
      readonly proves: "noConflict";
      /** Check this: the same members may have several groups. */
      readonly group: string;
      /** The number of the batch that contained the command. */
      readonly sequence: number;
    }
  | { readonly kind: "invalid"; readonly why: string };

export function verifyDecision(
  verifierOf: VerifierOf,
  bytes: Uint8Array,
  members: Uint8Array,
): CertificateVerdict {
  return verified("certificate", bytes, members, (roster, proof) => {
    const certificate = decodeCertificate(proof);
    const { quorum } = byzantineQuorum(roster.members.length);
    const places = signersOf(verificationContext(verifierOf, roster), quorum, certificate);
    if (places === undefined) {
      return {
        kind: "invalid",
        why: `it needs the signatures of ${quorum} members, and does not have them`,
      };
    }
    return {
      kind: "valid",
      ...contentOf(certificate.commands, certificate.offset),
      signers: places.map((place) => roster.members[place]!.id),
      proves: "noConflict",
      group: roster.group,
      sequence: certificate.sequence,
    };
  });
}

function contentOf(
  commands: Uint8Array,
  offset: number,
): { value: Json; machine?: string; requestId: string } {
  if (entryKind(commands, offset) !== "command") return { value: null, requestId: "" };
  const { machine, requestId, command } = decodeCommandEnvelope(entryPayload(commands, offset));
  if (machine !== "") return { value: { machine, command: toBase64Url(command) }, machine, requestId };
  const values = decodeProposal(command);
  return { value: values.length === 1 ? values[0]! : values, requestId };
}
