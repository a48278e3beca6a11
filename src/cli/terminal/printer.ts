/** An output stream, which may be a terminal. */
import { type Paint, coloured, plain, showsColours } from "./colours.ts";
import type { Job } from "./job.ts";

/** The parts of a stream that we use, so that tests can pass a buffer. */
export interface OutputStream {
  write(text: string, done?: () => void): unknown;
  /** How much is not written yet. */
  readonly writableLength?: number | undefined;
  /** Whether the reader is slower than we write. Then `drain` follows. */
  readonly writableNeedDrain?: boolean | undefined;
  once?(event: "drain", resume: () => void): unknown;
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
  readonly rows?: number | undefined;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** Output and environment of one run. */
export interface CommandIo {
  readonly out: OutputStream;
  readonly err: OutputStream;
  readonly environment: Environment;
  readonly job?: Job;
  /** From now on, ends the process if the reader of `out` stops. */
  readonly endIfUnread?: () => void;
}

export class Printer {
  readonly #stream: OutputStream;
  readonly paint: Paint;
  /** Whether a person reads along, perhaps at a dumb terminal. */
  readonly isTty: boolean;
  /** Whether lines can be redrawn. */
  readonly isTerminal: boolean;

  constructor(stream: OutputStream, environment: Environment) {
    this.#stream = stream;
    this.paint = showsColours(stream, environment) ? coloured : plain;
    this.isTty = stream.isTTY === true;
    this.isTerminal = this.isTty && environment["TERM"] !== "dumb";
  }

  get columns(): number {
    // A terminal whose size was never set reports 0.
    return this.#stream.columns || 80;
  }

  get rows(): number {
    return this.#stream.rows || Infinity;
  }

  line(text: string): void {
    this.#stream.write(`${text}\n`);
  }

  /** Resolves once the reader has taken what was written. */
  async drained(): Promise<void> {
    if (this.#stream.writableNeedDrain !== true) return;
    await new Promise<void>((resolve) => this.#stream.once?.("drain", resolve));
  }

  /** Resolves once everything is written, or the stream has emitted its error. */
  async flushed(): Promise<void> {
    if ((this.#stream.writableLength ?? 0) > 0)
      await new Promise<void>((resolve) => this.#stream.write("", resolve));
    await new Promise((resolve) => setImmediate(resolve));
  }

  raw(text: string): void {
    this.#stream.write(text);
  }
}

/** Results go to `out`, everything else to `err`. */
export interface Printers {
  readonly out: Printer;
  readonly err: Printer;
}

export function printersFor(io: CommandIo): Printers {
  return {
    out: new Printer(io.out, io.environment),
    err: new Printer(io.err, io.environment),
  };
}
