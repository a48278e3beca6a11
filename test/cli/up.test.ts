/** Goal: `up` starts usable agents, and leaves nothing behind, however it ends. Method: real processes in a temporary folder; checks processes, sockets and locks. */
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { freePort, removeInUse, until } from "../support/runtime.ts";
import { Workplace, allGone, canMount, isAlive, leftBehind, takePort } from "./harness.ts";

interface StatusJson {
  readonly leader: string | null;
  readonly term: number;
  readonly agents: readonly {
    readonly id: string;
    readonly state: string;
    readonly status?: { role: string };
  }[];
}

/** Changes several keys at once: the first client gets the task, the second is told who has it. */
async function handOver(place: Workplace): Promise<void> {
  const open = await place.json(["put", "a=b", "task"]);
  const taking = ["transact", "--if", `a=b=${String(open["version"])}`, "--if", "owner=0", "--delete", "a=b"];
  const done = await place.run([...taking, "--put", "owner=ann", "--put", 'since={"day":1}']);
  expect(done).toMatchObject({ code: 0, stdout: expect.stringMatching(/^done, version \d+\n$/) as unknown });
  const { version } = await place.json(["get", "since"]);
  const late = await place.run([...taking, "--put", "owner=bob"]);
  const says = `Conflict: a=b does not exist; owner has version ${String(version)}: ann; nothing was changed.\n`;
  expect(late).toMatchObject({ code: 1, stdout: says });
  expect(await place.json(["transact", "--if", `owner=${String(version)}`])).toMatchObject({ kind: "done" });
}

