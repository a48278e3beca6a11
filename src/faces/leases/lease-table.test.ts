/** Goal: callers that share a command notice nothing of it. Method: real handles and state in simulated time. */
import { describe, expect, it, vi } from "vitest";
import type { GroupStatus } from "../../net/gateway.ts";
import { leaseParts, TableMachine } from "../../state/index.ts";
import { SmallWorld } from "../test-world.ts";
import { leaseFace, type LeaseOptions } from "./lease-face.ts";

const names = Array.from({ length: 40 }, (_, at) => `lease ${at}`);

async function world(rules = 2, reportedRules = rules) {
  const small = new SmallWorld({ leases: new TableMachine(leaseParts) }, rules);
  const join = async (name: string) => {
    const participant = small.join(name);
    const status = { leader: "a", rules: { number: reportedRules } } as GroupStatus;
    vi.spyOn(participant.connection, "status").mockReturnValue(status);
    const leases = leaseFace(participant.client, "leases");
    // Opens the session, so that the tests count only commands.
    await small.during(100, leases.evict("none", 1));
    const acquireAll = async (options: (at: number) => LeaseOptions = () => ({})) =>
      Promise.all(names.map(async (each, at) => leases.acquire(each, options(at))));
    return Object.assign(participant, { leases, acquireAll });
  };
  const [ann, bob] = [await join("ann"), await join("bob")];
  const before = small.state.applied;
  return { small, during: small.during.bind(small), ann, bob, entries: () => small.state.applied - before };
}

describe("many callers of one tick", () => {
  it("S52: share commands, and each gets its own lease and token", async () => {
    const { during, ann, bob, entries } = await world();
    const held = await during(100, ann.acquireAll());
    // The first alone, 32 together, and the last 7 alone.
    expect(entries()).toBe(9);
    const states = await during(100, Promise.all(names.map(async (name) => bob.leases.get(name))));
    expect(states.map(({ name, holders }) => [name, holders[0]?.token])).toEqual(
      held.map(({ name, token }) => [name, token]),
    );
    const before = entries();
    await during(100, Promise.all(held.map(async (lease) => lease.release())));
    expect(entries() - before).toBe(9);
    expect(await during(100, bob.leases.list())).toEqual([]);
  });

  it("wait in line for those that are held, without delaying the others", async () => {
    const { small, during, ann, bob } = await world();
    const taken = await during(100, bob.leases.acquire(names[5]!));
    const held: string[] = [];
    for (const name of names) void ann.leases.acquire(name).then(() => held.push(name));
    await small.pass(100);
    expect(held).toEqual(names.toSpliced(5, 1));
    await during(100, taken.release());
    expect(held.at(-1)).toBe(names[5]);
  });

  it("S52: keep their order with other commands", async () => {
    const { during, ann } = await world();
    const held = await during(100, ann.acquireAll());
    for (const lease of held.slice(0, 20)) void lease.release();
    expect(await during(100, ann.leases.tryAcquire(names[10]!))).toMatchObject({ kind: "held" });
  });

  it("S20: get one lease in the order of their calls, among calls for others", async () => {
    const { during, ann } = await world();
    const order: number[] = [];
    const all = [...names, ...names, ...names].map(async (name, at) => {
      await using _lease = await ann.leases.acquire(at % 10 === 3 ? "same" : name);
      if (at % 10 === 3) order.push(at);
    });
    await during(1000, Promise.all(all));
    expect(order).toEqual(Array.from({ length: 12 }, (_, at) => 10 * at + 3));
  });

  it.each([
    { ttlMs: 60_000, places: 1 },
    { ttlMs: 10_000, places: 2 },
  ])("keep their own options: %j", async (own) => {
    const { during, ann } = await world();
    await during(
      100,
      ann.acquireAll((at) => (at === 15 ? own : {})),
    );
    const { places, holders } = await during(100, ann.leases.get(names[15]!));
    expect({ places, ttlMs: holders[0]!.untilMs - holders[0]!.sinceMs }).toEqual(own);
  });

  it("keep their own timeouts and signals", async () => {
    const { small, ann } = await world();
    const leaving = new AbortController();
    const own = new Map<number, LeaseOptions>([
      [10, { timeoutMs: 200 }],
      [20, { timeoutMs: 9000, signal: leaving.signal }],
    ]);
    ann.connection.cut();
    const ends: unknown[] = [];
    for (const [at, name] of names.entries())
      ann.leases.acquire(name, own.get(at) ?? { timeoutMs: 9000 }).then(
        () => (ends[at] = "held"),
        (error: { code: string }) => (ends[at] = error.code),
      );
    await small.pass(100);
    leaving.abort();
    await small.pass(3000);
    expect(Object.entries(ends)).toEqual([
      ["10", "TIMEOUT"],
      ["20", "ABORTED"],
    ]);
    ann.connection.mend();
    await small.pass(1000);
    expect(ends.filter((end) => end === "held")).toHaveLength(38);
    expect(await small.during(100, ann.leases.list())).toHaveLength(38);
  });

  it("all time out, and hold nothing once the group answers again", async () => {
    const { small, during, ann } = await world();
    ann.connection.cut();
    const all = names.map(async (name) => ann.leases.acquire(name, { timeoutMs: 500 }));
    for (const end of await during(3000, Promise.allSettled(all)))
      expect(end).toMatchObject({ reason: { code: "TIMEOUT", outcome: "notDone" } });
    ann.connection.mend();
    await small.pass(500);
    expect(await during(100, ann.leases.list())).toEqual([]);
  });

  it("get their leases although the session has expired", async () => {
    const { small, during, ann } = await world();
    small.closeSessions();
    expect(await during(500, ann.acquireAll())).toHaveLength(names.length);
  });

  it("are all rejected if the handle closes in that tick", async () => {
    const { during, ann } = await world();
    const all = names.slice(0, 20).map(async (name) => ann.leases.acquire(name));
    ann.client.close();
    for (const end of await during(100, Promise.allSettled(all)))
      expect(end).toMatchObject({ reason: { code: "CLOSED" } });
  });

  it.each([
    ["says so", 1, 0],
    ["rejects the command", 2, 1],
  ])("ask alone if a group under the first rules %s", async (_, reportedRules, rejected) => {
    const { during, ann, entries } = await world(1, reportedRules);
    const held = await during(100, ann.acquireAll());
    await during(100, Promise.all(held.map(async (lease) => lease.release())));
    expect(entries()).toBe(2 * names.length + rejected);
  });
});
