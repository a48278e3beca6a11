/** The handle of gates: an action behind a gate runs at most once, however many agents call it. */
import { badOption, shown } from "../../core/arguments.ts";
import { notDone } from "../../core/errors.ts";
import { missingApprovers } from "../../state/approvals.ts";
import { type GateNews, missingAt } from "../../state/gate-rows.ts";
import type { CertificateRule, GateRule, StoredRule } from "../../state/gate-rules.ts";
import type { ApproveAnswer, EnterAnswer, GateState, Json, Plain, ResolveAnswer } from "../../state/index.ts";
import { closedMessage, isNoSuchCall, silenceMsMax, tooOldError, unlessEnded } from "../call.ts";
import { Claim, claimChecks } from "../claim.ts";
import {
  approvalOf,
  approversDiffer,
  checkApprovers,
  checkOutcome,
  enter,
  entering,
  hashOf,
} from "./gate-entry.ts";
import { GateHold } from "./gate-hold.ts";
import type { GroupClient } from "../group-client.ts";
import type { Lease } from "../leases/held-lease.ts";
import {
  asGiven,
  callChecks,
  checkCall,
  checker,
  checkFunction,
  checkFrom,
  checkName,
  checkRead,
  checkToken,
  checkWhole,
  optional,
  writeChecker,
  type Call,
  type Checks,
  type ReadCall,
  type WatchOptions,
} from "../options.ts";
import { abortable, type OrLeft } from "../stream.ts";
import { mayHaveExpired, TableClient } from "../table-client.ts";
import type { Policy } from "../../attestation/policy.ts";
import { fetchFile } from "../signed-calls.ts";
import { checkPolicy, checkReason } from "../statement-face.ts";
import { checkedJson } from "../../core/json.ts";

/** The result of `once`. */
export type GateOutcome<R> =
  /**
   * `ran`: this call ran the action. `alreadyRan`: an earlier call did. `receipt` is what the action returned, `by` the
   * client that ran it. If it returned nothing, `alreadyRan` has `null`.
   */
  | { readonly kind: "ran" | "alreadyRan"; readonly receipt: R; readonly by: string }
  /**
   * Client `by` started the action, but the group does not know whether it finished. Find out, then call `resolve` with
   * this token.
   */
  | { readonly kind: "inDoubt"; readonly by: string; readonly since: number; readonly token: number }
  /** The gate was first used with other arguments, which have this hash. */
  | { readonly kind: "argumentsDiffer"; readonly hash: string };

/** What `once` also resolves to if it is called with `whenAsked`. */
export type AskedOutcome =
  /**
   * `needed` more approvals are required, from the clients in `missing`. Call `once` again later, in any process. With
   * `statements`, a rule wants their statements instead, and nobody was asked: it says what the rule's policy still needs.
   */
  | {
      readonly kind: "asked";
      readonly missing: readonly string[];
      readonly needed: number;
      readonly statements?: string;
    }
  | { readonly kind: "refused"; readonly by: string; readonly reason: string };

/** A gate that waits for approval of these arguments. `by`: the client that asks. */
export interface GateRequest {
  /** Where a watch can resume. 0 for requests that waited when it began, so that a resumed watch yields them all again. */
  readonly index: number;
  readonly name: string;
  readonly args: Json;
  readonly by: string;
  /** Whether a token or certificate authenticates that name. */
  readonly isProven: boolean;
  readonly missing: readonly string[];
}

/** Options of `once`. There is no `requestId`: the gate's name identifies the action. */
export interface GateOptions extends Omit<Call, "requestId"> {
  /**
   * If the group hears nothing from the client that runs the action for this long, in milliseconds, the gate is in
   * doubt. Default 10,000.
   */
  readonly ttlMs?: number | undefined;
  /**
   * Names of clients (`connect({ name })`) that must approve these arguments before the action runs. The first call for
   * a gate decides: later calls must give the same approvers or none, and then wait for the same approvals. Under a
   * rule, only a higher `needed` of the rule's own approvers counts. A client that asks can't approve.
   */
  readonly approvers?: readonly string[] | undefined;
  /** How many of the approvers are needed. Default: all. */
  readonly needed?: number | undefined;
  /** Resolves a run in doubt by checking with the external service. Return `"notRun"` only if that run can never take effect. */
  readonly look?: ((args: Json) => Promise<{ readonly ran: Json } | "notRun" | "unknown">) | undefined;
}

/** Options of `once` for a caller that handles `asked` and `refused`. */
export interface AskingOptions extends GateOptions {
  /** `return`: resolve to `asked` at once instead of waiting for people. */
  readonly whenAsked: "wait" | "return" | undefined;
}

/** Options of `approve`. */
export interface ApproveOptions extends Call {
  /** `approvals.runs` as the approver saw it, or 0. Keeps a late approval from counting for a later run. */
  readonly runs?: number | undefined;
}

