/** Measures text as it appears on a terminal, without colour codes. */
import { stripVTControlCharacters } from "node:util";

// oxlint-disable-next-line no-control-regex -- colours begin with the escape character
const colourOrCharacter = /\u001B\[\d+m|./gu;

/** The number of columns that a text takes. Counts one per code point, also for wide characters. */
export function visibleLength(text: string): number {
  return Array.from(stripVTControlCharacters(text)).length;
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
    room -= 1;
    return room < 0 ? "" : part;
  });
  return `${kept}…`;
}
