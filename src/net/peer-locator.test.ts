/**
 * Real agents' sockets on loopback. Who listens at an address is learned from what answers there, however late; a peer that has
 * moved is found where it shows its key, and nobody else is taken for it.
 */
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { FakeAgent, testCluster } from "../../test/support/fake-agent.ts";
import { freePort, pause, until } from "../../test/support/runtime.ts";
import { QuorateError } from "../core/errors.ts";
import type { AgentId } from "../core/ids.ts";
import { parseAddress } from "../platform/address.ts";
import { PeerLocator } from "./peer-locator.ts";
import { speedUpTimers } from "./test-timers.ts";

const at = (port: number) => parseAddress(`127.0.0.1:${port}`);
const other = "agent_2" as AgentId;
const key = new Uint8Array(32).fill(1);

/** Starts an agent that knows `peers`. */
async function aPeer(id: string, peers: Readonly<Record<string, number>>, port?: number): Promise<FakeAgent> {
  return new FakeAgent(id, port ?? (await freePort()), peers, testCluster, undefined, { key }).start();
}

/** An agent that follows its peers. `isImpostor`: the peer shows another key than the one that it is known by. */
async function follower(
  id: string,
  peers: Readonly<Record<string, number>>,
  isImpostor = false,
): Promise<{ agent: FakeAgent; locator: PeerLocator }> {
  const agent: FakeAgent = new FakeAgent(id, await freePort(), peers, testCluster, undefined, {
    key,
    events: {
      receive: () => {},
      heard: () => {},
      linkChanged: (peer, up) => {
        agent.links.push(`${peer} ${up ? "up" : "down"}`);
        locator.linkChanged(peer, up);
      },
    },
  });
  const locator = new PeerLocator({
    self: agent.id,
    cluster: testCluster,
    network: agent.network,
    logger: agent.notes,
    objection: () =>
      isImpostor
        ? new QuorateError("DENIED", "It is somebody else.", { outcome: "notDone", hint: "" })
        : undefined,
  });
  onTestFinished(() => locator.close());
  await agent.start();
  return { agent, locator };
}

test("a peer that does not answer is found where somebody says that it is", async () => {
  speedUpTimers();
  const { agent, locator } = await follower("agent_1", { agent_2: await freePort() });
  const moved = await aPeer(other, { agent_1: agent.port });
  locator.heard(other, at(await freePort()));
  locator.heard(other, at(moved.port));
  await until(() => agent.links.includes("agent_2 up"), "they are linked");
  expect(agent.network.addressOf(other)).toBe(moved.address);
});

test("a peer stays where it answers, and is found at the other place once it does not", async () => {
  const before = await aPeer(other, { agent_1: 1 });
  const { agent, locator } = await follower("agent_1", { agent_2: before.port });
  const after = await aPeer(other, { agent_1: agent.port });
  await until(() => agent.links.includes("agent_2 up"), "they are linked");
  locator.heard(other, at(after.port));
  expect(agent.network.addressOf(other)).toBe(before.address);
  await before.close();
  await until(() => agent.network.addressOf(other) === after.address, "it is looked for there");
  await until(() => agent.network.isUp(other), "they are linked again");
  expect(agent.links).toEqual(["agent_2 up", "agent_2 down", "agent_2 up"]);
});

test("an agent that shows another key is not accepted as the peer", async () => {
  const known = await freePort();
  const { agent, locator } = await follower("agent_1", { agent_2: known }, true);
  const impostor = await aPeer(other, { agent_1: agent.port });
  locator.heard(other, at(impostor.port));
  await until(() => agent.notes.count("says that it is agent_2: It is somebody else.") > 0, "a complaint");
  expect(agent.network.addressOf(other)).toBe(`127.0.0.1:${known}`);
});

test("an agent that shows no key is not accepted as the peer", async () => {
  speedUpTimers();
  const { agent, locator } = await follower("agent_1", { agent_2: await freePort() });
  const [silent, moved] = [
    await new FakeAgent(other, await freePort(), { agent_1: 1 }).start(),
    await aPeer(other, { agent_1: agent.port }),
  ];
  locator.heard(other, at(silent.port));
  locator.heard(other, at(moved.port));
  await until(() => agent.links.includes("agent_2 up"), "they are linked");
  expect(agent.network.addressOf(other)).toBe(moved.address);
});

test("two peers that have swapped addresses are both found", async () => {
  speedUpTimers();
  const [one, two] = [await freePort(), await freePort()];
  const { agent, locator } = await follower("agent_1", { agent_2: one, agent_3: two });
  await aPeer("agent_3", { agent_1: agent.port }, one);
  await aPeer("agent_2", { agent_1: agent.port }, two);
  locator.heard(other, at(two));
  locator.heard("agent_3" as AgentId, at(one));
  await until(() => agent.links.length === 2, "both are linked");
  expect(agent.network.peers).toEqual([
    { id: "agent_2", address: `127.0.0.1:${two}` },
    { id: "agent_3", address: `127.0.0.1:${one}` },
  ]);
});

