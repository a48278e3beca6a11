/** Gates: actions that run at most once. A client calls begin, runs the action, and calls finish with a receipt. */
import * as v from "valibot";

import { asUnknownOutcome, isTemporary } from "../faces/call.ts";
import { entering, isWaiting } from "../faces/gates/gate-entry.ts";
import { storedReason } from "../faces/gates/gate-hold.ts";
import { clusterIdText } from "../files/cluster-id.ts";
import { gateTopic, type EnterAnswer, type GateHoldAnswer, type Json } from "../state/index.ts";
import { askUntil, checkedCall, claiming, newClaim, releaseOnFailure } from "./claims.ts";
import { callOf, eventsOf, readWithNews } from "./news.ts";
import { HttpError } from "./problem.ts";
import { flag, reading, waiting, withDefault } from "./query.ts";
import { type Request, route, type Route } from "./route.ts";
import { claim, index, json, next, token } from "./shapes.ts";
import type { GateRule } from "../state/gate-rules.ts";

const gate = v.looseObject({
  name: v.string(),
  kind: v.pipe(
    v.picklist(["open", "running", "inDoubt", "ran"]),
    v.description("`inDoubt`: the action may have run. Find out, then resolve the gate."),
  ),
  by: v.string(),
  since: v.number(),
  token: v.optional(token),
  receipt: v.optional(json),
  approvals: v.optional(
    v.looseObject({
      args: v.pipe(json, v.description("The arguments to approve.")),
      from: v.array(v.string()),
      needed: v.number(),
      given: v.array(v.string()),
      refused: v.optional(v.object({ by: v.string(), reason: v.string() })),
      runs: v.optional(
        v.pipe(v.number(), v.description("For a gate under a rule: the number of earlier runs.")),
      ),
    }),
  ),
});

const approvers = { approvers: v.array(v.string()), needed: v.number() };
const statements = { says: v.string(), policy: json };
const rule = v.union([
  v.object({ gates: v.string(), ...approvers }),
  v.object({ gates: v.string(), ...statements }),
]);

/** What to say, and a hint. */
const refusals = {
  running: ["is being run by another client", "Ask again with ?wait=20s to hear what came out."],
  asking: ["waits for approval", "`quorate gates approve` gives it. Ask again with ?wait=20s&waited=true."],
  inDoubt: ["may have run, or only a part of it", "Find out what was done, then POST to its /resolve."],
  argumentsDiffer: [
    "stands for other arguments",
    "One name is one action: take another name, or the same arguments.",
  ],
  approversDiffer: ["needs approval by others", "Give the same approvers, or none."],
  forgotten: ["was forgotten while you waited for its approval", "Find out why before you ask again."],
  uncertified: ["waits for statements", "`found` says whose. Ask again with ?wait=20s."],
  refused: ["was refused by an approver", "`found` has the reason. Don't ask again with the same arguments."],
} as const;

/** The error for an action that must not run now. It names the cluster, so that a client's wait does not go on in a restored one. */
function refusalOf(
  name: string,
  answer: Exclude<EnterAnswer, { readonly kind: "yours" | "alreadyRan" | "showArguments" }>,
  cluster: string,
): HttpError {
  const { kind, ...found } = answer;
  const [says, hint] = refusals[kind];
  return new HttpError("CONFLICT", `The gate ${name} ${says}.`, hint, { kind, ...found, cluster });
}

/** Sends a command of the gate's holder. `isDone` is false if the claim does not allow it. */
async function asHolder(
  request: Request<"{name}", { readonly claim: typeof claim }, v.GenericSchema | undefined>,
  command: "renew" | "finish" | "doubt",
  details: Readonly<Record<string, Json>>,
): Promise<{ readonly name: string; readonly isDone: boolean }> {
  const table = request.group().gates;
  const name = table.named(request.path.name);
  const argument = { name, claim: request.query.claim, ...details };
  const call = { ...checkedCall(request), overtakes: command === "renew" };
  const { answer } = await table.commandWithClaim<GateHoldAnswer>(command, argument, call);
  return { name, isDone: answer.kind === "done" };
}

