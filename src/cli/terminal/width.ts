/** Measures text as it appears on a terminal, without colour codes. */
import { stripVTControlCharacters } from "node:util";

// oxlint-disable-next-line no-control-regex -- colours begin with the escape character
const colourOrCharacter = /\u001B\[\d+m|./gu;

const combining = /[\p{Mn}\p{Me}\u200B-\u200D]/u;
/** Emoji, and the common blocks of Chinese, Japanese and Korean. */
const wide =
  /[\p{Emoji_Presentation}\u2E80-\uA4CF\uAC00-\uD7A3\uF900-\uFAFF\uFF01-\uFF60\u{20000}-\u{3FFFD}]/u;

function columnsOf(character: string): number {
  if (character < "\u0300") return 1;
  if (combining.test(character)) return 0;
  return wide.test(character) ? 2 : 1;
}

/** The number of columns that a text takes. */
export function visibleLength(text: string): number {
  let columns = 0;
  for (const character of stripVTControlCharacters(text)) columns += columnsOf(character);
  return columns;
}

export function padded(text: string, columns: number): string {
  return text + " ".repeat(Math.max(0, columns - visibleLength(text)));
}

export function paddedLeft(text: string, columns: number): string {
  return " ".repeat(Math.max(0, columns - visibleLength(text))) + text;
}

/** Cuts a text to `columns` and marks the cut with an ellipsis. Keeps all colour codes, so that each colour ends. */
export function truncated(text: string, columns: number): string {
  if (visibleLength(text) <= columns) return text;
  let room = columns - 1;
  const kept = text.replaceAll(colourOrCharacter, (part) => {
    if (part.startsWith("\u001B")) return part;
    room -= columnsOf(part);
    return room < 0 ? "" : part;
  });
  return `${kept}…`;
}
