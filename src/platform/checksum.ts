/** The fastest CRC-32: zlib for long inputs, the tables of `core` for short ones, where a native call would cost more. */
import * as zlib from "node:zlib";
import { crc32Range } from "../core/checksum.ts";
import { requireNode } from "./supported-node.ts";

// Not imported by name, because an old Node would then fail with an obscure error.
requireNode();
const { crc32: nativeCrc32 } = zlib;

const nativeFromBytes = 256;

/** Same results as `crc32Range` of `core/checksum.ts`. */
export function checksumRange(bytes: Uint8Array, from: number, to: number, seed = 0): number {
  if (to - from < nativeFromBytes) return crc32Range(bytes, from, to, seed);
  return nativeCrc32(to - from === bytes.length ? bytes : bytes.subarray(from, to), seed);
}

/** Same results as `crc32` of `core/checksum.ts`. */
export function checksum(bytes: Uint8Array, seed = 0): number {
  return checksumRange(bytes, 0, bytes.length, seed);
}
