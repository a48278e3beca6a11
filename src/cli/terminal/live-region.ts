/**
 * Lines at the end of a terminal that are redrawn in place; `print` writes above them. The cursor stays visible, because a process
 * that is stopped or killed could not show it again.
 */
import type { Job } from "./job.ts";
import type { Printer } from "./printer.ts";
import { truncated } from "./width.ts";

export class LiveRegion {
  readonly #printer: Printer;
  readonly #job: Job | undefined;
  /** Whether people watch it at a terminal. */
  readonly isWatched: boolean;
  #lines: readonly string[] = [];
  #stopCountAtDraw: number | undefined;

  constructor(printer: Printer, isWatched: boolean = printer.isTerminal, job?: Job) {
    this.#printer = printer;
    this.isWatched = isWatched;
    this.#job = job;
  }

  /** If false, `draw` does nothing. In the background it would erase what the shell shows. */
  get isLive(): boolean {
    return this.isWatched && this.#job?.isInBackground !== true;
  }

  /** How many of the terminal's last lines are ours. */
  get #drawn(): number {
    return this.#job?.stopCount === this.#stopCountAtDraw ? this.#lines.length : 0;
  }

  /** Replaces the lines. They are cut to the terminal's size, because what wraps or scrolls away could not be erased. */
  draw(lines: readonly string[]): void {
    if (!this.isLive) return;
    const eraser = this.#eraser();
    // The cursor takes a row, too. And if we erase from the first row, tmux keeps a copy of the screen.
    const room = Math.max(1, this.#printer.rows - 2);
    this.#lines = lines.length <= room ? lines : [...lines.slice(0, room - 1), "…"];
    this.#stopCountAtDraw = this.#job?.stopCount;
    this.#printer.raw(eraser + this.#text());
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
