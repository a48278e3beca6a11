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

/** `damage` is added once. */
function counterWith(damage: number) {
  return defineMachine({
    version: 1,
    initial: () => ({ count: 0 }),
    commands: { count: (state) => (state.count += state.count === 0 ? 1 + damage : 1) },
    queries: { total: (state) => state.count },
  });
}

/** Three agents, of which c has found that its state differs. */
async function withDamagedMember() {
  const [folder, cluster] = [temporaryFolder(), newClusterId()];
  const addresses = new Map<string, string>();
  for (const id of members) {
    addresses.set(id, `127.0.0.1:${await freePort()}`);
    createDataFolder(join(folder, id), { agent: id, cluster });
  }
  const start = async (id: string, damage = 0) => {
    const peers = Array.from(addresses, ([peer, address]) => ({ id: peer, address }));
    const electionPriority = id === "c" ? 0 : 50;
    const agent = await Agent.start({
      id,
      dataDir: join(folder, id),
      listen: addresses.get(id),
      peers,
      electionPriority,
    });
    onTestFinished(async () => agent.close());
    const state = { counter: counterWith(damage) };
    const { counter } = agent.group("main", { mechanism: "raft", members, state }).state;
    return { agent, counter, answer: async () => counter.total().then(String, ({ code }) => String(code)) };
  };
  const [a, , first] = await Promise.all([start("a"), start("b"), start("c", 1000)]);
  let c = first;
  await Promise.all(Array.from({ length: total }, async () => a.counter.count()));
  await expect.poll(c.answer).toBe("DIVERGED");
  return {
    /** Resolves to what it answers afterwards. */
    restart: async (): Promise<string> => {
      await c.agent.close();
      c = await start("c");
      return c.answer();
    },
    backUp: async () => {
      const from = { agents: [addresses.get("c")!], group: "main", at: "local" } as const;
      const watched = { timeoutMs: 10_000, signal: new AbortController().signal, onProgress: () => {} };
      await backUp({
        path: join(folder, "saved.snapshot"),
        existing: "keep",
        machines: {},
        ...from,
        ...watched,
      });
    },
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