export const gateRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/gates",
    does: "Lists all gates, or streams the requests for approval.",
    query: { ...reading, ...waiting },
    answer: v.object({ gates: v.array(gate), next }),
    run: async (request) => {
      const { gates } = request.group().log.state;
      return readWithNews(
        request,
        (from) => request.group().gates.news("", from),
        async (call) => ({ gates: await gates.list(call) }),
      );
    },
    event: v.object({
      index,
      name: v.string(),
      args: json,
      by: v.string(),
      isProven: v.boolean(),
      missing: v.array(v.string()),
    }),
    stream: ({ query: { from }, group, signal, onProgress }) =>
      eventsOf(group().log.state.gates.watch({ from, signal, onProgress })),
  }),
  route({
    method: "GET",
    path: "/v1/gates/{name}",
    does: "Returns a gate's state, with the receipt if its action has run.",
    query: { ...reading, ...waiting },
    answer: v.looseObject({ ...gate.entries, next }),
    found: { 404: v.object({ next }) },
    run: async (request) => {
      const { name } = request.path;
      const { log, gates } = request.group();
      const found = await readWithNews(
        request,
        (from) => gates.news(gateTopic(name), from),
        async (call) => ({ gate: await log.state.gates.get(name, call) }),
      );
      if (found.gate !== undefined) return { ...found.gate, next: found.next };
      throw new HttpError("NOT_FOUND", `Nobody has begun ${name}.`, "GET /v1/gates lists all.", {
        next: found.next,
      });
    },
  }),
  route({
    method: "POST",
    path: "/v1/gates/{name}/begin",
    does: "Asks to run an action. On `run`, run it now and call finish. On `alreadyRan`, use the receipt instead. Repeating with the same claim continues the same run.",
    ignoresKey: true,
    query: {
      ...claiming,
      corrects: withDefault(
        flag,
        "true",
        "Under a rule, other arguments replace those that wait for approval. Give false when you repeat a request, so that it can't undo another client's correction.",
      ),
      waited: withDefault(
        flag,
        "false",
        "Give true when you repeat a request that waited for approval. It then can't run unapproved if the gate was forgotten meanwhile.",
      ),
    },
    body: v.strictObject({
      args: v.optional(json),
      approvers: v.optional(v.array(v.string())),
      needed: v.optional(v.number()),
    }),
    answer: v.variant("kind", [
      v.object({ kind: v.literal("run"), name: v.string(), claim, token, ttlMs: v.number() }),
      v.object({ kind: v.literal("alreadyRan"), name: v.string(), receipt: json, by: v.string() }),
    ]),
    found: {
      409: v.looseObject({
        kind: v.picklist(Object.keys(refusals)),
        cluster: v.string(),
        token: v.optional(token),
      }),
    },
    run: async (request) => {
      const { query, body, group, signal } = request;
      const table = group().gates;
      const name = table.named(request.path.name);
      const own = newClaim(query.claim);
      const ttlMs = query.ttl;
      const ask = entering(
        body.args ?? null,
        { approvers: body.approvers ?? [], needed: body.needed },
        async (details) =>
          table.commandWithClaim<EnterAnswer>(
            "enter",
            { name, claim: own, ttlMs, ...details },
            checkedCall(request),
          ),
        query,
      );
      const asking = askUntil(
        table,
        gateTopic(name),
        ask,
        (told) => (told.kind === "running" ? told.remainingMs : isWaiting(told) ? Infinity : undefined),
        query.wait ?? 0,
        signal,
      );
      const answer = await releaseOnFailure(table, query.claim, { name, claim: own }, asking, "withdraw");
      if (answer.kind === "yours") return { kind: "run", name, claim: own, token: answer.token, ttlMs };
      if (answer.kind === "alreadyRan") return { ...answer, name };
      throw refusalOf(name, answer, clusterIdText(request.agent.cluster));
    },
  }),
  route({
    method: "POST",
    path: "/v1/gates/{name}/renew",
    does: "Gives a running action another ttl. Unlike begin, it never starts a new run.",
    ignoresKey: true,
    query: { claim, ttl: claiming.ttl },
    answer: v.object({ name: v.string(), ttlMs: v.number() }),
    run: async (request) => {
      const ttlMs = request.query.ttl;
      const { name, isDone } = await asHolder(request, "renew", { ttlMs });
      if (isDone) return { name, ttlMs };
      const hint = "If the action has run, call finish all the same.";
      throw new HttpError("CONFLICT", `The gate ${name} is not running under this claim.`, hint);
    },
  }),
  route({
    method: "POST",
    path: "/v1/gates/{name}/finish",
    does: "Stores the receipt of an action that has run. Without this call, the gate is in doubt once its ttl expires. A repeat replaces the receipt.",
    query: { claim },
    body: v.strictObject({ receipt: v.optional(json) }),
    answer: v.object({ name: v.string(), finished: v.literal(true) }),
    run: async (request) => {
      const { name, isDone } = await asHolder(request, "finish", { receipt: request.body.receipt ?? null });
      if (isDone) return { name, finished: true };
      const hint =
        "Check the name and the claim. If they are right, the gate was withdrawn, forgotten or begun again, and another client may have run it.";
      throw new HttpError("CONFLICT", `The gate ${name} is not held under this claim.`, hint);
    },
  }),
  route({
    method: "POST",
    path: "/v1/gates/{name}/withdraw",
    does: "Reports that the action certainly did not run under this claim, so that another client may run it. Never use the claim again: after an outage, this request may take effect late.",
    query: { claim },
    answer: v.object({ name: v.string(), withdrawn: v.boolean() }),
    run: async (request) => {
      const table = request.group().gates;
      const name = table.named(request.path.name);
      const call = { ...checkedCall(request), signal: undefined, outlivesTimeout: true } as const;
      const { answer } = await table
        .commandWithClaim<GateHoldAnswer>("withdraw", { name, claim: request.query.claim }, call)
        .catch((error: unknown) => {
          throw isTemporary(error)
            ? asUnknownOutcome(error, "It may still take effect, and does no harm twice.")
            : error;
        });
      return { name, withdrawn: answer.kind === "done" };
    },
  }),
  route({
    method: "POST",
    path: "/v1/gates/{name}/doubt",
    does: "Reports that the action has failed, and may have done a part. The gate is then in doubt at once, and not only once its ttl expires.",
    query: { claim },
    body: v.strictObject({ because: v.optional(v.string(), "it failed") }),
    answer: v.object({ name: v.string(), inDoubt: v.boolean() }),
    run: async (request) => {
      const { name, isDone } = await asHolder(request, "doubt", {
        because: storedReason(request.body.because),
      });
      return { name, inDoubt: isDone };
    },
  }),
  route({
    method: "POST",
    path: "/v1/gates/{name}/resolve",
    does: "Resolves a gate in doubt. Give the receipt as `ran` if the action ran; without `ran`, it may run again.",
    body: v.strictObject({ token, ran: v.optional(json) }),
    answer: v.object({ name: v.string(), resolved: v.boolean() }),
    run: async (request) => {
      const { path, body, group } = request;
      const { gates } = group().log.state;
      const outcome = body.ran === undefined ? "notRun" : { ran: body.ran };
      return {
        name: path.name,
        resolved: await gates.resolve(path.name, body.token, outcome, callOf(request)),
      };
    },
  }),
  route({
    method: "POST",
    path: "/v1/gates/{name}/approve",
    does: "Approves an action with exactly these arguments, under this client's name.",
    body: v.strictObject({
      args: v.optional(json),
      runs: v.optional(
        v.pipe(
          v.number(),
          v.description(
            "`approvals.runs` as you saw it, or 0. Keeps the approval from counting for a later run.",
          ),
        ),
      ),
    }),
    answer: v.object({ name: v.string(), approved: v.boolean() }),
    run: async (request) => {
      const { path, body, group } = request;
      const { gates } = group().log.state;
      return {
        name: path.name,
        approved: await gates.approve(path.name, body.args ?? null, { ...callOf(request), runs: body.runs }),
      };
    },
  }),
  route({
    method: "POST",
    path: "/v1/gates/{name}/refuse",
    does: "Refuses an action, under this client's name. Its callers get the reason.",
    body: v.strictObject({
      reason: v.string(),
      args: v.optional(v.pipe(json, v.description("Refuse only if these are its arguments."))),
    }),
    answer: v.object({ name: v.string(), refused: v.boolean() }),
    run: async (request) => {
      const { name } = request.path;
      const { gates } = request.group().log.state;
      const { reason, args } = request.body;
      return { name, refused: await gates.refuse(name, reason, { ...callOf(request), args }) };
    },
  }),
  route({
    method: "DELETE",
    path: "/v1/gates/{name}",
    does: "Deletes a gate, so that its action can run again. Has no effect while it is running or in doubt.",
    answer: v.object({ name: v.string(), forgotten: v.boolean() }),
    run: async (request) => {
      const { name } = request.path;
      return { name, forgotten: await request.group().log.state.gates.forget(name, callOf(request)) };
    },
  }),
  route({
    method: "GET",
    path: "/v1/gate-rules",
    does: "Lists who must approve which actions.",
    answer: v.object({ rules: v.array(rule) }),
    run: async (request) => ({ rules: await request.group().log.state.gates.rules(callOf(request)) }),
  }),
  route({
    method: "PUT",
    path: "/v1/gate-rules/{gates}",
    does: "Sets who must approve the gates that match a pattern like `refund:*`. Callers can't override it.",
    body: v.union(
      [v.strictObject(approvers), v.strictObject(statements)],
      "Give approvers and needed, or says and policy",
    ),
    answer: rule,
    run: async (request) => {
      const wanted = { ...request.path, ...request.body };
      await request.group().log.state.gates.setRule(wanted as GateRule, callOf(request));
      return wanted;
    },
  }),
  route({
    method: "DELETE",
    path: "/v1/gate-rules/{gates}",
    does: "Removes a rule.",
    answer: v.object({ gates: v.string(), removed: v.boolean() }),
    run: async (request) => {
      const { gates } = request.path;
      return { gates, removed: await request.group().log.state.gates.removeRule(gates, callOf(request)) };
    },
  }),
];
