/** Cluster ids. An id also encodes what all agents must know before they exchange any message. */
import { createHash, randomBytes } from "node:crypto";
import { equalBytes } from "../core/bytes.ts";
import { MalformedError } from "../core/errors.ts";
import { logIndex, type LogIndex } from "../core/ids.ts";
import { rulesNumberMax } from "../core/rules.ts";

export const clusterIdBytes = 16;
export const clusterIdPattern: RegExp = /^[0-9a-f]{32}$/;
/** Matches any cluster. For clients only. */
export const anyCluster: Uint8Array = new Uint8Array(clusterIdBytes);
/** Part of the wire protocol: this refusal has no code of its own, so clients know it by these words. */
export const ofAnotherCluster = "belongs to another cluster";

export function clusterIdText(cluster: Uint8Array): string {
  return cluster.toHex();
}

/** Throws {@link MalformedError}. */
export function clusterIdFrom(text: string): Uint8Array {
  if (!clusterIdPattern.test(text)) throw new MalformedError("a cluster id is 32 hexadecimal digits");
  return new Uint8Array(Buffer.from(text, "hex"));
}

/**
 * An id encodes the rules that the cluster's groups begin with (`core/rules.ts`) and its creation time, since all agents
 * must agree on these without communication. It begins with these bytes, the number of the rules and the time (6 bytes, in
 * milliseconds since 1970). Ids of the first release are random, so one in four billion of them is misread.
 */
const idMark = [0x51, 0x55, 0x4f] as const;
/** An id with a later time is a random one, misread. The time in microseconds must also be valid as an index. */
const idMsMax = 2 ** 42;
/** Added to the time if the cluster replaces another one. */
const replacesMark = 2 ** 47;
/** Added to the time if the id ends with a checksum of how the cluster is founded. */
const foundingMark = 2 ** 46;
const foundingBytes = 3;

/** `replaces`: clients may still hold versions from an earlier group of the same name. */
export function newClusterId(rules: number = rulesNumberMax, replaces = false): Uint8Array {
  const id = randomBytes(clusterIdBytes);
  if (rules > 1) {
    id.set([...idMark, rules]);
    id.writeUIntBE(Date.now() + (replaces ? replacesMark : 0), idMark.length + 1, 6);
  }
  return new Uint8Array(id);
}

/** An id for founders that are created one by one. `founding`: all that they must have in common. */
export function newClusterIdFor(founding: string): Uint8Array {
  const id = Buffer.from(newClusterId());
  id.writeUIntBE(timeIn(id) + foundingMark, idMark.length + 1, 6);
  id.set(checksumOf(founding), clusterIdBytes - foundingBytes);
  return new Uint8Array(id);
}

/** Whether `newClusterIdFor` made the id for another founding. Other ids say nothing of theirs. */
export function isOfAnotherFounding(cluster: Uint8Array, founding: string): boolean {
  return hasChecksum(cluster) && !equalBytes(cluster.subarray(-foundingBytes), checksumOf(founding));
}

/** Eight digits that tell clusters apart. Not those of the checksum, which clusters with the same agent names share. */
export function shortIdOf(cluster: Uint8Array): string {
  const end = clusterIdBytes - (hasChecksum(cluster) ? foundingBytes : 0);
  return cluster.subarray(end - 4, end).toHex();
}

function hasChecksum(cluster: Uint8Array): boolean {
  return firstRulesOf(cluster) > 1 && timeIn(cluster) % replacesMark >= foundingMark;
}

/** Never change it: founders may be created by different versions. */
function checksumOf(founding: string): Uint8Array {
  return createHash("sha256").update(founding).digest().subarray(0, foundingBytes);
}

/**
 * An index that no group can have reached when the cluster was created: the microseconds since 1970, since no group commits
 * a million entries per second all the time. 0 if the id has no time.
 */
export function unreachedIndexOf(cluster: Uint8Array): number {
  if (firstRulesOf(cluster) === 1) return 0;
  const ms = timeIn(cluster) % foundingMark;
  return ms < idMsMax ? ms * 1000 : 0;
}

/** The index after which the cluster's groups start. All members compute the same. */
export function startOf(cluster: Uint8Array): LogIndex {
  const replaces = firstRulesOf(cluster) > 1 && timeIn(cluster) >= replacesMark;
  return logIndex(replaces ? unreachedIndexOf(cluster) : 0);
}

function timeIn(cluster: Uint8Array): number {
  return Buffer.from(cluster).readUIntBE(idMark.length + 1, 6);
}

/** The number of the rules that the cluster's groups begin with. */
export function firstRulesOf(cluster: Uint8Array): number {
  const number = cluster[idMark.length] ?? 0;
  return idMark.every((byte, at) => cluster[at] === byte) && number > 1 && number <= rulesNumberMax
    ? number
    : 1;
}
