/**
 * Goal: gossip groups behave the same within one process, on an agent, and through a client. Method: one suite for all
 * three, with real timers and sockets. Each step waits for a condition, never for a fixed time. Its tests mostly wait
 * for rounds of gossip, so they run concurrently.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test, type TestContext } from "vitest";
import { rejectionOf } from "../../test/support/rejection-of.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { Agent, connect, type Host } from "./agent-face.ts";
import { counters, highest, merged, sets, shared, versions } from "../faces/shared/shared-kinds.ts";
import { createConsensus } from "./create-consensus.ts";
import { leases } from "../faces/state-kinds.ts";
import type { FleetStatus, Gossip } from "../faces/types.ts";

const state = {
  load: shared<number>(),
  hits: counters(),
  peak: highest(),
  tags: sets<string>(),
  draft: versions<string>(),
};
type Fleet = Gossip<typeof state>;

/** Two handles of one fleet, at different agents. */
type SetUp = (context: TestContext) => Promise<readonly [Fleet, Fleet]>;

const inProcess: SetUp = async (context) => {
  const first = createConsensus("gossip", "a", ["b", "c"], { state, network: new MemoryNetwork() });
  const second = first.peer("b");
  context.onTestFinished(async () => {
    await Promise.all([first.close(), second.close()]);
  });
  return [first, second];
};

async function agents(context: TestContext): Promise<{ hosts: Host[]; addresses: string[] }> {
  const place = mkdtempSync(join(tmpdir(), "quorate-gossip-"));
  context.onTestFinished(async () => rmSync(place, { recursive: true, force: true }));
  const hosts: Host[] = [];
  const addresses: string[] = [];
  let cluster: string | undefined;
  for (const id of ["a", "b"]) {
    const dataDir = join(place, id);
    ({ cluster } = Agent.init({ id, dataDir, cluster }));
    const agent = await Agent.start({ id, dataDir, listen: "127.0.0.1:0", join: addresses });
    context.onTestFinished(async () => agent.close());
    hosts.push(agent);
    addresses.push(agent.address);
  }
  return { hosts, addresses };
}

const handleOf = (host: Host): Fleet => host.group("things", { mechanism: "gossip", state });

/** Wait until each knows the other. */
async function met(fleets: readonly [Fleet, Fleet]): Promise<readonly [Fleet, Fleet]> {
  for (const fleet of fleets) await until(fleet, ({ members }) => members.length >= 2);
  return fleets;
}

const ofAgents: SetUp = async (context) => {
  const { hosts } = await agents(context);
  return met([handleOf(hosts[0]!), handleOf(hosts[1]!)]);
};

const ofClients: SetUp = async (context) => {
  const { addresses } = await agents(context);
  const open = async (address: string): Promise<Fleet> => {
    const client = await connect({ agents: [address], pin: true });
    context.onTestFinished(async () => client.close());
    return handleOf(client);
  };
  return met([await open(addresses[0]!), await open(addresses[1]!)]);
};

async function until(fleet: Fleet, isSo: (status: FleetStatus) => boolean): Promise<void> {
  for await (const status of fleet.watch()) if (isSo(status)) return;
}

const setUps: [string, SetUp][] = [
  ["in one process", inProcess],
  ["through agents", ofAgents],
  ["through clients", ofClients],
];

