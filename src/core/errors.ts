/**
 * All errors that users can see: one class and a list of stable codes. `docs/errors.md` has a paragraph for each code, and a
 * test compares the two lists. Expected outcomes are unions on `kind`, not errors; programmer errors are assertions.
 */

/** Code → meaning. The codes are stable: programs may switch on them. */
export const errorCodes = {
  UNKNOWN_MECHANISM: "No mechanism of that name is built in.",
  GROUP_MISMATCH: "A group of that name or with some of these members exists, and it is a different one.",
  NO_QUORUM: "Too few members can be reached to decide anything.",
  TIMEOUT: "The answer did not come in time; the call may or may not have taken effect.",
  BUSY: "The leader is doing something that this would interfere with; try again once it is done.",
  NOT_READY: "The agent that should do it, or enough of them, can't do it now.",
  OVERLOADED: "More is in flight than the limits allow; try again a little later.",
  COMPACTED: "The history that the call depends on is gone.",
  DIVERGED: "This agent has another history or state than the others, and answers no client.",
  CLOSED: "The handle, agent or client has been closed.",
  DENIED: "That is not allowed with this address, key or token.",
  BAD_NAME: "A name has characters or a length that names can't have.",
  BAD_OPTION: "An option is unknown, or has a value that it can't have.",
  BAD_VALUE: "A value can't be encoded, or breaks its schema.",
  TOO_LARGE: "A command, key, value or answer is larger than its limit.",
  LEASE_LOST: "The lease has ended, or may have: somebody else may hold it by now.",
  DEADLOCK: "Clients would wait for each other's areas in a circle.",
  SESSION_EXPIRED: "The session is no longer in the replicated table; what it had in flight is unknown.",
  REJECTED: "The group refused the command, or the change of members.",
  DISK_FULL: "The data folder's disk has no room for another journal segment.",
  DATA_LOCKED: "Another process uses this data folder.",
  DATA_MISSING: "There is no data folder there.",
  DATA_EXISTS: "There is a data folder there already.",
  DATA_FOREIGN: "The data folder belongs to another agent or cluster.",
  DATA_CORRUPT: "The journal or another file is damaged, beyond what a crash can cut off.",
  DATA_VERSION: "The data folder was written by a version that this one does not read.",
  ADDRESS_IN_USE: "Another process listens on that address.",
  CANNOT_CONNECT: "No agent answers there.",
  PROTOCOL: "The other side does not speak this wire protocol, or not this version of it.",
  ABORTED: "The caller's signal ended the call.",
} as const;

export type Code = keyof typeof errorCodes;

/** `notDone`: certainly without effect. `unknown`: it may have taken effect; retry with the same request id. */
export type ErrorOutcome = "notDone" | "unknown";

export interface ErrorDetails {
  readonly outcome: ErrorOutcome;
  /** What to do next, as a sentence. */
  readonly hint: string;
  readonly requestId?: string | undefined;
  readonly retryAfterMs?: number | undefined;
  readonly cause?: unknown;
}

/** The only error class that reaches users. */
export class QuorateError extends Error {
  override readonly name = "QuorateError";
  readonly code: Code;
  readonly outcome: ErrorOutcome;
  readonly hint: string;
  // `declare`: leaves out the property if there is no value, so that logs don't show `undefined`.
  declare readonly requestId?: string;
  declare readonly retryAfterMs?: number;

  constructor(code: Code, message: string, details: ErrorDetails) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.outcome = details.outcome;
    this.hint = details.hint;
    if (details.requestId !== undefined) this.requestId = details.requestId;
    if (details.retryAfterMs !== undefined) this.retryAfterMs = details.retryAfterMs;
  }
}

/** Refused, certainly without effect. `hint`: what to do next, as a sentence. */
export function notDone(code: Code, message: string, hint: string, cause?: unknown): QuorateError {
  return new QuorateError(code, message, { outcome: "notDone", hint, cause });
}

/** Bytes from disk or the wire are not in the expected format. The caller decides what follows from that. */
export class MalformedError extends Error {
  override readonly name = "MalformedError";
}

/** Undefined if `read` throws `MalformedError`. */
export function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}
