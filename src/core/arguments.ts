/**
 * Checks arguments from users: plain JavaScript callers have no compiler. Each option is read once, by name. Anything that a
 * user's object throws becomes a `BAD_OPTION`.
 */
import { QuorateError } from "./errors.ts";
import { nearest } from "./nearest.ts";
import { startOfText } from "./text.ts";

/** The options that a function knows. The compiler compares the names with those of the type. */
export interface OptionList<T> {
  /** What the options belong to, for messages: `createConsensus`, `a call`. */
  readonly of: string;
  readonly noun: "option" | "part";
  /** An example of such an object. */
  readonly like: string;
  readonly names: { readonly [Name in keyof T & string]-?: true };
}

/** Options with checked names and unchecked values. */
export type Given<T> = { readonly [Name in keyof T & string]?: unknown };

/**
 * Returns the options as a plain object, each read once, without undefined ones. Throws `BAD_OPTION` if `options` is no
 * object, can't be read, or has an unknown name: that is most likely a misspelling, and would otherwise be ignored silently.
 */
export function readOptions<T>(list: OptionList<T>, options: unknown): Given<T> {
  if (!isRecord(options)) throw noOptions(list, options, "not an object");
  const known: Readonly<Record<string, true | undefined>> = list.names;
  const given: Record<string, unknown> = {};
  let name = "";
  let count = 0;
  try {
    for (name in options) {
      if (known[name] === true) count += 1;
      else refuseUnknown(list, name);
    }
    name = "";
    for (const one of Object.keys(known)) {
      name = one;
      const value = options[one];
      if (value === undefined) continue;
      given[one] = value;
      count += 1;
    }
    name = "";
    // A promise or a `Map` has none of the options and is not an options object: the caller forgot something.
    if (count === 0 && !isPlain(options)) throw noOptions(list, options, `not like ${list.like}`);
  } catch (error) {
    throw unreadable(
      name === "" ? `The object of ${list.noun}s of ${list.of}` : `The ${list.noun} ${name} of ${list.of}`,
      error,
    );
  }
  return given as Given<T>;
}

/**
 * The entries of an object whose keys the user chooses, such as agents or keys. `what` is plural: "The members". Throws
 * `BAD_OPTION` if it is no such object or can't be read.
 */
export function readEntries(what: string, value: unknown, like: string): [string, unknown][] {
  const entries = reading(what, () => {
    if (!isRecord(value)) return undefined;
    const found = Object.entries(value);
    // A promise or a `Map` has no entries of this kind, but the caller did not mean an empty object.
    return found.length > 0 || isPlain(value) ? found : undefined;
  });
  if (entries !== undefined) return entries;
  throw badOption(`${what} are ${shown(value)}.`, `Give an object like ${like}.`);
}

/** Calls `read`, which touches a user's object, and turns anything thrown into `BAD_OPTION`. */
export function reading<T>(what: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw unreadable(what, error);
  }
}

export function badOption(message: string, hint: string, cause?: unknown): QuorateError {
  return new QuorateError("BAD_OPTION", message, { outcome: "notDone", hint, cause });
}

/** Describes a rejected value of any type in a few words. */
export function shown(value: unknown): string {
  switch (typeof value) {
    case "string": {
      // Errors end up in logs, and a database's URL in the wrong place has its password.
      const text = value.replace(/(password ?=).*/is, "$1…").replace(/^([^/]*:\/\/)[^/:]*:.*@/s, "$1…@");
      return text.length > 60 ? `${JSON.stringify(startOfText(text, 60))}…` : JSON.stringify(text);
    }
    case "bigint":
      return `${value}n`;
    case "symbol":
      return "a symbol";
    case "function":
      return "a function";
    case "object":
      return value === null ? "null" : shownObject(value);
    case "number":
    case "boolean":
    case "undefined":
    default:
      return String(value);
  }
}

/** For a sentence that becomes part of another. */
export function withoutStop(sentence: string): string {
  return sentence.replace(/\.$/, "");
}

/** If no address of a host answers, Node throws an `AggregateError` whose own message is empty. */
function messageIn({ message, errors }: Readonly<Record<string, unknown>>): unknown {
  return message === "" && isList(errors) && isRecord(errors[0]) ? errors[0]["message"] : message;
}

/** The message of anything thrown, without the full stop. */
export function thrownMessage(thrown: unknown): string {
  try {
    // Not `instanceof Error`: under Jest, the errors of Node's own modules come from another realm.
    const message = isRecord(thrown) ? messageIn(thrown) : undefined;
    if (typeof message === "string") return startOfText(message, 200).replace(/[.\s]+$/, "");
  } catch {
    // Fall through to a description of the value.
  }
  return shown(thrown);
}

/** An object with properties: not null, no function, no array. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !isList(value);
}

/** `Array.isArray`, but false instead of an error for a revoked proxy. */
export function isList(value: unknown): value is readonly unknown[] {
  try {
    return Array.isArray(value);
  } catch {
    return false;
  }
}

/** Created by `{}`, in this realm or another. */
export function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function shownObject(value: object): string {
  if (isList(value)) return "an array";
  try {
    const constructor: unknown = (value as { constructor?: unknown }).constructor;
    const name = typeof constructor === "function" && constructor !== Object ? constructor.name : "";
    return name === "" ? "an object" : `an object (${name.slice(0, 60)})`;
  } catch {
    return "an object";
  }
}

function noOptions<T>(list: OptionList<T>, options: unknown, but: string): QuorateError {
  return badOption(
    `The ${list.noun}s of ${list.of} are ${shown(options)}, ${but}.`,
    `Give an object like ${list.like}.`,
  );
}

function unreadable(what: string, error: unknown): QuorateError {
  if (error instanceof QuorateError) return error;
  return badOption(
    `${what} can't be read: ${thrownMessage(error)}.`,
    "Reading it threw an error, its cause: give plain values.",
    error,
  );
}

function refuseUnknown<T>(list: OptionList<T>, name: string): void {
  // Libraries may extend `Object.prototype`. Such a name is not meant for this function.
  if (name in Object.prototype) return;
  const names = Object.keys(list.names).toSorted();
  const meant = nearest(name, names);
  const all = `The ${list.noun}s are: ${names.join(", ")}.`;
  throw badOption(
    `There is no ${list.noun} ${shown(name)} for ${list.of}.`,
    meant === undefined ? all : `Did you mean ${meant}? ${all}`,
  );
}
