/** A new member is asked for its key first, so that the group can record it. */
import { getEventListeners } from "node:events";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { FakeAgent, testCluster } from "../../test/support/fake-agent.ts";
import { FakeGroup } from "../../test/support/fake-group.ts";
import { freePort, temporaryFolder, until } from "../../test/support/runtime.ts";
import { publicKeyBytes, type Address, type AgentId, type GroupName } from "../core/ids.ts";
import { membersOf, type MemberChange, type Members } from "../core/members.ts";
import { Driver } from "../driver/driver.ts";
import { TcpNetwork } from "../net/tcp-network.ts";
import type { OrderResult } from "../driver/orders.ts";
import { AgentRuntime } from "./agent.ts";
import { systemClock } from "../platform/clock.ts";
import { createDataFolder } from "../files/data-folder.ts";
import { GroupHub } from "./group-hub.ts";
import { LoopScheduler } from "../platform/scheduler.ts";
import { silentLogger } from "../platform/logger.ts";
import { Reconfiguration } from "./reconfiguration.ts";
import { askForKeys } from "../net/identify-peer.ts";

const [a, b, c] = ["a", "b", "c"] as AgentId[] as [AgentId, AgentId, AgentId];
const at = (port: number): Address => `127.0.0.1:${port}` as Address;

test("asks agents for their keys, and omits those with another id, no answer or no key", async () => {
  const dataDir = join(temporaryFolder(), a);
  const { publicKey } = createDataFolder(dataDir, { agent: a, cluster: testCluster });
  const agent = await AgentRuntime.start({ id: a, dataDir, listen: "127.0.0.1:0" });
  onTestFinished(async () => agent.close());
  const keyless = await freePort();
  await new FakeAgent(c, keyless).start();
  const asked = new Map([
    [a, agent.address as Address],
    [b, agent.address as Address],
    [c, at(keyless)],
    ["d" as AgentId, at(await freePort())],
  ]);
  const asker = { self: "e" as AgentId, cluster: testCluster };
  expect(await askForKeys(asker, asked)).toEqual(new Map([[a, publicKey]]));
  expect(await askForKeys(asker, new Map())).toEqual(new Map());
});

