/**
 * Goal: people can change the members with commands while the group decides. Method: real processes; a cluster of one grows to three, its
 * leader is removed, and a dead member is replaced; all decisions are kept.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { freePort, until } from "../support/runtime.ts";
import { Workplace, steady, type Running } from "./harness.ts";

interface Listed {
  readonly leader: string | null;
  readonly members: readonly { readonly id: string; readonly part: string }[];
}

async function freeAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`;
}

/** Starts another agent that joins through `at`, and waits to be added. */
async function joins(
  place: Workplace,
  id: string,
  at: string,
  listen?: string,
): Promise<{ address: string; agent: Running }> {
  const address = listen ?? (await freeAddress());
  await place.json(["init", "--id", id, "--listen", address, "--join", at, "--data", id]);
  const agent = place.start(["agent", "--data", id, ...steady]);
  await agent.shows(/waits to be made a member/);
  return { address, agent };
}

async function list(place: Workplace, ...more: readonly string[]): Promise<Listed> {
  return (await place.json(["members", ...more])) as unknown as Listed;
}

const voters = ({ members }: Listed): string[] =>
  members
    .filter(({ part }) => part === "voter")
    .map(({ id }) => id)
    .toSorted();

describe("quorate members", { timeout: 120_000 }, () => {
  test("commands that add the same agents at once take turns, and --fresh knows their lock", async () => {
    await using place = new Workplace();
    await place.json(["up", "--detach"]);
    const add = async () => place.runProcess(["members", "add", "agent_2", "agent_3"]);
    const results = await Promise.all([add(), add(), add()]);
    expect(results.map(({ code, stderr }) => (code === 0 ? "" : stderr))).toEqual(["", "", ""]);
    expect(voters(await list(place))).toEqual(["agent_1", "agent_2", "agent_3"]);
    await place.json(["down"]);
    await place.json(["up", "--detach", "--fresh", "--yes"]);
    await place.json(["down"]);
  });

  test("taking back a replace keeps the old member, and a local backup skips one that was removed", async () => {
    await using place = new Workplace();
    await place.up("--agents", "3");
    const { agents } = JSON.parse(readFileSync(".quorate/agent_1/cluster.json", "utf8")) as {
      agents: { address: string }[];
    };
    const { address, agent } = await joins(place, "d", agents[0]!.address);
    await place.json(["members", "add", `d=${address}`, "--learner"]);
    agent.child.kill("SIGKILL");
    await agent.exited;
    await place.json(["put", "key", "1"]);
    const replacing = place.start(["members", "replace", "agent_1", `d=${address}`]);
    await until(async () => voters(await list(place)).length === 2, "agent_1 is to leave");
    replacing.child.kill("SIGKILL");
    await replacing.exited;
    expect((await place.run(["members", "remove", "d"])).stderr).toContain("members replace d agent_1=");
    const other = await joins(place, "e", agents[0]!.address);
    const second = await place.run(["members", "replace", "agent_1", `e=${other.address}`]);
    expect(second.stderr).toContain("has left, or is leaving");
    await place.json(["members", "replace", "d", `agent_1=${agents[0]!.address}`]);
    expect(voters(await list(place))).toHaveLength(3);

    await place.json(["members", "remove", "agent_1"]);
    const { version } = await place.json(["put", "key", "2"]);
    const { index } = await place.json(["backup", "local.snapshot", "--local"]);
    expect(index).toBeGreaterThanOrEqual(version as number);
  });

  test("one member grows to three while it decides; its leader leaves, a dead one is replaced", async () => {
    await using place = new Workplace();
    const first = await freeAddress();
    await place.json(["init", "--id", "a", "--listen", first, "--data", "a"]);
    const a = place.start(["agent", "--data", "a", ...steady]);
    await a.shows(/leads in term/);
    await place.json(["put", "before", "1", "--agent", first]);

    const b = await joins(place, "b", first);
    const c = await joins(place, "c", first);
    for (const [id, { address }] of [["b", b] as const, ["c", c] as const]) {
      await place.json(["members", "add", `${id}=${address}`, "--agent", first]);
      await place.json(["put", `with-${id}`, "2", "--agent", first]);
    }
    const three = await list(place, "--agent", first);
    expect([three.leader, voters(three)]).toEqual(["a", ["a", "b", "c"]]);

    // The leader itself is removed; b and c go on, and clients find them.
    await place.json(["members", "remove", "a", "--agent", first, "--agent", b.address]);
    const two = await list(place, "--agent", b.address);
    expect(voters(two)).toEqual(["b", "c"]);
    expect(two.leader).not.toBe("a");
    expect(await place.json(["get", "before", "--agent", b.address])).toMatchObject({ value: 1 });

    // d replaces c, which is already dead, and has all decisions.
    const d = await joins(place, "d", b.address);
    await place.json(["members", "add", `d=${d.address}`, "--agent", b.address]);
    await c.agent.end("SIGKILL");
    await place.json(["members", "remove", "c", "--agent", b.address, "--agent", d.address]);
    expect(voters(await list(place, "--agent", d.address))).toEqual(["b", "d"]);
    expect(await place.json(["get", "with-b", "--agent", d.address])).toMatchObject({ value: 2 });

    // After a restart, agents find each other at the addresses in the group's configuration, not at those in the folder.
    await d.agent.end("SIGTERM");
    const again = place.start(["agent", "--data", "d"]);
    await again.shows(/the link to b is up/);
    await place.json(["put", "after", "3", "--agent", d.address]);
  });

  test("an impossible change gives one clear error, and changes nothing", async () => {
    await using place = new Workplace();
    const first = await freeAddress();
    await place.json(["init", "--id", "a", "--listen", first, "--data", "a"]);
    await place.start(["agent", "--data", "a"]).shows(/leads in term/);
    const fails = async (code: number, says: RegExp, ...args: readonly string[]): Promise<void> => {
      const finished = await place.run(["members", ...args]);
      expect({ code: finished.code, stdout: finished.stdout }).toEqual({ code, stdout: "" });
      expect(finished.stderr).toMatch(says);
      expect(finished.stderr.trimEnd().split("\n")).toHaveLength(2);
    };
    await fails(2, /no voter left/, "remove", "a", "--agent", first);
    await fails(1, /Not a member of the group: z/, "promote", "z", "--agent", first);
    await fails(1, /earlier removal timed out, it has finished/, "remove", "z", "--agent", first);
    await fails(2, /not id=host:port/, "add", "b", "--agent", first);
    await fails(2, /is on another machine/, "add", "b=192.0.2.1:7400", "--agent", first);
    // No agent listens there, so the identity of the new member is unknown.
    const nobody = await freeAddress();
    await fails(1, /could not begin.*\(b\)/, "add", `b=${nobody}`, "--timeout", "2s", "--agent", first);
    expect((await list(place, "--agent", first)).members).toHaveLength(1);
    // An agent that was created to join must not found a group of its own.
    const refused = await place.run([
      "init",
      "--id",
      "b",
      "--listen",
      nobody,
      "--join",
      nobody,
      "--data",
      "b",
    ]);
    expect(refused.code).toBe(1);
    expect(refused.stderr).toMatch(/No agent answers/);
  });

  test("a replacement can take the address of a dead member, but not that of a running one", async () => {
    await using place = new Workplace();
    const first = await freeAddress();
    await place.json(["init", "--id", "a", "--listen", first, "--data", "a"]);
    const a = place.start(["agent", "--data", "a", ...steady]);
    await a.shows(/leads in term/);
    const b = await joins(place, "b", first);
    await place.json(["members", "add", `b=${b.address}`, "--learner", "--agent", first]);
    const early = await place.run([
      "init",
      "--id",
      "d",
      "--listen",
      b.address,
      "--join",
      first,
      "--data",
      "d",
    ]);
    expect([early.code, early.stderr]).toEqual([1, expect.stringContaining("The agent b runs at")]);
    await b.agent.end("SIGKILL");
    await a.shows(/the link to b is down/);
    await joins(place, "d", first, b.address);
    await place.json(["members", "replace", "b", `d=${b.address}`, "--agent", first]);
    // The others still report b at that address.
    await joins(place, "e", first);
  });

  test("no agents are started for more voters than a group can have", async () => {
    await using place = new Workplace();
    await place.serve();
    const { code, stderr } = await place.run(["members", "add", "b", "c", "d", "e", "f", "g", "h"]);
    expect([code, stderr]).toEqual([2, expect.stringContaining("at most 7 voters")]);
    expect(existsSync(".quorate/b")).toBe(false);
  });

  test("promoting a learner that is gone does not finish, and removing it cancels the change", async () => {
    await using place = new Workplace();
    const first = await freeAddress();
    await place.json(["init", "--id", "a", "--listen", first, "--data", "a"]);
    await place.start(["agent", "--data", "a", ...steady]).shows(/leads in term/);
    const [b, c] = [await joins(place, "b", first), await joins(place, "c", first)];
    await place.json(["members", "add", `c=${c.address}`, "--agent", first]);
    await place.json(["members", "add", `b=${b.address}`, "--learner", "--agent", first]);
    const mixedUp = await place.run(["members", "add", `c=${b.address}`, "--agent", first]);
    expect([mixedUp.code, mixedUp.stderr]).toEqual([1, expect.stringContaining("is b, not c")]);
    const ofLearner = await place.run(["members", "add", `b=${c.address}`, "--learner", "--agent", first]);
    expect([ofLearner.code, ofLearner.stderr]).toEqual([1, expect.stringContaining("is c, not b")]);
    const elsewhere = await freeAddress();
    await place.json(["init", "--id", "c", "--listen", elsewhere, "--data", "other"]);
    await place.start(["agent", "--data", "other"]).shows(/listens on/);
    const namesake = await place.run(["members", "add", `c=${elsewhere}`, "--agent", first]);
    expect([namesake.code, namesake.stderr]).toEqual([1, expect.stringContaining("another cluster")]);
    await b.agent.end("SIGKILL");
    const promoted = await place.run(["members", "promote", "b", "--timeout", "3s", "--agent", first]);
    expect([promoted.code, promoted.stderr]).toEqual([
      3,
      expect.stringContaining("has begun but is not finished"),
    ]);
    expect((await list(place, "--agent", first)).members).toContainEqual(
      expect.objectContaining({ id: "b", part: "joining" }),
    );
    const removed = await place.run(["members", "remove", "b", "--agent", first]);
    expect([removed.code, removed.stdout]).toEqual([0, expect.not.stringContaining("quorate down")]);
    expect(voters(await list(place, "--agent", first))).toEqual(["a", "c"]);
  });

  test("pitfall 26: an agent whose disk was wiped is not let in as the voter that it was, and comes back as a learner", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 3 });
    await place.json(["put", "k", "1"]);
    // Members recognize a founder by the first key that it shows, so each must have met it.
    const met = (id: string): string => join(place.folder, ".quorate", id, "peers.json");
    const hasMet = (path: string): boolean =>
      existsSync(path) && /"keys": \{[^}]*"agent_3"/.test(readFileSync(path, "utf8"));
    await until(() => ["agent_1", "agent_2"].every((id) => hasMet(met(id))), "both have met agent_3");
    await place.stopServing();
    const folder = join(place.folder, ".quorate", "agent_3");
    const identity = JSON.parse(readFileSync(join(folder, "identity.json"), "utf8")) as { cluster: string };
    const file = JSON.parse(readFileSync(join(folder, "cluster.json"), "utf8")) as {
      agents: { id: string; address: string }[];
    };
    const [one, two, three] = file.agents.map(({ address }) => address) as [string, string, string];
    rmSync(folder, { recursive: true });
    const running = ["agent_1", "agent_2"].map((id) =>
      place.start(["agent", "--data", join(".quorate", id)]),
    );
    await running[0]?.shows(/leads in term/);

    // Created anew under the same name and address, with the same founding members.
    const peers = ["--peer", `agent_1=${one}`, "--peer", `agent_2=${two}`];
    await place.json([
      "init",
      "--id",
      "agent_3",
      "--listen",
      three,
      ...peers,
      "--data",
      folder,
      "--cluster",
      identity.cluster,
    ]);
    const wiped = place.start(["agent", "--data", folder]);
    await running[1]?.shows(/agent_3 has another key than before/);
    await wiped.shows(/listens/);
    expect((await place.run(["status", "--agent", one])).stdout).toContain("folder was made anew");
    await wiped.end("SIGKILL");

    // Made to join, it is still refused as long as the group has not removed it.
    rmSync(folder, { recursive: true });
    await place.json(["init", "--id", "agent_3", "--listen", three, "--join", one, "--data", folder]);
    await place.start(["agent", "--data", folder]).shows(/waits to be made a member/);
    const early = await place.run(["members", "add", `agent_3=${three}`, "--agent", one]);
    expect([early.code, early.stderr]).toEqual([1, expect.stringContaining("members remove agent_3")]);
    expect((await place.run(["doctor", "--data", folder])).stdout).toContain("folder was made anew");

    // The correct way back: remove it, then add it again.
    await place.json(["members", "remove", "agent_3", "--agent", one]);
    await place.json(["members", "add", `agent_3=${three}`, "--agent", one]);
    expect(voters(await list(place, "--agent", one))).toEqual(["agent_1", "agent_2", "agent_3"]);
    expect(await place.json(["get", "k", "--agent", three])).toMatchObject({ value: 1 });
  });
});
