/**
 * Goal: gossip gets from one agent to another, over datagrams and streams, and everything else is ignored. Method:
 * agents and sockets on loopback. After a message that must be ignored comes a valid one, so that no test has to wait
 * for nothing to happen.
 */
import { createSocket } from "node:dgram";
import { createServer, Socket, type AddressInfo } from "node:net";
import { dirname } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { freePort, Notes, temporaryFolder, until } from "../../../test/support/runtime.ts";
import type { Address, AgentId } from "../../core/ids.ts";
import { Driver } from "../../driver/index.ts";
import type { GossipMessage } from "../../gossip/index.ts";
import { limits } from "../../core/limits.ts";
import { parseAddress } from "../../platform/address.ts";
import { AgentRuntime, type AgentOptions } from "../agent.ts";
import { Connection, noSource } from "../../net/connection.ts";
import { dial } from "../../net/dial.ts";
import { encodeFrame } from "../../net/frame.ts";
import { createDataFolder } from "../../files/data-folder.ts";
import type { Logger } from "../../platform/logger.ts";
import { systemClock } from "../../platform/clock.ts";
import { LoopScheduler } from "../../platform/scheduler.ts";
import { AgentFleet } from "./agent-fleet.ts";
import { Datagrams } from "./datagrams.ts";
import type { FleetReport } from "../../net/fleet-wire.ts";
import { Streams } from "./streams.ts";

const fleet = Uint8Array.from({ length: 16 }, (_, at) => at);
const nack = (sequence: number): GossipMessage => ({ kind: "nack", sequence });

interface End {
  readonly datagrams: Datagrams;
  readonly address: Address;
  readonly heard: [Address, GossipMessage][];
}

async function end(of: Uint8Array = fleet): Promise<End> {
  const heard: [Address, GossipMessage][] = [];
  const datagrams = new Datagrams({
    fleet: of,
    logger: new Notes(),
    received: (from, message) => heard.push([from, message]),
  });
  const port = await freePort();
  expect(await datagrams.listen({ host: "127.0.0.1", port })).toBe(true);
  onTestFinished(() => datagrams.close());
  return { datagrams, address: `127.0.0.1:${port}` as Address, heard };
}

test("a datagram arrives with its content and its sender's address", async () => {
  const [a, b] = [await end(), await end()];
  expect(a.datagrams.send(b.address, nack(7))).toBe(true);
  await until(() => b.heard.length > 0, "it arrives");
  expect(b.heard).toEqual([[a.address, nack(7)]]);
});

test("datagrams that are damaged, malformed or from another fleet are ignored", async () => {
  const [a, b, stranger] = [await end(), await end(), await end(fleet.toReversed())];
  stranger.datagrams.send(b.address, nack(1));
  const recorder = createSocket("udp4");
  const recorded = new Promise<Buffer>((resolve) => {
    recorder.once("message", resolve);
  });
  await new Promise<void>((resolve) => {
    recorder.bind(0, "127.0.0.1", resolve);
  });
  a.datagrams.send(`127.0.0.1:${recorder.address().port}` as Address, nack(2));
  const packet = await recorded;
  const port = Number(b.address.split(":")[1]);
  const damaged = Buffer.from(packet);
  damaged[packet.length - 1]! ^= 1;
  for (const bytes of [damaged, packet, packet.subarray(0, 9), Buffer.alloc(0), Buffer.alloc(1200, 7)]) {
    await new Promise((resolve) => {
      recorder.send(bytes, port, "127.0.0.1", resolve);
    });
  }
  recorder.close();
  a.datagrams.send(b.address, nack(3));
  await until(
    () => b.heard.some(([, message]) => message.kind === "nack" && message.sequence === 3),
    "the last message arrives",
  );
  expect(b.heard.map(([, message]) => message)).toEqual([nack(2), nack(3)]);
});

/** The address of an IPv6 socket of this test. Without IPv6 on this machine, no address at all. */
async function ipv6Address(): Promise<Address> {
  const socket = createSocket("udp6");
  onTestFinished(() => void socket.close());
  const isBound = await new Promise<boolean>((resolve) => {
    socket.once("error", () => resolve(false)).bind(0, "::1", () => resolve(true));
  });
  return (isBound ? `[::1]:${socket.address().port}` : "nowhere") as Address;
}

test("a message that is too long or has no reachable address is not sent, and UDP is optional", async () => {
  const a = await end();
  const long: GossipMessage = {
    kind: "news",
    news: [{ kind: "note", topic: "t", bytes: new Uint8Array(1400) }],
  };
  expect(a.datagrams.send(a.address, long)).toBe(false);
  expect(a.datagrams.send("nowhere" as Address, nack(1))).toBe(false);
  expect(a.datagrams.send(await ipv6Address(), nack(1))).toBe(false);
  const notes = new Notes();
  const late = new Datagrams({ fleet, logger: notes, received: () => {} });
  expect(await late.listen({ host: "127.0.0.1", port: Number(a.address.split(":")[1]) })).toBe(false);
  expect(late.send(a.address, nack(1))).toBe(false);
  expect(notes.count("over TCP alone")).toBe(1);
});

