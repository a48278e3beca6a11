/** Transactions on a replicated map: checks and encodes them, and decodes their results. */
import {
  badOption,
  isList,
  reading,
  readEntries,
  readOptions,
  shown,
  type OptionList,
} from "../core/arguments.ts";
import type { ByteWriter } from "../core/bytes.ts";
import { MalformedError } from "../core/errors.ts";
import {
  decodeJson,
  encodeJson,
  mapAnswerCodec,
  writeMapCommand,
  type ExpectedVersion,
  type MapChange,
} from "../state/index.ts";
import { isWhole } from "./options.ts";

/** Writes that take effect atomically, at one log index. Each key may be put or deleted only once. */
export interface MapTransaction<V> {
  /** The version that each of these keys must have; 0 if it must be absent. */
  readonly compare?: Readonly<Record<string, number>> | undefined;
  /** New values, by key. */
  readonly put?: Readonly<Record<string, V>> | undefined;
  /** Keys to delete. */
  readonly delete?: readonly string[] | undefined;
}

/** The result of `transact`. */
export type TransactAnswer<V> =
  /** All keys that were written have this version. */
  | { readonly kind: "done"; readonly version: number }
  /** Nothing was written. */
  | {
      readonly kind: "conflict";
      /** The keys that had another version than expected. */ readonly found: readonly KeyConflict<V>[];
    };

/** A key whose version was not the expected one. */
export interface KeyConflict<V> {
  readonly key: string;
  /** 0 if the key is absent. */
  readonly version: number;
  /**
   * Absent if the key is, or if all values of this answer together exceed `limits.mapConflictBytesMax`: then read it
   * with `get`.
   */
  readonly value?: V;
}

/** A checked transaction, ready to be encoded. */
export interface CheckedTransaction {
  readonly compares: readonly ExpectedVersion[];
  readonly writes: readonly MapChange[];
}

const transactionParts: OptionList<MapTransaction<unknown>> = {
  of: "a transaction",
  noun: "part",
  like: '{ compare: { owner: 0 }, put: { owner: "me" }, delete: ["request"] }',
  names: { compare: true, put: true, delete: true },
};

/** Throws `BAD_OPTION`, and `BAD_VALUE` or `TOO_LARGE` for a value. */
export function checkTransaction(transaction: unknown): CheckedTransaction {
  const given = readOptions(transactionParts, transaction);
  const compares = entriesOf("The versions to compare", given.compare, "{ owner: 0 }").map(
    ([key, version]) => {
      return { key, version: checkVersion(key, version) };
    },
  );
  const puts = entriesOf("The values to put", given.put, '{ owner: "me" }').map(([key, value]) => {
    return { key, value: encodeJson(value) };
  });
  return { compares, writes: [...puts, ...deletedKeys(given.delete).map((key) => ({ key }))] };
}

function entriesOf(what: string, given: unknown, like: string): [string, unknown][] {
  return given === undefined ? [] : readEntries(what, given, like);
}

/** The keys themselves are checked when they are encoded. */
function deletedKeys(given: unknown): string[] {
  if (given === undefined) return [];
  if (isList(given)) return reading("The list of keys to delete", () => [...given] as string[]);
  throw badOption(
    `The keys to delete are ${shown(given)}, not a list.`,
    'Give a list of keys, like ["request"].',
  );
}

/** Throws `BAD_OPTION`. */
export function checkVersion(key: unknown, version: unknown): number {
  if (isWhole(version) && version >= 0) return version;
  throw badOption(
    `The expected version of ${shown(key)} is ${shown(version)}.`,
    "Give the version that get or put answered, or 0 where the key must be absent.",
  );
}

export function writeTransaction(writer: ByteWriter, { compares, writes }: CheckedTransaction): void {
  writeMapCommand.transact(writer, compares, writes);
}

export function decodeTransacted<V>(bytes: Uint8Array): TransactAnswer<V> {
  const answer = mapAnswerCodec.decode(bytes);
  if (answer.kind === "done") return answer;
  if (answer.kind !== "conflicts") throw new MalformedError("a transaction is done, or found conflicts");
  const found = answer.found.map(({ key, version, value }) => {
    return { key, version, ...(value !== undefined && { value: decodeJson(value) as V }) };
  });
  return { kind: "conflict", found };
}
