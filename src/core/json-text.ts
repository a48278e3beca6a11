/** Parses JSON from users, and rejects numbers that parsing would round. */
import { notDone } from "./errors.ts";
import type { Json } from "./json.ts";

/** Throws a `SyntaxError` for invalid JSON, and `BAD_VALUE` for a number that would overflow or lose precision. */
export function parseJson(text: string): Json {
  const value = JSON.parse(text) as Json;
  const changed = typeof value === "string" ? undefined : changedNumberIn(text);
  if (changed === undefined) return value;
  const shown = changed.length > 60 ? `${changed.slice(0, 60)}…` : changed;
  const shell = typeof value === "number" ? `. In a shell: '"${shown}"'` : "";
  throw notDone(
    "BAD_VALUE",
    `${shown} is too large or too precise for a number: it would become ${Number(changed)}.`,
    `Keep it as a text, in quotes: "${shown}"${shell}`,
  );
}

/**
 * Matches whole strings, to skip the numbers inside them. The group captures the closing quote. That is optional, since a match
 * that fails at its end would backtrack and take more than linear time.
 */
export const stringOrNumber: RegExp = /"[^"\\\n]*(?:\\.[^"\\\n]*)*("?)|-?\d[\d.eE+-]*/g;

function changedNumberIn(json: string): string | undefined {
  // Up to 15 digits without an exponent always fit. This is much faster than looking at each number.
  if (!/[\d.]{16}|\de[-+\d]/i.test(json)) return undefined;
  return json.match(stringOrNumber)?.find((token) => !token.startsWith('"') && changes(token));
}

function changes(number: string): boolean {
  const value = Number(number);
  // Some programs print all 17 digits: 0.10000000000000001 is the number 0.1. But a whole number may be an id, and
  // must come back with the same digits.
  const spellings = /[.e]/i.test(number) ? [String(value), value.toPrecision(17)] : [String(value)];
  return !spellings.map(digitsOf).includes(digitsOf(number));
}

/** The significant digits: no sign, point, exponent, or leading and trailing zeros. */
function digitsOf(number: string): string {
  const digits = number.replace(/e.*/i, "").replace(".", "");
  // /0+$/ would take quadratic time: a long number would block the agent for minutes.
  return /[1-9](?:\d*[1-9])?/.exec(digits)?.[0] ?? "";
}
