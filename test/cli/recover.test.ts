/** Goal: a group that has lost its quorum for good continues from one survivor's disk, and no old member can rejoin it. Method: three real agents, two of whose folders are deleted. */
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { readAgentFolder } from "../../src/cli/cluster/cluster-folder.ts";
import { type AgentId, type GroupName, type LogIndex, type Term } from "../../src/core/ids.ts";
import { clusterIdText } from "../../src/files/cluster-id.ts";
import { DataFolder } from "../../src/files/data-folder.ts";
import { GroupMemory } from "../../src/files/group-memory.ts";
import type { GroupStatus } from "../../src/net/gateway.ts";
import { freePort } from "../support/runtime.ts";
import { Workplace, allGone } from "./harness.ts";

interface Shown {
  readonly changed: boolean;
  readonly cluster?: string;
  readonly groups: readonly {
    readonly group: string;
    readonly last: number;
    readonly voters: readonly string[];
  }[];
}

const [first, third] = [join(".quorate", "agent_1"), join(".quorate", "agent_3")];

/** Three stopped agents that have met, and have decided something. */
async function stoppedCluster(place: Workplace): Promise<void> {
  await place.serve({ agents: 3 });
  await place.json(["put", "key", "1"]);
  await place.stopServing();
}

/** Replaces the folder of agent_3 by an empty one, with the same address and cluster. */
async function makeThirdAnew(place: Workplace, as: "founder" | "newcomer"): Promise<void> {
  const { agents, cluster } = readAgentFolder(third).file;
  rmSync(third, { recursive: true });
  const own = ["--id", "agent_3", "--listen", agents[2]!.address, "--data", third];
  const peers = agents.slice(0, 2).flatMap(({ id, address }) => ["--peer", `${id}=${address}`]);
  if (as === "newcomer") await place.serveOne(first);
  const how =
    as === "founder" ? [...peers, "--cluster", clusterIdText(cluster)] : ["--join", agents[0]!.address];
  await place.json(["init", ...own, ...how]);
  await place.stopServing();
  // A newcomer's status is enough to tell, also for a survivor that has never seen its key.
  if (as === "newcomer") rmSync(join(first, "peers.json"));
}

function stopThirdForContradiction(): void {
  const [from, other, term] = ["agent_1" as AgentId, "agent_2" as AgentId, 1 as Term];
  const decided = { term, index: 1 as LogIndex };
  new GroupMemory(third).stop("main" as GroupName, { kind: "leaders", from, other, term, decided });
}

