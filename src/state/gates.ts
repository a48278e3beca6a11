/**
 * Gates: an irreversible action runs at most once, however often and by however many agents it is requested. A gate is bound to
 * the exact arguments of its action. One participant at a time holds it while the action runs, and the result is kept
 * as a receipt. If the holder fails before it stores the receipt, the gate is in doubt until someone checks what
 * happened and resolves it; it never resolves itself. SPEC.md has the invariants.
 */
import { limits, MalformedError } from "../core/index.ts";
import { proofOf } from "./access.ts";
import {
  afterNoRun,
  type Approvals,
  askUnder,
  countedFor,
  isSamePolicy,
  newApprovals,
  onlyRefusals,
  type Person,
  type ApproverRefusal,
  refusalOf,
  usedUp,
} from "./approvals.ts";
import type { Fields } from "./fields.ts";
import type { Json } from "../core/json.ts";
import {
  ask,
  askAnew,
  current,
  erase,
  find,
  gateKey,
  type GateRow,
  type RowPhase,
  stateOf,
  store,
  storeQuietly,
  unfinished,
} from "./gate-rows.ts";
import {
  needsMore,
  type Approvers,
  readApprovers,
  removeRule,
  ruleFor,
  rulesIn,
  setRule,
  type ApprovalRule,
  type CertificateRule,
  type StoredRule,
} from "./gate-rules.ts";
import type { Table, TableCommand, TableContext, TableMachineParts } from "./table.ts";
import { certify, receiptRecord } from "./gate-receipts.ts";
import { recordQuery } from "./sealed-records.ts";

export type EnterAnswer =
  /** The caller must run the action now. */
  | { readonly kind: "yours"; readonly token: number }
  | { readonly kind: "asking"; readonly approvals: Approvals }
  | { readonly kind: "running"; readonly by: string; readonly remainingMs: number }
  | { readonly kind: "alreadyRan"; readonly receipt: Json; readonly by: string }
  | { readonly kind: "inDoubt"; readonly by: string; readonly since: number; readonly token: number }
  | { readonly kind: "argumentsDiffer"; readonly hash: string }
  /** The gate has another approval policy than the caller's. */
  | { readonly kind: "approversDiffer"; readonly approvals: Approvals }
  /** Only for a caller that says that it has `waited` for approval: that request is gone. */
  | { readonly kind: "forgotten" }
  /**
   * Callers without `knowsRules` get a rejection instead of the next three. `showArguments`: a rule applies, so resend with
   * `args`.
   */
  | { readonly kind: "showArguments" }
  | ({ readonly kind: "refused" } & ApproverRefusal)
  | {
      readonly kind: "uncertified";
      readonly from: readonly string[];
      readonly needed: number;
      readonly because: string;
    };

/** `lost`: the caller no longer holds the gate, because it was resolved or given back. */
export type GateHoldAnswer = { readonly kind: "done" | "lost" };

export type ApproveAnswer =
  | { readonly kind: "approved"; readonly approvals: Approvals }
  | { readonly kind: "notAsked" | "argumentsDiffer" };

/** `noDoubt`: that run is not in doubt. */
export type ResolveAnswer = { readonly kind: "resolved" | "running" | "noDoubt" };

type HeldPhase = Extract<RowPhase, { readonly claim: string }>;

