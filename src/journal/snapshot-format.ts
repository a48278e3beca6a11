/**
 * The format of snapshot files: names, header, and checksums of the pieces. SPEC.md has the details. The header is written
 * last for a snapshot that is taken here, and first for one that arrives from a peer.
 */
import { assert } from "../core/assert.ts";
import type { Snapshot } from "../core/boundary.ts";
import { ByteWriter, equalBytes, readUint32, writeUint32 } from "../core/bytes.ts";
import type { Checksum } from "../core/checksum.ts";
import { MalformedError, unlessMalformed } from "../core/errors.ts";
import { isGroupName, type GroupName, type LogIndex } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { bytes, checked, decode, encode, struct, text, uint32, uint53, type Layout } from "../log/layout.ts";

/** Version of the header and piece format. A file with another version is rejected. */
const snapshotFormatVersion = 1;
/** Length of the checksum before each piece. */
export const pieceHeadBytes = 4;

const magic = 0x504e_5351; // "QSNP", read as a little-endian number
/** The beginning of every format version: magic, checksum, version, length of the header. */
const prefixBytes = 16;
const headerBytesMax = limits.snapshotAnchorBytesMax + 1024;

/** Identifies a snapshot: its group, index and metadata. */
export interface SnapshotName extends Omit<Snapshot, "byteLength"> {
  readonly group: GroupName;
}

/** Describes a snapshot file. Files with equal descriptions have equal bytes. */
export interface FiledSnapshot extends SnapshotName, Snapshot {
  /** Length of every piece but the last, which has the rest. */
  readonly pieceBytes: number;
  /** CRC-32 of the checksums of all pieces, in order. */
  readonly contents: number;
}

// ── file names ──

/** `whole`: a complete snapshot. `temporary`: one that is being written. `arriving`: one that is being received. */
export type SnapshotFileKind = "whole" | "temporary" | "arriving";

const namePattern = /^([0-9a-f]{14})@(.+)\.(snapshot|temporary|arriving)$/;

/** Capital letters are escaped, because some file systems ignore case. */
export function snapshotFileName(group: GroupName, index: LogIndex, kind: SnapshotFileKind): string {
  const safe = group.replaceAll(/[A-Z]/g, (capital) => `+${capital.toLowerCase()}`);
  return `${index.toString(16).padStart(14, "0")}@${safe}.${kind === "whole" ? "snapshot" : kind}`;
}

export interface SnapshotFileName {
  readonly group: GroupName;
  readonly index: LogIndex;
  readonly kind: SnapshotFileKind;
}

/** Parses a file's name. Undefined for any other file. */
export function snapshotOfFile(name: string): SnapshotFileName | undefined {
  const [, digits = "", safe = "", suffix] = namePattern.exec(name) ?? [];
  const index = Number.parseInt(digits, 16);
  const group = safe.replaceAll(/\+([a-z])/g, (_, letter: string) => letter.toUpperCase());
  if (!Number.isSafeInteger(index) || !isGroupName(group)) return undefined;
  const kind = (suffix === "snapshot" ? "whole" : suffix) as SnapshotFileKind;
  const found = { group, index: index as LogIndex, kind };
  return snapshotFileName(group, found.index, kind) === name ? found : undefined;
}

// ── the header ──

/** The fields after the prefix. */
const fields: Layout<FiledSnapshot> = checked(
  struct<Omit<FiledSnapshot, "hash">>({
    pieceBytes: uint32,
    contents: uint32,
    byteLength: uint53,
    index: uint53 as Layout<LogIndex>,
    group: text as Layout<GroupName>,
    digest: bytes,
    anchor: bytes,
  }),
  (snapshot) => {
    if (!isGroupName(snapshot.group)) throw new MalformedError("not a valid group name");
    if (!isAcceptable(snapshot)) throw new MalformedError("a snapshot beyond the limits");
  },
);

export function encodeHeader(snapshot: FiledSnapshot, checksum: Checksum): Uint8Array {
  const rest = encode(fields, snapshot);
  const headerBytes = prefixBytes + rest.length;
  assert(headerBytes <= headerBytesMax, "a snapshot's header is within its limit");
  const prefix = new ByteWriter().uint32(magic).uint32(0).uint32(snapshotFormatVersion).uint32(headerBytes);
  const header = prefix.raw(rest).finish();
  writeUint32(header, 4, checksum(header.subarray(8)));
  return header;
}