describe("quorate recover", { timeout: 120_000 }, () => {
  test("an agent with an empty disk can't be recovered, and is not changed", async () => {
    await using place = new Workplace();
    await place.json(["init", "--id", "a", "--listen", "127.0.0.1:7400", "--data", "a"]);
    const identity = (): string => readFileSync(join(place.folder, "a", "identity.json"), "utf8");
    const before = identity();
    const forced = await place.run(["recover", "--data", "a", "--force"]);
    expect([forced.code, forced.stderr]).toEqual([1, expect.stringContaining("nothing to recover from")]);
    expect(identity()).toBe(before);
  });

  test("a folder in use is not changed, and the advice is to let another recovery finish", async () => {
    await using place = new Workplace();
    await stoppedCluster(place);
    const before = readAgentFolder(first);
    using _ = await DataFolder.open(first);
    const { code, stderr } = await place.runProcess(["recover", "--data", first, "--force"]);
    expect(code).toBe(1);
    expect(stderr).toContain(`is in use by process ${process.pid}.  DATA_LOCKED`);
    expect(stderr).toContain("If another `quorate recover` runs, let it finish.");
    expect(readAgentFolder(first)).toEqual(before);
  });

  test("the survivor continues alone with all its data, and the old members can't reach it", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "3");
    for (const key of ["a", "b", "c"]) await place.json(["put", key, key]);
    const b = await place.json(["get", "b"]);
    const folder = join(".quorate", "agent_2");
    const busy = await place.run(["recover", "--data", folder, "--force"]);
    expect([busy.code, busy.stderr]).toEqual([1, expect.stringContaining("DATA_LOCKED")]);
    await up.end();
    await allGone(pids);

    // agent_1 answers, so it is not lost, and together they are enough.
    const whole = place.start(["agent", "--data", join(".quorate", "agent_1")]);
    await whole.shows(/Ctrl-C stops it/);
    // The command loses its first connection, as it does if it stands still before its hello.
    const dial = `function (...given) { Socket.prototype.connect = connect; return connect.apply(this, given).destroy(); }`;
    writeFileSync(
      "hang-up.cjs",
      `const { Socket } = require("node:net"), { connect } = Socket.prototype; Socket.prototype.connect = ${dial};`,
    );
    const unneeded = await place.runProcess(["recover", "--data", folder, "--force"], "", {
      NODE_OPTIONS: "-r ./hang-up.cjs",
    });
    expect([unneeded.code, unneeded.stderr]).toEqual([
      1,
      expect.stringContaining("No recovery is needed: agent_1 ("),
    ]);
    expect((await place.run(["recover", "--data", folder])).stdout).toMatch(
      /agent_1 answers.*\n.*\nStart it with `quorate agent/,
    );
    expect(await whole.end("SIGTERM")).toBe(0);

    const interrupted = await place.run(["recover", "--data", folder, "--force"], AbortSignal.abort());
    expect([interrupted.code, interrupted.stderr]).toEqual([
      130,
      expect.stringContaining("Nothing was changed"),
    ]);

    const looked = (await place.json(["recover", "--data", folder])) as unknown as Shown;
    expect(looked).toMatchObject({ agent: "agent_2", others: [], unasked: [], changed: false });
    expect(looked.groups).toEqual([
      expect.objectContaining({ group: "main", voters: ["agent_1", "agent_2", "agent_3"] }),
    ]);
    // agent_3 is lost for good; agent_1 will be started again, against the advice.
    rmSync(join(place.folder, ".quorate", "agent_3"), { recursive: true });
    const done = (await place.json(["recover", "--data", folder, "--force"])) as unknown as Shown;
    expect(done).toMatchObject({ agent: "agent_2", unmoved: [], unasked: [], changed: true });
    expect(done.groups[0]?.last).toBe(looked.groups[0]?.last);

    // The folder now has agents of two clusters. The hint must not suggest starting over.
    const both = await place.run(["status"]);
    expect([both.code, both.stderr]).toEqual([
      1,
      expect.stringContaining("agent_2 was recovered with --force"),
    ]);
    expect(both.stderr).not.toContain("--fresh");

    const survivor = place.start(["agent", "--data", folder]);
    const [, address = ""] = await survivor.shows(/listens on (127\.0\.0\.1:\d+)\. Ctrl-C/);
    await survivor.shows(/recovered by force, without a quorum/);
    const after = (await place.json(["put", "after", "1", "--agent", address])) as { version: number };
    // Versions from the lost members are not reused, and unchanged keys keep theirs.
    expect(after.version).toBeGreaterThan((done.groups[0]?.last ?? 0) + 1_000_000);
    expect(await place.json(["get", "b", "--agent", address])).toEqual(b);
    const ghost = place.start(["agent", "--data", join(".quorate", "agent_1")]);
    const [, old = ""] = await ghost.shows(/listens on (127\.0\.0\.1:\d+)\. Ctrl-C/);
    // Long enough for the client to try the survivor's address, which the old member reports.
    const cut = await place.run(["put", "lost", "1", "--agent", old, "--timeout", "2s"]);
    expect([cut.code, cut.stderr]).toEqual([1, expect.stringContaining("NO_QUORUM")]);
    const { members } = (await place.json(["members", "--agent", address])) as unknown as {
      members: { id: string }[];
    };
    expect(members.map(({ id }) => id)).toEqual(["agent_2"]);
    // The old names can join again with new folders.
    expect(await ghost.end("SIGTERM")).toBe(0);
    rmSync(join(place.folder, ".quorate", "agent_1"), { recursive: true });
    await place.json(["init", "--id", "agent_1", "--listen", old, "--join", address, "--data", "back"]);
    const back = place.start(["agent", "--data", "back"]);
    await back.shows(/listens on/);
    await place.json(["members", "add", `agent_1=${old}`, "--agent", address, "--timeout", "20s"]);
    expect(await place.json(["get", "b", "--agent", old, "--local"])).toMatchObject({ value: "b" });
    const note = readFileSync(join(place.folder, folder, "recoveries.jsonl"), "utf8");
    expect(JSON.parse(note)).toMatchObject({ cluster: done.cluster });
  });

  test("a leader that still decides with a small write quorum is not left behind", async () => {
    await using place = new Workplace();
    const choice = ["--mechanism", "paxos", "--replication-quorum", "1"];
    await place.json(["up", "--detach", "--agents", "3", ...choice]);
    const { agents } = (await place.json(["status"])) as { agents: { status: GroupStatus }[] };
    const followers = agents.flatMap(({ status }) => (status.role === "leader" ? [] : [status.self]));
    await place.json(["down", ...followers]);
    await place.json(["put", "later", "1"]);
    const forced = await place.run(["recover", "--data", join(".quorate", followers[0]!), "--force"]);
    expect([forced.code, forced.stderr]).toEqual([1, expect.stringContaining("NOT_LOST")]);
  });

  test.each<[string, (place: Workplace) => Promise<void> | void]>([
    ["whose new folder waits to join", async (place) => makeThirdAnew(place, "newcomer")],
    ["whose new folder lists the founders", async (place) => makeThirdAnew(place, "founder")],
    ["whose log contradicts the group", stopThirdForContradiction],
  ])("a member %s does not pass for sound", async (_, spoil) => {
    await using place = new Workplace();
    await stoppedCluster(place);
    await spoil(place);
    await place.serveOne(third);

    const { stdout } = await place.run(["recover", "--data", first]);
    expect(stdout).toMatch(/agent_3 answers.*takes no part/);
    expect(stdout).not.toContain("it can decide");
    const forced = await place.run(["recover", "--data", first, "--force"]);
    expect([forced.code, forced.stderr]).toEqual([1, expect.stringMatching(/NOT_LOST\n.*stop agent_3/)]);
  });

  test("a sound member counts, also if the survivor's list of keys is damaged", async () => {
    await using place = new Workplace();
    await stoppedCluster(place);
    await place.serveOne(third);
    expect((await place.run(["recover", "--data", first])).stdout).toContain("it can decide");
    writeFileSync(join(first, "peers.json"), "{");
    expect((await place.run(["recover", "--data", first])).stdout).toContain("it can decide");
  });

  test("a member that wants keys does not pass for lost, and --keys asks it", async () => {
    await using place = new Workplace();
    const port = await freePort(2);
    await place.json([
      "init",
      `a=127.0.0.1:${port}`,
      `b=127.0.0.1:${port + 1}`,
      "--data",
      "f",
      "--keys",
      "keys",
    ]);
    await place.json(["up", "--detach", "--data", "f"]);
    await place.json(["down", "a", "--data", "f"]);
    renameSync(join(place.folder, "f/a/keys.pem"), join(place.folder, "elsewhere.pem"));
    const recover = ["recover", "--data", "f/a"];
    expect((await place.run(recover)).stdout).toMatch(/b was not asked: it may be running.*--keys/);
    expect((await place.run([...recover, "--force"])).stderr).toMatch(/b could not be asked.*NOT_LOST/);
    expect((await place.run([...recover, "--force", "--keys", "elsewhere.pem"])).stderr).toContain(
      "NOT_LOST",
    );
  });

  test("a state that differed from the leader's is not taken over without a warning", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 1 });
    await place.json(["backup", "saved"]);
    await place.stopServing();
    const memory = new GroupMemory(first);
    memory.noteDiverged("main" as GroupName, { index: 1 as LogIndex, digest: new Uint8Array(4) });
    const recover = ["recover", "--data", first];
    const restore = ["restore", "saved", "--data", "new", "--gates-from", first];
    expect(await place.json(recover)).toMatchObject({ diverged: ["main"] });
    for (const command of [recover, restore, [...recover, "--force"]])
      expect((await place.run(command)).stdout).toMatch(/differed from .* leader's, and may be wrong/);
    expect(await place.json(recover)).toMatchObject({ diverged: [] });
  });

  test("a folder without an agent is refused, and nothing is created", async () => {
    await using place = new Workplace();
    const { code, stderr } = await place.run(["recover", "--data", ".", "--force"]);
    expect([code, stderr]).toEqual([2, expect.stringContaining("is not an agent's folder")]);
    expect(readdirSync(".")).toEqual([]);
  });
});
