/** A gate's request for approval: whom it asks, and which approvals count (S22, S43 to S45). */
import { limits, MalformedError } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { isAsStrict, needsMore, type Approvers, type ApprovalRule } from "./gate-rules.ts";

/** `isProven`: a token or certificate authenticates the name. */
export type Person = { readonly name: string; readonly isProven: boolean };

/** An approver's refusal. */
export type ApproverRefusal = { readonly by: string; readonly reason: string };

/** One approval. `atMs` is in logged time. `isProven`: a token or certificate authenticates the name. */
export type Approval = { readonly by: string; readonly atMs: number; readonly isProven: boolean };

export type Approvals = {
  /** What the approvers are shown. */
  readonly args: Json;
  readonly from: readonly string[];
  readonly needed: number;
  readonly given: readonly string[];
  /** The latest approval of each name; `used`: those that allowed the last run. Absent in gates of earlier releases. */
  readonly details?: readonly Approval[];
  readonly used?: readonly Approval[];
  /** The client that asked for these arguments. Absent in gates of earlier releases. */
  readonly asker?: Person;
  /** The rule that applies to this request, and the log index at which it was set. */
  readonly rule?: { readonly gates: string; readonly index: number };
  /** The action does not run with these arguments. */
  readonly refused?: ApproverRefusal;
  /** Set if the arguments were corrected. Arguments with the hashes in `refusals` stay refused. */
  readonly corrected?: { readonly refusals: readonly (ApproverRefusal & { readonly hash: string })[] };
  /** Under a rule: how often the action was begun. Each run needs approvals of its own. */
  readonly runs?: number;
};

/** Who is asked and has not approved. Empty once enough have, or one has refused. */
export function missingApprovers({ from, needed, given, asker, refused }: Approvals): readonly string[] {
  if (given.length >= needed || refused !== undefined) return [];
  return from.filter((name) => !given.includes(name) && name !== asker?.name);
}

export function newApprovals(args: Json, { approvers, needed }: Approvers): Approvals {
  return { args, from: approvers, needed, given: [] };
}

export function isSamePolicy(approvals: Approvals, policy: Approvers): boolean {
  const own = { approvers: approvals.from, needed: approvals.needed };
  return isAsStrict(own, policy) && isAsStrict(policy, own);
}

type Request = { readonly hash: string; readonly approvals?: Approvals };

/** A new request under a rule. `before`: the request that it corrects. Throws `MalformedError`. */
export function askUnder(rule: ApprovalRule, asked: Approvals, before: Request | undefined): Approvals {
  if (JSON.stringify(asked.args).length > limits.approvalCharactersMax) {
    throw new MalformedError(
      `people must read these arguments, so they may have ${limits.approvalCharactersMax} characters as JSON`,
    );
  }
  const runs = before?.approvals?.runs;
  return {
    ...asked,
    rule: { gates: rule.gates, index: rule.index },
    ...(before?.approvals && { corrected: { refusals: refusalsIn(before) } }),
    ...(runs !== undefined && { runs }),
  };
}

/** What a run on statements keeps of the request before it (S44). Undefined if nothing was refused. */
export function onlyRefusals(before: Request | undefined, args: Json, asker: Person): Approvals | undefined {
  if (before?.approvals === undefined) return undefined;
  const { from, needed, rule, runs = 0 } = before.approvals;
  const refusals = refusalsIn(before);
  return refusals.length === 0
    ? undefined
    : {
        args,
        from,
        needed,
        given: [],
        asker,
        ...(rule && { rule }),
        corrected: { refusals },
        runs: runs + 1,
      };
}

function refusalsIn({ hash, approvals }: Request): readonly (ApproverRefusal & { readonly hash: string })[] {
  const { refused, corrected } = approvals ?? {};
  return [...(corrected?.refusals ?? []), ...(refused ? [{ ...refused, hash }] : [])];
}

/** The refusal that blocks these arguments (S44). After `limits.refusalsMax` refusals, the last one blocks all. */
export function refusalOf(request: Request | undefined, hash: string): ApproverRefusal | undefined {
  const { refused, corrected } = request?.approvals ?? {};
  if (request?.hash === hash) return refused;
  const refusals = corrected?.refusals ?? [];
  return (
    refusals.find((each) => each.hash === hash) ??
    (refusals.length + 1 >= limits.refusalsMax ? refused : undefined)
  );
}

/** Approvals from before the rule don't count: the caller may have chosen the approvers, or their names were not proven. */
export function underRule(approvals: Approvals, rule: ApprovalRule | undefined): Approvals {
  if (rule === undefined || rule.index === approvals.rule?.index) return approvals;
  const { gates, index } = rule;
  // A caller's own higher number stays. That of an earlier rule does not.
  const own = { approvers: approvals.from, needed: approvals.needed };
  const policy = approvals.rule === undefined && needsMore(own, rule) ? own : rule;
  return { ...approvals, ...newApprovals(approvals.args, policy), rule: { gates, index } };
}

/** The approvals that count for a run of `caller`. Throws `MalformedError` if there can never be enough. */
export function countedFor(caller: string, approvals: Approvals): Approvals {
  const isOther = (name: string): boolean => name !== caller && name !== approvals.asker?.name;
  if (approvals.from.filter(isOther).length < approvals.needed)
    throw new MalformedError("a client that asks can't approve, and there are too few other approvers");
  const given = approvals.given.filter(isOther);
  // Nobody would be asked for another approval, so the caller would wait for ever.
  if (given.length < approvals.needed && approvals.given.length >= approvals.needed)
    throw new MalformedError("this client has approved the action, so another one has to run it");
  return { ...approvals, given };
}

/** Under a rule we don't trust a caller that says its run did nothing, so the next run needs new approvals (S45). */
export function afterNoRun(approvals: Approvals): Approvals {
  return approvals.rule === undefined ? approvals : { ...approvals, given: [] };
}

/** Updates the request when a run begins: records which approvals it used, and counts the run. */
export function usedUp(approvals: Approvals, { given }: Approvals): Approvals {
  const used = approvals.details?.filter(({ by }) => given.includes(by));
  // Some of them may be from an earlier release.
  const isComplete = used !== undefined && used.length >= approvals.needed;
  return {
    ...approvals,
    ...(isComplete && { used }),
    ...(approvals.rule && { runs: (approvals.runs ?? 0) + 1 }),
  };
}
