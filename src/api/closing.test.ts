/**
 * Goal: loops that a program ends by closing just end, and calls for one answer reject. Method: every loop that handles
 * offer, within one process, on an agent and through a client. Each has begun when its host closes.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { TableClient } from "../faces/table-client.ts";
import type { Gossip, Log } from "../faces/types.ts";
import { gates, leases, map, motions, queues } from "../faces/state-kinds.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { Agent, connect } from "./agent-face.ts";
import { createConsensus } from "./create-consensus.ts";

const state = { map: map(), leases: leases(), queues: queues(), motions: motions(), gates: gates() };

interface Handles {
  readonly log: Log<typeof state>;
  readonly fleet: Gossip;
  readonly close: () => Promise<unknown>;
}

const closers: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).toReversed()) await close();
});

function inProcess(): Handles {
  const network = new MemoryNetwork();
  const log = createConsensus("raft", "a", ["b"], { state, network });
  const fleet = createConsensus("gossip", "x", ["y"], { network });
  return { log, fleet, close: async () => Promise.all([log.close(), fleet.close()]) };
}

async function onAgent(): Promise<Handles & { readonly address: string }> {
  const place = mkdtempSync(join(tmpdir(), "quorate-closing-"));
  const dataDir = join(place, "a");
  Agent.init({ id: "a", dataDir });
  const agent = await Agent.start({ id: "a", dataDir, listen: "127.0.0.1:0" });
  closers.push(
    () => rmSync(place, { recursive: true }),
    async () => agent.close(),
  );
  const log = agent.group("main", { mechanism: "raft", members: ["a"], state });
  const fleet = agent.group("load", { mechanism: "gossip" });
  return { log, fleet, close: async () => agent.close(), address: agent.address };
}

async function throughClient(): Promise<Handles> {
  const { address } = await onAgent();
  const client = await connect({ agents: [address] });
  closers.push(async () => client.close());
  const log = client.group("main", { mechanism: "raft", state });
  const fleet = client.group("load", { mechanism: "gossip" });
  return { log, fleet, close: async () => client.close() };
}

function loopsOf({ log, fleet }: Handles): readonly AsyncIterable<unknown>[] {
  const { map: values, leases: locks, motions: votes } = log.state;
  return [
    log.entries(),
    log.watch(),
    log.history({ follow: true }),
    log.state.gates.watch(),
    values.watch(""),
    locks.watch("report"),
    votes.watch(),
    fleet.values(),
    fleet.watch(),
  ];
}

test.each([
  ["within one process", inProcess],
  ["on an agent", onAgent],
  ["through a client", throughClient],
])("%s, closing ends loops and workers quietly, and later ones reject", async (_, make) => {
  const handles = await make();
  const { log, fleet, close } = handles;
  await log.ready();
  await fleet.setValue("gpu0", 0.7);
  const work = log.state.queues.work("mail", () => {});
  const endings = loopsOf(handles).map(async (loop) => {
    let count = 0;
    for await (const _item of loop) count++;
    return count;
  });
  await log.state.map.put("model", "v42");
  await expect.poll(async () => (await log.state.queues.get("mail")).waiting).toBe(1);
  const claim = log.state.queues.claim("post", { timeoutMs: 60_000 }).catch((error: unknown) => error);
  await close();
  expect(await claim).toMatchObject({ code: "CLOSED" });
  await work;
  expect(await Promise.all(endings)).toHaveLength(loopsOf(handles).length);
  for (const late of loopsOf(handles))
    await expect(late[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: "CLOSED" });
  await expect(log.state.queues.work("mail", () => {})).rejects.toMatchObject({ code: "CLOSED" });
});

test("a group in memory starts at once, although the one before it is still closing", async () => {
  const network = new MemoryNetwork();
  const closing = createConsensus("raft", "a", ["b"], { network }).close();
  await Promise.resolve();
  const next = createConsensus("raft", "a", ["b"], { network });
  closers.push(async () => Promise.all([closing, next.close()]));
  expect(next.status().members).toEqual(["a", "b"]);
});

test("a history that is closed while it looks up a client does not yield that client as unknown", async () => {
  const log = createConsensus("raft", "a", [], { network: new MemoryNetwork() });
  await log.propose(1);
  const ask = vi.spyOn(TableClient.prototype, "ask").mockImplementationOnce(async () => log.close());
  const first = await log.history({ from: log.status().applied })[Symbol.asyncIterator]().next();
  ask.mockRestore();
  expect(first).toEqual({ done: true });
});
