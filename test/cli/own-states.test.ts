/**
 * Goal: `backup`, `restore`, `recover` and HTTP respect the states of a user's program, whatever their names. Method: an agent of the library
 * writes, the command works on its folder, and the agent reads again.
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";

import { clusterIdText, newClusterId } from "../../src/files/cluster-id.ts";
import { moveToCluster } from "../../src/files/data-folder.ts";
import { groupName } from "../../src/core/ids.ts";
import { KindsFile } from "../../src/files/kinds-file.ts";
import { recoverByForce } from "../../src/files/recover.ts";
import { Agent, defineMachine, gates, map, queues } from "../../src/index.ts";
import { releasedPackage } from "../released/released-program.ts";
import { Workplace } from "./harness.ts";

type Running = Awaited<ReturnType<typeof Agent.start>>;

const id = "agent_1";
const raft = { mechanism: "raft", members: [id] } as const;
const slow = { timeoutMs: 20_000 };
const counter = defineMachine({
  version: 1,
  initial: () => ({ n: 0 }),
  commands: { add: (state, by: number) => (state.n += by) },
  queries: {},
});

/** `rules`: 1 makes a folder like the first release did. */
function setUp(rules?: number) {
  const place = new Workplace();
  onTestFinished(async () => place[Symbol.asyncDispose]());
  const old = join(place.folder, "old");
  Agent.init({ id, dataDir: old, cluster: clusterIdText(newClusterId(rules)) });
  const run = async <T>(folder: string, work: (agent: Running) => Promise<T>): Promise<T> => {
    await using agent = await Agent.start({ id, dataDir: join(place.folder, folder), listen: "127.0.0.1:0" });
    return await work(agent);
  };
  const backUp = async ({ address }: Running) => place.json(["backup", "saved", "--agent", address]);
  return { place, old, run, backUp };
}

const add = async (agent: Running) =>
  agent.group("main", { ...raft, state: { areas: counter } }).state.areas.add(1, slow);
const mapOf = (agent: Running, name: string) =>
  agent.group("main", { ...raft, state: { [name]: map<string>() } }).state[name]!;

