/**
 * Plain data: what JSON can carry without a change. `JSON.stringify` alone is not strict enough for replicated state: it
 * turns NaN into null and silently drops values, so a restored state could differ from the computed one.
 */
import { isPlain, thrownMessage } from "./arguments.ts";
import type { ByteWriter } from "./bytes.ts";
import { MalformedError, notDone, QuorateError } from "./errors.ts";
import { limits } from "./limits.ts";
import { decodeText, encodeText } from "./text.ts";

export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

/**
 * As the constraint `V extends Plain<V>`: plain data, also if an `interface` describes it. An interface is not assignable
 * to {@link Json}, because it has no index signature.
 */
export type Plain<V> = Json | (NoFunction & { readonly [Key in keyof V]: PlainField<V[Key]> | LeftOut<V> });

type NoFunction = object & { readonly [Symbol.hasInstance]?: never };
/** `unknown` accepts anything, and lets the compiler infer `number` for `{ id: 1 }`, not `1`. */
type PlainField<V> = [V] extends [Json] ? unknown : Plain<V>;
/** JSON leaves out a property that is undefined, but can't leave out an array's item. */
type LeftOut<V> = V extends readonly unknown[] ? never : undefined;

/** Thrown with a sentence that says what is not plain data. */
export class NotPlainError extends Error {
  override readonly name = "NotPlainError";
}

/**
 * A deep copy in plain objects and arrays. As in JSON, undefined properties are left out and -0 becomes 0. Throws
 * {@link NotPlainError} on anything that JSON would change or lose: NaN, a Date, a Map, a class instance, an array hole, a
 * bigint.
 */
export function plainJson(value: unknown, depthMax: number = limits.jsonDepthMax): Json {
  return new Copier().copy(value, depthMax);
}

/** Like {@link plainJson}, without the limit on values: commands may have added any number of them to a machine's state. */
export function plainState(state: unknown): Json {
  return new Copier(Number.POSITIVE_INFINITY).copy(state, limits.jsonDepthMax);
}

class Copier {
  /** Length of all strings together: a lower limit for the length as JSON. */
  characters = 0;
  #valuesLeft: number;

  constructor(valuesMax: number = limits.jsonValuesMax) {
    this.#valuesLeft = valuesMax;
  }

  copy(value: unknown, depthLeft: number): Json {
    this.#valuesLeft -= 1;
    if (this.#valuesLeft < 0) throw new NotPlainError("It holds too many values.");
    switch (typeof value) {
      case "string":
        this.characters += value.length;
        return value;
      case "boolean":
        return value;
      case "number":
        if (!Number.isFinite(value)) throw new NotPlainError("A number is not finite.");
        return value === 0 ? 0 : value;
      case "object":
        if (value === null) return null;
        if (depthLeft === 0)
          throw new NotPlainError(`It is nested more than ${limits.jsonDepthMax} deep, or contains itself.`);
        return Array.isArray(value) ? this.#array(value, depthLeft) : this.#object(value, depthLeft);
      case "undefined":
      case "bigint":
      case "symbol":
      case "function":
      default:
        throw new NotPlainError(`A value of type ${typeof value} is not plain data.`);
    }
  }

  #array(value: readonly unknown[], depthLeft: number): Json {
    const copy: Json[] = [];
    for (let at = 0; at < value.length; at++) copy.push(this.copy(value[at], depthLeft - 1));
    return copy;
  }

  #object(value: object, depthLeft: number): Json {
    if (!isPlain(value)) {
      throw new NotPlainError("An object has a class; only plain objects and arrays are plain data.");
    }
    const copy: Record<string, Json> = {};
    for (const [key, inner] of Object.entries(value)) {
      if (inner !== undefined) setOwn(copy, key, this.copy(inner, depthLeft - 1));
    }
    return copy;
  }
}

/** Assigns a property. `__proto__` is a key like any other. */
export function setOwn(target: object, key: PropertyKey, value: unknown): void {
  if (key === "__proto__") {
    Object.defineProperty(target, key, { value, writable: true, enumerable: true, configurable: true });
  } else {
    (target as Record<PropertyKey, unknown>)[key] = value;
  }
}

/** Encodes a value as JSON. Throws like {@link checkedJson}. */
export function encodeJson(value: unknown): Uint8Array {
  return encodeText(JSON.stringify(checkedJson(value)));
}

/**
 * Copies the value as {@link plainJson} does. Throws `BAD_VALUE` if it is not plain data or can't be read, `TOO_LARGE` if
 * its strings are so large that the engine may be unable to build the JSON text.
 */
export function checkedJson(value: unknown): Json {
  const copier = new Copier();
  let plain: Json;
  try {
    plain = copier.copy(value, limits.jsonDepthMax);
  } catch (cause) {
    throw notJson(cause);
  }
  if (copier.characters > limits.jsonCharactersMax) {
    throw new QuorateError("TOO_LARGE", `The value takes more than ${copier.characters} bytes as JSON.`, {
      outcome: "notDone",
      hint: `Keep it within ${limits.entryBytesMax} bytes: store large values elsewhere and agree on where they are.`,
    });
  }
  return plain;
}

/** The same as `writer.json`. Kept for released programs. */
export function writeJson(writer: ByteWriter, plain: Json): void {
  writer.json(plain);
}

/** `cause`: a {@link NotPlainError}, or what a getter or proxy of the user has thrown. */
function notJson(cause: unknown): QuorateError {
  const why = cause instanceof NotPlainError ? cause.message : `Reading it failed: ${thrownMessage(cause)}.`;
  const hint = "Use null, booleans, finite numbers, strings, and arrays and plain objects of these.";
  return notDone("BAD_VALUE", `The value can't be carried as JSON. ${why}`, hint, cause);
}

/** Throws {@link MalformedError} if the bytes are not JSON. */
export function decodeJson(bytes: Uint8Array): Json {
  return jsonAt(bytes, 0, bytes.length);
}

/** Like {@link decodeJson}, for `bytes[from … to)`. */
export function jsonAt(bytes: Uint8Array, from: number, to: number): Json {
  const text = decodeText(bytes, from, to);
  try {
    return JSON.parse(text) as Json;
  } catch (cause) {
    throw new MalformedError("not JSON", { cause });
  }
}

/** The same text for all equal values, whatever the order of their keys. The value must be plain data. */
export function canonicalJson(value: Json): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) {
    return `[${(value as readonly Json[]).map((inner) => canonicalJson(inner)).join(",")}]`;
  }
  const object = value as { readonly [key: string]: Json };
  const fields = Object.keys(object)
    .toSorted()
    .map((key) => `${JSON.stringify(key)}:${canonicalJson(object[key]!)}`);
  return `{${fields.join(",")}}`;
}

/** Whether the value is nested at most this deep. */
export function isNestedWithin(depth: number, value: Json): boolean {
  if (typeof value !== "object" || value === null) return true;
  if (depth === 0) return false;
  if (Array.isArray(value)) return value.every((inner: Json) => isNestedWithin(depth - 1, inner));
  // Not `Object.values`: it calls into the engine's runtime, and every command of a table comes here.
  const fields = value as Readonly<Record<string, Json>>;
  for (const key in fields) {
    const inner = fields[key];
    if (typeof inner === "object" && Object.hasOwn(fields, key) && !isNestedWithin(depth - 1, inner))
      return false;
  }
  return true;
}
