/**
 * Goal: a holder learns that it has lost its lease before another client can have it, and a holder that can't learn it
 * does no harm. Method: real handles and state in simulated time, with a resource that checks tokens.
 */
import { describe, expect, it } from "vitest";
import { QuorateError } from "../../core/errors.ts";
import { Prng } from "../../core/prng.ts";
import { type Lease, regain } from "./held-lease.ts";
import { leaseFace, type LeaseFace } from "./lease-face.ts";
import { leaseParts, TableMachine } from "../../state/index.ts";
import { writeBytes } from "../session/pending-command.ts";
import { type Participant, SmallWorld } from "../test-world.ts";
import { seedsTo } from "../../../test/support/seeds.ts";

interface Holder extends Participant {
  readonly leases: LeaseFace;
}

function world() {
  const small = new SmallWorld({ leases: new TableMachine(leaseParts) });
  const join = (name: string): Holder => {
    const participant = small.join(name);
    return Object.assign(participant, { leases: leaseFace(participant.client, "leases") });
  };
  const during = small.during.bind(small);
  return { small, join, during };
}

it("a wait in line does not move the start of its handle's next watch", async () => {
  const { small, join, during } = world();
  const [ann, bob] = [join("ann"), join("bob")];
  await during(100, ann.leases.acquire("leader"));
  void bob.leases.acquire("leader").catch(() => {});
  await small.pass(1000);
  const seen = bob.client.lastSeen.since(-Infinity);
  await small.pass(10_000);
  expect(bob.client.lastSeen.since(-Infinity)).toBe(seen);
});

/** A resource that refuses tokens lower than one it has seen. */
class Resource {
  readonly writers: string[] = [];
  #highest = 0;

  write(writer: string, token: number): boolean {
    if (token < this.#highest) return false;
    this.#highest = token;
    this.writers.push(writer);
    return true;
  }
}

describe("a lease", () => {
  it("is renewed while it is held", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const lease = await during(100, ann.leases.acquire("deploy"));
    await small.pass(60_000);
    expect(lease.signal.aborted).toBe(false);
    expect(lease.remainingMs).toBeGreaterThan(5000);
    const other = await during(100, bob.leases.tryAcquire("deploy"));
    expect(other).toMatchObject({ kind: "busy", holder: "ann" });
  });

  it("S19: counts a renewal's time from when it was sent, however late the answer comes", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    // Open the session first, so that the request leaves at once.
    await during(100, ann.leases.tryAcquire("other"));
    const sentAtMs = small.nowMs + 3000;
    const lease = await during(100, ann.leases.acquire("deploy", { ttlMs: 9000 }));
    await small.pass(sentAtMs - small.nowMs);
    ann.isStopped = true;
    await small.pass(2000);
    ann.isStopped = false;
    await small.pass(100);
    expect(small.nowMs + lease.remainingMs).toBe(sentAtMs + 8100);
  });

  it("is renewed ahead of its holder's backlog", async () => {
    const { join, during } = world();
    const ann = join("ann");
    const lease = await during(100, ann.leases.acquire("deploy", { ttlMs: 150 }));
    const [bulk, bytes] = [
      { machine: "other", write: writeBytes, decode: () => {} },
      new Uint8Array(900_000),
    ];
    await during(
      400,
      Promise.allSettled(Array.from({ length: 60 }, () => ann.client.session.run(bulk, bytes))),
    );
    expect(lease.signal.aborted).toBe(false);
  });