describe.concurrent.each(setUps)("a fleet %s", (_, setUp) => {
  test("one agent gets the value that another has set", async (context) => {
    const [first, second] = await setUp(context);
    await first.startGossip();
    await first.setValue("config", { model: "v42" }, { seenBy: "all" });
    expect(await second.getValue("config")).toEqual({ model: "v42" });
    await second.deleteValue("config", { seenBy: "majority" });
    expect(await second.getValue("config")).toBeUndefined();
  });

  test("a read after a version sees at least that change", async (context) => {
    const [first, second] = await setUp(context);
    for (let load = 1; load <= 5; load++) {
      const version = await first.state.load.set("gpu0", load);
      expect(await second.state.load.get("gpu0", { after: version })).toBe(load);
    }
  });

  test("each kind of value merges in its own way", async (context) => {
    const [first, second] = await setUp(context);
    const seen = { seenBy: "all" } as const;
    await Promise.all([first.state.hits.add("home", 3, seen), second.state.hits.add("home", 4, seen)]);
    await Promise.all([first.state.peak.raise("ms", 7, seen), second.state.peak.raise("ms", 5, seen)]);
    await Promise.all([first.state.tags.add("x", "red", seen), second.state.tags.add("x", "blue", seen)]);
    for (const { state: values } of [first, second]) {
      expect(await values.hits.get("home")).toBe(7);
      expect(await values.peak.get("ms")).toBe(7);
      expect((await values.tags.get("x")).toSorted()).toEqual(["blue", "red"]);
    }
    await second.state.tags.remove("x", "red", seen);
    expect(await first.state.tags.get("x")).toEqual(["blue"]);
    await Promise.all([first.state.draft.set("d", "one", seen), second.state.draft.set("d", "two", seen)]);
    await first.state.draft.set("d", "both", seen);
    expect(await second.state.draft.get("d")).toEqual(["both"]);
    expect(await first.state.hits.get("nobody")).toBe(0);
  });

  test("all values of a kind are listed, however many they are", async (context) => {
    const [first, second] = await setUp(context);
    const keys = Array.from(Array(1100).keys(), (at) => `gpu${at + 1000}`);
    await Promise.all(keys.map(async (key, at) => first.setValue(key, at)));
    await first.setValue("cpu0", 5, { seenBy: "all" });
    await first.state.hits.add("gpu0", 2, { seenBy: "all" });
    await first.deleteValue("gpu1000", { seenBy: "all" });
    const expected = keys.map((key, value) => ({ key, value })).slice(1);
    expect(await second.listValues({ prefix: "gpu" })).toEqual(expected);
    expect(await second.listValues()).toHaveLength(1100);
    expect(await second.state.hits.list()).toEqual([{ key: "gpu0", value: 2 }]);
    expect(await second.state.tags.list()).toEqual([]);
  });

  test("a watch yields all values, then changes, until its signal aborts", async (context) => {
    const [first, second] = await setUp(context);
    await first.setValue("gpu0", 1, { seenBy: "all" });
    const over = new AbortController();
    const told: unknown[] = [];
    for await (const change of second.values({ prefix: "gpu", signal: over.signal })) {
      told.push(change);
      if (told.length === 1) {
        await first.setValue("cpu0", 5);
        await first.setValue("gpu1", 2);
      } else if (told.length === 2) await first.deleteValue("gpu0");
      else over.abort();
    }
    expect(told).toEqual([{ key: "gpu0", value: 1 }, { key: "gpu1", value: 2 }, { key: "gpu0" }]);
  });

  test("bad input is refused with a clear error and changes nothing", async (context) => {
    const [first] = await setUp(context);
    expect(await rejectionOf(first.setValue("k", Number.NaN))).toMatchObject({ code: "BAD_VALUE" });
    expect(await rejectionOf(first.setValue(5 as never, 1))).toMatchObject({ code: "BAD_OPTION" });
    expect(await rejectionOf(first.setValue("x".repeat(600), 1))).toMatchObject({ code: "BAD_VALUE" });
    expect(await rejectionOf(first.setValue("k", 1, { seenBy: "most" as never }))).toMatchObject({
      code: "BAD_OPTION",
    });
    for (const ends of [{ ttlMs: 0 }, { endsWithAgent: "yes" }])
      expect(await rejectionOf(first.setValue("k", 1, ends as never))).toMatchObject({ code: "BAD_OPTION" });
    expect(await rejectionOf(first.getValue("k", { after: "never" }))).toMatchObject({ code: "BAD_VALUE" });
    expect(await rejectionOf(first.setValue("k", "x".repeat(1_100_000)))).toMatchObject({
      code: "OVERLOADED",
      hint: expect.stringContaining("Deleted and ended keys count") as string,
    });
    expect(await first.getValue("k")).toBeUndefined();
    const late = rejectionOf(first.getValue("k", { after: "a:1:999", timeoutMs: 20 }));
    expect(await late).toMatchObject({ code: "TIMEOUT", outcome: "notDone" });
  });

  test("calls after close reject with CLOSED", async (context) => {
    const [first] = await setUp(context);
    await Promise.all([first.close(), first.close()]);
    expect(await rejectionOf(first.setValue("k", 1))).toMatchObject({ code: "CLOSED", outcome: "notDone" });
  });
});

