/**
 * Reads and validates the fields of a command's argument. The log may contain faulty or malicious commands, and every
 * agent must reject the same ones.
 */
import { isWellFormed, limits, MalformedError, utf8BytesMax, utf8Length } from "../core/index.ts";
import { FlatObject } from "../core/flat-json.ts";
import { isNestedWithin, type Json } from "../core/json.ts";

/** Far more than our clients send. Much deeper values would overflow the stack in the middle of a command. */
const depthMax = 1000;

export class Fields {
  readonly #fields: Readonly<Record<string, Json>> | FlatObject;

  /** Throws `MalformedError`, as do all methods. */
  constructor(argument: Json | FlatObject | undefined) {
    this.#fields = argument instanceof FlatObject ? argument : checkedObject(argument);
  }

  /** Any value; undefined if the field is absent. */
  value(name: string): Json | undefined {
    const fields = this.#fields;
    if (fields instanceof FlatObject) return fields.get(name);
    return Object.hasOwn(fields, name) ? fields[name] : undefined;
  }

  /** A text of 1 to `limits.nameBytesMax` bytes without zero characters, which separate names in row keys. */
  name(field: string): string {
    return this.checkedName(field, this.value(field));
  }

  /** A list of 1 to `countMax` names. */
  names(field: string, countMax: number): readonly string[] {
    const given = this.value(field);
    if (!Array.isArray(given) || given.length === 0 || given.length > countMax)
      throw new MalformedError(`${field} is not a list of 1 to ${countMax} names`);
    return given.map((name: Json) => this.checkedName(field, name));
  }

  /** Like `name`, for a value inside a field. */
  checkedName(field: string, text: Json | undefined): string {
    if (typeof text !== "string" || text === "" || text.includes("\0") || !isWellFormed(text))
      throw new MalformedError(`${field} is not a name`);
    // Most names are so short that their bytes need not be counted.
    if (text.length * utf8BytesMax > limits.nameBytesMax && utf8Length(text) > limits.nameBytesMax)
      throw new MalformedError(`${field} is longer than ${limits.nameBytesMax} bytes`);
    return text;
  }

  /** The former name of `integer`. */
  whole(field: string, min: number, max: number): number {
    return this.integer(field, min, max);
  }

  integer(field: string, min: number, max: number): number {
    const number = this.value(field);
    if (Number.isSafeInteger(number) && Number(number) >= min && Number(number) <= max) return Number(number);
    throw new MalformedError(`${field} is not a whole number from ${min} to ${max}`);
  }
}

function checkedObject(argument: Json | undefined): Readonly<Record<string, Json>> {
  if (typeof argument !== "object" || argument === null || Array.isArray(argument))
    throw new MalformedError("the argument is not an object");
  if (!isNestedWithin(depthMax, argument)) throw new MalformedError("the argument is nested too deeply");
  return argument as Readonly<Record<string, Json>>;
}
