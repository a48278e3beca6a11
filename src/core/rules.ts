/**
 * The rules by which a group's entries are applied. A later program may apply a command differently or know more kinds of state,
 * so members with different programs would compute different states. So the log itself names the rules: an entry of kind `rules`
 * sets them for the entries after it. Until there is one, the group follows the rules that its cluster started with.
 */
import { ByteReader, ByteWriter } from "./bytes.ts";
import { MalformedError } from "./errors.ts";
import { limits } from "./limits.ts";
import { utf8Length } from "./text.ts";

/**
 * 1: the first release. 2: digests and snapshots hold only the kinds of state that are in use, so a new kind does not change
 * them; and a queue's delays follow logged time.
 */
export const rulesNumberMax = 2;

/** The version of a kind of state that a group does not have yet. Not 0, which a user's machine may have. */
export const noVersion = -1;

export interface Rules {
  /** The version of everything that the kinds of state have in common, and of the kinds that come with the package. */
  readonly number: number;
  /** The version of each kind of state, by name. Undefined: the members' own kinds, in the default versions for `number`. */
  readonly kinds?: ReadonlyMap<string, number> | undefined;
}

/** The versions of one kind of state that a program can follow, inclusive. */
export interface VersionRange {
  readonly oldest: number;
  readonly newest: number;
}

/** The rules that a program can follow. */
export interface KnownRules {
  readonly number: number;
  readonly kinds: ReadonlyMap<string, VersionRange>;
  /** Members that an operator has declared lost. No change of rules waits for them. */
  readonly lost?: readonly string[];
}

/** A kind of state that an agent was started with. */
export interface KindOfState {
  readonly name: string;
  /** The version that the group follows, or `noVersion`. */
  readonly version: number;
  /** The version under the rules in force. Below `version` if our snapshot was migrated without new rules; those must still be logged. */
  readonly versionByRules?: number;
  /** We assume that all members have it, until one reports otherwise. The first command of another kind waits for the members' reports. */
  readonly isStandard: boolean;
  /** A command for it has taken effect, or the group still follows the first rules, which count every kind. */
  readonly isUsed: boolean;
}

/** What a replicated state reports about its rules. */
export interface RulesView {
  /** After the last applied entry. */
  readonly inForce: Rules;
  readonly known: KnownRules;
  /** Each kind that the agent was started with. */
  readonly all: readonly KindOfState[];
  /** The name of the kind of state that a command is for, even if this agent lacks it. Undefined if it names none. */
  kindOf(command: Uint8Array): string | undefined;
  /** Whether the command is for a kind of state that this agent does not have under the rules in force. Creates no string. */
  lacksKindOf(command: Uint8Array): boolean;
  /** The same command, addressed to a kind of state that no agent has: it has no effect, and the same answer everywhere. */
  withoutEffect(command: Uint8Array): Uint8Array;
}

export function knowsRules(known: KnownRules, { number, kinds }: Rules): boolean {
  return number <= known.number && unknownKinds(known, kinds).length === 0;
}

/** The kinds of state that a program lacks, or knows only in older versions. */
export function unknownKinds(known: KnownRules, kinds: Rules["kinds"]): string[] {
  return [...(kinds ?? [])].flatMap(([name, version]) => {
    const range = known.kinds.get(name);
    return range !== undefined && version <= range.newest ? [] : [name];
  });
}

/** The newest rules that all these programs can follow. Leaves out kinds without a common version. */
export function newestForAll(
  known: readonly KnownRules[],
): Required<Rules> & { kinds: ReadonlyMap<string, number> } {
  const kinds = new Map<string, number>();
  for (const name of known[0]?.kinds.keys() ?? []) {
    const ranges = known.flatMap((each) => each.kinds.get(name) ?? []);
    const newest = Math.min(...ranges.map((range) => range.newest));
    if (ranges.length === known.length && ranges.every(({ oldest }) => oldest <= newest))
      kinds.set(name, newest);
  }
  return { number: Math.min(...known.map(({ number }) => number)), kinds };
}

// ── as bytes ──

/** Sorts the kinds by name, so that equal rules have equal bytes. */
export function writeRules(writer: ByteWriter, { number, kinds }: Rules): void {
  writer
    .uint16(number)
    .uint8(kinds === undefined ? 0 : 1)
    .uint16(kinds?.size ?? 0);
  for (const [name, version] of [...(kinds ?? [])].toSorted(byName)) writer.text(name).uint32(version);
}

/** Throws {@link MalformedError}. */
export function readRules(reader: ByteReader): Rules {
  const number = reader.uint16();
  const hasKinds = reader.uint8();
  const kinds = readKinds(reader, () => reader.uint32());
  if (number < 1 || hasKinds > 1 || (hasKinds === 0 && kinds.size > 0)) {
    throw new MalformedError("rules that contradict themselves");
  }
  return { number, kinds: hasKinds === 1 ? kinds : undefined };
}

export function encodeKnownRules({ number, kinds, lost = [] }: KnownRules): Uint8Array {
  const writer = new ByteWriter().uint16(number).uint16(kinds.size);
  for (const [name, { oldest, newest }] of [...kinds].toSorted(byName)) {
    writer.text(name).uint32(oldest).uint32(newest);
  }
  writer.uint8(lost.length);
  for (const id of lost) writer.text(id);
  return writer.finish();
}

/** Throws {@link MalformedError}. */
export function decodeKnownRules(bytes: Uint8Array): KnownRules {
  const reader = new ByteReader(bytes);
  const number = reader.uint16();
  const kinds = readKinds(reader, () => ({ oldest: reader.uint32(), newest: reader.uint32() }));
  const lost = Array.from({ length: reader.uint8() }, () => reader.text());
  reader.end();
  if (number < 1) throw new MalformedError("rules are numbered from 1");
  return { number, kinds, ...(lost.length > 0 && { lost }) };
}

function readKinds<T>(reader: ByteReader, read: () => T): Map<string, T> {
  const kinds = new Map<string, T>();
  const count = reader.uint16();
  if (count > limits.kindsOfStateMax) throw new MalformedError("more kinds of state than the limit");
  while (kinds.size < count) {
    const name = reader.text();
    if (utf8Length(name) > limits.nameBytesMax)
      throw new MalformedError("a kind of state has too long a name");
    if (kinds.has(name)) throw new MalformedError("a kind of state is named twice");
    kinds.set(name, read());
  }
  return kinds;
}

function byName([one]: readonly [string, unknown], [other]: readonly [string, unknown]): number {
  return one < other ? -1 : 1;
}
