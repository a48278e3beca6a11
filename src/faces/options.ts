/**
 * How options are checked: once, when the call is made. To give one function a new option, add a line to its type and one to
 * its list of checks.
 */
import { badOption, readOptions, shown, type OptionList } from "../core/arguments.ts";
import { limits } from "../core/limits.ts";
import { isWellFormed, utf8Length } from "../core/text.ts";
import type { FaceClock } from "../platform/face-clock.ts";
import { ownRequestId } from "./call.ts";

/** Options of any call. An unknown option is refused with `BAD_OPTION`. */
export interface Call {
  /** Aborts the call, which then rejects with `ABORTED`. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Time to wait for the answer, in milliseconds. Default 5,000, and up to a minute while this handle's earlier writes are being answered.
   * A call of several requests, such as a long list, may take this long for each. To limit the whole call, give a `signal`.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Makes the call safe to repeat: a command is applied once per request id, whichever agent sends it, and repeats get the
   * first answer. At most 64 bytes.
   */
  readonly requestId?: string | undefined;
}

/**
 * How fresh a read must be. `linearizable`: it sees every command that was acknowledged before the call. `local`: it
 * sees what the asked agent has applied so far.
 */
export type ReadAt = "linearizable" | "local";

/** Options of a read. A `requestId` is accepted but has no effect, since a read changes nothing. */
export interface ReadCall extends Call {
  /**
   * `linearizable` (the default): the read sees every write that was acknowledged before the call. `local`: the agent
   * answers from its own copy without asking the others, so the answer may be stale.
   */
  readonly at?: ReadAt | undefined;
}

/** Options of `watch` of a group's state. */
export interface WatchOptions {
  /** Log index to start from. Default: now. */
  readonly from?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Gets the `from` to resume at, once your loop has handled all before it. It also rises while only other things change. */
  readonly onProgress?: ((from: number) => void) | undefined;
}

