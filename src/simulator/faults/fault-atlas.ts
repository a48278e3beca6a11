/**
 * Decides which copies may be damaged, and where (the idea and the name come from TigerBeetle's simulator). At most a minority of
 * every set of voters that may have to commit an entry is damaged, from the damage until the agent begins anew. The newest block of
 * a journal stays intact: damage there looks like a block that was never synced (journal/SPEC.md).
 */
import { neededOf } from "../../core/quorum.ts";
import { crc32 } from "../../core/checksum.ts";
import { limits } from "../../core/limits.ts";
import type { AgentId } from "../../core/ids.ts";
import type { Members } from "../../core/members.ts";
import type { Prng } from "../../core/prng.ts";
import {
  alignToSector,
  blockHeaderBytes,
  examineBlock,
  segmentNumberOf,
  segmentSeed,
} from "../../journal/format.ts";
import { Violation } from "../violation.ts";
import type { SimulatedDisk } from "../world/disk.ts";

/** Whether `victim` may be damaged as well, if any of these configurations may have to commit an entry. */
export function isTolerable(
  configurations: readonly Members[],
  damaged: readonly AgentId[],
  victim: AgentId,
): boolean {
  const lost = new Set([...damaged, victim]);
  return configurations.every(({ voters, outgoing, next, quorums }) =>
    [voters, outgoing, next].every((set) => {
      const sound = set.filter((id) => !lost.has(id)).length;
      return set.length === 0 || sound >= neededOf(set.length, quorums);
    }),
  );
}

/** A range of bytes in a file. */
interface ByteRange {
  readonly file: string;
  readonly offset: number;
  readonly length: number;
}

interface Block extends ByteRange {
  readonly number: number;
}

/** Undefined: the disk has nothing that may be damaged. */
export type Damage = "rot" | "misdirectedWrite" | undefined;

/** Damages a block of a journal, but never the newest. */
export function damageJournal(disk: SimulatedDisk, id: Uint8Array, prng: Prng): Damage {
  const blocks = blocksOf(disk, id);
  const newest = blocks.pop();
  if (newest === undefined || blocks.length === 0) return undefined;
  // Mostly one of the recent blocks: a restart no longer reads many of the older ones.
  const recent = blocks.slice(-8);
  const victim = prng.pick(prng.chance(0.7) ? recent : blocks);
  if (prng.chance(0.5)) return rot(disk, victim, prng);
  return misdirect(disk, victim, newest, prng);
}

/** Inverts a byte of the block before the newest, so that the next start is certain to find the damage. */
export function rotJournal(disk: SimulatedDisk, id: Uint8Array): void {
  const victim = blocksOf(disk, id).at(-2);
  if (victim === undefined) throw new Violation("expectation", "the journal is too short to be damaged yet");
  const { file, offset } = victim;
  disk.damage(
    file,
    offset + blockHeaderBytes,
    Uint8Array.of(~(disk.durableContents(file)[offset + blockHeaderBytes] ?? 0)),
  );
}

/** Damages a snapshot, complete or not. */
export function damageSnapshot(disk: SimulatedDisk, prng: Prng): Damage {
  const files = disk.list().filter((file) => disk.durableContents(file).length > 0);
  if (files.length === 0) return undefined;
  const file = prng.pick(files);
  return rot(disk, { file, offset: 0, length: disk.durableContents(file).length }, prng);
}

/** Flips a bit or zeroes some bytes. */
function rot(disk: SimulatedDisk, { file, offset, length }: ByteRange, prng: Prng): Damage {
  const at = offset + prng.between(0, length - 1);
  const byte = disk.durableContents(file)[at] ?? 0;
  if (prng.chance(0.7)) disk.damage(file, at, Uint8Array.of(byte ^ (1 << prng.between(0, 7))));
  else disk.damage(file, at, new Uint8Array(Math.min(prng.between(1, 600), offset + length - at)));
  return "rot";
}

/**
 * Simulates a misdirected write: the block's own place has its old contents, and the block overwrites another place instead, though
 * never the newest block.
 */
function misdirect(disk: SimulatedDisk, victim: Block, newest: Block, prng: Prng): Damage {
  const bytes = disk.durableContents(victim.file).subarray(victim.offset, victim.offset + victim.length);
  const wholeLength = alignToSector(victim.length);
  disk.damage(victim.file, victim.offset, new Uint8Array(wholeLength));
  const file = prng.pick(disk.list().filter((name) => segmentNumberOf(name) !== undefined));
  const sectors = Math.floor((disk.durableContents(file).length - wholeLength) / limits.sectorBytes);
  if (sectors < 0) return "misdirectedWrite";
  const offset = prng.between(0, sectors) * limits.sectorBytes;
  const hitsNewest =
    file === newest.file && offset < newest.offset + newest.length && newest.offset < offset + victim.length;
  if (!hitsNewest) disk.damage(file, offset, bytes);
  return "misdirectedWrite";
}

/** All valid blocks on the disk, with the newest last. */
function blocksOf(disk: SimulatedDisk, id: Uint8Array): Block[] {
  const blocks: Block[] = [];
  for (const file of disk.list()) {
    const segment = segmentNumberOf(file);
    if (segment === undefined) continue;
    const bytes = disk.durableContents(file);
    const seed = segmentSeed(id, segment, crc32);
    for (let offset = limits.sectorBytes; offset < bytes.length; offset += limits.sectorBytes) {
      const found = examineBlock(bytes, offset, segment, seed, crc32);
      if (found.kind !== "valid") continue;
      const { number, length } = found.header;
      blocks.push({ file, offset, length, number });
    }
  }
  return blocks.toSorted((a, b) => a.number - b.number);
}
