/**
 * Goal: `/v1/openapi.json` is accurate. Method: call every route, and check that each response has exactly the fields that its
 * schema describes, and that the group remembers the Idempotency-Key of exactly the routes that promise it.
 */
import { randomUUID } from "node:crypto";
import * as v from "valibot";
import { afterAll, beforeAll, expect, test } from "vitest";

import type { Json } from "../core/json.ts";
import { routes } from "./routes.ts";
import { type AgentByHttp, agentByHttp } from "./test-agent-by-http.ts";
import { sign } from "../attestation/dsse.ts";
import { statementContent } from "../attestation/verdict.ts";
import { newSigner } from "../platform/cryptography.ts";

let agent: AgentByHttp;
const called = new Set<string>();
beforeAll(async () => {
  agent = await agentByHttp();
});
afterAll(async () => agent.close());

/** What the tests below read of the answers. */
interface Answer {
  readonly id: number | string;
  readonly token: number;
  readonly next: number | string;
  readonly version: number | string;
  readonly entries: readonly unknown[];
  readonly motions: readonly unknown[];
  readonly task: { readonly id: number; readonly token: number };
}

/** `named`: like "PUT /v1/leases/{name}?claim=one", with the names in the path filled in by `names`. */
async function call(named: string, names: readonly unknown[] = [], body?: Json): Promise<Answer> {
  const [method = "", target = ""] = named.split(" ");
  const [template = ""] = target.split("?");
  const route = routes.find((one) => one.method === method && one.path === template);
  if (route === undefined) throw new Error(`There is no route ${named}.`);
  called.add(`${method} ${template}`);
  const left = [...names];
  const key = { "idempotency-key": randomUUID() };
  const { status, ...answer } = await agent.ask(
    method,
    target.replaceAll(/{\w+}/g, () => encodeURIComponent(String(left.shift()))),
    body,
    key,
  );
  expect({ named, status, answer }).toMatchObject({ status: 200 });
  expect(v.parse(route.answer, answer)).toEqual(answer);
  if (method === "GET") return answer as unknown as Answer;
  // The group refuses another command under a key that it remembers.
  const other = await agent.ask(
    "PUT",
    `/v1/map/other${target.includes("group=signed") ? "?group=signed" : ""}`,
    1,
    key,
  );
  expect({ named, ignoresKey: other.status === 200 }).toEqual({
    named,
    ignoresKey: route.ignoresKey === true,
  });
  return answer as unknown as Answer;
}

test("map and decisions", async () => {
  await call("PUT /v1/map/{key}", ["a/b"], { x: 1 });
  await call("POST /v1/map", [], { put: { c: 1 }, delete: ["d"] });
  await call("GET /v1/map");
  await call("GET /v1/map/{key}", ["a/b"]);
  await call("DELETE /v1/map/{key}", ["a/b"]);
  const { next } = await call("GET /v1/decisions");
  const waiting = call(`GET /v1/decisions?from=${next}&wait=10s`);
  const { id } = await call("POST /v1/decisions", [], ["buy", 7]);
  expect(await waiting).toMatchObject({ entries: [{ value: ["buy", 7], proposer: "http" }] });
  expect(await call("GET /v1/decisions/{id}", [id])).toMatchObject({ value: ["buy", 7] });
  expect((await call("GET /v1/decisions")).entries).toHaveLength(1);
  const signed = await call("POST /v1/decisions?group=signed", [], 1);
  await call(`GET /v1/certificates?group=signed&id=${signed.id}`);
});

