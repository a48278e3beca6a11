/** Encodes calls of a machine's commands and queries, with plain data as argument and result. */
import {
  ByteReader,
  type Codec,
  encodeWith,
  MalformedError,
  readUint16,
  type StateMachine,
} from "../core/index.ts";
import { decodeName } from "../core/text.ts";
import { FlatObject, flatObjectAt } from "../core/flat-json.ts";
import { type Json, jsonAt } from "../core/json.ts";

export interface MachineCall {
  readonly name: string;
  readonly argument: Json | undefined;
}

/** A call whose argument may still be a list of fields, from which a table reads what it needs. */
export interface FlatCall {
  readonly name: string;
  readonly argument: Json | FlatObject | undefined;
}

/** For results, which are plain data. */
export const resultCodec: Codec<Json | undefined> = {
  write(value, writer) {
    if (value !== undefined) writer.json(value);
  },
  decode: (bytes) => toPlain(dataAt(bytes, 0, bytes.length)),
};

export const callCodec: Codec<MachineCall> = {
  write({ name, argument }, writer) {
    writer.text(name);
    resultCodec.write(argument, writer);
  },
  decode(bytes) {
    const reader = new ByteReader(bytes);
    return { name: reader.text(), argument: resultCodec.decode(reader.rest()) };
  },
  decodeAt(bytes, from, to) {
    const { name, argument } = flatCallAt(bytes, from, to);
    return { name, argument: toPlain(argument) };
  },
};

/** Like `callCodec.decodeAt`, but does not build the object of a flat argument. */
export function flatCallAt(bytes: Uint8Array, from: number, to: number): FlatCall {
  const start = from + 2;
  const end = start > to ? start : start + readUint16(bytes, from);
  // Let `decode` throw: its error message is part of the replicated state.
  if (end > to) return callCodec.decode(bytes.subarray(from, to));
  const name = decodeName(bytes, start, end);
  return { name, argument: dataAt(bytes, end, to) };
}

function toPlain(data: FlatCall["argument"]): Json | undefined {
  return data instanceof FlatObject ? data.toPlain() : data;
}

function dataAt(bytes: Uint8Array, from: number, to: number): FlatCall["argument"] {
  return from === to ? undefined : (flatObjectAt(bytes, from, to) ?? jsonAt(bytes, from, to));
}

/** A machine with named commands and queries. */
export type CallMachine = StateMachine<MachineCall, Json | undefined, MachineCall, Json | undefined>;

/** Encodes a call, for the envelope of a command or question. The argument must be plain data: see `checkedJson`. */
export function callBytes(name: string, argument: Json | undefined): Uint8Array {
  return encodeWith(callCodec, { name, argument });
}

/** Decodes the result of a command or query; undefined if there was none. Throws `MalformedError`. */
export function decodeResult(bytes: Uint8Array): Json | undefined {
  return resultCodec.decode(bytes);
}

/** The message of the rejection. It is part of the replicated state. */
export const noSuchCall = "the machine has no command or query of that name";

/** The command or query of that name, but no inherited property. Throws `MalformedError` if there is none. */
export function functionNamed<F>(functions: Readonly<Record<string, F>>, name: string): F {
  const found = Object.hasOwn(functions, name) ? functions[name] : undefined;
  if (found === undefined) throw new MalformedError(noSuchCall);
  return found;
}
