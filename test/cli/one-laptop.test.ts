/**
 * Goal: one agent in the background can grow to three while programs use it, without their noticing. Method: real processes, started and
 * stopped by commands; a client in this process that stays connected all the time.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { connect, map } from "../../src/index.ts";
import { skipTime } from "../support/skip-time.ts";
import { type Finished, Workplace, allGone, leftBehind, takePort } from "./harness.ts";

interface Up {
  readonly leader: string;
  readonly started: readonly string[];
  readonly agents: readonly { readonly id: string; readonly pid: number }[];
}

async function detach(place: Workplace, ...more: readonly string[]): Promise<Up> {
  return (await place.json(["up", "--detach", ...more])) as unknown as Up;
}

async function add(place: Workplace, ...ids: readonly string[]): Promise<Finished> {
  return place.run(["members", "add", ...ids]);
}

async function members(place: Workplace): Promise<readonly string[]> {
  const { members: all } = (await place.json(["members"])) as { members: { id: string; part: string }[] };
  return all.map(({ id, part }) => `${id}: ${part}`).toSorted();
}

const threeVoters = ["agent_1: voter", "agent_2: voter", "agent_3: voter"];

function expectRefused(
  { code, stdout, stderr }: Finished,
  exitCode: number,
  ...parts: readonly string[]
): void {
  expect({ code, stdout }).toEqual({ code: exitCode, stdout: "" });
  for (const part of parts) expect(stderr).toContain(part);
  expect(stderr.trimEnd().split("\n")).toHaveLength(2);
}

describe("agents in the background", { timeout: 60_000 }, () => {
  test("an agent serves when `up` returns, and runs until `down`; the next `up` continues from its data", async () => {
    await using place = new Workplace();
    // The agent must not keep a pipe or a lock of its starter. This one would hold our output open.
    const withPipe = process.platform === "linux" ? ["bash", "-c", 'exec "$@" 63>&1', "bash"] : [];
    const first = await place.runProcess(["up", "-d"], "", {}, withPipe);
    expect(first).toMatchObject({ code: 0, stderr: "" });
    expect(first.stdout).toMatch(/agent_1 \(process \d+\) runs in the background, data in \.quorate/);
    for (const next of ["quorate status", "members add agent_2 agent_3", "quorate down"])
      expect(first.stdout).toContain(next);
    expect(await place.run(["put", "kept", "yes"])).toMatchObject({ code: 0 });

    const again = await detach(place);
    expect(again).toMatchObject({ leader: "agent_1", started: [], agents: [{ id: "agent_1" }] });
    const pids = again.agents.map(({ pid }) => pid);
    // Commands that would take its data or port are refused while it runs.
    expectRefused(await place.run(["up", "--fresh", "--yes"]), 1, "agent_1 runs as process", "quorate down");
    expectRefused(
      await place.run(["up", "-d", "--port", "7400"]),
      1,
      "agent_1 runs as process",
      "quorate down",
    );

    expect(await place.json(["down"])).toMatchObject({ stopped: [{ id: "agent_1", pid: pids[0] }] });
    await allGone(pids);
    expect(leftBehind(join(place.folder, ".quorate"))).toEqual([]);
    expect(await place.run(["down"])).toEqual({
      code: 0,
      stdout: "No agent runs in .quorate.\n",
      stderr: "",
    });

    expect(await detach(place)).toMatchObject({ started: ["agent_1"] });
    expect(await place.run(["get", "kept"])).toMatchObject({ stdout: "yes\n" });
    expect(readFileSync(join(place.folder, ".quorate/agent_1.log"), "utf8")).toContain("has stopped");
  });

  test("from a subfolder, up continues with the same agents, and says where their data is", async () => {
    await using place = new Workplace();
    await detach(place);
    const below = join(place.folder, "src");
    mkdirSync(below);
    process.chdir(below);
    const again = await place.run(["up", "-d"]);
    expect(again.stdout).toMatch(/agent_1 \(process \d+\) runs already, data in \.\.\/\.quorate\n/);
    expect(again.stdout).toContain("npx quorate down\n");
    expect(readdirSync(below)).toEqual([]);
    // A separate cluster needs --data.
    const other = await place.run(["up", "-d", "--data", ".quorate"]);
    expect(other.stdout).toContain("runs in the background, data in .quorate\n");
    expect(await place.json(["down"])).toMatchObject({ folder: ".quorate", stopped: [{ id: "agent_1" }] });
  });

  test("up in the foreground says at once which agents it will leave running", async () => {
    await using place = new Workplace();
    await detach(place);
    const up = place.start(["up"]);
    await up.shows(/Try: .*Ctrl-C leaves agent_1 running/);
    expect(up.stdout).toContain("data in .quorate; agent_1 ran already\n");
    expect(await up.end()).toBe(0);
    expect(up.stdout).toContain("Still running: agent_1. quorate down stops all.\n");
    expect(await place.json(["status"])).toMatchObject({ leader: "agent_1" });
  });

  test("if it can't serve, it says why and leaves nothing running", async () => {
    await using place = new Workplace();
    const { port, server } = await takePort();
    server.close();
    await detach(place, "--port", String(port));
    await place.json(["down"]);
    const taken = await takePort(port);
    const refused = await place.run(["up", "-d"]);
    taken.server.close();
    expectRefused(refused, 1, `127.0.0.1:${port}`, "ADDRESS_IN_USE", "--port");
    expect(await place.json(["down"])).toMatchObject({ stopped: [] });
    expect(leftBehind(join(place.folder, ".quorate"))).toEqual([]);
  });

  test("five programs that start it at the same time share one agent", async () => {
    await using place = new Workplace();
    const all = await Promise.all(Array.from({ length: 5 }, async () => detach(place)));
    expect(all.flatMap(({ started }) => started)).toEqual(["agent_1"]);
    expect(new Set(all.flatMap(({ agents }) => agents.map(({ pid }) => pid))).size).toBe(1);
  });

  test("down kills an agent that ignores SIGTERM, and says so", async () => {
    await using place = new Workplace();
    const { pids } = await place.up();
    const [pid] = pids as [number];
    process.kill(pid, "SIGSTOP");
    skipTime(8000);
    expect((await place.run(["down", "agent_1"])).stdout).toContain(`(process ${pid}, killed after 8.00 s)`);
    await allGone(pids);
  });

  test("the same commands recognize an up in the foreground, and stop it", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "2");
    expect(pids).toHaveLength(2);
    const [detached, other] = await Promise.all([
      place.run(["up", "-d"]),
      place.run(["up", "-d", "--mechanism", "pbft", "--port", "7400"]),
    ]);
    expect([other.code, other.stderr]).toEqual([0, expect.stringMatching(/--port.*decide by raft/s)]);
    expect(detached).toMatchObject({ code: 0, stderr: "" });
    expect(detached.stdout).toContain(`run already, as long as process ${up.pid} does`);
    // The agent stops cleanly, as up itself would have stopped it.
    expect(await place.json(["down", "agent_2"])).toMatchObject({
      stopped: [{ id: "agent_2", pid: pids[1] }],
    });
    await up.shows(/"agent":"agent_2","state":"down","note":"ended with code 0"/);
    expect(await place.json(["down"])).toMatchObject({ stopped: [{ id: "agent_1", pid: pids[0] }] });
    expect(await up.exited).toBe(0);
    await allGone(pids);
  });
});

describe("from one agent to three", { timeout: 120_000 }, () => {
  test("a client that knew only the first agent goes on when that one is killed; then all are stopped and started together", async () => {
    await using place = new Workplace();
    const [first] = (await detach(place)).agents;
    const host = await connect();
    try {
      const { state } = host.group("main", { mechanism: "raft", state: { map: map<string>() } });
      await state.map.put("before", "one");
      const added = await add(place, "agent_2", "agent_3");
      expect(added).toMatchObject({ code: 0, stderr: "" });
      expect(added.stdout).toContain("agent_2, agent_3 are now voters.");
      // Repeating the command changes nothing.
      expect(await add(place, "agent_2", "agent_3")).toMatchObject({ code: 0, stderr: "" });
      expect(await members(place)).toEqual(threeVoters);

      process.kill(first!.pid, "SIGKILL");
      await state.map.put("after", "two");
      expect(await state.map.get("before")).toMatchObject({ value: "one" });
    } finally {
      await host.close();
    }
    const three = await detach(place);
    expect(three).toMatchObject({ started: ["agent_1"], agents: [{}, {}, {}] });
    await place.json(["down"]);
    await allGone(three.agents.map(({ pid }) => pid));
    expect(await detach(place)).toMatchObject({ started: ["agent_1", "agent_2", "agent_3"] });
    expect(await place.run(["get", "after"])).toMatchObject({ stdout: "two\n" });
  });

  test("an agent whose port was taken does not stop the others, and can get another port", async () => {
    await using place = new Workplace();
    await detach(place);
    expect(await add(place, "agent_2", "agent_3")).toMatchObject({ code: 0 });
    const { agents } = (await place.json(["status"])) as unknown as { agents: { address: string }[] };
    const address = agents[2]?.address ?? "";
    await place.json(["down"]);
    const { server } = await takePort(Number(address.split(":")[1]));
    try {
      const up = await place.run(["up", "-d"]);
      expect(up).toMatchObject({ code: 0, stdout: expect.stringContaining("agent_2") as unknown });
      // Only Linux tells which process has a port.
      const holder = process.platform === "linux" ? `process ${process.pid} (` : "";
      expect(up.stderr).toContain(`agent_3 is not started: Can't listen on ${address}: ${holder}`);
      expect(up.stderr).toContain("quorate members remove agent_3");
      expect(await place.run(["members", "remove", "agent_3"])).toMatchObject({ code: 0 });
      expect(await add(place, "agent_3")).toMatchObject({ code: 0 });
      expect(await members(place)).toEqual(threeVoters);
    } finally {
      server.close();
    }
  });

  test("up in the foreground shows agents that join, and leaves them running", async () => {
    await using place = new Workplace();
    const { up } = await place.up();
    expect(await add(place, "agent_2")).toMatchObject({ code: 0 });
    await up.shows(/"agent":"agent_2","state":"up"/);
    await place.json(["members", "remove", "agent_2"]);
    expect(await up.end()).toBe(0);
    expect(await place.json(["down"])).toMatchObject({ stopped: [{ id: "agent_2" }] });
  });

  test("the advice to stop a removed agent names its folder", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 2 });
    process.chdir("..");
    const removed = await place.run([
      "members",
      "remove",
      "agent_2",
      "--data",
      join(place.folder, ".quorate"),
    ]);
    expect(removed.stdout).toContain("quorate down agent_2 --data ");
  });

  test("a removed agent can be stopped by name, and added again", async () => {
    await using place = new Workplace();
    await detach(place);
    expect(await add(place, "agent_2", "agent_3")).toMatchObject({ code: 0 });
    const removed = await place.run(["members", "remove", "agent_3"]);
    expect(removed.stdout).toContain("quorate down agent_3");
    expect(await place.json(["down", "agent_3"])).toMatchObject({ stopped: [{ id: "agent_3" }] });
    expect(await members(place)).toEqual(threeVoters.slice(0, 2));
    expect(await add(place, "agent_3")).toMatchObject({ code: 0 });
    expect(await members(place)).toEqual(threeVoters);
    // A member that lost its data has forgotten its votes, so it is not created anew.
    await place.json(["down", "agent_2"]);
    rmSync(join(place.folder, ".quorate/agent_2"), { recursive: true });
    expectRefused(
      await add(place, "agent_2"),
      1,
      "agent_2 is a member already, and its data is not in .quorate.",
      "quorate members remove agent_2",
    );
  });

  test("a command that failed half-way can be repeated", async () => {
    await using place = new Workplace();
    await detach(place);
    // Its log file can't be written.
    const log = join(place.folder, ".quorate/agent_2.log");
    mkdirSync(log);
    const refused = await add(place, "agent_2", "agent_3");
    expectRefused(refused, 1, "agent_2.log", "repeat the command");
    expect(await members(place)).toEqual(threeVoters.slice(0, 1));
    expect(existsSync(join(place.folder, ".quorate/agent_2/identity.json"))).toBe(true);
    rmdirSync(log);
    expect(await add(place, "agent_2", "agent_3")).toMatchObject({ code: 0, stderr: "" });
    expect(await members(place)).toEqual(threeVoters);
  });

  test("an impossible request gives one clear error", async () => {
    await using place = new Workplace();
    expectRefused(await place.run(["down"]), 1, "no agents here", "quorate up --detach");
    expectRefused(await add(place, "agent_2"), 1, "no agents here", "quorate up");
    await detach(place);
    expectRefused(
      await place.run(["down", "agent_7"]),
      1,
      "no agent agent_7 in .quorate",
      "There are: agent_1.",
    );
    expectRefused(await add(place, "a b"), 2, "not a name");
    mkdirSync(join(place.folder, ".quorate/notes"));
    writeFileSync(join(place.folder, ".quorate/notes/monday.txt"), "");
    expectRefused(await add(place, "notes"), 1, ".quorate/notes already exists");
    expect(readdirSync(join(place.folder, ".quorate/notes"))).toEqual(["monday.txt"]);
  });
});
