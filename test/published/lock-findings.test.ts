/**
 * What others found in locks and queues of other systems, each as it went there, with the real faces and the real state in a world whose
 * time the test moves. What went wrong there must not here; what no lock can prevent, a resource that checks tokens does.
 */
import { describe, expect, it } from "vitest";
import { assert } from "../../src/core/assert.ts";
import { leaseFace, type LeaseFace } from "../../src/faces/leases/lease-face.ts";
import { queueFace, type QueueFace } from "../../src/faces/queues/queue-face.ts";
import { leaseParts, queueParts, TableMachine } from "../../src/state/index.ts";
import { type Participant, SmallWorld } from "../../src/faces/test-world.ts";

interface Client extends Participant {
  readonly leases: LeaseFace;
  readonly queues: QueueFace<string>;
}

function world() {
  const small = new SmallWorld({
    leases: new TableMachine(leaseParts),
    queues: new TableMachine(queueParts),
  });
  const join = (name: string): Client => {
    const participant = small.join(name);
    const { client } = participant;
    return Object.assign(participant, {
      leases: leaseFace(client, "leases"),
      queues: queueFace<string>(client, "queues"),
    });
  };
  return { small, during: small.during.bind(small), ann: join("ann"), bob: join("bob"), cyd: join("cyd") };
}

describe("locks that failed elsewhere", () => {
  it("Hazelcast 3.8.3 (Jepsen, 2017): after a partition, both sides had the lock", async () => {
    const { during, ann, bob } = world();
    const cutOff = await during(100, ann.leases.acquire("lock"));
    ann.connection.cut();
    const next = await during(20_000, bob.leases.acquire("lock"));
    expect(cutOff.signal.reason).toMatchObject({ code: "LEASE_LOST" });
    expect(next.signal.aborted).toBe(false);
  });

  it("etcd 3.4.3 (Jepsen, 2020): updates were lost although each was made under a lock", async () => {
    const { during, ann, bob } = world();
    const row = { sum: 0, token: 0 };
    const write = (sum: number, token: number): boolean => {
      if (token < row.token) return false;
      Object.assign(row, { sum, token });
      return true;
    };
    const first = await during(100, ann.leases.acquire("lock"));
    const read = row.sum;
    // Between its read and its write the process stands still, for longer than its lock lasts.
    ann.isStopped = true;
    const second = await during(20_000, bob.leases.acquire("lock"));
    expect(write(row.sum + 10, second.token)).toBe(true);
    expect(write(read + 1, first.token)).toBe(false);
    expect(row.sum).toBe(10);
  });

  it("etcd #11456: a waiting client got the lock after its own lease had expired", async () => {
    const { small, during, ann, bob, cyd } = world();
    const first = await during(100, ann.leases.acquire("lock"));
    const stopped = bob.leases.acquire("lock");
    await small.pass(100);
    const waiting = cyd.leases.acquire("lock");
    bob.isStopped = true;
    await small.pass(15_000);
    await during(1000, first.release());
    const next = await waiting;
    bob.isStopped = false;
    await small.pass(5000);
    expect(next.signal.aborted).toBe(false);
    await during(1000, next.release());
    expect((await stopped).token).toBeGreaterThan(next.token);
  });

  it("Redis (Kleppmann, 2016): a clock that was set forward let a second one in", async () => {
    const { small, during, ann, bob } = world();
    const lease = await during(100, ann.leases.acquire("lock"));
    small.setClockForward(3_600_000);
    expect(await during(100, bob.leases.tryAcquire("lock"))).toMatchObject({ kind: "busy", holder: "ann" });
    await small.pass(60_000);
    expect(lease.signal.aborted).toBe(false);
  });

  it("Redis: a late release by the old holder took the lock from the new one", async () => {
    const { small, during, ann, bob, cyd } = world();
    const late = await during(100, ann.leases.acquire("lock"));
    ann.isStopped = true;
    const next = await during(20_000, bob.leases.acquire("lock"));
    ann.isStopped = false;
    await during(1000, late.release());
    expect((await during(100, cyd.leases.tryAcquire("lock"))).kind).toBe("busy");
    await small.pass(60_000);
    expect(next.signal.aborted).toBe(false);
  });

  it("RabbitMQ 3.3 (Jepsen, 2014): a queue with one message was no lock, since it was handed out twice", async () => {
    const { during, ann, bob } = world();
    await during(100, ann.queues.enqueue("lock", "the only one"));
    const first = await during(100, ann.queues.claim("lock"));
    assert(first !== undefined, "there was one");
    ann.connection.cut();
    const second = await during(60_000, bob.queues.claim("lock", { timeoutMs: 60_000 }));
    assert(second !== undefined, "it has come back");
    expect(first.signal.aborted).toBe(true);
    expect(second.token).toBeGreaterThan(first.token);
  });
});
