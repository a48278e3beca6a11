/** Goal: a closed agent leaves no connection of an order open. Method: a real agent, and others that never answer. */
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { FakeAgent, testCluster } from "../../test/support/fake-agent.ts";
import { freePort, temporaryFolder, until } from "../../test/support/runtime.ts";
import { agentId, type Address } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { createDataFolder } from "../files/data-folder.ts";
import { AgentRuntime, type AgentOptions } from "./agent.ts";
import { GroupOrders } from "./group-orders.ts";

const b = agentId("b");
/** Before a handshake times out by itself. */
const soon = { timeout: limits.handshakeMsMax / 2, interval: 5 };

async function soleMember(peers: AgentOptions["peers"] = []): Promise<AgentRuntime> {
  const dataDir = join(temporaryFolder(), "a");
  createDataFolder(dataDir, { agent: "a", cluster: testCluster });
  const agent = await AgentRuntime.start({ id: "a", dataDir, listen: "127.0.0.1:0", peers, gossip: false });
  onTestFinished(async () => agent.close());
  const hub = agent.host({ name: "main", mechanism: "raft", members: ["a"] });
  await until(() => hub.appliedIndex > 0, "it leads");
  return agent;
}

test("a closed agent stops asking a newcomer for its key", async () => {
  const silent = createServer((socket) => socket.on("error", () => {}).resume());
  onTestFinished(() => void silent.close());
  await once(silent.listen(0, "127.0.0.1"), "listening");
  const addresses = new Map([[b, `127.0.0.1:${(silent.address() as AddressInfo).port}` as Address]]);
  const agent = await soleMember();
  const done = vi.fn<(result: object) => void>();
  agent
    .hub("main")!
    .order({ kind: "members", change: { steps: [{ kind: "voter", id: b }], addresses } }, done);
  const [socket] = (await once(silent, "connection")) as [Socket];
  await agent.close();
  await expect.poll(() => socket.closed, soon).toBe(true);
  expect(done.mock.calls).toEqual([[{ kind: "closed" }]]);
});

test("a closed agent stops waiting for the leader's answer to a forwarded order", async () => {
  const leader = await new FakeAgent(b, await freePort()).start();
  const group = leader.host();
  group.lead("leader", b);
  const agent = await soleMember([{ id: b, address: leader.address }]);
  using _give = vi
    .spyOn(GroupOrders.prototype, "give")
    .mockImplementationOnce((_order, done) => done({ kind: "notLeader", leader: b }));
  agent.gateway("main").order({ kind: "transfer", to: undefined }, () => {});
  await until(() => group.orders.length === 1, "the leader has the order");
  await agent.close();
  await expect.poll(() => leader.server.clientCount, soon).toBe(0);
});
