/** The public keys that a verifier trusts: a file of `quorate attest keys`, or the `cluster.json` of a PBFT cluster. */
import { type Envelope, listIn, objectIn, signatureOf, strictJson, textIn } from "../attestation/dsse.ts";
import type { LastWord } from "../attestation/numbered.ts";
import { fromBase64, toBase64Url } from "../core/byte-text.ts";
import type { VerifierOf } from "../core/cryptography.ts";
import { limits, MalformedError } from "../core/index.ts";
import { byzantineQuorum } from "../core/quorum.ts";
import { type Signers, signersFrom } from "./roster.ts";

export interface TrustedKeys extends Signers {
  /** How many agents must have signed, so that one of them is honest. */
  readonly sealsMin: number;
  /** By name, in base64url. The agents vouch for the keys of all other names. */
  readonly clients: ReadonlyMap<string, readonly string[]>;
}

/** Throws `MalformedError`. */
export function readKeys(bytes: Uint8Array): TrustedKeys {
  const { cluster, agents, mechanism, clients = {} } = objectIn("it", strictJson(bytes));
  const signers = signersFrom(cluster, agents);
  const byName = Object.entries(objectIn("clients", clients)).map(([name, keys]) => {
    const all = listIn(`the keys of ${name}`, keys, limits.keysPerNameMax);
    return [
      name,
      all.map((key) => toBase64Url(fromBase64(`a key of ${name}`, textIn("a key", key)))),
    ] as const;
  });
  // In doubt we assume that agents may lie.
  const sealsMin =
    mechanism === "raft" || mechanism === "paxos" ? 1 : byzantineQuorum(signers.members.length).weak;
  return { ...signers, sealsMin, clients: new Map(byName) };
}

/** The agents that have signed. Each key counts once, under however many names. Throws `MalformedError` if they are too few. */
export function sealsOn(
  verifierOf: VerifierOf,
  envelope: Envelope,
  { members, sealsMin }: TrustedKeys,
): readonly string[] {
  const distinct = new Map(members.map((member) => [toBase64Url(member.publicKey), member]));
  const signers = [...distinct.values()].filter(
    ({ publicKey }) => signatureOf(verifierOf, publicKey, envelope) !== undefined,
  );
  if (signers.length >= sealsMin) return signers.map(({ id }) => id);
  throw new MalformedError(
    `it needs the signatures of ${sealsMin} of these agents, and has ${signers.length}`,
  );
}

/** Signers whose keys the verifier lacks. Throws `MalformedError` if a known name or key signed with an unexpected key or name. */
export function unknownSigners(words: readonly LastWord[], { clients }: TrustedKeys): readonly string[] {
  for (const { by, signed } of words) {
    for (const { key } of signed) {
      const owners = [...clients].filter(([, keys]) => keys.includes(key)).map(([name]) => name);
      if (owners.some((owner) => owner !== by) || (clients.has(by) && owners.length === 0))
        throw new MalformedError(`what it has of ${by} is not signed with a key of that name`);
    }
  }
  return words.map(({ by }) => by).filter((by) => !clients.has(by));
}
