import { addAbortListener } from "node:events";
import type { Command } from "commander";

import type { Json } from "../state/index.ts";
import { CommandFailure, exitCodes } from "./failure.ts";
import { usesNearest } from "./options.ts";
import { strangersNotice } from "../client/find-socket.ts";
import { LiveRegion } from "./terminal/live-region.ts";
import { type Printers, type CommandIo, printersFor } from "./terminal/printer.ts";
import { valueFromText } from "./input/values.ts";
import { findInDatabase } from "./agents/in-database.ts";

/** What a command gets to run: output, Ctrl-C, and its exit code. */
export class CommandContext {
  readonly io: CommandIo;
  readonly printers: Printers;
  /** Aborts at Ctrl-C. */
  readonly interrupts: AbortSignal;
  /** Print JSON for programs, not text for people. */
  json = false;
  exitCode: number = exitCodes.ok;
  readonly #notes: string[] = [];
  #hasLongOutput = false;

  constructor(io: CommandIo, interrupts: AbortSignal) {
    this.io = io;
    this.printers = printersFor(io);
    this.interrupts = interrupts;
  }

  /**
   * Makes `run` the action of `command`. Its last argument holds the options, including those given before the command's name. It resolves to
   * the exit code, which may be that of a program that the command ran; nothing means success.
   */
  act<Values extends readonly unknown[]>(
    command: Command,
    run: (...values: Values) => Promise<number | void>,
  ): Command {
    return command.action(async (...given: unknown[]) => {
      // Commander passes the arguments, the command's own options, and the command.
      const options = command.optsWithGlobals<{ readonly json?: boolean }>();
      this.json = options.json === true;
      await findInDatabase(command, options, this.interrupts);
      const notice = !this.json && usesNearest(command) ? strangersNotice() : undefined;
      if (notice !== undefined) this.remark(notice);
      const values = [...given.slice(0, -2), options];
      this.exitCode = (await run(...(values as unknown as Values))) ?? exitCodes.ok;
    });
  }

  /** Lines that are redrawn in place, for people at a terminal. */
  liveRegion(where: keyof Printers): LiveRegion {
    const printer = this.printers[where];
    return new LiveRegion(printer, printer.isTerminal && !this.json, this.io.job);
  }

  /** Parses a typed value; with `--text`, keeps it as text. If the outcome may surprise, the next result has a note. */
  valueFrom(text: string, options: { readonly text?: true } = {}): Json {
    if (options.text === true) return text;
    const { value, note } = valueFromText(text);
    if (note !== undefined) this.note(note);
    return value;
  }

  /** Prints a dim line on stderr, for people only. */
  remark(text: string): void {
    if (!this.json) this.printers.err.line(this.printers.err.paint("dim", text));
  }

  /** Adds a note to the next result: on stderr, or as `note` in JSON. */
  note(text: string): void {
    this.#notes.push(text);
  }

  /** Like `result`, for one that must not get lost. Rejects with this message if the output has no reader, or no room. */
  async deliver(value: object, lines: readonly string[], message: string): Promise<void> {
    let isLost = false;
    const lose = (): void => void (isLost = true);
    process.stdout.on("error", lose);
    this.result(value, lines);
    await this.printers.out.flushed();
    if (!isLost) return void process.stdout.off("error", lose);
    throw new CommandFailure({
      code: "OUTPUT_LOST",
      message,
      hint: "Repeat the command.",
      outcome: "unknown",
      exitCode: exitCodes.unknown,
    });
  }

  /**
   * Waits for a slow reader, like `less`. Otherwise a long output would gather in memory. From now on, a reader that has stopped
   * can't keep the command from ending at a signal.
   */
  async drained(): Promise<void> {
    if (!this.#hasLongOutput) addAbortListener(this.interrupts, () => this.io.endIfUnread?.());
    this.#hasLongOutput = true;
    await this.printers.out.drained();
  }

  /** Prints a result: JSON for programs, or lines for people. */
  result(value: object, lines: readonly string[]): void {
    const { out } = this.printers;
    if (this.json) {
      const notes = this.#notes.splice(0);
      out.line(JSON.stringify(notes.length === 0 ? value : { ...value, note: notes.join(" ") }));
      return;
    }
    for (const line of lines) out.line(line);
    this.printNotes();
  }

  /** Prints the pending notes on stderr, for people only. */
  printNotes(): void {
    if (this.json) return;
    const { err } = this.printers;
    for (const note of this.#notes.splice(0)) err.line(`${err.paint("yellow", "!")} ${note}`);
  }
}
