/**
 * The map from keys to opaque values. The version of a key is the index of the command that last wrote it, so that
 * later commands can compare and swap, and watchers can resume.
 */
import {
  type ApplyContext,
  assert,
  type Changes,
  type Codec,
  decodeText,
  limits,
  type RestoredState,
  type StateMachine,
  type Steps,
  unreachable,
} from "../core/index.ts";
import { type HashKey, fixedHashKey } from "./keyed-hash.ts";
import {
  type MapAnswer,
  mapAnswerCodec,
  type MapCommand,
  type MapCompare,
  mapCommandCodec,
  type MapFound,
} from "./map-codec.ts";
import {
  type MapEntryView,
  type MapQuestion,
  mapQuestionCodec,
  type MapReply,
  mapReplyCodec,
  type RangeQuestion,
} from "./map-questions.ts";
import { recordValue } from "./map-record.ts";
import { readRecords, Records } from "./records.ts";

/**
 * An empty map, for the `machines` of a `ReplicatedState`. With a secret, random `hashKey`, clients can't choose keys
 * that collide. It is not part of the state, so each agent has its own.
 */
export function mapMachine(
  hashKey: HashKey = fixedHashKey,
): StateMachine<MapCommand, MapAnswer, MapQuestion, MapReply> {
  return new MapMachine(hashKey);
}

export class MapMachine implements StateMachine<MapCommand, MapAnswer, MapQuestion, MapReply> {
  readonly version: number = 1;
  readonly commands: Codec<MapCommand> = mapCommandCodec;
  readonly answers: Codec<MapAnswer> = mapAnswerCodec;
  readonly questions: Codec<MapQuestion> = mapQuestionCodec;
  readonly replies: Codec<MapReply> = mapReplyCodec;

  #records: Records;

  constructor(hashKey: HashKey) {
    this.#records = new Records(hashKey);
  }

  /** Bytes allocated for keys and values, except for spare slabs: at most four times what they use, plus five slabs. */
  get heldBytes(): number {
    return this.#records.heldBytes;
  }

  apply(command: MapCommand, context: ApplyContext): MapAnswer {
    assert(context.index > this.#records.changedAt, "commands are applied in the order of the log");
    switch (command.kind) {
      case "put":
        this.#write(command.record, context.index);
        return { kind: "put", version: context.index };
      case "cas": {
        const before = this.#records.getSameKey(command.record);
        if ((before?.version ?? 0) !== command.expectedVersion) {
          return before === undefined
            ? { kind: "conflict", version: 0 }
            : { kind: "conflict", version: before.version, value: recordValue(before.record) };
        }
        this.#write(command.record, context.index);
        return { kind: "swapped", version: context.index };
      }
      case "delete":
        return this.#delete(command.key, context.index);
      case "transact": {
        const found = this.#conflicts(command.compares);
        if (found.length > 0) return { kind: "conflicts", found };
        for (const write of command.writes) {
          if (write.kind === "put") this.#write(write.record, context.index);
          else this.#delete(write.key, context.index);
        }
        return { kind: "done", version: context.index };
      }
      default:
        return unreachable(command);
    }
  }

  isDeclined({ kind }: MapAnswer): boolean {
    return kind === "conflict" || kind === "conflicts" || kind === "absent";
  }

  query(question: MapQuestion): MapReply {
    switch (question.kind) {
      case "get": {
        const entry = this.#records.get(question.key);
        if (entry === undefined) return { kind: "absent" };
        return { kind: "found", version: entry.version, value: recordValue(entry.record) };
      }
      case "range":
        return this.#range(question);
      case "size":
        return { kind: "size", size: this.#records.size };
      default:
        return unreachable(question);
    }
  }

  /** `filter` is a prefix in UTF-8. Decode the changes with `decodeMapChange`. */
  changes(filter: Uint8Array, from: number, changesMax: number): Changes {
    // Reject bytes that are not text, even if a key starts with them.
    decodeText(filter);
    return this.#records.history.read(filter, from, changesMax);
  }

  snapshot(): Iterable<Uint8Array> {
    return this.#records.snapshot();
  }

  *restoring(pieces: Iterable<Uint8Array>): Steps<RestoredState> {
    const records = yield* readRecords(pieces, this.#records.hashKey);
    return { digest: records.digest(), install: () => void (this.#records = records) };
  }

  moveTo(index: number): void {
    this.#records.moveTo(index);
  }

  digest(): Uint8Array {
    return this.#records.digest();
  }

  #write(record: Uint8Array, index: number): void {
    this.#records.set(record, index);
    this.#records.history.push("written", index, record);
  }

  #delete(key: Uint8Array, index: number): MapAnswer {
    const { history } = this.#records;
    const isThere = this.#records.delete(key, index, (written) => {
      history.push("deleted", index, written.subarray(0, written.length - recordValue(written).length));
    });
    return { kind: isThere ? "deleted" : "absent" };
  }

  #conflicts(compares: readonly MapCompare[]): MapFound[] {
    const found: MapFound[] = [];
    let byteLength = 0;
    for (const { key, expectedVersion } of compares) {
      const entry = this.#records.get(key);
      const version = entry?.version ?? 0;
      if (version === expectedVersion) continue;
      const value = entry === undefined ? undefined : recordValue(entry.record);
      const isTold = value !== undefined && byteLength + value.length <= limits.mapConflictBytesMax;
      if (isTold) byteLength += value.length;
      found.push({ key: decodeText(key), version, ...(isTold && { value }) });
    }
    return found;
  }

  #range({ range, after, limit }: RangeQuestion): MapReply {
    const start = range.kind === "prefix" ? range.prefix : range.from;
    const entriesMax = Math.min(limit, limits.mapRangeEntriesMax);
    const entries: MapEntryView[] = [];
    let byteLength = 0;
    for (const entry of this.#records.from(after === undefined || after < start ? start : after)) {
      const { key, version, record } = entry;
      if (key === after) continue;
      if (range.kind === "prefix" ? !key.startsWith(range.prefix) : range.to !== undefined && key >= range.to)
        break;
      byteLength += record.length;
      const isFull = entries.length > 0 && byteLength > limits.mapRangeBytesMax;
      if (isFull || entries.length >= entriesMax) return { kind: "entries", entries, more: true };
      entries.push({ key, version, value: recordValue(record) });
    }
    return { kind: "entries", entries, more: false };
  }
}
