/** Turns the group's answer to a command, or its silence, into a value or an error for its caller. */
import { unreachable } from "../../core/assert.ts";
import type { QuorateError } from "../../core/errors.ts";
import { decodeAnswer, type Answer } from "../../state/index.ts";
import {
  errorForCall,
  isLeaderless,
  malformedAnswerError,
  rejectedError,
  unansweredError,
  unknownMachineError,
  withMembership,
} from "../call.ts";
import type { Refusal } from "../../core/boundary.ts";
import type { Gateway } from "../../net/gateway.ts";
import type { PendingCommand } from "./pending-command.ts";

export function resultOf(
  pending: PendingCommand,
  answer: AnswerRead,
): { readonly value: unknown } | QuorateError {
  switch (answer.kind) {
    case "answered":
      try {
        return { value: pending.command.decode(answer.bytes, answer.index, pending.waitedMs) };
      } catch (error) {
        return malformedAnswerError(error);
      }
    case "rejected": {
      const error = pending.withdrawnFor ?? rejectedError(answer.message);
      // A filler has no request id, and the group checks the role before the id. So an earlier copy may have taken effect.
      const mayHaveApplied = error.code !== "REJECTED" && pending.isRepeat && pending.place !== "retrying";
      return mayHaveApplied ? errorForCall(error, "unknown", pending.requestId) : error;
    }
    case "unknownMachine":
      return unknownMachineError(pending.command.machine);
    case "malformed":
      return malformedAnswerError(answer.cause);
    case "outOfOrder":
    case "forgotten":
    case "sessionExpired":
      return unansweredError("SESSION_EXPIRED", "unknown", pending.idFor("unknown"));
    default:
      return unreachable(answer);
  }
}

export type AnswerRead = Answer | { readonly kind: "malformed"; readonly cause: unknown };

/** An unreadable answer is final too: the command was applied, and a retry would get the same bytes. */
export function tryDecode(bytes: Uint8Array): AnswerRead {
  try {
    return decodeAnswer(bytes);
  } catch (cause) {
    return { kind: "malformed", cause };
  }
}

/** Says why no answer came in time. `blockedBy`: why there is no session, or no room in it. `isSending`: there is one, and nothing holds it back. */
export function timeoutError(
  pending: PendingCommand,
  gateway: Gateway,
  blockedBy: Refusal | undefined,
  isSending: boolean,
): QuorateError {
  const { outcome } = pending;
  const requestId = pending.idFor(outcome);
  const problem = gateway.problem();
  if (problem !== undefined) return errorForCall(problem, outcome, requestId);
  const refusal = pending.refusal ?? blockedBy;
  if (pending.neverAppended && pending.place !== "retrying" && refusal !== undefined) {
    if (refusal.kind === "overloaded") return unansweredError("OVERLOADED", outcome, requestId);
    if (refusal.kind === "diskFull") return unansweredError("DISK_FULL", outcome, requestId);
  }
  if (isLeaderless(gateway, pending.outstanding ? undefined : refusal))
    return withMembership(unansweredError("NO_QUORUM", outcome, requestId), gateway);
  if (pending.place === "queue" && isSending) return unansweredError("OVERLOADED", outcome, requestId);
  return withMembership(unansweredError("TIMEOUT", outcome, requestId), gateway);
}
