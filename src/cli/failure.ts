/**
 * Turns any error into two lines, what happened and what to do, and an exit code that tells "certainly not done" from "unknown".
 * Stack traces are shown only with QUORATE_DEBUG.
 */
import { CommanderError } from "commander";

import { type ErrorOutcome, QuorateError } from "../core/errors.ts";
import { denied, diskCodeOf, readOnlyHint } from "../files/access.ts";
import type { Environment, Printer } from "./terminal/printer.ts";

/** `quorate --help` and `docs/cli.md` say what they mean. */
export const exitCodes = {
  ok: 0,
  failed: 1,
  usage: 2,
  unknown: 3,
  interrupted: 130,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

/** What is shown of an error. */
export interface Failure {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
  readonly outcome: ErrorOutcome;
  readonly exitCode: ExitCode;
  readonly requestId?: string;
}

/** A failure that a command reports itself. */
export class CommandFailure extends Error {
  override readonly name = "CommandFailure";
  readonly failure: Failure;

  constructor(failure: Failure) {
    super(failure.message);
    this.failure = failure;
  }
}

export function usageFailure(message: string, hint: string): CommandFailure {
  return new CommandFailure({ code: "USAGE", message, hint, outcome: "notDone", exitCode: exitCodes.usage });
}

/** Certainly not done. */
export function refusal(code: string, message: string, hint: string): CommandFailure {
  return new CommandFailure({ code, message, hint, outcome: "notDone", exitCode: exitCodes.failed });
}

/** A lease or a task was lost while its program ran. `signal` has aborted with the reason. */
export function lostFailure(signal: AbortSignal, hint: string): CommandFailure {
  return new CommandFailure({ ...failureFrom(signal.reason), hint, exitCode: exitCodes.failed });
}

/** The same failure with another hint. */
export function withHint(error: unknown, change: (hint: string) => string): CommandFailure {
  const failure = failureFrom(error);
  return new CommandFailure({ ...failure, hint: change(failure.hint) });
}

/** Ended by Ctrl-C. */
export function interruption(
  message: string,
  hint: string,
  outcome: ErrorOutcome = "notDone",
): CommandFailure {
  const exitCode = exitCodes.interrupted;
  return new CommandFailure({ code: "ABORTED", message, hint, outcome, exitCode });
}

/** An agent's journal or its whole folder is damaged or gone: retrying does not help. */
export function isDataLoss({ code }: Pick<Failure, "code">): boolean {
  return code === "DATA_CORRUPT" || code === "DATA_MISSING";
}

export function failureFrom(error: unknown): Failure {
  if (error instanceof CommandFailure) return error.failure;
  if (error instanceof QuorateError) return fromQuorateError(error);
  if (error instanceof CommanderError) return fromCommander(error);
  return fromSystem(error) ?? fromBug(error);
}

/** Prints two lines for people, or one JSON object. */
export function showFailure(
  failure: Omit<Failure, "exitCode"> & { readonly exitCode: number },
  printer: Printer,
  json: boolean,
): void {
  if (json) {
    const { exitCode, ...error } = failure;
    printer.line(JSON.stringify({ error: { ...error, exitCode } }));
    return;
  }
  const sign = failure.outcome === "unknown" ? printer.paint("yellow", "?") : printer.paint("red", "✖");
  const code = failure.code === "USAGE" ? "" : `  ${printer.paint("dim", failure.code)}`;
  printer.line(`${sign} ${failure.message}${code}`);
  if (failure.hint !== "") printer.line(`  ${failure.hint}`);
  if (failure.requestId !== undefined) {
    printer.line(`  Its request id is ${failure.requestId}.`);
  }
}

/** Prints the stack and its causes if QUORATE_DEBUG is set. */
export function showStack(error: unknown, printer: Printer, environment: Environment): void {
  if ((environment["QUORATE_DEBUG"] ?? "") === "") return;
  for (let current = error; current instanceof Error; current = current.cause) {
    printer.line(current.stack ?? current.message);
  }
}

function fromQuorateError(error: QuorateError): Failure {
  const failure: Failure = {
    code: error.code,
    message: error.message,
    // Only the hints for a timed-out wait at a lease or gate mention `timeoutMs`. On the command line, that is `--wait`.
    hint: error.hint.replace("timeoutMs", "--wait"),
    outcome: error.outcome,
    exitCode: exitCodeOf(error),
  };
  return error.requestId === undefined ? failure : { ...failure, requestId: error.requestId };
}

function exitCodeOf(error: QuorateError): ExitCode {
  if (error.outcome === "unknown") return exitCodes.unknown;
  return error.code === "BAD_OPTION" || error.code === "BAD_NAME" ? exitCodes.usage : exitCodes.failed;
}

/** Commander's messages begin with "error: ". */
function fromCommander(error: CommanderError): Failure {
  // It lists excess arguments, which may be a URL with a password, or a secret value.
  const text = error.message
    .replace(/^error: /, "")
    .replace(/^(too many arguments.*? but got \d+): .*/s, "$1.");
  const sentence = text.slice(0, 1).toUpperCase() + text.slice(1);
  return usageFailure(
    /[.?!]$/.test(sentence) ? sentence : `${sentence}.`,
    "Add --help to see what the command takes.",
  ).failure;
}

/** Errors of the operating system. `notDone`: they stopped this command, not a decision. */
const systemErrors: Readonly<Record<string, readonly [what: string, hint: string]>> = {
  ENOENT: ["There is no such file or folder", "Check the path."],
  EACCES: ["Permission denied", "Check who owns it and what its permissions are."],
  EPERM: ["Permission denied", "Check who owns it and what its permissions are."],
  EROFS: ["That file system is read-only", readOnlyHint],
  ENOTSUP: ["That file system can't do what is needed", "Name a folder on a local disk."],
  EISDIR: ["That is a folder, and a file is needed", "Name a file."],
  ENOTDIR: ["A part of that path is a file, not a folder", "Check the path."],
  ENXIO: ["That is a socket or a device, and a file is needed", "Name a file."],
  ELOOP: ["That path has a loop of links", "Check the path."],
  ENAMETOOLONG: ["That name is too long", "Choose a shorter one."],
  EFBIG: ["The file would be too large", "Raise the limit (ulimit -f), or name a folder on another disk."],
  ENOSPC: ["The disk is full", "Make room, or name a folder on another disk."],
  EDQUOT: ["The disk quota is used up", "Make room, or name a folder on another disk."],
  EIO: [
    "The disk failed",
    "Check the disk. In a group of several agents, others have what was acknowledged.",
  ],
  EADDRINUSE: ["Another process listens on that address", "Choose another port, or stop that process."],
  EADDRNOTAVAIL: ["This machine has no such address", "Use 127.0.0.1 or localhost."],
  EMFILE: ["Too many open files in this process", "Raise the limit (ulimit -n)."],
};

function fromSystem(error: unknown): Failure | undefined {
  if (!(error instanceof Error)) return undefined;
  const { path, syscall } = error as NodeJS.ErrnoException;
  const code = diskCodeOf(error);
  if (code === "ENOENT" && syscall === "uv_cwd")
    return refusal(code, "The current folder was removed.", "Change to another one.").failure;
  if (syscall === "uv_os_homedir")
    return refusal("ENOENT", "This user has no home folder.", "Name one with HOME.").failure;
  const known = code === undefined ? undefined : systemErrors[code];
  if (code === undefined || known === undefined) return undefined;
  // Names the owner, and how to fix it.
  if (code === "EACCES" && path !== undefined) return { ...fromQuorateError(denied(path, error)), code };
  const [what, hint] = known;
  return refusal(code, path === undefined ? `${what}.` : `${what}: ${path}`, hint).failure;
}

/** An unexpected error: the command may or may not have taken effect. */
function fromBug(error: unknown): Failure {
  return {
    code: "INTERNAL",
    message: `Internal error in quorate: ${error instanceof Error ? error.message : String(error)}`,
    hint: "This is a bug. Please report it with what QUORATE_DEBUG=1 prints.",
    outcome: "unknown",
    exitCode: exitCodes.unknown,
  };
}
