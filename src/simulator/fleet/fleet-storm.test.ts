/**
 * A fleet keeps its guarantees under random faults, and agrees once they end. To replay a failed seed, run
 * `npm run sim -- --mechanism gossip --seed <n>`. Planted bugs show that the checks find errors (`npm run mutants`).
 */
import { describe, expect, test } from "vitest";
import { gossipProfiles } from "../../gossip/timings.ts";
import { SimulatedFleet, type FleetAgent } from "./fleet.ts";
import { playFleet } from "./fleet-storm.ts";

describe("a fleet in a storm", () => {
  test("keeps its guarantees with random faults", () => {
    const failures = Array.from({ length: 12 }, (_, at) =>
      playFleet({ seed: at + 1, agents: 2 + at }),
    ).flatMap(({ seed, failure }) =>
      failure === undefined ? [] : [`seed ${seed}: ${failure.invariant}: ${failure.detail}`],
    );
    expect(failures).toEqual([]);
  });

  test("may have a single agent, which no partition can split", () => {
    expect(playFleet({ seed: 1, agents: 1 }).failure?.detail).toBeUndefined();
  });

  test("keeps the longer of two overlapping hangs", () => {
    // With this seed, a shortened hang would wake an agent before its messages, and it would declare others dead.
    expect(playFleet({ seed: 86325353013315 }).failure).toBeUndefined();
    const fleet = new SimulatedFleet({ seed: 1, count: 2, timings: gossipProfiles.local });
    const [agent] = fleet.agents as [FleetAgent];
    for (const durationMs of [5000, 1000]) {
      fleet.stall(agent, durationMs);
      fleet.overload(agent, durationMs);
    }
    const ends = fleet.now.monotonic + 5_000_000;
    expect([agent.stalledUntil, agent.overloadedUntil]).toEqual([ends, ends]);
  });

  test("keeps no ledger of a life whose first entries reached no peer", () => {
    expect(playFleet({ seed: 37112882649464 }).failure).toBeUndefined();
  });

  test("gives the same run for the same seed, and another run for another seed", () => {
    const [first, again, other] = [5, 5, 6].map((seed) => playFleet({ seed, agents: 8 }));
    expect(again).toEqual(first);
    expect(other?.hash).not.toBe(first?.hash);
  });
});