export interface CheckedWait {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

export interface CheckedCall extends CheckedWait {
  /** Empty if there is none. */
  readonly requestId: string;
  /** The id was generated for this call, so no earlier call can have used it. */
  readonly isFirst?: true;
  /** The caller gave no timeout; see `backlog-timeout.ts`. */
  readonly hasDefaultTimeout?: boolean;
  /** It is sent before the commands that wait in the client, however many they are: a client's own writes must not cost it its lease, or its place in line. */
  readonly overtakes?: boolean;
  /** It ends a claim. So it may fill the client's queue to twice its limit, and does not wait for other handles. */
  readonly endsClaim?: true;
  /** A repeated request of a waiting call. The caller never sees its answer, so that must not move the start of its next watch. */
  readonly isPoll?: boolean;
  /** Only the call ends at the timeout: the command is sent until it is applied. So ignore the error's `outcome`. */
  readonly outlivesTimeout?: true;
  /** The command stands for calls that were gathered before. */
  readonly gathered?: GatheredCalls;
  /** Nobody waits for it: it does not keep the process alive, and neither times out nor aborts. */
  readonly isInBackground?: true;
}

/**
 * Gets a command's end instead of its promise, so that these calls end in order with all others. With `outlivesTimeout`, it gets
 * the timeout and later the answer. The session is busy then, so don't send a command from here.
 */
export interface GatheredCalls {
  readonly count: number;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export interface CheckedRead extends CheckedWait {
  readonly at: ReadAt;
}

/** Checks one option, or gives its default if it is undefined. Throws `BAD_OPTION`. */
type Check = (value: unknown, name: string) => unknown;

/** A check for each option of `T`. */
export type Checks<T> = { readonly [Name in keyof T & string]-?: Check };

type EachCheck<Each> = { readonly [Name in keyof Each]: Check };

type CheckedOptions<Each extends EachCheck<Each>> = { readonly [Name in keyof Each]: ReturnType<Each[Name]> };

/**
 * Makes the function that reads and checks the options of `of`. `like` is an example of such options, for error messages.
 */
export function checker<Each extends EachCheck<Each>>(
  of: string,
  like: string,
  checks: Each,
): (options: unknown) => CheckedOptions<Each> {
  const each = Object.entries<Check>(checks);
  const names = Object.fromEntries(each.map(([name]) => [name, true] as const));
  const list: OptionList<Record<string, unknown>> = { of, noun: "option", like, names };
  return (options = {}) => {
    // `readOptions` returns a new object, so we can overwrite its values with the checked ones.
    const checked: Record<string, unknown> = readOptions(list, options);
    for (const [name, check] of each) checked[name] = check(checked[name], name);
    return checked as CheckedOptions<Each>;
  };
}

/** A `checker` for a write, whose default timeout may grow: see `backlog-timeout.ts`. */
export function writeChecker<Each extends EachCheck<Each>>(
  of: string,
  like: string,
  checks: Each,
): (options: Call | undefined) => CheckedOptions<Each> & Pick<CheckedCall, "hasDefaultTimeout"> {
  const check = checker(of, like, checks);
  return (options) => Object.assign(check(options), { hasDefaultTimeout: options?.timeoutMs === undefined });
}

/** The same check, for an option that may be left out. */
export function optional<T>(
  check: (value: unknown, name: string) => T,
): (value: unknown, name: string) => T | undefined {
  return (value, name) => (value === undefined ? undefined : check(value, name));
}

/** Default: false. Throws `BAD_OPTION`. */
export function checkFlag(flag: unknown = false, name: string = ""): boolean {
  if (typeof flag === "boolean") return flag;
  throw badOption(`${name} is ${shown(flag)}.`, "Give true or false, or leave it out.");
}

/** For an option that is checked later, or together with others. */
export function asGiven(value: unknown): unknown {
  return value;
}

// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- only the caller knows its type
export function checkFunction<Given>(value: unknown, name: string): Given {
  if (typeof value === "function") return value as Given;
  throw badOption(`${name} is ${shown(value)}.`, "Give a function.");
}

/** The name of the first option that was given; undefined if none was. */
export function firstGiven(checked: object): string | undefined {
  return Object.entries(checked).find(([, value]) => value !== undefined)?.[0];
}

const timeoutMsDefault = 5_000;

export const ordinaryCall: CheckedCall = Object.freeze({
  timeoutMs: timeoutMsDefault,
  requestId: "",
  signal: undefined,
  hasDefaultTimeout: true,
});

/** For a command that ends a claim, held or waiting. */
export const endingCall: CheckedCall = Object.freeze({ ...ordinaryCall, endsClaim: true });

/**
 * For a command that gives up a claim. It is resent until it is applied, because the claim may still be granted after a long
 * outage. It ends with its session: in a new one, a repeated `withdraw` could free a gate that runs again.
 */
export const undoingCall: CheckedCall = Object.freeze({ ...endingCall, outlivesTimeout: true });

/** A task that never began has no writes to wait for. If its claim expired behind others, that would cost an attempt. */
export const decliningCall: CheckedCall = Object.freeze({ ...undoingCall, overtakes: true });

/** For a call of several requests: gives the options for the next one, which may wait only for the time that is left. */
export function countdown<Wait extends CheckedWait>(clock: FaceClock, wait: Wait): () => Wait {
  const deadlineMs = clock.nowMs() + wait.timeoutMs;
  return () => ({ ...wait, timeoutMs: Math.max(1, deadlineMs - clock.nowMs()) });
}

const ordinaryRead: CheckedRead = Object.freeze({
  timeoutMs: timeoutMsDefault,
  at: "linearizable",
  signal: undefined,
});

interface CallChecks {
  readonly requestId: (requestId: unknown) => string;
  readonly signal: (signal: unknown) => AbortSignal | undefined;
  readonly timeoutMs: (timeoutMs: unknown) => number;
}

/** The checks of any call, for functions that have more options. */
export const callChecks: CallChecks = {
  requestId: (requestId) => (requestId === undefined ? "" : checkRequestId("requestId", requestId)),
  signal: checkSignal,
  timeoutMs: checkTimeoutMs,
} satisfies Checks<Call>;

/** The checks of any read, likewise. */
export const readChecks: CallChecks & { readonly at: (at: unknown) => ReadAt } = {
  ...callChecks,
  at: checkReadAt,
} satisfies Checks<ReadCall>;

const callOptions: OptionList<Call> = {
  of: "a call",
  noun: "option",
  like: "{ timeoutMs: 1000 }",
  names: { requestId: true, signal: true, timeoutMs: true },
};

const readCallOptions: OptionList<ReadCall> = {
  of: "a question",
  noun: "option",
  like: '{ timeoutMs: 1000, at: "local" }',
  names: { at: true, requestId: true, signal: true, timeoutMs: true },
};

// The next two run for each write and read. A `checker` would take 300 ns more.

/** Throws `BAD_OPTION`. */
export function checkCall(call: Call | undefined): CheckedCall {
  if (call === undefined) return ordinaryCall;
  const { timeoutMs, requestId, signal } = readOptions(callOptions, call);
  return {
    timeoutMs: checkTimeoutMs(timeoutMs),
    requestId: callChecks.requestId(requestId),
    signal: checkSignal(signal),
    hasDefaultTimeout: timeoutMs === undefined,
  };
}

/** Throws `BAD_OPTION`. */
export function checkRead(call: ReadCall | undefined): CheckedRead {
  if (call === undefined) return ordinaryRead;
  const { timeoutMs, at, requestId, signal } = readOptions(readCallOptions, call);
  callChecks.requestId(requestId);
  return { timeoutMs: checkTimeoutMs(timeoutMs), at: checkReadAt(at), signal: checkSignal(signal) };
}

function checkReadAt(at: unknown = "linearizable"): ReadAt {
  if (at === "linearizable" || at === "local") return at;
  throw badOption(`at is ${shown(at)}.`, 'Give "linearizable", which is the default, or "local".');
}

/** Checks the options of a stream; `of` is the function that starts it. Throws `BAD_OPTION`. */
export function checkFrom(of: string, options: WatchOptions | undefined): WatchOptions {
  const checks = {
    from: checkIndex,
    signal: checkSignal,
    onProgress: checkOnProgress,
  } satisfies Checks<WatchOptions>;
  return checker(of, "{ from: 1 }", checks)(options);
}

function checkOnProgress(given: unknown): WatchOptions["onProgress"] {
  if (given === undefined || typeof given === "function") return given as WatchOptions["onProgress"];
  throw badOption(`onProgress is ${shown(given)}.`, "Give a function that takes a log index.");
}

export function checkIndex(from: unknown): number | undefined {
  if (from === undefined || (isWhole(from) && from >= 0)) return from;
  throw badOption(`from is ${shown(from)}.`, "Give the log index to start from: a whole number from 0.");
}

export function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value);
}

