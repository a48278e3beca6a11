/** Reads a table with a header: CSV with any of four delimiters, or Markdown. Keeps a few rows in memory at a time. */
import Papa from "papaparse";

import { limits } from "../../core/limits.ts";
import { newlinesIn, tooLong } from "./text-lines.ts";
import { shownText } from "./values.ts";

/** The cells of a row by column name. The first line is 1. */
export interface TableRow {
  readonly line: number;
  readonly cells: Readonly<Record<string, string>>;
  readonly note?: string | undefined;
}

export interface RecordOptions {
  /** The file, for messages. */
  readonly name: string;
  /** Finds the header, since there may be a title above it. By default, it is the first row with several cells. */
  readonly isHeader?: (cells: readonly string[]) => boolean;
  /** Skips unnamed columns before the first named one. Data frames of pandas and R number their rows there. */
  readonly skipsRowNames?: boolean;
  /** Creates the error for a line; `what` follows "Line 7". */
  readonly fail: (line: number, what: string, hint: string) => Error;
}

/** A title may have delimiters, too. So we look for another header in this many rows below the first one. */
const titleRowsMax = 5;

/** Returns false if no line has a delimiter. */
export function* rowsOf(
  first: string,
  rest: Iterator<string, void>,
  firstLine: number,
  options: RecordOptions,
): Generator<TableRow, boolean, undefined> {
  const { fail, isHeader = (cells) => cells.filter((cell) => cell.trim() !== "").length > 1 } = options;
  const start = belowTitle(first, rest, firstLine);
  if (start === undefined) return false;
  const { top, topLine, titleLines } = start;
  let header: Header | undefined;
  let rows = 0;
  let previous: readonly string[] = [];
  /** A rule or a few rows have confirmed the header. */
  let isCertain = false;
  // Markdown pads its cells, and has a row of dashes below the header.
  let isMarkdown = /^\s*\|/.test(top);
  for (const { line, cells: padded, delimiter } of cellsIn(top, rest, topLine, options)) {
    if (line === (header?.line ?? topLine) + 1 && isRule(padded, delimiter)) {
      isMarkdown = delimiter === "|";
      isCertain = !mayUnderlineTitle(padded, delimiter);
      continue;
    }
    if (isMarkdown && isClearRule(withoutEdges(padded)))
      throw fail(line - 1, "begins another table", "Give one table, with one header.");
    const cells = isMarkdown ? markdownCells(padded) : padded;
    if (cells.every((cell) => cell.trim() === "")) continue;
    if (header === undefined || (!isCertain && isTitleAbove(header, cells, line, rows, options))) {
      if (isHeader(cells)) header = headerOf(cells, line, options);
      continue;
    }
    const doubt = isCertain ? undefined : doubtAbout(header, cells, line, rows, previous);
    const note = skippedLines(header, cells, line, rows, titleLines) ?? doubt;
    yield { line, cells: cellsBelow(header, cells, line, options), note };
    rows += 1;
    previous = cells;
    if (rows === titleRowsMax) isCertain = true;
  }
  if (header === undefined) throw fail(firstLine, "is not JSON, and no header of a table follows", tableHint);
  return true;
}

/** Skips to the first line with a delimiter. A title would keep Papa from detecting that. */
function belowTitle(first: string, rest: Iterator<string, void>, firstLine: number) {
  let [top, topLine, titleLines] = [first, firstLine, 0];
  while (!/[,;|\t]/.test(top)) {
    if (top.trim() !== "") titleLines += 1;
    const next = rest.next();
    if (next.done === true) return undefined;
    [top, topLine] = [next.value, topLine + 1];
  }
  return { top, topLine, titleLines };
}

interface Header {
  readonly names: readonly string[];
  readonly line: number;
  /** It has a space after each delimiter. Then leading spaces in the rows are trimmed, too. */
  readonly isSpaced: boolean;
}

function headerOf(cells: readonly string[], line: number, { fail }: RecordOptions): Header {
  const names = cells.map((name) => name.trim());
  const folded = names.map((name) => (/^(id|value)$/i.test(name) ? name.toLowerCase() : name));
  const twice = folded.find((name, at) => name !== "" && folded.indexOf(name) < at);
  if (twice !== undefined) throw fail(line, `has two columns named ${shownText(twice)}`, tableHint);
  return { names, line, isSpaced: cells.slice(1).every((name) => name === "" || name.startsWith(" ")) };
}