  it("S19: is reported as lost before another client can hold it", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const lease = await during(100, ann.leases.acquire("deploy"));
    let lostAtMs = 0;
    lease.signal.addEventListener("abort", () => (lostAtMs = small.nowMs));
    ann.connection.cut();
    const next = await during(30_000, bob.leases.acquire("deploy", { timeoutMs: 30_000 }));
    expect(lease.signal.reason).toMatchObject({ code: "LEASE_LOST", outcome: "unknown" });
    expect(lostAtMs).toBeGreaterThan(0);
    expect(next.token).toBeGreaterThan(lease.token);
    const { holders } = await during(100, bob.leases.get("deploy"));
    expect(holders[0]!.sinceMs - 1_767_225_600_000).toBeGreaterThan(lostAtMs);
  });

  it("pitfall 11: S19: is reported as lost as soon as the machine wakes, and by its signal within a second", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    const lease = await during(100, ann.leases.acquire("deploy"));
    const { signal } = lease;
    ann.connection.cut();
    ann.isStopped = true;
    await small.pass(14_000);
    ann.wake();
    expect(signal.aborted).toBe(false);
    await small.pass(1000);
    expect(signal.aborted).toBe(true);

    ann.connection.mend();
    const next = await during(15_000, ann.leases.acquire("deploy"));
    ann.isStopped = true;
    await small.pass(14_000);
    ann.wake();
    expect(next.remainingMs).toBe(0);
    expect(next.signal.aborted).toBe(true);
  });

  it("S19: becomes free at most three seconds later for each change of leader while a client waits", async () => {
    for (const changesAtMs of [500, 1900, 3300, 6600]) {
      const { small, join, during } = world();
      const [ann, bob] = [join("ann"), join("bob")];
      await during(100, ann.leases.acquire("deploy"));
      ann.connection.cut();
      const begunMs = small.nowMs;
      const next = bob.leases.acquire("deploy").then(() => small.nowMs - begunMs);
      await small.pass(changesAtMs);
      // A new leader begins.
      bob.connection.cut();
      await small.pass(500);
      bob.connection.mend();
      small.changeLeader();
      expect(await during(15_000, next)).toBeLessThanOrEqual(13_000);
    }
  });

  it("is renewed at once after a sleep that was shorter than its ttl", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    const lease = await during(100, ann.leases.acquire("deploy"));
    await small.pass(900);
    ann.isStopped = true;
    await small.pass(7000);
    ann.wake();
    await small.pass(10_000);
    expect(lease.signal.aborted).toBe(false);
  });

  it("pitfall 11: can be regained after a sleep if no other client held it meanwhile", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const sleeps = async (meanwhile: () => Promise<void>): Promise<Lease | undefined> => {
      const lease = await during(100, ann.leases.acquire("deploy"));
      ann.isStopped = true;
      await small.pass(14_000);
      await meanwhile();
      ann.wake();
      await small.pass(1000);
      expect(lease.signal.aborted).toBe(true);
      const again = await during(1000, regain(lease));
      expect(again === undefined || again.token >= lease.token).toBe(true);
      return again;
    };
    const again = await sleeps(async () => {});
    expect(again?.signal.aborted).toBe(false);
    expect(await during(100, bob.leases.tryAcquire("deploy"))).toMatchObject({ kind: "busy", holder: "ann" });
    await during(100, again!.release());
    // It was released, not lost in a sleep.
    expect(await during(100, regain(again!))).toBeUndefined();

    const briefly = await sleeps(async () => {
      const other = await during(100, bob.leases.acquire("deploy"));
      await during(100, other.release());
    });
    expect(briefly).toBeUndefined();
    expect(await during(100, bob.leases.get("deploy"))).toMatchObject({ holders: [] });
    const taken = await sleeps(async () => {
      await during(100, bob.leases.acquire("deploy"));
    });
    expect(taken).toBeUndefined();
    expect(await during(100, bob.leases.get("deploy"))).toMatchObject({ holders: [{ holder: "bob" }] });
  });

  it("survives a short loss of the connection", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    const lease = await during(100, ann.leases.acquire("deploy"));
    ann.connection.cut();
    await small.pass(7000);
    ann.connection.mend();
    await small.pass(20_000);
    expect(lease.signal.aborted).toBe(false);
  });

  it("survives the end of its client's session, as do waiting calls and reads", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const lease = await during(100, ann.leases.acquire("deploy"));
    const next = bob.leases.acquire("deploy", { timeoutMs: 120_000 });
    for (let count = 0; count < 20; count++) {
      await small.pass(1700);
      small.closeSessions();
    }
    expect(await during(1000, ann.leases.get("deploy"))).toMatchObject({ waiting: 1 });
    expect(lease.signal.aborted).toBe(false);
    small.closeSessions();
    await during(1000, lease.release());
    expect((await next).signal.aborted).toBe(false);
  });

  it("does no harm when a paused process still uses it: the resource refuses its token", async () => {
    const { small, join, during } = world();
    const resource = new Resource();
    const [ann, bob] = [join("ann"), join("bob")];
    const old = await during(100, ann.leases.acquire("deploy"));
    ann.isStopped = true;
    const next = await during(20_000, bob.leases.acquire("deploy", { timeoutMs: 20_000 }));
    expect(resource.write("bob", next.token)).toBe(true);
    // It continues its work at once, before its timers have run.
    expect(old.signal.aborted).toBe(false);
    expect(resource.write("ann", old.token)).toBe(false);
    ann.isStopped = false;
    await small.pass(100);
    expect(old.signal.aborted).toBe(true);
  });

  it("S20: passes at once to waiting clients, in the order in which they asked", async () => {
    const { small, join, during } = world();
    const [ann, bob, cyd] = [join("ann"), join("bob"), join("cyd")];
    const first = await during(100, ann.leases.acquire("deploy"));
    const got: string[] = [];
    const waits = [bob, cyd].map(async (who, at) => {
      const lease = await who.leases.acquire("deploy", { timeoutMs: 120_000 });
      got.push(`${at}`);
      return lease;
    });
    await small.pass(40_000);
    expect(got).toEqual([]);
    await during(100, first.release());
    expect(got).toEqual(["0"]);
    await during(100, (await waits[0]!).release());
    expect(got).toEqual(["0", "1"]);
  });

  it("passes to the next client with one log entry: that client need not ask", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const first = await during(100, ann.leases.acquire("deploy"));
    const next = bob.leases.acquire("deploy", { ttlMs: 1000, timeoutMs: 60_000 });
    await small.pass(2500);
    const before = small.state.applied;
    await during(100, first.release());
    const lease = await next;
    expect(small.state.applied).toBe(before + 1);
    // It is renewed from then on, although it was granted without a new request.
    await small.pass(30_000);
    expect(lease.signal.aborted).toBe(false);
  });

  it("S18: goes only to the client that is told, not to one whose claim is a prefix of that client's", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const first = await during(100, ann.leases.acquire("deploy"));
    // Claims are generated by the clients. Bob is first in line, and Ann's claim is a prefix of his.
    Object.assign(bob.client.siblings, { requestPrefix: "job", newRequestId: () => "job-10" });
    Object.assign(ann.client.siblings, { requestPrefix: "job", newRequestId: () => "job-1" });
    const told: Lease[] = [];
    const waits = [bob, ann].map(async ({ leases }) => told.push(await leases.acquire("deploy")));
    await small.pass(100);
    await during(100, first.release());
    expect(told).toHaveLength(1);
    await during(100, told[0]!.release());
    await during(100, Promise.all(waits));
    expect(new Set(told.map(({ token }) => token)).size).toBe(2);
  });

  it("S19: is reported as lost before others can hold it, even if it is short and was waited for", async () => {
    const { small, join, during } = world();
    const [ann, bob, cyd] = [join("ann"), join("bob"), join("cyd")];
    const first = await during(100, ann.leases.acquire("deploy"));
    const next = bob.leases.acquire("deploy", { ttlMs: 500 });
    await small.pass(100);
    await during(100, first.release());
    const lease = await next;
    // The first renewal arrives, but its answer is lost.
    const answered = small.state.applied;
    while (small.state.applied === answered) await small.pass(10);
    bob.connection.cut();
    let lostAtMs = Number.POSITIVE_INFINITY;
    lease.signal.addEventListener("abort", () => (lostAtMs = small.nowMs));
    await during(10_000, cyd.leases.acquire("deploy"));
    const { holders } = await during(100, cyd.leases.get("deploy"));
    expect(holders[0]!.sinceMs - 1_767_225_600_000).toBeGreaterThan(lostAtMs);
  });

  it("is reported as lost right after a pause of the process, before any timer runs", async () => {
    const { join, during } = world();
    const ann = join("ann");
    const lease = await during(100, ann.leases.acquire("deploy"));
    ann.isStopped = true;
    Object.assign(ann.clock, { passedMs: () => 60_000 });
    expect([lease.signal.aborted, lease.remainingMs]).toEqual([true, 0]);
  });

  it("is waited for indefinitely, but the call times out if the group does not answer", async () => {
    const { small, join, during } = world();
    const [ann, bob, cyd] = [join("ann"), join("bob"), join("cyd")];
    const first = await during(100, ann.leases.acquire("deploy"));
    const next = bob.leases.acquire("deploy");
    await small.pass(300_000);
    // Waiting calls survive an election.
    bob.connection.cut();
    await small.pass(20_000);
    bob.connection.mend();
    await small.pass(10_000);
    await during(100, first.release());
    await during(100, (await next).release());
    cyd.connection.cut();
    const unheard = cyd.leases.acquire("deploy").catch((error: unknown) => error);
    await small.pass(62_000);
    expect(await unheard).toMatchObject({ code: "TIMEOUT", outcome: "notDone" });
  });

  it("is waited for until the call's timeout, even while no agent can be reached", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    for (const { connection } of [ann, bob]) {
      connection.cut();
      const gone = new QuorateError("CANNOT_CONNECT", "No agent runs.", { outcome: "notDone", hint: "" });
      connection.problem = () => gone;
    }
    const patient = ann.leases.acquire("deploy");
    let endedAtMs = 0;
    void bob.leases.acquire("deploy", { timeoutMs: 3000 }).catch(() => (endedAtMs = small.nowMs));
    await small.pass(50_000);
    expect(endedAtMs).toBeGreaterThanOrEqual(3000);
    expect(endedAtMs).toBeLessThan(3100);
    ann.connection.mend();
    expect((await during(5000, patient)).name).toBe("deploy");
  });

  it("is released if the wait timed out and the process ends right after that", async () => {
    const { join, during } = world();
    const [ann, bob, cyd] = [join("ann"), join("bob"), join("cyd")];
    const first = await during(100, ann.leases.acquire("deploy"));
    const late = bob.leases.acquire("deploy", { timeoutMs: 1000 }).catch(() => {
      bob.isStopped = true;
    });
    await during(1100, late);
    expect(bob.isStopped).toBe(true);
    await during(100, first.release());
    expect((await during(100, cyd.leases.tryAcquire("deploy"))).kind).toBe("held");
  });

  it("goes to others if a waiting call timed out or was aborted", async () => {
    const { small, join, during } = world();
    const [ann, bob, cyd, dan] = [join("ann"), join("bob"), join("cyd"), join("dan")];
    const first = await during(100, ann.leases.acquire("deploy"));
    const change = new AbortController();
    const late = bob.leases.acquire("deploy", { timeoutMs: 1000 });
    const unwilling = cyd.leases.acquire("deploy", { signal: change.signal, timeoutMs: 60_000 });
    const patient = dan.leases.acquire("deploy", { timeoutMs: 60_000 });
    const outcomes = Promise.allSettled([late, unwilling]);
    await small.pass(500);
    change.abort();
    await small.pass(1000);
    const [timedOut, aborted] = await outcomes;
    expect(timedOut).toMatchObject({
      reason: { code: "TIMEOUT", outcome: "notDone", message: /held by ann/ },
    });
    expect(aborted).toMatchObject({ reason: { code: "ABORTED" } });
    const { waiting } = await during(100, ann.leases.get("deploy"));
    expect(waiting).toBe(1);
    await during(100, first.release());
    expect((await patient).token).toBeGreaterThan(first.token);
  });

  it("is released when its client closes; without that it stays taken until it expires", async () => {
    const { join, during, small } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    await during(100, ann.leases.acquire("deploy"));
    await during(100, ann.client.closeGracefully());
    const lease = await during(100, bob.leases.tryAcquire("deploy"));
    expect(lease.kind).toBe("held");
    bob.isStopped = true;
    const cyd = join("cyd");
    expect((await during(100, cyd.leases.tryAcquire("deploy"))).kind).toBe("busy");
    await small.pass(10_000);
    expect((await during(100, cyd.leases.tryAcquire("deploy"))).kind).toBe("held");
  });

  it("S20: is blocked by a client that died in line for little longer than that client's ttl", async () => {
    const { small, join, during } = world();
    const [ann, bob, cyd] = [join("ann"), join("bob"), join("cyd")];
    const first = await during(100, ann.leases.acquire("deploy"));
    void bob.leases.acquire("deploy", { ttlMs: 1000, timeoutMs: 60_000 });
    await small.pass(100);
    bob.isStopped = true;
    const last = cyd.leases.acquire("deploy", { ttlMs: 1000, timeoutMs: 60_000 });
    await small.pass(100);
    await during(4000, first.release());
    expect((await during(100, ann.leases.get("deploy"))).holders).toMatchObject([{ holder: "cyd" }]);
    expect((await last).signal.aborted).toBe(false);
  });

  it("is released if the call ended before the answer came, whatever the group did", async () => {
    const { join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    await during(100, ann.leases.tryAcquire("another"));
    const change = new AbortController();
    const aborted = ann.leases.acquire("deploy", { signal: change.signal }).catch((error: unknown) => error);
    ann.clock.tick();
    change.abort();
    expect(await during(100, aborted)).toMatchObject({ code: "ABORTED", outcome: "notDone" });
    expect(await during(100, bob.leases.tryAcquire("deploy"))).toMatchObject({ kind: "held" });
    const cutOff = ann.leases.acquire("deploy").catch((error: unknown) => error);
    ann.clock.tick();
    ann.client.close();
    expect(await cutOff).toMatchObject({ code: "CLOSED", outcome: "notDone", hint: /new handle/ });
  });

  it("S19: that comes from the line lasts its whole ttl, even if its holder then blocks", async () => {
    const { small, join, during } = world();
    const first = await during(100, join("ann").leases.acquire("deploy"));
    const bob = join("bob");
    const waiting = bob.leases.acquire("deploy", { ttlMs: 60_000 });
    await small.pass(100);
    await during(100, first.release());
    const lease = await during(100, waiting);
    expect(lease.remainingMs).toBeGreaterThan(53_000);
    bob.isStopped = true;
    const late = join("cy").leases.acquire("deploy", { timeoutMs: 50_000 });
    await expect(during(51_000, late)).rejects.toThrow("still held by bob");
  });

  it("is not said to be held by a holder that its waiter knew before a long outage", async () => {
    const { small, join, during } = world();
    await during(100, join("ann").leases.acquire("deploy"));
    const bob = join("bob");
    const waiting = bob.leases.acquire("deploy", { timeoutMs: 3000 }).catch((error: unknown) => error);
    await small.pass(100);
    bob.isStopped = true;
    await small.pass(20_000);
    bob.isStopped = false;
    expect(await during(2000, waiting)).toMatchObject({ message: /Its last known holder was ann/ });
  });

  it("S20: is not blocked by a client that stopped waiting", async () => {
    const { small, join, during } = world();
    const [ann, bob, cyd] = [join("ann"), join("bob"), join("cyd")];
    const first = await during(100, ann.leases.acquire("deploy"));
    const change = new AbortController();
    const waits = bob.leases.acquire("deploy", { signal: change.signal });
    const left = waits.catch(async () => bob.client.closeGracefully());
    await small.pass(100);
    change.abort();
    await during(100, left);
    void first.release();
    await during(100, ann.client.closeGracefully());
    expect(await during(100, cyd.leases.tryAcquire("deploy"))).toMatchObject({ kind: "held" });
  });

  it("is not returned to the caller if the answer came too late to rely on it", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    // Open the session first, or the request would leave only after the pause.
    await during(100, ann.leases.acquire("other"));
    const waits = ann.leases.acquire("deploy", { ttlMs: 1000, timeoutMs: 60_000 });
    await small.pass(10);
    ann.isStopped = true;
    const bob = join("bob");
    expect(await during(100, bob.leases.tryAcquire("deploy"))).toMatchObject({ holder: "ann" });
    await small.pass(5000);
    const other = await during(100, bob.leases.acquire("deploy"));
    ann.isStopped = false;
    await small.pass(100);
    await during(100, other.release());
    const lease = await waits;
    expect(lease.token).toBeGreaterThan(other.token);
    await small.pass(5000);
    expect(lease.signal.aborted).toBe(false);
  });

  it("is shown as free once it has expired, even if no client has asked for it since", async () => {
    const { join, during, small } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    await during(100, ann.leases.acquire("deploy"));
    ann.isStopped = true;
    await small.pass(11_000);
    expect((await during(100, bob.leases.get("deploy"))).holders).toEqual([]);
    expect(await during(100, bob.leases.list())).toEqual([]);
  });
});

