/**
 * Goal: agents in real processes always find out which of them are up, and lose no shared value. Method: agents on local sockets are killed
 * and suspended, and a client at each of the others reports what it sees.
 */
import { describe, expect, test, onTestFinished } from "vitest";
import { Agent, connect, type Gossip } from "../../src/index.ts";
import { ProcessCluster, type Member } from "../support/process-cluster.ts";
import { temporaryFolder } from "../support/runtime.ts";

async function fleetAt(member: Member): Promise<Gossip> {
  const client = await connect({ agents: [member.address], pin: true });
  onTestFinished(async () => client.close());
  return client.group("shared", { mechanism: "gossip" });
}

/** Waits until all of them see the member in this state. */
async function allSee(fleets: readonly Gossip[], id: string, is: string): Promise<void> {
  await Promise.all(
    fleets.map(async (fleet) => {
      for await (const { members } of fleet.watch()) {
        if (members.some((member) => member.id === id && member.status === is)) return;
      }
    }),
  );
}

describe("five agents in processes of their own", { timeout: 60_000 }, () => {
  test("G3: a killed agent is detected as dead, and gets all values again after its return", async () => {
    const cluster = await new ProcessCluster({ count: 5 }).start();
    const [victim, ...others] = cluster.members as [Member, ...Member[]];
    const fleets = await Promise.all(others.map(fleetAt));
    await allSee(fleets, victim.id, "alive");
    await victim.child.kill("SIGKILL");
    await allSee(fleets, victim.id, "dead");
    await fleets[0]?.setValue("while", "it was away", { seenBy: "all" });
    await cluster.restart(victim);
    await allSee(fleets, victim.id, "alive");
    const again = await fleetAt(victim);
    for await (const { key, value } of again.values()) {
      expect({ key, value }).toEqual({ key: "while", value: "it was away" });
      break;
    }
  });

  test("G3: an agent that hangs until it counts as dead refutes that as soon as it resumes", async () => {
    const cluster = await new ProcessCluster({ count: 5 }).start();
    const [victim, ...others] = cluster.members as [Member, ...Member[]];
    const fleets = await Promise.all(others.map(fleetAt));
    await allSee(fleets, victim.id, "alive");
    victim.child.signal("SIGSTOP");
    await allSee(fleets, victim.id, "dead");
    victim.child.signal("SIGCONT");
    await allSee(fleets, victim.id, "alive");
    // While it was suspended it heard no one, but it must not suspect the others for that.
    const { members } = await (async () => {
      const fleet = await fleetAt(victim);
      await fleet.ready();
      return fleet.status();
    })();
    expect(members.filter(({ status }) => status === "dead")).toEqual([]);
  });
});

test("an agent that starts, writes and closes at once hands over what it wrote", async () => {
  const [seed, job] = ["seed", "job"].map((id) => ({ id, dataDir: temporaryFolder() }));
  const { cluster } = Agent.init(seed!);
  Agent.init({ ...job!, cluster });
  await using stays = await Agent.start({ ...seed!, listen: "127.0.0.1:0" });
  const goes = await Agent.start({ ...job!, listen: "127.0.0.1:0", join: [stays.address] });
  await goes.group("shared", { mechanism: "gossip" }).setValue("result", 42);
  await goes.close();
  expect(await stays.group("shared", { mechanism: "gossip" }).getValue("result")).toBe(42);
});

test("a watch reports the end of values that a restarted agent no longer has", async () => {
  const cluster = await new ProcessCluster({ count: 1 }).start();
  const member = cluster.members[0]!;
  const fleet = await fleetAt(member);
  await fleet.setValue("load", 0.1, { endsWithAgent: true });
  const changes = fleet.values({ signal: AbortSignal.timeout(15_000) })[Symbol.asyncIterator]();
  expect((await changes.next()).value).toEqual({ key: "load", value: 0.1 });
  await member.child.kill("SIGKILL");
  await cluster.restart(member);
  expect((await changes.next()).value).toEqual({ key: "load" });
  await fleet.setValue("load", 0.2);
  expect((await changes.next()).value).toEqual({ key: "load", value: 0.2 });
});

test("a change that a client left at a suspended agent does not replace its later one", async () => {
  const cluster = await new ProcessCluster({ count: 2 }).start();
  await using client = await connect({ agents: cluster.members.map(({ address }) => address) });
  const fleet = client.group("shared", { mechanism: "gossip" });
  await Promise.all(cluster.members.map(async ({ id }) => allSee([fleet], id, "alive")));
  const victim = cluster.members.find(({ id }) => id === fleet.status().self)!;
  victim.child.signal("SIGSTOP");
  await fleet.setValue("model", "v1");
  const after = await fleet.setValue("model", "v2");
  victim.child.signal("SIGCONT");
  expect(await (await fleetAt(victim)).getValue("model", { after })).toBe("v2");
}, 30_000);
