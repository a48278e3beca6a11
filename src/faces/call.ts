/** Request ids, and the errors that calls reject with. */
import { badOption, shown } from "../core/arguments.ts";
import type { Refusal } from "../core/boundary.ts";
import { notDone, QuorateError, type ErrorOutcome } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { deniedError, takesPart, type Gateway } from "../net/gateway.ts";
import { deniedStart } from "../state/access.ts";
import { noSuchCall } from "../state/calls.ts";
import { gatesAreFull } from "../state/gates.ts";
import { accessMachine, grantHasChanged, grantsAreFull, noOwnRole } from "../state/grants.ts";
import { motionsAreFull } from "../state/motions.ts";
import { noValues } from "../state/proposals.ts";
import { queuesAreFull } from "../state/queues.ts";
import { idIsTaken } from "../state/request-ids.ts";
import { statementsAreFull } from "../state/statements.ts";

/** The form of generated request ids: the session's number and the command's sequence number in it. */
export const ownRequestId: RegExp = /^@([1-9][0-9]{0,15})\.([1-9][0-9]{0,15})$/;

/** The request id under which a caller can retry this command. */
export function requestIdOf(session: number, sequence: number): string {
  return `@${session}.${sequence}`;
}

/** Reverses {@link requestIdOf}. Undefined for an id that a user chose. */
export function parseRequestId(requestId: string): { session: number; sequence: number } | undefined {
  if (!requestId.startsWith("@")) return undefined;
  const parts = ownRequestId.exec(requestId);
  if (parts === null) return undefined;
  const session = Number(parts[1]);
  const sequence = Number(parts[2]);
  return Number.isSafeInteger(session) && Number.isSafeInteger(sequence) ? { session, sequence } : undefined;
}

export function tooLargeError(byteLength: number): QuorateError {
  return new QuorateError("TOO_LARGE", `A command of ${byteLength} bytes is too large.`, {
    outcome: "notDone",
    hint: `Keep it within ${limits.entryBytesMax} bytes: store large values elsewhere and agree on where they are.`,
  });
}

export const closedMessage = "The handle has been closed.";

export function closedError(): QuorateError {
  return notDone("CLOSED", closedMessage, "Make a new handle with createConsensus, group or connect.");
}

/** For calls that have no request id by which they could be repeated. */
const lookHint = "It may have taken effect: check the current state before you try again.";

export function abortedError(outcome: ErrorOutcome, requestId?: string, cause?: unknown): QuorateError {
  if (outcome === "notDone") {
    const details = { outcome, hint: "Nothing happened.", requestId, cause };
    return new QuorateError("ABORTED", "The call was aborted before it took effect.", details);
  }
  const hint =
    requestId === undefined ? lookHint : "To learn the outcome, call again with the same request id.";
  const message = "The call was aborted after it was sent; it may still take effect.";
  return new QuorateError("ABORTED", message, { outcome, hint, requestId, cause });
}

/** All of these errors are transient. */
const unansweredMessages = {
  TIMEOUT: "No answer in time.",
  NO_QUORUM: "No leader could be found in time: too few members are running or can be reached.",
  OVERLOADED: "The group had no room for the command in time.",
  DISK_FULL: "The leader's disk is full.",
  SESSION_EXPIRED: "The session was closed by the group while the command was on its way.",
};

const hints: Record<ErrorOutcome, string> = {
  notDone: "Nothing happened; try again later.",
  unknown: "It may or may not have taken effect. To learn which, call again with the same request id.",
};

/** The error of a call that got no answer. */
export function unansweredError(
  code: keyof typeof unansweredMessages,
  outcome: ErrorOutcome,
  requestId?: string,
): QuorateError {
  // An id that we have issued ends with its session.
  const canRepeat = requestId !== undefined && !(code === "SESSION_EXPIRED" && ownRequestId.test(requestId));
  return new QuorateError(code, unansweredMessages[code], {
    outcome,
    hint: outcome === "unknown" && !canRepeat ? lookHint : hints[outcome],
    requestId,
    retryAfterMs: code === "OVERLOADED" ? 100 : undefined,
  });
}

/** Names the cause if the program's own agent is not a member: the usual advice, to wait, would never help. */
export function withMembership(error: QuorateError, gateway: Gateway): QuorateError {
  const status = gateway.isMember?.() === false ? gateway.status("brief") : undefined;
  // After a crash, an agent learns only from a leader that its addition was decided.
  if (status === undefined || takesPart(status)) return error;
  const { code, outcome, requestId } = error;
  return new QuorateError(
    code,
    "No answer came: this agent was removed from the group, or is not added yet.",
    {
      outcome,
      hint:
        outcome === "unknown"
          ? error.hint
          : "Use another agent, or have a member add this one with changeMembers.",
      requestId,
    },
  );
}

/** Whether the last refusal, or the last status that is known, names no leader. */
export function isLeaderless(gateway: Gateway, refusal: Refusal | undefined): boolean {
  if (refusal?.kind === "notLeader" && refusal.leader === undefined) return true;
  const status = gateway.status("brief");
  return status !== undefined && status.leader === undefined;
}

/** Whether the error is transient: the group is busy, or has no leader. */
export function isTemporary(error: unknown): boolean {
  return error instanceof QuorateError && Object.hasOwn(unansweredMessages, error.code);
}

/**
 * Once the group has answered, we wait this long for the next answer. That covers an election or a restart of the
 * agents.
 */
export const silenceMsMax = 60_000;

