/** Cuts, joins and damages bytes, as disks and networks do. */
import { concatBytes, type Prng } from "../core/index.ts";

export function joined(pieces: Iterable<Uint8Array>): Uint8Array {
  // Copy each piece: its buffer may be reused for the next one. The `slice` of a `Buffer` would not copy.
  return concatBytes(Array.from(pieces, (piece) => new Uint8Array(piece)));
}

/** Copies of up to three parts, none of them empty. A message or record has a part for each run of entries. */
export function inParts(bytes: Uint8Array): Uint8Array[] {
  const size = Math.ceil(bytes.length / 3);
  return [0, 1, 2].map((at) => bytes.slice(at * size, (at + 1) * size)).filter(({ length }) => length > 0);
}

/** Cuts the bytes into random pieces, none of them empty. */
export function* recut(bytes: Uint8Array, prng: Prng): Generator<Uint8Array, void, undefined> {
  const pieceBytesMax = prng.pick([1, 10, 1000, 100_000]);
  for (let at = 0; at < bytes.length;) {
    const end = Math.min(bytes.length, at + prng.between(1, pieceBytesMax));
    yield bytes.slice(at, end);
    at = end;
  }
}

/** A copy with one bit flipped. */
export function flipped(bytes: Uint8Array, prng: Prng): Uint8Array {
  const copy = bytes.slice();
  const at = prng.between(0, bytes.length - 1);
  copy[at] = (copy[at] ?? 0) ^ (1 << prng.between(0, 7));
  return copy;
}

export function noise(prng: Prng, byteLengthMax = 40): Uint8Array {
  const bytes = new Uint8Array(prng.between(0, byteLengthMax));
  for (let at = 0; at < bytes.length; at++) bytes[at] = prng.between(0, 255);
  return bytes;
}
