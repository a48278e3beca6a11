/** Reads past votes: a table with a column for each voter, or JSON objects, one per line or in an array. */
import type { PastVote } from "../../voting/index.ts";
import { refusal } from "../failure.ts";
import { wholeFile } from "../input/input-stream.ts";
import { recordsIn } from "../input/records.ts";
import { linesOf } from "../input/text-lines.ts";

const hint =
  'Give a table with a column `right` and one for each voter, or JSON like {"right":"a","ann":"b"}.';
const rightName = /^\s*(right|correct|answer|truth)\s*$/i;
/** When pandas reads a file of its own, it calls the column of row numbers `Unnamed: 0`. */
const otherName = /^\s*(question|id|name|unnamed: 0(\.\d+)?)\s*$/i;

/** Rejects with what is wrong, and in which line. */
export async function readPastVotes(file: string): Promise<readonly PastVote[]> {
  const records = recordsIn(linesOf([await wholeFile(file)], file), {
    name: file,
    isHeader: (cells) => cells.some((cell) => rightName.test(cell)),
    skipsRowNames: true,
    fail: (line, what) => refusal("BAD_FILE", `Line ${line} ${what}.`, hint),
  });
  const past = [...records].flatMap((record) => {
    const rows = "cells" in record ? record.cells : record.value;
    return (Array.isArray(rows) ? rows : [rows]).map((row) => pastVote(Object(row) as Row, record.line));
  });
  if (past.every(({ said }) => Object.keys(said).length === 0))
    throw refusal("BAD_FILE", "The file has no votes.", hint);
  return past;
}

type Row = Readonly<Record<string, unknown>>;

function pastVote(row: Row, line: number): PastVote {
  // In a table, `said` is a voter like any other.
  const { said, ...cells } = typeof row["said"] === "string" ? { ...row, said: { said: row["said"] } } : row;
  const names = Object.keys(cells);
  const [right, second] = names.filter((name) => rightName.test(name));
  if (second !== undefined)
    throw refusal(
      "BAD_FILE",
      `Line ${line} has both ${right} and ${second}.`,
      "Keep only the one that says what was right.",
    );
  if (right === undefined || textIn(cells[right]) === "")
    throw refusal("BAD_FILE", `Line ${line} does not say what was right.`, hint);
  const voters = names.filter((name) => name !== right && !otherName.test(name));
  const answers = [...voters.map((name) => [name, cells[name]] as const), ...Object.entries(said ?? {})];
  const given = answers.map(([name, answer]) => [name, textIn(answer)] as const);
  return {
    right: textIn(cells[right]),
    said: Object.fromEntries(given.filter(([, answer]) => answer !== "")),
  };
}

function textIn(value: unknown): string {
  if (typeof value !== "string") return JSON.stringify(value ?? "").replace(/^""$/, "");
  // pandas writes 1 as 1.0 in every column that has an empty cell.
  return value.trim().replace(/^(-?\d+)\.0$/, "$1");
}