export const gateParts: TableMachineParts = {
  // 2: rules and refusals; a client that asks can't approve; an index of unfinished gates.
  version: 2,
  since: [1, 2],
  commands: {
    enter,
    renew,
    finish,
    doubt,
    withdraw,
    approve,
    refuse,
    resolve,
    forget,
    setRule: changingRules(setRule),
    removeRule: changingRules(removeRule),
  },
  commandsSince: { refuse: 2, setRule: 2, removeRule: 2 },
  // A caller that could forget a gate could hide from the approvers that it has run, or was refused.
  isForAdmins: (table, command, fields) =>
    command === "setRule" ||
    command === "removeRule" ||
    (command === "forget" && ruleFor(table, fields.name("name")) !== undefined),
  declines: {
    enter: [
      "argumentsDiffer",
      "approversDiffer",
      "forgotten",
      "alreadyRan",
      "running",
      "inDoubt",
      "refused",
      "showArguments",
      "uncertified",
    ],
    renew: ["lost"],
    finish: ["lost"],
    doubt: ["lost"],
    withdraw: ["lost"],
    approve: ["notAsked", "argumentsDiffer"],
    refuse: [false],
    forget: [false],
    removeRule: [false],
    resolve: ["running", "noDoubt"],
  },
  queries: {
    fill: (table) => table.size / limits.gatesMax,
    get: (table, fields, clock) => {
      const name = fields.name("name");
      const row = find(table, name, clock);
      return row === undefined ? null : stateOf(name, row, clock);
    },
    list: (table, fields, clock) => {
      const { rows, next } = table.page<GateRow>(gateKey(""), fields);
      return {
        gates: rows.map(({ key, value }) => stateOf(key, current(table, key, value, clock), clock)),
        ...next,
      };
    },
    unfinished,
    rules: rulesIn,
    [recordQuery]: receiptRecord,
  },
};

function changingRules(change: TableCommand): TableCommand {
  return (table, fields, context) => {
    const answer = change(table, fields, context);
    askAnew(table, context);
    return answer;
  };
}

export const gatesAreFull: string = `there are ${limits.gatesMax} gates already: forget some`;

/** Starts a run. A repeat with the same claim extends that run. */
function enter(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const hash = fields.name("hash");
  const claim = fields.name("claim");
  const ttlMs = fields.integer("ttlMs", 1, limits.leaseMsMax);
  const policy = fields.value("approvers") === undefined ? undefined : readApprovers(fields);
  const row = find(table, name, context);
  if (row === undefined && table.size >= limits.gatesMax) throw new MalformedError(gatesAreFull);
  const rule = ruleFor(table, name);
  // Only a call's first command may correct the arguments: otherwise two waiting callers would replace each other's arguments
  // for ever.
  const mayCorrect = rule !== undefined && row?.phase.kind === "open" && fields.value("corrects") === true;
  if (row !== undefined && row.hash !== hash && !mayCorrect)
    return { kind: "argumentsDiffer", hash: row.hash } satisfies EnterAnswer;
  const phase = row?.phase;
  switch (phase?.kind) {
    case "ran":
      return { kind: "alreadyRan", receipt: phase.receipt, by: row!.by } satisfies EnterAnswer;
    case "inDoubt": {
      store(table, name, row!, context);
      const { by, since } = row!;
      return { kind: "inDoubt", by, since, token: phase.token } satisfies EnterAnswer;
    }
    case "running":
      if (phase.claim !== claim || (context.version >= 2 && row!.by !== context.proposer))
        return { kind: "running", by: row!.by, remainingMs: phase.until - context.now } satisfies EnterAnswer;
      storeQuietly(table, name, { ...row!, phase: { ...phase, until: context.now + ttlMs } });
      return { kind: "yours", token: phase.token } satisfies EnterAnswer;
    case "open":
    case undefined:
  }
  const run = { name, hash, claim, ttlMs, row };
  if (rule !== undefined && "policy" in rule) return startCertified(table, fields, context, run, rule);
  return start(table, fields, context, { ...run, rule, named: ownIfStricter(policy, rule) });
}

function ownIfStricter(own: Approvers | undefined, rule: Approvers | undefined): Approvers | undefined {
  return rule === undefined || (own !== undefined && needsMore(own, rule)) ? own : undefined;
}

interface Attempt {
  readonly name: string;
  readonly hash: string;
  readonly claim: string;
  readonly ttlMs: number;
  /** Open, if there is one. It has another hash if the caller corrects the arguments. */
  readonly row: GateRow | undefined;
  readonly rule: ApprovalRule | undefined;
  /** The caller's own approvers, if there is no rule or they are stricter than it. */
  readonly named: Approvers | undefined;
}