describe("a resource that checks tokens", () => {
  it.each(seedsTo(12))(
    "S18, S20: gets no write from an earlier holder that checks its signal, whichever clients are paused or cut off; seed %i",
    async (seed) => {
      const { small, join } = world();
      const prng = new Prng(seed);
      const resource = new Resource();
      const holders = ["ann", "bob", "cyd", "dan"].map(join);
      const held = new Map<string, Lease>();
      const tokens: number[] = [];
      const work = async (holder: Holder, name: string): Promise<void> => {
        while (small.nowMs < 300_000) {
          const lease = await holder.leases.acquire("deploy", { ttlMs: 3000, timeoutMs: 400_000 });
          tokens.push(lease.token);
          // Clients are paused or cut off at random. At most one of the running clients may believe that it holds the lease.
          held.set(name, lease);
          for (let count = prng.between(1, 5); count > 0; count--) {
            await new Promise<void>((resolve) => holder.clock.after(prng.between(10, 2000), resolve));
            if (lease.signal.aborted) break;
            expect(resource.write(name, lease.token)).toBe(true);
          }
          held.delete(name);
          await lease.release();
        }
      };
      const works = holders.map((holder) => work(holder, holder.client.proposer));
      while (small.nowMs < 300_000) {
        await small.pass(prng.between(100, 3000));
        const holder = prng.pick(holders);
        if (holder.isStopped) holder.isStopped = false;
        else if (holder.connection.isCut) holder.connection.mend();
        else if (prng.chance(0.5)) holder.connection.cut();
        else holder.isStopped = prng.chance(0.6);
        await small.pass(20);
        const believers = holders.filter((other) => {
          const lease = held.get(other.client.proposer);
          return lease !== undefined && !lease.signal.aborted && !other.isStopped;
        });
        expect(believers.length).toBeLessThanOrEqual(1);
      }
      for (const holder of holders) {
        holder.isStopped = false;
        if (holder.connection.isCut) holder.connection.mend();
      }
      await small.pass(60_000);
      await Promise.all(works);
      expect(tokens.length).toBeGreaterThan(30);
      expect(tokens, "each holder has a higher token").toEqual(
        [...new Set(tokens)].toSorted((a, b) => a - b),
      );
      expect(new Set(resource.writers).size).toBe(holders.length);
    },
  );
});
