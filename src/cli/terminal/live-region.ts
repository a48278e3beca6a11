/**
 * Lines at the end of a terminal that are redrawn in place; `print` writes above them. The cursor stays visible, because a process
 * that is stopped or killed could not show it again.
 */
import type { Printer } from "./printer.ts";
import { truncated } from "./width.ts";

export class LiveRegion {
  readonly #printer: Printer;
  /** If false, `draw` does nothing. */
  readonly isLive: boolean;
  #lines: readonly string[] = [];
  #drawn = 0;

  constructor(printer: Printer, isLive: boolean = printer.isTerminal) {
    this.#printer = printer;
    this.isLive = isLive;
  }

  /** Replaces the lines. They are cut to the terminal's size, because what wraps or scrolls away could not be erased. */
  draw(lines: readonly string[]): void {
    if (!this.isLive) return;
    // The cursor takes a row, too.
    const room = Math.max(1, this.#printer.rows - 1);
    this.#lines = lines.length <= room ? lines : [...lines.slice(0, room - 1), "…"];
    this.#printer.raw(this.#eraser() + this.#text());
    this.#drawn = this.#lines.length;
  }

  /** Prints a permanent line above the region. */
  print(line: string): void {
    if (this.#drawn === 0) {
      this.#printer.line(line);
      return;
    }
    this.#printer.raw(`${this.#eraser()}${line}\n${this.#text()}`);
  }

  /** Leaves the lines on the screen, with the cursor below them. */
  finish(): void {
    this.#drawn = 0;
    this.#lines = [];
  }

  /** Removes the lines. */
  erase(): void {
    if (this.#drawn > 0) this.#printer.raw(this.#eraser());
    this.finish();
  }

  /** Moves up to the first line and clears everything below. */
  #eraser(): string {
    return this.#drawn === 0 ? "" : `\u001B[${this.#drawn}A\r\u001B[J`;
  }

  #text(): string {
    return this.#lines.map((line) => `${truncated(line, this.#printer.columns - 1)}\n`).join("");
  }
}
