/**
 * The members of a group that signs its messages, with their public keys. In the format of `cluster.json`, so that file
 * can be used as well as the result of a group's `roster()`.
 */
import { withoutStop } from "../core/arguments.ts";
import { decodeText, encodeText } from "../core/text.ts";
import { equalBytes } from "../core/bytes.ts";
import { MalformedError } from "../core/errors.ts";
import { agentId, groupName, publicKeyBytes, type GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { VerificationContext } from "../pbft/evidence.ts";
import type { PbftMember } from "../pbft/options.ts";
import { groupDigest } from "../pbft/statements.ts";
import { fromBase64, toBase64Url } from "../core/byte-text.ts";
import type { VerifierOf } from "../core/cryptography.ts";

export interface Roster {
  readonly cluster: Uint8Array;
  readonly group: GroupName;
  /** By name. A member's position identifies it in messages. */
  readonly members: readonly PbftMember[];
}

/** The members without the group, since a cluster may have several groups with the same members. */
export type Signers = Omit<Roster, "group">;

export function rosterOf(
  cluster: Uint8Array,
  group: GroupName,
  keys: ReadonlyMap<string, Uint8Array>,
): Roster {
  const members = [...keys].map(([id, publicKey]) => ({ id: agentId(id), publicKey }));
  return { cluster, group, members: sorted(members) };
}

export function verificationContext(
  verifierOf: VerifierOf,
  { cluster, group, members }: Roster,
): VerificationContext {
  const cryptography = verifierOf(new Map(members.map(({ id, publicKey }) => [id, publicKey])));
  return { cryptography, members, group: groupDigest(cryptography, cluster, group, members) };
}

/** In the order that the group uses. */
function sorted(members: readonly PbftMember[]): readonly PbftMember[] {
  return members.toSorted((one, other) => (one.id < other.id ? -1 : 1));
}

// ── as JSON ──

export interface MemberJson {
  readonly id: string;
  /** In base64url. */
  readonly publicKey: string;
}

export function membersToJson({ members }: Signers): readonly MemberJson[] {
  return members.map(({ id, publicKey }) => ({
    id,
    publicKey: toBase64Url(publicKey),
  }));
}

export function encodeSigners(signers: Signers): Uint8Array {
  const agents = membersToJson(signers);
  const cluster = signers.cluster.toHex();
  return encodeText(`${JSON.stringify({ format: 1, cluster, agents, mechanism: "pbft" }, undefined, 2)}\n`);
}

/** Reads a `cluster.json`. Throws {@link MalformedError}. */
export function decodeSigners(bytes: Uint8Array): Signers {
  const { cluster, agents } = readObject(bytes);
  return signersFrom(cluster, agents);
}

/** Reads a verifier's keys. Its {@link MalformedError} names them, or the fault would seem to be the proof's. */
export function fromKeys<T>(keys: Uint8Array, read: (keys: Uint8Array) => T): T {
  try {
    return read(keys);
  } catch (cause) {
    if (!(cause instanceof MalformedError)) throw cause;
    throw new MalformedError(`the file of keys can't be used: ${cause.message}`, { cause });
  }
}

/** Throws {@link MalformedError}. */
export function signersFrom(cluster: unknown, members: unknown): Signers {
  if (!Array.isArray(members) || members.length === 0) throw new MalformedError("it names no members");
  if (members.length > limits.votersMax)
    throw new MalformedError(`it names more than ${limits.votersMax} members`);
  const known = members.map(memberFrom);
  if (new Set(known.map(({ id }) => id)).size < known.length)
    throw new MalformedError("it names a member twice");
  return { cluster: clusterFrom(cluster), members: sorted(known) };
}

function memberFrom(member: unknown): PbftMember {
  const { id, publicKey } = Object(member) as Partial<MemberJson>;
  if (typeof id !== "string") throw new MalformedError("a member has no name");
  if (typeof publicKey !== "string") throw new MalformedError(`it has no key of ${id}`);
  const key = fromBase64(`the key of ${id}`, publicKey);
  if (key.length !== publicKeyBytes) throw new MalformedError(`the key of ${id} is invalid`);
  return { id: wellFormed(() => agentId(id)), publicKey: key };
}

function clusterFrom(text: unknown): Uint8Array {
  if (typeof text === "string" && /^[0-9a-f]{32}$/.test(text)) return Uint8Array.fromHex(text);
  throw new MalformedError("a cluster id is 32 hexadecimal digits");
}

export function groupFrom(text: unknown): GroupName {
  return wellFormed(() => groupName(text));
}

function wellFormed<T>(read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw new MalformedError(withoutStop((cause as Error).message), { cause });
  }
}

/** Parses a JSON object. Throws {@link MalformedError}. */
export function readObject(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    value = JSON.parse(decodeText(bytes).replace(/^\uFEFF/, ""));
  } catch (cause) {
    throw new MalformedError("it is not JSON", { cause });
  }
  if (typeof value !== "object" || value === null) throw new MalformedError("it holds no JSON object");
  return value as Record<string, unknown>;
}

/** Why a proof with the members `found` does not apply to `known`; undefined if it does. */
export function mismatch(found: Signers, known: Signers): string | undefined {
  if (!equalBytes(found.cluster, known.cluster))
    return `it is of cluster ${found.cluster.toHex()}, and the members given are of ${known.cluster.toHex()}`;
  const namesOf = ({ members }: Signers): string => members.map(({ id }) => id).join(", ");
  if (namesOf(found) !== namesOf(known))
    return `it is of a group of ${namesOf(found)}, and the members given are ${namesOf(known)}`;
  const other = found.members.find(
    ({ publicKey }, place) => !equalBytes(publicKey, known.members[place]!.publicKey),
  );
  return other && `it has another key for ${other.id} than the members given`;
}