/** Throws `BAD_OPTION`. */
export function checkTimeoutMs(timeoutMs: unknown, name = "timeoutMs"): number {
  if (timeoutMs === undefined) return timeoutMsDefault;
  if (typeof timeoutMs === "number" && timeoutMs > 0 && timeoutMs <= limits.callTimeoutMsMax)
    return timeoutMs;
  throw badOption(
    `${name} is ${shown(timeoutMs)}.`,
    "Give a number of milliseconds above 0 and up to a day.",
  );
}

/** Throws `BAD_OPTION` unless it is an `AbortSignal`, which may come from another realm. */
export function checkSignal(signal: unknown): AbortSignal | undefined {
  if (signal === undefined || signal instanceof AbortSignal || isSignal(signal)) return signal;
  throw badOption(
    `signal is ${shown(signal)}.`,
    "Give an AbortSignal, like AbortSignal.timeout(1000) or the signal of an AbortController.",
  );
}

function isSignal(value: unknown): value is AbortSignal {
  try {
    const { aborted, addEventListener, removeEventListener } = value as Partial<AbortSignal>;
    return (
      typeof aborted === "boolean" &&
      typeof addEventListener === "function" &&
      typeof removeEventListener === "function"
    );
  } catch {
    return false;
  }
}

/** Throws `BAD_OPTION` unless it is a valid id: chosen by a user, or generated by this library. */
export function checkRequestId(what: string, requestId: unknown): string {
  if (typeof requestId !== "string" || requestId === "") {
    throw badOption(`${what} is ${shown(requestId)}.`, "Give 1 to 64 bytes of text.");
  }
  // A character has at most three bytes for each of its UTF-16 units.
  if (requestId.length * 3 > limits.requestIdBytesMax && utf8Length(requestId) > limits.requestIdBytesMax) {
    throw badOption(
      `${what} has ${utf8Length(requestId)} bytes, which is too long.`,
      `Give at most ${limits.requestIdBytesMax} bytes of text.`,
    );
  }
  if (!isWellFormed(requestId)) {
    throw badOption(`${what} is not well-formed text.`, "Leave out half surrogate pairs.");
  }
  if (requestId.startsWith("@") && !ownRequestId.test(requestId)) {
    throw badOption(
      `${what} is ${shown(requestId)}, which starts with "@".`,
      'Ids that start with "@" are made by the library: pass them on as they are, or choose another.',
    );
  }
  return requestId;
}

/** Throws `BAD_OPTION`. */
export function checkName(
  of:
    | "lease"
    | "gate"
    | "approver"
    | "queue"
    | "statement"
    | "subject"
    | "key"
    | "motion"
    | "area"
    | "grant"
    | "prefix",
  name: unknown,
): string {
  const isName =
    typeof name === "string" &&
    name !== "" &&
    name.length <= limits.nameBytesMax &&
    !name.includes("\0") &&
    isWellFormed(name) &&
    utf8Length(name) <= limits.nameBytesMax;
  if (isName) return name;
  throw badOption(
    `The name of the ${of} is ${shown(name)}.`,
    `Give a text of 1 to ${limits.nameBytesMax} bytes without a zero character.`,
  );
}

/** Throws `BAD_OPTION`. */
export function checkWhole(name: string, value: unknown, min: number, max: number): number {
  if (isWhole(value) && value >= min && value <= max) return value;
  throw badOption(`${name} is ${shown(value)}.`, `Give a whole number from ${min} to ${max}.`);
}

/** A fencing token, or the id of a task. Throws `BAD_OPTION`. */
export function checkToken(token: unknown, name = "token"): number {
  return checkWhole(name, token, 1, Number.MAX_SAFE_INTEGER);
}