// Apart from the tests above, whose work would use up the value's time.
describe("a value ends after its time, and is then reported like a deleted one", () => {
  test.concurrent.for(setUps)("%s", async ([, setUp], context) => {
    const [first, second] = await setUp(context);
    await first.setValue("gpu0", 1, { seenBy: "all", ttlMs: 1000 });
    const told: unknown[] = [];
    for await (const change of second.values()) if (told.push(change) === 2) break;
    expect(told).toEqual([{ key: "gpu0", value: 1 }, { key: "gpu0" }]);
    expect(await second.getValue("gpu0")).toBeUndefined();
  });
});

describe("a value that ends with its agent", () => {
  test("is gone once that has left; all others stay", async (context) => {
    const { hosts } = await agents(context);
    const [first, second] = await met([handleOf(hosts[0]!), handleOf(hosts[1]!)]);
    await second.setValue("kept", 1, { seenBy: "all" });
    await second.setValue("gpu0", 1, { seenBy: "all", endsWithAgent: true });
    const loads = new Map<string, unknown>();
    for await (const { key, value } of first.values()) {
      if (value === undefined) break;
      if (loads.set(key, value).size === 2) await hosts[1]!.close();
    }
    expect(await first.getValue("gpu0")).toBeUndefined();
    expect(await first.getValue("kept")).toBe(1);
  });
});

describe("a client of a fleet", () => {
  test("skips agents that are gone", async (context) => {
    const { hosts, addresses } = await agents(context);
    await hosts[0]!.close();
    const client = await connect({ agents: addresses });
    context.onTestFinished(async () => client.close());
    const fleet = handleOf(client);
    await fleet.setValue("k", 1);
    expect(await fleet.getValue("k")).toBe(1);
  });

  test("continues a watch at another agent while its reader is busy, and misses nothing", async (context) => {
    const { hosts, addresses } = await agents(context);
    await met([handleOf(hosts[0]!), handleOf(hosts[1]!)]);
    const client = await connect({ agents: addresses });
    context.onTestFinished(async () => client.close());
    const fleet = handleOf(client);
    await fleet.setValue("old", 1, { seenBy: "all" });
    await fleet.setValue("kept", 1, { seenBy: "all" });
    const told: unknown[] = [];
    for await (const change of fleet.values()) {
      told.push(change);
      if (told.length === 2) {
        await hosts[0]!.close();
        await fleet.deleteValue("old");
        await fleet.setValue("kept", 2);
      }
      if (told.length === 4) break;
    }
    expect(told.slice(2)).toEqual([{ key: "old" }, { key: "kept", value: 2 }]);
  });
});

describe("a fleet within one process", () => {
  test("an agent that is closed leaves, and the others continue", async (context) => {
    const [first, second] = await inProcess(context);
    await second.close();
    await until(first, ({ members }) => members.some(({ id, status }) => id === "b" && status === "left"));
    const version = await first.setValue("k", 1, { seenBy: "all" });
    expect(await first.peer("c").getValue("k")).toBe(1);
    // After its restart it has no values, and gets them from the others.
    const again = first.peer("b");
    expect(await again.getValue("k", { after: version })).toBe(1);
    await Promise.all([again.close(), first.peer("c").close()]);
  });

  test("merged values use the program's own function", async () => {
    const network = new MemoryNetwork();
    const longest = merged<string>({ zero: "", join: (a, b) => (a.length >= b.length ? a : b) });
    const first = createConsensus("gossip", "a", ["b"], { network, state: { longest } });
    await first.state.longest.merge("word", "yes", { seenBy: "all" });
    await first.peer("b").state.longest.merge("word", "no", { seenBy: "all" });
    expect(await first.state.longest.get("word")).toBe("yes");
    await Promise.all([first.close(), first.peer("b").close()]);
  });

  test("options and kinds for a log are refused, with a hint", () => {
    const network = new MemoryNetwork();
    const make = (options: object) => (): unknown =>
      createConsensus("gossip", "a", ["b"], { network, ...options });
    expect(make({ electionTimeoutMs: [100, 200] })).toThrow(/electionTimeoutMs is not for gossip/);
    expect(make({ state: { locks: leases() } })).toThrow(/decided by a log/);
    expect(make({ gossipIntervalMs: 0 })).toThrow(/interval of gossip/);
    expect(() =>
      createConsensus("raft", "a", ["b"], { network, state: { hits: counters() } as never }),
    ).toThrow(/shared by gossip/);
  });
});

test("a fleet joins the network of a running group that keeps a log", async () => {
  const network = new MemoryNetwork();
  await using log = createConsensus("raft", "a", ["b", "c"], { network });
  await log.propose(1);
  await using fleet = createConsensus("gossip", "x", ["y"], { network });
  await fleet.setValue("k", 1, { seenBy: "all" });
  expect(await log.propose(2)).toBe(2);
});

