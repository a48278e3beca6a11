/** JSON that somebody wrote, who must get back the numbers that are in it. */
import { notDone } from "./errors.ts";
import type { Json } from "./json.ts";

/** Throws a `SyntaxError` for what is no JSON, and `BAD_VALUE` for a number that would become another one. */
export function parseJson(text: string): Json {
  const value = JSON.parse(text) as Json;
  const changed = changedNumberIn(text);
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
 * Matches whole strings, so that it finds no number within one. Its group is the closing quote, which may be missing: a match that could
 * fail at its end would backtrack, and take more than linear time.
 */
export const stringOrNumber: RegExp = /"[^"\\\n]*(?:\\.[^"\\\n]*)*("?)|-?\d[\d.eE+-]*/g;

function changedNumberIn(json: string): string | undefined {
  // Up to 15 digits without an exponent always fit. This is much faster than looking at each number.
  if (!/[\d.]{16}|\de[-+\d]/i.test(json)) return undefined;
  return json.match(stringOrNumber)?.find((token) => !token.startsWith('"') && changes(token));
}

function changes(number: string): boolean {
  const value = Number(number);
  // Some programs print all 17 digits: 0.10000000000000001 is the number 0.1.
  return ![String(value), value.toPrecision(17)].map(digitsOf).includes(digitsOf(number));
}

/** Without what may differ between two spellings of one number: sign, point, exponent and outer zeros. */
function digitsOf(number: string): string {
  const digits = number.replace(/e.*/i, "").replace(".", "");
  // Not by /0+$/, which starts anew at each zero: a long number would stop the agent for minutes.
  return /[1-9](?:\d*[1-9])?/.exec(digits)?.[0] ?? "";
}
