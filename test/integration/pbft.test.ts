/** Four pbft agents in their own processes, with real keys, disks and sockets. Any one of them may fail. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, onTestFinished, test } from "vitest";
import type { TestSession } from "../support/commands.ts";
import {
  expectEverythingOnce,
  expectSameState,
  Load,
  ProcessCluster,
  type Member,
} from "../support/process-cluster.ts";
import { until } from "../support/runtime.ts";

const options = { mechanism: "pbft", count: 4 } as const;

async function write(session: TestSession, values: number): Promise<void> {
  const value = new Uint8Array(16 * 1024);
  for (let at = 0; at < values; at += 8) {
    await Promise.all(Array.from({ length: 8 }, async (_, place) => session.put(`key ${place}`, value)));
  }
}

describe("pbft agents in processes of their own", { timeout: 120_000 }, () => {
  test("decide while any one of them is killed, and a restarted one gets everything", async () => {
    const cluster = await new ProcessCluster(options).start();
    const load = new Load("value", await cluster.session());
    onTestFinished(async () => load.stop());
    for (const member of cluster.members) {
      const before = load.acknowledged.length;
      await until(() => load.acknowledged.length > before + 20, "they decide");
      await member.child.kill("SIGKILL");
      const without = load.acknowledged.length;
      await until(() => load.acknowledged.length > without + 20, `they decide without ${member.id}`);
      await cluster.restart(member);
    }
    await load.stop();
    await expectEverythingOnce(cluster, [load]);
  });

  test("bring a member up to date with a snapshot after a long absence", async () => {
    const cluster = await new ProcessCluster({
      ...options,
      snapshotLogBytes: 1024 * 1024,
      logHeldBytes: 64 * 1024,
    }).start();
    const session = await cluster.session();
    await write(session, 8);
    const away = cluster.member("agent_4");
    await away.child.kill("SIGKILL");
    await write(session, 512);
    const snapshots = (member: Member): string[] =>
      readdirSync(join(cluster.folder(member), "snapshots")).filter((name) => name.endsWith(".snapshot"));
    await until(() => snapshots(cluster.member("agent_1")).length > 0, "snapshots are taken");
    await cluster.restart(away);
    await until(() => snapshots(away).length > 0, "a snapshot has arrived");
    const last = await session.decide("the end");
    await expectSameState(away, cluster.member("agent_1"), last);
  });
});
