/** When `up` stops waiting for a leader. Method: an agent in this process, fake timers, and processes that send an agent's messages. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import { Agent } from "../../api/agent-face.ts";
import { agentId } from "../../core/ids.ts";
import { FolderLock } from "../../files/folder-lock.ts";
import { createClusterFolder } from "../cluster/cluster-folder.ts";
import { type AgentsNeeded, Cluster } from "../cluster/cluster.ts";
import type { RunningCluster } from "../cluster/running-cluster.ts";
import { failureFrom } from "../failure.ts";
import { awaitLeader } from "./await-leader.ts";

const context = { interrupts: new AbortController().signal };

async function agentAmong(members: readonly string[]) {
  const folder = join(temporaryFolder(), "a");
  Agent.init({ id: "a", dataDir: folder });
  const agent = await Agent.start({ id: "a", dataDir: folder, listen: "127.0.0.1:0" });
  onTestFinished(async () => agent.close());
  return { folder, agent, group: agent.group("main", { mechanism: "raft", members }) };
}

test("agents that serve are found although the time ran out during a suspension", async () => {
  const { folder, group } = await agentAmong(["a"]);
  await group.ready();
  let aheadMs = 0;
  const now = performance.now.bind(performance);
  using _ = vi.spyOn(performance, "now").mockImplementation(() => now() + aheadMs);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const found = awaitLeader({ folder, cluster: new Cluster([]) } as RunningCluster, context);
  onTestFinished(() => void vi.useRealTimers());
  // A timer that is late gives its waiter one more chance.
  for (aheadMs of [21_000, 23_000]) vi.runOnlyPendingTimers();
  expect(await found).toMatchObject({ leader: "a" });
});

test("an agent that runs in another sandbox is named, since `up` can neither start nor reach it", async () => {
  const folder = join(temporaryFolder(), "agents");
  await createClusterFolder(folder, [{ id: agentId("a"), address: "127.0.0.1:1" }]);
  const dataFolder = join(folder, "a");
  const lock = await FolderLock.acquire(dataFolder);
  onTestFinished(() => lock.release());
  const file = join(dataFolder, "owner.1");
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, "utf8")), pid: 7, world: "other" }));
  const cluster = new Cluster([{ id: "a", address: "", dataFolder, logFile: "" }]);
  cluster.agent("a")?.seen({ status: undefined, pid: 7 });
  expect(await awaitLeader({ folder, cluster } as RunningCluster, context).catch(failureFrom)).toMatchObject({
    code: "CANNOT_CONNECT",
    message: "a can't be reached from here: it is process 7 in another container or on another machine.",
  });
});

const voters = ["a", "b", "c"];

/** Processes that say that they listen, and end when they are told to. */
async function started(needed: AgentsNeeded): Promise<Cluster> {
  const dataFolder = temporaryFolder();
  const program = join(dataFolder, "agent.cjs");
  writeFileSync(program, 'process.send({ kind: "listening" }); process.on("message", () => process.exit());');
  const logFile = `${program}.log`;
  const cluster = new Cluster(voters.map((id) => ({ id, address: "", dataFolder, logFile, program })));
  onTestFinished(async () => cluster.stop());
  await cluster.start(needed, context.interrupts);
  return cluster;
}

// The test's time limit is below that of the wait.
test("the wait ends once too few agents are left", { timeout: 19_000 }, async () => {
  const { folder } = await agentAmong(voters);
  const cluster = await started({ count: 2, voters });
  await Promise.all(cluster.agents.slice(1).map(async (agent) => agent.kill()));
  const found = await awaitLeader({ folder, cluster } as RunningCluster, context);
  expect(found).toMatchObject({ error: { failure: { code: "NO_QUORUM" } } });
});

test("agents that end are never too few if the group has voters elsewhere", async () => {
  const cluster = await started({ count: 2, voters, hasOthers: true });
  const tooFew = vi.fn<() => void>();
  void cluster.untilTooFew().then(tooFew);
  await cluster.stop();
  await nextTurn();
  expect(tooFew).not.toHaveBeenCalled();
});

test("agents that were all stopped are not taken for Ctrl-C", async () => {
  const { folder, agent } = await agentAmong(voters);
  const cluster = await started({ count: 2, voters });
  const found = awaitLeader({ folder, cluster } as RunningCluster, context).catch(failureFrom);
  await cluster.stop();
  await agent.close();
  expect(await found).not.toMatchObject({ code: "ABORTED" });
});
