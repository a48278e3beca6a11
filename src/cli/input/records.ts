/**
 * Reads many values from a text: JSON lines, a JSON array over several lines, or a table (CSV) with a header. Keeps one line, one
 * array element or a few rows in memory at a time. Elements that share a line, as in `}, {`, are held together under one line number.
 */
import { withoutStop } from "../../core/arguments.ts";
import { QuorateError } from "../../core/errors.ts";
import { stringOrNumber } from "../../core/json-text.ts";
import { limits } from "../../core/limits.ts";
import type { Json } from "../../state/index.ts";
import { type RecordOptions, rowsOf, type TableRow } from "./tables.ts";
import { newlinesIn, tooLong } from "./text-lines.ts";
import { faultIn, faultWords, type GivenValue, valueFromJson } from "./values.ts";

/** The first line is 1. */
type FileRecord = ({ readonly line: number } & GivenValue) | TableRow;

type FileRecords = Generator<FileRecord, void, undefined>;

/** Throws the error of `fail` for a bad line, and `TOO_LARGE` if too much would be in memory. */
export function* recordsIn(given: Iterable<string>, options: RecordOptions): FileRecords {
  const lines = withoutFences(given);
  let line = 0;
  let isArray: boolean | undefined;
  // The lines of an unfinished array element.
  let held = "";
  let heldSince = 0;
  let depth = 0;
  for (const text of lines) {
    line += 1;
    if (text.trim() === "") {
      // Errors count the lines of what is held.
      if (held !== "") held += "\n";
      continue;
    }
    if (isArray === undefined && isInTable(text)) {
      // If it is no table either, say what is wrong with it as JSON.
      if (!(yield* rowsOf(text, lines, line, options))) parsed(text, line, options);
      return;
    }
    const isFirst = isArray === undefined;
    isArray ??= /^\s*\[/.test(text) && depthOf(text) > 0;
    if (!isArray) {
      yield { line, ...parsed(text, line, options) };
      continue;
    }
    if (held === "") heldSince = line;
    held += `${isFirst ? text.replace("[", "") : text}\n`;
    depth += depthOf(text);
    if (held.length > limits.decisionFileBytesMax) throw tooLong(options.name);
    // Depth 1 is the array itself. A comma may come at either end of a line.
    if (depth > 1) continue;
    const elements = held
      .trim()
      .replace(depth < 1 ? /,?\s*\]$/ : /,$/, "")
      .replace(/^,/, "");
    const { value } = parsed(`[${elements}]`, heldSince, options);
    for (const element of value as readonly Json[]) yield { line: heldSince, value: element };
    held = "";
  }
  if (depth === 0) return;
  if (held !== "") parsed(held, heldSince, options);
  throw options.fail(line, "is the last, and the array does not end there", "The file may be cut off.");
}

/** Language models put a Markdown fence around what they write. It counts as a blank line. */
function* withoutFences(lines: Iterable<string>): Generator<string, void, undefined> {
  let isFenced: boolean | undefined;
  for (const text of lines) {
    if (text.trim() !== "") isFenced ??= text.startsWith("```");
    yield isFenced === true && /^```\w*\s*$/.test(text) ? "" : text;
  }
}

/** Whether a file with this first line is a table: the line is not JSON, and does not look like broken JSON. */
function isInTable(first: string): boolean {
  if (/^\s*(?:[[{#]|\/[/*])/.test(first)) return false;
  try {
    // JSON would take tabs between cells for whitespace.
    JSON.parse(first.replaceAll("\t", ";").replace(/,\s*$/, ""));
    return false;
  } catch {
    return true;
  }
}

function parsed(text: string, line: number, { fail }: RecordOptions): GivenValue {
  try {
    return valueFromJson(text);
  } catch (error) {
    if (error instanceof QuorateError)
      throw fail(line, `can't be kept: ${withoutStop(error.message)}`, error.hint);
    const fault = faultIn(text);
    const at = line + newlinesIn(text.slice(0, fault?.at ?? 0));
    throw fail(
      at,
      `is not JSON${faultWords(fault)}`,
      "Write one JSON value a line, or a table with a header. Remove a title that looks like JSON or a comment. With --text, each line is a text.",
    );
  }
}

/** How many brackets are open at the end of a line. */
function depthOf(text: string): number {
  const bare = text.replaceAll(stringOrNumber, "");
  return bare.replaceAll(/[^[{]/g, "").length - bare.replaceAll(/[^\]}]/g, "").length;
}
