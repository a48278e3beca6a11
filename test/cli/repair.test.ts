/**
 * Goal: the other members repair a member whose journal is damaged, and it never votes with what is left of it. Method: real agents; a bit is
 * flipped in the journal of a stopped one.
 */
import { readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { rot } from "../support/rot.ts";
import { freePort } from "../support/runtime.ts";
import { Workplace, allGone, steady, type Running } from "./harness.ts";

/** Starts three agents that keep their leader, in the folders that `up` would use. Returns their process ids. */
async function steadyAgents(place: Workplace): Promise<number[]> {
  const port = await freePort(3);
  const agents = [0, 1, 2].map((at) => ({ id: `agent_${at + 1}`, address: `127.0.0.1:${port + at}` }));
  let cluster: string[] = [];
  const running: Running[] = [];
  for (const { id, address } of agents) {
    const peers = agents.flatMap((peer) => (peer.id === id ? [] : ["--peer", `${peer.id}=${peer.address}`]));
    const data = ["--data", join(".quorate", id)];
    const made = await place.json(["init", "--id", id, "--listen", address, ...peers, ...data, ...cluster]);
    cluster = ["--cluster", String(made["cluster"])];
    running.push(place.start(["agent", ...data, ...steady]));
  }
  await Promise.all(running.map(async (agent) => agent.shows(/leads in term/)));
  return running.map(({ pid }) => pid);
}

/** Like a copy that was interrupted: no block that is left is damaged. */
function cutShort(journal: string): void {
  for (const name of readdirSync(journal)) truncateSync(join(journal, name), 8 * 4096);
}

describe("a damaged journal", { timeout: 120_000 }, () => {
  test.each([rot, cutShort])(
    "is repaired by the others after %o: its agent is removed, starts empty, catches up and votes again",
    async (damage) => {
      await using place = new Workplace();
      await place.serve({ agents: 3 });
      for (let at = 0; at < 8; at++) await place.json(["put", `key-${at}`, String(at)]);
      await place.stopServing();
      damage(join(place.folder, ".quorate", "agent_3", "journal"));

      await place.up();
      const log = (): string => readFileSync(join(place.folder, ".quorate", "agent_3.log"), "utf8");
      const said = async (words: string): Promise<void> => {
        while (!log().includes(words)) await place.json(["put", "meanwhile", "1"]);
      };
      await said("neither votes nor acknowledges");
      await said("rejoins with an empty log");
      await said("repaired; this agent votes again");
      const { members } = (await place.json(["members"])) as unknown as {
        members: { id: string; part: string }[];
      };
      expect(members.map(({ id, part }) => `${id} ${part}`).toSorted()).toEqual([
        "agent_1 voter",
        "agent_2 voter",
        "agent_3 voter",
      ]);
      // From the damage until it started empty, it took part in nothing.
      const silence = log().slice(log().lastIndexOf("neither votes"), log().lastIndexOf("rejoins with"));
      expect(silence).not.toMatch(/leads in term|its voters/);
      const { agents } = (await place.json(["status"])) as unknown as {
        agents: { id: string; address: string }[];
      };
      const at = agents.find(({ id }) => id === "agent_3")?.address ?? "";
      expect(await place.json(["get", "key-5", "--local", "--agent", at])).toMatchObject({ value: 5 });
      const checked = await place.run(["journal", "check"]);
      expect([checked.code, checked.stdout]).toEqual([0, expect.stringContaining("agent_3")]);
    },
  );

  test("does not pass for sound when `recover` asks its agent", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 3 });
    for (let at = 0; at < 8; at++) await place.json(["put", `key-${at}`, String(at)]);
    await place.stopServing();
    rot(join(place.folder, ".quorate", "agent_3", "journal"));
    await place.serveOne(join(".quorate", "agent_3"));

    const recover = ["recover", "--data", join(".quorate", "agent_1")];
    const { stdout } = await place.run(recover);
    expect(stdout).toMatch(/agent_3 answers.*may be damaged/);
    expect(stdout).not.toContain("it can decide");
    // A busy agent looks the same, so --force still waits until it is stopped.
    const forced = await place.run([...recover, "--force"]);
    expect([forced.code, forced.stderr]).toEqual([1, expect.stringMatching(/NOT_LOST\n.*stop agent_3/)]);
  });

  test("is repaired, too, if the leader still remembers what the agent had acknowledged", async () => {
    await using place = new Workplace();
    const pids = await steadyAgents(place);
    for (let at = 0; at < 8; at++) await place.json(["put", `key-${at}`, String(at)]);
    const { leader } = (await place.json(["status"])) as { leader: string };
    const number = [1, 2, 3].find((one) => `agent_${one}` !== leader) ?? 0;
    const pid = pids[number - 1] ?? 0;
    process.kill(pid, "SIGKILL");
    await allGone([pid]);
    const folder = join(".quorate", `agent_${number}`);
    rot(join(place.folder, folder, "journal"));

    const back = place.start(["agent", "--data", folder, ...steady]);
    await back.shows(/rejoins with an empty log/);
    await back.shows(/repaired; this agent votes again/);
    expect(await place.json(["status"])).toMatchObject({ leader });
    await expect(back.end()).resolves.toBe(0);
  });

  test("is repaired, too, if the agent has to dial a leader that joined later and that it has forgotten", async () => {
    await using place = new Workplace();
    const { pids } = await place.up("--agents", "3");
    for (let at = 0; at < 8; at++) await place.json(["put", `key-${at}`, String(at)]);
    const newcomer = await newLeader(place);
    await kill(pids[2]);
    rot(join(place.folder, ".quorate", "agent_3", "journal"));

    const back = place.start(["agent", "--data", ".quorate/agent_3"]);
    await back.shows(/repaired; this agent votes again/);
    await expect(back.end()).resolves.toBe(0);
    await expect(newcomer.end()).resolves.toBe(0);
  });

  test("gives each agent of a cluster that grew from one its former part", async () => {
    await using place = new Workplace();
    const port = await freePort(3);
    const at = { a: `127.0.0.1:${port}`, b: `127.0.0.1:${port + 1}`, c: `127.0.0.1:${port + 2}` };
    const running = new Map<string, Running>();
    const start = async (id: string, words: RegExp, ...more: string[]): Promise<void> => {
      running.set(id, place.start(["agent", "--data", id, ...more]));
      await running.get(id)!.shows(words);
    };
    const ask = async (...words: string[]) => place.json([...words, "--agent", at.a, "--timeout", "30s"]);
    const write = async (): Promise<void> => {
      for (let count = 0; count < 20; count++) await ask("put", "key", String(count));
    };
    const damage = async (id: string): Promise<void> => {
      await running.get(id)!.end();
      rot(join(place.folder, id, "journal"));
    };
    for (const [id, listen] of Object.entries(at)) {
      await place.json([
        "init",
        "--id",
        id,
        "--listen",
        listen,
        "--data",
        id,
        ...(id === "a" ? [] : ["--join", at.a]),
      ]);
      await start(id, /listens on/);
    }
    await ask("members", "add", `b=${at.b}`, `c=${at.c}`, "--learner");
    await write();
    await ask("members", "remove", "c");
    await Promise.all([damage("b"), damage("c")]);
    await Promise.all([start("b", /is a learner again/), start("c", /stays out/)]);
    expect(await ask("members")).toMatchObject({
      members: [{ part: "voter" }, { id: "b", part: "learner" }],
    });

    // As if the repair of a voter had been interrupted.
    await running.get("c")!.end();
    writeFileSync(join("c", "repairs.json"), JSON.stringify({ main: "voter" }));
    await start("c", /votes again/);

    await ask("members", "promote", "b");
    await damage("a");
    await start("a", /votes again/, "--join", at.b);
  });

  test("of a single agent is an error, and nothing is created anew", async () => {
    await using place = new Workplace();
    await place.serve();
    for (let at = 0; at < 8; at++) await place.json(["put", `key-${at}`, String(at)]);
    await place.stopServing();
    rot(join(place.folder, ".quorate", "agent_1", "journal"));
    const { code, stderr } = await place.run(["agent", "--data", join(".quorate", "agent_1")]);
    expect(code).toBe(1);
    expect(stderr).toContain("DATA_CORRUPT");
  });

  test("R5: of a single agent is found if it was cut short, and only `recover` accepts the loss", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.json(["backup", "early"]);
    for (let at = 0; at < 8; at++) await place.json(["put", `key-${at}`, String(at)]);
    await place.stopServing();
    const data = ["--data", join(".quorate", "agent_1")];
    cutShort(join(data[1]!, "journal"));
    for (const command of [["journal", "check"], ["doctor"], ["agent"]]) {
      const { code, stdout, stderr } = await place.run([...command, ...data]);
      expect([code, stdout + stderr]).toEqual([1, expect.stringMatching(/journal .* entry \d+, but/)]);
    }
    const restore = ["restore", "early", "--data", "new", "--gates-from", ".quorate"];
    for (const command of [restore, ["recover", ...data], ["recover", "--force", ...data]])
      expect((await place.run(command)).stdout).toMatch(/journal .* entry \d+, but/);
    await place.json(["journal", "check"]);
    await place.serve();
    await place.json(["put", "again", "1"]);
  });
});