/** All agents write to `logger`. */
async function fleetOf(
  tunings: readonly AgentOptions["gossip"][],
  logger: Logger = new Notes(),
): Promise<AgentRuntime[]> {
  const folder = temporaryFolder();
  const { cluster } = createDataFolder(`${folder}/a0`, { agent: "a0" });
  const agents: AgentRuntime[] = [];
  for (const [at, gossip] of tunings.entries()) {
    const id = `a${at}`;
    if (at > 0) createDataFolder(`${folder}/${id}`, { agent: id, cluster });
    const join = agents.slice(0, 1).map(({ address }) => address);
    const options = { id, dataDir: `${folder}/${id}`, listen: "127.0.0.1:0", join, gossip, logger };
    const agent = await AgentRuntime.start(options);
    onTestFinished(async () => agent.close());
    agents.push(agent);
  }
  return agents;
}

const reportOf = (agent: AgentRuntime): FleetReport => {
  const report = agent.fleet?.report();
  if (report === undefined) throw new Error("the agent has no fleet");
  return report;
};

test("agents that know one address find all others, with and without datagrams", async () => {
  const agents = await fleetOf([{}, { datagrams: false }, {}, { datagrams: false }]);
  await until(
    () => agents.every((agent) => reportOf(agent).members.length === 4),
    "all agents know each other",
  );
  expect(agents.map((agent) => reportOf(agent).datagrams)).toEqual([true, false, true, false]);
  const [{ members }] = agents.map(reportOf) as [FleetReport];
  expect(members.map(({ address }) => address)).toEqual(agents.map(({ address }) => address));
  // In a small fleet, all agents connect to each other.
  await until(
    () => agents.every(({ links }) => links.filter(({ up }) => up).length === 3),
    "all agents are connected",
  );
  const [first, second] = agents as [AgentRuntime, AgentRuntime];
  await second.close();
  await until(
    () => reportOf(first).members.some(({ id, status }) => id === "a1" && status === "left"),
    "the member has left",
  );
});

test("the number of accepted connections is limited", async () => {
  const streams = new Streams({ self: "a" as AgentId, cluster: fleet, received: () => {} });
  onTestFinished(() => streams.close());
  const reasons: string[] = [];
  const connection = { flush: () => {}, close: (reason: string) => reasons.push(reason) };
  for (let at = 0; at < limits.gossipStreamsMax + 3; at++)
    streams.accept(connection as never, "b" as AgentId);
  expect(streams.count).toBe(limits.gossipStreamsMax);
  expect(reasons).toEqual(Array.from({ length: 3 }, () => "there are too many gossip connections"));
});

test("pitfall 71: G3: a stream is closed if an answer is overdue, but not if it is idle", () => {
  const streams = new Streams({ self: "a" as AgentId, cluster: fleet, received: () => {} });
  onTestFinished(() => streams.close());
  const awaited: number[] = [];
  const connection = { flush: () => {}, close: () => {}, expectData: (ms: number) => awaited.push(ms) };
  streams.accept(connection as never, "b" as AgentId);
  expect(awaited).toEqual([]);
  streams.send("stream 1" as Address, nack(1));
  expect(awaited).toEqual([limits.linkSilenceMsMax]);
});

test("while a large message arrives, an agent rarely asks for ledgers, and again once that stands still", () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const streams = new Streams({ self: "a" as AgentId, cluster: fleet, received: () => {} });
  onTestFinished(() => streams.close());
  const socket = new Socket();
  const connection = new Connection(socket, { frame: () => {}, closed: () => {} }, limits.frameBytesMax);
  streams.accept(connection, "b" as AgentId);
  const versions: GossipMessage = { kind: "versions", leaves: [], versions: [], wantsAnswer: true };
  const bytes = Buffer.concat(encodeFrame("gossip", "", new Uint8Array(10_000)).parts);
  const asked = [];
  for (let second = 0; second < 24; second++) {
    if (second < 21) socket.emit("data", bytes.subarray(100 * second, 100 * (second + 1)));
    expect(streams.holdsBack(nack(1))).toBe(false);
    if (!streams.holdsBack(versions)) asked.push(second);
    vi.advanceTimersByTime(1000);
  }
  expect(asked).toEqual([0, 10, 20, 21, 22, 23]);
});

