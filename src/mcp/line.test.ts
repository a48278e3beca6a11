import { expect, onTestFinished, test, vi } from "vitest";
import type { Lease } from "../faces/leases/held-lease.ts";
import { Line } from "./line.ts";

test("a lease that was granted and has expired between two calls is asked for again", async () => {
  const line = new Line<Lease>();
  const grants: ((lease: Lease) => void)[] = [];
  const acquire = async (): Promise<Lease> => new Promise((resolve) => grants.push(resolve));
  const call = async () =>
    line.wait("merge", acquire, { waitMs: 1, cancelled: new AbortController().signal });
  expect(await call()).toBeUndefined();
  grants[0]!({ token: 1, remainingMs: 0 } as Lease);
  expect(await call()).toBeUndefined();
  grants[1]!({ token: 3, remainingMs: 9000 } as Lease);
  expect(await call()).toMatchObject({ token: 3 });
});

/** Stays in this turn of the event loop, or timers left by other tests would move to our clock. */
async function pass(ms: number): Promise<void> {
  vi.advanceTimersByTime(ms);
  await new Promise((resolve) => process.nextTick(resolve));
}

function lineForOneLease() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const line = new Line<Lease>();
  const lease = { remainingMs: 9000, release: vi.fn<Lease["release"]>() };
  let grant!: () => void;
  const granted = new Promise<Lease>((resolve) => (grant = () => resolve(lease as unknown as Lease)));
  const call = async (cancelled = new AbortController().signal) =>
    line.wait("merge", async () => granted, { waitMs: 1000, cancelled });
  return { lease, grant, call };
}

test("two calls that time out together don't release what a third gets", async () => {
  const { lease, grant, call } = lineForOneLease();
  await Promise.all([call(), call(), pass(1000)]);
  grant();
  expect(await call()).toBe(lease);
  await pass(120_000);
  expect(lease.release).not.toHaveBeenCalled();
});

test.each([1, 2])("%i of two calls are cancelled: only the last gives up the place", async (count) => {
  const { lease, grant, call } = lineForOneLease();
  const cancels = [new AbortController(), new AbortController()];
  const calls = cancels.map(async ({ signal }) => call(signal));
  for (const cancel of cancels.slice(0, count)) cancel.abort();
  grant();
  expect(await Promise.all(calls)).toEqual([undefined, count === 1 ? lease : undefined]);
  await pass(120_000);
  expect(lease.release).toHaveBeenCalledTimes(count - 1);
});

test("a place keeps nothing of the calls that have ended", async () => {
  const line = new Line<Lease>();
  const granted = new Promise<Lease>(() => {});
  // A pending promise keeps every reaction, also those of `Promise.race`.
  const reactions = vi.spyOn(granted, "then");
  const call = async () =>
    line.wait("merge", () => granted, { waitMs: 1, cancelled: new AbortController().signal });
  await call();
  reactions.mockClear();
  await call();
  expect(reactions).not.toHaveBeenCalled();
});

test("an error between two calls goes to the next one", async () => {
  const line = new Line<Lease>();
  const { promise: granted, reject: fail } = Promise.withResolvers<Lease>();
  const call = async () =>
    line.wait("merge", () => granted, { waitMs: 1, cancelled: new AbortController().signal });
  await call();
  fail(new Error("denied"));
  await expect(granted).rejects.toThrow("denied");
  await expect(call()).rejects.toThrow("denied");
  expect(line.has("merge")).toBe(false);
});