/** Gates by name, made by `gates()`. */
export interface GateFace {
  /**
   * Runs the action, unless it has run already or may have. `name` identifies the action, like `refund:1017`: it runs
   * once for that name, and only with exactly these arguments.
   *
   * While another client runs the action, or approvals are missing, this waits as long as needed. With `timeoutMs` it
   * rejects with `TIMEOUT` after that time, and the action was not run. Neither that nor `signal` interrupts `look`.
   *
   * `run` gets the arguments and a lease; pass the lease's `token` to the resource that the action changes. If `run`
   * throws, the gate is in doubt and this rejects with the same error; an `outcome` of `notDone` becomes `unknown`,
   * since the action had begun. If certainly nothing was done, throw `NothingDone`: then the gate can run again.
   *
   * If an approver refuses, this rejects with `REJECTED`; with `whenAsked` it resolves to `refused`. Under a rule, other
   * arguments for an action that has not run replace the request, and void its approvals.
   */
  once<A extends Plain<A>, R extends Plain<R> | void>(
    name: string,
    args: A,
    run: (args: A, lease: Lease) => Promise<R> | R,
    options: AskingOptions,
  ): Promise<GateOutcome<R> | AskedOutcome>;
  once<A extends Plain<A>, R extends Plain<R> | void>(
    name: string,
    args: A,
    run: (args: A, lease: Lease) => Promise<R> | R,
    options?: GateOptions,
  ): Promise<GateOutcome<R>>;
  /** The gate's state; undefined if it was never used. */
  get(name: string, call?: ReadCall): Promise<GateState | undefined>;
  /** All gates, sorted by name. */
  list(call?: ReadCall): Promise<readonly GateState[]>;
  /**
   * Approves the action for exactly these arguments, under this client's name. Resolves to false if this client is not
   * asked for approval. Rejects with `BAD_OPTION` if the gate waits for approval of other arguments, or of another run.
   */
  approve<A extends Plain<A>>(name: string, args: A, call?: ApproveOptions): Promise<boolean>;
  /**
   * Refuses the action, under this client's name; callers get the reason. Resolves to false if this client is not asked for
   * approval, or if `args` differ from the request's.
   */
  refuse(name: string, reason: string, call?: Call & { readonly args?: Json | undefined }): Promise<boolean>;
  /** Yields each request for approval: first the pending ones, or with `from` those since that index. May yield one twice. */
  watch(options?: WatchOptions): AsyncIterable<GateRequest>;
  /** Sets who must approve the actions with these names, whatever their callers say. Needs the role `admin`. */
  setRule(
    rule: GateRule | (Omit<CertificateRule, "policy"> & { readonly policy: Policy | string }),
    call?: Call,
  ): Promise<void>;
  /** Resolves to false if there is no rule for exactly this pattern. */
  removeRule(gates: string, call?: Call): Promise<boolean>;
  /** All rules, sorted by their patterns. */
  rules(call?: ReadCall): Promise<readonly (GateRule | CertificateRule)[]>;
  /** A certificate of a finished action: who approved which arguments, when, and the result. For `verifyCertificate`. */
  receipt(name: string, call?: ReadCall): Promise<Uint8Array>;
  /**
   * Settles a gate that is in doubt, after you have found out whether the action ran: `{ ran: receipt }` if it did, or
   * `"notRun"`, after which it may run again. The log records who settled it. `token` is that of the run in doubt, as
   * `get` returns it. Resolves to false if that run is no longer in doubt, for example because another client settled
   * it.
   */
  resolve<R extends Plain<R>>(
    name: string,
    token: number,
    outcome: { readonly ran: R } | "notRun",
    call?: Call,
  ): Promise<boolean>;
  /**
   * Forgets a gate, so that its action can run again. Resolves to false if there is no such gate, or if it is running
   * or in doubt. Under a rule it needs the role `admin`.
   */
  forget(name: string, call?: Call): Promise<boolean>;
}

const checkGateOptions = checker("a gate", "{ timeoutMs: 30_000 }", {
  ...claimChecks,
  approvers: checkApprovers,
  needed: asGiven,
  whenAsked: optional((whenAsked) => {
    if (whenAsked === "wait" || whenAsked === "return") return whenAsked;
    throw badOption(`whenAsked is ${shown(whenAsked)}.`, 'Give "wait" or "return".');
  }),
  look: optional(checkFunction<NonNullable<GateOptions["look"]>>),
} satisfies Checks<AskingOptions>);

const checkApprove = writeChecker("an approval", "{ timeoutMs: 30_000 }", {
  ...callChecks,
  runs: optional((runs) => checkWhole("runs", runs, 0, Number.MAX_SAFE_INTEGER)),
} satisfies Checks<ApproveOptions>);

