/**
 * CRC-32 (IEEE 802.3 polynomial, as in zlib and PNG), eight bytes per step with lookup tables (Kounavis and Berry, "A Systematic
 * Approach to Building High Performance Software-Based CRC Generators", 2005). For entries of a few hundred bytes it is as fast
 * as a native call. For large blocks the runtime passes in the platform's implementation, which must give the same results.
 *
 * Sixteen bytes a step are no faster.
 */

/** CRC-32 of `bytes`, continuing from `seed` (the CRC of the bytes before; 0 at the start). An unsigned 32-bit number. */
export type Checksum = (bytes: Uint8Array, seed?: number) => number;

/** The same for `bytes[from … to)`. */
export type RangeChecksum = (bytes: Uint8Array, from: number, to: number, seed?: number) => number;

const polynomial = 0xedb8_8320;

/** The CRC of each byte. The tables after it are for bytes that are followed by 1 to 7 others. */
const t0 = new Int32Array(256).map((_, byte) => {
  let remainder = byte;
  for (let bit = 0; bit < 8; bit++) {
    remainder = (remainder & 1) !== 0 ? (remainder >>> 1) ^ polynomial : remainder >>> 1;
  }
  return remainder;
});
const t1 = oneByteLater(t0);
const t2 = oneByteLater(t1);
const t3 = oneByteLater(t2);
const t4 = oneByteLater(t3);
const t5 = oneByteLater(t4);
const t6 = oneByteLater(t5);
const t7 = oneByteLater(t6);

function oneByteLater(table: Int32Array): Int32Array {
  return table.map((crc) => (crc >>> 8) ^ t0[crc & 0xff]!);
}

export function crc32(bytes: Uint8Array, seed = 0): number {
  return crc32Range(bytes, 0, bytes.length, seed);
}

/** The same for `bytes[from … to)`, without creating a view. */
export function crc32Range(bytes: Uint8Array, from: number, to: number, seed = 0): number {
  let crc = ~seed;
  let at = from;
  for (const end = to - 7; at < end; at += 8) {
    crc ^= bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    crc =
      t7[crc & 0xff]! ^
      t6[(crc >>> 8) & 0xff]! ^
      t5[(crc >>> 16) & 0xff]! ^
      t4[crc >>> 24]! ^
      t3[bytes[at + 4]!]! ^
      t2[bytes[at + 5]!]! ^
      t1[bytes[at + 6]!]! ^
      t0[bytes[at + 7]!]!;
  }
  for (; at < to; at++) crc = t0[(crc ^ bytes[at]!) & 0xff]! ^ (crc >>> 8);
  return ~crc >>> 0;
}

/**
 * `steps[n]` maps a CRC to the one after 8 · 2^n more zero bytes. The operation is linear, so we look up each of the CRC's
 * four bytes in a table of its own and combine the results by XOR. Applying one step twice gives the next one. The first
 * comes from the tables above, the others are built when a piece is long enough to need them.
 */
const steps: Int32Array[] = [Int32Array.from([...t7, ...t6, ...t5, ...t4])];
/** The steps built so far cover pieces shorter than this. */
let reachBytes = 16;

function addSteps(byteLength: number): void {
  for (; reachBytes <= byteLength; reachBytes *= 2) {
    const before = steps.at(-1)!;
    steps.push(before.map((crc) => stepped(before, crc)));
  }
}

function stepped(step: Int32Array, crc: number): number {
  return (
    step[crc & 0xff]! ^
    step[256 + ((crc >>> 8) & 0xff)]! ^
    step[512 + ((crc >>> 16) & 0xff)]! ^
    step[768 + (crc >>> 24)]!
  );
}

/** CRC-32 of two consecutive pieces from their own CRCs (like zlib's `crc32_combine`). The time hardly depends on `secondLength`. */
export function combinedCrc32(first: number, second: number, secondLength: number): number {
  if (secondLength >= reachBytes) addSteps(secondLength);
  let crc = first;
  for (let left = secondLength & 7; left > 0; left--) crc = t0[crc & 0xff]! ^ (crc >>> 8);
  for (let power = 0, left = secondLength >>> 3; left > 0; power++, left >>>= 1) {
    if ((left & 1) !== 0) crc = stepped(steps[power]!, crc);
  }
  return (crc ^ second) >>> 0;
}