describe("the states of a user's program", { timeout: 120_000 }, () => {
  test.each(["recorded", "guessed"])(
    "S32: recovery keeps a machine with a built-in name, with %s kinds",
    async (kinds) => {
      const { old, run } = setUp();
      await run("old", add);
      if (kinds === "guessed") rmSync(join(old, "kinds.json"));
      const { unmoved } = await recoverByForce(old, Date.now());
      expect([await run("old", add), unmoved]).toEqual([2, ["main"]]);
    },
  );

  test("S32: recovery adds no state to a group of the first release", async () => {
    const { old, run } = setUp(1);
    await run("old", async (agent) => mapOf(agent, "map").put("k", "v", slow));
    rmSync(join(old, "kinds.json"));
    // To move the group would take a snapshot with all the guessed states.
    expect(await recoverByForce(old, Date.now())).toMatchObject({ unmoved: ["main"] });
    expect(await run("old", async (agent) => mapOf(agent, "map").size(slow))).toBe(1);
  });

  test("S32: recovery adds no state that only an earlier program had", async () => {
    const { old, run } = setUp(1);
    const put = async (agent: Running) => mapOf(agent, "map").put("k", "v", slow);
    const before = await run("old", put);
    const kinds = new KindsFile(old);
    kinds.note(groupName("main"), new Map([["extra", "map"]]));
    kinds.save();
    await run("old", put);
    await recoverByForce(old, Date.now());
    expect(await run("old", put)).toBeGreaterThan(before);
  });

  test("S32: recovery moves a map of any name to unused versions, and refuses a damaged snapshot before any change", async () => {
    const { place, old, run, backUp } = setUp();
    const put = async (agent: Running) => mapOf(agent, "config").put("k", "v", slow);
    await run("old", async (agent) => [await put(agent), await backUp(agent), await put(agent)]);
    const snapshot = join(old, "snapshots", readdirSync(join(old, "snapshots"))[0]!);
    const [whole, identity] = [readFileSync(snapshot), readFileSync(join(old, "identity.json"))];
    writeFileSync(snapshot, whole.with(-9, ~whole.at(-9)!));
    await expect(recoverByForce(old, Date.now())).rejects.toMatchObject({ code: "DATA_CORRUPT" });
    expect(readFileSync(join(old, "identity.json"))).toEqual(identity);
    writeFileSync(snapshot, whole);
    expect(await place.json(["recover", "--data", "old", "--force"])).toMatchObject({ unmoved: [] });
    expect(await run("old", put)).toBeGreaterThan(1e15);
  });

  test("a backup of the first release takes gates that were added later, beside machines with later versions", async () => {
    const { place, run, backUp } = setUp();
    const url = pathToFileURL(join(releasedPackage("d6139df"), "dist/index.js"));
    const released = (await import(url.href)) as { Agent: typeof Agent };
    const dataDir = join(place.folder, "first");
    released.Agent.init({ id, dataDir });
    const first = await released.Agent.start({ id, dataDir, listen: "127.0.0.1:0" });
    onTestFinished(async () => first.close());
    await first
      .group("main", { ...raft, state: { areas: counter, motions: gates() } })
      .state.areas.add(1, slow);
    await backUp(first);
    await first.close();
    const areas = { ...counter, version: 2, migrate: (old: unknown) => old as { n: number } };
    const stateOf = (agent: Running) =>
      agent.group("main", { ...raft, state: { areas, motions: gates(), refunds: gates() } }).state;
    let runs = 0;
    await run("first", async (agent) => {
      await stateOf(agent).refunds.once("r", {}, () => ++runs);
      await place.json(["backup", "upgraded", "--agent", agent.address]);
    });
    await place.json(["restore", "saved", "--data", "later", "--gates-from", "first"]);
    await run(`later/${id}`, async (agent) => {
      await stateOf(agent).refunds.once("r", {}, () => ++runs);
      expect([runs, await stateOf(agent).areas.add(1, slow)]).toEqual([1, 2]);
    });
  });

  test("`doctor` checks the journal of the program's agent, and finds no problem", async () => {
    const { place, run } = setUp();
    await run("old", async (agent) => {
      await add(agent);
      const found = await place.json(["doctor", "--data", "old"]);
      expect(found).toMatchObject({ problems: 0 });
      expect(JSON.stringify(found)).toContain("its journal is sound");
    });
  });

  test("`log` shows a command of a user's state that is named like a routine one", async () => {
    const { place, run } = setUp();
    const commands = { renew: (state: { n: number }) => (state.n += 1) };
    const plans = defineMachine({ version: 1, initial: () => ({ n: 0 }), commands, queries: {} });
    await run("old", async (agent) => {
      await agent.group("shop", { ...raft, state: { plans } }).state.plans.renew();
      expect((await place.run(["log", "--group", "shop", "--data", "old"])).stdout).toContain("plans renew");
    });
  });

  test("HTTP and `log` go by the kinds of states and by the groups of the folder", async () => {
    const { place, run } = setUp();
    const get = async ({ address }: Running, path: string) => fetch(`http://${address}${path}?group=shop`);
    await run("old", async (agent) => {
      const { refunds } = agent.group("shop", { ...raft, state: { areas: counter, refunds: gates() } }).state;
      await expect(refunds.once("r", {}, () => JSON.parse("{") as number)).rejects.toThrow("JSON");
      expect(await (await get(agent, "/metrics")).text()).toContain(
        'gates_in_doubt{group="shop",machine="refunds"} 1',
      );
      expect(await (await get(agent, "/v1/areas")).text()).toContain("has no built-in state");
      expect((await get(agent, "/v1/overview")).status).toBe(200);
      expect((await place.run(["log", "--group", "shop", "--data", "old"])).stdout).toContain(
        "refunds enter r",
      );
    });
    expect(await run("old", async (agent) => (await get(agent, "/v1/map/k")).status)).toBe(503);
  });

  test("commands reach a running agent through its folder", async () => {
    const { place, run } = setUp();
    await run("old", async (agent) => {
      await add(agent);
      expect(await place.json(["status", "--url", "--data", "old"])).toEqual({
        url: `http://${agent.address}`,
      });
    });
    expect((await place.run(["status", "--data", "old"])).stderr).toMatch(/start its own program.*--data/);
  });

  test("`watch` fails if the group has no map", async () => {
    const { place, run } = setUp();
    await run("old", async (agent) => {
      await add(agent);
      const watched = await place.run(["watch", "k", "--agent", agent.address], AbortSignal.timeout(10_000));
      expect(watched.stderr).toContain('no state named "map"');
    });
  });

  test("`doctor` and the metrics miss nothing behind many groups and queues", async () => {
    const { place, run } = setUp();
    await run("old", async (agent) => {
      const { state } = agent.group("main", { ...raft, state: { queues: queues() } });
      await Promise.all(
        Array.from({ length: 1001 }, async (_, at) => state.queues.enqueue(`q${at}`, 1, slow)),
      );
      expect(await (await fetch(`http://${agent.address}/metrics`)).text()).toContain('queue="q999"');
      for (let at = 0; at < 32; at++) agent.group(`g${at}`, raft);
      agent.group("stuck", { mechanism: "raft", members: [id, "b", "c"] });
      expect((await place.run(["doctor", "--agent", agent.address])).stdout).toContain("group stuck");
    });
  });

  test("a new group begins with the newest version, and may later drop a state that it never used", async () => {
    const { run } = setUp();
    const doubling = defineMachine({
      ...counter,
      version: 2,
      earlier: counter,
      commands: { add: (state, by: number) => (state.n += 2 * by) },
    });
    const addBeside = (others: object) => async (agent: Running) =>
      agent.group("main", { ...raft, state: { doubling, ...others } }).state.doubling.add(1, slow);
    expect([await run("old", addBeside({ spare: map() })), await run("old", addBeside({}))]).toEqual([2, 4]);
  });

  test("a recovery that was killed after it had left its cluster can be repeated", async () => {
    const { place, run } = setUp();
    await place.json(["init", "--id", id, "--listen", "127.0.0.1:7400", "--data", "half"]);
    await run("half", add);
    moveToCluster(join(place.folder, "half"), newClusterId());
    await place.json(["recover", "--data", "half", "--force"]);
    expect(await run("half", add)).toBe(2);
  });

  test("a restore says that gates of another name need the program, also if only --gates-from has them", async () => {
    const { place, run, backUp } = setUp();
    await run("old", async (agent) => {
      const { state } = agent.group("main", { ...raft, state: { map: map(), refunds: gates() } });
      await state.map.put("k", 1, slow);
      await backUp(agent);
      await state.refunds.once("r", {}, () => 1);
    });
    const { stdout } = await place.run(["restore", "saved", "--data", "later", "--gates-from", "old"]);
    expect(stdout).toContain("Your own program has to host the group main");
  });

  test("S32: a restore keeps machines with built-in names, takes later gates of any name, and ends old watches", async () => {
    const { place, run, backUp } = setUp();
    const state = { areas: counter, config: map<number>(), unused: map<number>(), refunds: gates() };
    const stateOf = (agent: Running) => agent.group("main", { ...raft, state }).state;
    let runs = 0;
    const lost = await run("old", async (agent) => {
      const { areas, config, refunds } = stateOf(agent);
      await Promise.all([areas.add(1, slow), config.put("k", 1, slow)]);
      await backUp(agent);
      await refunds.once("r", {}, () => ++runs);
      return config.put("k", 2, slow);
    });
    const { stdout } = await place.run(["restore", "saved", "--data", "plain"]);
    expect(stdout).toContain("Your own program has to host the group main");
    await run(`plain/${id}`, async (agent) => {
      const { areas, config, unused } = stateOf(agent);
      expect(await areas.add(1, slow)).toBe(2);
      for (const each of [config, unused]) {
        await each.put("k", 3, slow);
        const changes = each.watch("", { from: lost + 1 })[Symbol.asyncIterator]();
        await expect(changes.next()).rejects.toMatchObject({ code: "COMPACTED" });
      }
    });
    // A rollback to a program without the gates.
    await run("old", async (agent) =>
      agent.group("main", { ...raft, state: { areas: counter, config: map() } }).status(),
    );
    await place.json(["restore", "saved", "--data", "later", "--gates-from", "old"]);
    await run(`later/${id}`, async (agent) => stateOf(agent).refunds.once("r", {}, () => ++runs));
    expect(runs).toBe(1);
    await run("old", async (agent) =>
      agent.group("main", { ...raft, state: { ...state, unused: gates() } }).status(),
    );
    const doubtful = await place.run(["restore", "saved", "--data", "third", "--gates-from", "old"]);
    expect(doubtful.stderr).toContain('"unused" has had two kinds');
  });
});
