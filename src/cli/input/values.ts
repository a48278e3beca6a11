/** Parses and prints values. */
import { parseJson, stringOrNumber } from "../../core/json-text.ts";
import { startOfText } from "../../core/text.ts";
import type { Json } from "../../state/index.ts";

/** The value that is stored for a typed text. */
export interface GivenValue {
  readonly value: Json;
  /** Why it is kept as a text, if that may surprise. */
  readonly note?: string;
}

const mayBeJson = /^\s*(?:["[{]|(?:-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?|true|false|null)\s*$)/;

/**
 * Parses JSON, and keeps any other text as a string: `put k 7` puts a number, `put k v42` a string. A number that would print
 * differently, like the version 1.10, stays a string, too. Throws `BAD_VALUE` for a number that would lose precision.
 */
export function valueFromText(text: string): GivenValue {
  // A table has millions of plain texts, and a `SyntaxError` for each would cost more than all else.
  if (!mayBeJson.test(text)) return { value: text };
  try {
    return valueFromJson(text);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    const isMeantAsJson = /^\s*(?:\{|\[[^]*\]\s*$)/.test(text);
    return isMeantAsJson ? keptAsText(text, `it is not JSON${faultWords(faultIn(text))}`) : { value: text };
  }
}

/** The same for a text that has to be JSON. Throws a `SyntaxError` if it is not. */
export function valueFromJson(text: string): GivenValue {
  const value = parseJson(text);
  if (typeof value !== "number" || String(value) === text.trim()) return { value };
  return keptAsText(text, `the number would be printed as ${value}`);
}

export function keptAsText(text: string, why: string): GivenValue {
  return { value: text, note: `${shownText(shortened(text))} is kept as a text, because ${why}.` };
}

function shortened(text: string): string {
  return text.length > 60 ? `${startOfText(text, 60)}…` : text;
}

const faults: Readonly<Record<string, string>> = {
  "/": "a comment",
  "#": "a comment",
  "'": "a single quote where a double one belongs",
  "‘": "a curly quote",
  "“": "a curly quote",
  '"': "a quote that does not end",
  ",": "a comma too many at its end",
};

/** Finds a common mistake in invalid JSON, and its position. Undefined if there is none of those. */
export function faultIn(text: string): { readonly at: number; readonly what: string } | undefined {
  // Mask strings and numbers with zeros, since a string may hold anything.
  const bare = text.replaceAll(stringOrNumber, (token, closing?: string) =>
    closing === "" ? token : "0".repeat(token.length),
  );
  const found = /\/[/*]|["'#“‘]|,\s*(?=$|[\]}])|\b(?!(?:true|false|null)\b)[a-z_$][\w$]*/i.exec(bare);
  if (found === null) return undefined;
  return { at: found.index, what: faults[found[0].slice(0, 1)] ?? `the word ${found[0]} without quotes` };
}

/** The text that follows "is not JSON". */
export function faultWords(fault: ReturnType<typeof faultIn>): string {
  return fault === undefined ? "" : `: it has ${fault.what}`;
}

/** Strings as they are, everything else as JSON. `valueFromText` reads it back, except for strings that look like JSON. */
export function textFromValue(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

/** Describes what a conflicting command found under a key. Version 0 means that it does not exist. */
export function foundText(
  key: string,
  { version, value }: { readonly version: number; readonly value?: unknown },
): string {
  if (version === 0) return `${shownText(key)} does not exist`;
  return `${shownText(key)} has version ${version}${value === undefined ? "" : `: ${shownText(value)}`}`;
}

// Control characters, line separators and bidirectional controls: they could move the cursor, change colours, or end or reorder the line.
// oxlint-disable-next-line no-control-regex -- they are what is looked for
const control = /[\u0000-\u001F\u007F-\u009F\u2028-\u202E\u2066-\u2069]/g;

/** A value on a line for people: like {@link textFromValue}, but quoted if it is empty or has control characters. */
export function shownText(value: unknown): string {
  const text = textFromValue(value);
  if (text !== "" && text.search(control) < 0) return text;
  const quoted = typeof value === "string" ? JSON.stringify(text) : text;
  return quoted.replaceAll(
    control,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** A value for an approver to read: JSON, with invisible and bidirectional control characters escaped. */
export function exactText(value: Json): string {
  return JSON.stringify(value).replaceAll(
    /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]/gu,
    (hidden) => hidden.replaceAll(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`),
  );
}
