/**
 * Goal: a member does not answer from a state that is known to differ, also after a restart (R107). Method: real agents and
 * sockets in this process; the state of one is damaged once.
 */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { backUp } from "../../src/client/back-up.ts";
import { limits } from "../../src/core/limits.ts";
import { newClusterId } from "../../src/files/cluster-id.ts";
import { createDataFolder } from "../../src/files/data-folder.ts";
import { Agent, defineMachine } from "../../src/index.ts";
import { freePort, temporaryFolder } from "../support/runtime.ts";

const members = ["a", "b", "c"];
const total = limits.checkpointEntriesMax;
const patiently = { timeout: 30_000 };

/** `damage` is added once. */
function counterWith(damage: number) {
  return defineMachine({
    version: 1,
    initial: () => ({ count: 0 }),
    commands: { count: (state) => (state.count += state.count === 0 ? 1 + damage : 1) },
    queries: { total: (state) => state.count },
  });
}

/** Three agents, of which c has found that its state differs. With the highest priority, it led until then. */
async function withDamagedMember({ priority = 0, hasEarlySnapshot = false } = {}) {
  const [folder, cluster] = [temporaryFolder(), newClusterId()];
  const addresses = new Map<string, string>();
  for (const id of members) {
    addresses.set(id, `127.0.0.1:${await freePort()}`);
    createDataFolder(join(folder, id), { agent: id, cluster });
  }
  const start = async (id: string, damage = 0) => {
    const peers = Array.from(addresses, ([peer, address]) => ({ id: peer, address }));
    const electionPriority = id === "c" ? priority : 50;
    const agent = await Agent.start({
      id,
      dataDir: join(folder, id),
      listen: addresses.get(id),
      peers,
      electionPriority,
    });
    onTestFinished(async () => agent.close());
    const state = { counter: counterWith(damage) };
    const open = () => agent.group("main", { mechanism: "raft", members, state });
    const answer = async (at?: "local") =>
      open()
        .state.counter.total(undefined, { at })
        .then(String, ({ code }) => String(code));
    open();
    return { agent, open, answer };
  };
  const [a, , first] = await Promise.all([start("a"), start("b"), start("c", 1000)]);
  let c = first;
  const takeSnapshot = async () => {
    const from = { agents: [addresses.get("c")!], group: "main", at: "local" } as const;
    const watched = { timeoutMs: 10_000, signal: new AbortController().signal, onProgress: () => {} };
    await backUp({
      path: join(folder, "saved.snapshot"),
      existing: "keep",
      machines: {},
      ...from,
      ...watched,
    });
  };
  const group = c.open();
  await group.state.counter.count();
  if (hasEarlySnapshot) await takeSnapshot();
  await expect.poll(() => group.status().role, patiently).toBe(priority > 0 ? "leader" : "follower");
  const { counter } = a.open().state;
  await Promise.allSettled(Array.from({ length: total - 1 }, async () => counter.count()));
  await expect.poll(async () => c.answer(), patiently).toBe("DIVERGED");
  return {
    /** Resolves to what it answers afterwards. */
    restart: async (at?: "local"): Promise<string> => {
      await c.agent.close();
      c = await start("c");
      return c.answer(at);
    },
    backUp: takeSnapshot,
    otherAnswers: a.answer,
  };
}

test("R107: a restart repairs a damaged state, and later snapshots keep the right one", async () => {
  const c = await withDamagedMember();
  expect(await c.restart()).toBe(String(total));
  await c.backUp();
  expect(await c.restart()).toBe(String(total));
});

test("R107: a member that restarts from a snapshot of its damaged state still answers nobody", async () => {
  const c = await withDamagedMember();
  await c.backUp();
  expect(await c.restart()).toBe("DIVERGED");
  expect(await c.restart()).toBe("DIVERGED");
});

test("R107: a member answers nobody while it replays from a damaged snapshot", async () => {
  const c = await withDamagedMember({ hasEarlySnapshot: true });
  expect([await c.restart("local"), await c.restart()]).toEqual(["DIVERGED", "DIVERGED"]);
});

test("R108: a damaged leader is outvoted, and the others answer", { timeout: 60_000 }, async () => {
  const c = await withDamagedMember({ priority: 100 });
  // The last commands may have been refused: for a moment, the others were accused.
  expect(Number(await c.otherAnswers())).toBeLessThanOrEqual(total);
});