test("a stall of the leader does not count against a newcomer, and the question leaves no listener", async () => {
  const key = new Uint8Array(publicKeyBytes).fill(1);
  const { address } = await new FakeAgent(b, await freePort(), {}, testCluster, undefined, { key }).start();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const { signal } = new AbortController();
  const keys = askForKeys({ self: a, cluster: testCluster }, new Map([[b, address as Address]]), signal);
  // After a stall, all pending timers fire before any answer is read.
  vi.runOnlyPendingTimers();
  expect(await keys).toEqual(new Map([[b, key]]));
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("R102: an agent that cuts a peer off drops its queued messages at once", async () => {
  using started = vi.spyOn(TcpNetwork.prototype, "start");
  using dropped = vi.spyOn(Driver.prototype, "dropInputsOf");
  const dataDir = join(temporaryFolder(), a);
  createDataFolder(dataDir, { agent: a, cluster: testCluster });
  const agent = await AgentRuntime.start({ id: a, dataDir, listen: "127.0.0.1:0" });
  onTestFinished(async () => agent.close());
  (started.mock.contexts[0] as TcpNetwork).cutOff(b);
  expect(dropped.mock.calls).toEqual([[b]]);
});

test("an agent that waited to join does not add itself once its program names it a founder", async () => {
  using repair = vi.spyOn(Reconfiguration.prototype, "repair");
  const warn = vi.fn<(line: string) => void>();
  const dataDir = join(temporaryFolder(), a);
  createDataFolder(dataDir, { agent: a, cluster: testCluster });
  for (const joining of [true, false]) {
    const groups = [{ name: "main", mechanism: "raft" as const, members: [a, b], joining }];
    const logger = { ...silentLogger, warn };
    const agent = await AgentRuntime.start({
      id: a,
      dataDir,
      listen: "127.0.0.1:0",
      groups,
      logger,
      gossip: false,
    });
    onTestFinished(async () => agent.close());
    await agent.close();
  }
  expect(repair).not.toHaveBeenCalled();
  expect(warn.mock.calls).toEqual([[expect.stringContaining("waits until a member adds it")]]);
});

test("an agent shares a group with its learners, so gossip keeps their links", async () => {
  const dataDir = join(temporaryFolder(), a);
  createDataFolder(dataDir, { agent: a, cluster: testCluster });
  const groups = [{ name: "main", mechanism: "raft" as const, members: [a], machines: {} }];
  const agent = await AgentRuntime.start({ id: a, dataDir, listen: "127.0.0.1:0", groups });
  onTestFinished(async () => agent.close());
  const hub = agent.hub("main")!;
  const status = { ...hub.status()!, learners: [b] };
  using _status = vi.spyOn(hub, "status").mockReturnValue(status);
  expect([b, c].map((peer) => agent.sharesGroupWith(peer))).toEqual([true, false]);
});

describe("a hub", () => {
  const key = new Uint8Array(publicKeyBytes).fill(7);
  const asked: string[] = [];

  /** The hub of agent a in a group of a and c. Only b answers a request for its key. */
  function hosted(events: ConstructorParameters<typeof GroupHub>[3] = {}): {
    group: FakeGroup;
    hub: GroupHub;
  } {
    asked.length = 0;
    const group = new FakeGroup("main", a);
    group.members = membersOf([a, c]);
    const hub = new GroupHub("main" as GroupName, systemClock, new LoopScheduler(), {
      addresses: () => new Map([[c, at(3)]]),
      askForKeys: async (agents) => {
        asked.push(...[...agents].map(([id, address]) => `${id} ${address}`));
        return new Map([...agents.keys()].filter((id) => id === b).map((id) => [id, key]));
      },
      ...events,
    });
    hub.attach(group);
    group.lead("leader", a);
    return { group, hub };
  }

  async function ordered(hub: GroupHub, group: FakeGroup, change: MemberChange): Promise<OrderResult[]> {
    const results: OrderResult[] = [];
    hub.order({ kind: "members", change }, (result) => results.push(result));
    await until(() => results.length + group.orders.length > 0, "it is answered, or goes to the group");
    return results;
  }

  const joins = (id: AgentId): MemberChange => ({
    steps: [{ kind: "voter", id }],
    addresses: new Map([[id, at(2)]]),
  });

  test("R28: at the leader asks newcomers for their keys, and passes them to the group", async () => {
    const { group, hub } = hosted();
    await ordered(hub, group, joins(b));
    expect(asked).toEqual([`b ${at(2)}`]);
    expect(group.orders[0]?.order).toMatchObject({ change: { keys: new Map([[b, key]]) } });
  });

  test("R28: refuses a newcomer that does not answer, or whose address is unknown", async () => {
    const { group, hub } = hosted();
    const silent = { kind: "notReady", agents: ["d"] };
    expect(await ordered(hub, group, joins("d" as AgentId))).toEqual([silent]);
    const { steps } = joins("d" as AgentId);
    expect(await ordered(hub, group, { steps })).toEqual([silent]);
    expect(group.orders).toEqual([]);
  });

  test("asks for no key of an existing member or at a follower, and refuses orders once it is closed", async () => {
    const { group, hub } = hosted();
    await ordered(hub, group, joins(c));
    group.lead("follower", c);
    await ordered(hub, group, joins(b));
    expect([asked, group.orders.length]).toEqual([[], 2]);
    group.lead("leader", a);
    const results: OrderResult[] = [];
    hub.order({ kind: "members", change: joins(b) }, (result) => results.push(result));
    hub.close();
    await until(() => results.length > 0, "it is answered");
    expect([results, group.orders.length]).toEqual([[{ kind: "closed" }], 2]);
  });

  test("reports the group's initial members before anything is decided here", () => {
    const told: [number, Members][] = [];
    const { group } = hosted({ decided: (index, members) => told.push([index, members]) });
    expect(told).toEqual([[0, group.members]]);
  });
});
