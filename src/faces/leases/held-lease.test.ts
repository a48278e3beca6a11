/**
 * Goal: a handle says that it holds a lease only while the group agrees. Method: real handles and state in simulated time.
 */
import { expect, it } from "vitest";
import { leaseParts, TableMachine } from "../../state/index.ts";
import { SmallWorld } from "../test-world.ts";
import { regain } from "./held-lease.ts";
import { leaseFace } from "./lease-face.ts";

/** Ann has just got the lease after Bob, from the line. */
async function heldByAnn() {
  const small = new SmallWorld({ leases: new TableMachine(leaseParts) });
  const ann = small.join("ann");
  const bob = leaseFace(small.join("bob").client, "leases");
  const first = await small.during(100, bob.acquire("deploy"));
  const waiting = leaseFace(ann.client, "leases").acquire("deploy");
  await small.pass(100);
  await small.during(100, first.release());
  const lease = await waiting;
  const sleep = async (ms: number): Promise<void> => {
    ann.isStopped = true;
    await small.pass(ms);
    ann.wake();
    expect(lease.signal.aborted).toBe(true);
  };
  return { small, bob, lease, sleep };
}

it("S18: a release aborts the signal before the group hears of it", async () => {
  const { lease } = await heldByAnn();
  const { signal } = lease;
  void lease.release();
  expect([signal.aborted, lease.remainingMs]).toEqual([true, 0]);
});

it("S18: an evicted holder finds out with its next renewal", async () => {
  const { small, bob, lease } = await heldByAnn();
  await small.during(3500, bob.evict("deploy", lease.token));
  expect(lease.signal.reason).toMatchObject({ code: "LEASE_LOST" });
});

it("a holder that wakes just before its lease expires regains it with the same token", async () => {
  const { small, lease, sleep } = await heldByAnn();
  await sleep(9200);
  expect((await small.during(100, regain(lease)))?.token).toBe(lease.token);
});

it("a holder that wakes later does not take its own grant for another client's", async () => {
  const { small, lease, sleep } = await heldByAnn();
  await sleep(14_000);
  expect((await small.during(100, regain(lease)))?.token).toBeGreaterThan(lease.token);
});

it("S18: a holder does not regain a lease that another client holds, and needs only one request to know", async () => {
  const { small, bob, lease, sleep } = await heldByAnn();
  await sleep(14_000);
  await small.during(100, bob.acquire("deploy"));
  const before = small.state.applied;
  expect(await small.during(100, regain(lease))).toBeUndefined();
  expect(small.state.applied).toBe(before + 1);
});
