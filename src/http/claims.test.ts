/** Goal: no client is told that it holds what it has lost. Method: a running agent, and an operator who evicts its holders. */
import { request } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { spyOnSleep } from "../../test/support/spy-on-sleep.ts";

import { until } from "../../test/support/runtime.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import { unansweredError } from "../faces/call.ts";
import type { CheckedCall } from "../faces/options.ts";
import { TableClient } from "../faces/table-client.ts";
import { keep } from "./claims.ts";
import { type AgentByHttp, agentByHttp } from "./test-agent-by-http.ts";

async function runningAgent(): Promise<AgentByHttp> {
  const agent = await agentByHttp();
  onTestFinished(async () => agent.close());
  return agent;
}

/** Runs `act` once, when the group has applied this command and the route does not know that yet. */
function afterCommand(command: string, act: () => Promise<void>): void {
  const spy = vi.spyOn(TableClient.prototype, "commandWithClaim");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: TableClient, name, argument, call) {
    const answered = await this.command(name, argument, call);
    if (name !== command) return answered;
    spy.mockRestore();
    await act();
    return answered;
  });
}

/** The first events of a stream that holds something: `held`, or the code of a problem. */
async function heard(url: string, body: unknown, count: number): Promise<readonly string[]> {
  const headers = { accept: "text/event-stream", "content-type": "application/json" };
  const response = await fetch(url, { method: "PUT", headers, body: JSON.stringify(body) });
  let text = "";
  for await (const piece of response.body!.pipeThrough(new TextDecoderStream()))
    if ((text += piece).split("\n\n").length > count) break;
  const events = text.split("\n\n").slice(0, -1);
  return events.map((event) => /"code":"(\w+)"/.exec(event)?.[1] ?? "held");
}

/** The next stream's pause before its first renewal lasts until the test calls the result. */
function holdRenewal(): () => void {
  const { promise: due, resolve: renew } = Promise.withResolvers<void>();
  spyOnSleep().mockReturnValueOnce(due);
  return renew;
}

const holdable = [
  ["/v1/leases/deploy", {}],
  ["/v1/areas", { areas: ["src"] }],
] as const;

test.each(holdable)("a stream renews %s", async (path, body) => {
  const agent = await runningAgent();
  const sleep = spyOnSleep().mockResolvedValueOnce(undefined);
  expect(await heard(`${agent.url}${path}?ttl=10m`, body, 2)).toEqual(["held", "held"]);
  expect(sleep.mock.calls[0]![0], "after a third of the TTL").toBe(200_000);
});

test.each(holdable)("a stream of %s ends if its claim holds a later grant", async (path, body) => {
  const agent = await runningAgent();
  const own = `${path}?claim=one&ttl=10m`;
  const holders = async (): Promise<unknown> => (await agent.ask("GET", path))["holders"];
  const renew = holdRenewal();
  const events = heard(agent.url + own, body, 2);
  await expect.poll(holders, { timeout: 5000 }).toHaveLength(1);
  await agent.ask("DELETE", `${path}?claim=one`);
  await agent.ask("PUT", own, body);
  renew();
  expect(await events).toEqual(["held", "LEASE_LOST"]);
});

test("a stream of areas ends, and renews nothing, if its claim holds other areas", async () => {
  const agent = await runningAgent();
  const own = "/v1/areas?claim=one&ttl=10m";
  const renew = holdRenewal();
  const events = heard(agent.url + own, { areas: ["src"] }, 2);
  await expect
    .poll(async () => (await agent.ask("GET", "/v1/areas"))["holders"], { timeout: 5000 })
    .toHaveLength(1);
  await agent.ask("DELETE", "/v1/areas?claim=one");
  await agent.ask("PUT", own, { areas: ["docs"] });
  const commands = vi.spyOn(TableClient.prototype, "commandWithClaim");
  onTestFinished(() => commands.mockRestore());
  renew();
  expect(await events).toEqual(["held", "LEASE_LOST"]);
  expect(commands).not.toHaveBeenCalled();
});

test.each(holdable)(
  "a stream of %s reports no grant that ended while the agent stood still",
  async (path, body) => {
    const agent = await runningAgent();
    afterCommand("acquire", async () => {
      const rival = await agent.ask("PUT", `${path}?as=rival&wait=20s`, body);
      expect(rival).toMatchObject({ status: 200 });
    });
    expect(await heard(`${agent.url}${path}?ttl=300ms`, body, 1)).toEqual(["LEASE_LOST"]);
  },
);

test.each([
  [5, "held"],
  [Infinity, "LEASE_LOST"],
])("after the machine slept, a stream whose renewal takes %d ms says %s", async (answerMs, said) => {
  const held = { ttlMs: 300 };
  const renew = async (_held: unknown, { timeoutMs }: CheckedCall): Promise<object> => {
    vi.advanceTimersByTime(Math.min(answerMs, timeoutMs));
    if (answerMs <= timeoutMs) return held;
    throw notDone("TIMEOUT", "No answer in time.", "Try again.");
  };
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const events = keep(async () => held, new AbortController().signal, renew)[Symbol.asyncIterator]();
  await events.next();
  const next = events.next().then(
    () => "held",
    (error: QuorateError) => error.code,
  );
  vi.advanceTimersByTime(60_000);
  expect(await next).toBe(said);
});

