/** Reads text in UTF-8, or in the UTF-16 that some Windows shells and spreadsheets write. */
import { TextDecoder } from "node:util";

import { QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";

/** Decodes a text that comes in pieces, and drops its byte order mark. Throws `BAD_VALUE`. */
export function* textsOf(pieces: Iterable<Uint8Array>, name: string): Generator<string, void, undefined> {
  let decoder: TextDecoder | undefined;
  for (const piece of pieces) {
    decoder ??= new TextDecoder(piece[0] === 0xff && piece[1] === 0xfe ? "utf-16le" : "utf-8", {
      fatal: true,
    });
    yield decoded(decoder, piece, name);
  }
  if (decoder !== undefined) yield decoded(decoder, undefined, name);
}

/** Like `textsOf`, but yields lines without their line ends. Also throws `TOO_LARGE`. */
export function* linesOf(pieces: Iterable<Uint8Array>, name: string): Generator<string, void, undefined> {
  let rest = "";
  let hasLineFeed = false;
  for (const text of textsOf(pieces, name)) {
    const lines = text.split("\n");
    lines[0] = rest + lines[0]!;
    rest = lines.pop()!;
    if (rest.length > limits.lineCharactersMax) throw tooLong(name, "in one line", limits.lineCharactersMax);
    hasLineFeed ||= lines.length > 0;
    for (const line of lines) yield withoutReturn(line);
  }
  // Some spreadsheets on a Mac end lines with a carriage return alone.
  yield* hasLineFeed ? [withoutReturn(rest)] : withoutReturn(rest).split("\r");
}

function withoutReturn(line: string): string {
  return line.endsWith("\r") ? line.slice(0, -1) : line;
}

/** Without a piece, checks that the text does not end within a character. */
function decoded(decoder: TextDecoder, piece: Uint8Array | undefined, name: string): string {
  try {
    return piece === undefined ? decoder.decode() : decoder.decode(piece, { stream: true });
  } catch (cause) {
    const hint = "Save it as UTF-8; in a spreadsheet, as “CSV UTF-8”.";
    throw new QuorateError("BAD_VALUE", `${name} is not UTF-8 text.`, { outcome: "notDone", hint, cause });
  }
}

/** Too much would be in memory at once. */
export function tooLong(
  name: string,
  where: string = "to read at once",
  max: number = limits.decisionFileBytesMax,
): QuorateError {
  return new QuorateError("TOO_LARGE", `${name} has more than ${max} bytes ${where}.`, {
    outcome: "notDone",
    hint: "Only a file of decisions or tasks, with one value a line or row, may have any size.",
  });
}

export function newlinesIn(text: string): number {
  return text.split("\n").length - 1;
}
