/** Prints the steps of a tour: events on the left, measurements on the right; or one JSON object per step. */
import type { CommandContext } from "../context.ts";
import type { Style } from "../terminal/colours.ts";
import type { LiveRegion } from "../terminal/live-region.ts";
import type { Printer } from "../terminal/printer.ts";
import { padded, visibleLength } from "../terminal/width.ts";

/** `note`: an action; `proof`: a verified claim; `fault`: a failure that the tour caused. */
export type StepKind = "note" | "proof" | "fault" | "progress";

export interface Step {
  readonly kind: StepKind;
  readonly left: string;
  readonly right?: string;
  /** The JSON form. */
  readonly data: { readonly step: string; readonly [key: string]: unknown };
}

const signs: Readonly<Record<StepKind, readonly [style: Style, sign: string]>> = {
  note: ["cyan", "▸"],
  proof: ["green", "✔"],
  fault: ["red", "✖"],
  progress: ["dim", " "],
};

const leftColumns = 43;
const gapColumns = 2;
/** The sign and a space. */
const signColumns = 2;

export class TourReport {
  readonly #context: CommandContext;
  readonly #printer: Printer;
  readonly #live: LiveRegion;

  constructor(context: CommandContext) {
    this.#context = context;
    this.#printer = context.printers.out;
    this.#live = context.liveRegion("out");
  }

  /** Whether people watch it at a terminal. */
  get isWatched(): boolean {
    return this.#live.isWatched;
  }

  /** Prints a permanent line. */
  step(step: Step): void {
    this.#live.erase();
    this.#context.result(step.data, [this.#line(step)]);
  }

  /** Prints a line that the next one replaces. Only on a terminal. */
  passing(step: Omit<Step, "data">): void {
    this.#live.draw([this.#line(step)]);
  }

  /** Prints text that the JSON output leaves out. */
  words(text: string): void {
    this.#live.erase();
    if (!this.#context.json) this.#printer.line(text);
  }

  /** Removes a temporary line. */
  end(): void {
    this.#live.erase();
  }

  #line(step: Omit<Step, "data">): string {
    const { paint } = this.#printer;
    const right = step.right === undefined ? "" : paint("dim", step.right);
    // On a narrow terminal, the right part moves left as far as possible.
    const room = this.#printer.isTerminal
      ? this.#printer.columns - signColumns - visibleLength(right)
      : leftColumns;
    const width = Math.max(visibleLength(step.left) + gapColumns, Math.min(leftColumns, room));
    const [style, sign] = signs[step.kind];
    return `${paint(style, sign)} ${right === "" ? step.left : `${padded(step.left, width)}${right}`}`;
  }
}