const checkRefuse = writeChecker("a refusal", "{ timeoutMs: 30_000 }", { ...callChecks, args: asGiven });

const checkRule = checker("a rule", '{ gates: "refund:*", approvers: ["ann", "bob"], needed: 1 }', {
  gates: (gates) => checkName("gate", gates),
  approvers: (approvers) => checkApprovers(approvers ?? null),
  needed: asGiven,
} satisfies Checks<GateRule>);

const checkCertificateRule = checker(
  "a rule",
  '{ gates: "release:*", says: "clean", policy: "2 of a, b, c" }',
  {
    gates: (gates) => checkName("gate", gates),
    says: (says) => checkName("statement", says),
    policy: checkPolicy,
  } satisfies Checks<CertificateRule>,
);

/** Whether the run `token` still holds the gate, or has left it in doubt. */
export function isAtRun(gate: GateState | undefined, token: number): boolean {
  return gate !== undefined && "token" in gate && gate.token === token;
}

/**
 * For the caller whose run `token` has failed: whether the gate is known to hold no doubt about it, so that the action may
 * run again. A client has settled the run, or the cluster was replaced. False if the group does not answer soon.
 */
export function isDoubtGone(gates: GateFace, name: string, token: number): Promise<boolean> {
  return gates.get(name, { timeoutMs: 1000 }).then(
    (gate) => !isAtRun(gate, token),
    () => false,
  );
}

export function gateTable(client: GroupClient, machine: string): TableClient<GateState> {
  return new TableClient(client, machine, { of: "gate", mayBeStale });
}

function mayBeStale(gate: GateState): boolean {
  return gate.kind === "running" && mayHaveExpired(gate.since, gate.untilMs);
}

export function gateFace(client: GroupClient, machine: string): GateFace {
  const table = gateTable(client, machine);
  return {
    once: (async (name, args, run, options) => once(table, name, args, run, options)) as GateFace["once"],
    get: async (name, call) => table.get(name, checkRead(call)),
    list: async (call) => table.list(checkRead(call)),
    approve: async (name, args, options) => {
      const { runs, ...call } = checkApprove(options);
      const details = { hash: hashOf(args), ...(runs !== undefined && { runs }) };
      const { kind } = await table.change<ApproveAnswer>("approve", name, details, call);
      if (kind !== "argumentsDiffer") return kind === "approved";
      throw badOption(
        `The gate ${shown(name)} waits for approval of other arguments${runs === undefined ? "" : ", or of another run"}.`,
        "Look at it again, with gates.get or `quorate gates`.",
      );
    },
    refuse: async (name, reason, options) => {
      const { args, ...call } = checkRefuse(options);
      const details = {
        reason: checkReason(reason),
        ...(args !== undefined && { hash: hashOf(args as Json) }),
      };
      return table.change<boolean>("refuse", name, details, call).catch(tooOld);
    },
    watch: (options) => {
      const from = checkFrom("watch", options);
      return { [Symbol.asyncIterator]: () => abortable((orLeft) => requests(table, from, orLeft)) };
    },
    setRule: async (rule, call) => {
      const { gates, ...wanted } = "policy" in Object(rule) ? checkCertificateRule(rule) : checkRule(rule);
      const details = "policy" in wanted ? wanted : approvalOf(wanted, null);
      await table.change("setRule", gates, details, checkCall(call)).catch(tooOld);
    },
    removeRule: async (gates, call) =>
      table.change<boolean>("removeRule", gates, {}, checkCall(call)).catch(tooOld),
    rules: async (call) => {
      const rules = await table.ask<readonly StoredRule[]>("rules", {}, checkRead(call)).catch(tooOld);
      return rules.map(({ index: _index, ...rule }) => rule);
    },
    receipt: async (name, call) => {
      const found = await fetchFile<string>(table, { name: table.named(name) }, checkRead(call)).catch(
        tooOld,
      );
      if ("bytes" in found) return found.bytes;
      throw badOption(
        `The gate ${shown(name)} ${found.none}.`,
        "Only an action that others allowed has a receipt to prove.",
      );
    },
    resolve: async (name, token, outcome, call) => resolve(table, name, checkToken(token), outcome, call),
    forget: async (name, call) => table.change("forget", name, {}, checkCall(call)),
  };
}

