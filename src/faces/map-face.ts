/** The handle of a replicated map. Values are JSON; a key's version is the log index of its last write. */
import { badOption, shown } from "../core/arguments.ts";
import type { ByteWriter } from "../core/bytes.ts";
import { MalformedError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { MachineChange } from "../core/machine.ts";
import {
  checkedJson,
  decodeJson,
  decodeMapChange,
  mapAnswerCodec,
  mapQuestions,
  mapReplyCodec,
  writeMapCommand,
  type Json,
  type KeyRange,
  type MapAnswer,
} from "../state/index.ts";
import { rejection } from "./call.ts";
import type { GroupClient } from "./group-client.ts";
import { watchMachine } from "./machine-changes.ts";
import {
  checkTransaction,
  checkVersion,
  decodeTransacted,
  writeTransaction,
  type MapTransaction,
  type TransactAnswer,
} from "./map-transaction.ts";
import {
  checkCall,
  checker,
  checkFrom,
  checkRead,
  checkWhole,
  optional,
  readChecks,
  type Call,
  type CheckedRead,
  type Checks,
  type ReadCall,
  type WatchOptions,
} from "./options.ts";
import type { Command } from "./session/pending-command.ts";

/** A key with its value and version. */
export interface MapEntry<V> {
  readonly key: string;
  readonly value: V;
  /** Log index of the write. */
  readonly version: number;
}

/** Selects keys for `range`, in the order in which JavaScript compares strings. Default: all keys. */
export interface RangeOptions {
  /** Only keys with this prefix. Not together with `from` and `to`. */
  readonly prefix?: string | undefined;
  /** The first key (inclusive). */
  readonly from?: string | undefined;
  /** The key where the range ends (exclusive). */
  readonly to?: string | undefined;
  /** Only keys after this one. For the next page, give the last key of the previous page. */
  readonly after?: string | undefined;
  /** Maximum number of entries in the answer. Default, and at most, `limits.mapRangeEntriesMax`. */
  readonly limit?: number | undefined;
}

/** One page of a map's entries. */
export interface MapPage<V> {
  readonly entries: readonly MapEntry<V>[];
  /** True if there are more keys: ask again with `after`. */
  readonly more: boolean;
}

/** A change of one key, as `watch` yields it. */
export interface MapChange<V> {
  readonly index: number;
  readonly key: string;
  /** Absent if the key was deleted. */
  readonly value?: V;
  /**
   * Set if the next change has the same index, because one transaction made both. If you stop here, continue later from
   * this index, not from the next: you then see all changes of the transaction again.
   */
  readonly more?: true;
}

/** The result of `cas`. */
export type CasAnswer<V> =
  | { readonly kind: "swapped"; readonly version: number }
  /** The current version and value; version 0 and no value if the key is absent. */
  | { readonly kind: "conflict"; readonly version: number; readonly value?: V };

/** A replicated map, made by `map()`. */
export interface MapFace<V> {
  /** The key's value and version; undefined if the key is absent. */
  get(key: string, call?: ReadCall): Promise<{ readonly value: V; readonly version: number } | undefined>;
  /** Writes the value. Resolves to the key's new version. */
  put(key: string, value: V, call?: Call): Promise<number>;
  /** Deletes the key. Resolves to false if there was none. */
  delete(key: string, call?: Call): Promise<boolean>;
  /** Compare and set: writes only if the key still has `expectedVersion` (0: the key is absent). */
  cas(key: string, expectedVersion: number, value: V, call?: Call): Promise<CasAnswer<V>>;
  /**
   * Makes several writes atomically, if all compared keys have their expected versions (0: the key is absent):
   * `{ compare: { owner: 0 }, put: { owner: "me" }, delete: ["request"] }`. It can compare up to
   * `limits.mapTransactionKeysMax` keys, and write as many.
   */
  transact(transaction: MapTransaction<V>, call?: Call): Promise<TransactAnswer<V>>;
  /** Reads the entries of a range of keys, page by page. */
  range(options?: RangeOptions & ReadCall): Promise<MapPage<V>>;
  /** The number of keys. */
  size(call?: ReadCall): Promise<number>;
  /**
   * Yields every change of keys with this prefix, in order, from log index `from` on. To continue after an
   * interruption, use the last change's index plus one, or that index itself if the change had `more`. Rejects with
   * `COMPACTED` if that history is gone.
   *
   * Without `from`, the watch starts now: after everything acknowledged before this call, on any client, and before
   * anything that this client does next. Within a second of the answer to another call it starts from the state that gave
   * that answer, so no change is lost between a read, or a `cas` that failed, and the watch that follows. Later than
   * that, read again or give an index.
   */
  watch(prefix: string, options?: WatchOptions): AsyncIterable<MapChange<V>>;
}

const checkRange = checker("range", '{ prefix: "user:" }', {
  ...readChecks,
  prefix: checkText,
  from: checkText,
  to: checkText,
  after: checkText,
  limit: optional((limit) => checkWhole("limit", limit, 1, limits.mapRangeEntriesMax)),
} satisfies Checks<RangeOptions & ReadCall>);

export function mapFace<V extends Json>(client: GroupClient, machine: string): MapFace<V> {
  const put = { machine, write: writePut, decode: decodePut };
  const remove = { machine, write: writeMapCommand.delete, decode: decodeDeleted };
  const cas = { machine, write: writeCas, decode: decodeCas<V> };
  const transact = { machine, write: writeTransaction, decode: decodeTransacted<V> };

  /**
   * `content` may run the caller's code, since the value may have getters. So it is called before the command is
   * encoded.
   */
  function run<T, Content>(command: Command<T, Content>, content: () => Content, call?: Call): Promise<T> {
    try {
      const checked = checkCall(call);
      return client.session.run(command, content(), checked);
    } catch (error) {
      return rejection(error);
    }
  }

  function ask<T, Options, Checked extends CheckedRead>(
    check: (options: Options) => Checked,
    options: Options,
    encode: (checked: Checked) => Uint8Array,
    decode: (reply: Uint8Array) => T,
  ): Promise<T> {
    try {
      const read = check(options);
      return client.questions.ask({ machine, bytes: encode(read), decode }, read);
    } catch (error) {
      return rejection(error);
    }
  }

  return {
    get: (key, call) => ask(checkRead, call, () => mapQuestions.get(key), decodeFound<V>),
    put: (key, value, call) => run(put, () => ({ key, json: checkedJson(value) }), call),
    delete: (key, call) => run(remove, () => key, call),
    cas: (key, version, value, call) => {
      const content = (): CasArguments => {
        return { key, expectedVersion: checkVersion(key, version), json: checkedJson(value) };
      };
      return run(cas, content, call);
    },
    transact: (transaction, call) => run(transact, () => checkTransaction(transaction), call),
    range: (options) => ask(checkRange, options, encodeRange, decodePage<V>),
    size: (call) => ask(checkRead, call, () => mapQuestions.size(), decodeSize),
    watch: (prefix, options) => {
      const watch = { machine, prefix: checkPrefix(prefix), read: readChanges<V> };
      return watchMachine(client, watch, checkFrom("watch", options));
    },
  };
}

// ── what is written ──

interface PutArguments {
  readonly key: string;
  readonly json: Json;
}

interface CasArguments extends PutArguments {
  readonly expectedVersion: number;
}

function writePut(writer: ByteWriter, { key, json }: PutArguments): void {
  writeMapCommand.put(writer, key).json(json);
}

function writeCas(writer: ByteWriter, { key, expectedVersion, json }: CasArguments): void {
  writeMapCommand.cas(writer, key, expectedVersion).json(json);
}

// ── what comes back ──

function decodePut(bytes: Uint8Array): number {
  const answer = mapAnswerCodec.decode(bytes);
  if (answer.kind === "put") return answer.version;
  throw otherAnswer(answer);
}

function decodeDeleted(bytes: Uint8Array): boolean {
  const answer = mapAnswerCodec.decode(bytes);
  if (answer.kind === "deleted") return true;
  if (answer.kind === "absent") return false;
  throw otherAnswer(answer);
}

function decodeCas<V>(bytes: Uint8Array): CasAnswer<V> {
  const answer = mapAnswerCodec.decode(bytes);
  if (answer.kind === "swapped") return { kind: "swapped", version: answer.version };
  if (answer.kind !== "conflict") throw otherAnswer(answer);
  const { version, value } = answer;
  return { kind: "conflict", version, ...(value !== undefined && { value: decodeValue<V>(value) }) };
}

function decodeFound<V>(bytes: Uint8Array): { readonly value: V; readonly version: number } | undefined {
  const reply = mapReplyCodec.decode(bytes);
  if (reply.kind === "absent") return undefined;
  if (reply.kind !== "found") throw new MalformedError("a get is answered by a value or its absence");
  return { value: decodeValue<V>(reply.value), version: reply.version };
}

function decodePage<V>(bytes: Uint8Array): MapPage<V> {
  const reply = mapReplyCodec.decode(bytes);
  if (reply.kind !== "entries") throw new MalformedError("a range is answered by entries");
  const entries = reply.entries.map(({ key, value, version }) => {
    return { key, value: decodeValue<V>(value), version };
  });
  return { entries, more: reply.more };
}

function decodeSize(bytes: Uint8Array): number {
  const reply = mapReplyCodec.decode(bytes);
  if (reply.kind === "size") return reply.size;
  throw new MalformedError("a size is answered by a number");
}

/** The user chose `V` for the map's values, so we trust that the stored values are of that type. */
function decodeValue<V>(bytes: Uint8Array): V {
  return decodeJson(bytes) as V;
}

function otherAnswer(answer: MapAnswer): MalformedError {
  return new MalformedError(
    answer.kind === "conflict" ? "a conflict answers only compare and set" : "an answer to another command",
  );
}

// ── ranges and watches ──

function encodeRange(options: ReturnType<typeof checkRange>): Uint8Array {
  const { limit, after } = options;
  const bounds = { ...(limit !== undefined && { limit }), ...(after !== undefined && { after }) };
  return mapQuestions.range(keyRange(options), bounds);
}

function keyRange({ prefix, from, to }: ReturnType<typeof checkRange>): KeyRange {
  if (from === undefined && to === undefined) return { kind: "prefix", prefix: prefix ?? "" };
  if (prefix !== undefined) {
    throw badOption("A range has a prefix as well as a first or last key.", "Give one or the other.");
  }
  return { kind: "between", from: from ?? "", ...(to !== undefined && { to }) };
}

function checkText(text: unknown, name: string): string | undefined {
  if (text === undefined || typeof text === "string") return text;
  throw badOption(`${name} is ${shown(text)}.`, "Keys are texts: give a text, or leave it out.");
}

function checkPrefix(prefix: unknown): string {
  if (typeof prefix === "string") return prefix;
  throw badOption(
    `The prefix is ${shown(prefix)}.`,
    'Give the text that the keys to watch begin with; "" stands for all keys.',
  );
}

function readChanges<V>(changes: readonly MachineChange[]): MapChange<V>[] {
  return changes.map(({ index, bytes }, at) => {
    const { key, value } = decodeMapChange(bytes);
    // One answer never ends between two changes of the same index (S17).
    const more = changes[at + 1]?.index === index;
    return {
      index,
      key,
      ...(value !== undefined && { value: decodeValue<V>(value) }),
      ...(more && { more }),
    };
  });
}
