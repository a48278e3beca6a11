/** Goal: `status --json` has the values that docs/operations.md tells scripts to watch. Method: an agent in this process with a disk that seems to hang. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";

import { GroupHub } from "../../src/agent/group-hub.ts";
import { Agent } from "../../src/index.ts";
import { SyncTimes } from "../../src/files/sync-times.ts";
import { root, Workplace } from "./harness.ts";

test("an agent's status has its sync times, and reports a hanging sync", async () => {
  await using place = new Workplace();
  Agent.init({ id: "a", dataDir: "a" });
  const agent = await Agent.start({ id: "a", dataDir: "a", listen: "127.0.0.1:0" });
  try {
    const group = agent.group("main", { mechanism: "raft", members: ["a"] });
    await group.propose("something to sync");
    const hanging = vi.spyOn(SyncTimes.prototype, "syncingMs").mockReturnValue(1500);
    const { agents } = await place.json(["status", "--agent", agent.address]);
    const { stdout } = await place.run(["status", "--agent", agent.address]);
    const doctor = await place.run(["doctor", "--agent", agent.address]);
    hanging.mockRestore();
    expect(stdout).toContain("a: its disk has hung for 1.50 s");
    expect(doctor.stdout).toContain("0 of 1 voter here, 1 needed");
    const status = { syncs: { p99Ms: expect.any(Number) as number }, diskHangsMs: 1500 };
    expect(agents).toMatchObject([{ id: "a", status }]);
    const guide = readFileSync(join(root, "docs/operations.md"), "utf8");
    for (const field of ["status.syncs.p99Ms", "status.diskHangsMs"]) expect(guide).toContain(`\`${field}\``);
  } finally {
    await agent.close();
  }
});

test("an agent that runs and tells no status, as before its repair, is neither well nor to be started", async () => {
  await using place = new Workplace();
  Agent.init({ id: "a", dataDir: "a" });
  await using agent = await Agent.start({ id: "a", dataDir: "a", listen: "127.0.0.1:0" });
  await agent.group("main", { mechanism: "raft", members: ["a"] }).ready();
  using _silent = vi.spyOn(GroupHub.prototype, "status").mockReturnValue(undefined);
  expect((await place.run(["status", "--agent", agent.address])).stderr).toContain("Agents run, but none");
  expect((await place.run(["doctor", "--agent", agent.address])).code).toBe(1);
  const put = await place.run(["put", "k", "1", "--agent", agent.address, "--timeout", "300ms"]);
  expect(put.stderr).toContain("Agent a does not serve the group main at the moment");
});

test("recover --force refuses a folder of `Agent.init` while the other members run", async () => {
  await using place = new Workplace();
  const start = async (id: string, others: string[] = []) => {
    const agent = await Agent.start({ id, dataDir: id, listen: "127.0.0.1:0", join: others });
    agent.group("main", { mechanism: "raft", members: ["a", "b"] });
    return agent;
  };
  const { cluster } = Agent.init({ id: "a", dataDir: "a" });
  Agent.init({ id: "b", dataDir: "b", cluster });
  await using a = await start("a");
  await using b = await start("b", [a.address]);
  await b.group().propose("something to keep");
  await b.close();
  const { code, stderr } = await place.run(["recover", "--data", "b", "--force"]);
  expect(code).toBe(1);
  expect(stderr).toContain(`a (${a.address}) and b are enough to decide`);
  await a.close();
  const { stdout } = await place.run(["recover", "--data", "b"]);
  expect(stdout).toContain(`it does not answer at ${a.address}, but may have moved`);
});

test("doctor advises no command to start a folder of `Agent.init`", async () => {
  await using place = new Workplace();
  Agent.init({ id: "a", dataDir: "a" });
  expect((await place.run(["doctor", "--data", "a"])).stdout).toContain("start them: run the program that");
  rmSync(join("a", "journal"), { recursive: true });
  expect((await place.run(["doctor", "--data", "a"])).stdout).toMatch(/✖.*journal/);
});
