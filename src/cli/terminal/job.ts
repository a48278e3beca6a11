/** This process as a job of a shell. It shares the terminal with the shell, and with other jobs. */
import childProcess from "node:child_process";
import { closeSync, fstatSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { isatty } from "node:tty";

import { processExists } from "../../platform/process-exists.ts";

/** What a command needs to know before it redraws lines. */
export interface Job {
  readonly isInBackground: boolean;
  /** How often Ctrl-Z has stopped it. Meanwhile others have written to the terminal. */
  readonly stopCount: number;
}

/** It looks only when it is asked, because most commands redraw nothing. */
export class OwnJob implements Job {
  stopCount = 0;
  #isInBackground: boolean | undefined;

  get isInBackground(): boolean {
    if (this.#isInBackground !== undefined) return this.#isInBackground;
    // Not SIGCONT: we might redraw before its listener runs.
    process.once("SIGTSTP", () => {
      // Without our listener, this stops us until the shell continues us.
      process.kill(process.pid, "SIGTSTP");
      this.stopCount += 1;
      this.#isInBackground = undefined;
    });
    this.#isInBackground = isInBackground();
    return this.#isInBackground;
  }
}

let hasLentTerminal = false;

/** Call it for a program that may change the terminal's modes, and may be killed before it restores them. */
export function lendTerminal(): void {
  hasLentTerminal = true;
}

/**
 * For the exit. Node then gives the terminal the modes that it had at our start, also if another job uses it by now, and aborts
 * if the terminal was closed. It does neither for a descriptor that has been replaced.
 */
export function leaveTerminal(): void {
  if (process.platform === "win32") return;
  const descriptors = [0, 1, 2];
  const restores = hasLentTerminal && descriptors.some(isatty) && !isInBackground();
  for (const descriptor of descriptors) {
    if (restores && isatty(descriptor)) continue;
    try {
      if (!fstatSync(descriptor).isCharacterDevice()) continue;
      closeSync(descriptor);
      openSync(devNull, "r+");
    } catch {
      // Node skips a closed one, too.
    }
  }
}

/** Whether another job has the terminal. False if `ps` can't tell. */
function isInBackground(): boolean {
  if (process.platform === "win32") return false;
  // Detached, or Ctrl-Z would stop it, and we would wait for ever.
  const options = { encoding: "utf8", detached: true } as const;
  const { stdout, error } = childProcess.spawnSync(
    "ps",
    ["-o", "pgid=", "-o", "tpgid=", "-p", String(process.pid)],
    options,
  );
  if (error !== undefined) return false;
  const [own, foreground = 0] = stdout.trim().split(/\s+/).map(Number);
  // If we have killed a shell that we ran, the terminal still names its group, which is gone.
  return foreground > 0 && foreground !== own && processExists(-foreground);
}
