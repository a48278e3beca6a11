/** A proof as one JSON object, for people to keep and to send. To check it, only trusted keys are needed. */
import { encodeText } from "../core/text.ts";
import { MalformedError } from "../core/errors.ts";
import { fromBase64, toBase64Url } from "../core/byte-text.ts";
import {
  decodeSigners,
  fromKeys,
  groupFrom,
  membersToJson,
  mismatch,
  readObject,
  signersFrom,
  type Roster,
} from "./roster.ts";

const format = 1;

export type ProofKind = "certificate" | "evidence";

export interface ProofFile {
  readonly kind: ProofKind;
  /** As the file claims. */
  readonly roster: Roster;
  /** In the mechanism's encoding. */
  readonly proof: Uint8Array;
}

/** `about` helps people who open the file, and is not checked. */
export function encodeProofFile(
  { kind, roster, proof }: ProofFile,
  about: Readonly<Record<string, unknown>>,
): Uint8Array {
  const value = {
    format,
    kind,
    cluster: roster.cluster.toHex(),
    group: roster.group,
    members: membersToJson(roster),
    ...about,
    proof: toBase64Url(proof),
  };
  return encodeText(`${JSON.stringify(value, undefined, 2)}\n`);
}

/** Throws {@link MalformedError}. */
export function decodeProofFile(bytes: Uint8Array, wanted: ProofKind): ProofFile {
  const { format: found, kind, cluster, group, members, proof } = readObject(bytes);
  if (kind !== wanted)
    throw new MalformedError(`it is no file of ${wanted === "evidence" ? wanted : "a certificate"}`);
  if (found !== format)
    throw new MalformedError(`it has format ${String(found)}, and this version reads ${format}`);
  if (typeof proof !== "string") throw new MalformedError("it has no proof");
  return {
    kind: wanted,
    roster: { ...signersFrom(cluster, members), group: groupFrom(group) },
    proof: fromBase64("its proof", proof),
  };
}

/** Checks that the file names the trusted `members`, then lets `judge` check the proof. */
export function verified<Verdict>(
  kind: ProofKind,
  bytes: Uint8Array,
  members: Uint8Array,
  judge: (roster: Roster, proof: Uint8Array) => Verdict,
): Verdict | { readonly kind: "invalid"; readonly why: string } {
  try {
    const { roster, proof } = decodeProofFile(bytes, kind);
    const other = mismatch(roster, fromKeys(members, decodeSigners));
    return other === undefined ? judge(roster, proof) : { kind: "invalid", why: other };
  } catch (error) {
    if (error instanceof MalformedError) return { kind: "invalid", why: error.message };
    throw error;
  }
}
