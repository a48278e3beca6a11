/** A Merkle tree over the versions of all ledgers, by which two agents find the few in which they differ. */
import type { AgentId } from "../core/index.ts";
import type { Version } from "./ledger.ts";

const branches = 16;
/** Node 0 is the root, 1 to 16 are its children, and 17 to 272 the leaves. */
const firstLeaf: number = 1 + branches;
const nodeCount: number = firstLeaf + branches * branches;

export class VersionTree {
  /** Each is the exclusive or of all versions below, so an update costs the same however many there are. */
  readonly #hashes = new Int32Array(nodeCount);

  /** The root's hash. 0 if there are no entries. */
  get hash(): number {
    return this.#hashes[0]! >>> 0;
  }

  hashOf(node: number): number {
    return this.#hashes[node]! >>> 0;
  }

  /** Adds the version, or removes it if it is there. */
  toggle(version: Version): void {
    const hash = hashOf(version);
    const leaf = leafOf(version.writer);
    this.#hashes[0]! ^= hash;
    this.#hashes[parentOf(leaf)]! ^= hash;
    this.#hashes[leaf]! ^= hash;
  }
}

/** The leaf for all ledgers of a writer. */
export function leafOf(writer: AgentId): number {
  return firstLeaf + (hashOfText(writer) % (branches * branches));
}

/** Empty for a leaf, and for numbers that are not nodes. */
export function childrenOf(node: number): readonly number[] {
  if (node < 0 || node >= firstLeaf) return [];
  return Array.from({ length: branches }, (_, branch) => node * branches + branch + 1);
}

export function isLeaf(node: number): boolean {
  return node >= firstLeaf && node < nodeCount;
}

function parentOf(leaf: number): number {
  return Math.floor((leaf - 1) / branches);
}

function hashOf({ writer, generation, through, floor }: Version): number {
  // An empty ledger counts as none.
  if (through === 0) return 0;
  let hash = hashOfText(writer);
  for (const part of [generation, through, floor]) {
    hash = mixed(hash ^ (part % 0x1_0000_0000));
    hash = mixed(hash ^ Math.floor(part / 0x1_0000_0000));
  }
  return hash;
}

/** FNV-1a. */
function hashOfText(text: string): number {
  let hash = 0x811c_9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x0100_0193);
  return mixed(hash) >>> 0;
}

/** The finalizer of MurmurHash3: each input bit changes about half of the output bits. */
function mixed(number: number): number {
  let hash = number;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return hash ^ (hash >>> 16);
}
