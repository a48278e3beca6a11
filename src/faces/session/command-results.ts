/** Turns the group's answer to a command into a value or an error for its caller. */
import { unreachable } from "../../core/assert.ts";
import type { QuorateError } from "../../core/errors.ts";
import { decodeAnswer, type Answer } from "../../state/index.ts";
import {
  malformedAnswerError,
  rejectedError,
  requestIdOf,
  unansweredError,
  unknownMachineError,
} from "../call.ts";
import type { PendingCommand } from "./pending-command.ts";

export function resultOf(
  pending: PendingCommand,
  answer: AnswerRead,
): { readonly value: unknown } | QuorateError {
  switch (answer.kind) {
    case "answered":
      try {
        return { value: pending.command.decode(answer.bytes, answer.index) };
      } catch (error) {
        return malformedAnswerError(error);
      }
    case "rejected":
      return rejectedError(answer.message);
    case "unknownMachine":
      return unknownMachineError(pending.command.machine);
    case "malformed":
      return malformedAnswerError(answer.cause);
    case "outOfOrder":
    case "forgotten":
    case "sessionExpired": {
      const id =
        pending.requestId === "" ? requestIdOf(pending.session, pending.sequence) : pending.requestId;
      return unansweredError("SESSION_EXPIRED", "unknown", id);
    }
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
