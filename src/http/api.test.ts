/** Goal: any program can use an agent by HTTP, as safely as by the library. Method: a running agent, and `fetch`. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";

import { collectGarbage } from "../../test/support/collect-garbage.ts";
import { GroupHub } from "../agent/group-hub.ts";
import type { LoggedCommand } from "../faces/history.ts";
import { clockTickMs } from "../faces/keep-alive.ts";
import { SharedWait } from "../faces/shared-wait.ts";
import { TableClient } from "../faces/table-client.ts";
import { type AgentByHttp, agentByHttp } from "./test-agent-by-http.ts";
import { rawRequest } from "./test-raw-request.ts";

let agent: AgentByHttp;
beforeAll(async () => {
  agent = await agentByHttp();
});
afterAll(async () => agent.close());

describe("the map", () => {
  test("keeps values, and refuses a write for another version", async () => {
    const { version } = await agent.ask("PUT", "/v1/map/a/b", { x: [1, null] });
    expect(await agent.ask("GET", "/v1/map/a%2Fb")).toMatchObject({
      status: 200,
      value: { x: [1, null] },
      version,
    });
    expect(await agent.ask("PUT", "/v1/map/a/b?version=1", 2)).toMatchObject({
      status: 409,
      found: { version },
    });
    expect(await agent.ask("DELETE", `/v1/map/a/b?version=${String(version)}`)).toMatchObject({
      deleted: true,
    });
    expect(await agent.ask("GET", "/v1/map/a/b")).toMatchObject({ status: 404, code: "NOT_FOUND" });
  });

  test("takes the versions of a restored cluster, which have 16 digits", async () => {
    const put = async (version: number) => agent.ask("PUT", `/v1/map/high?version=${version}`, 1);
    expect(await put(Number.MAX_SAFE_INTEGER)).toMatchObject({ status: 409 });
    expect(await put(Number.MAX_SAFE_INTEGER + 1)).toMatchObject({ status: 400 });
  });

  test("answers a long poll with the change that it waited for", async () => {
    const { next } = await agent.ask("GET", "/v1/map");
    const waiting = agent.ask("GET", `/v1/map?from=${String(next)}&wait=1h`);
    await agent.ask("PUT", "/v1/map/news", 1);
    expect(await waiting).toMatchObject({ entries: [{ key: "news", value: 1 }] });
  });
});

test("a lease is kept under a claim, which renews and releases it", async () => {
  const first = await agent.ask("PUT", "/v1/leases/deploy?claim=one&as=ann");
  expect(first).toMatchObject({ status: 200, place: 0 });
  expect(await agent.ask("PUT", "/v1/leases/deploy?claim=two")).toMatchObject({
    status: 409,
    found: { holder: "ann" },
  });
  expect(await agent.ask("PUT", "/v1/leases/deploy?claim=one&as=ann")).toMatchObject({
    token: first["token"],
  });
  expect(await agent.ask("DELETE", "/v1/leases/deploy?claim=one")).toMatchObject({ released: true });
  const { token } = await agent.ask("PUT", "/v1/leases/deploy?claim=two");
  expect(token).toBeGreaterThan(first["token"] as number);
});

test("a renewal with a token never acquires a lease that was lost", async () => {
  const path = "/v1/leases/renewed?claim=one";
  const first = await agent.ask("PUT", path);
  const renew = async (): Promise<unknown> => agent.ask("PUT", `${path}&token=${String(first["token"])}`);
  expect(await renew()).toEqual(first);
  await agent.ask("POST", "/v1/leases/renewed/evict", { token: first["token"] });
  expect(await renew()).toMatchObject({ status: 409, code: "LEASE_LOST" });
  expect(await agent.ask("GET", "/v1/leases/renewed")).toMatchObject({ holders: [] });
  await agent.ask("PUT", `${path}&ttl=1h`);
  const { holders } = await agent.ask("GET", "/v1/leases/renewed");
  expect(await renew()).toMatchObject({ status: 409, code: "LEASE_LOST" });
  const [{ sinceMs, untilMs }] = holders as [{ sinceMs: number; untilMs: number }];
  expect(await agent.ask("GET", "/v1/leases/renewed")).toMatchObject({ holders: [{ sinceMs, untilMs }] });
});

test("one page of the log has the commands of many writes, also with wait=0s", async () => {
  const { next } = await agent.ask("GET", "/v1/map");
  const keys = ["x", "y", "z"];
  for (const key of keys) await agent.ask("PUT", `/v1/map/${key}`, 1);
  const commands = expect.arrayContaining(
    keys.map((key) => expect.objectContaining({ names: [key] }) as unknown),
  ) as unknown;
  for (const query of ["", `?from=${String(next)}&wait=0s`])
    expect(await agent.ask("GET", `/v1/log${query}`)).toMatchObject({ commands, more: false });
});

test("a client that waits under an Idempotency-Key gets the lease when it is free", async () => {
  await agent.ask("PUT", "/v1/leases/line?claim=one");
  const key = { "idempotency-key": "two" };
  const waiting = agent.ask("PUT", "/v1/leases/line?claim=two&wait=3s", undefined, key);
  const queued = async (): Promise<unknown> => (await agent.ask("GET", "/v1/leases/line"))["waiting"];
  await expect.poll(queued).toBe(1);
  await agent.ask("DELETE", "/v1/leases/line?claim=one");
  expect(await waiting).toMatchObject({ status: 200, claim: "two" });
});

test("a client that waits under an Idempotency-Key gets the outcome of a motion", async () => {
  await agent.ask("PUT", "/v1/motions/go", { question: "Go?", choices: ["yes", "no"], voters: ["ann"] });
  const outcome = async (): Promise<unknown> =>
    agent.ask("GET", "/v1/motions/go/outcome?wait=50ms", undefined, { "idempotency-key": "go" });
  expect(await outcome()).toMatchObject({ status: 200, outcome: null });
  await agent.ask("POST", "/v1/motions/go/cast?as=ann", { ballot: { choice: "yes" } });
  expect(await outcome()).toMatchObject({ outcome: { choice: "yes" } });
});

test("a client that waits for a motion does not get the outcome of another question", async () => {
  const [path, motion] = ["/v1/motions/twice", { choices: ["yes", "no"], voters: ["ann"] }];
  await agent.ask("PUT", path, { ...motion, question: "Go?" });
  using looks = vi.spyOn(TableClient.prototype, "commandToRead");
  looks.mockImplementationOnce(async function (this: TableClient, ...given) {
    const first = await this.commandToRead(...given);
    await agent.ask("POST", `${path}/close`);
    await agent.ask("DELETE", path);
    await agent.ask("PUT", path, { ...motion, question: "Stay?" });
    await agent.ask("POST", `${path}/cast?as=ann`, { ballot: { choice: "yes" } });
    return first;
  });
  expect(await agent.ask("GET", `${path}/outcome?wait=1min`)).toMatchObject({ status: 404 });
});

test("a client that waits for a motion looks again at its deadline", async () => {
  using waits = vi.spyOn(SharedWait.prototype, "add");
  const motion = { question: "Go?", choices: ["yes", "no"], voters: ["ann"], closesInMs: 100 };
  await agent.ask("PUT", "/v1/motions/soon", motion);
  const answer = await agent.ask("GET", "/v1/motions/soon/outcome?wait=10s");
  expect(answer).toMatchObject({ outcome: { kind: "undecided" } });
  expect(waits.mock.calls.filter((call) => call[2] >= clockTickMs)).toEqual([]);
});

test.each(["if-match", "if-none-match"])(
  "a write with %s is refused, not done without its condition",
  async (name) => {
    expect(await agent.ask("PUT", "/v1/map/conditional", 1, { [name]: "*" })).toMatchObject({ status: 400 });
    expect(await agent.ask("GET", "/v1/map/conditional", undefined, { [name]: "*" })).toMatchObject({
      status: 404,
    });
  },
);

test("an action runs once, and its receipt is kept", async () => {
  const begin = "/v1/gates/refund:1/begin?claim=";
  expect(await agent.ask("POST", `${begin}one`, { args: 5 })).toMatchObject({ kind: "run" });
  expect(await agent.ask("POST", `${begin}two`, { args: 5 })).toMatchObject({
    status: 409,
    found: { kind: "running" },
  });
  await agent.ask("POST", "/v1/gates/refund:1/finish?claim=one", { receipt: "done" });
  expect(await agent.ask("POST", `${begin}two`, { args: 5 })).toMatchObject({
    kind: "alreadyRan",
    receipt: "done",
  });
});

test("a request that names another cluster has no effect", async () => {
  const { cluster } = await agent.ask("GET", "/v1/status");
  const begin = "/v1/gates/pinned/begin?cluster=";
  const refused = { status: 410, code: "COMPACTED", outcome: "notDone" };
  expect(await agent.ask("POST", `${begin}${"0".repeat(32)}`, {})).toMatchObject(refused);
  expect(await agent.ask("POST", `${begin}${String(cluster)}`, {})).toMatchObject({ kind: "run" });
  expect(await agent.ask("POST", `${begin}${String(cluster)}`, {})).toMatchObject({
    status: 409,
    found: { cluster },
  });
});

test("cross-origin requests are refused, and so are bodies that need no CORS preflight", async () => {
  expect(await agent.ask("GET", "/v1/map", undefined, { origin: "http://evil.example" })).toMatchObject({
    status: 403,
  });
  expect(await agent.ask("PUT", "/v1/map/a", 1, { "content-type": "text/plain" })).toMatchObject({
    status: 415,
  });
});

test("any character of a path may be encoded, and is decoded once", async () => {
  expect(await agent.ask("PUT", "/v%31/%6dap/a%2Fb//%2541%0A+", 1)).toMatchObject({ key: "a/b//%41\n+" });
  for (const path of ["/v1%2Fmap", "/v1/map%2Fa", "/v1/openapi-json", "/v1/map/"])
    expect(await agent.ask("GET", path)).toMatchObject({ detail: `There is no ${path}.` });
});

test("what a state machine refuses comes as a bad request, with its reason", async () => {
  expect(await agent.ask("POST", "/v1/queues/mail/done", { id: 1.5, token: 1 })).toMatchObject({
    status: 400,
    detail: expect.stringContaining("id is not a whole number") as string,
  });
});

test("a body is stored without loss, or refused", async () => {
  const put = async (body: string | Buffer): Promise<number> => {
    const headers = { "content-type": "application/json" };
    return (await fetch(`${agent.url}/v1/map/name`, { method: "PUT", headers, body })).status;
  };
  expect(await put('\uFEFF"Zoë"')).toBe(200);
  expect(await put(Buffer.from('"Zoë"', "latin1"))).toBe(400);
  expect(await put(`1.${"0".repeat(900_000)}1`)).toBe(400);
  expect(await agent.ask("GET", "/v1/map/name")).toMatchObject({ value: "Zoë" });
});

test("long polls end when their time is over, also after a garbage collection", async () => {
  const collecting = setInterval(collectGarbage, 150);
  onTestFinished(() => clearInterval(collecting));
  const poll = async (path: string): Promise<void> => {
    const from = encodeURIComponent(String((await agent.ask("GET", path))["next"]));
    expect(await agent.ask("GET", `${path}?from=${from}&wait=500ms`)).toHaveProperty("next");
  };
  await Promise.all(["/v1/map", "/v1/decisions", "/v1/shared"].map(poll));
});

describe.each([
  ["/v1/leases/left", undefined],
  ["/v1/areas", { areas: ["left"] }],
])("a client that waits for %s", (path, body) => {
  const waiters = async (): Promise<unknown> => {
    const { waiting, holders } = await agent.ask("GET", path);
    return waiting ?? (holders as unknown[]).length - 1;
  };
  async function joinAndHangUp(query: string, place: number): Promise<void> {
    const leaving = new AbortController();
    const asked = fetch(`${agent.url}${path}?${query}&wait=60s`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body ?? null),
      signal: leaving.signal,
    });
    await expect.poll(waiters, { timeout: 5000 }).toBe(place);
    leaving.abort();
    await expect(asked).rejects.toThrow("aborted");
  }

  test("without a claim leaves the line when it hangs up", async () => {
    const { claim } = await agent.ask("PUT", `${path}?as=ann`, body);
    await joinAndHangUp("as=bob", 1);
    // Otherwise it would keep its place for ten seconds.
    await expect.poll(waiters, { timeout: 5000 }).toBe(0);
    await agent.ask("DELETE", `${path}?claim=${String(claim)}`);
  });

  test("is passed over once it has hung up, or its wait has ended", async () => {
    await agent.ask("PUT", `${path}?claim=holder`, body);
    await joinAndHangUp("claim=left", 1);
    for (const query of ["", "&claim=refused"])
      expect(await agent.ask("PUT", `${path}?wait=1ms${query}`, body)).toMatchObject({ status: 409 });
    const there = agent.ask("PUT", `${path}?claim=there&wait=1m`, body);
    await expect.poll(waiters, { timeout: 5000 }).toBe(4);
    await agent.ask("DELETE", `${path}?claim=holder`);
    expect(await waiters()).toBe(0);
    expect(await there).toMatchObject({ status: 200 });
    await agent.ask("DELETE", `${path}?claim=there`);
  });
});

test("wait=0s does not wait, and a task's id is a whole number", async () => {
  expect(await agent.ask("POST", "/v1/queues/none/take?wait=0s")).toMatchObject({ status: 200, task: null });
  for (const path of ["map", "decisions", "log"])
    expect(await agent.ask("GET", `/v1/${path}?from=999999&wait=0s`)).toMatchObject({ status: 200 });
  expect(await agent.ask("GET", "/v1/motions/none/outcome?wait=0s")).toMatchObject({ status: 404 });
  expect(await agent.ask("GET", "/v1/queues/none/tasks/0x1")).toMatchObject({ status: 400, detail: /0x1/ });
});

test("a wrong method gets the allowed ones", async () => {
  const { status, headers } = await fetch(`${agent.url}/v1/map/model`, { method: "PATCH" });
  expect([status, headers.get("allow")]).toEqual([405, "GET, PUT, DELETE"]);
});

test("a method is allowed once, even if several routes match the path", async () => {
  const { headers } = await fetch(`${agent.url}/v1/gates/pay/receipt`, { method: "PATCH" });
  expect(headers.get("allow")).toBe("GET, DELETE");
});

test.each(["constructor", "prototype", "__proto__"])(
  "a transaction compares and writes the key %s",
  async (key) => {
    const put = Object.fromEntries([[key, 1]]);
    const absent = Object.fromEntries([[key, 0]]);
    expect(await agent.ask("POST", "/v1/map", { compare: absent, put })).toMatchObject({ status: 200 });
    expect(await agent.ask("GET", `/v1/map/${key}`)).toMatchObject({ value: 1 });
    expect(await agent.ask("POST", "/v1/map", { compare: absent, put })).toMatchObject({ status: 409 });
  },
);

test.each(["src/../notes", "./notes", "src\\notes"])("the name %s in a path stays as it is", async (key) => {
  const request = `GET /v1/map/${key} HTTP/1.1\r\nConnection: close\r\n\r\n`;
  await agent.ask("POST", "/v1/map", { put: { [key]: "meant" } });
  const answer = await rawRequest(Number(new URL(agent.url).port), request);
  expect(JSON.parse(answer!.body)).toMatchObject({ key, value: "meant" });
});

test("a timeout or wait above the limit is refused", async () => {
  for (const query of ["timeout=2d", "from=1&wait=90d"])
    expect(await agent.ask("GET", `/v1/map?${query}`)).toMatchObject({ status: 400 });
});

test.each([
  ["PUT /v1/leases/x?ttl=1ms", undefined, {}, "at ttl: Give at least 100ms"],
  ["PUT /v1/areas?ttl=2d", { areas: ["x"] }, {}, "at ttl: Give at most 1d"],
  ["POST /v1/gates/x/begin?ttl=2d", {}, {}, "at ttl:"],
  ["POST /v1/queues/x/take?ttl=2d", undefined, {}, "at ttl:"],
  ["POST /v1/queues/x/renew?ttl=2d", { id: 1, token: 1 }, {}, "at ttl:"],
  ["PUT /v1/shared/x?ttl=999999999999d", 1, {}, "at ttl:"],
  [`PUT /v1/map/x?as=${"n".repeat(256)}`, 1, {}, "at as:"],
  ["PUT /v1/map/x", 1, { "idempotency-key": "@x" }, 'Idempotency-Key is "@x"'],
  [
    "DELETE /v1/leases/x?claim=one",
    undefined,
    { "idempotency-key": "x".repeat(70) },
    "Idempotency-Key has 70",
  ],
])("the refusal of %s names what the client sent", async (line, body, headers, words) => {
  const [method = "", path = ""] = line.split(" ");
  const detail = expect.stringContaining(words) as string;
  expect(await agent.ask(method, path, body, headers)).toMatchObject({ status: 400, detail });
});

test("a write that takes no body refuses one, and any type but JSON", async () => {
  expect(await agent.ask("PUT", "/v1/leases/bare", { ttl: "5m" })).toMatchObject({ status: 400 });
  for (const type of ["text/plain", "application/json-x"])
    expect(await agent.ask("PUT", "/v1/leases/bare", undefined, { "content-type": type })).toMatchObject({
      status: 415,
    });
  expect(await agent.ask("PUT", "/v1/leases/bare", {})).toMatchObject({ status: 200 });
});

test("a take that waited gets the same task when it is repeated under its key", async () => {
  const take = async (key: string) =>
    agent.ask("POST", "/v1/queues/once/take?wait=10s", undefined, { "idempotency-key": key });
  const first = take("take 1");
  await expect
    .poll(async () => (await agent.ask("GET", "/v1/queues"))["queues"])
    .toContainEqual(expect.objectContaining({ name: "once", waiting: 1 }));
  for (const value of [1, 2]) await agent.ask("POST", "/v1/queues/once/tasks", { value });
  expect(await first).toMatchObject({ task: { value: 1 } });
  expect(await take("take 1")).toEqual(await first);
  const { id, token } = (await first)["task"] as { id: number; token: number };
  await agent.ask("POST", "/v1/queues/once/done", { id, token });
  // The finished task must not come again, even from an agent that lags.
  const lag = vi.spyOn(GroupHub.prototype, "appliedIndex", "get").mockReturnValue(1);
  expect(await take("take 1").finally(() => lag.mockRestore())).toMatchObject({ task: { value: 2 } });
});

test("the log tells the winner of a comparison or a lock from the loser", async () => {
  const { version } = await agent.ask("PUT", "/v1/map/contested?version=0", 1);
  await agent.ask("PUT", "/v1/map/contested?version=0", 2);
  for (const name of ["ann", "bob"]) await agent.ask("PUT", `/v1/leases/contested?as=${name}`);
  const { commands } = await agent.ask("GET", `/v1/log?from=${String(version)}`);
  const contested = (commands as LoggedCommand[]).filter(({ names }) => names[0] === "contested");
  expect(contested.map(({ applied }) => applied)).toEqual([true, false, true, false]);
});

test.each([
  ["/v1/gate-rules/a", { approvers: ["ann"] }, "approvers and needed"],
  ["/v1/motions/a", { question: "?", voters: { ann: "1" } }, "a list of names"],
  ["/v1/motions/a", { question: "?", rule: { atLeast: 2 } }, "atLeast: [2, 3]"],
])("a body for %s that has none of the allowed forms is told which they are", async (path, body, forms) => {
  expect((await agent.ask("PUT", path, body))["detail"]).toContain(forms);
});

test("a page of keys is short unless the caller asks for more", async () => {
  const keys = Array.from({ length: 1001 }, (_, at) => `page:${at}`);
  await Promise.all(
    Array.from({ length: 21 }, async (_, part) => {
      const put = Object.fromEntries(keys.slice(part * 50, part * 50 + 50).map((key) => [key, 1]));
      return agent.ask("POST", "/v1/map", { put });
    }),
  );
  const [short, whole] = await Promise.all(
    ["", "&limit=10000"].map(async (limit) => agent.ask("GET", `/v1/map?prefix=page:${limit}`)),
  );
  expect(short).toMatchObject({ entries: { length: 1000 }, more: true });
  expect(whole).toMatchObject({ entries: { length: 1001 }, more: false });
});

test("a long list is sent in parts, and arrives whole beside the other fields", async () => {
  const value = Array.from({ length: 1101 }, (_, at) => ({ at }));
  const { version } = await agent.ask("PUT", "/v1/map/long", value);
  const response = await fetch(`${agent.url}/v1/map/long`);
  expect(response.headers.get("transfer-encoding")).toBe("chunked");
  expect(await response.json()).toMatchObject({ value, version });
});
