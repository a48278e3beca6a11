/** Goal: a long line is fair and safe, and costs the group little. Method: real handles and state in simulated time. */
import { describe, expect, it, vi } from "vitest";
import { entrySequence, entrySession } from "../../core/entry.ts";
import { deniedError } from "../../net/gateway.ts";
import { leaseParts, TableMachine } from "../../state/index.ts";
import { SmallWorld } from "../test-world.ts";
import { leaseFace, type LeaseOptions } from "./lease-face.ts";

function world(rules?: number) {
  const small = new SmallWorld({ leases: new TableMachine(leaseParts) }, rules);
  const join = (name: string) => {
    const participant = small.join(name);
    return Object.assign(participant, { leases: leaseFace(participant.client, "leases") });
  };
  return { small, during: small.during.bind(small), ann: join("ann"), bob: join("bob") };
}

describe("many callers of one client that wait for a lease", () => {
  it.each([1, 2])("S20: get it in their order, each at once, under rules %i", async (rules) => {
    const { small, during, ann, bob } = world(rules);
    const first = await during(100, ann.leases.acquire("deploy"));
    const order: number[] = [];
    const all = Array.from({ length: 20 }, async (_, at) => {
      await using _lease = await bob.leases.acquire("deploy");
      order.push(at);
    });
    await small.pass(15_000);
    void first.release();
    // A grant that is missed would take seconds.
    await small.pass(20 * 40);
    expect(order).toEqual([...all.keys()]);
    await during(100, Promise.all(all));
  });

  it("share one watch, and the commands that keep their places", async () => {
    const { small, during, ann, bob } = world();
    await during(100, ann.leases.acquire("deploy", { ttlMs: 1000 }));
    const watches = vi.spyOn(bob.connection, "changes");
    for (let count = 0; count < 300; count++) void bob.leases.acquire("deploy").catch(() => {});
    await small.pass(1000);
    const before = small.state.applied;
    await small.pass(10_000);
    expect(watches).toHaveBeenCalledTimes(1);
    // Three for each of two batches, 30 renewals, and one shared poll whenever the holder's lease would expire.
    // A caller that has polled is due at another time than its batch.
    expect(small.state.applied - before).toBeLessThanOrEqual(2 * 3 + 30 + 2 * 15);
    expect(await during(100, bob.leases.get("deploy"))).toMatchObject({ waiting: 300 });
  });

  it("detect an expired holder in time, even if the caller that polls gives up", async () => {
    const { small, during, ann, bob } = world();
    await during(100, ann.leases.acquire("deploy", { ttlMs: 2500 }));
    ann.connection.cut();
    const leaving = new AbortController();
    void bob.leases.acquire("deploy", { signal: leaving.signal }).catch(() => {});
    const heldAt = bob.leases.acquire("deploy").then(() => small.nowMs);
    const propose = bob.connection.propose.bind(bob.connection);
    await small.pass(1000);
    vi.spyOn(bob.connection, "propose").mockImplementation((commands) => {
      propose(commands);
      leaving.abort();
    });
    expect(await during(4000, heldAt)).toBeLessThan(2700);
  });

  it("S19: count a grant's time from when the renewal of their places was sent", async () => {
    const { small, during, ann, bob } = world();
    const first = await during(100, ann.leases.acquire("deploy", { ttlMs: 60_000 }));
    const [polling, next] = [1, 2, 3].map(async () => bob.leases.acquire("deploy"));
    await small.pass(3000);
    const before = small.state.applied;
    while (small.state.applied === before) await small.pass(10);
    const renewedAtMs = small.nowMs;
    // The answer is late, but comes before the next poll.
    bob.isStopped = true;
    await small.pass(400);
    bob.isStopped = false;
    bob.catchUp();
    await during(50, first.release());
    await during(50, (await polling!).release());
    expect(small.nowMs + (await next!).remainingMs - renewedAtMs).toBe(9000 - 10);
  });

  it("join the line again if the group has dropped them during a pause", async () => {
    const { small, during, ann, bob } = world();
    await during(100, ann.leases.acquire("deploy"));
    for (const { leases } of [ann, bob, bob, bob, bob]) void leases.acquire("deploy");
    await small.pass(100);
    bob.isStopped = true;
    await small.pass(20_000);
    expect(await during(100, ann.leases.get("deploy"))).toMatchObject({ waiting: 1 });
    bob.wake();
    await small.pass(3500);
    expect(await during(100, ann.leases.get("deploy"))).toMatchObject({ waiting: 5 });
  });

  it("name the current holder when they time out", async () => {
    const { small, during, ann, bob } = world();
    const first = await during(100, ann.leases.acquire("deploy"));
    const all = Promise.allSettled(
      [1, 2, 3, 4, 5].map(async () => bob.leases.acquire("deploy", { timeoutMs: 5000 })),
    );
    await small.pass(100);
    await during(5100, first.release());
    expect((await all).at(-1)).toMatchObject({ reason: { message: /held by bob/ } });
  });

  it("all time out if the group stops answering", async () => {
    const { small, during, ann, bob } = world();
    await during(100, ann.leases.acquire("deploy"));
    const errors: unknown[] = [];
    for (const _ of [1, 2, 3]) bob.leases.acquire("deploy").catch((error: unknown) => errors.push(error));
    await small.pass(100);
    bob.connection.cut();
    await small.pass(70_000);
    expect(errors).toMatchObject([{ code: "TIMEOUT" }, { code: "TIMEOUT" }, { code: "TIMEOUT" }]);
  });
});

