/** The fastest CRC-32: zlib for long inputs, the tables of `core` for short ones, where a native call would cost more. */
import type { crc32 } from "node:zlib";
import { crc32Range } from "../core/checksum.ts";
import { requireNode } from "./supported-node.ts";

// Here, because agents and clients both import this file.
requireNode();

const nativeFromBytes = 256;
/** Loading zlib takes milliseconds. A short command has few long inputs, so the tables take the first ones. */
let bytesUntilNative = 16_384;
let nativeCrc32: typeof crc32 | undefined;

/** Same results as `crc32Range` of `core/checksum.ts`. */
export function checksumRange(bytes: Uint8Array, from: number, to: number, seed = 0): number {
  if (to - from < nativeFromBytes) return crc32Range(bytes, from, to, seed);
  if (nativeCrc32 === undefined) {
    bytesUntilNative -= to - from;
    if (bytesUntilNative > 0) return crc32Range(bytes, from, to, seed);
    nativeCrc32 = process.getBuiltinModule("node:zlib").crc32;
  }
  return nativeCrc32(to - from === bytes.length ? bytes : bytes.subarray(from, to), seed);
}

/** Same results as `crc32` of `core/checksum.ts`. */
export function checksum(bytes: Uint8Array, seed = 0): number {
  return checksumRange(bytes, 0, bytes.length, seed);
}
