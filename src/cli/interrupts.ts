/**
 * Handles Ctrl-C and other signals that end a program. The first asks the command to stop cleanly. Repeats are ignored for a moment, because
 * a terminal signals every process of a pipeline and npm forwards the signal again; a later one ends the process.
 */
import childProcess from "node:child_process";
import { once, setMaxListeners } from "node:events";

import { interruption } from "./failure.ts";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
export const repeatsIgnoredMs = 1500;
/** After a signal, a long output is given up if its reader takes nothing for this long. */
const unreadMsMax = 2000;

/** Shells report a program killed by a signal as 128 plus the signal's number. */
export const signalExitCode = 128;

/** One function for each program that this process runs. It kills that program. */
export const killers: Set<() => void> = new Set();

/** Aborts at the first signal. `onRepeat` runs at a later one. */
export function interruptSignal(onRepeat: () => void): AbortSignal {
  const controller = new AbortController();
  // Every pending call listens to it.
  setMaxListeners(0, controller.signal);
  let firstAtMs = 0;
  for (const signal of signals) {
    process.on(signal, () => {
      if (!controller.signal.aborted) {
        firstAtMs = performance.now();
        controller.abort();
      } else if (performance.now() - firstAtMs > repeatsIgnoredMs) {
        onRepeat();
      }
    });
  }
  return controller.signal;
}

/**
 * For an exit code above 128, kills this process with that signal: a shell reports the same code. A normal exit would wait for
 * threads that are blocked on a disk or a pipe.
 */
export function dieOfSignal(exitCode: number): void {
  if (exitCode > signalExitCode)
    process.removeAllListeners("SIGINT").kill(process.pid, exitCode - signalExitCode);
}

/**
 * A shell ends its loop or script only if we die of SIGINT, and reports that as 130. Any other parent would see no exit code,
 * so for those this does nothing.
 */
export function dieOfCtrlCUnderShell(): void {
  if (process.platform === "win32") return;
  const { stdout, error } = childProcess.spawnSync("ps", ["-o", "args=", "-p", String(process.ppid)], {
    encoding: "utf8",
  });
  if (error !== undefined || !/^(?:\S*\/|-)?(?:ba|da|k|z)?sh\s/.test(stdout)) return;
  // Node makes pipes non-blocking, and undoes that only if it exits. The shell's next command would fail with EAGAIN.
  for (const stream of [process.stdin, process.stdout, process.stderr])
    (Reflect.get(stream, "_handle") as { setBlocking?(is: true): void } | undefined)?.setBlocking?.(true);
  process.removeAllListeners("SIGINT").kill(process.pid, "SIGINT");
}

/** Calls `then` once the reader of `output` has stopped. A slow one still gets whole lines. */
export function whenUnread(output: { readonly writableLength: number }, then: () => void): void {
  // `writableLength` falls only once a whole write is done. The handle counts what is left of it.
  const handle = Reflect.get(output, "_handle") as { readonly writeQueueSize?: number } | undefined;
  const unread = (): number => output.writableLength + (handle?.writeQueueSize ?? 0);
  let before = unread();
  setInterval(() => {
    if (before > 0 && unread() === before) then();
    before = unread();
  }, unreadMsMax).unref();
}

export async function untilInterrupted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
}

/** Waits for `work`, and abandons it at the first signal. Only for work that changes nothing. */
export async function unlessInterrupted<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const abandon = (): void =>
      reject(interruption("Interrupted before it had finished.", "Nothing was changed."));
    if (signal.aborted) abandon();
    signal.addEventListener("abort", abandon);
    void work.finally(() => signal.removeEventListener("abort", abandon)).then(resolve, reject);
  });
}
