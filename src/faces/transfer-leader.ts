/** Transfers leadership, and waits until another member leads. */
import type { Refusal } from "../core/boundary.ts";
import { QuorateError } from "../core/errors.ts";
import type { AgentId } from "../core/ids.ts";
import type { Cancel } from "../net/gateway.ts";
import { tooOldError } from "./call.ts";
import type { GroupClient } from "./group-client.ts";
import type { CheckedWait } from "./options.ts";
import type { Attempt } from "./session/attempts.ts";

/** How long we retry after a `notReady` refusal: a new leader refuses until it has heard from its followers. */
const notReadyMs = 500;

/**
 * Resolves to the new leader's id, once that is `to` or, without `to`, another than before. Rejects with `NOT_READY` or
 * `BUSY`, and with `TIMEOUT` or `NO_QUORUM` if it took too long.
 */
export function transferLeadership(
  { gateway, questions, clock }: GroupClient,
  to: AgentId | undefined,
  wait: CheckedWait,
): Promise<string> {
  /** The leader at the beginning of the call. */
  let before: string | undefined;
  /** Whether a transfer may have begun. */
  let begun = false;
  let notReadySinceMs: number | undefined;
  let cancel: Cancel = () => {};
  const look = (attempt: Attempt<string>): void => {
    cancel = gateway.refreshStatus((result) => {
      const leader = result.kind === "status" ? result.status.leader : undefined;
      if (leader === undefined) attempt.again(attempt.refusal);
      else if (leader === to || (to === undefined && leader !== (before ??= leader))) attempt.succeed(leader);
      else order(attempt);
    });
  };
  const order = (attempt: Attempt<string>): void => {
    const hadBegun = begun;
    // Assume that it begins, until the leader refuses.
    begun = true;
    cancel = gateway.order({ kind: "transfer", to }, (result) => {
      if (result.kind === "accepted" || (result.kind === "lost" && result.denied === undefined)) {
        attempt.again(undefined);
        return;
      }
      begun = hadBegun;
      if (result.kind === "lost") attempt.lost(result);
      else if (result.kind === "tooOld") attempt.fail(tooOldError("leader", "to hand over"));
      else refused(attempt, result);
    });
  };
  const refused = (attempt: Attempt<string>, refusal: Refusal): void => {
    if (refusal.kind !== "notReady") {
      notReadySinceMs = undefined;
      attempt.again(refusal);
      return;
    }
    notReadySinceMs ??= clock.nowMs();
    if (clock.nowMs() - notReadySinceMs < notReadyMs) attempt.again(refusal);
    else attempt.fail(notReadyError(to, refusal.agents, begun));
  };
  const lateError = (refusal: Refusal | undefined): QuorateError => {
    if (refusal?.kind === "notReady") return notReadyError(to, refusal.agents, begun);
    // The leader may be busy with our own earlier order.
    if (refusal?.kind === "busy") return begun ? unfinishedError(to) : busyError(refusal.because);
    return refusal === undefined && begun ? unfinishedError(to) : questions.noAnswer(refusal);
  };
  // If the leader gave up the transfer, we order it again until the deadline.
  return questions.attempt((attempt: Attempt<string>) => {
    attempt.hasBegun = () => begun;
    attempt.whenLate = () => lateError(attempt.refusal);
    look(attempt);
    return () => cancel();
  }, wait);
}

function notReadyError(to: AgentId | undefined, agents: readonly string[], begun: boolean): QuorateError {
  return new QuorateError("NOT_READY", whyNotReady(to, agents), {
    outcome: begun ? "unknown" : "notDone",
    hint: "The new leader must be a voter that runs, that the leader can reach, and that can catch up from its log. Enough voters must run to elect it. With pbft, only the next member in turn can take over.",
  });
}

function whyNotReady(to: AgentId | undefined, agents: readonly string[]): string {
  const names = agents.join(", ");
  if (to !== undefined)
    return agents.includes(to)
      ? `${to} is not ready to take over.`
      : `${to} can't be elected without ${names}.`;
  return agents.length === 0 ? "There is no other voter to take over." : `${names}: not ready to take over.`;
}

function busyError(because: "memberChange" | "transfer" | "election"): QuorateError {
  const what = {
    memberChange: "a change of members",
    transfer: "another hand-over",
    election: "its election",
  };
  return new QuorateError("BUSY", `The leader is busy with ${what[because]}.`, {
    outcome: "notDone",
    hint: "Try again once that is done.",
    retryAfterMs: 500,
  });
}

function unfinishedError(to: AgentId | undefined): QuorateError {
  return new QuorateError(
    "TIMEOUT",
    `${to === undefined ? "No other member has taken over" : `${to} has not taken over`} in time.`,
    {
      outcome: "unknown",
      hint: "It may still do so. `quorate status` shows who leads.",
    },
  );
}
