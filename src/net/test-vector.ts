/** Reads the files in `test/vectors`, and makes the entry that is in many of them. */
import { readFileSync } from "node:fs";
import { encodeCommand, stampEntry } from "../core/entry.ts";
import type { LogIndex, Term } from "../core/ids.ts";
import { encodeText } from "../core/text.ts";

export const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

export const command: Uint8Array = encodeCommand(
  { kind: "command", session: 5, sequence: 3, unsettled: 1 },
  encodeText("payload"),
);
export const entry: Uint8Array = command.slice();
stampEntry(entry, 0, 7 as LogIndex, 2 as Term, 1_700_000_000_000_000);

/** The vectors of a file: name → the hexadecimal digits of each line. */
export function readVectors(path: string): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const block of readFileSync(path, "utf8").split(/\n\n+/)) {
    const [title = "", ...lines] = block.trim().split("\n");
    if (title.startsWith("# "))
      found.set(
        title.slice(2),
        lines.map((line) => line.split("  ")[0] ?? ""),
      );
  }
  return found;
}

/** The header of a file of vectors. */
export function preface(what: string): string {
  return `${what}\nEach line: bytes in hexadecimal digits, two spaces, their meaning. See docs/wire.md.\n`;
}
