/**
 * Goal: a holder keeps what it can still renew, and nothing else. Method: the test answers the renewals, in simulated time.
 */
import { expect, it, vi } from "vitest";
import { notDone } from "../core/errors.ts";
import { KeepAlive } from "./keep-alive.ts";
import { SmallWorld } from "./test-world.ts";

/** The first renewal is due after a second. */
function holding() {
  const small = new SmallWorld({});
  const { client } = small.join("ann");
  const renew = vi.fn<() => Promise<boolean>>().mockResolvedValue(true);
  const held = new KeepAlive({ client, what: "The lease", ttlMs: 3000, askedAtMs: 0, renew });
  return { small, renew, held };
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