/** Lets the caller run if no approval is missing, and asks for them otherwise. */
function start(table: Table, fields: Fields, context: TableContext, attempt: Attempt): Json {
  const { name, hash, claim, ttlMs, row } = attempt;
  const kept = row?.hash === hash ? row.approvals : undefined;
  const objection = objectionTo(attempt, kept, fields);
  if (objection !== undefined) return objection;
  const approvals = kept ?? firstRequest(fields, context, attempt);
  // The request that this caller waited for is gone. Without this check, `forget` would let it run unapproved, even after a refusal.
  if (approvals === undefined && context.version >= 2 && fields.value("waited") === true)
    return { kind: "forgotten" } satisfies EnterAnswer;
  const asked = { hash, by: context.proposer, since: context.time, ...(approvals && { approvals }) };
  const counted = approvals && context.version >= 2 ? countedFor(nameOf(context), approvals) : approvals;
  if (counted !== undefined && counted.given.length < counted.needed) {
    // The new row has no claim, so an earlier run can no longer finish the gate (S44).
    if (row === undefined || (kept === undefined && context.version >= 2))
      ask(table, name, { ...asked, phase: { kind: "open" } }, context);
    return { kind: "asking", approvals: counted } satisfies EnterAnswer;
  }
  const token = context.nextToken();
  const used = approvals &&
    counted && {
      approvals: usedUp(approvals, counted),
      ...(context.version >= 2 && { runner: personOf(context) }),
    };
  const phase = { kind: "running", claim, token, until: context.now + ttlMs } as const;
  store(table, name, { ...asked, ...used, phase }, context);
  return { kind: "yours", token } satisfies EnterAnswer;
}

/** `kept`: the request that the gate has for these arguments. */
function objectionTo(
  { row, hash, rule, named }: Attempt,
  kept: Approvals | undefined,
  fields: Fields,
): Json | undefined {
  const refused = refusalOf(row, hash);
  if (refused !== undefined) return refusedAnswer(fields, refused);
  if (kept === undefined && rule !== undefined && fields.value("args") === undefined)
    return showArguments(fields);
  if (kept !== undefined && named !== undefined && !isSamePolicy(kept, named))
    return { kind: "approversDiffer", approvals: kept } satisfies EnterAnswer;
  return undefined;
}

function firstRequest(
  fields: Fields,
  context: TableContext,
  { row, rule, named }: Attempt,
): Approvals | undefined {
  const policy = named ?? rule;
  if (policy === undefined) return undefined;
  const approvals = newApprovals(fields.value("args") ?? null, policy);
  if (context.version < 2) return approvals;
  const asked = { ...approvals, asker: personOf(context) };
  return rule === undefined ? asked : askUnder(rule, asked, row);
}

/** Lets the caller run if the statements meet the rule's policy now. Nothing is stored until then. */
function startCertified(
  table: Table,
  fields: Fields,
  context: TableContext,
  { name, hash, claim, ttlMs }: Omit<Attempt, "rule" | "named">,
  { says, policy, index }: Extract<StoredRule, CertificateRule>,
): Json {
  const args = fields.value("args");
  if (fields.value("approvers") !== undefined)
    throw new MalformedError("a rule decides on this gate by statements, so it can't have approvers");
  // Not `find`: the rule hides the request, with its refusals.
  const before = table.get<GateRow>(gateKey(name));
  const refused = refusalOf(before, hash);
  if (refused !== undefined) return refusedAnswer(fields, refused);
  if (args === undefined) return showArguments(fields);
  const { verdict, certified } = certify(table, context, { args, says, policy }, nameOf(context), index);
  const { from, needed, because } = verdict;
  if (needed > 0)
    return unlessOldClient(fields, { kind: "uncertified", from, needed, because }, `a rule ${because}`);
  const token = context.nextToken();
  const phase = { kind: "running", claim, token, until: context.now + ttlMs } as const;
  const approvals = onlyRefusals(before, args, personOf(context));
  const run = {
    hash,
    by: context.proposer,
    since: context.time,
    certified,
    runner: personOf(context),
    phase,
  };
  store(table, name, { ...run, ...(approvals && { approvals }) }, context);
  return { kind: "yours", token } satisfies EnterAnswer;
}