/** A title with a comma looks like a header. We know better if a row below has the usual names. Throws if both readings are likely. */
function isTitleAbove(
  { names, isSpaced }: Header,
  cells: readonly string[],
  line: number,
  rowsAbove: number,
  { fail }: RecordOptions,
): boolean {
  const isUsual = (row: readonly string[]): boolean => has(row, "id") && has(row, "value");
  if (!isUsual(cells) || isUsual(names)) return false;
  if (isSpaced && rowsAbove === 0 && !has(names, "id")) return true;
  throw fail(
    line,
    "looks like a second header",
    `If a title stands above it, remove that. Otherwise put at least ${titleRowsMax} rows before it.`,
  );
}

function has(cells: readonly string[], name: string): boolean {
  return cells.some((cell) => cell.trim().toLowerCase() === name);
}

/** A warning if the file may be a plain list, and the header one of its lines. Sentences have a space after each comma. */
function skippedLines(
  header: Header,
  cells: readonly string[],
  line: number,
  rowsAbove: number,
  titleLines: number,
): string | undefined {
  // The first row of a list is right below the supposed header: a rule between them marks a table.
  const mayBeList = header.isSpaced || (line === header.line + 1 && mayBeText(header, cells));
  if (rowsAbove > 0 || titleLines <= (mayBeList ? 0 : 1)) return undefined;
  return `The lines above the header in line ${header.line} are skipped. With --text, each line is a text.`;
}

/**
 * A warning if the header may be a title: a row begins with `id`, or the first one follows a blank line, is spaced differently,
 * continues in sentences, or has words above the numbers of the second.
 */
function doubtAbout(
  header: Header,
  cells: readonly string[],
  line: number,
  rowsAbove: number,
  previous: readonly string[],
): string | undefined {
  const isFirst = rowsAbove === 0;
  const namesNumber = (name: string, at: number): boolean => /\p{L}/u.test(name) && isNumber(cells[at]);
  const isDoubtful =
    (isFirst &&
      header.isSpaced &&
      (mayBeText(header, cells) || !cells.some((cell) => cell.startsWith(" ")))) ||
    (rowsAbove === 1 && mayBeText(header, previous) && previous.some(namesNumber)) ||
    (!has(header.names, "id") && (has(cells.slice(0, 1), "id") || (isFirst && line > header.line + 1)));
  if (!isDoubtful) return undefined;
  return `Line ${header.line} is read as the header. If it is a title, remove it. With --text, each line is a text.`;
}

/** Nothing tells the header from other text: it has no usual name, and the first row has no number. */
function mayBeText({ names }: Header, firstRow: readonly string[]): boolean {
  return !has(names, "id") && !has(names, "value") && !firstRow.some(startsWithNumber);
}

/** Also true of dates and prices. */
function startsWithNumber(cell: string): boolean {
  return /^\s*[-+]?\p{Sc}?\d/u.test(cell);
}

/** False for hashes and addresses, which only sometimes begin with a digit. */
function isNumber(cell = ""): boolean {
  return /^\s*[-+]?\d+([.,]\d+)?\s*$/.test(cell);
}

/** Whether the row below a header only underlines it. */
function isRule(padded: readonly string[], delimiter: string): boolean {
  return delimiter === "|" ? /^[-:]+$/.test(padded.map((cell) => cell.trim()).join("")) : isClearRule(padded);
}

function mayUnderlineTitle(rule: readonly string[], delimiter: string): boolean {
  return rule.length === 1 && delimiter !== "|";
}

/** Elsewhere, one or two dashes may stand for an empty cell. */
function isClearRule(cells: readonly string[]): boolean {
  return cells.length > 0 && cells.every((cell) => /^(?::-+:?|-+:|-{3,})$/.test(cell.trim()));
}

/** Drops the empty cells outside the outer pipes. */
function withoutEdges(padded: readonly string[]): readonly string[] {
  return padded.filter((cell, at) => cell.trim() !== "" || (at > 0 && at < padded.length - 1));
}

