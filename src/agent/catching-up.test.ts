/** Goal: an agent that starts from its leader's snapshot ends up like one that had the whole log. Method: two real agents. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { TestSession } from "../../test/support/commands.ts";
import { freePort, temporaryFolder, until } from "../../test/support/runtime.ts";
import { agentId } from "../core/ids.ts";
import { Driver } from "../driver/driver.ts";
import { newClusterId } from "../files/cluster-id.ts";
import { createDataFolder, readIdentity } from "../files/data-folder.ts";
import { silentLogger } from "../platform/logger.ts";
import { AgentRuntime } from "./agent.ts";

const ids = ["a", "b"];
const main = { name: "main", mechanism: "raft", snapshotLogBytes: 4096, logHeldBytes: 4096 };

/** Starts `a`, which leads, and `b`. */
async function pair(cluster: Uint8Array, founders: readonly string[]) {
  const [folder, port] = [temporaryFolder(), await freePort(2)];
  const peers = ids.map((id, at) => ({ id, address: `127.0.0.1:${port + at}` }));
  const lines: string[] = [];
  for (const agent of ids) createDataFolder(join(folder, agent), { agent, cluster });
  const start = async (id: string): Promise<AgentRuntime> => {
    const joining = !founders.includes(id);
    const agent = await AgentRuntime.start({
      id,
      dataDir: join(folder, id),
      listen: peers[ids.indexOf(id)]!.address,
      peers: peers.filter((peer) => peer.id !== id),
      gossip: false,
      electionPriority: id === "a" ? 50 : 0,
      logger: { ...silentLogger, info: (line) => void lines.push(line) },
      groups: [{ ...main, members: joining ? [id] : founders, joining }],
    });
    onTestFinished(async () => agent.close());
    return agent;
  };
  const [a, b] = [await start("a"), await start("b")];
  const hub = a.hub("main")!;
  const makeB = async (kind: "voter" | "learner"): Promise<void> =>
    until(() => {
      hub.order({ kind: "members", change: { steps: [{ kind, id: agentId("b") }] } }, () => {});
      const { members, learners, outgoing, last, applied } = hub.status()!;
      return (
        (kind === "voter" ? members : learners).includes("b") && outgoing === undefined && applied === last
      );
    }, "the change is decided");
  /** Writes until that agent has dropped the entries so far. */
  const compact = async (agent: AgentRuntime): Promise<void> => {
    const session = await new TestSession(a.gateway("main")).open();
    const enough = hub.appliedIndex + 10;
    while ((agent.hub("main")!.status()!.base?.index ?? 0) < enough) await session.decide("x".repeat(10_000));
  };
  return { folder, lines, start, a, b, hub, makeB, compact };
}

test("an agent that gets newer rules in a snapshot keeps older programs out of its folder", async () => {
  const { folder, a, b, hub, makeB, compact } = await pair(newClusterId(1), ["a"]);
  await until(() => hub.status()!.rules!.number > 1, "the group has newer rules");
  await compact(a);
  await makeB("voter");
  await until(() => b.hub("main")!.status()!.rules!.number > 1, "b has the rules");
  expect(ids.map((id) => readIdentity(join(folder, id)).format)).toEqual([2, 2]);
});

test("a repaired founder that is a learner stays one if it restarts before it has caught up", async () => {
  const { folder, lines, start, b, hub, makeB, compact } = await pair(newClusterId(), ids);
  const repairs = (): number => lines.filter((line) => line.includes("repaired")).length;
  await makeB("learner");
  await compact(b);
  await b.close();
  rmSync(join(folder, "b", "snapshots"), { recursive: true });

  // As if the leader's snapshot took long to arrive.
  using slow = vi.spyOn(Driver.prototype, "receive").mockReturnValue();
  const emptied = await start("b");
  await until(() => repairs() === 1, "b is added again");
  await emptied.close();
  slow.mockRestore();

  await start("b");
  await until(() => repairs() === 2, "b has resumed its repair");
  expect(hub.status()).toMatchObject({ members: ["a"], learners: ["b"] });
});