describe("up", { timeout: 60_000 }, () => {
  test("three agents: put, get, cas, watch, status; then Ctrl-C leaves no process, socket or lock", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "3");
    expect(new Set(pids).size).toBe(3);

    const watch = place.start(["watch", "mod", "--from", "1"]);
    // Each runs in its own process, as from a shell.
    expect(await place.runProcess(["get", "model"])).toMatchObject({ code: 1, stdout: "" });
    const put = await place.runProcess(["put", "model", "v42", "--json"]);
    const { version } = JSON.parse(put.stdout) as { version: number };
    expect(await place.runProcess(["get", "model"])).toEqual({ code: 0, stdout: "v42\n", stderr: "" });
    expect(await place.json(["get", "model"])).toEqual({ key: "model", value: "v42", version });

    // An outdated version: nothing changes, and the exit code says so.
    expect(await place.runProcess(["cas", "model", String(version + 1), "v44"])).toMatchObject({ code: 1 });
    const swapped = await place.json(["cas", "model", String(version), '{"name":"v43"}']);
    expect(swapped).toMatchObject({ kind: "swapped" });
    expect(await place.run(["get", "model"])).toMatchObject({ stdout: '{"name":"v43"}\n' });

    await watch.shows(/v43/);
    expect(
      watch.stdout
        .trimEnd()
        .split("\n")
        .map((line) => line.split("  ").slice(1)),
    ).toEqual([
      ["model", "v42"],
      ["model", '{"name":"v43"}'],
    ]);
    expect(await watch.end()).toBe(0);
    await handOver(place);

    const status = (await place.statusWithLeader()) as unknown as StatusJson;
    expect(status.agents.map((agent) => agent.id)).toEqual(["agent_1", "agent_2", "agent_3"]);
    expect(status.agents.filter((agent) => agent.status?.role === "leader").map((agent) => agent.id)).toEqual(
      [status.leader],
    );

    // A terminal sends SIGINT to every process of the group, so the agents get it as well.
    for (const pid of pids) process.kill(pid, "SIGINT");
    await place.json(["put", "after", "1"]);
    expect(pids.every((pid) => isAlive(pid))).toBe(true);
    expect(await up.end("SIGINT")).toBe(0);
    await allGone(pids);
    expect(leftBehind(join(place.folder, ".quorate"))).toEqual([]);
  });

  test("decisions survive a restart; --fresh starts a new cluster, but only when confirmed", async () => {
    await using place = new Workplace();
    const first = await place.up("--agents", "1");
    await place.json(["put", "kept", "yes"]);
    expect(await first.up.end()).toBe(0);

    const second = await place.up();
    expect(second.up.stdout).toContain('"continued":true');
    expect(await place.run(["get", "kept"])).toMatchObject({ stdout: "yes\n" });
    const { version } = (await place.json(["put", "kept", "yes"])) as { version: number };
    expect(await second.up.end()).toBe(0);

    const refused = await place.run(["up", "--fresh"]);
    expect(refused.code).toBe(2);
    expect(refused.stderr).toMatch(/move aside what is in \.quorate, the data of agent_1, last written 20/);
    expect(refused.stderr).toContain("--yes");
    const third = await place.up("--fresh", "--yes", "--agents", "1");
    expect(await place.run(["get", "kept"])).toMatchObject({ code: 1 });
    // A client with an old version must not match a new value.
    const anew = (await place.json(["put", "kept", "no"])) as { version: number };
    expect(anew.version).toBeGreaterThan(version + 1_000_000);
    expect(await third.up.end()).toBe(0);
    // The old data was moved aside, and still works there.
    const [, movedTo = ""] = /"movedTo":"([^"]+)"/.exec(third.up.stdout) ?? [];
    const before = await place.up("--data", movedTo);
    expect(await place.run(["get", "kept", "--data", movedTo])).toMatchObject({ stdout: "yes\n" });
    expect(await before.up.end()).toBe(0);
  });

  test("--fresh with a wrong quorum leaves the data where it is", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.stopServing();
    expect(await place.run(["up", "--fresh", "--yes", "--election-quorum", "5"])).toMatchObject({ code: 2 });
    expect(await place.run(["journal", "check"])).toMatchObject({ code: 0 });
  });

  test("warns of a new pbft group that is too small, and gives no advice to add members", async () => {
    await using place = new Workplace();
    const started = await place.run(["up", "--detach", "--mechanism", "pbft"]);
    expect(started).toMatchObject({ code: 0, stdout: /Try:.*\n *Stop:/, stderr: /tolerates no liar/ });
  });

  test("--fresh reuses no versions with PBFT either, nor after a failed attempt", async () => {
    await using place = new Workplace();
    const choice = ["--agents", "1", "--mechanism", "pbft"];
    const first = await place.up(...choice);
    const { version } = (await place.json(["put", "kept", "yes"])) as { version: number };
    expect(await first.up.end()).toBe(0);
    const { port, server } = await takePort();
    const failed = await place.run(["up", "--fresh", "--yes", "--port", String(port), ...choice]);
    server.close();
    expect(failed.stderr).toContain("ADDRESS_IN_USE");
    const second = await place.up("--fresh", "--yes", ...choice);
    const anew = (await place.json(["put", "kept", "no"])) as { version: number };
    expect(anew.version).toBeGreaterThan(version + 1_000_000);
    expect(await second.up.end()).toBe(0);
  });

  test.skipIf(process.platform !== "linux")(
    "Ctrl-C during the start leaves no process, and is not reported as a bug",
    async () => {
      await using place = new Workplace();
      // These agents start slowly, so Ctrl-C comes before they handle it.
      const slow = join(place.folder, "slow.cjs");
      writeFileSync(
        slow,
        'if (process.argv[2] === "agent") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 25_000);',
      );
      for (const [args, whom] of [
        [["up", "--agents", "4"], "all"],
        [["up"], "up"],
        [["up"], "agents"],
        [["tour"], "all"],
      ] as const) {
        const up = place.start(args, { NODE_OPTIONS: `--require ${slow}` });
        let agents: number[] = [];
        await until(() => {
          agents = childrenOf(up.pid);
          return agents.length === 4;
        }, "they are started");
        // A terminal signals every process of the group, and the order is random: on a busy machine up may see its agents end before it gets the
        // signal itself. Other senders signal only up.
        if (whom !== "up") for (const pid of agents) process.kill(pid, "SIGINT");
        const code = await (whom === "agents" ? up.exited : up.end("SIGINT"));
        expect(code).toBe(130);
        expect(up.stderr).toContain("Interrupted before all agents were running.  ABORTED");
        expect(up.stderr.trimEnd().split("\n")).toHaveLength(2);
        await allGone(agents);
        expect(leftBehind(join(place.folder, ".quorate"))).toEqual([]);
      }
    },
  );

  test("kill -9 of up itself: its agents notice it and end by themselves", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "2");
    await up.end("SIGKILL");
    await allGone(pids);
    // The folder is free again, because the lock ended with its holder.
    const next = await place.up();
    expect(await next.up.end()).toBe(0);
    expect(leftBehind(join(place.folder, ".quorate"))).toEqual([]);
  });

  test("Ctrl-C during a call without effect gives exit code 130", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "3");
    const { leader } = (await place.statusWithLeader()) as unknown as StatusJson;
    const others = pids.filter((_, at) => leader !== `agent_${at + 1}`);
    for (const pid of others) process.kill(pid, "SIGSTOP");
    const get = place.start(["get", "k", "--timeout", "20s"]);
    // A suspended agent is silent, not down: its process exists.
    await until(async () => {
      const { agents } = (await place.json(["status"])) as unknown as StatusJson;
      return agents.filter(({ state }) => state === "silent").length === 2;
    }, "they are silent");
    expect(await get.end()).toBe(130);
    expect(get.stderr).toContain("ABORTED");
    for (const pid of others) process.kill(pid, "SIGCONT");
    expect(await up.end()).toBe(0);
  });

  test("an agent that ends is shown as down, and is not restarted", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "3");
    const status = (await place.statusWithLeader()) as unknown as StatusJson;
    const leader = status.agents.findIndex((agent) => agent.id === status.leader);
    process.kill(pids[leader]!, "SIGKILL");
    await up.shows(/"state":"down","note":"killed by SIGKILL"/);
    // A split vote costs another term.
    const [, term = ""] = await up.shows(/"state":"down"[^]*"agent":"agent_\d","state":"leader, term (\d+)"/);
    expect(Number(term)).toBeGreaterThan(status.term);
    // The two others are a majority.
    expect(await place.run(["put", "k", "v"])).toMatchObject({ code: 0 });
    const later = (await place.json(["status", "--timeout", "20s"])) as unknown as StatusJson;
    expect(later.agents[leader]).toMatchObject({ id: status.leader, state: "down" });
    expect(later.agents.filter((agent) => agent.state === "running")).toHaveLength(2);
    expect(await up.end()).toBe(0);
    // Also the killed agent's socket and lock are gone.
    expect(leftBehind(join(place.folder, ".quorate"))).toEqual([]);
  });

  test("an agent that is restarted by hand is shown as up again, and Ctrl-C leaves it running", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "3");
    process.kill(pids[1]!, "SIGKILL");
    await up.shows(/"agent":"agent_2","state":"down"/);
    const upAgain = /"agent_2","state":"down"[^]*"agent_2","state":"(?:up|leader, term \d+)".*"pid":(\d+)/;
    const byHand = place.start(["agent", "--data", ".quorate/agent_2", "--json"]);
    const [, pid = ""] = await up.shows(upAgain);
    expect(Number(pid)).toBe(byHand.pid);
    expect(await up.end()).toBe(0);
    expect(isAlive(byHand.pid)).toBe(true);
    expect(await byHand.end()).toBe(0);
    expect(leftBehind(join(place.folder, ".quorate"))).toEqual([]);

    // When it ends while up is running, it is shown as down again.
    const again = await place.up();
    process.kill(again.pids[1]!, "SIGKILL");
    await again.up.shows(/"agent":"agent_2","state":"down"/);
    const next = place.start(["agent", "--data", ".quorate/agent_2", "--json"]);
    await again.up.shows(upAgain);
    const before = again.up.stdout.length;
    expect(await next.end()).toBe(0);
    await until(() => again.up.stdout.slice(before).includes('"agent":"agent_2","state":"down"'), "down");
    expect(await again.up.end()).toBe(0);
  });

  test("accepts the write quorum that founded the cluster, although half counts as a majority", async () => {
    await using place = new Workplace();
    const choice = ["--data", "two", "--mechanism", "paxos", "--replication-quorum", "1"];
    const port = await freePort(2);
    await place.json(["init", `a=127.0.0.1:${port}`, `b=127.0.0.1:${port + 1}`, ...choice]);
    expect(await place.run(["up", "--detach", ...choice])).toMatchObject({ code: 0 });
  });
});