/** Trims them, and joins those that an escaped `|` has split. */
function markdownCells(padded: readonly string[]): readonly string[] {
  if (!padded.some((cell) => cell.endsWith("\\"))) return padded.map((cell) => cell.trim());
  return padded
    .join("|")
    .split(/(?<!\\)\|/)
    .map((cell) => cell.replaceAll("\\|", "|").trim());
}

const tableHint = "Give the columns names in a first row, like: id,value";

function cellsBelow(
  { names: header, isSpaced, line: headerLine }: Header,
  given: readonly string[],
  line: number,
  { fail, skipsRowNames = false }: RecordOptions,
): Readonly<Record<string, string>> {
  if (isSpaced && given.some((cell) => /^ +"[^"]*$/.test(cell)))
    throw fail(line, "has a space before a quoted cell", "Remove the spaces after the separators.");
  const cells = isSpaced ? given.map((cell) => cell.trimStart()) : given;
  const first = skipsRowNames ? header.findIndex((name) => name !== "") : 0;
  const extra = cells.find((cell, at) => at >= first && cell.trim() !== "" && (header[at] ?? "") === "");
  if (extra !== undefined)
    throw fail(
      line,
      `has a cell without a name above it: ${shownText(extra)}`,
      `The columns are named by: ${shownText(header.join(", "))}. Name all of them there; if that is a title, remove it.`,
    );
  if (header.every((name, at) => name === cells[at]?.trim()))
    throw fail(line, "repeats the header", "Give one table, with one header.");
  if (cells.length === 1)
    throw fail(
      line,
      "has a single cell",
      `Remove what is not part of the table. Its header is line ${headerLine}.`,
    );
  const named = header.flatMap((name, at) => (name === "" ? [] : [[name, cells[at] ?? ""] as const]));
  return Object.fromEntries(named);
}

const quoteHint = 'Put the whole cell in quotes, and double those inside: """Big"" sale"';
/** The first wins a tie: a comma is more often part of a name than a tab or a semicolon. */
const delimitersToGuess = ["\t", ";", ",", "|"];
const batchCharacters = 64 * 1024;

/** Parses a batch of lines at a time. Its last row may continue in a quoted cell, so we parse that again with the next batch. */
function* cellsIn(
  first: string,
  rest: Iterator<string, void>,
  firstLine: number,
  { name, fail }: RecordOptions,
): Generator<
  { readonly line: number; readonly cells: readonly string[]; readonly delimiter: string },
  void,
  undefined
> {
  const held = [first];
  let line = firstLine;
  let delimiter: string | undefined;
  for (let isLast = false; !isLast;) {
    const heldSize = held.reduce((sum, text) => sum + text.length + 1, 0);
    if (heldSize > limits.lineCharactersMax)
      throw tooLong(name, `in the row of line ${line}`, limits.lineCharactersMax);
    // At least double a long row, so that parsing it takes linear time.
    for (let added = 0; added < Math.max(batchCharacters, heldSize) && !isLast;) {
      const next = rest.next();
      if (next.done === true) isLast = true;
      else {
        held.push(next.value);
        added += next.value.length + 1;
      }
    }
    // Papa drops a byte order mark at the start, so give it one that is not part of a cell.
    const text = `\uFEFF${held.join("\n")}`;
    delimiter ??= Papa.parse(text, { preview: 1, skipEmptyLines: "greedy", delimitersToGuess }).meta
      .delimiter;
    // Keep blank lines, so that line numbers stay right.
    const { data: rows, errors } = Papa.parse<string[]>(text, { delimiter, newline: "\n" });
    // After a stray quote, Papa reads later rows as a part of this one.
    const misquoted = rows[errors.find(({ type }) => type === "Quotes")?.row ?? -1];
    const batchLine = line;
    for (const cells of isLast ? rows : rows.slice(0, -1)) {
      if (cells === misquoted) throw fail(line, "has a quote that does not enclose its cell", quoteHint);
      yield { line, cells, delimiter };
      line += 1 + newlinesIn(cells.join(""));
    }
    held.splice(0, line - batchLine);
  }
}