export type HeaderFound =
  | { readonly kind: "found"; readonly snapshot: FiledSnapshot }
  | { readonly kind: "otherVersion"; readonly version: number }
  | { readonly kind: "damaged" };

/** Checks the beginning of a file. `read` returns that many bytes, or fewer at the end of the file. */
export function decodeHeader(read: (byteLength: number) => Uint8Array, checksum: Checksum): HeaderFound {
  const prefix = read(prefixBytes);
  if (prefix.length < prefixBytes || readUint32(prefix, 0) !== magic) return { kind: "damaged" };
  const headerBytes = readUint32(prefix, 12);
  if (headerBytes < prefixBytes || headerBytes > headerBytesMax) return { kind: "damaged" };
  const header = read(headerBytes);
  if (header.length < headerBytes) return { kind: "damaged" };
  if (readUint32(header, 4) !== checksum(header.subarray(8))) return { kind: "damaged" };
  const version = readUint32(header, 8);
  if (version !== snapshotFormatVersion) return { kind: "otherVersion", version };
  const snapshot = unlessMalformed(() => decode(fields, header.subarray(prefixBytes)));
  return snapshot === undefined ? { kind: "damaged" } : { kind: "found", snapshot };
}

/** Whether a snapshot, perhaps offered by a peer, is within the limits. */
export function isAcceptable({ digest, anchor, byteLength, pieceBytes }: FiledSnapshot): boolean {
  return (
    digest.length <= limits.digestBytesMax &&
    anchor.length <= limits.snapshotAnchorBytesMax &&
    pieceBytes >= 1 &&
    pieceBytes <= limits.snapshotPieceBytesMax &&
    byteLength <= pieceBytes * limits.snapshotPiecesMax
  );
}

export function isSameSnapshot(a: FiledSnapshot, b: FiledSnapshot): boolean {
  return (
    a.group === b.group &&
    a.index === b.index &&
    a.contents === b.contents &&
    a.byteLength === b.byteLength &&
    a.pieceBytes === b.pieceBytes &&
    equalBytes(a.digest, b.digest) &&
    equalBytes(a.anchor, b.anchor)
  );
}

// ── pieces ──

export function pieceCount({ byteLength, pieceBytes }: FiledSnapshot): number {
  return Math.ceil(byteLength / pieceBytes);
}

/** Length of the piece with this number, from 0. */
export function pieceLength({ byteLength, pieceBytes }: FiledSnapshot, number: number): number {
  return Math.min(pieceBytes, byteLength - number * pieceBytes);
}

/**
 * Places and checksums of a snapshot's pieces. The checksums' start value depends on the snapshot and the piece's number. It
 * differs for any two pieces of one snapshot, and almost certainly for two snapshots, so a piece is valid only in its own place.
 */
export class PieceFormat {
  readonly #headerBytes: number;
  readonly #pieceBytes: number;
  readonly #checksum: Checksum;
  readonly #seed: number;
  readonly #word = new Uint8Array(4);

  /** The snapshot's length and `contents` do not matter. */
  constructor(snapshot: FiledSnapshot, checksum: Checksum) {
    const { group, index, digest, anchor, pieceBytes } = snapshot;
    this.#headerBytes = prefixBytes + encode(fields, snapshot).length;
    this.#pieceBytes = pieceBytes;
    this.#checksum = checksum;
    this.#seed = checksum(
      new ByteWriter().uint32(pieceBytes).uint53(index).text(group).bytes(digest).bytes(anchor).finish(),
    );
  }

  /** Offset of the piece's checksum in the file. Its bytes follow. */
  offset(number: number): number {
    return this.#headerBytes + number * (pieceHeadBytes + this.#pieceBytes);
  }

  checksum(number: number, piece: Uint8Array): number {
    return this.#checksum(piece, this.#ofWord(number, this.#seed));
  }

  /** The checksum of all pieces up to this one, from that of the pieces before; 0 at the start. */
  contents(before: number, ofPiece: number): number {
    return this.#ofWord(ofPiece, before);
  }

  #ofWord(word: number, seed: number): number {
    writeUint32(this.#word, 0, word);
    return this.#checksum(this.#word, seed);
  }
}
