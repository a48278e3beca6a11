import { expect, test } from "vitest";
import type { Lease } from "../faces/held-lease.ts";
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
