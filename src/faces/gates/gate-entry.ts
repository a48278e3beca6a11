/** How `once` gets through a gate: it asks, and waits for other runs and for approvals. */
import { createHash } from "node:crypto";
import { badOption, isList, isRecord, reading, shown } from "../../core/arguments.ts";
import { notDone, type QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { missingApprovers } from "../../state/approvals.ts";
import type { GateNews } from "../../state/gate-rows.ts";
import {
  type Approvals,
  canonicalJson,
  checkedJson,
  type EnterAnswer,
  gateTopic,
  type Json,
} from "../../state/index.ts";
import type { Claim } from "../claim.ts";
import { clockTickMs } from "../keep-alive.ts";
import { checkName, checkWhole } from "../options.ts";
import { askInTurns } from "../shared-wait.ts";
import type { IndexedAnswer, Details } from "../table-client.ts";

/** While we wait for approvals, we ask again this often, in case a notification was lost. */
const checkIntervalMs = 60_000;

/** Who must approve. `approvalOf` checks `needed`. */
interface Approval {
  readonly approvers: readonly string[];
  readonly needed: unknown;
}

type Answer = Exclude<EnterAnswer, { readonly kind: "showArguments" }>;

/**
 * Makes the function that sends `enter` for one call. The arguments stay out of the log unless somebody has to approve them. `corrects`:
 * false if the call continues an earlier one. `waited`: that one has waited for approval.
 */
export function entering<Sent extends IndexedAnswer<EnterAnswer>>(
  args: Json,
  approval: Approval,
  send: (details: Details) => Promise<Sent>,
  { corrects, waited }: { readonly corrects: boolean; readonly waited?: boolean } = { corrects: true },
): () => Promise<Sent & IndexedAnswer<Answer>> {
  let details: Details = {
    hash: hashOf(args),
    ...approvalOf(approval, args),
    knowsRules: true,
    corrects,
    ...(waited === true && { waited }),
  };
  return async function ask() {
    const sent = await send(details);
    if (sent.answer.kind === "showArguments") {
      details = { ...details, args };
      return ask();
    }
    // Only our first request may replace other arguments. A later one would undo the correction of another caller.
    details = { ...details, corrects: false };
    if (sent.answer.kind === "asking") details = { ...details, waited: true };
    return sent as Sent & IndexedAnswer<Answer>;
  };
}

/** The answer that ended the wait, and when we had asked for it. */
interface EnterResult {
  readonly answer: Exclude<Answer, { readonly kind: "running" }>;
  readonly askedAtMs: number;
}

/** Waits while another client runs the action, and for approvals unless `whenAsked` is `return`. */
export async function enter(
  claim: Claim,
  ask: () => Promise<IndexedAnswer<Answer> & { readonly askedAtMs: number }>,
  whenAsked: "wait" | "return" | undefined,
): Promise<EnterResult> {
  const { name, signal, table } = claim;
  let waitsFor = "";
  const dueMsOf = (answer: Answer): number | undefined => {
    if (isWaiting(answer)) waitsFor = waitedFor(answer);
    // We get no news if the holder shortens its TTL.
    return answer.kind === "running" ? Math.min(answer.remainingMs + 1, clockTickMs) : undefined;
  };
  const askOn = claim.acrossClusters(ask, isSameWait);
  const wait = async (): Promise<EnterResult> => {
    for (;;) {
      const { answer, index, askedAtMs } = await askInTurns(claim, gateTopic(name), askOn, dueMsOf, isForOne);
      if (!isWaiting(answer) || (answer.kind !== "running" && whenAsked === "return")) {
        claim.noteFinalAnswer(index);
        return { answer, askedAtMs };
      }
      const timeoutMs = Math.min(answer.kind === "asking" ? checkIntervalMs : clockTickMs, claim.leftMs);
      await table.waitForNews(gateTopic(name), index, { timeoutMs, signal });
    }
  };
  try {
    return await claim.giveUpUnlessAnswered("withdraw", wait);
  } catch (error) {
    if (waitsFor === "" || claim.leftMs > 0) throw error;
    throw notDone(
      "TIMEOUT",
      `The gate ${shown(name)} ${waitsFor}.`,
      "Wait longer with timeoutMs, or ask again.",
    );
  }
}

/** One caller at a time gets a gate that is open again. */
function isForOne(newsOrAnswer: unknown): boolean {
  const { kind } = newsOrAnswer as GateNews | Answer;
  return kind === "free" || kind === "open" || kind === "running" || kind === "yours";
}

/** False if the gate is open now: the action would run unapproved, or beside its first run. */
function isSameWait(_last: Answer, next: Answer): boolean | undefined {
  // The holder may be another waiter that has found the gate open, and is about to withdraw.
  return next.kind === "running" ? undefined : next.kind !== "yours" && next.kind !== "forgotten";
}

export function approversDiffer(name: string, { from, needed }: Approvals): QuorateError {
  return badOption(
    `The gate ${shown(name)} needs approval by ${needed} of ${from.join(", ")}, not by the approvers that you gave.`,
    "The first call for a gate decides that, or a rule that was set since. Give the same approvers, or none.",
  );
}

/** Equal for equal arguments, whatever the order of their keys. Throws `BAD_VALUE`. */
export function hashOf(args: Json): string {
  return createHash("sha256")
    .update(canonicalJson(checkedJson(args)))
    .digest("hex");
}

type BlockedAnswer = Extract<EnterAnswer, { readonly kind: "asking" | "running" | "uncertified" }>;

export function isWaiting(answer: EnterAnswer): answer is BlockedAnswer {
  return answer.kind === "asking" || answer.kind === "running" || answer.kind === "uncertified";
}

function waitedFor(answer: BlockedAnswer): string {
  if (answer.kind === "uncertified") return `waits for statements, and ${answer.because}`;
  if (answer.kind === "running") return `is being run by ${answer.by}`;
  const { given, needed } = answer.approvals;
  const missing = missingApprovers(answer.approvals);
  return `waits for ${needed - given.length} more to approve, of ${missing.join(", ")}`;
}

/** The `outcome` of `resolve`, in the form that the state machine takes. */
export function checkOutcome(outcome: unknown): { readonly receipt?: Json } {
  if (outcome === "notRun") return {};
  const receipt = isRecord(outcome) ? reading("The outcome", () => outcome["ran"]) : undefined;
  if (receipt !== undefined) return { receipt: checkedJson(receipt) };
  throw badOption(`The outcome is ${shown(outcome)}.`, 'Give { ran: receipt } or "notRun".');
}

/** The fields of a request for approval: the approvers, how many are needed, and the arguments. */
export function approvalOf({ approvers, needed }: Approval, args: Json): Details {
  if (approvers.length === 0 && typeof needed === "number" && needed > 1)
    throw badOption(`needed is ${needed}, but no approvers are named.`, "Name them, also if a rule does.");
  const neededMax = Math.max(approvers.length, 1);
  const count = checkWhole("needed", needed === undefined ? neededMax : needed, 1, neededMax);
  return approvers.length === 0 ? {} : { approvers, needed: count, args };
}

export function checkApprovers(approvers: unknown): readonly string[] {
  if (approvers === undefined) return [];
  const given = isList(approvers) ? reading("The list of approvers", () => [...approvers]) : [];
  if (given.length > 0 && given.length <= limits.approversMax) {
    const names = given.map((name) => checkName("approver", name));
    if (new Set(names).size === names.length) return names;
  }
  throw badOption(
    `The approvers are ${shown(approvers)}.`,
    `Give a list of 1 to ${limits.approversMax} names of clients, each once.`,
  );
}