function refusedAnswer(fields: Fields, { by, reason }: ApproverRefusal): Json {
  return unlessOldClient(fields, { kind: "refused", by, reason }, `${by} has refused it: ${reason}`);
}

function showArguments(fields: Fields): Json {
  const why = "a rule wants to see its arguments, and this client does not send them: upgrade it";
  return unlessOldClient(fields, { kind: "showArguments" }, why);
}

/** Rejects clients of earlier releases instead, since they might mistake an unknown answer for success. */
function unlessOldClient(fields: Fields, answer: EnterAnswer, rejection: string): Json {
  if (fields.value("knowsRules") === true) return answer;
  throw new MalformedError(rejection);
}

function isProven({ version, client }: TableContext): boolean {
  return version >= 2 && proofOf(client) !== undefined;
}

function personOf(context: TableContext): Person {
  return { name: nameOf(context), isProven: isProven(context) };
}

/** A client may give itself any name, so we prefer the one that it has proven. */
function nameOf({ version, client, proposer }: TableContext): string {
  return (version < 2 ? undefined : proofOf(client)?.name) ?? proposer;
}

function renew(table: Table, fields: Fields, context: TableContext): Json {
  const ttlMs = fields.integer("ttlMs", 1, limits.leaseMsMax);
  return changeHeld(table, fields, context, (row, phase) => {
    return phase.kind === "running" ? { ...row, phase: { ...phase, until: context.now + ttlMs } } : undefined;
  });
}

/** The holder knows what happened, so its receipt counts even after the gate is in doubt or was resolved (S23). */
function finish(table: Table, fields: Fields, context: TableContext): Json {
  const receipt = fields.value("receipt") ?? null;
  return changeHeld(table, fields, context, (row, { claim }) => {
    return { ...row, phase: { kind: "ran", receipt, claim }, since: context.time };
  });
}

/** The holder reports a failure in the middle, so that nobody has to wait for the timeout. */
function doubt(table: Table, fields: Fields, context: TableContext): Json {
  const because = fields.name("because");
  return changeHeld(table, fields, context, (row, phase) => {
    if (phase.kind !== "running" && phase.kind !== "open") return undefined;
    const { claim, token } = phase;
    return { ...row, phase: { kind: "inDoubt", claim, token, because } };
  });
}

/** The holder reports that nothing was done. Approvals stay, unless a rule has asked for them. */
function withdraw(table: Table, fields: Fields, context: TableContext): Json {
  return changeHeld(table, fields, context, (row, { kind }) => {
    if (kind === "ran") return undefined;
    if (row.approvals === undefined) return "free";
    // If it is open already, the approvals are those of the next run.
    const approvals = kind === "open" ? row.approvals : afterNoRun(row.approvals);
    return { ...row, approvals, phase: { kind: "open" } };
  });
}

/** Changes a gate on behalf of its current or last holder. */
function changeHeld(
  table: Table,
  fields: Fields,
  context: TableContext,
  change: (row: GateRow, phase: HeldPhase) => GateRow | "free" | undefined,
): Json {
  const name = fields.name("name");
  const claim = fields.name("claim");
  const found = find(table, name, context);
  // A rule with a policy hides the request of an open gate, which must not get lost (S44).
  const row = found?.phase.kind === "open" ? { ...table.get<GateRow>(gateKey(name)), ...found } : found;
  const phase = row?.phase;
  const isOwn = phase !== undefined && "claim" in phase && phase.claim === claim;
  const changed = row !== undefined && isOwn ? change(row, phase) : undefined;
  if (changed === undefined) return { kind: "lost" } satisfies GateHoldAnswer;
  if (changed === "free") erase(table, name);
  else if (changed.phase.kind === phase?.kind) storeQuietly(table, name, changed);
  else ask(table, name, changed, context);
  return { kind: "done" } satisfies GateHoldAnswer;
}

