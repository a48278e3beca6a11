/**
 * State machines whose state consists of rows: plain data, sorted by key. Unlike with `defineMachine`, the cost of a
 * command does not grow with the state. All built-in kinds except the map use this.
 */
import {
  type ApplyContext,
  assert,
  ByteWriter,
  type Changes,
  type Codec,
  decodeText,
  encodeText,
  hasAt,
  limits,
  MalformedError,
  type RestoredState,
  type Steps,
} from "../core/index.ts";
import { noVersion } from "../core/rules.ts";
import { binaryNews, withJsonNews } from "./binary-news.ts";
import {
  callCodec,
  type CallMachine,
  type FlatCall,
  functionNamed,
  type MachineCall,
  resultCodec,
} from "./calls.ts";
import type { ChangeHistory } from "./change-history.ts";
import { Fields } from "./fields.ts";
import { type Json, jsonAt } from "../core/json.ts";
import { type HashKey, fixedHashKey } from "./keyed-hash.ts";
import { keyEnd, recordKey } from "./map-record.ts";
import { Memtable } from "./memtable.ts";
import { readRecords, Records } from "./records.ts";
import type { VerifierOf } from "../core/cryptography.ts";

/** A row. The machine that wrote it knows the type of its value. */
export interface Row<T> {
  readonly key: string;
  readonly value: T;
}

/** The next page starts after this key. Absent in the last page. */
export type Next = { readonly next?: string };

export interface TableClock {
  /**
   * Milliseconds since the first command, never overstated: intervals in which a clock may have been set, or the leader
   * changed or was paused, do not count. So every promised duration is at least that long.
   */
  readonly now: number;
  /** Logged time of the last command, in milliseconds since 1970. */
  readonly time: number;
}

export interface TableContext extends TableClock {
  /** The machine version that the group follows. Features of later versions must stay off. */
  readonly version: number;
  readonly index: number;
  readonly proposer: string;
  /** The proposer's authenticated identity: see `ClientId`. */
  readonly client: string;
  /**
   * Returns a fencing token, higher than all before. It follows the clock, so that tokens keep rising even if the whole
   * group is lost and starts anew.
   */
  nextToken(): number;
  /** Runs a query of another machine of the group. Undefined if the group lacks it, which must mean the same as an empty one. */
  readonly ask: (machine: string, query: string, argument: Json) => Json | undefined;
}

/** To reject a command, throw `MalformedError` before changing anything. */
export type TableCommand = (table: Table, fields: Fields, context: TableContext) => Json;
export type TableQuery = (table: Table, fields: Fields, clock: TableClock) => Json;

export interface TableMachineParts {
  /** By command: the answers, or their kinds, that turn it down. */
  readonly declines?: Readonly<Record<string, readonly Json[]>>;
  readonly version: number;
  /**
   * For each version from 1 on, the number of the common rules (`core/rules.ts`) that introduced it. A group that
   * started under earlier rules follows the version before, until its log says otherwise. Default: all versions are as
   * old as the first rules.
   */
  readonly since?: readonly number[];
  readonly commands: Readonly<Record<string, TableCommand>>;
  /** The version from which on a command exists, if that is not the first. */
  readonly commandsSince?: Readonly<Record<string, number>>;
  readonly queries: Readonly<Record<string, TableQuery>>;
  /** All names that a call touches, for roles that are limited to prefixes; undefined: any. Default: its `name`. */
  readonly namesOf?: (table: Table, fields: Fields) => readonly string[] | undefined;
  /** Whether the role `write` is not enough for a command. */
  readonly isForAdmins?: (table: Table, command: string, fields: Fields) => boolean;
}

/** The machine's own state, stored as the first row. */
interface Head extends TableClock {
  readonly token: number;
}

const draftBytes = 4096;
/** Enough for the rows of a few hundred callers. More would make each search and each flush longer. */
const memtableRowsMax = 1024;
const headKey = "";
const newHead: Head = { now: 0, time: 0, token: 0 };

export class Table {
  /** Index of the command that changes the rows. */
  index = 0;

  readonly verifierOf: VerifierOf;
  /** Each row is in one of these two. Nothing may depend on which, because agents flush at different times (S51). */
  readonly #records: Records;
  readonly #memtable = new Memtable();
  /** A key that `#records` lacks. A command that finds no row often adds it next, and we spare it the second search. */
  #absentKey: string | undefined;
  #newsCodec: Codec<object> | undefined;

