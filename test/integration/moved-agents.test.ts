/**
 * Goal: a cluster continues after all its addresses change at once, although there is no leader to announce the new ones; and no agent is
 * accepted under another one's name. Method: real agents and sockets in this process, restarted on other ports, with the old addresses in
 * their options.
 */
import { connect as connectTo, createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { AgentRuntime } from "../../src/agent/agent.ts";
import { newClusterId } from "../../src/files/cluster-id.ts";
import { createDataFolder } from "../../src/files/data-folder.ts";
import { connect, map } from "../../src/index.ts";
import { mapMachine } from "../../src/state/index.ts";
import { freePort, Notes, temporaryFolder, until } from "../support/runtime.ts";

const ids = ["a", "b", "c"] as const;
type Places = Readonly<Record<(typeof ids)[number], string>>;

const cluster = newClusterId();

async function freePlaces(): Promise<Places> {
  const at = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
  return { a: await at(), b: await at(), c: await at() };
}

/** The agents listen at `places`, and look for each other at `known`. */
async function run(
  parent: string,
  places: Places,
  known: Places,
  options: { readonly join?: readonly string[]; readonly gossip?: false } = {},
  /** The running agents. */
  some: readonly (typeof ids)[number][] = ids,
  logger = new Notes(),
): Promise<AgentRuntime[]> {
  const agents = some.map(async (id) => {
    const agent = await AgentRuntime.start({
      id,
      dataDir: join(parent, id),
      listen: places[id],
      peers: ids.filter((peer) => peer !== id).map((peer) => ({ id: peer, address: known[peer] })),
      groups: [{ name: "main", mechanism: "raft", members: ids, machines: { map: mapMachine() } }],
      logger,
      ...options,
    });
    onTestFinished(async () => agent.close());
    return agent;
  });
  return Promise.all(agents);
}

async function clientOf(places: Places) {
  const host = await connect({ agents: [places.a], timeoutMs: 20_000 });
  onTestFinished(async () => host.close());
  return host.group("main", { mechanism: "raft", state: { map: map<string>() } }).state.map;
}

async function clusterWith(value: string): Promise<{ parent: string; places: Places }> {
  const parent = temporaryFolder();
  for (const id of ids) createDataFolder(join(parent, id), { agent: id, cluster });
  const places = await freePlaces();
  const agents = await run(parent, places, places);
  await (await clientOf(places)).put("k", value);
  await until(() => agents.every(({ links }) => links.every(({ up }) => up)), "all have met");
  await Promise.all(agents.map(async (agent) => agent.close()));
  return { parent, places };
}

const ways = [
  ["all agents", "by one address to join, and gossip", (now: Places) => ({ join: [now.b] })],
  [
    "all agents",
    "by addresses to join, without gossip",
    (now: Places) => ({ join: Object.values(now), gossip: false }),
  ],
  ["all but one", "by that one", () => ({})],
] as const;

test.each(ways)("%s move at once and find each other %s", { timeout: 60_000 }, async (who, _, way) => {
  const { parent, places } = await clusterWith("before");
  const fresh = await freePlaces();
  const now = who === "all agents" ? fresh : { ...fresh, c: places.c };
  const agents = await run(parent, now, places, way(now));
  const values = await clientOf(now);
  expect(await values.get("k")).toMatchObject({ value: "before" });
  await values.put("k", "after");
  const knows = (agent: AgentRuntime): boolean =>
    ids.every((id) => agent.agents.some((known) => known.id === id && known.address === now[id]));
  await until(() => agents.every(knows), "all know all addresses");
});

test("gossip begins at the addresses that the group has stored", { timeout: 60_000 }, async () => {
  const { parent, places } = await clusterWith("before");
  const now = await freePlaces();
  const moved = await run(parent, now, places, { join: [now.b] });
  {
    await using host = await connect({ agents: [now.a], timeoutMs: 20_000 });
    await host.group().changeMembers({ a: "voter" }, { addresses: { a: now.a }, timeoutMs: 20_000 });
  }
  const appliedAt = (agent: AgentRuntime): number => agent.hub("main")!.appliedIndex;
  await until(() => new Set(moved.map(appliedAt)).size === 1, "all have the addresses");
  await Promise.all(moved.map(async (agent) => agent.close()));
  const agents = await run(parent, now, places);
  await until(() => agents.every(({ fleet }) => fleet?.thereCount === 3), "all are one fleet");
});

test("an agent with another key is not taken for one that has moved", { timeout: 60_000 }, async () => {
  const { parent, places } = await clusterWith("before");
  const impostor = temporaryFolder();
  createDataFolder(join(impostor, "c"), { agent: "c", cluster });
  const now = await freePlaces();
  const stranger = await AgentRuntime.start({
    id: "c",
    dataDir: join(impostor, "c"),
    listen: now.c,
    join: [now.a, now.b],
  });
  onTestFinished(async () => stranger.close());
  const notes = new Notes();
  const [a, b] = await run(parent, now, places, { join: Object.values(now) }, ["a", "b"], notes);
  await until(
    () => notes.count(`${now.c} says that it is c: c has another key than before`) > 0,
    "it is refused",
  );
  for (const agent of [a, b]) {
    expect(agent?.links.find(({ id }) => id === "c")?.up).toBe(false);
    expect(agent?.agents.find(({ id }) => id === "c")?.address).toBe(places.c);
  }
});

test("an address shared by several agents leads to the others, even if it first leads back to the caller", async () => {
  const parent = temporaryFolder();
  const places = await freePlaces();
  let connections = 0;
  const front = createServer((near) => {
    connections += 1;
    const far = connectTo(Number((connections > 4 ? places.b : places.a).split(":")[1]), "127.0.0.1");
    near.pipe(far).pipe(near);
    for (const socket of [near, far]) {
      socket.on("error", () => {});
      onTestFinished(() => void socket.destroy());
    }
  });
  onTestFinished(() => void front.close());
  const port = await freePort();
  await new Promise<void>((resolve) => front.listen(port, "127.0.0.1", resolve));
  const [a, b] = await Promise.all(
    (["a", "b"] as const).map(async (id) => {
      createDataFolder(join(parent, id), { agent: id, cluster });
      const known = id === "a" ? { join: [`127.0.0.1:${port}`] } : {};
      const agent = await AgentRuntime.start({ id, dataDir: join(parent, id), listen: places[id], ...known });
      onTestFinished(async () => agent.close());
      return agent;
    }),
  );
  await until(() => [a, b].every((agent) => agent?.links.some(({ up }) => up)), "they are linked", 20_000);
  expect(a?.agents).toEqual([
    { id: "a", address: places.a },
    { id: "b", address: places.b },
  ]);
}, 60_000);