test("a join may change its arguments, but must return JSON", async () => {
  const kinds = {
    fields: merged<Record<string, number>>({ zero: {}, join: (a, b) => Object.assign(a, b) }),
    most: merged<number>({ zero: 0, join: Math.max }),
  };
  await using fleet = createConsensus("gossip", "a", [], { state: kinds, network: new MemoryNetwork() });
  const { fields, most } = fleet.state;
  await fields.merge("ann", { a: 1 });
  await fields.merge("bob", { b: 2 });
  expect([await fields.get("bob"), await fields.get("absent")]).toEqual([{ b: 2 }, {}]);
  await expect(most.merge("k", {} as never)).rejects.toMatchObject({ code: "BAD_VALUE" });
});

test("a merged value survives a merge that join can't take, and changes to what was read", async () => {
  const tags = merged<string[]>({ zero: [], join: (a, b) => [...new Set([...a, ...b])].toSorted() });
  await using fleet = createConsensus("gossip", "a", [], { state: { tags }, network: new MemoryNetwork() });
  await fleet.state.tags.merge("k", ["a"]);
  await expect(fleet.state.tags.merge("k", null as never)).rejects.toMatchObject({ code: "BAD_VALUE" });
  const read = async () => Promise.all(["k", "absent"].map(async (key) => fleet.state.tags.get(key)));
  for (const value of await read()) value.push("b");
  expect(await read()).toEqual([["a"], []]);
});

test.each([
  { gpu: shared(), "gpu/a100": shared() },
  { gpu: sets(), "gpu/a100": versions() },
  { "gpu/max": merged({ zero: 0, join: Math.max }) },
])("states whose values a slash would mix or lose are refused: %#", (kinds) => {
  const options = { network: new MemoryNetwork(), state: kinds as never };
  expect(() => createConsensus("gossip", "a", [], options)).toThrow("would lose or mix values");
});

test.each([
  ["gossip", counters()],
  ["raft", leases()],
] as const)("with %s, a state may be named __proto__", async (mechanism, kind) => {
  const network = new MemoryNetwork();
  const open = (id: string, name: string) =>
    createConsensus(
      mechanism,
      id,
      ["a", "b"].filter((other) => other !== id),
      { network, state: { [name]: kind } } as never,
    );
  {
    await using group = open("a", "__proto__");
    expect(Object.keys(group.state)).toEqual(["__proto__"]);
  }
  await using _other = open("a", "other");
  expect(() => open("b", "__proto__")).toThrow(expect.objectContaining({ code: "GROUP_MISMATCH" }));
});

test("a merged value of null is not taken for an absent one", async () => {
  // Null stands for a conflict.
  const agreed = merged<string | null>({
    zero: "",
    join: (a, b) => (a === "" || a === b ? b : b === "" ? a : null),
  });
  await using fleet = createConsensus("gossip", "a", [], { state: { agreed }, network: new MemoryNetwork() });
  for (const model of ["v1", "v2"]) await fleet.state.agreed.merge("model", model);
  expect(await fleet.state.agreed.list()).toEqual([{ key: "model", value: null }]);
  expect(await fleet.state.agreed.get("model")).toBeNull();
});

test("each loop over values or status begins again", async (context) => {
  const [fleet] = await inProcess(context);
  await fleet.setValue("gpu0", 0.7);
  await fleet.state.hits.add("home");
  for (const items of [fleet.values(), fleet.state.hits.watch(), fleet.watch()]) {
    const [first, second] = [items[Symbol.asyncIterator](), items[Symbol.asyncIterator]()];
    expect(await first.next()).toMatchObject({ done: false });
    await first.return?.();
    expect(await second.next()).toMatchObject({ done: false });
    await second.return?.();
  }
});

test("values can also be read as a generator", async (context) => {
  const [fleet] = await inProcess(context);
  await Promise.all([fleet.setValue("a", 1), fleet.setValue("b", 2)]);
  const values = fleet.values() as AsyncGenerator;
  expect((await values.next()).value).toEqual({ key: "a", value: 1 });
  expect((await values[Symbol.asyncIterator]().next()).value).toEqual({ key: "b", value: 2 });
  await values.return(undefined);
  expect(await values.next()).toMatchObject({ done: true });
});