describe("an agent that was away", { timeout: 120_000 }, () => {
  test("finds a leader that joined meanwhile, although it is the one that has to dial", async () => {
    await using place = new Workplace();
    const { pids } = await place.up("--agents", "3");
    await kill(pids[0]);
    const newcomer = await newLeader(place);
    const back = place.start(["agent", "--data", ".quorate/agent_1"]);
    await back.shows(/its voters are .*agent_4/);
    await expect(back.end()).resolves.toBe(0);
    await expect(newcomer.end()).resolves.toBe(0);
  });
});

async function kill(pid = 0): Promise<void> {
  process.kill(pid, "SIGKILL");
  await allGone([pid]);
}

/** Adds a fourth agent and makes it the leader. */
async function newLeader(place: Workplace): Promise<ReturnType<Workplace["start"]>> {
  const { agents } = (await place.json(["status"])) as unknown as {
    agents: { id: string; address: string }[];
  };
  const known = agents.find(({ id }) => id === "agent_2")?.address ?? "";
  const listen = `127.0.0.1:${await freePort()}`;
  const data = ".quorate/agent_4";
  await place.json(["init", "--id", "agent_4", "--listen", listen, "--join", known, "--data", data]);
  const newcomer = place.start(["agent", "--data", data]);
  await newcomer.shows(/listens on/);
  await place.json(["members", "add", `agent_4=${listen}`, "--agent", known]);
  await place.json(["transfer", "--to", "agent_4", "--agent", known]);
  return newcomer;
}