test("a renewal fails if the claim gets a later grant while it is under way", async () => {
  const agent = await runningAgent();
  const path = "/v1/leases/deploy?claim=one";
  const { token } = await agent.ask("PUT", path);
  afterCommand("renew", async () => {
    await agent.ask("DELETE", path);
    await agent.ask("PUT", path);
  });
  expect(await agent.ask("PUT", `${path}&token=${String(token)}`)).toMatchObject({ code: "LEASE_LOST" });
});

test("a renewal of one of several places needs the token of its own claim", async () => {
  const agent = await runningAgent();
  const put = async (query: string): Promise<Record<string, unknown>> =>
    agent.ask("PUT", `/v1/leases/gpu?places=2&${query}`);
  const [one, two] = [await put("claim=one"), await put("claim=two")];
  expect(await put(`claim=one&token=${String(two["token"])}`)).toMatchObject({ code: "LEASE_LOST" });
  expect(await put(`claim=one&token=${String(one["token"])}`)).toEqual(one);
  // The lease's own number of places counts.
  expect(await agent.ask("PUT", `/v1/leases/gpu?claim=two&token=${String(two["token"])}`)).toEqual(two);
});

test.for([
  ["POST /v1/queues/mail/tasks", "POST /v1/queues/mail/take?", { value: 1, delayMs: 300 }],
  ["PUT /v1/leases/deploy?ttl=300ms", "PUT /v1/leases/deploy?", {}],
  ["PUT /v1/areas?ttl=300ms", "PUT /v1/areas?as=other&", { areas: ["src"] }],
  ["POST /v1/gates/pay/begin?ttl=300ms", "POST /v1/gates/pay/begin?", {}],
] as const)(
  "after %s, a request that waits asks again when that time is over",
  async ([first, then, body]) => {
    const agent = await runningAgent();
    const waits = vi.spyOn(TableClient.prototype, "waitForNews");
    onTestFinished(() => waits.mockRestore());
    const ask = async (line: string): Promise<unknown> =>
      agent.ask(...(line.split(" ") as [string, string]), line.includes("/take") ? {} : body);
    expect(await ask(first)).toMatchObject({ status: 200 });
    // The gate is in doubt by then.
    expect(await ask(`${then}wait=30s`)).toMatchObject({ status: first.includes("gates") ? 409 : 200 });
    expect(waits.mock.calls.filter(([, , { timeoutMs }]) => timeoutMs > 301)).toEqual([]);
  },
);

test("a worker whose wait is over leaves the line, so that the next task wakes another one", async () => {
  const agent = await runningAgent();
  expect(await agent.ask("POST", "/v1/queues/mail/take?wait=200ms")).toMatchObject({ task: null });
  expect(await agent.ask("POST", "/v1/queues/other/tasks", { value: 1 })).toMatchObject({ status: 200 });
  // A queue is listed for as long as it has a task or a waiter.
  expect(await agent.ask("GET", "/v1/queues")).toMatchObject({ queues: [{ name: "other" }] });
});

test("a repeated take whose task has expired does not say that the queue is empty", async () => {
  const agent = await runningAgent();
  const { id } = await agent.ask("POST", "/v1/queues/mail/tasks", { value: 1 });
  const take = async () =>
    agent.ask("POST", "/v1/queues/mail/take?ttl=1s", undefined, { "idempotency-key": "k" });
  await take();
  await expect
    .poll(async () => agent.ask("GET", `/v1/queues/mail/tasks/${id as number}`), { timeout: 5000 })
    .toMatchObject({ state: "ready" });
  expect(await take()).toMatchObject({ task: { id, attempt: 2 } });
});

test("a task whose worker has gone silent is not shown as claimed", async () => {
  const agent = await runningAgent();
  const { id } = (await agent.ask("POST", "/v1/queues/mail/tasks", { value: 1 })) as unknown as {
    id: number;
  };
  await agent.ask("POST", "/v1/queues/mail/take?ttl=300ms");
  await expect
    .poll(async () => agent.ask("GET", `/v1/queues/mail/tasks/${id}`))
    .toMatchObject({ state: "ready" });
});