/** Whether the call timed out while no agent answered. The agents may be gone for good. */
export function isUnreachable(error: unknown): boolean {
  return error instanceof QuorateError && error.code === "CANNOT_CONNECT";
}

/**
 * The same error with outcome `unknown`, for a call of several steps: the failed step did nothing, but earlier ones may
 * have. `hint` says how to find out.
 */
export function asUnknownOutcome(error: unknown, hint: string): unknown {
  if (!(error instanceof QuorateError) || error.outcome === "unknown") return error;
  return new QuorateError(error.code, error.message, { outcome: "unknown", hint, cause: error });
}

/**
 * The same error with outcome `notDone`, for a call that only reads or has undone its effect: there is nothing to
 * retry.
 */
export function asNotDone(error: unknown): unknown {
  if (!hasUnknownOutcome(error)) return error;
  const { code, message, hint, cause } = error;
  if (code === "ABORTED") return abortedError("notDone", undefined, cause);
  const notDoneHint = hint === hints.unknown || hint === lookHint ? hints.notDone : hint;
  return new QuorateError(code, message, { outcome: "notDone", hint: notDoneHint, cause });
}

export function hasUnknownOutcome(error: unknown): error is QuorateError {
  return error instanceof QuorateError && error.outcome === "unknown";
}

/** Hints for rejections, by the end of their messages. The messages are replicated state, so we can't add the hints to them. */
const remedies = new Map([
  [
    gatesAreFull,
    "Forget actions that nobody will ask for again, since they could then run again: `quorate gates forget`, or gates.forget for many.",
  ],
  [motionsAreFull, "Delete closed votes: `quorate vote forget`, or motions.forget for many."],
  [
    queuesAreFull,
    "All queues share the limit: see `quorate queue`. Start workers, or delete dead letters: `quorate queue remove`, or queues.remove for many.",
  ],
  [grantsAreFull, "A revoked name still counts. Use a name that `quorate access` lists."],
  [grantHasChanged, "Another admin has changed it. Look at `quorate access`, then try again."],
  [noOwnRole, "A browser can't use the role of @others. Ask an admin to run `quorate login` for this name."],
  [idIsTaken, "Give this command a new request id. Reuse an id only to repeat the same command."],
  [noValues, "The call with this request id was withdrawn, and had no effect. Call again without the id."],
  [statementsAreFull, "Statements can't be deleted. Store further ones in another group."],
]);

/** The state machine rejected the command by throwing. Every member did the same, and the state did not change. */
export function rejectedError(message: string): QuorateError {
  if (message.startsWith(deniedStart)) return deniedError(message);
  const [, remedy] = [...remedies].find(([refusal]) => message.endsWith(refusal)) ?? [];
  return new QuorateError("REJECTED", message === "" ? "The state machine refused the command." : message, {
    outcome: "notDone",
    hint: remedy ?? "The message is the state machine's own; the state is as it was before.",
  });
}

export function unknownMachineError(machine: string): QuorateError {
  if (machine === accessMachine) return notYetError(["an agent"]);
  return badOption(
    `The group has no state named ${shown(machine)}.`,
    "Give `state` the same names and kinds on every member and client. During an upgrade, new kinds wait for the last agent.",
  );
}

/** These agents lack the state machine, or the version of it, that the command needs. */
export function notYetError(agents: readonly string[]): QuorateError {
  const who = agents.length === 1 ? `${agents[0]} does` : `${agents.join(", ")} do`;
  return new QuorateError("NOT_READY", `The group can't do this yet: ${who} not support it.`, {
    outcome: "notDone",
    hint: "Those agents are away, or run an earlier program. Start them with the version and the `state` that the others have, then try again.",
  });
}

/** The agent runs a version without this feature. `what` completes the message: "to change members". */
export function tooOldError(who: "agent" | "leader", what: string): QuorateError {
  return notDone("PROTOCOL", `The ${who}'s program is too old ${what}.`, "Upgrade all agents first.");
}

/** Whether the agent's state machine lacks this command or query, as one of an earlier version may. */
export function isNoSuchCall(error: unknown): boolean {
  return error instanceof QuorateError && error.message === noSuchCall;
}

export function mismatchError(message: string, hint: string): QuorateError {
  return new QuorateError("GROUP_MISMATCH", message, { outcome: "notDone", hint });
}

export function malformedAnswerError(cause: unknown): QuorateError {
  return new QuorateError("PROTOCOL", "The answer could not be read.", {
    outcome: "unknown",
    hint: "Give `state` the same kinds on every member and client, and run versions that fit together.",
    cause,
  });
}

/**
 * The call's result, or undefined if the caller aborted it or closed the handle. A failed agent also closes its handles, but
 * that `CLOSED` error has another message, and is rethrown.
 */
export async function unlessEnded<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    if (error.code === "ABORTED" || error.message === closedMessage) return undefined;
    throw error;
  }
}

/** A promise that rejects with what was thrown. */
export function rejection(thrown: unknown): Promise<never> {
  return Promise.reject(
    thrown instanceof Error
      ? thrown
      : new Error("something was thrown that is not an error", { cause: thrown }),
  );
}

/** The same error, with this call's outcome and request id. */
export function errorForCall(
  error: QuorateError,
  outcome: ErrorOutcome,
  requestId: string | undefined,
): QuorateError {
  const { code, message, hint } = error;
  return new QuorateError(code, message, { outcome, hint, requestId, cause: error.cause ?? error });
}
