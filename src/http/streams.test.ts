/** Goal: a program hears of every change, also when its connection breaks. Method: server-sent events of a running agent, read with `fetch`. */
import * as v from "valibot";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";

import { until } from "../../test/support/runtime.ts";
import { GroupHub } from "../agent/group-hub.ts";
import { agentId, logIndex } from "../core/ids.ts";
import { membersOf } from "../core/members.ts";
import { clientIds } from "../state/access.ts";
import { Callers } from "./callers.ts";
import { routes } from "./routes.ts";
import { type AgentByHttp, agentByHttp } from "./test-agent-by-http.ts";

let agent: AgentByHttp;
beforeAll(async () => {
  agent = await agentByHttp();
});
afterAll(async () => agent.close());

interface Received {
  readonly id: string;
  readonly data: unknown;
}

const withId = /id: (.*)\ndata: (.*)\n\n/g;

/** The first events, as many as are asked for. `after`: the id of the last one that the client has. */
async function events(path: string, count: number, after?: string): Promise<readonly Received[]> {
  const headers = { accept: "text/event-stream", ...(after !== undefined && { "last-event-id": after }) };
  const left = new AbortController();
  const { body } = await fetch(agent.url + path, { headers, signal: left.signal });
  let text = "";
  for await (const piece of body!.pipeThrough(new TextDecoderStream())) {
    text += piece;
    const found = [...text.matchAll(withId)];
    if (found.length < count) continue;
    const received = found.map(([, id = "", data = ""]) => ({ id, data: JSON.parse(data) as unknown }));
    // Events must be as `/v1/openapi.json` describes them.
    const { event } = routes.find((route) => route.event && path.startsWith(route.path.replace(/{.*/, "")))!;
    for (const { data } of received) expect(v.parse(event!, data)).toEqual(data);
    return received;
  }
  throw new Error(`The stream has ended after ${text}`);
}

test("decided values come in their order, from the first one on", async () => {
  const waiting = events("/v1/decisions", 2);
  for (const value of ["one", "two"]) await agent.ask("POST", "/v1/decisions", value);
  const [one, two] = await waiting;
  expect([one, two]).toMatchObject([{ data: { value: "one" } }, { data: { value: "two" } }]);
  expect(await events("/v1/decisions", 1, one!.id)).toEqual([two]);
});

test("a watcher of shared values that comes from another agent, or an earlier run, is told to drop what it knows", async () => {
  const headers = { accept: "text/event-stream", "last-event-id": "7@earlier" };
  const { body } = await fetch(`${agent.url}/v1/shared/ended`, { headers });
  const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
  // With its old id, it could go back to the first agent, and would never get the dropped values again.
  expect((await reader.read()).value).toMatch(/^event: reset\nid: 0@.+\ndata: {}\n\n$/);
  await reader.cancel();
  expect(await agent.ask("GET", "/v1/shared/ended?from=7@earlier&wait=1m")).toMatchObject({ status: 404 });
});

test("a stream of shared values resumes after Last-Event-ID", async () => {
  await agent.ask("PUT", "/v1/shared/load", 1);
  const [first] = await events("/v1/shared/load", 1);
  expect(first).toMatchObject({ data: { key: "load", value: 1 } });
  await agent.ask("DELETE", "/v1/shared/load");
  expect(await events("/v1/shared", 1, first!.id)).toMatchObject([{ data: { key: "load" } }]);
});

test("a stream of a shared value takes a version in `after`, and refuses anything else", async () => {
  const { version } = await agent.ask("PUT", "/v1/shared/mine", 1);
  const path = "/v1/shared/mine?after=";
  expect(await events(path + encodeURIComponent(String(version)), 1)).toMatchObject([{ data: { value: 1 } }]);
  await expect(events(`${path}nonsense`, 1)).rejects.toThrow("event: problem");
});

test("a long poll survives the eviction of other clients' handles", async () => {
  const { version } = await agent.ask("PUT", "/v1/map/awaited", 1);
  using group = vi.spyOn(Callers.prototype, "group");
  const waiting = agent.ask("GET", `/v1/map/awaited?as=patient&from=${Number(version) + 1}`);
  await until(() => group.mock.calls.some(([, , name]) => name === "patient"), "the poll waits");
  const callers = group.mock.contexts[0] as Callers;
  for (let number = 0; number <= 1001; number++) callers.group("main", clientIds.local, `other-${number}`);
  await agent.ask("PUT", "/v1/map/awaited", 2);
  expect(await waiting).toMatchObject({ value: 2 });
});

test("a stream reports a motion that opens", async () => {
  const { next } = await agent.ask("GET", "/v1/motions");
  await agent.ask("PUT", "/v1/motions/m", { question: "Go?", choices: ["yes", "no"], voters: ["ann"] });
  expect(await events(`/v1/motions?from=${String(next)}`, 1)).toMatchObject([{ data: { name: "m" } }]);
});

test("a stream reports who acquires a lease", async () => {
  const waiting = events("/v1/leases/deploy?from=1", 1);
  await agent.ask("PUT", "/v1/leases/deploy?as=ann");
  expect(await waiting).toMatchObject([{ data: { kind: "held", holder: "ann" } }]);
});

test.each([
  ["/v1/map", "/v1/map/missed", 1, { key: "missed" }],
  ["/v1/map/missed", "/v1/map/missed", 2, { value: 2 }],
  ["/v1/leases/missed", "/v1/leases/missed", {}, { kind: "held" }],
  ["/v1/areas", "/v1/areas", { areas: ["missed"] }, { areas: ["missed"] }],
  [
    "/v1/motions",
    "/v1/motions/missed",
    { question: "Go?", choices: ["yes", "no"], voters: ["ann"] },
    { name: "missed" },
  ],
])(
  "a client of %s that reconnects before its first event misses nothing",
  async (path, written, value, data) => {
    const headers = { accept: "text/event-stream" };
    const { body } = await fetch(agent.url + path, { headers, signal: AbortSignal.timeout(3000) });
    const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
    const [, id] = /^id: (\d+-\w{8})\n\n$/.exec((await reader.read()).value ?? "") ?? [];
    await reader.cancel();
    await agent.ask("PUT", written, value);
    expect(await events(path, 1, id)).toMatchObject([{ data }]);
  },
);

test.concurrent.for(["/v1/map/quiet", "/v1/map/nois", "/v1/leases/quiet", "/v1/gates", "/v1/decisions"])(
  "the id of %s passes a write that it does not show",
  async (path) => {
    const { body } = await fetch(agent.url + path, { headers: { accept: "text/event-stream" } });
    // Lock it at once: Node cancels an unread body when it collects the response.
    const pieces = body!.pipeThrough(new TextDecoderStream());
    await agent.ask("PUT", "/v1/map/noise", 1);
    const { version } = await agent.ask("PUT", "/v1/map/noise", 2);
    let id = 0;
    for await (const piece of pieces) {
      id = Number(/id: (\d+)-\w{8}\n\n$/.exec(piece)?.[1]);
      if (id > Number(version)) break;
    }
    expect(id).toBeGreaterThan(Number(version));
  },
);

test("a stream of a bad name is refused before it begins", async () => {
  const accept = { accept: "text/event-stream" };
  expect(await agent.ask("GET", "/v1/leases/%00", undefined, accept)).toMatchObject({ status: 400 });
});

test("requests for approval that wait already have the id 0, so a client that reconnects gets all of them again", async () => {
  const ask = async (name: string): Promise<unknown> =>
    agent.ask("POST", `/v1/gates/${name}/begin`, { args: 1, approvers: ["ann"] });
  for (const name of ["one", "two"]) await ask(name);
  const zero = `0-${agent.runtime.cluster.toHex().slice(-8)}`;
  for (const after of [undefined, "0", zero])
    expect(await events("/v1/gates", 2, after)).toMatchObject([
      { id: zero, data: { name: "one", index: 0 } },
      { id: zero, data: { name: "two", index: 0 } },
    ]);
});

test("a client that reconnects with an id beyond the log is refused, rather than missing writes", async () => {
  const headers = { accept: "text/event-stream", "last-event-id": "1000000" };
  expect(await agent.ask("GET", "/v1/map", undefined, headers)).toMatchObject({
    status: 400,
    code: "BAD_OPTION",
  });
  const byQuery = await agent.ask("GET", "/v1/map?from=1000000", undefined, { accept: headers.accept });
  expect(byQuery).toMatchObject({ status: 400, code: "BAD_OPTION" });
});

test("the id of another cluster is refused, even if this log has reached its index", async () => {
  await agent.ask("PUT", "/v1/map/early", 1);
  const [first] = await events("/v1/map?from=1", 1);
  const other = await agentByHttp();
  onTestFinished(async () => other.close());
  for (let version = 0; version < Number.parseInt(first!.id, 10);)
    version = Number((await other.ask("PUT", "/v1/map/skipped", 1))["version"]);
  const headers = { accept: "text/event-stream", "last-event-id": first!.id };
  expect((await fetch(`${other.url}/v1/map`, { headers })).status).toBe(410);
  expect(await agent.ask("GET", `/v1/map?from=${first!.id}&wait=0s`)).toMatchObject({ status: 200 });
});

test("a stream resumes after its timeout if the group can't tell where its log ends", async () => {
  const silent = vi.spyOn(GroupHub.prototype, "catchUp").mockReturnValue(() => {});
  onTestFinished(() => silent.mockRestore());
  const headers = { accept: "text/event-stream", "last-event-id": "1000000" };
  const { status, body } = await fetch(`${agent.url}/v1/map?timeout=50ms`, { headers });
  await body!.cancel();
  expect(status).toBe(200);
});

test("an id beyond the log ends the stream once the group has a leader", async () => {
  const leaderless = vi
    .spyOn(GroupHub.prototype, "catchUp")
    .mockImplementationOnce((done) => done(false) ?? (() => {}));
  onTestFinished(() => leaderless.mockRestore());
  const headers = { accept: "text/event-stream", "last-event-id": "1000000" };
  const response = await fetch(`${agent.url}/v1/map`, { headers, signal: AbortSignal.timeout(3000) });
  expect(await response.text()).toMatch(/^event: problem\ndata: .*"BAD_OPTION"/);
});

test("an agent that is not a member is not ready, ends its streams at the next heartbeat, and takes no new ones", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const accept = { accept: "text/event-stream" };
  const stream = await fetch(`${agent.url}/v1/map`, { headers: accept });
  const members = vi.spyOn(GroupHub.prototype, "members", "get").mockReturnValue(membersOf([agentId("b")]));
  onTestFinished(() => members.mockRestore());
  vi.advanceTimersByTime(15_000);
  expect(await stream.text()).toMatch(/^id: \d+-\w{8}\n\nevent: problem\ndata: .*"NOT_READY"/);
  for (const path of ["/readyz", "/v1/map"])
    expect(await agent.ask("GET", path, undefined, accept)).toMatchObject({ status: 503, code: "NOT_READY" });
});