describe("a folder that is removed while its agents run", { timeout: 60_000 }, () => {
  test("ends the agents and up, with one clear error", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "2");
    const byHand = place.start(["agent", "--data", join(await otherAgent(place), "agent_1")]);
    await byHand.shows(/leads in term/);
    for (const folder of [".quorate", "other"]) await removeInUse(join(place.folder, folder));
    expect(await up.exited).toBe(1);
    await allGone(pids);
    expect(await byHand.exited).toBe(1);
    for (const { stderr } of [up, byHand]) expect(stderr).toContain("was removed or moved while");
    expect(existsSync(join(place.folder, ".quorate"))).toBe(false);
  });
});

test(
  "a worker finds an agent that has joined since, after its own is gone",
  { timeout: 60_000 },
  async () => {
    await using place = new Workplace();
    await place.json(["up", "--detach", "--port", String(await freePort(2))]);
    const worker = place.start(["queue", "work", "jobs", "--", "cat"]);
    await place.json(["queue", "enqueue", "jobs", "first"]);
    await worker.shows(/first/);
    await place.json(["members", "add", "agent_2"]);
    await place.json(["down"]);
    rmSync(join(place.folder, ".quorate/agent_1"), { recursive: true });
    await place.json(["recover", "--data", ".quorate/agent_2", "--force"]);
    await place.json(["up", "--detach"]);
    await place.json(["queue", "enqueue", "jobs", "second"]);
    await worker.shows(/second/);
  },
);