test("the new address of a peer that dials us is learned, and its link stays", async () => {
  const { agent, locator } = await follower("agent_3", { agent_2: await freePort() });
  const moved = await aPeer(other, { agent_3: agent.port });
  await until(() => agent.links.includes("agent_2 up"), "they are linked");
  locator.heard(other, at(moved.port));
  await until(() => agent.network.addressOf(other) === moved.address, "its address is known");
  expect(agent.network.isUp(other)).toBe(true);
  expect(agent.links).toEqual(["agent_2 up"]);
});

test("the group's address for a peer is tried first, and the previous one is remembered", async () => {
  speedUpTimers();
  const port = await freePort();
  const { agent, locator } = await follower("agent_1", { agent_2: port });
  const outdated = await freePort();
  locator.decided(other, at(outdated));
  expect(agent.network.addressOf(other)).toBe(`127.0.0.1:${outdated}`);
  await aPeer(other, { agent_1: agent.port }, port);
  await until(() => agent.links.includes("agent_2 up"), "it is found where it was");
});

test("a linked peer moves to the group's address only once it answers there", async () => {
  const inside = await aPeer(other, { agent_1: 1 });
  const { agent, locator } = await follower("agent_1", { agent_2: inside.port });
  await until(() => agent.links.includes("agent_2 up"), "they are linked");
  const outside = await freePort();
  locator.decided(other, at(outside));
  expect(agent.network.addressOf(other)).toBe(inside.address);
  await aPeer(other, { agent_1: agent.port }, outside);
  locator.decided(other, at(outside));
  await until(() => agent.network.addressOf(other) === `127.0.0.1:${outside}`, "it is told so");
  await until(() => agent.network.isUp(other), "and linked there");
});

/** Has `agent` look at these ports; the agents that it finds become its peers. */
function seek(agent: FakeAgent, ports: readonly number[]): PeerLocator {
  const { id: self, network, notes: logger } = agent;
  const locator = new PeerLocator({
    self,
    cluster: testCluster,
    network,
    logger,
    objection: () => undefined,
  });
  onTestFinished(() => locator.close());
  for (const port of ports) locator.find(at(port));
  return locator;
}

test("agents that were given only addresses find each other, whichever starts first", async () => {
  const ports = [await freePort(), await freePort(), await freePort()];
  const agents = ports.map((port, place) => new FakeAgent(`agent_${place + 1}`, port));
  for (const agent of agents) {
    await agent.start();
    seek(agent, ports);
  }
  for (const agent of agents) {
    const others = agents.filter((each) => each !== agent).map(({ id }) => `${id} up`);
    await until(() => others.every((line) => agent.links.includes(line)), `${agent.id} is linked`);
  }
  for (const agent of agents) expect(agent.network.status().filter(({ id }) => id === agent.id)).toEqual([]);
});

test("where nobody listens yet there is one complaint, and the agent is found once it is there", async () => {
  const [own, late] = [await freePort(), await freePort()];
  const agent = await new FakeAgent("agent_1", own).start();
  seek(agent, [late]);
  await until(() => agent.notes.count("No agent answers") > 0, "a complaint");
  await new FakeAgent("agent_2", late).start();
  await until(() => agent.network.peers.length > 0, "the agent is found");
  expect(agent.network.peers).toEqual([{ id: "agent_2", address: `127.0.0.1:${late}` }]);
  // The link to it may complain, too, as long as that agent does not know this one.
  const complaints = agent.notes.lines.filter((line) => line.startsWith("warn No agent answers"));
  expect(complaints).toEqual([complaints[0]]);
});

test("neither an agent of another cluster nor a web server becomes a peer", async () => {
  const [own, foreign] = [await freePort(), await freePort()];
  await new FakeAgent("agent_2", foreign, {}, new Uint8Array(16).fill(9)).start();
  const web = createServer((socket) => {
    socket.on("error", () => {});
    socket.end("HTTP/1.1 400 Bad Request\r\n\r\n");
  });
  onTestFinished(() => void web.close());
  const strange = await freePort();
  await new Promise<void>((resolve) => {
    web.listen(strange, "127.0.0.1", resolve);
  });
  const agent = await new FakeAgent("agent_1", own).start();
  seek(agent, [foreign, strange]);
  await until(() => agent.notes.count("belongs to another cluster") > 0, "a complaint about the cluster");
  await until(() => agent.notes.count("is not a Quorate agent") > 0, "a complaint about the stranger");
  expect(agent.network.peers).toEqual([]);
});

test("a closed search finds nobody", async () => {
  speedUpTimers();
  const [own, late] = [await freePort(), await freePort()];
  const agent = await new FakeAgent("agent_1", own).start();
  const closed = seek(agent, [late]);
  await until(() => agent.notes.count("No agent answers") > 0, "it has looked once");
  closed.close();
  await new FakeAgent("agent_2", late).start();
  // This agent would answer now, but the search is over.
  const witness = await new FakeAgent("agent_3", await freePort()).start();
  seek(witness, [late]);
  await until(() => witness.network.peers.length > 0, "another one finds it");
  // Longer than any back-off.
  await pause(2000);
  expect(agent.network.peers).toEqual([]);
});
