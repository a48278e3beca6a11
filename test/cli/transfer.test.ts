/** Goal: a command moves leadership between real processes, and explains why if it can't. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { Agent } from "../../src/index.ts";
import { ProcessCluster } from "../support/process-cluster.ts";
import { freePort } from "../support/runtime.ts";
import { Workplace } from "./harness.ts";

describe("quorate transfer", { timeout: 60_000 }, () => {
  test("makes the named agent the leader, or another one; and says which can't lead, and why", async () => {
    await using place = new Workplace();
    // With the default timeouts, a busy machine causes elections.
    const cluster = await new ProcessCluster({ electionTimeoutMs: [3000, 3200] }).start();
    await cluster.elect(cluster.member("agent_1"));
    const at = cluster.members.flatMap(({ address }) => ["--agent", address]);
    for (const to of ["agent_2", "agent_3", "agent_3"]) {
      expect(await place.json(["transfer", "--to", to, ...at])).toEqual({ leader: to });
      expect(await place.json(["status", ...at])).toMatchObject({ leader: to });
    }
    const { leader } = await place.json(["transfer", ...at]);
    expect(["agent_1", "agent_2"]).toContain(leader);
    expect(await place.json(["put", "k", "1", ...at])).toMatchObject({ key: "k" });

    const stranger = await place.run(["transfer", "--to", "agent_9", "--json", ...at]);
    expect(stranger.code).toBe(1);
    expect(JSON.parse(stranger.stderr)).toMatchObject({ error: { code: "NOT_READY", outcome: "notDone" } });

    await place.json(["transfer", "--to", "agent_1", ...at]);
    await cluster.member("agent_3").child.kill("SIGKILL");
    const dead = await place.run(["transfer", "--to", "agent_3", ...at]);
    expect(dead.code).not.toBe(0);
    expect(dead.stderr).toContain("agent_3");
    expect(await place.json(["put", "k", "2", ...at])).toMatchObject({ key: "k" });

    const people = await place.run(["transfer", "--to", "agent_2", ...at]);
    expect(people.stdout.trim()).toBe("agent_2 leads");
  });

  test("each group can be transferred separately; an unknown group is an error", async () => {
    await using place = new Workplace();
    const ids = ["a", "b", "c"];
    const addresses = await Promise.all(ids.map(async () => `127.0.0.1:${await freePort()}`));
    let cluster: string | undefined;
    const agents: Awaited<ReturnType<typeof Agent.start>>[] = [];
    try {
      for (const [at, id] of ids.entries()) {
        const dataDir = join(place.folder, id);
        ({ cluster } = Agent.init({ id, dataDir, cluster }));
        const agent = await Agent.start({ id, dataDir, listen: addresses[at], join: addresses });
        agents.push(agent);
        for (const name of ["main", "orders"]) agent.group(name, { mechanism: "raft", members: ids });
      }
      const at = ["--agent", addresses[0] ?? ""];
      for (const [group, to] of [
        ["orders", "b"],
        ["main", "c"],
        ["orders", "a"],
      ] as const)
        expect(await place.json(["transfer", "--group", group, "--to", to, ...at])).toEqual({ leader: to });
      const led = () => agents.map((agent) => agent.group("main", { mechanism: "raft" }).status().leader);
      await expect.poll(() => new Set(led())).toEqual(new Set(["c"]));
      const stranger = await place.run(["transfer", "--group", "bills", ...at]);
      expect(stranger).toMatchObject({ code: 1, stdout: "" });
      expect(stranger.stderr).toMatch(/does not host a group bills.*GROUP_MISMATCH/);
    } finally {
      await Promise.all(agents.map(async (agent) => agent.close()));
    }
  });
});