describe("a caller in line", () => {
  async function behindAnn(options?: LeaseOptions) {
    const { small, during, ann, bob } = world();
    const first = await during(100, ann.leases.acquire("deploy", { ttlMs: 60_000 }));
    const watches = vi.spyOn(bob.connection, "changes");
    const ends = Promise.allSettled([bob.leases.acquire("deploy", options)]);
    await small.pass(100);
    return { small, during, ann, bob, first, answerWatch: watches.mock.calls[0]![2], ends };
  }

  it("that times out during a long outage does not get the lease after it", async () => {
    const { small, during, ann, bob, first, ends } = await behindAnn({ timeoutMs: 2500, ttlMs: 3_600_000 });
    // Its next poll is lost, and all later commands are refused.
    bob.connection.cut();
    await small.pass(2200);
    const refusing = vi.spyOn(bob.connection, "propose").mockImplementation((commands) => {
      for (const entry of commands)
        bob.connection.refused(entrySession(entry, 0), entrySequence(entry, 0), { kind: "notLeader" });
    });
    await during(6000, first.release());
    expect(await ends).toMatchObject([
      { reason: { code: "TIMEOUT", outcome: "notDone", message: /by ann/ } },
    ]);
    refusing.mockRestore();
    bob.connection.mend();
    await small.pass(100);
    expect(await during(100, ann.leases.get("deploy"))).toMatchObject({ holders: [] });
  });

  it("S19: does not rely on a grant that it hears of too late", async () => {
    const { small, during, ann, bob, first, ends } = await behindAnn({ ttlMs: 1000 });
    bob.isStopped = true;
    await during(3100, first.release());
    const second = await during(100, ann.leases.acquire("deploy"));
    bob.wake();
    await small.pass(100);
    await during(100, second.release());
    const [end] = await ends;
    expect(end.status === "fulfilled" ? end.value.token : 0).toBeGreaterThan(second.token);
  });

  it("asks again at once if its watch may have missed the grant", async () => {
    const { small, bob, answerWatch } = await behindAnn();
    const commands = vi.spyOn(bob.connection, "propose");
    answerWatch({ kind: "compacted", earliest: 100 });
    await small.pass(50);
    expect(commands).toHaveBeenCalledTimes(1);
  });

  it("leaves the line if its watch is denied", async () => {
    const { during, ann, answerWatch, ends } = await behindAnn();
    answerWatch({ kind: "lost", denied: deniedError("No.") });
    expect(await during(100, ends)).toMatchObject([{ reason: { code: "DENIED" } }]);
    expect(await during(100, ann.leases.get("deploy"))).toMatchObject({ waiting: 0 });
  });

  it("leaves nothing running once it has given up", async () => {
    const { small, bob, ends } = await behindAnn({ timeoutMs: 200 });
    await small.during(200, ends);
    const commands = vi.spyOn(bob.connection, "propose");
    await small.pass(3500);
    expect(commands).not.toHaveBeenCalled();
    expect([bob.client.waiters.count, bob.client.siblings.linesOf("leases").size]).toEqual([0, 0]);
  });
});
