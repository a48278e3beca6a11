/**
 * Logs refused connections. A refused program usually retries several times a second, so we log the same refusal once a minute. Strangers
 * can use ever new names, so we also limit the number of lines.
 */
import type { Logger } from "../platform/logger.ts";

const minuteMs = 60_000;
/** Per minute. Further refusals are only counted. */
const linesMax = 60;

export class Refusals {
  readonly #log: Logger;
  /** Refusals logged in this minute. */
  readonly #told = new Set<string>();
  #untold = 0;
  /** Ends the minute that the first line began. */
  #minute: NodeJS.Timeout | undefined;

  constructor(log: Logger) {
    this.#log = log;
  }

  /** `who`: the name that it gave. `where`: its address. */
  note(who: string, where: string, why: string): void {
    // Escape control characters, so that a name can't forge log lines.
    const name = JSON.stringify(who).slice(1, -1);
    this.#tell(`${name}: ${why}`, `refused ${name} from ${where}: ${why}`);
  }

  /** The other side sent something malformed. */
  noteBroken(what: string, where: string, why: string): void {
    this.#tell(`${what}: ${why}`, `closed ${what} from ${where}: ${why}`);
  }

  /** Logs the count of suppressed lines, if any. Idempotent. */
  close(): void {
    if (this.#minute !== undefined) this.#endMinute();
  }

  #tell(what: string, line: string): void {
    if (this.#told.has(what)) return;
    if (this.#told.size >= linesMax) {
      this.#untold += 1;
      return;
    }
    this.#minute ??= setTimeout(() => this.#endMinute(), minuteMs).unref();
    this.#told.add(what);
    this.#log.warn(line);
  }

  #endMinute(): void {
    clearTimeout(this.#minute);
    this.#minute = undefined;
    if (this.#untold > 0)
      this.#log.warn(`${this.#untold} more connections were refused or malformed in the last minute`);
    this.#untold = 0;
    this.#told.clear();
  }
}
