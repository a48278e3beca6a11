/** Errors as `application/problem+json` (RFC 9457), with the code, outcome and hint that the library gives. */
import * as v from "valibot";

import { errorCodes, QuorateError, type Code, type ErrorOutcome } from "../core/errors.ts";
import { describeError } from "../platform/logger.ts";

/** Errors that only the HTTP API has. */
const httpErrors = {
  BAD_REQUEST: [400, "The request does not fit the description of the API."],
  BAD_TOKEN: [401, "The token is malformed, unknown or revoked."],
  NOT_FOUND: [404, "There is nothing under this name."],
  BAD_METHOD: [405, "This path takes other methods."],
  TOO_SLOW: [408, "The request did not come in time."],
  CONFLICT: [409, "It has changed, or another client was first."],
  BAD_TYPE: [415, "A body must be JSON, and say so."],
} as const;

const statuses: Partial<Record<Code, number>> = {
  BAD_NAME: 400,
  BAD_OPTION: 400,
  BAD_VALUE: 400,
  REJECTED: 400,
  DENIED: 403,
  BUSY: 409,
  DEADLOCK: 409,
  GROUP_MISMATCH: 409,
  LEASE_LOST: 409,
  COMPACTED: 410,
  TOO_LARGE: 413,
  OVERLOADED: 429,
  CLOSED: 503,
  DISK_FULL: 503,
  DIVERGED: 503,
  NO_QUORUM: 503,
  NOT_READY: 503,
  SESSION_EXPIRED: 503,
  TIMEOUT: 504,
};

export interface Problem {
  readonly status: number;
  readonly title: string;
  readonly code: string;
  readonly detail: string;
  readonly outcome: ErrorOutcome;
  readonly hint: string;
  readonly requestId?: string | undefined;
  readonly found?: unknown;
  readonly retryAfterMs?: number | undefined;
}

/** For the OpenAPI document. */
export const problemSchema: v.GenericSchema<Problem> = v.object({
  status: v.number(),
  title: v.string(),
  code: v.pipe(v.string(), v.description("Stable: programs may switch on it.")),
  detail: v.string(),
  outcome: v.pipe(
    v.picklist(["notDone", "unknown"]),
    v.description(
      "`unknown`: the request may have taken effect. Retry with the same Idempotency-Key or claim if the operation takes one. Otherwise a retry takes effect again.",
    ),
  ),
  hint: v.string(),
  requestId: v.optional(v.string()),
  found: v.optional(
    v.pipe(v.unknown(), v.description("The state that was found instead, such as the current version.")),
  ),
  retryAfterMs: v.optional(v.number()),
});

/** Thrown by a route's handler when the request certainly had no effect. */
export class HttpError extends Error {
  override readonly name = "HttpError";
  readonly code: keyof typeof httpErrors;
  readonly hint: string;
  readonly found: unknown;

  constructor(code: keyof typeof httpErrors, message: string, hint: string, found?: unknown) {
    super(message);
    this.code = code;
    this.hint = hint;
    this.found = found;
  }
}

export function problemOf(error: unknown): Problem {
  if (error instanceof HttpError) {
    const [status, title] = httpErrors[error.code];
    const { code, message: detail, hint, found } = error;
    return { status, title, code, detail, outcome: "notDone", hint, found };
  }
  if (error instanceof QuorateError) {
    const { code, message: detail, outcome, hint, requestId } = error;
    const status = statuses[code] ?? 500;
    const retryAfterMs = error.retryAfterMs ?? (status === 429 || status === 503 ? 1000 : undefined);
    return { status, title: errorCodes[code], code, detail, outcome, hint, requestId, retryAfterMs };
  }
  return {
    status: 500,
    title: "The agent has a bug.",
    code: "INTERNAL",
    detail: describeError(error),
    outcome: "unknown",
    hint: "Please report it with what you sent.",
  };
}