describe("a member whose data is gone", { timeout: 60_000 }, () => {
  test("is reported in one line while the others are a majority, and not created anew", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 3 });
    await place.json(["put", "kept", "yes"]);
    await place.stopServing();
    // The first agent, to show that the others' folders name the cluster as well.
    rmSync(join(place.folder, ".quorate/agent_1"), { recursive: true });

    const up = place.start(["up"]);
    await up.shows(/ready after/);
    expect(up.stdout).toContain("3 agents, 2 processes");
    const told = up.stdout.split("\n").filter((line) => line.includes("agent_1"));
    expect(told).toHaveLength(1);
    expect(told[0]).toMatch(
      /agent_1 is not started: Its data is not here.* can't be reached at .* either.*start the agent there.*restore its latest state/,
    );
    expect(await place.run(["get", "kept"])).toMatchObject({ stdout: "yes\n" });
    expect(await place.run(["put", "k", "v"])).toMatchObject({ code: 0 });
    const status = await place.run(["status"]);
    expect(status.code).toBe(0);
    expect(status.stdout).toMatch(/agent_1: not reached from here: No agent answers at/);
    expect(await up.end()).toBe(0);
    expect(readdirSync(join(place.folder, ".quorate"))).not.toContain("agent_1");
  });

  test("is not mistaken for an agent of another project that has got its port", async () => {
    await using place = new Workplace();
    const port = String(await freePort(2));
    await (await place.up("--agents", "2", "--port", port)).up.end();
    rmSync(join(place.folder, ".quorate/agent_1"), { recursive: true });
    await place.up("--data", "other", "--port", port);
    for (const args of [["put", "k", "v"], ["status"], ["backup", "file"]]) {
      const { code, stdout, stderr } = await place.run(args);
      expect([code, stdout + stderr]).toEqual([
        1,
        expect.stringMatching(/another cluster[^]*CANNOT_CONNECT/),
      ]);
    }
  });

  test("is not needed, and then not reported, once it was removed from the group", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 2 });
    await place.json(["members", "remove", "agent_2"]);
    await place.stopServing();
    rmSync(join(place.folder, ".quorate/agent_2/cluster.json"));
    await (await place.up()).up.end();
    rmSync(join(place.folder, ".quorate/agent_2"), { recursive: true });
    const next = await place.up();
    expect(next.pids).toHaveLength(1);
    expect(next.up.stdout).not.toContain("agent_2");
    expect(await next.up.end()).toBe(0);
  });

  test("is not needed if it is a learner, and no learner stands in for a voter", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 2 });
    await place.json(["members", "demote", "agent_2"]);
    await place.stopServing();
    const file = join(place.folder, ".quorate/agent_1/cluster.json");
    renameSync(file, "kept");
    expect((await place.run(["up"])).stderr).toContain("0 of 1 agents run, but 1 is needed. agent_1: ");
    renameSync("kept", file);
    rmSync(join(place.folder, ".quorate/agent_2/cluster.json"));
    expect(await (await place.up()).up.end()).toBe(0);
  });

  test("stops up if the others are not a majority, with their number and what to do", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 3 });
    await place.stopServing();
    for (const id of ["agent_1", "agent_3"]) {
      rmSync(join(place.folder, ".quorate", id), { recursive: true });
    }
    const { code, stderr } = await place.run(["up"]);
    expect(code).toBe(1);
    expect(stderr).toMatch(
      /1 of 3 agents run, but 2 are needed\. agent_1: Its data is not here.*DATA_MISSING/,
    );
    expect(stderr).not.toContain("--fresh");
    expect(stderr.trimEnd().split("\n")).toHaveLength(2);
    const there = readdirSync(join(place.folder, ".quorate"));
    expect(there).not.toContain("agent_1");
    expect(there).not.toContain("agent_3");
  });

  test("counts against the quorum of the current members, not of the founding ones", async () => {
    await using place = new Workplace();
    const { up } = await place.up("--agents", "1");
    await place.json(["members", "add", "agent_2", "agent_3"]);
    await up.end();
    await place.run(["down"]);
    for (const id of ["agent_2", "agent_3"]) rmSync(join(place.folder, ".quorate", id, "cluster.json"));
    const { code, stderr } = await place.run(["up"]);
    expect(code).toBe(1);
    expect(stderr).toMatch(/1 of 3 agents run, but 2 are needed\. agent_2: There is no cluster file/);
  });

  test("a single agent that lacks just a file: nothing is created in its place", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.json(["put", "kept", "yes"]);
    await place.stopServing();
    const path = join(place.folder, ".quorate/agent_1/identity.json");
    const identity = readFileSync(path);
    rmSync(path);
    const { code, stderr } = await place.run(["up"]);
    expect([code, stderr]).toEqual([1, expect.stringContaining("DATA_MISSING")]);
    writeFileSync(path, identity);
    const next = await place.up();
    expect(await place.run(["get", "kept"])).toMatchObject({ stdout: "yes\n" });
    expect(await next.up.end()).toBe(0);
  });

  test("counts as lost if just one file is missing or wrong, and is back once the file is restored", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 3 });
    await place.stopServing();
    for (const [name, damage] of [
      ["identity.json", (path: string) => rmSync(path)],
      ["cluster.json", (path: string) => writeFileSync(path, "nonsense")],
      ["key.pem", (path: string) => rmSync(path)],
    ] as const) {
      const path = join(place.folder, ".quorate/agent_1", name);
      const before = readFileSync(path);
      damage(path);
      const next = await place.up();
      await next.up.shows(/"agent":"agent_1","state":"down"/);
      expect(await place.run(["put", "k", "v"])).toMatchObject({ code: 0 });
      expect(await next.up.end()).toBe(0);
      writeFileSync(path, before);
    }
    const whole = await place.up();
    expect(whole.pids.filter((pid) => pid > 0)).toHaveLength(3);
    expect(whole.up.stdout).not.toContain('"state":"down"');
    expect(await whole.up.end()).toBe(0);
  });
});

