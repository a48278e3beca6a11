/**
 * Goal: a program can change the mechanism without any other change. Method: the same calls on one group per mechanism,
 * one of whose members is closed halfway.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { MemoryNetwork } from "../net/memory-network.ts";
import { createConsensus } from "./create-consensus.ts";
import { gates, leases, map, queues } from "../faces/state-kinds.ts";
import type { Log, Mechanism } from "../faces/types.ts";

const kinds = { config: map<string | number>(), leases: leases(), gates: gates(), queues: queues<number>() };
type LogMechanism = Exclude<Mechanism, "gossip">;
const mechanisms = { raft: true, paxos: true, pbft: true } as const satisfies Record<LogMechanism, true>;

describe.each(Object.keys(mechanisms) as LogMechanism[])("%s", (mechanism) => {
  let first: Log<typeof kinds>;
  let second: Log<typeof kinds>;

  beforeAll(async () => {
    const network = new MemoryNetwork();
    first = createConsensus(mechanism, "a", ["b", "c", "d"], { network, state: kinds });
    second = first.peer("b");
    await second.ready();
  });
  afterAll(async () => first.close());

  test("decides proposals of any member, once per request id", async () => {
    const values = Array.from({ length: 20 }, (_, value) => value);
    await Promise.all(values.map(async (value) => (value % 2 === 0 ? first : second).propose({ value })));
    await first.propose("again", { requestId: "r" });
    await second.propose("again", { requestId: "r" });
    expect(await second.learnDecision("r")).toBe("again");
    await first.propose("end");
    const read = async (log: Log<typeof kinds>): Promise<unknown[]> => {
      const found: unknown[] = [];
      for await (const { value } of log.entries({ from: 1 })) {
        if (value === "end") break;
        found.push(value);
      }
      return found;
    };
    const [one, other] = await Promise.all([read(first), read(second)]);
    expect(one).toEqual(other);
    expect(one).toHaveLength(21);
    expect(one.filter((value) => value === "again")).toHaveLength(1);
  });

  test("has a map: a read on one member sees a write on another", async () => {
    const version = await first.state.config.put("model", "v1");
    expect(await second.state.config.get("model")).toEqual({ value: "v1", version });
    expect(await second.state.config.cas("model", version, "v2")).toMatchObject({ kind: "swapped" });
    expect(await first.state.config.cas("model", version, "v3")).toMatchObject({ kind: "conflict" });
    const done = await second.state.config.transact({
      compare: { other: 0 },
      put: { other: 1, model: "v4" },
    });
    expect(done.kind).toBe("done");
    expect(await first.state.config.get("model")).toMatchObject({ value: "v4" });
  });

  test("has leases, gates and queues", async () => {
    const held = await first.state.leases.acquire("deploy");
    const next = second.state.leases.acquire("deploy");
    await held.release();
    expect((await next).token).toBeGreaterThan(held.token);
    await (await next).release();

    const asked = [first, second].map(async ({ state }) =>
      state.gates.once("pay", { cents: 5 }, async () => "paid"),
    );
    expect((await Promise.all(asked)).map(({ kind }) => kind).toSorted()).toEqual(["alreadyRan", "ran"]);

    await first.state.queues.enqueue("mail", 7);
    const task = await second.state.queues.claim("mail");
    expect(task?.value).toBe(7);
    expect(await task?.acknowledge()).toBe(true);
  });

  test("continues without one of its members, even the leader", async () => {
    await first.peer(first.status().leader ?? "a").state.config.put("who", "leads");
    const leader = first.status().leader ?? "a";
    const [left] = ["a", "b", "c", "d"].filter((id) => id !== leader);
    await first.peer(leader).close();
    const survivor = first.peer(left!);
    await survivor.state.config.put("who", "goes on");
    expect(await survivor.state.config.get("who")).toMatchObject({ value: "goes on" });
  });
});