  constructor(records: Records, verifierOf: VerifierOf) {
    this.#records = records;
    this.verifierOf = verifierOf;
  }

  /** Number of all rows, plus one for the head. */
  get size(): number {
    return this.#records.size + this.#memtable.size;
  }

  get history(): ChangeHistory {
    return this.#records.history;
  }

  /** Don't change what this returns. */
  get<T>(key: string): T | undefined {
    const fresh = this.#memtable.find(key);
    if (fresh !== undefined) return fresh.value as T;
    const found = this.#records.get(keyBytes(key));
    if (found !== undefined) return parsed<T>(found.record);
    this.#absentKey = key;
    return undefined;
  }

  /**
   * Like `get`, but parses only the fields from `field` on, however large those before it are. For a row of `set` that has
   * this field, not as its first, and no objects behind it.
   */
  getFrom<T>(key: string, field: keyof T & string): T | undefined {
    const record = this.#records.get(keyBytes(key))?.record;
    if (record === undefined) return undefined;
    // No string contains this, because JSON escapes quotes.
    const start = encodeText(`,"${field}":`);
    let at = record.length - start.length;
    while (!hasAt(record, at, start)) assert(--at > 0, "the row has the field");
    return JSON.parse(`{${decodeText(record, at + 1, record.length)}`) as T;
  }

  /** Like `get`, for a row of `setLazily` that many commands read: we keep the object for the next one. */
  getOften<T>(key: string): T | undefined {
    const fresh = this.#memtable.find(key);
    if (fresh !== undefined) return fresh.value as T;
    const records = this.#records;
    const found = records.get(keyBytes(key));
    if (found === undefined) return undefined;
    const value = parsed<T & object>(found.record);
    this.#memtable.add({ key, value, version: found.version });
    records.delete(keyBytes(key), records.changedAt);
    return value;
  }

  set(key: string, value: object): void {
    this.#absentKey = undefined;
    this.#records.set(recordOf(key, value), this.index);
    this.#memtable.delete(key);
  }

