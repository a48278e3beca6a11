/**
 * Reads files of decisions, ideally an `id` and a `value` each. The id becomes the request id, so that a file can be proposed again
 * without deciding anything twice. Any other value is proposed whole; if it has an `id`, that is its request id, too.
 */
import { closeSync, openSync, readSync } from "node:fs";
import { stat } from "node:fs/promises";
import { setImmediate as loopTurn } from "node:timers/promises";

import { withoutStop } from "../../core/arguments.ts";
import { emptyBytes } from "../../core/bytes.ts";
import { entryHeaderBytes } from "../../core/entry.ts";
import { notDone, QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { utf8Length } from "../../core/text.ts";
import { checkRequestId } from "../../faces/options.ts";
import { encodeCommandEnvelope, encodeProposal, type Json } from "../../state/index.ts";
import { interruption } from "../failure.ts";
import { unlessInterrupted } from "../interrupts.ts";
import { wholeFile } from "./input-stream.ts";
import { recordsIn } from "./records.ts";
import { linesOf } from "./text-lines.ts";
import { type GivenValue, keptAsText, valueFromText } from "./values.ts";

export interface FileDecision {
  /** The first line is 1. */
  readonly line: number;
  readonly id: string | undefined;
  readonly value: Json;
  /** Why it is kept as a text, if that may surprise. */
  readonly note?: string | undefined;
}

const fileHint = "Write one JSON value a line, as in examples/decisions.jsonl.";
/** Maximum length of a proposer's name. */
const proposerBytesMax = 64;
/** Maximum size of an entry apart from its value. */
const overheadBytes: number =
  entryHeaderBytes +
  encodeCommandEnvelope({
    proposer: "x".repeat(proposerBytesMax),
    machine: "",
    requestId: "x".repeat(limits.requestIdBytesMax),
    command: emptyBytes,
  }).length;

/** Decisions that were checked. Each iteration reads the file again, so that it need not fit into memory. */
export interface DecisionFile extends Iterable<FileDecision> {
  readonly length: number;
  readonly withoutId: number;
  /** A warning for the user, if a value is stored in a way that may surprise. */
  readonly note: string | undefined;
}

interface DecisionFileOptions {
  /** Each line is a text. */
  readonly text?: true | undefined;
  /** Skip the decisions above this line. */
  readonly fromLine?: number | undefined;
  readonly signal?: AbortSignal;
}

const pieceBytes = 1024 * 1024;
const linesPerTurn = 1000;

/**
 * Reads and checks the whole file before anything is proposed; `-` is stdin. Throws `BAD_VALUE` and `TOO_LARGE`, which name the line, and file
 * errors.
 */
export async function readDecisions(path: string, options: DecisionFileOptions = {}): Promise<DecisionFile> {
  const name = path === "-" ? "stdin" : path;
  const { fromLine = 1, signal = new AbortController().signal } = options;
  const source = await unlessInterrupted(signal, sourceOf(path));
  function* read(): Generator<FileDecision, void, undefined> {
    for (const decision of decisionsIn(linesOf(piecesOf(source), name), name, options))
      if (decision.line >= fromLine) yield decision;
  }
  const checkId = idChecker(name);
  let [length, withoutId, noteCount] = [0, 0, 0];
  let first: FileDecision | undefined;
  let last: FileDecision | undefined;
  for (const decision of read()) {
    const { line, id, value, note } = decision;
    checkValue(value, line, name);
    if (id === undefined) withoutId += 1;
    else checkId(id, line);
    if (note !== undefined) {
      first ??= decision;
      noteCount += 1;
    }
    length += 1;
    last = decision;
    // oxlint-disable-next-line no-await-in-loop -- so that Ctrl-C is heard
    if (length % linesPerTurn === 0) await loopTurn();
    if (signal.aborted) {
      throw interruption("Interrupted before everything was checked.", "Nothing was proposed.");
    }
  }
  if (length === 0)
    throw notDone(
      "BAD_VALUE",
      `There is no decision in ${name}${fromLine > 1 ? ` from line ${fromLine} on` : ""}; nothing was proposed.`,
      fileHint,
    );
  const others = noteCount > 1 ? ` and ${noteCount - 1} more` : "";
  const note = first
    ? `Line ${first.line}${others}: ${first.note}`
    : length === 1 && withoutId === 1 && fromLine === 1
      ? aboutList(last!)
      : undefined;
  return { length, withoutId, note, [Symbol.iterator]: () => reportingChanges(read(), length, name) };
}

/** Warns if the only value is an array: it may be meant as many values. */
function aboutList({ value }: FileDecision): string | undefined {
  if (!Array.isArray(value) || value.length < 2) return undefined;
  return `The file has one value, a list of ${value.length}. If each of them is meant, write each on a line of its own.`;
}

/** The file was checked, so an error now means that it has changed. Some decisions may be sent already. */
function* reportingChanges(
  decisions: Iterable<FileDecision>,
  length: number,
  name: string,
): Generator<FileDecision, void, undefined> {
  try {
    let missing = length;
    for (const decision of decisions) {
      missing -= 1;
      yield decision;
    }
    if (missing > 0) throw new Error("it has become shorter");
  } catch (cause) {
    const hint = "Some of it may be decided: `quorate log` shows what. Propose the rest with --from-line.";
    throw new QuorateError("BAD_VALUE", `${name} was changed while it was read.`, {
      outcome: "unknown",
      hint,
      cause,
    });
  }
}

/** The path of a regular file, which can be read twice; otherwise the stream's whole content. */
async function sourceOf(path: string): Promise<string | Uint8Array> {
  if (path !== "-") {
    const about = await stat(path);
    // Reading would fail as well, but without naming the file.
    if (about.isDirectory()) throw Object.assign(new Error("it is a folder"), { code: "EISDIR", path });
    if (about.isFile()) return path;
  }
  return wholeFile(path);
}

function* piecesOf(source: string | Uint8Array): Generator<Uint8Array, void, undefined> {
  if (typeof source !== "string") {
    for (let at = 0; at < source.length; at += pieceBytes) yield source.subarray(at, at + pieceBytes);
    return;
  }
  const file = openSync(source, "r");
  try {
    const piece = new Uint8Array(pieceBytes);
    for (let size = readSync(file, piece); size > 0; size = readSync(file, piece))
      yield piece.subarray(0, size);
  } finally {
    closeSync(file);
  }
}

function* decisionsIn(
  lines: IterableIterator<string>,
  name: string,
  { text: isText }: DecisionFileOptions,
): Generator<FileDecision, void, undefined> {
  if (isText === true) {
    let line = 0;
    for (const text of lines) {
      line += 1;
      if (text.trim() !== "") yield { line, id: undefined, value: text };
    }
    return;
  }
  const fail = (line: number, what: string, hint: string): QuorateError => badLine(name, line, what, hint);
  for (const record of recordsIn(lines, { name, fail })) {
    const { line } = record;
    if ("cells" in record) yield fromCells(record.cells, line, name, record.note);
    else yield { line, id: idOf(record.value, line, name), value: valueOf(record.value), note: record.note };
  }
}

/** Parses each cell like a value on the command line. */
function fromCells(
  cells: Readonly<Record<string, string>>,
  line: number,
  name: string,
  onTable: string | undefined,
): FileDecision {
  const notes = onTable === undefined ? [] : [onTable];
  const entries = Object.entries(cells).map(([column, cell]) => {
    if (!Number.isNaN(Number(column))) {
      throw badLine(
        name,
        line,
        `has cells below ${column}, which is not a name`,
        "Put a row with the columns' names above.",
      );
    }
    if (/^id$/i.test(column)) return ["id", cell] as const;
    const { value, note } = valueOfCell(cell);
    if (note !== undefined) notes.push(note);
    return [/^value$/i.test(column) ? "value" : column, value] as const;
  });
  const row: Json = Object.fromEntries(entries.filter(([column, value]) => column !== "id" || value !== ""));
  return { line, id: idOf(row, line, name), value: valueOf(row), note: notes[0] };
}

/** A cell can't mark a number as a string, so one that would lose precision is kept as text. */
function valueOfCell(text: string): GivenValue {
  try {
    return valueFromText(text);
  } catch {
    return keptAsText(text, "a number would change");
  }
}

/** Returns a function that throws for a repeated id. It forgets old ids a whole `Map` at a time: deleting the first key again and again takes quadratic time. */
function idChecker(name: string): (id: string, line: number) => void {
  let [older, newer] = [new Map<string, number>(), new Map<string, number>()];
  return (id, line) => {
    const earlier = newer.get(id) ?? older.get(id);
    if (earlier !== undefined)
      throw badLine(name, line, `has the id ${JSON.stringify(id)} of line ${earlier}`, "Use each id once.");
    if (newer.size === limits.decisionIdsMax) [older, newer] = [newer, new Map<string, number>()];
    newer.set(id, line);
  };
}

/** Checked here because a refusal by the group would come after other decisions were sent. */
function checkValue(value: Json, line: number, name: string): void {
  let byteLength: number;
  try {
    byteLength = overheadBytes + encodeProposal([value]).length;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw badLine(name, line, `can't be proposed. ${withoutStop(error.message)}`, error.hint, error);
  }
  if (byteLength <= limits.entryBytesMax) return;
  throw new QuorateError(
    "TOO_LARGE",
    `Line ${line} of ${name} takes ${byteLength} bytes as a command, and ${limits.entryBytesMax} is the most; nothing was proposed.`,
    { outcome: "notDone", hint: "Store large values elsewhere, and agree on where they are." },
  );
}

/** For `{"id": …, "value": …}` the value; for any other line all of it. */
function valueOf(line: Json): Json {
  if (typeof line !== "object" || line === null || Array.isArray(line)) return line;
  const { id, value, ...rest } = line as { readonly [key: string]: Json };
  return id !== undefined && value !== undefined && Object.keys(rest).length === 0 ? value : line;
}

function idOf(value: Json, line: number, name: string): string | undefined {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  const given = (value as { readonly [key: string]: Json })["id"];
  if (given === undefined) return undefined;
  const id = typeof given === "number" && Number.isSafeInteger(given) ? String(given) : given;
  if (typeof id !== "string" || id === "") {
    throw badLine(
      name,
      line,
      id === "" ? "has an empty id" : "has an id that is neither a string nor a whole number",
      "Write it as a text, or leave it out.",
    );
  }
  if (utf8Length(id) > limits.requestIdBytesMax) {
    throw badLine(
      name,
      line,
      `has an id of more than ${limits.requestIdBytesMax} bytes`,
      "Shorten it; it is kept as the request id.",
    );
  }
  try {
    return checkRequestId("Its id", id);
  } catch (error) {
    const { message, hint } = error as QuorateError;
    throw badLine(name, line, `can't be proposed. ${withoutStop(message)}`, hint, error);
  }
}

function badLine(name: string, line: number, what: string, hint: string, cause?: unknown): QuorateError {
  return notDone("BAD_VALUE", `Line ${line} of ${name} ${what}; nothing was proposed.`, hint, cause);
}
