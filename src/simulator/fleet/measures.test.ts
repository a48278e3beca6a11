/**
 * Goal: gossip is as fast, and sends as little, as in the literature. Method: fleets of 128 production cores over a
 * simulated network, compared with an independent simulation of the same algorithms. `npm run bench -- gossip` does the
 * same with up to ten thousand.
 */
import { describe, expect, test } from "vitest";
import { Prng } from "../../core/index.ts";
import { gossipProfiles } from "../../gossip/index.ts";
import { SimulatedFleet } from "./fleet.ts";
import { crashes, falseFailures, spreadUpdates, gossipOnly, type Suspecting } from "./test-measures.ts";
import { fullRoster, spreadInRounds } from "./test-rounds.ts";
import { playsAllScenarios } from "../../../test/support/seeds.ts";

const count = 128;
const timings = gossipProfiles.lan;

/** Within 7 %: with so few runs, the seed alone changes a result by up to 4 %. */
function expectNear(actual: number, expected: number): void {
  expect(Math.abs(actual / expected - 1), `${actual} instead of ${expected}`).toBeLessThan(0.07);
}

function medianOf<Run>(runs: readonly Run[], ms: (run: Run) => number | undefined): number {
  const sorted = runs.map((run) => ms(run) ?? Infinity).toSorted((a, b) => a - b);
  return sorted[sorted.length >> 1]!;
}

describe("a rumour in synchronous rounds", () => {
  test.each([
    ["push", 1, 12.93, 5.9],
    ["pull", 1, 10.22, 3.2],
    ["push-pull", 1, 6.82, 4.6],
    ["push", 3, 6, 7],
    ["push-pull", 3, 4, 7.7],
  ] as const)("by %s with a fanout of %d takes %d rounds", (calls, fanout, rounds, sends) => {
    const [roster, random] = [fullRoster(count), new Prng(1)];
    const spreads = Array.from({ length: 200 }, () => spreadInRounds(roster, calls, fanout, random));
    expectNear(spreads.reduce((sum, spread) => sum + spread.rounds, 0) / spreads.length, rounds);
    expectNear(spreads.reduce((sum, spread) => sum + spread.sendsPerAgent, 0) / spreads.length, sends);
  });
});

describe("a rumour", () => {
  test.each([
    [0, 710, 660],
    [25, 950, 870],
  ])("G10: with %d of 100 datagrams lost reaches all agents in %d ms", (lost, allMs, mostMs) => {
    const options = { seed: 1, count, loss: lost / 100, timings: gossipOnly(timings) };
    const waves = [...spreadUpdates(options, 100)];
    const others = count - 1;
    expectNear(
      medianOf(waves, ({ heardMs }) => heardMs[Math.floor(others * 0.99)]),
      mostMs,
    );
    expectNear(
      medianOf(waves, ({ heardMs }) => heardMs.at(-1)),
      allMs,
    );
    // The reference has 0.02 with a quarter lost: two in a hundred rumours, and by chance a few more.
    const missed = waves.reduce((sum, { heardMs }) => sum + others - heardMs.length, 0);
    expect(missed / waves.length).toBeLessThan(0.1);
    for (const { sendsPerAgent } of waves) expect(sendsPerAgent).toBeLessThanOrEqual(12);
  });
});

describe("a fleet", () => {
  test.runIf(playsAllScenarios)(
    "declares a crashed agent dead after 10 s, and half a second later all agents know",
    () => {
      const all = Array.from({ length: 50 }, (_, seed) => [...crashes({ seed, count, timings }, 1)]).flat();
      expectNear(
        medianOf(all, ({ failedMs }) => failedMs[0]),
        10_010,
      );
      expectNear(
        medianOf(all, ({ failedMs }) => failedMs.at(-1)),
        10_470,
      );
    },
  );

  test("suspects no member while a quarter of all datagrams is lost", () => {
    const events: string[] = [];
    const fleet = new SimulatedFleet({
      seed: 1,
      count,
      timings,
      loss: 0.25,
      onEvent: (agent, event) => events.push(`${agent.id}: ${event.kind}`),
    });
    fleet.run(60_000);
    expect(events).toEqual([]);
  });

  test("sends two messages per agent and second while nothing changes", () => {
    const fleet = new SimulatedFleet({ seed: 1, count, timings });
    fleet.run(90_000);
    expect(fleet.sent / count / 90).toBeCloseTo(2, 1);
  });

  test.runIf(playsAllScenarios)(
    "declares 20 times fewer healthy agents dead than plain SWIM if some are overloaded",
    () => {
      const failures = (suspecting: Suspecting): number =>
        falseFailures({ seed: 1, count, timings, suspecting, slowCount: 16, seconds: 45 });
      const plain = failures("plain");
      expect(plain).toBeGreaterThan(1000);
      expect(failures("lifeguard")).toBeLessThan(plain / 20);
    },
  );
});
