/**
 * Goal: the clients of a PBFT primary that is cut off go on without it, although no other member waits for anything. Method: three agents
 * run in their own processes. The primary runs in this one, and its messages to them are dropped.
 */
import { expect, onTestFinished, test } from "vitest";
import { AgentRuntime } from "../../src/agent/agent.ts";
import { stockMachines } from "../../src/platform/stock-machines.ts";
import { encodeQuestion } from "../../src/state/index.ts";
import { ProcessCluster } from "../support/process-cluster.ts";
import { until } from "../support/runtime.ts";

async function withMutePrimary() {
  const cluster = await new ProcessCluster({ mechanism: "pbft", count: 4 }).start();
  const { keys, members: peers } = cluster;
  const primary = cluster.member("agent_1");
  await primary.child.kill("SIGKILL");
  let isMute = false;
  const agent = await AgentRuntime.start({
    id: primary.id,
    dataDir: cluster.folder(primary),
    listen: primary.address,
    peers,
    groups: [{ name: "main", mechanism: "pbft", members: [...keys.keys()], keys, machines: stockMachines() }],
    speaksThrough: (network) => ({
      send: (...what) => {
        if (!isMute) network.send(...what);
      },
      pulse: (to) => network.pulse(to),
      versionOf: (to) => network.versionOf(to),
      flush: () => network.flush(),
      register: (name, codec) => network.register?.(name, codec),
    }),
  });
  onTestFinished(async () => agent.close());
  await until(() => agent.links.every(({ up }) => up), "the primary has its links");
  const session = await cluster.session();
  const index = await session.decide("before");
  isMute = true;
  return { cluster, session, index };
}

test("a writer goes to a backup, which then replaces the primary", { timeout: 60_000 }, async () => {
  const { session, index } = await withMutePrimary();
  expect(await session.decide("after")).toBeGreaterThan(index);
  expect(session.gateway.status()?.self).not.toBe("agent_1");
});

test("a watcher goes to a backup once the primary has lost a link", { timeout: 60_000 }, async () => {
  const { cluster, session, index } = await withMutePrimary();
  const { gateway } = session;
  onTestFinished(gateway.changes(encodeQuestion("map", new Uint8Array()), index + 100, () => {}));
  // The answer shows that the agent has the watch.
  await new Promise((resolve) => gateway.refreshStatus(resolve));
  await cluster.member("agent_4").child.kill("SIGKILL");
  await expect.poll(() => gateway.status()?.self).not.toBe("agent_1");
});