async function once<A extends Plain<A>, R extends Plain<R> | void>(
  table: TableClient,
  name: string,
  given: A,
  run: (args: A, lease: Lease) => Promise<R> | R,
  options: GateOptions | undefined,
): Promise<GateOutcome<R> | AskedOutcome> {
  if (typeof run !== "function")
    throw badOption(`The action of the gate ${shown(name)} is ${shown(run)}.`, "Give a function.");
  const checked = checkGateOptions(options);
  const { ttlMs, whenAsked, look, signal } = checked;
  // Copy the arguments: the caller may mutate its object while the request waits for approval.
  const args = checkedJson(given) as A;
  const ask = entering(args, checked, async (details) =>
    claim.ask<EnterAnswer>("enter", { ttlMs, ...details }),
  );
  const claim = new Claim(table, name, checked);
  for (;;) {
    // `enter` withdraws if the client closes while it waits. This task covers the microtasks between its end and our use of the
    // answer. `.finally` would cancel it too early.
    const cancelTask = table.client.beforeClosing(() => claim.giveUp("withdraw"));
    const { answer, askedAtMs } = await enter(claim, ask, whenAsked).catch((error: unknown) => {
      cancelTask();
      throw error;
    });
    cancelTask();
    switch (answer.kind) {
      case "yours": {
        const hold = table.client.isClosing ? undefined : new GateHold(claim, answer.token, askedAtMs);
        if (hold?.isOver === false) return hold.run(args, run);
        // The client closes, or the answer took so long that the gate may be in doubt. Nothing was done yet, so withdraw.
        await table.client.finishBeforeClosing(claim.giveUp("withdraw"));
        await claim.backOff();
        break;
      }
      case "inDoubt": {
        const found = (await look?.(args)) ?? "unknown";
        if (found === "unknown") return answer;
        const isResolved = await resolve(table, name, answer.token, found, { signal });
        // Don't ask again: `look` may have used up the call's time.
        if (isResolved && found !== "notRun")
          return { kind: "alreadyRan", receipt: checkedJson(found.ran) as never, by: answer.by };
        break;
      }
      case "asking": {
        const { approvals } = answer;
        const needed = approvals.needed - approvals.given.length;
        return { kind: "asked", missing: missingApprovers(approvals), needed };
      }
      case "uncertified":
        return { kind: "asked", missing: answer.from, needed: answer.needed, statements: answer.because };
      case "refused":
        if (whenAsked !== undefined) return answer;
        throw notDone(
          "REJECTED",
          `${answer.by} has refused ${shown(name)}: ${answer.reason}`,
          "Don't ask again with the same arguments.",
        );
      case "forgotten":
        throw notDone(
          "REJECTED",
          `The gate ${shown(name)} was forgotten while this call waited for its approval.`,
          "Find out why before you ask again.",
        );
      case "approversDiffer":
        throw approversDiffer(name, answer.approvals);
      case "alreadyRan":
        // The name stands for one action, so the receipt is of the type that this one returns.
        return { ...answer, receipt: answer.receipt as never };
      case "argumentsDiffer":
        return answer;
    }
  }
}

async function resolve(
  table: TableClient,
  name: string,
  token: number,
  outcome: unknown,
  call?: Call,
): Promise<boolean> {
  const details = { token, ...checkOutcome(outcome) };
  return (await table.change<ResolveAnswer>("resolve", name, details, checkCall(call))).kind === "resolved";
}

async function* requests(
  table: TableClient<GateState>,
  { from, signal: given, onProgress }: WatchOptions,
  orLeft: OrLeft,
): AsyncGenerator<GateRequest, void, undefined> {
  const signal = orLeft(given);
  table.client.questions.requireOpen();
  // A long timeout, so that the watch survives an election.
  const read = checkRead({ signal, timeoutMs: silenceMsMax });
  let next = from ?? 0;
  const isFromStart = next <= 1;
  if (isFromStart) {
    const now = await unlessEnded(table.commandToRead("tick", {}, read));
    if (now === undefined) return;
    next = now.index + 1;
  }
  // Before we yield: the index belongs to this cluster, which may be replaced while the reader is busy.
  const news = table.news<GateNews>("", { from: next, signal, onProgress });
  // All requests since the log began that still wait: the table has them, even if the log is compacted.
  if (isFromStart) {
    for (const gate of (await unlessEnded(table.list(read, "unfinished").catch(tooOld))) ?? [])
      yield* requestOf(gate, 0);
  }
  // `news` would reject as a loop that begins after the close, but the caller's loop began before it.
  if (table.client.closedBecause?.message === closedMessage) return;
  for await (const { asks, index } of news)
    if (asks !== undefined) yield* requestOf(await unlessEnded(table.get(asks, read)), index);
}

/** Empty if the gate does not wait for approvals. */
function requestOf(gate: GateState | undefined, index: number): readonly GateRequest[] {
  const missing = gate === undefined ? [] : missingAt(gate);
  if (gate?.approvals === undefined || missing.length === 0) return [];
  const { args, asker = { name: gate.by, isProven: false } } = gate.approvals;
  return [{ index, name: gate.name, args, by: asker.name, isProven: asker.isProven, missing }];
}

function tooOld(error: unknown): never {
  throw isNoSuchCall(error)
    ? tooOldError("agent", "for rules, refusals, receipts and watches of gates")
    : error;
}