test("a client that reconnects among the values of one entry misses none of them", async () => {
  const { log, hub } = new Callers(agent.runtime).group("main", clientIds.local, "ann");
  const from = String(hub.appliedIndex + 1);
  await log.appendEntries(["a", "b"]);
  await log.appendEntries(["c"]);
  const [a, b, c] = await events("/v1/decisions", 3, from);
  expect((await events("/v1/decisions", 1, a!.id))[0]).toEqual(a);
  expect(await events("/v1/decisions", 1, b!.id)).toEqual([c]);
});

test("a long poll of the queues ends with a new task, although no worker waits", async () => {
  const { next } = await agent.ask("GET", "/v1/queues");
  const waiting = agent.ask("GET", `/v1/queues?from=${String(next)}&wait=1h`);
  await agent.ask("PUT", "/v1/map/other", 1);
  await agent.ask("POST", "/v1/queues/mail/tasks", { value: 1 });
  expect(await waiting).toMatchObject({ queues: [{ name: "mail", ready: 1 }] });
});

test("a member whose state differs from the leader's is not ready", async () => {
  const own = await agentByHttp();
  onTestFinished(async () => own.close());
  const hub = own.runtime.hub("main")!;
  vi.spyOn(hub, "status").mockReturnValue({ ...hub.status()!, role: "follower", divergedAt: 1 });
  hub.diverged(logIndex(1));
  for (const path of ["/v1/map", "/v1/log", "/readyz"])
    expect(await own.ask("GET", path)).toMatchObject({ status: 503, code: "DIVERGED" });
});

test.each(["/v1/log", "/v1/decisions"])("a removed agent does not say that %s has no news", async (path) => {
  const members = vi.spyOn(GroupHub.prototype, "members", "get").mockReturnValue(membersOf([agentId("b")]));
  onTestFinished(() => members.mockRestore());
  const { status, next } = await agent.ask("GET", path);
  expect(status).toBe(200);
  const from = Number(next) + 1000;
  expect(await agent.ask("GET", `${path}?from=${from}&wait=1ms`)).toMatchObject({ code: "NOT_READY" });
});
