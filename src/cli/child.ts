/** Runs another program while a lease or a task is held, and ends it if that is lost. */
import { spawn, type ChildProcess } from "node:child_process";
import { closeSync, existsSync } from "node:fs";
import { constants } from "node:os";
import type { Readable, Writable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { isatty } from "node:tty";
import { getSystemErrorMap } from "node:util";
import { inputFile, type Output, outputPipe } from "./child-streams.ts";
import { refusal } from "./failure.ts";
import { killers, signalExitCode } from "./interrupts.ts";
import { ProcessTree } from "./process-tree.ts";
import { lendTerminal } from "./terminal/job.ts";

/** Suspends a running program, where the system supports that. */
export class Suspender {
  #tree: ProcessTree | undefined;
  #isSuspended = false;

  get isSuspended(): boolean {
    return this.#isSuspended;
  }

  /** False if nothing runs, or if this system can't suspend it. */
  suspend(): boolean {
    if (this.#tree === undefined || process.platform === "win32") return false;
    this.#tree.signal("SIGSTOP");
    this.#isSuspended = true;
    return true;
  }

  /** Also needed after another signal: a suspended program does not handle it. */
  resume(): void {
    if (this.#isSuspended) this.#tree?.signal("SIGCONT");
    this.#isSuspended = false;
  }

  /** Undefined once the program has ended. What it left in the background then goes on, as after any other end. */
  attach(tree: ProcessTree | undefined): void {
    this.resume();
    this.#tree = tree;
  }
}

export interface ChildOptions {
  /** The program and its arguments. */
  readonly command: readonly string[];
  /** Added to this process's environment. Undefined removes a variable. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** When the signal aborts, the program gets SIGTERM, and SIGKILL after `graceMs`. */
  readonly until?: { readonly signal: AbortSignal; readonly graceMs: number };
  readonly suspender?: Suspender;
  /** Tells people about processes that outlive an interrupted program. */
  readonly remark?: (text: string) => void;
  /** Standard input; by default that of this process. */
  readonly input?: string;
  /** Where its output goes; by default standard output. */
  readonly output?: Output;
  /**
   * Instead of `output`: we read what the program prints, write it to `to`, and pass it to `onChunk`. `to` may still be writing
   * when we return.
   */
  readonly relay?: { readonly to: Writable; readonly onChunk: (chunk: Buffer) => void };
}

const passedOn = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
/** Enough turns of the event loop to drain a full pipe. Windows reads 64 KiB in each. */
const turnsToRead = 8;

/** Resolves to the exit code once the program has ended; see also `ProcessTree.terminated`. Rejects if it can't be started. */
export async function runChild(options: ChildOptions): Promise<number> {
  const { command, until, suspender, input, relay } = options;
  const [program = ""] = command;
  if (program === "") throw refusal("NO_SUCH_PROGRAM", "The program's name is empty.", "Name it after --.");
  // It gets its own process group, unless it may read from the terminal: then it must stay in ours.
  const isGroup = process.platform !== "win32" && (input !== undefined || !isatty(0));
  lendTerminal();
  const tree = new ProcessTree(isGroup);
  const end = (how: NodeJS.Signals): void => {
    tree.signal(how);
    suspender?.resume();
  };
  // Before the start, because a signal may come as soon as the program runs.
  using _ = forwardSignals(tree, end, suspender);
  const { child, stdout } = startChild(options, isGroup);
  tree.root = child;
  suspender?.attach(tree);
  let killing: NodeJS.Timeout | undefined;
  const lose = (): void => {
    killing = setTimeout(end, until?.graceMs, "SIGKILL");
    end("SIGTERM");
  };
  until?.signal.addEventListener("abort", lose, { once: true });
  if (until?.signal.aborted === true) lose();
  if (relay !== undefined) stdout?.on("data", relay.onChunk).pipe(relay.to, { end: false });
  try {
    const exitCode = await exitCodeOf(child, program);
    // A success must be reported at once: SIGKILL may follow.
    if (killing === undefined && exitCode !== 0) await tree.terminated(options.remark);
    await readRest(stdout, (chunk) => relay?.to.write(chunk));
    return exitCode;
  } finally {
    // Also ends what the program has started.
    if (killing !== undefined) end("SIGKILL");
    clearTimeout(killing);
    suspender?.attach(undefined);
    until?.signal.removeEventListener("abort", lose);
  }
}

function startChild(
  { command: [program = "", ...rest], environment, input, output = process.stdout, relay }: ChildOptions,
  detached: boolean,
): { readonly child: ChildProcess; readonly stdout: Readable | null } {
  const pipe = relay && outputPipe();
  const stdin = input === undefined ? "inherit" : (inputFile(input) ?? "pipe");
  try {
    const child = spawn(program, rest, {
      env: { ...process.env, ...environment },
      stdio: [stdin, relay === undefined ? output.fd : (pipe?.writer ?? "pipe"), "inherit"],
      detached,
    });
    // The program may not read its input.
    child.stdin?.on("error", () => {}).end(input);
    return { child, stdout: pipe?.reader ?? child.stdout };
  } catch (error) {
    // Node emits a few errors, and throws all others.
    throw cannotRun(program, error as NodeJS.ErrnoException);
  } finally {
    for (const descriptor of [stdin, pipe?.writer]) if (typeof descriptor === "number") closeSync(descriptor);
  }
}

function cannotRun(program: string, { code, errno = 0, message }: NodeJS.ErrnoException): Error {
  const because = (why: string, hint = "Check its name and its path."): Error =>
    refusal("NO_SUCH_PROGRAM", `${program} can't be run: ${why}.`, hint);
  if (code === "EAGAIN")
    return because("there are too many processes", "Raise the limit (ulimit -u, or that of the container).");
  if (code === "EMFILE") return because("too many open files", "Raise the limit (ulimit -n).");
  if (code === "ENOMEM") return because("there is not enough memory", "Free some, or raise the limit.");
  if (process.platform === "win32" && (code === "ENOENT" || code === "EINVAL"))
    return because("there is no such .exe file", "Put cmd /c before a script such as npm.");
  if (code !== "ENOENT") return because(getSystemErrorMap().get(errno)?.[1] ?? message);
  if (!program.includes("/") || !existsSync(program)) return because("there is no such program");
  return because("its interpreter is missing", "Check its first line, and that it has no Windows line ends.");
}

/** Until it is disposed, the program gets our signals, stops and continues with us, and is killed if we exit. */
function forwardSignals(tree: ProcessTree, end: NodeJS.SignalsListener, suspender?: Suspender): Disposable {
  // It does not end the program, so a suspended one stays suspended.
  const passOnUser = (): void => tree.signal("SIGUSR2");
  const kill = (): void => tree.signal("SIGKILL");
  // By default, Ctrl-\ would end this process alone.
  const quit = (): void => process.exit(signalExitCode + constants.signals.SIGQUIT);
  let continuing: NodeJS.Timeout | undefined;
  // Ctrl-Z does not reach a program in its own process group.
  const stop = (): void => {
    clearTimeout(continuing);
    tree.stopOtherGroups();
    // Without our listener, this stops us until the shell continues us.
    process.kill(process.pid, "SIGTSTP");
    process.once("SIGTSTP", stop);
    // Overdue timers run first, and notice if what we hold has expired.
    continuing = setTimeout(() => {
      if (suspender?.isSuspended !== true) tree.signal("SIGCONT");
    }, 1);
  };
  // An outer `quorate`, or `fg`, continues the program together with us.
  const keepSuspended = (): void => {
    if (suspender?.isSuspended === true) suspender.suspend();
  };
  for (const name of passedOn) process.once(name, end);
  process.on("SIGCONT", keepSuspended);
  process.on("SIGUSR2", passOnUser).once("SIGQUIT", quit).once("exit", kill).once("SIGTSTP", stop);
  killers.add(kill);
  return {
    [Symbol.dispose]() {
      killers.delete(kill);
      for (const name of passedOn) process.off(name, end);
      process.off("SIGCONT", keepSuspended);
      process.off("SIGUSR2", passOnUser).off("SIGQUIT", quit).off("exit", kill).off("SIGTSTP", stop);
    },
  };
}

function exitCodeOf(child: ChildProcess, program: string): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once("error", (error) => reject(cannotRun(program, error)));
    // "close" would also wait for everything in the background that has inherited a pipe.
    child.once("exit", (code, signal) => {
      resolve(code ?? signalExitCode + (signal === null ? 0 : constants.signals[signal]));
    });
  });
}

/** Reads what the program has printed before it ended, however slow the reader of our own output is. */
async function readRest(stdout: Readable | null, print: (chunk: Buffer) => void): Promise<void> {
  if (stdout === null) return;
  stdout.unpipe().on("data", print).resume();
  for (let turn = 0; turn < turnsToRead; turn++) await setImmediate();
  if (stdout.readableEnded) return;
  try {
    // Background children may print more, and would end with an error if nobody read that.
    spawn("cat", { stdio: [stdout.pause(), "ignore", "ignore"], detached: true })
      .on("error", () => {})
      .unref();
  } catch {
    // The program has run. Our callers would take an error to mean that it could not be started.
  }
  stdout.destroy();
}
