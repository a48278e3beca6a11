/** A gate's request for approval: whom it asks, and which approvals count (S22, S43 to S45). */
import { limits, MalformedError } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { isAsStrict, type Policy, type StoredRule } from "./gate-rules.ts";

/** An approver's no. */
export type Refusal = { readonly by: string; readonly reason: string };

export type Approvals = {
  /** What the approvers are shown. */
  readonly args: Json;
  readonly from: readonly string[];
  readonly needed: number;
  readonly given: readonly string[];
  /** The client that asked for these arguments. `isProven`: by a token or certificate. Absent in gates of earlier releases. */
  readonly asker?: { readonly name: string; readonly isProven: boolean };
  /** The rule under which it asks, and the log index at which that was set. */
  readonly rule?: { readonly gates: string; readonly index: number };
  /** The action does not run with these arguments. */
  readonly refused?: Refusal;
  /** It has asked for other arguments before, and this was the last refusal of those, if any. */
  readonly corrected?: { readonly refused?: Refusal };
  /** Under a rule: how often the action was begun. Each run needs approvals of its own. */
  readonly runs?: number;
};

/** Who is asked and has not approved. Empty once enough have, or one has refused. */
export function missingApprovers({ from, needed, given, asker, refused }: Approvals): readonly string[] {
  if (given.length >= needed || refused !== undefined) return [];
  return from.filter((name) => !given.includes(name) && name !== asker?.name);
}

export function newApprovals(args: Json, { approvers, needed }: Policy): Approvals {
  return { args, from: approvers, needed, given: [] };
}

export function isSamePolicy(approvals: Approvals, policy: Policy): boolean {
  const own = { approvers: approvals.from, needed: approvals.needed };
  return isAsStrict(own, policy) && isAsStrict(policy, own);
}

/** A new request under a rule. `before`: the one whose arguments it corrects. Throws `MalformedError`. */
export function askUnder(rule: StoredRule, asked: Approvals, before: Approvals | undefined): Approvals {
  if (JSON.stringify(asked.args).length > limits.approvalCharactersMax) {
    throw new MalformedError(
      `people must read these arguments, so they may have ${limits.approvalCharactersMax} characters as JSON`,
    );
  }
  const refused = before?.refused ?? before?.corrected?.refused;
  return {
    ...asked,
    rule: { gates: rule.gates, index: rule.index },
    ...(before !== undefined && { corrected: refused === undefined ? {} : { refused } }),
    ...(before?.runs !== undefined && { runs: before.runs }),
  };
}

/** Approvals from before the rule don't count: the caller may have chosen the approvers, or their names were not proven. */
export function underRule(approvals: Approvals, rule: StoredRule | undefined): Approvals {
  if (rule === undefined || rule.index === approvals.rule?.index) return approvals;
  const { gates, index } = rule;
  return { ...approvals, ...newApprovals(approvals.args, rule), rule: { gates, index } };
}

/** The approvals that count for a run of `caller`. Throws `MalformedError` if there can never be enough. */
export function countedFor(caller: string, approvals: Approvals): Approvals {
  const isOther = (name: string): boolean => name !== caller && name !== approvals.asker?.name;
  if (approvals.from.filter(isOther).length < approvals.needed)
    throw new MalformedError("a client that asks can't approve, and there are too few other approvers");
  return { ...approvals, given: approvals.given.filter(isOther) };
}

/** Under a rule we don't trust a caller that says its run did nothing, so the next run needs new approvals (S45). */
export function afterNoRun(approvals: Approvals): Approvals {
  return approvals.rule === undefined ? approvals : { ...approvals, given: [] };
}