test("leases and gates", async () => {
  const { token } = await call("PUT /v1/leases/{name}?claim=one", ["deploy"]);
  await call(`PUT /v1/leases/{name}?claim=one&token=${token}`, ["deploy"]);
  await call("GET /v1/leases");
  await call("GET /v1/leases/{name}", ["deploy"]);
  expect(await call("POST /v1/leases/{name}/evict", ["deploy"], { token })).toMatchObject({ evicted: true });
  await call("DELETE /v1/leases/{name}?claim=one", ["deploy"]);

  const args = { args: 5 };
  await call("PUT /v1/gate-rules/{gates}", ["pay*"], { approvers: ["ann"], needed: 1 });
  expect(await call("GET /v1/gate-rules")).toHaveProperty("rules.0.gates", "pay*");
  for (const name of ["pay", "pay more"]) await agent.ask("POST", `/v1/gates/${name}/begin?claim=one`, args);
  expect(await call("GET /v1/overview")).toHaveProperty("approvals.total", 2);
  await call("POST /v1/gates/{name}/refuse?as=ann", ["pay more"], { reason: "no" });
  const refused = { status: 409, found: { kind: "refused", by: "ann", reason: "no" } };
  expect(await agent.ask("POST", "/v1/gates/pay more/begin", args)).toMatchObject(refused);
  await call("POST /v1/gates/{name}/approve?as=ann", ["pay"], { args: 5, runs: 0 });
  await call("POST /v1/gates/{name}/begin?claim=one", ["pay"], args);
  await call("GET /v1/gates");
  await call("POST /v1/gates/{name}/renew?claim=one", ["pay"]);
  await call("POST /v1/gates/{name}/finish?claim=one", ["pay"], { receipt: 1 });
  expect(await call("POST /v1/gates/{name}/withdraw?claim=one", ["pay"])).toMatchObject({ withdrawn: false });
  expect(await call("POST /v1/gates/{name}/doubt?claim=one", ["pay"], {})).toMatchObject({ inDoubt: false });
  await call("GET /v1/gates/{name}", ["pay"]);
  await call("GET /v1/gates/{name}/receipt", ["pay"]);
  await call("GET /v1/gates/{name}/receipt?local", ["pay"]);
  await call("POST /v1/gates/{name}/resolve", ["pay"], { token: 1 });
  expect(await call("DELETE /v1/gates/{name}", ["pay"])).toMatchObject({ forgotten: true });
  await call("DELETE /v1/gate-rules/{gates}", ["pay*"]);
});

test("queues", async () => {
  const take = async () => (await call("POST /v1/queues/{name}/take", ["mail"])).task;
  for (const value of [1, 2]) await call("POST /v1/queues/{name}/tasks", ["mail"], { value, attemptsMax: 1 });
  const first = await take();
  const held = { id: first.id, token: first.token };
  await call("GET /v1/queues/{name}/tasks/{id}", ["mail", first.id]);
  expect(await call("POST /v1/queues/{name}/renew", ["mail"], held)).toMatchObject({ ttlMs: 30_000 });
  await call("POST /v1/queues/{name}/done", ["mail"], held);
  const second = await take();
  await call("POST /v1/queues/{name}/back", ["mail"], {
    id: second.id,
    token: second.token,
    reason: "x".repeat(1000),
  });
  expect(await call("GET /v1/queues/{name}/dead", ["mail"])).toMatchObject({
    tasks: [{ value: 2, reason: "x".repeat(300) }],
  });
  const { id } = await call("POST /v1/queues/{name}/retry", ["mail"], { id: second.id });
  const third = await take();
  await call("POST /v1/queues/{name}/back", ["mail"], { id, token: third.token });
  expect(await call("POST /v1/queues/{name}/remove", ["mail"], { id })).toMatchObject({ removed: true });
  await call("GET /v1/queues");
});

test("motions", async () => {
  const motion = { question: "Merge?", choices: ["yes", "no"], voters: ["ann", "bob"], sealed: false };
  await call("PUT /v1/motions/{name}", ["merge"], motion);
  await call("POST /v1/motions/{name}/cast?as=ann", ["merge"], { ballot: { choice: "yes" }, reason: "fine" });
  expect((await call("GET /v1/motions?mine&as=bob")).motions).toHaveLength(1);
  expect(await call("GET /v1/motions/{name}/outcome", ["merge"])).toMatchObject({ outcome: null });
  const waiting = call("GET /v1/motions/{name}/outcome?wait=10s", ["merge"]);
  await call("POST /v1/motions/{name}/cast?as=bob", ["merge"], { ballot: { choice: "yes" } });
  expect(await waiting).toMatchObject({ outcome: { kind: "chosen", choice: "yes" } });
  expect(await call("GET /v1/motions/{name}", ["merge"])).toMatchObject({ missing: [] });
  await call("POST /v1/motions/{name}/close", ["merge"]);
  expect(await call("DELETE /v1/motions/{name}", ["merge"])).toMatchObject({ forgotten: true });
  const number = { question: "How long?", number: { min: 0, max: 9, step: 1 }, voters: { ann: 2 } };
  await call("PUT /v1/motions/{name}", ["days"], number);
  await call("POST /v1/motions/{name}/cast?as=ann", ["days"], { ballot: { number: 5 } });
  expect(await call("GET /v1/motions/{name}", ["days"])).toMatchObject({ outcome: { kind: "measured" } });
});