function approve(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const hash = fields.name("hash");
  const row = gateToApprove(table, name, context);
  const isAsker = context.version >= 2 && context.proposer === (row?.approvals.asker?.name ?? row?.by);
  if (row === undefined || isAsker) return { kind: "notAsked" } satisfies ApproveAnswer;
  const { approvals } = row;
  // A late approval must not allow a second run that the approver knows nothing about.
  const isLate =
    context.version >= 2 && (fields.value("runs") ?? approvals.runs ?? 0) !== (approvals.runs ?? 0);
  if (row.hash !== hash || isLate) return { kind: "argumentsDiffer" } satisfies ApproveAnswer;
  const given = new Set(approvals.given).add(context.proposer);
  const own = {
    by: context.proposer,
    atMs: context.time,
    isProven: proofOf(context.client)?.name === context.proposer,
  };
  const details = [...(approvals.details ?? []).filter(({ by }) => by !== own.by), own];
  const changed = { ...approvals, given: [...given], ...(context.version >= 2 && { details }) };
  store(table, name, { ...row, approvals: changed }, context);
  return { kind: "approved", approvals: changed } satisfies ApproveAnswer;
}

/** One refusal is enough, even after others have approved, and even if a bot made the request in this approver's name. */
function refuse(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const reason = fields.value("reason");
  if (typeof reason !== "string" || reason.length > limits.rejectionCharactersMax)
    throw new MalformedError(`a reason is a text of up to ${limits.rejectionCharactersMax} characters`);
  const row = gateToApprove(table, name, context);
  if (row === undefined || (fields.value("hash") ?? row.hash) !== row.hash) return false;
  const approvals = { ...row.approvals, refused: { by: context.proposer, reason } };
  store(table, name, { ...row, approvals }, context);
  return true;
}

/** The gate, if the sender of this command may approve or refuse it now. */
function gateToApprove(
  table: Table,
  name: string,
  context: TableContext,
): (GateRow & { readonly approvals: Approvals }) | undefined {
  const row = find(table, name, context);
  const approvals = row?.approvals;
  if (row?.phase.kind !== "open" || approvals?.from.includes(context.proposer) !== true) return undefined;
  return approvals.refused !== undefined ? undefined : { ...row, approvals };
}

/**
 * Someone has checked what happened to the run with this token. By now its holder may have answered, or another run may
 * be in doubt (S23).
 */
function resolve(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const token = fields.integer("token", 1, Number.MAX_SAFE_INTEGER);
  const receipt = fields.value("receipt");
  const row = find(table, name, context);
  if (row?.phase.kind === "running") return { kind: "running" } satisfies ResolveAnswer;
  if (row?.phase.kind !== "inDoubt" || row.phase.token !== token)
    return { kind: "noDoubt" } satisfies ResolveAnswer;
  const { claim } = row.phase;
  if (receipt === undefined) {
    // The gate keeps its arguments and approvers; `forget` removes them.
    const again = row.approvals && { approvals: afterNoRun(row.approvals) };
    ask(table, name, { ...row, ...again, phase: { kind: "open", claim, token } }, context);
  } else {
    const phase = {
      kind: "ran",
      claim,
      receipt,
      resolvedBy: nameOf(context),
      ...(isProven(context) && { isResolverProven: true as const }),
    } as const;
    store(table, name, { ...row, phase, since: context.time }, context);
  }
  return { kind: "resolved" } satisfies ResolveAnswer;
}

/** Deletes a gate that has run or is open. The same action may then run again. */
function forget(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const kind = find(table, name, context)?.phase.kind;
  const isOver = kind === "ran" || kind === "open";
  if (isOver) erase(table, name);
  return isOver;
}
