/**
 * Goal: a holder keeps what it can still renew, and nothing else. Method: the test answers the renewals, in simulated time.
 */
import { expect, it, vi } from "vitest";
import { notDone } from "../core/errors.ts";
import { Claim } from "./claim.ts";
import { KeepAlive } from "./keep-alive.ts";
import { HeldLease } from "./leases/held-lease.ts";
import { TableClient } from "./table-client.ts";
import { SmallWorld } from "./test-world.ts";

/** By default, the first renewal is due after a second. */
function holding(ttlMs = 3000, firstTtlMs?: number) {
  const small = new SmallWorld({});
  const { client } = small.join("ann");
  const renew = vi.fn<() => Promise<boolean>>().mockResolvedValue(true);
  const held = new KeepAlive({ client, what: () => "The lease", ttlMs, firstTtlMs, askedAtMs: 0, renew });
  return { small, client, renew, held };
}

it("tries a failed renewal again", async () => {
  const { small, renew, held } = holding();
  renew.mockRejectedValueOnce(notDone("OVERLOADED", "No room.", ""));
  await small.pass(5000);
  expect(held.isOver).toBe(false);
});

it("ends at once if a renewal is denied, and says why", async () => {
  const { small, renew, held } = holding();
  renew.mockRejectedValue(notDone("DENIED", "Ann may only read.", ""));
  await small.pass(1100);
  expect(held.signal.reason).toMatchObject({ message: "The lease can't be renewed. Ann may only read." });
});

it("S19: gains no time from a renewal that is answered after the end", async () => {
  const { small, renew, held } = holding();
  renew.mockReturnValue(new Promise((resolve) => small.after(1200, () => resolve(true))));
  await small.pass(1100);
  held.end("was released");
  await small.pass(200);
  expect(held.remainingMs).toBe(0);
});

it("holds back its release until all listeners have run, even if one of them releases again", () => {
  const { client, held } = holding();
  const holds = new Set<object>();
  vi.spyOn(client.session, "hold").mockImplementation((by) => void holds.add(by));
  vi.spyOn(client.session, "release").mockImplementation((by) => void holds.delete(by));
  const release = (): void => held.endWith("was released", () => {});
  const counts: number[] = [];
  held.signal.addEventListener("abort", release);
  held.signal.addEventListener("abort", () => counts.push(holds.size));
  release();
  expect([...counts, holds.size]).toEqual([1, 0]);
});

it("renews three times per TTL, even a short one", async () => {
  const { small, renew } = holding(300);
  await small.pass(1000);
  expect(renew).toHaveBeenCalledTimes(10);
});

it("S19: keeps a longer first period after a renewal", async () => {
  const { small, held } = holding(300, 3000);
  await small.pass(1050);
  expect(held.remainingMs).toBe(2700 - 1050);
});

it("asks a cluster that has replaced its own early, and only once", async () => {
  const { small, client, renew } = holding(60_000);
  client.gateway.clusterChanged();
  await small.pass(1600);
  expect(renew).toHaveBeenCalledTimes(1);
});

it("keeps the first reason for its end, and neither a timer nor the session", () => {
  const { client, held } = holding();
  expect(client.session.isPinned).toBe(true);
  held.end("was released");
  held.end("is done");
  expect(held.signal.reason).toMatchObject({ message: "The lease was released." });
  expect(client).toMatchObject({ session: { isPinned: false }, clock: { timers: 0 } });
});

/** The group answers no renewal for ten seconds, which is longer than the TTL. */
async function outage(meanwhile: (world: ReturnType<typeof holding>) => unknown) {
  const world = holding();
  world.renew.mockRejectedValue(notDone("TIMEOUT", "No answer.", ""));
  await world.small.pass(5000);
  meanwhile(world);
  await world.small.pass(5000);
  world.renew.mockResolvedValue(true);
  await world.small.pass(5000);
  return world.held;
}

it("S19: goes on after an outage, if the holder has not looked and the group still has the claim", async () => {
  expect((await outage(() => {})).signal.aborted).toBe(false);
});

it("S19: goes on if no agent can be reached once its time is over", async () => {
  const held = await outage(({ renew }) =>
    renew.mockRejectedValue(notDone("CANNOT_CONNECT", "No agent.", "")),
  );
  expect(held.isOver).toBe(false);
});

it.each<[string, Parameters<typeof outage>[0]]>([
  ["the holder has read the signal", ({ held }) => held.signal],
  ["the holder has read the remaining time", ({ held }) => held.remainingMs],
  ["the group has lost the claim", ({ renew }) => renew.mockResolvedValueOnce(false)],
  ["the client is closed", ({ renew }) => renew.mockRejectedValueOnce(notDone("CLOSED", "Closed.", ""))],
  ["another cluster answers", ({ client }) => client.gateway.clusterChanged()],
])("S19: stays lost after an outage if %s", async (_, meanwhile) => {
  expect((await outage(meanwhile)).isOver).toBe(true);
});

it("S19: aborts a signal that was read early, although the group still has the claim", async () => {
  const { small, renew, held } = holding();
  const { signal } = held;
  renew.mockReturnValueOnce(new Promise((resolve) => small.after(5000, () => resolve(true))));
  await small.pass(2701);
  expect(signal.aborted).toBe(true);
});

it("S19: does not trust a late answer of a cluster that has just replaced its own", async () => {
  const { small, client, renew, held } = holding();
  renew.mockRejectedValue(notDone("TIMEOUT", "No answer.", ""));
  await small.pass(5000);
  renew.mockImplementation(async () => {
    await Promise.resolve();
    client.gateway.clusterChanged();
    return true;
  });
  await small.pass(1000);
  expect(held.isOver).toBe(true);
});

it("neither keeps the process alive nor piles up renewals in a long outage", async () => {
  const small = new SmallWorld({});
  const { client, connection } = small.join("ann");
  const claim = new Claim(new TableClient(client, "leases", { of: "lease" }), "deploy", {
    ttlMs: 3000,
    signal: undefined,
    timeoutMs: undefined,
  });
  const send = vi.spyOn(claim, "send");
  const lease = new HeldLease(claim, 1, { token: 1, place: 0, index: 1, askedAtMs: 0 });
  connection.isCut = true;
  await small.pass(200_000);
  expect([client.waiters.count, send.mock.calls.length]).toEqual([0, 2]);
  expect(lease.remainingMs).toBe(0);
});

it("the holders of one client share a timer, renew on time, and leave no timer", async () => {
  const { small, client, renew, held } = holding();
  await small.pass(130);
  const { clock } = client;
  using after = vi.spyOn(clock, "after");
  const renewedAtMs: number[] = [];
  const options = { client, what: () => "", ttlMs: 3000, askedAtMs: clock.passedMs() };
  const others = Array.from(
    { length: 100 },
    () => new KeepAlive({ ...options, renew: async () => renewedAtMs.push(clock.passedMs()) > 0 }),
  );
  expect(after).not.toHaveBeenCalled();
  const gone = [0, 99, 98, 50, 1, 97];
  for (const at of gone) others[at]!.end("was released");
  await small.pass(1100);
  expect(renew).toHaveBeenCalledOnce();
  expect(renewedAtMs).toEqual(Array.from({ length: 100 - gone.length }, () => options.askedAtMs + 1000));
  for (const one of [held, ...others]) one.end("was released");
  after.mockClear();
  await small.pass(2000);
  expect(after).not.toHaveBeenCalled();
});