test("shared values", async () => {
  const { version } = await call("PUT /v1/shared/{key}?seenBy=all&ttl=1h", ["gpu/0"], 0.7);
  await call(`GET /v1/shared/{key}?after=${version}`, ["gpu/0"]);
  const { next, entries } = await call("GET /v1/shared?prefix=gpu");
  expect(entries).toEqual([{ key: "gpu/0", value: 0.7 }]);
  const waiting = call(`GET /v1/shared?from=${next}&wait=1h`);
  await call("DELETE /v1/shared/{key}", ["gpu/0"]);
  expect(await waiting).toMatchObject({ entries: [] });
});

test.each([
  ["counters", { kind: "add", amount: 2 }, 4],
  ["highest", { kind: "raise", to: 7 }, 7],
  ["sets", { kind: "insert", value: "a" }, ["a"]],
  ["versions", { kind: "replace", value: "b" }, ["b"]],
])("shared %s", async (kind, change, value) => {
  for (let count = 0; count < 2; count++) await call(`POST /v1/shared/{key}?state=${kind}`, ["x"], change);
  expect(await call(`GET /v1/shared/{key}?state=${kind}&kind=${kind}`, ["x"])).toMatchObject({ value });
});

test("members", async () => {
  expect(await call("GET /v1/members")).toEqual({ members: [{ id: "a", role: "voter" }], leader: "a" });
  await call("POST /v1/members", [], { members: { a: "voter" } });
  await call("POST /v1/transfer?to=a");
});

test("areas", async () => {
  const wanted = { areas: ["src/auth/"], intent: "rename login" };
  await call("PUT /v1/areas?as=ann&claim=one", [], wanted);
  expect(await agent.ask("PUT", "/v1/areas?as=bob", { areas: ["src"] })).toMatchObject({
    status: 409,
    detail: "ann has src/auth (rename login).",
  });
  const waiting = call("PUT /v1/areas?as=bob&wait=10s", [], { areas: ["src"] });
  expect(await call("GET /v1/areas?area=src/auth/login.ts")).toHaveProperty("holders.0.holder", "ann");
  await call("PUT /v1/areas", [], { areas: ["docs"] });
  expect(await agent.ask("PUT", "/v1/areas", { areas: ["docs"] })).toMatchObject({ status: 409 });
  await call("DELETE /v1/areas?claim=one");
  expect(await call("POST /v1/areas/evict", [], { token: (await waiting).token })).toEqual({ evicted: true });
});

test("statements and records", async () => {
  const about = { subject: { name: "app", sha256: "ab".repeat(32) }, says: "clean" };
  const signed = sign(
    statementContent({ ...about, verdict: "affirm", evidence: [] }, "http", 1),
    newSigner(),
  );
  const { id } = await call("POST /v1/statements", [], signed);
  await call("POST /v1/statements/certify", [], { ...about, policy: "1 of http" });
  expect(await call("POST /v1/statements/revoke", [], { id, reason: "no" })).toEqual({ revoked: true });
  const missing = { status: 409, found: { from: ["http"] } };
  expect(await agent.ask("POST", "/v1/statements/certify", { ...about, policy: "http" })).toMatchObject(
    missing,
  );
  await call("PUT /v1/motions/{name}", ["signed"], {
    question: "?",
    choices: ["a", "b"],
    voters: ["http"],
    signed: true,
  });
  await call("POST /v1/motions/{name}/cast", ["signed"], { ballot: { choice: "a" } });
  await call("GET /v1/motions/{name}/record", ["signed"]);
  await call("GET /v1/motions/{name}/record?local", ["signed"]);
});

test("hooks are not answered on a port", async () => {
  called.add("POST /v1/hooks/{kind}");
  const event = { hook_event_name: "SessionStart", session_id: "1", cwd: "/" };
  expect(await agent.ask("POST", "/v1/hooks/claude", event)).toMatchObject({ status: 403 });
});

test("roles and the log", async () => {
  await call("POST /v1/access/{name}/token", ["ci"], { role: "write", prefixes: ["ci/"] });
  expect(await call("PUT /v1/access/{name}", ["ci"], { role: "read" })).toMatchObject({
    before: { role: "write" },
  });
  called.add("POST /v1/login");
  expect(await agent.ask("POST", "/v1/login", { name: "ci", code: "guessed" })).toMatchObject({
    status: 401,
  });
  expect(await call("POST /v1/logout", [], { token: `quorate_${"0".repeat(64)}` })).toEqual({
    signedOut: false,
  });
  await call("DELETE /v1/access/{name}", ["ci"]);
  expect(await call("GET /v1/access")).toEqual({ grants: [{ name: "ci", role: "none" }] });
});

test("all other JSON routes, which need only their path", async () => {
  for (const { method, path, type } of routes)
    if (type === undefined && !called.has(`${method} ${path}`)) await call(`${method} ${path}`);
});
