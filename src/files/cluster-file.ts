/** Reads and writes `cluster.json`: a cluster's agents and their addresses. All founders have the same file. */
import { readFileSync } from "node:fs";
import { notDone, type QuorateError } from "../core/errors.ts";
import { agentId, publicKeyBytes, type AgentId } from "../core/ids.ts";
import type { Members } from "../core/members.ts";
import { quorumOf } from "../core/quorum.ts";
import { unusable } from "./access.ts";
import { parseAddress } from "../platform/address.ts";
import {
  checkQuorums,
  foundersOf,
  hostedMechanisms,
  type HostedMechanism,
  type QuorumOptions,
} from "../driver/group-options.ts";
import { clusterIdFrom, clusterIdText } from "./cluster-id.ts";
import { writeFileDurably } from "./durable-file.ts";

/** `joining` has its own format number: an older program would ignore the flag and found a new group instead of joining. */
const formats = { founding: 1, joining: 2 } as const;

export interface AgentAddress {
  readonly id: AgentId;
  readonly address: string;
  /** In base64url. Only for groups with signatures, where all members must know all keys from the start. */
  readonly publicKey?: string;
}

/** How the group decides. The same for all founders. */
export interface GroupChoice extends QuorumOptions {
  /** Default: Raft. */
  readonly mechanism?: HostedMechanism | undefined;
}

/** The founders of a group, and how it decides. */
export interface Founding extends GroupChoice {
  readonly agents: readonly AgentAddress[];
}

export interface ClusterFile extends Founding {
  readonly cluster: Uint8Array;
  /** The agent joins an existing group. The other agents are those known when its folder was created. */
  readonly joining?: boolean;
}

/** The group's initial members. */
export function foundersIn({ agents, mechanism = "raft", ...given }: Founding): Members {
  return foundersOf(
    mechanism,
    agents.map(({ id }) => id),
    given,
  );
}

/**
 * What founders must have in common, for `newClusterIdFor`: names, mechanism, quorums, and the digest of the state that they begin with.
 * Not addresses: a wrong one does no harm.
 */
export function foundingText(founding: Founding, digest?: Uint8Array): string {
  const { voters, quorums } = foundersIn(founding);
  const sizes = (["replication", "election"] as const).map((phase) =>
    quorumOf(voters.length, quorums, phase),
  );
  return JSON.stringify([voters.toSorted(), founding.mechanism ?? "raft", sizes, digest?.toHex()]);
}

/** The public keys in the file, by agent. Undefined if there are none. */
export function keysIn({ agents }: Pick<ClusterFile, "agents">): ReadonlyMap<string, Uint8Array> | undefined {
  const keys = agents.flatMap(({ id, publicKey }): [string, Uint8Array][] =>
    publicKey === undefined ? [] : [[id, publicKeyFrom(publicKey)]],
  );
  return keys.length === 0 ? undefined : new Map(keys);
}

export function publicKeyText(key: Uint8Array): string {
  return Buffer.from(key).toString("base64url");
}

/** Decodes base64url. Throws `RangeError`. */
export function publicKeyFrom(text: string): Uint8Array {
  const key = new Uint8Array(Buffer.from(text, "base64url"));
  if (key.length !== publicKeyBytes) throw new RangeError("a public key has 32 bytes");
  return key;
}

export function writeClusterFile(path: string, file: ClusterFile): void {
  const { cluster, agents, joining = false, ...choice } = file;
  const format = joining ? formats.joining : formats.founding;
  writeJsonFile(path, { format, cluster: clusterIdText(cluster), agents, ...choice });
}

/** Throws `DATA_MISSING`, `DATA_VERSION`, `DATA_CORRUPT`. */
export function readClusterFile(path: string): ClusterFile {
  const value = readJsonFile(path, "cluster file");
  const joining = value["format"] === formats.joining;
  if (value["format"] !== formats.founding) checkFormat(path, value["format"], formats.joining);
  try {
    const cluster = clusterIdFrom(String(value["cluster"]));
    const agents = (value["agents"] as readonly AgentAddress[]).map(({ id, address, publicKey }) => {
      parseAddress(address);
      if (publicKey !== undefined) publicKeyFrom(publicKey);
      return { id: agentId(id), address, ...(publicKey !== undefined && { publicKey }) };
    });
    const choice = choiceIn(value, agents.length);
    if (choice.mechanism === "pbft" && agents.some(({ publicKey }) => publicKey === undefined))
      throw new TypeError("an agent without a key, where everybody has to know everybody's");
    return { cluster, agents, ...(joining && { joining }), ...choice };
  } catch (cause) {
    throw corrupt(path, cause);
  }
}

/** Throws any error for an invalid choice. */
function choiceIn(value: Record<string, unknown>, count: number): GroupChoice {
  const { mechanism, replicationQuorum, electionQuorum } = value as GroupChoice;
  const known = hostedMechanisms.find((name) => name === mechanism);
  if (known === undefined && mechanism !== undefined) throw new TypeError("a mechanism that nobody knows");
  return {
    ...(known !== undefined && { mechanism: known }),
    ...checkQuorums(known ?? "raft", count, { replicationQuorum, electionQuorum }),
  };
}

/** Durably, and indented for people. Not for secrets: all users may read the file. */
export function writeJsonFile(path: string, value: object): void {
  writeFileDurably(path, `${JSON.stringify(value, undefined, 2)}\n`, 0o644);
}

/** Reads the object in a JSON file. Throws `DATA_MISSING` and `DATA_CORRUPT`. */
export function readJsonFile(path: string, what: string): Record<string, unknown> {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== "ENOENT" && code !== "ENOTDIR") throw unusable(path, cause);
    throw notDone(
      "DATA_MISSING",
      `There is no ${what} at ${path}.`,
      "For a new agent, create it with `quorate init` or `quorate up`. For an existing one, put its folder back as it last was (no older copy): an empty one has forgotten its votes.",
      cause,
    );
  }
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === "object" && value !== null) return value as Record<string, unknown>;
  } catch (cause) {
    throw corrupt(path, cause);
  }
  throw corrupt(path, undefined);
}

/** The entries of a JSON file that an agent can do without. Damaged ones are left out. Throws `DENIED` if it can't be read. */
export function readOrEmpty<T>(path: string, isSound: (value: T) => boolean = () => true): Map<string, T> {
  try {
    const entries = Object.entries(readJsonFile(path, "file") as Record<string, T>);
    return new Map(entries.filter(([, value]) => value !== null && isSound(value)));
  } catch (error) {
    if ((error as QuorateError).code === "DENIED") throw error;
    return new Map();
  }
}

/** Throws `DATA_VERSION` unless the file has the format `known`, the newest that this version reads. */
export function checkFormat(path: string, found: unknown, known: number): void {
  if (found === known) return;
  throw notDone(
    "DATA_VERSION",
    `${path} has format ${String(found)}; this version reads up to ${known}.`,
    "Use the version of quorate that wrote it.",
  );
}

export function corrupt(path: string, cause: unknown): QuorateError {
  return notDone(
    "DATA_CORRUPT",
    `${path} does not hold what it should.`,
    "Restore this file from a copy, and nothing else: an older journal has forgotten votes.",
    cause,
  );
}
