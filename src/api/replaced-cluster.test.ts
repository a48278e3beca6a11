/** Goal: a client that outlives its cluster uses no session, lease or position of it in the next one. Method: a real agent, wiped and started on the same port. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { rejectionOf } from "../../test/support/rejection-of.ts";
import { freePort } from "../../test/support/runtime.ts";
import { gates, leases, map, motions } from "../faces/state-kinds.ts";
import type { Log } from "../faces/types.ts";
import { Agent, connect } from "./agent-face.ts";

const state = { map: map<number>(), leases: leases(), gates: gates(), motions: motions() };
const options = { mechanism: "raft", state } as const;

/** A new cluster of one agent, and a client that has written once. */
async function start(listen: string, prepare?: (own: Log<typeof state>) => Promise<unknown>) {
  const dataDir = mkdtempSync(join(tmpdir(), "quorate-replaced-"));
  const { cluster } = Agent.init({ id: "a", dataDir });
  if (prepare !== undefined) {
    await using unseen = await Agent.start({ id: "a", dataDir, listen: "127.0.0.1:0" });
    await prepare(unseen.group("main", { ...options, members: ["a"] }));
  }
  const agent = await Agent.start({ id: "a", dataDir, listen });
  await agent.group("main", { ...options, members: ["a"] }).ready();
  const client = await connect({ agents: [listen] });
  onTestFinished(async () => {
    await client.close();
    await agent.close();
    rmSync(dataDir, { recursive: true });
  });
  const log = client.group("main", options);
  await log.state.map.put("k", 0);
  return { agent, cluster, log };
}

test.each([0, 3])(
  "an old client that is %i writes ahead of a new one does not get its lease",
  async (ahead) => {
    const listen = `127.0.0.1:${await freePort()}`;
    const old = await start(listen);
    for (let count = 0; count < ahead; count++) await old.log.state.map.put("k", count);
    await old.agent.close();
    const next = await start(listen);
    expect(await next.log.state.leases.tryAcquire("deploy")).toMatchObject({ kind: "held" });
    expect(await old.log.state.leases.tryAcquire("deploy")).toMatchObject({ kind: "busy" });
  },
);

test("an old request id and an old watch end with errors", async () => {
  const listen = `127.0.0.1:${await freePort()}`;
  const old = await start(listen);
  const { map: values } = old.log.state;
  for (let count = 0; count < 10; count++) await values.put("k", count);
  const watched = rejectionOf(values.watch("k")[Symbol.asyncIterator]().next());
  await values.get("k");
  await old.agent.close();
  const { requestId } = await rejectionOf(values.put("k", 1, { timeoutMs: 100 }));
  await start(listen);
  expect(await watched).toMatchObject({ code: "COMPACTED" });
  await using other = await connect({ agents: [listen] });
  for (const log of [old.log, other.group("main", options)])
    await expect(log.state.map.put("k", 1, { requestId })).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
});

test("a holder hears of its loss long before the next renewal, and readers that were busy skip nothing", async () => {
  const listen = `127.0.0.1:${await freePort()}`;
  const { agent, log } = await start(listen);
  const lease = await log.state.leases.acquire("deploy", { ttlMs: 600_000 });
  await log.propose("old");
  const streams = [log.state.map.watch("k", { from: 1 }), log.entries(), log.history({ follow: true })];
  const readers = streams.map((stream) => stream[Symbol.asyncIterator]());
  for (const reader of readers) await reader.next();
  await agent.close();
  const next = await start(listen);
  for (let count = 0; count < 10; count++) await next.log.state.map.put("k", count);
  await expect.poll(() => lease.signal.aborted).toBe(true);
  for (const reader of readers) {
    const rest = async (): Promise<void> => {
      for (;;) await reader.next();
    };
    await expect(rest()).rejects.toMatchObject({ code: "COMPACTED" });
  }
});

test("calls that wait for approval don't run in a cluster without the rule, and wait on in one with it", async () => {
  const listen = `127.0.0.1:${await freePort()}`;
  const rule = async (own: Log<typeof state>, names: string) =>
    own.state.gates.setRule({ gates: names, approvers: ["ann"], needed: 1 });
  const { agent, log } = await start(listen, async (own) => rule(own, "*"));
  const action = vi.fn<() => string>(() => "done");
  const refunds = [1, 2].map(async () => rejectionOf(log.state.gates.once("refund", {}, action)));
  const mail = log.state.gates.once("mail", {}, () => "sent");
  await expect.poll(async () => log.state.gates.list()).toHaveLength(2);
  await agent.close();
  const next = await start(listen, async (own) => rule(own, "mail"));
  expect(await Promise.all(refunds)).toMatchObject([{ code: "COMPACTED" }, { code: "COMPACTED" }]);
  expect(action).not.toHaveBeenCalled();
  await expect.poll(async () => next.log.state.gates.get("mail")).toBeDefined();
  await using ann = await connect({ agents: [listen], name: "ann" });
  await ann.group("main", options).state.gates.approve("mail", {});
  expect(await mail).toMatchObject({ kind: "ran" });
});

test("calls that wait for a run don't begin a second one, though all have the holder's name", async () => {
  const listen = `127.0.0.1:${await freePort()}`;
  const { agent, log } = await start(listen);
  let finish = (): void => {};
  const action = vi.fn<() => Promise<void>>(async () => new Promise((resolve) => (finish = resolve)));
  const holder = rejectionOf(log.state.gates.once("refund", {}, action));
  await expect.poll(() => action).toHaveBeenCalledOnce();
  const waiters = [1, 2, 3].map(async () => rejectionOf(log.state.gates.once("refund", {}, action)));
  // A session keeps its order. By the second answer, the waiters have theirs.
  for (const value of [1, 2]) await log.state.map.put("k", value);
  await agent.close();
  await start(listen);
  expect(await Promise.all(waiters)).toMatchObject(waiters.map(() => ({ code: "COMPACTED" })));
  expect(action).toHaveBeenCalledOnce();
  finish();
  await holder;
});

test("a wait for a vote does not get the outcome of another cluster's vote of that name", async () => {
  const listen = `127.0.0.1:${await freePort()}`;
  const open = async (own: Log<typeof state>) =>
    own.state.motions.open("release", {
      question: "Ship?",
      choices: ["yes", "no"],
      voters: ["a"],
      closesInMs: 600_000,
    });
  const { agent, log } = await start(listen, open);
  const outcome = rejectionOf(log.state.motions.outcome("release"));
  await log.state.map.put("k", 1);
  await agent.close();
  await start(listen, async (own) => {
    await open(own);
    await own.state.motions.cast("release", { choice: "yes" });
  });
  expect(await outcome).toMatchObject({ code: "COMPACTED" });
});

test("a client that names its cluster accepts no other", async () => {
  const addresses = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const [other, own] = [await start(addresses[0]!), await start(addresses[1]!)];
  await using client = await connect({ agents: addresses, cluster: own.cluster });
  await client.group("main", options).state.map.put("mine", 1);
  expect(await other.log.state.map.get("mine")).toBeUndefined();
  await expect(connect({ agents: [addresses[0]!], cluster: own.cluster })).rejects.toMatchObject({
    code: "DENIED",
  });
});