  /**
   * Like `set`, for a small row that may soon change again: we keep the object, and encode it later. So it must survive a JSON
   * round trip unchanged (no undefined property, no user-defined structure), and nobody may change it afterwards.
   */
  setLazily(key: string, value: object): void {
    const { index: version } = this;
    const fresh = this.#memtable.find(key);
    if (fresh === undefined) {
      if (this.#memtable.size >= memtableRowsMax) this.flush();
      if (key !== this.#absentKey) this.#records.delete(keyBytes(key), version);
      this.#memtable.add({ key, value, version });
    } else {
      fresh.value = value;
      fresh.version = version;
    }
    this.#records.changedAt = version;
  }

  delete(key: string): void {
    if (this.#memtable.delete(key)) this.#records.changedAt = this.index;
    else this.#records.delete(keyBytes(key), this.index);
  }

  /** Encodes the rows that `setLazily` has kept, and returns the records of all rows. */
  flush(): Records {
    const records = this.#records;
    const { changedAt } = records;
    this.#absentKey = undefined;
    for (const { key, value, version } of this.#memtable.takeAll())
      records.set(recordOf(key, value), version);
    records.changedAt = changedAt;
    return records;
  }

  /** The value of the first row with this key prefix. Cheaper than `rows`. To remember a prefix without rows gains queues 3 %. */
  first<T>(prefix: string): T | undefined {
    const fresh = this.#memtable.firstWith(prefix);
    const record = this.#records.firstWith(keyBytes(prefix));
    if (record === undefined || (fresh !== undefined && fresh.key < recordKey(record)))
      return fresh?.value as T | undefined;
    return parsed<T>(record);
  }

  /** The first `count` rows with this key prefix, after the key `after` if it is given. */
  rows<T>(prefix: string, count: number, after: string = prefix): readonly Row<T>[] {
    const start = after === prefix ? prefix : `${after}\0`;
    const rows: Row<T>[] = [];
    for (const { key, value } of this.#memtable.from(start, count))
      if (key.startsWith(prefix)) rows.push({ key, value: value as T });
    const freshCount = rows.length;
    if (this.#records.firstWith(keyBytes(prefix)) === undefined) return rows;
    for (const { key, record } of this.#records.from(start)) {
      if (rows.length === freshCount + count || !key.startsWith(prefix)) break;
      rows.push({ key, value: parsed<T>(record) });
    }
    return freshCount === 0 ? rows : rows.toSorted((a, b) => (a.key < b.key ? -1 : 1)).slice(0, count);
  }

  /** Like `rows`, for rows of `setLazily` that every command reads. They must fit into the memtable. */
  rowsOften<T>(prefix: string, count: number): readonly Row<T>[] {
    for (;;) {
      const record = this.#records.firstWith(keyBytes(prefix));
      if (record === undefined) return this.rows(prefix, count);
      this.getOften(recordKey(record));
    }
  }

  /** One page of the rows with this prefix, for a machine's `list`. `after`: where the previous page ended. `rows`: asks for a smaller page. */
  page<T>(prefix: string, fields: Fields): { readonly rows: readonly Row<T>[]; readonly next: Next } {
    const after = prefix + (fields.value("after") === undefined ? "" : fields.name("after"));
    const most = limits.tableRowsPerReplyMax;
    const rowsMax = fields.value("rows") === undefined ? most : fields.integer("rows", 1, most);
    const rows: Row<T>[] = [];
    let byteLength = 0;
    for (const { key, record } of this.flush().from(after)) {
      if (!key.startsWith(prefix)) break;
      if (key === after) continue;
      byteLength += record.length;
      const last = rows.at(-1);
      const isFull = rows.length === rowsMax || byteLength > limits.mapRangeBytesMax;
      if (last !== undefined && isFull) return { rows, next: { next: last.key } };
      rows.push({ key: key.slice(prefix.length), value: parsed<T>(record) });
    }
    return { rows, next: {} };
  }

  /** Notifies the watchers of `topic` or of a prefix of it. */
  notify(topic: string, news: object): void {
    this.history.push("written", this.index, recordOf(topic, news));
  }

  /** Like `notify`, for frequent news: see `binaryNews`. */
  notifyInBinary<News extends object>(names: readonly string[], news: News, codec: Codec<News>): void {
    this.#newsCodec ??= codec;
    assert(this.#newsCodec === codec, "a table has one codec for news");
    this.history.push("written", this.index, binaryNews(names, news, codec));
  }

  /** The news of all topics with this prefix, as JSON. */
  news(prefix: Uint8Array, from: number, changesMax: number): Changes {
    const codec = this.#newsCodec;
    return this.history.read(prefix, from, changesMax, codec && ((change) => withJsonNews(change, codec)));
  }

  /** The former name of `notify`. */
  tell(topic: string, news: object): void {
    this.notify(topic, news);
  }
}

export class TableMachine implements CallMachine {
  readonly version: number;
  readonly commands: Codec<MachineCall> = callCodec;
  readonly answers: Codec<Json | undefined> = resultCodec;
  readonly questions: Codec<MachineCall> = callCodec;
  readonly replies: Codec<Json | undefined> = resultCodec;
  readonly parts: TableMachineParts;
  readonly #hashKey: HashKey;
  #table: Table;
  #head: Head = newHead;
  /** Index of the last command that was not rejected. */
  #headIndex = 0;
  #isHeadWritten = true;
  #version: number;

  /** Starts without rows. `hashKey`: as for `mapMachine`. Without `verifierOf`, it rejects every signed command. */
  constructor(
    parts: TableMachineParts,
    hashKey: HashKey = fixedHashKey,
    verifierOf: VerifierOf = noVerifier,
  ) {
    this.version = parts.version;
    this.#version = parts.version;
    this.parts = parts;
    this.#hashKey = hashKey;
    this.#table = new Table(new Records(hashKey), verifierOf);
  }

  versionAt(number: number): number {
    const count = this.parts.since?.filter((since) => since <= number).length;
    return count === 0 ? noVersion : (count ?? this.version);
  }

  follow(version: number): void {
    this.#version = version;
  }

  apply(
    { name, argument }: MachineCall | FlatCall,
    {
      index,
      time,
      proposer,
      client = "",
      ask = noMachine,
    }: ApplyContext & Partial<Pick<TableContext, "ask" | "client">>,
  ): Json {
    const { commands, commandsSince = {} } = this.parts;
    const isToCome = Object.hasOwn(commandsSince, name) && commandsSince[name]! > this.#version;
    const command = name === "tick" ? tick : functionNamed(isToCome ? {} : commands, name);
    const head = this.#head;
    const now = head.now + (head.time === 0 ? 0 : time - head.time);
    let { token } = head;
    const nextToken = (): number => (token = Math.max(token + 1, time));
    this.#table.index = index;
    const version = this.#version;
    const context = { index, time, now, proposer, client, version, nextToken, ask };
    const answer = command(this.#table, new Fields(argument), context);
    this.#head = { now, time, token };
    this.#headIndex = index;
    this.#isHeadWritten = false;
    // Write the head now, so that the number of rows does not depend on when an agent takes a digest or snapshot.
    if (head.time === 0) this.#writeHead();
    return answer;
  }

  isDeclined(answer: Json, { name }: MachineCall): boolean {
    const kinds: readonly unknown[] | undefined = this.parts.declines?.[name];
    return kinds?.includes((answer as { readonly kind?: Json } | null)?.kind ?? answer) === true;
  }

  query({ name, argument }: MachineCall): Json {
    return functionNamed(this.parts.queries, name)(this.#table, new Fields(argument), this.#head);
  }

  /** All names that this call touches. Throws `MalformedError`. */
  namesOf({ argument }: MachineCall): readonly string[] | undefined {
    const fields = new Fields(argument);
    const { namesOf } = this.parts;
    return namesOf === undefined ? [fields.name("name")] : namesOf(this.#table, fields);
  }

  /** Throws `MalformedError`. */
  isForAdmins(command: Uint8Array): boolean {
    const { isForAdmins } = this.parts;
    if (isForAdmins === undefined) return false;
    const { name, argument } = callCodec.decode(command);
    return isForAdmins(this.#table, name, new Fields(argument));
  }

  /** We can't know how much time has passed since the last command, so we count none of it. */
  clockWasSet(time: number): void {
    if (this.#head.time === 0) return;
    this.#head = { ...this.#head, time };
    this.#isHeadWritten = false;
  }

  changes(filter: Uint8Array, from: number, changesMax: number): Changes {
    decodeText(filter);
    return this.#table.news(filter, from, changesMax);
  }

  snapshot(): Iterable<Uint8Array> {
    return this.#records().snapshot();
  }

  *restoring(pieces: Iterable<Uint8Array>): Steps<RestoredState> {
    const records = yield* readRecords(pieces, this.#hashKey);
    const install = (): void => {
      this.#table = new Table(records, this.#table.verifierOf);
      this.#headIndex = records.changedAt;
      this.#head = this.#table.get<Head>(headKey) ?? newHead;
      this.#isHeadWritten = true;
    };
    return { digest: records.digest(), install };
  }

  moveTo(index: number): void {
    this.#records().moveTo(index);
    this.#headIndex = index;
  }

  digest(): Uint8Array {
    return this.#records().digest();
  }

  /** The whole state. */
  #records(): Records {
    this.#writeHead();
    return this.#table.flush();
  }

  /** Writes the head as a row. Every command changes it, so we write it only after the first one, and when the whole state is needed. */
  #writeHead(): void {
    if (this.#isHeadWritten) return;
    this.#isHeadWritten = true;
    // Rejected commands in between must leave no trace.
    this.#table.index = this.#headIndex;
    this.#table.set(headKey, this.#head);
  }
}

const noMachine = (): undefined => undefined;

function noVerifier(): never {
  throw new MalformedError("this machine can't verify signatures");
}

/** A command of every table machine, which only advances the time. */
const tick: TableCommand = () => null;

/** Formats a number for row keys, so that keys sort like numbers. */
export function sortableNumber(number: number): string {
  return String(number).padStart(16, "0");
}

/** A shared scratch buffer. The store copies each record that it keeps. */
const draft = new ByteWriter(draftBytes);

/** Valid until the next call of this function or of `recordOf`. */
function keyBytes(key: string): Uint8Array {
  draft.drop();
  return draft.characters(key).finish();
}

function recordOf(key: string, value: object): Uint8Array {
  draft.drop();
  return draft.text(key).json(value).finish();
}

function parsed<T>(record: Uint8Array): T {
  return jsonAt(record, keyEnd(record), record.length) as T;
}