test.each([
  ["/v1/gates/pay/begin", { kind: "run" }],
  ["/v1/queues/mail/take", { task: { attempt: 1 } }],
])("a client that leaves %s before the answer uses up nothing", async (path, granted) => {
  const agent = await runningAgent();
  await agent.ask("POST", "/v1/queues/mail/tasks", { value: 1, attemptsMax: 1 });
  const [commands, aborts] = [
    vi.spyOn(TableClient.prototype, "command"),
    vi.spyOn(AbortController.prototype, "abort"),
  ];
  onTestFinished(() => void vi.restoreAllMocks());
  const leaving = request(`${agent.url}${path}?ttl=10m`, {
    method: "POST",
    headers: { "content-type": "application/json" },
  });
  commands.mockImplementationOnce(async function (this: TableClient, name, argument, call) {
    const answered = await this.command(name, argument, call);
    aborts.mockClear();
    leaving.destroy();
    await until(() => aborts.mock.calls.length > 0, "the agent notices it");
    call.signal?.throwIfAborted();
    return answered;
  });
  await new Promise((resolve) => leaving.on("error", resolve).end("{}"));
  expect(await agent.ask("POST", `${path}?wait=10s`, {})).toMatchObject(granted);
});

test("a take that fails after it has claimed a task does not say that nothing was done", async () => {
  const agent = await runningAgent();
  await agent.ask("POST", "/v1/queues/mail/tasks", { value: 1 });
  const commands = vi.spyOn(TableClient.prototype, "command");
  onTestFinished(() => commands.mockRestore());
  commands.mockImplementationOnce(async function (this: TableClient, name, argument, call) {
    const answered = await this.command(name, argument, call);
    commands.mockRejectedValueOnce(notDone("NO_QUORUM", "The leader is gone.", "Try again."));
    return answered;
  });
  const take = async (): Promise<unknown> =>
    agent.ask("POST", "/v1/queues/mail/take", {}, { "idempotency-key": "one" });
  expect(await take()).toMatchObject({ code: "NO_QUORUM", outcome: "unknown" });
  expect(await take()).toMatchObject({ task: { attempt: 1 } });
});

test("what a request acquires after it has failed in an outage is given back (S25)", async () => {
  const agent = await runningAgent();
  await agent.ask("POST", "/v1/queues/mail/tasks", { value: 1, attemptsMax: 1 });
  const command = Reflect.get(TableClient.prototype, "command");
  const commands = vi.spyOn(TableClient.prototype, "command");
  onTestFinished(() => commands.mockRestore());
  for (const [method, path, body, granted] of [
    ["PUT", "/v1/leases/deploy", {}, { status: 200 }],
    ["PUT", "/v1/areas", { areas: ["src"] }, { status: 200 }],
    ["POST", "/v1/gates/pay/begin", {}, { kind: "run" }],
    ["POST", "/v1/queues/mail/take", {}, { task: { attempt: 1 } }],
  ] as const) {
    // The outage outlasts every timeout. The first command is applied all the same.
    commands.mockImplementation(async function (this: TableClient, name, argument, call) {
      if (call.outlivesTimeout || call.isInBackground) return command.call(this, name, argument, call);
      throw notDone("NO_QUORUM", "The leader is gone.", "Try again.");
    });
    commands.mockImplementationOnce(async function (this: TableClient, name, argument, call) {
      await command.call(this, name, argument, { ...call, requestId: path });
      throw new QuorateError("NO_QUORUM", "No answer.", { outcome: "unknown", hint: "", requestId: path });
    });
    const failed = await agent.ask(method, `${path}?ttl=10m`, body);
    commands.mockImplementation(command);
    expect(await agent.ask(method, `${path}?wait=3s`, body)).toMatchObject(granted);
    expect([failed["outcome"], failed["requestId"]]).toEqual(["unknown", undefined]);
  }
});

test("a task loses no attempt if the group has dropped the answer to its claim (S25)", async () => {
  const agent = await runningAgent();
  await agent.ask("POST", "/v1/queues/mail/tasks", { value: "a letter" });
  const spy = vi.spyOn(TableClient.prototype, "command");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: TableClient, ...all) {
    spy.mockRestore();
    await this.command(...all);
    throw unansweredError("SESSION_EXPIRED", "unknown");
  });
  expect(await agent.ask("POST", "/v1/queues/mail/take")).toMatchObject({ task: { attempt: 1 } });
});

test("S19: renewals overtake the other requests of their caller", async () => {
  const agent = await runningAgent();
  const lease = await agent.ask("PUT", "/v1/leases/deploy?claim=one");
  await agent.ask("POST", "/v1/gates/pay/begin?claim=one", {});
  await agent.ask("POST", "/v1/queues/mail/tasks", { value: 1 });
  const { id, token } = (await agent.ask("POST", "/v1/queues/mail/take"))["task"] as Record<string, number>;
  const commands = vi.spyOn(TableClient.prototype, "command");
  onTestFinished(() => commands.mockRestore());
  await agent.ask("PUT", `/v1/leases/deploy?claim=one&token=${String(lease["token"])}`);
  await agent.ask("POST", "/v1/gates/pay/renew?claim=one");
  await agent.ask("POST", "/v1/queues/mail/renew", { id, token });
  await agent.ask("POST", "/v1/queues/mail/done", { id, token });
  expect(commands.mock.calls.map(([name, , { overtakes }]) => [name, overtakes])).toEqual([
    ["renew", true],
    ["renew", true],
    ["extend", true],
    ["acknowledge", false],
  ]);
});
