/** Clients that use leases, gates and tasks in whole clusters without faults, while their own processes stop and end all the time. */
import { describe, expect, it } from "vitest";
import { drawOptions } from "../draw-options.ts";
import { Simulation, type RunResult } from "../simulation.ts";
import type { HolderOptions } from "../options.ts";
import { Statements } from "./statement-use.ts";

function run(seed: number, holders: Partial<HolderOptions>): RunResult {
  const light = drawOptions(seed, { profile: "light", agents: 3, seconds: 6 });
  const usual: HolderOptions = {
    count: 4,
    wanted: ["lock", "turns", "seats", "gate", "task"],
    ttlMillis: 200,
    ends: { everySeconds: 1, lastsSeconds: 0 },
    stops: { everySeconds: 0.3, lastsSeconds: 0.4 },
    suspendedShare: 0.3,
    badMoments: 0.1,
  };
  return new Simulation({ ...light, holders: { ...usual, ...holders } }).run();
}

// A run takes seconds of CPU time, and its seed alone decides the result.
describe("simulated holders", { timeout: 100_000 }, () => {
  it("write after their leases have expired, and the resource rejects that", () => {
    const { failure, counts } = run(1, { wanted: ["turns"] });
    expect(failure?.detail).toBeUndefined();
    expect(counts.leases).toBeGreaterThan(10);
    expect(counts.fencedOff).toBeGreaterThan(0);
  });

  it("don't rely on a grant that they read only after a stop", () => {
    const stops = { everySeconds: 0.3, lastsSeconds: 0.3 };
    expect(run(2, { wanted: ["lock"], badMoments: 0.3, stops }).failure?.detail).toBeUndefined();
  });

  it("run the action of one gate after the other, even if processes end in between", () => {
    const { failure, counts } = run(2, { wanted: ["gate"] });
    expect(failure?.detail).toBeUndefined();
    expect(counts.gated).toBeGreaterThan(5);
  });

  it("S24 to S26: complete one task after the other, even if workers stop in between and acknowledge late", () => {
    const { failure, counts } = run(4, { wanted: ["task"] });
    expect(failure?.detail).toBeUndefined();
    expect(counts.tasks).toBeGreaterThan(20);
    expect(counts.fencedOff).toBeGreaterThan(0);
  });

  it("S33: vote until they hear one outcome, even if processes end in between", () => {
    const { failure, counts } = run(5, { wanted: ["vote"] });
    expect(failure?.detail).toBeUndefined();
    expect(counts.votes).toBeGreaterThan(5);
    expect(counts.verdicts).toBeGreaterThan(5);
    expect(counts.certificates).toBeGreaterThan(5);
  });

  it("finish with a mix of leases, gates and tasks, and replay from the seed", () => {
    const { failure, counts, hash } = run(3, { stays: true });
    expect(failure?.detail).toBeUndefined();
    expect(counts.leases).toBeGreaterThan(0);
    expect(counts.gated).toBeGreaterThan(0);
    expect(counts.tasks).toBeGreaterThan(0);
    expect(counts.stays).toBeGreaterThan(0);
    expect(run(3, { stays: true }).hash).toBe(hash);
  });
});

describe("the check of verdicts", () => {
  function hear(stands: "affirms" | "revoked", needed: number): void {
    const statements = new Statements(["ann", "bob"], []);
    statements.sign("bob", "affirm");
    const [id = ""] = statements.of("bob").keys();
    statements.heard({ asOf: { index: 1, timeMs: 0 }, stands: [{ by: "bob", stands, id }], needed });
  }

  it("rejects a revocation that the signer never asked for", () => {
    expect(() => hear("revoked", 2)).toThrow("never revoked");
  });

  it("counts the affirmations itself", () => {
    expect(() => hear("affirms", 1)).not.toThrow();
    expect(() => hear("affirms", 0)).toThrow("1 of 2 affirm");
  });
});