describe("an agent that lost its disk and joined anew by hand", { timeout: 60_000 }, () => {
  test("starts with the others at its new address; ports that the group has decided can't be changed", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 3 });
    await place.json(["put", "kept", "yes"]);
    await place.stopServing();
    rmSync(join(place.folder, ".quorate/agent_1"), { recursive: true });

    const second = await place.up();
    await place.json(["members", "remove", "agent_1"]);
    const { agents } = (await place.json(["status"])) as { agents: { address: string }[] };
    const address = `127.0.0.1:${await freePort()}`;
    const data = ".quorate/agent_1";
    await place.json([
      "init",
      "--id",
      "agent_1",
      "--listen",
      address,
      "--join",
      agents[1]!.address,
      "--data",
      data,
    ]);
    const back = place.start(["agent", "--data", data]);
    await back.shows(/waits to be made a member/);
    await place.json(["members", "add", `agent_1=${address}`]);
    await second.up.end();
    expect(await back.end()).toBe(0);

    const third = await place.up();
    expect(third.pids.filter((pid) => pid > 0)).toHaveLength(3);
    expect(third.up.stdout).toContain(address);
    expect(await place.json(["get", "kept"])).toMatchObject({ value: "yes" });
    await third.up.end();
    const moved = await place.run(["up", "--port", "7400"]);
    expect([moved.code, moved.stderr]).toEqual([1, expect.stringContaining("Leave out --port")]);
  });
});

