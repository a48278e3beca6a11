/** The contents of a block: runs of records, and an optional directory. SPEC.md has the format. */
import { ByteReader } from "../core/bytes.ts";
import { MalformedError } from "../core/errors.ts";
import type { GroupName, RecordNumber } from "../core/ids.ts";
import { encodeText } from "../core/text.ts";
import { boolean, decode, encode, list, struct, uint32, uint53, type Layout } from "../log/layout.ts";
import { blockHeaderBytes, type BlockHeader } from "./format.ts";
import type { JournalGroup } from "./group.ts";

/** The header before a run's records. */
interface RunHeader {
  readonly name: GroupName;
  readonly copied: boolean;
  readonly first: number;
  readonly count: number;
  readonly byteLength: number;
}

/** A run read from disk. */
export interface RunFound extends RunHeader {
  readonly at: number;
}

/** A group's line in a directory. */
export interface DirectoryLine {
  readonly name: GroupName;
  readonly damaged: boolean;
  readonly needed: number;
  readonly last: number;
}

export interface BlockBody {
  readonly runs: readonly RunFound[];
  readonly directory: readonly DirectoryLine[] | undefined;
}

const name: Layout<GroupName> = {
  write: (value, head) => head.uint8(value.length).raw(encodeText(value)),
  read(head) {
    const byteLength = head.uint8();
    if (byteLength === 0) throw new MalformedError("a group without a name");
    return head.characters(byteLength) as GroupName;
  },
};
const runHeader = struct<RunHeader>({
  name,
  copied: boolean,
  first: uint53,
  count: uint32,
  byteLength: uint32,
});
const directoryLine = struct<DirectoryLine>({ name, damaged: boolean, needed: uint53, last: uint53 });
const directoryLayout = list(directoryLine, 0xffff_ffff, uint32);

/** Bytes before the first record of a run of this group, and of its line in a directory. */
export function runHeaderBytes(group: JournalGroup): number {
  return group.name.length + 18;
}

/** A directory of all groups with records, as of the end of the block that is being written. */
export function encodeDirectory(groups: Iterable<JournalGroup>): Uint8Array {
  const lines = [...groups].filter(({ written }) => written > 0);
  return encode(
    directoryLayout,
    lines.map(({ name: group, damaged, needed, written }) => ({
      name: group,
      damaged,
      needed,
      last: written,
    })),
  );
}

/** Decodes a block whose checksum is right. Throws `MalformedError` on anything that {@link BlockBuilder} does not produce. */
export function decodeBody(block: Uint8Array, header: BlockHeader): BlockBody {
  const runsEnd = header.directoryAt === 0 ? header.length : header.directoryAt;
  if (runsEnd < blockHeaderBytes || runsEnd > header.length) throw new MalformedError("a directory outside");
  const runs: RunFound[] = [];
  for (let at = blockHeaderBytes; at < runsEnd;) {
    const reader = new ByteReader(block.subarray(at, runsEnd));
    const run = runHeader.read(reader, reader);
    const recordsAt = runsEnd - reader.remaining;
    const records = new ByteReader(reader.raw(run.byteLength));
    if (run.first < 1 || run.count < 1) throw new MalformedError("a run without records");
    for (let record = 0; record < run.count; record++) records.skip(records.uint32());
    records.end();
    runs.push({ ...run, at: recordsAt });
    at = recordsAt + run.byteLength;
  }
  if (header.directoryAt === 0) return { runs, directory: undefined };
  const directory = decode(directoryLayout, block.subarray(runsEnd, header.length));
  if (directory.some(({ needed, last }) => needed < 1 || last < 1)) {
    throw new MalformedError("a directory line without numbers");
  }
  return { runs, directory };
}

export interface NumberedRecord {
  readonly number: RecordNumber;
  readonly bytes: Uint8Array;
}

/** The records of a run, in order: views of `bytes`, whose first record has the number `base`. */
export function* recordsOf(
  bytes: Uint8Array,
  base: number,
  first: number,
  last: number,
): Generator<NumberedRecord> {
  const reader = new ByteReader(bytes);
  for (let number = base; number <= last; number++) {
    const record = reader.bytes();
    if (number >= first) yield { number: number as RecordNumber, bytes: record };
  }
}
