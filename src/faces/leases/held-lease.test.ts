/**
 * Goal: a handle says that it holds a lease only while the group agrees. Method: real handles and state in simulated time.
 */
import { expect, it, vi } from "vitest";
import { notDone } from "../../core/errors.ts";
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
  return { small, ann, bob, lease, sleep };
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

it.each([9200, 14_000])(
  "S18: a holder that slept for %i ms does not regain its lease from another cluster",
  async (ms) => {
    const { small, ann, bob, lease, sleep } = await heldByAnn();
    await sleep(ms);
    const regaining = regain(lease);
    ann.connection.clusterChanged();
    expect(await small.during(300, regaining)).toBeUndefined();
    expect(await small.during(100, bob.get("deploy"))).toMatchObject({ holders: [] });
  },
);

it("a holder regains a lease that the new cluster had renewed before the sleep", async () => {
  const { small, ann, lease, sleep } = await heldByAnn();
  ann.connection.clusterChanged();
  await small.pass(600);
  await sleep(9200);
  expect((await small.during(100, regain(lease)))?.token).toBe(lease.token);
});

it("a holder that was cut off, but awake, does not regain its lease", async () => {
  const { small, ann, lease } = await heldByAnn();
  ann.connection.cut();
  await small.pass(9200);
  ann.connection.mend();
  expect(await small.during(100, regain(lease))).toBeUndefined();
});

it.each([
  ["TIMEOUT", true],
  ["DENIED", false],
] as const)("after %s, a holder that woke tries again: %s", async (code, isRegained) => {
  const { small, ann, lease, sleep } = await heldByAnn();
  await sleep(9200);
  vi.spyOn(ann.client.session, "run").mockRejectedValueOnce(notDone(code, "No.", ""));
  expect((await small.during(100, regain(lease))) !== undefined).toBe(isRegained);
});

it("S19: tryAcquire does not report a lease that expired while the answer was on its way", async () => {
  const { small, ann, bob } = await heldByAnn();
  const trying = leaseFace(ann.client, "leases").tryAcquire("backup", { ttlMs: 200 });
  ann.clock.tick();
  ann.isStopped = true;
  await small.pass(300);
  await small.during(100, bob.acquire("backup"));
  ann.wake();
  expect(await small.during(100, trying)).toMatchObject({ kind: "busy", holder: "bob" });
});

it("a holder regains its lease although the network comes back long after it woke", async () => {
  const { small, ann, lease, sleep } = await heldByAnn();
  await sleep(10_500);
  ann.connection.cut();
  ann.connection.problem = () => notDone("CANNOT_CONNECT", "No agent.", "");
  const regaining = regain(lease);
  await small.pass(12_000);
  ann.connection.mend();
  expect((await small.during(1000, regaining))?.signal.aborted).toBe(false);
});

it("a holder stops regaining its lease if no agent can be reached after a minute", async () => {
  const { small, ann, lease, sleep } = await heldByAnn();
  await sleep(10_500);
  ann.connection.cut();
  ann.connection.problem = () => notDone("CANNOT_CONNECT", "No agent.", "");
  expect(await small.during(70_000, regain(lease))).toBeUndefined();
});

it("a holder that gives up regaining its lease in a long outage does not get it afterwards", async () => {
  const { small, ann, bob, lease, sleep } = await heldByAnn();
  await sleep(10_500);
  ann.connection.cut();
  const stop = new AbortController();
  const regaining = regain(lease, stop.signal);
  await small.pass(100);
  ann.connection.loseLeader();
  stop.abort();
  expect(await regaining).toBeUndefined();
  await small.during(5500, lease.release());
  ann.connection.mend();
  await small.pass(100);
  expect(await small.during(100, bob.tryAcquire("deploy"))).toMatchObject({ kind: "held" });
});

it("S18: a holder that slept does not go on with another place of a semaphore", async () => {
  const { small, ann, bob, sleep } = await heldByAnn();
  const first = await small.during(100, bob.acquire("gpus", { places: 2 }));
  const second = await small.during(100, leaseFace(ann.client, "leases").acquire("gpus", { places: 2 }));
  await sleep(10_500);
  await small.during(100, first.release());
  expect(await small.during(300, regain(second))).toBeUndefined();
  expect(await small.during(100, bob.get("gpus"))).toMatchObject({ holders: [] });
});

it("a dead holder is not listed, although the group's clock is far ahead of ours", async () => {
  const { small, ann, bob, lease } = await heldByAnn();
  await small.during(100, lease.release());
  small.setClockForward(Date.now());
  await small.during(100, leaseFace(ann.client, "leases").acquire("deploy", { ttlMs: 300 }));
  ann.isStopped = true;
  await small.pass(400);
  expect(await small.during(100, bob.list())).toEqual([]);
});

it("a read writes nothing to the log if our clock is a little behind the group's", async () => {
  const { small, bob, lease } = await heldByAnn();
  // A token is the logged time of its grant.
  using _ = vi.spyOn(Date, "now").mockReturnValue(lease.token - 200);
  const { applied } = small.state;
  expect(await small.during(100, bob.list())).toHaveLength(1);
  expect(small.state.applied).toBe(applied);
});