describe("what up refuses", { timeout: 60_000 }, () => {
  test("a second up on the same folder names the process that runs it, and what to do", async () => {
    await using place = new Workplace();
    const { up } = await place.up("--agents", "1");
    const second = await place.run(["up"]);
    expect(second.code).toBe(1);
    expect(second.stderr).toContain(`already running, started by process ${up.pid}`);
    expect(second.stderr).toContain("quorate status");
    expect(second.stderr.trimEnd().split("\n")).toHaveLength(2);
    const fresh = await place.run(["up", "--fresh", "--yes"]);
    expect(fresh.stderr).toContain("already running");
    // The agent's own lock keeps a second process out, too.
    const agent = await place.run(["agent", "--data", ".quorate/agent_1"]);
    expect(agent.code).toBe(1);
    expect(agent.stderr).toContain("DATA_LOCKED");
    expect(await place.run(["put", "k", "still here"])).toMatchObject({ code: 0 });
    expect(await up.end()).toBe(0);
  });

  test("a folder that --fresh moves while up locks it is in use, and not a bad disk", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.stopServing();
    // The folder moves just before the lock is taken.
    writeFileSync(
      "move.cjs",
      `const fs = require("node:fs"), { linkSync } = fs;
      fs.linkSync = (...given) => { fs.renameSync(".quorate", "moved"); linkSync(...given); };`,
    );
    const { code, stderr } = await place.runProcess(["up"], "", { NODE_OPTIONS: "-r ./move.cjs" });
    expect([code, stderr]).toEqual([1, expect.stringMatching(/\.quorate is in use: .*DATA_LOCKED/)]);
    expect(existsSync(".quorate")).toBe(false);
  });

  test("a port in use: it says which one and what to do, and leaves no process", async () => {
    await using place = new Workplace();
    const { port, server } = await takePort();
    try {
      const { code, stderr } = await place.run(["up", "--agents", "2", "--port", String(port)]);
      expect(code).toBe(1);
      expect(stderr).toContain(`127.0.0.1:${port}`);
      expect(stderr).toContain("ADDRESS_IN_USE");
      expect(stderr).toContain("--port");
      expect(stderr).not.toContain("    at ");
      expect(existsSync(join(place.folder, ".quorate"))).toBe(false);
    } finally {
      server.close();
    }
    // No folder was created that would keep asking for that port, so another number of agents works, too. Just one, because the next port may
    // be taken as well.
    const { up } = await place.up("--agents", "1", "--port", String(port));
    expect(up.stdout).toContain(`127.0.0.1:${port}`);
    expect(await up.end()).toBe(0);
    const again = await takePort(port);
    const { code, stderr } = await place.run(["up"]);
    again.server.close();
    expect(code).toBe(1);
    expect(stderr).toContain("ADDRESS_IN_USE");
  });

  test("a number of agents that differs from the folder's, or a folder with other files", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.stopServing();
    // A killed `members add` leaves such a folder, which is no agent.
    cpSync(
      join(place.folder, ".quorate/agent_1/key.pem"),
      join(place.folder, ".quorate/agent_2.new-0123abcd/key.pem"),
    );
    expect((await place.run(["up", "--data", ".quorate/agent_1"])).stderr).toContain("of a single agent");
    const other = await place.run(["up", "--agents", "3"]);
    expect(other).toMatchObject({ code: 1 });
    expect(other.stderr).toContain("holds 1 agent, not 3");
    const strange = await place.run(["up", "--data", "."]);
    expect(strange).toMatchObject({ code: 1 });
    expect(strange.stderr).toContain("not from quorate");
    mkdirSync("notes");
    writeFileSync("notes/lock-order.md", "");
    expect((await place.run(["up", "--data", "notes"])).stderr).toContain("not from quorate");
    expect(existsSync(join(place.folder, ".quorate/agent_1/key.pem"))).toBe(true);
  });

  test.skipIf(!canMount())("a full disk, and one that is read-only", async () => {
    await using place = new Workplace();
    const small = join(place.folder, "small");
    spawnSync("mkdir", [small]);
    spawnSync("mount", ["-t", "tmpfs", "-o", "size=1m", "tmpfs", small]);
    try {
      const { code, stderr } = await place.run(["up", "--agents", "1", "--data", join(small, "q")]);
      expect(code).toBe(1);
      expect(stderr).toMatch(/no room|full/);
      expect(stderr).toContain("Make room");
      expect(stderr).not.toContain("    at ");
      // There is not even room for a key. The message is the same.
      writeFileSync(join(small, "fill"), "");
      spawnSync("dd", ["if=/dev/zero", `of=${join(small, "fill")}`, "bs=1k", "count=2048"]);
      const init = await place.run([
        "init",
        "--id",
        "a",
        "--listen",
        "127.0.0.1:7400",
        "--data",
        join(small, "a"),
      ]);
      expect(init.code).toBe(1);
      expect(init.stderr).toContain(`There is no room left for ${join(small, "a")}.  DISK_FULL`);
      // On a read-only disk the error names the folder, and a journal can still be checked.
      rmSync(join(small, "fill"));
      spawnSync("mount", ["-o", "remount,ro", small]);
      const up = await place.run(["up", "--data", join(small, "q")]);
      expect(up.code).toBe(1);
      expect(up.stderr).toContain(`${join(small, "q")} can't be used: `);
      expect(up.stderr).toContain("read-only");
      expect(await place.run(["journal", "check", "--data", join(small, "q")])).toMatchObject({ code: 0 });
    } finally {
      spawnSync("umount", [small]);
    }
  });
});

/** Creates the folder of a single agent, which is not running. */
async function otherAgent(place: Workplace): Promise<string> {
  await place.serve({ data: "other" });
  await place.stopServing();
  return "other";
}

/** The ids of its child processes, as Linux reports them. */
function childrenOf(pid: number): number[] {
  const text = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
  return text === "" ? [] : text.split(" ").map(Number);
}