test("a message that is too long for a frame counts as lost", () => {
  const streams = new Streams({ self: "a" as AgentId, cluster: fleet, received: () => {} });
  onTestFinished(() => streams.close());
  const connection = { flush: vi.fn<() => void>(), close: () => {} };
  streams.accept(connection as never, "b" as AgentId);
  connection.flush.mockClear();
  const note = { kind: "note", topic: "", bytes: new Uint8Array(limits.frameBytesMax) } as const;
  streams.send("stream 1" as Address, { kind: "news", news: [note] });
  expect(connection.flush).not.toHaveBeenCalled();
});

test("an agent that is closed while it starts frees its port", async () => {
  const scheduler = new LoopScheduler();
  const starting = new AgentFleet({
    self: "a" as AgentId,
    cluster: fleet,
    tuning: {},
    clock: systemClock,
    scheduler,
    logger: new Notes(),
    onMembers: () => {},
  });
  const port = await freePort();
  const address = `127.0.0.1:${port}`;
  const started = starting.start({ listensOn: address, address }, 1, []);
  starting.close();
  await started;
  expect(starting.fleet).toBeUndefined();
  const next = new Datagrams({ fleet, logger: new Notes(), received: () => {} });
  expect(await next.listen({ host: "127.0.0.1", port })).toBe(true);
  next.close();
});

test("an agent that has left is no longer dialled, and is found again at its new address", async () => {
  const [first, second] = (await fleetOf([{}, {}])) as [AgentRuntime, AgentRuntime];
  const isLinked = (): boolean => first.links.some(({ id, up }) => id === "a1" && up);
  await until(isLinked, "they are connected");
  await second.close();
  await until(() => first.links.length === 0, "the link is removed");
  const options = { id: "a1", dataDir: dirname(second.socketPath), listen: "127.0.0.1:0" };
  const again = await AgentRuntime.start({ ...options, join: [first.address] });
  onTestFinished(async () => again.close());
  await until(isLinked, "they are connected again");
});

test("the groups hear that gossip takes a member for dead, and that it is back", async () => {
  const told = vi.spyOn(Driver.prototype, "linkChanged");
  onTestFinished(() => told.mockRestore());
  const [first] = (await fleetOf([{}, {}])) as [AgentRuntime];
  const hears = (up: boolean) => (): boolean =>
    told.mock.calls.some(([peer, isUp]) => peer === "a1" && isUp === up);
  await until(hears(true), "they are connected");
  told.mockClear();
  const stranger = await end(first.cluster);
  const [member, by] = ["a1" as AgentId, "a2" as AgentId];
  const generation = Date.now() + 1000;
  stranger.datagrams.send(first.address as Address, {
    kind: "news",
    news: [{ kind: "dead", member, generation, incarnation: 0, by }],
  });
  await until(hears(false), "the member is declared dead");
  await until(hears(true), "the member has refuted");
});

test("an agent without gossip refuses gossip connections, and logs nothing", async () => {
  const notes = new Notes();
  const [silent, other] = (await fleetOf([false, {}], notes)) as [AgentRuntime, AgentRuntime];
  expect(silent.fleet).toBeUndefined();
  const refusal = await new Promise<string>((resolve) => {
    dial({
      to: parseAddress(silent.address),
      hello: { role: "gossip", cluster: silent.cluster, from: "a2", to: "" },
      source: noSource,
      frameBytesMax: limits.frameBytesMax,
      welcomed: () => {
        throw new Error("the connection was accepted");
      },
      failed: ({ message }) => resolve(message),
    });
  });
  expect(refusal).toContain("this agent does not gossip");
  expect(notes.count("refused")).toBe(0);
  expect(reportOf(other).members.map(({ id }) => id)).toEqual(["a1" as AgentId]);
});

test("a server that is no gossip agent is not dialled again for a while, or until either side has new keys", async () => {
  let asked = 0;
  const server = createServer((socket) => {
    asked += 1;
    socket.on("error", () => {}).end("HTTP/1.1 400 Bad Request\r\n\r\n");
  });
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  onTestFinished(() => {
    server.close();
  });
  const streams = new Streams({ self: "a" as AgentId, cluster: fleet, received: () => {} });
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}` as Address;
  for (let time = 0; time < 3; time++) {
    streams.send(address, nack(time));
    await until(() => streams.count === 0, "it gives up");
  }
  expect(asked).toBe(1);
  streams.cutOffAll("this agent has new keys");
  streams.send(address, nack(3));
  await until(() => streams.count === 0, "it gives up");
  expect(asked).toBe(2);
  const fromThere = { flush: () => {} } as unknown as Connection;
  streams.accept(fromThere, "b" as AgentId, address).handler.closed("it is done", false);
  streams.send(address, nack(4));
  await until(() => streams.count === 0, "it gives up");
  expect(asked).toBe(3);
});
