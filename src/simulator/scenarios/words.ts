/** Splits a line of a scenario into words and signs. */
import { utf8Length } from "../../core/index.ts";

export interface Word {
  readonly text: string;
  /** Position of its first character, from 1. */
  readonly column: number;
  /** Position of its last character. */
  readonly end: number;
  /** A quoted word is never a sign or a fixed word of a form. */
  readonly quoted: boolean;
}

/** An error in a scenario. `message` begins with file, line and column, as for compilers. */
export class ScenarioError extends Error {
  override readonly name = "ScenarioError";

  constructor(place: SourcePosition, column: number, what: string) {
    super(`${place.file}:${place.line}:${column}: ${what}`);
  }
}

export interface SourcePosition {
  readonly file: string;
  readonly line: number;
}

/** A `put` must fit into one block of a simulated journal. */
const lineBytesMax = 32_000;
const pieces = /\s+|#.*|"([^"]*)"|<->|->|[{}|,=:]|(?:(?!<?->)[^\s{}|,=:"#])+/y;
const sign = /^(?:<->|->|[{}|,=:])$/;

/** The words of a line, without its comment. */
export function wordsOf(line: string, place: SourcePosition): readonly Word[] {
  if (utf8Length(JSON.stringify(line)) > lineBytesMax)
    throw new ScenarioError(place, 1, "a line may have up to 32 kB");
  const words: Word[] = [];
  pieces.lastIndex = 0;
  while (pieces.lastIndex < line.length) {
    const column = pieces.lastIndex + 1;
    const [text, quoted] = pieces.exec(line) ?? [];
    if (text === undefined) throw new ScenarioError(place, column, "these quotes have no end");
    if (quoted !== undefined) words.push({ text: quoted, column, end: pieces.lastIndex, quoted: true });
    else if (!/^[\s#]/.test(text)) words.push({ text, column, end: pieces.lastIndex, quoted: false });
  }
  return words;
}

export function isSign(word: Word): boolean {
  return !word.quoted && sign.test(word.text);
}
