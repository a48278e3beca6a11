/** Goal: callers that share a command notice nothing of it. Method: real handles and state in simulated time. */
import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import type { GroupStatus } from "../../net/gateway.ts";
import { leaseParts, TableMachine } from "../../state/index.ts";
import { SmallWorld } from "../test-world.ts";
import type { Lease } from "./held-lease.ts";
import { leaseFace, type LeaseOptions } from "./lease-face.ts";

const names = Array.from({ length: 40 }, (_, at) => `lease ${at}`);

async function world(rules = 2, reportedRules = rules) {
  const small = new SmallWorld({ leases: new TableMachine(leaseParts) }, rules);
  const join = async (name: string) => {
    const participant = small.join(name);
    const status = { leader: "a", rules: { number: reportedRules } } as GroupStatus;
    vi.spyOn(participant.connection, "status").mockReturnValue(status);
    const leases = leaseFace(participant.client, "leases");
    // Opens the session, and makes the client a busy one.
    await small.during(100, Promise.all(names.map(async (each) => leases.evict(each, 1))));
    const acquireAll = async (options: (at: number) => LeaseOptions = () => ({})) =>
      Promise.all(names.map(async (each, at) => leases.acquire(each, options(at))));
    return Object.assign(participant, { leases, acquireAll });
  };
  const [ann, bob] = [await join("ann"), await join("bob")];
  const before = small.state.applied;
  return { small, during: small.during.bind(small), ann, bob, entries: () => small.state.applied - before };
}

const anyTick = fc.record({
  calls: fc.array(
    fc.tuple(
      fc.constantFrom("acquire", "acquire", "acquire", "release", "release", "release", "tryAcquire"),
      fc.integer({ min: 1, max: 20 }),
      fc.nat(names.length - 1),
    ),
    { maxLength: 4 },
  ),
  expiresSession: fc.boolean(),
});

describe("many callers of one tick", () => {
  it("S52: see the same results in the same order as without shared commands", async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(anyTick, { maxLength: 4 }), async (ticks) => {
        const play = async (isBusy: boolean): Promise<string[][]> => {
          const { small, ann } = await world();
          ann.client.session.tick.hasCalls = () => isBusy;
          // For each lease: grants of different ones come by different watches, in any order.
          const seen = new Map(names.map((name) => [name, [] as string[]]));
          const held = new Map<string, Lease>();
          const note = (lease: Lease): void => void held.set(lease.name, lease);
          const run = {
            acquire: async (name: string) => note(await ann.leases.acquire(name)),
            release: async (name: string) => held.get(name)?.release(),
            tryAcquire: async (name: string) => (await ann.leases.tryAcquire(name)).kind,
          };
          let count = 0;
          for (const { calls, expiresSession } of ticks) {
            if (expiresSession) small.closeSessions();
            for (const [kind, length, from] of calls)
              for (const name of names.slice(from, from + length)) {
                const number = count++;
                run[kind](name).then(
                  (result) => seen.get(name)!.push(`${number} ${kind} ${String(result)}`),
                  () => {},
                );
              }
            await small.pass(100);
          }
          ann.client.close();
          return [...seen.values()];
        };
        expect(await play(true)).toEqual(await play(false));
      }),
      { numRuns: 25 },
    );
  });

  it("S52: share commands, and each gets its own lease and token", async () => {
    const { during, ann, bob, entries } = await world();
    const held = await during(100, ann.acquireAll());
    // The first alone, 31 that complete the part, and the last 8.
    expect(entries()).toBe(3);
    const states = await during(100, Promise.all(names.map(async (name) => bob.leases.get(name))));
    expect(states.map(({ name, holders }) => [name, holders[0]?.token])).toEqual(
      held.map(({ name, token }) => [name, token]),
    );
    const before = entries();
    await during(100, Promise.all(held.map(async (lease) => lease.release())));
    expect(entries() - before).toBe(3);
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

  it("S52: keep their order with other commands, also if the session has expired", async () => {
    for (const count of [2, 20])
      for (const isExpired of [false, true]) {
        const { small, during, ann } = await world();
        const held = await during(100, ann.acquireAll());
        if (isExpired) small.closeSessions();
        for (const lease of held.slice(0, count)) void lease.release();
        expect(await during(500, ann.leases.tryAcquire(names[1]!))).toMatchObject({ kind: "held" });
      }
  });

  it.each([2, 20])("end in the order of their calls: %i, and one with a signal", async (count) => {
    const { during, ann } = await world();
    const order: number[] = [];
    const all = names.slice(0, count + 1).map(async (name, at) => {
      await ann.leases.acquire(name, at === count ? { signal: new AbortController().signal } : {});
      order.push(at);
    });
    await during(100, Promise.all(all));
    expect(order).toEqual([...all.keys()]);
  });

  it.each([2, 20])("count their timeouts from the call, however long the tick is: %i", async (count) => {
    const { small, ann } = await world();
    const acquired = names.slice(0, count).map(async (name) => ann.leases.acquire(name, { timeoutMs: 500 }));
    const nowMs = ann.clock.nowMs();
    vi.spyOn(ann.clock, "nowMs").mockReturnValue(nowMs + 400);
    acquired.push(ann.leases.acquire("later", { timeoutMs: 500 }));
    ann.clock.tick();
    const leftMs = ann.client.waiters.toArray().map(({ deadlineMs }) => deadlineMs - nowMs);
    expect(leftMs).toEqual([500, 500, 900]);
    ann.client.close();
    await small.during(100, Promise.allSettled(acquired));
  });

  it("release their leases if the group refuses the shared command after their timeout", async () => {
    const { small, during, ann, bob } = await world(1, 2);
    const held = await during(
      100,
      Promise.all(
        names
          .slice(0, 12)
          .map(async (name) =>
            ann.leases.acquire(name, { ttlMs: 60_000, signal: new AbortController().signal }),
          ),
      ),
    );
    ann.connection.cut();
    await during(6000, Promise.all(held.map(async (lease) => lease.release())));
    ann.connection.mend();
    await small.pass(500);
    expect(await during(100, bob.leases.list())).toEqual([]);
  });

  it("don't ask again behind their releases, if the group refuses the shared command of a closing client", async () => {
    const { during, ann, bob } = await world(1, 2);
    const asked = ann.acquireAll(() => ({ ttlMs: 60_000 })).catch((error: unknown) => error);
    // As with a role that forbids one of the names: the group takes the other releases.
    ann.client.session.tick.hasCalls = () => false;
    await during(1000, ann.client.closeGracefully());
    expect(await asked).toMatchObject({ code: "CLOSED", outcome: "notDone" });
    expect(await during(100, bob.leases.list())).toEqual([]);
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
    ["rejects the command", 2, 2],
  ])("ask alone if a group under the first rules %s", async (_, reportedRules, rejected) => {
    const { during, ann, entries } = await world(1, reportedRules);
    const held = await during(100, ann.acquireAll());
    await during(100, Promise.all(held.map(async (lease) => lease.release())));
    expect(entries()).toBe(2 * names.length + rejected);
  });
});
