/** Goal: the suspicion timeout is that of Lifeguard. Method: the published test vectors of memberlist. */
import { describe, expect, test } from "vitest";
import { agentId } from "../core/index.ts";
import { Suspicion, suspicionBounds, suspicionMs } from "./suspicion.ts";
import { at } from "./test-members.ts";
import { gossipProfiles } from "./timings.ts";

const bounds = { confirmations: 3, minMs: 500, maxMs: 2000 };

describe("the suspicion timeout", () => {
  test.each([
    { confirmed: 0, elapsedMs: 0, leftMs: 30_000 },
    { confirmed: 1, elapsedMs: 2000, leftMs: 14_000 },
    { confirmed: 2, elapsedMs: 3000, leftMs: 4810 },
    { confirmed: 3, elapsedMs: 4000, leftMs: -2000 },
    { confirmed: 4, elapsedMs: 5000, leftMs: -3000 },
    { confirmed: 5, elapsedMs: 10_000, leftMs: -8000 },
  ])("with $confirmed of 3 confirmations has $leftMs ms left after $elapsedMs ms", (vector) => {
    const ms = suspicionMs(vector.confirmed, { confirmations: 3, minMs: 2000, maxMs: 30_000 });
    expect(Math.abs(ms - vector.elapsedMs - vector.leftMs)).toBeLessThan(2);
  });

  test("pitfall 58: shrinks with each new accuser, and not when one repeats its claim", () => {
    const suspicion = new Suspicion(agentId("b"), bounds, at(0));
    expect(suspicion.deadline).toBe(at(2000));
    expect(suspicion.confirm(agentId("b"))).toBe(false);
    const deadlines = ["c", "d", "e"].map((name) => {
      expect(suspicion.confirm(agentId(name))).toBe(true);
      expect(suspicion.confirm(agentId(name))).toBe(false);
      return suspicion.deadline;
    });
    expect(deadlines).toEqual([at(1250), at(811), at(500)]);
    expect(suspicion.confirm(agentId("f"))).toBe(false);
    expect(suspicion.deadline).toBe(at(500));
  });

  test("does not run while this agent is suspended", () => {
    const suspicion = new Suspicion(agentId("b"), bounds, at(0));
    suspicion.postpone(at(700));
    expect(suspicion.deadline).toBe(at(2700));
  });

  test.each([
    [5, 1000],
    [10, 1000],
    [50, 1698],
    [100, 2000],
    [500, 2698],
    [1000, 3000],
  ])("grows with the fleet: with %i agents its minimum is the factor times %i ms", (thereCount, ms) => {
    const timings = { ...gossipProfiles.lan, suspicionFactor: 3 };
    expect(suspicionBounds(timings, thereCount).minMs / 3).toBeCloseTo(ms, 9);
  });

  test("is the shortest one if too few members are left to confirm", () => {
    const confirmations = [1, 2, 3, 4, 100].map(
      (count) => suspicionBounds(gossipProfiles.lan, count).confirmations,
    );
    expect(confirmations).toEqual([0, 0, 0, 2, 2]);
    expect(suspicionMs(0, suspicionBounds(gossipProfiles.lan, 3))).toBe(4000);
  });
});
