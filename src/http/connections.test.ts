/** Goal: no client keeps others out, and an agent that closes waits for none. Method: a running agent, and bare sockets that do what libraries don't. */
import { once } from "node:events";
import { IncomingMessage, Server, ServerResponse } from "node:http";
import { connect, Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";

import { limits } from "../core/limits.ts";
import { until } from "../../test/support/runtime.ts";
import { readBody } from "./body.ts";
import { type AgentByHttp, agentByHttp } from "./test-agent-by-http.ts";

const health = "GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n";
const longPoll = "GET /v1/map?from=1000000&wait=10m HTTP/1.1\r\nhost: localhost\r\n\r\n";
const stream = longPoll.replace("from=1000000&", "").replace("\r\n", "\r\naccept: text/event-stream\r\n");

/** What a bare client has read so far. */
class Client {
  readonly socket: Socket;
  text = "";

  constructor({ url }: AgentByHttp, sent = "") {
    this.socket = connect(Number(new URL(url).port), "127.0.0.1");
    this.socket.setEncoding("utf8").on("error", () => {});
    this.socket.on("data", (piece: string) => (this.text += piece));
    this.socket.write(sent);
    onTestFinished(() => void this.socket.destroy());
  }

  async reads(part: string): Promise<void> {
    await until(() => this.text.includes(part), `a client reads ${part}`);
  }
}

async function runningAgent(): Promise<AgentByHttp> {
  const agent = await agentByHttp();
  onTestFinished(async () => agent.close());
  return agent;
}

async function expectHealth(agent: AgentByHttp): Promise<void> {
  expect(await agent.ask("GET", "/healthz", undefined, { connection: "close" })).toMatchObject({
    status: 200,
  });
}

test("the kernel probes a connection whose request waits, so that a NAT does not forget it", async () => {
  const agent = await runningAgent();
  using setKeepAlive = vi.spyOn(Socket.prototype, "setKeepAlive");
  await new Client(agent, health + longPoll).reads("200 OK");
  expect(setKeepAlive).toHaveBeenCalledWith(true, 60_000);
});

test("a request that arrives byte by byte is answered, and does not block others", async () => {
  const agent = await runningAgent();
  const client = new Client(agent);
  for (const byte of health) {
    client.socket.write(byte);
    if (client.socket.bytesWritten < 4) await expectHealth(agent);
  }
  await client.reads('"agent":"a"');
});

test("a crowd of requests is served over several turns, so that heartbeats go on", async () => {
  const agent = await runningAgent();
  const clients = Array.from({ length: 200 }, () => new Client(agent, health));
  for (const client of clients) await client.reads("200 OK");
  using end = vi.spyOn(ServerResponse.prototype, "end");
  for (const { socket } of clients) socket.write(health);
  for (let answered = 0; answered < clients.length; answered = end.mock.calls.length) {
    await nextTurn();
    expect(end.mock.calls.length - answered).toBeLessThanOrEqual(64);
  }
});

test("each request of a connection is checked for a foreign host or origin", async () => {
  const heads = [
    ["host: evil.example", "403"],
    ["host: evil.example", "403"],
    ["host: localhost", "200"],
    ["host: localhost\r\norigin: http://evil.example", "403"],
    ["host: evil.example", "403"],
    ["host: localhost", "200"],
  ];
  const requests = heads.map(([head]) => `GET /healthz HTTP/1.1\r\n${head}\r\n\r\n`);
  const client = new Client(await runningAgent(), requests.join(""));
  await expect
    .poll(() => client.text.match(/(?<=HTTP\/1.1 )\d+/g))
    .toEqual(heads.map(([, status]) => status));
});

test.each([
  ["GET /v1/map", 200],
  ["GET /v1/map/none", 404],
  ["DELETE /v1/map/none", 200],
  ["DELETE /v1/leases/none?claim=one", 200],
])("a client that half-closes after %s gets the answer", async (line, status) => {
  const client = new Client(await runningAgent());
  client.socket.end(health.replace("GET /healthz", line));
  await once(client.socket, "close");
  expect(client.text).toMatch(new RegExp(`^HTTP/1.1 ${status} .*}\\n$`, "s"));
});

test("a client that half-closes may be dead, so it waits for nothing and holds nothing", async () => {
  const agent = await runningAgent();
  await agent.ask("PUT", "/v1/leases/taken");
  const asking = (line: string, like = longPoll): string => like.replace(/^\S+ \S+/, line);
  const sent = [
    longPoll,
    stream,
    asking("PUT /v1/leases/taken?wait=10m"),
    asking("PUT /v1/leases/kept", stream),
  ];
  const clients = sent.map((request) => new Client(agent, request));
  const waiting = async (): Promise<unknown> => (await agent.ask("GET", "/v1/leases/taken"))["waiting"];
  await expect.poll(waiting, { timeout: 5000 }).toBe(1);
  await clients[3]?.reads('"token"');
  for (const { socket } of clients) socket.end();
  clients.push(...sent.map((request) => new Client(agent, request)));
  for (const { socket } of clients.slice(sent.length)) socket.end();
  await until(() => clients.every(({ socket }) => socket.closed), "all connections are closed");
  await expect.poll(waiting, { timeout: 5000 }).toBe(0);
  expect(clients.map(({ text }) => text).join()).not.toMatch(/INTERNAL|ABORTED/);
});

test("a request acquires nothing if its client left before the agent read it", async () => {
  const agent = await runningAgent();
  const client = new Client(agent, health);
  await client.reads("200 OK");
  // As for an agent that stood still, the request and the end of its connection are both there already.
  client.socket.write(health.replace("GET /healthz", "PUT /v1/leases/late?claim=one"));
  await once(client.socket.destroy(), "close");
  await agent.ask("PUT", "/v1/map/later", 1);
  expect(await agent.ask("GET", "/v1/leases/late")).toMatchObject({ holders: [] });
});

test.each([10, 200_000])(
  "a write of %i bytes with a timeout is dropped if its client has left",
  async (size) => {
    const agent = await runningAgent();
    await agent.ask("PUT", "/v1/map/earlier", 1);
    const head = `host: localhost\r\ncontent-type: application/json\r\ncontent-length: ${size}`;
    const { socket } = new Client(agent);
    socket.end(`PUT /v1/map/late?timeout=5s HTTP/1.1\r\n${head}\r\n\r\n${"1".padEnd(size)}`);
    await once(socket, "close");
    await agent.ask("PUT", "/v1/map/later", 1);
    expect(await agent.ask("GET", "/v1/map/late")).toMatchObject({ status: 404 });
  },
);

test("a stream tells a proxy not to buffer it", async () => {
  const client = new Client(await runningAgent(), stream);
  await client.reads("text/event-stream");
  expect(client.text).toContain("x-accel-buffering: no");
});

test("a proxy that sends a host name of its own is told what to send", async () => {
  const client = new Client(await runningAgent(), health.replace("localhost", "upstream"));
  await client.reads("DENIED");
  expect(client.text).toContain("client's Host");
});

test("silent connections keep nobody out", async () => {
  const agent = await runningAgent();
  const silent: Client[] = [];
  while (silent.length < limits.strangersMax + 100) {
    const client = new Client(agent);
    silent.push(client);
    // Beyond the listen backlog, the kernel would retry only after a second.
    await once(client.socket, "connect");
  }
  await until(() => silent.filter(({ socket }) => socket.closed).length >= 100, "the oldest go");
  await expectHealth(agent);
});

test("a pool may open connections up to the limit before it uses any", async () => {
  const agent = await runningAgent();
  const pool = Array.from({ length: limits.clientConnectionsMax - 1 }, () => new Client(agent));
  await Promise.all(pool.map(async ({ socket }) => once(socket, "connect")));
  // So the agent has accepted them all.
  await expectHealth(agent);
  for (const { socket } of pool) socket.write(health);
  await Promise.all(pool.map(async (client) => client.reads('"agent":"a"')));
});

test("waiters for a lease leave connections for its holder", async () => {
  const agent = await runningAgent();
  await agent.ask("PUT", "/v1/leases/taken?claim=holder");
  const wait = health.replace("GET /healthz", "PUT /v1/leases/taken?wait=10m");
  const waiting = async (): Promise<unknown> => (await agent.ask("GET", "/v1/leases/taken"))["waiting"];
  const clients: Client[] = [];
  while (clients.length < limits.httpWaitersMax) {
    clients.push(...Array.from({ length: 250 }, () => new Client(agent, wait)));
    await expect.poll(waiting, { timeout: 10_000 }).toBe(clients.length);
  }
  await new Client(agent, wait).reads("429 Too Many Requests");
  expect(await agent.ask("DELETE", "/v1/leases/taken?claim=holder")).toMatchObject({ released: true });
  // The next holder has its answer, so there is room again.
  await until(() => clients.some(({ text }) => text.includes("200 OK")), "a waiter gets the lease");
  expect(await agent.ask("PUT", "/v1/leases/free?wait=1s")).toMatchObject({ status: 200 });
});

test("at the connection limit, idle ones are closed; if all are busy, a new client gets 429", async () => {
  const agent = await runningAgent();
  const openMax = limits.clientConnectionsMax;
  const isOpen = ({ socket }: Client): boolean => !socket.closed;
  // We wait for each answer: a request that is still under way would take the place of a later client.
  const answered = async (count: number, request: string): Promise<Client[]> => {
    const clients: Client[] = [];
    while (clients.length < count) {
      const length = Math.min(100, count - clients.length);
      const next = Array.from({ length }, () => new Client(agent, request));
      for (const client of next) await client.reads("200 OK");
      clients.push(...next);
    }
    return clients;
  };
  const idle = await answered(openMax + 100, health);
  await until(() => idle.filter(isOpen).length < openMax, "idle connections are closed");
  // The first answer shows that the agent has the long poll, too.
  const busy = await answered(openMax, health + longPoll);
  // `fetch` may reuse a connection that the agent is just closing.
  const healthStatus = async (): Promise<number> =>
    agent.ask("GET", "/healthz").then(
      ({ status }) => status,
      () => 0,
    );
  await until(async () => (await healthStatus()) === 429, "all are in use");
  expect(busy.every(isOpen)).toBe(true);
  busy[0]?.socket.destroy();
  await until(async () => (await healthStatus()) === 200, "there is room again");
});

test("a request whose headers never end gets 408", async () => {
  const agent = await runningAgent();
  using emit = vi.spyOn(Server.prototype, "emit");
  const client = new Client(agent, health.slice(0, -2));
  const trickle = setInterval(() => client.socket.write("x: y\r\n"), 100);
  onTestFinished(() => clearInterval(trickle));
  const accepted = (): number => emit.mock.calls.findIndex(([event]: unknown[]) => event === "connection");
  await until(() => accepted() >= 0, "the server has the connection");
  const server = emit.mock.contexts[accepted()] as Server;
  expect(server.headersTimeout).toBe(limits.handshakeMsMax);
  // Node measures this time with a clock that we can't fake.
  server.headersTimeout = 500;
  await client.reads("408 Request Timeout");
});

test("a body that has arrived in pieces is read whole", async () => {
  const headers = { "content-type": "application/json" };
  const request = Object.assign(new IncomingMessage(new Socket()), { headers, complete: true });
  for (const piece of ["12", "34", null]) request.push(piece);
  expect(String(await readBody(request, false))).toBe("1234");
});

test.each([1000, 16_000, 66_000, 100_000, 131_000, 200_000, 900_000])(
  "a value of %i characters is stored whole",
  async (length) => {
    const agent = await runningAgent();
    const value = "x".repeat(length);
    // The first request of a connection may wait until the server is loaded.
    for (const key of ["a", "b"]) {
      expect(await agent.ask("PUT", `/v1/map/${key}`, value)).toMatchObject({ status: 200 });
      expect(await agent.ask("GET", `/v1/map/${key}`)).toMatchObject({ value });
    }
  },
);

test("an oversized body gets 413, even if the client sends all of it before it reads", async () => {
  const agent = await runningAgent();
  const value = "x".repeat(20 * limits.batchBytesMax);
  expect(await agent.ask("PUT", "/v1/map/a", value)).toMatchObject({ status: 413, code: "TOO_LARGE" });
});

test("a large answer is written in slices, so that a slow reader over TLS shows progress", async () => {
  const agent = await runningAgent();
  const receipt = "ü".repeat(400_000);
  for (const name of ["a", "b", "c"]) {
    await agent.ask("POST", `/v1/gates/${name}/begin?claim=c`, {});
    await agent.ask("POST", `/v1/gates/${name}/finish?claim=c`, { receipt });
  }
  using write = vi.spyOn(ServerResponse.prototype, "write");
  expect(await agent.ask("GET", "/v1/gates")).toMatchObject({
    gates: [{ receipt }, { receipt }, { receipt }],
  });
  expect(Math.max(...write.mock.calls.map(([slice]) => Buffer.byteLength(slice as Buffer)))).toBe(65_536);

  using setTimeout = vi.spyOn(Socket.prototype, "setTimeout");
  await new Client(agent, health.replace("/healthz", "/v1/gates") + stream).reads("text/event-stream");
  expect(setTimeout, "its timeout does not end a stream behind it").toHaveBeenLastCalledWith(0);
});

test("unfinished bodies share a limit, which small ones pass, and which is free once their clients have gone", async () => {
  const agent = await runningAgent();
  const { batchBytesMax: length, httpBodiesBytesMax } = limits;
  const head = `PUT /v1/map/a HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${length}\r\n\r\n`;
  const upload = head + " ".repeat(length - 1);
  const clients = Array.from({ length: httpBodiesBytesMax / length + 1 }, () => new Client(agent, upload));
  await until(() => clients.some(({ text }) => text.startsWith("HTTP/1.1 429")), "one is refused");
  expect(await agent.ask("PUT", "/v1/map/a", "x".repeat(60_000))).toMatchObject({ status: 200 });
  await Promise.all(clients.map(async ({ socket }) => once(socket.end(), "close")));
  const next = [1, 2, 3].map(() => new Client(agent, upload));
  await expectHealth(agent);
  for (const client of next) client.socket.write("7");
  for (const client of next) await client.reads("HTTP/1.1 200");
});

test("pipelined requests take effect in their order, also if the client has closed its side", async () => {
  const agent = await runningAgent();
  const head = "/v1/map/a HTTP/1.1\r\nhost: localhost\r\n";
  const put = `PUT ${head}content-type: application/json\r\ncontent-length: 1\r\n\r\n7`;
  const client = new Client(agent, `${put}GET ${head}\r\nDELETE ${head}\r\nGET ${head}\r\n`);
  await once(client.socket.end(), "close");
  expect(client.text.match(/(?<=HTTP\/1.1 )\d+/g)).toEqual(["200", "200", "200", "404"]);
});

test("the ninth pipelined request is refused, and the eight before it are answered", async () => {
  const client = new Client(await runningAgent(), health.repeat(9));
  await once(client.socket.end(), "close");
  expect(client.text.match(/(?<=HTTP\/1.1 )\d+/g)?.join(" ")).toBe(`${"200 ".repeat(8)}429`);
});

test("a client that pipelines far too many requests is disconnected", async () => {
  const agent = await runningAgent();
  const client = new Client(agent, longPoll.repeat(100));
  await once(client.socket, "close");
  await expectHealth(agent);
});

test("an agent closes at once, although clients wait for answers, and leaves no timer and no socket", async () => {
  const timersAndSockets = (): string[] =>
    process.getActiveResourcesInfo().filter((kind) => /Timeout|TCP|Pipe/.test(kind));
  const before = timersAndSockets().length;
  const agent = await agentByHttp();
  const clients = ["", "G", health.slice(0, -2), health, longPoll, longPoll.repeat(3), stream].map(
    (sent) => new Client(agent, sent),
  );
  await clients[3]?.reads('"agent":"a"');
  await clients[6]?.reads("text/event-stream");
  // Timers that are set from now on never fire, so `close` can't wait for a grace period.
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  await agent.close();
  vi.useRealTimers();
  // Nor has it waited for the unfinished request to time out.
  expect(clients[2]?.text).toBe("");
  await until(() => clients.every(({ socket }) => socket.closed), "all connections are closed");
  await until(() => timersAndSockets().length <= before, "nothing is left");
});

test("bytes that are not HTTP don't make the request before them count as not done", async () => {
  const agent = await runningAgent();
  await agent.ask("PUT", "/v1/leases/taken");
  const client = new Client(agent, health.replace("GET /healthz", "PUT /v1/leases/taken?claim=one&wait=10m"));
  await expect
    .poll(async () => agent.ask("GET", "/v1/leases/taken"), { timeout: 5000 })
    .toMatchObject({ waiting: 1 });
  // A body without Content-Length.
  client.socket.write("{}");
  await once(client.socket, "close");
  expect(client.text).toMatch(/^HTTP\/1.1 400 .*"outcome":"unknown"/s);
});

test("HEAD for a stream ends with its headers, so the connection takes the next request", async () => {
  const client = new Client(await runningAgent(), stream.replace("GET", "HEAD") + health);
  await client.reads('"version"');
  expect(client.text).toContain("content-type: text/event-stream");
});
