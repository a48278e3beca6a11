/** The default options cover every kind of fault, and quiet runs too. We draw the options of some hundred seeds. */
import { describe, expect, it } from "vitest";
import { drawOptions } from "./draw-options.ts";
import type { SimulationOptions } from "./options.ts";
import { happens } from "./faults/recurring.ts";
import { optionLines } from "./tracing/report.ts";

const seeds = Array.from({ length: 400 }, (_, at) => at + 1);
const swarm = seeds.map((seed) => drawOptions(seed));

const kinds: Readonly<Record<string, (options: SimulationOptions) => boolean>> = {
  loss: ({ network }) => network.lossRate > 0,
  repetition: ({ network }) => network.repeatRate > 0,
  "late duplicates": ({ network, links }) =>
    network.repeatRate > 0 && !network.ordered && links.repeatDelayMicros > 0,
  reordering: ({ network }) => !network.ordered,
  "late messages": ({ network }) => network.spikeRate > 0,
  "constant delays": ({ links }) => links.delays === "constant",
  "uniform delays": ({ links }) => links.delays === "uniform",
  "heavy tails": ({ links }) => links.delays === "heavyTailed",
  "clogged links": ({ links }) => happens(links.clogs),
  partitions: ({ partitions }) => happens(partitions),
  "one-way partitions": ({ partitions }) => happens(partitions) && partitions.oneWayShare > 0,
  "partial partitions": ({ partitions, links }) => happens(partitions) && links.partialShare > 0,
  "chained partitions": ({ partitions, links }) => happens(partitions) && links.chainedShare > 0,
  crashes: ({ crashes }) => happens(crashes),
  pauses: ({ pauses }) => happens(pauses),
  "suspended machines": ({ suspensions }) => happens(suspensions),
  "terms without appends": ({ links }) => links.lostTermShare !== 0,
  "stalled loops": ({ loopStalls }) => happens(loopStalls),
  "clocks that drift": ({ clockDriftMillionths }) => clockDriftMillionths > 0,
  "clocks that are set": ({ wallJumps }) => happens(wallJumps),
  "clocks that jump": ({ clockJumps }) => happens(clockJumps),
  "clocks that stall": ({ clockStalls }) => happens(clockStalls),
  "slow disks": ({ diskFaults }) => happens(diskFaults.slowness),
  "hanging disks": ({ diskFaults }) => happens(diskFaults.hangs),
  "failing disks": ({ diskFaults }) => happens(diskFaults.failures),
  "failed syncs that show old bytes": ({ diskFaults }) =>
    happens(diskFaults.failures) && diskFaults.afterFailedSync === "oldBytes",
  "full disks": ({ diskFaults }) => happens(diskFaults.full),
  "damaged disks, repaired": ({ diskFaults: { damage } }) => happens(damage) && damage.repaired,
  "damaged disks, for good": ({ diskFaults: { damage } }) => happens(damage) && !damage.repaired,
  "changes of members": ({ memberChanges }) => happens(memberChanges),
  "changes of members and damaged disks": ({ memberChanges, diskFaults }) =>
    happens(memberChanges) && happens(diskFaults.damage),
  transfers: ({ transfers }) => happens(transfers),
  "snapshots by hand": ({ snapshotsByHand }) => happens(snapshotsByHand),
  "early snapshots": ({ snapshots }) => snapshots.early === true,
  "shared renewals": ({ holders }) => holders.stays === true,
  "bad moments": ({ badMoments }) => badMoments > 0,
  "reads by lease": ({ leases }) => leases.includes(true),
  "mixed versions": ({ earlierAgents }) => earlierAgents > 0,
};

describe("the swarm", () => {
  it.each(Object.entries(kinds))("draws runs with and without %s", (_name, isDrawn) => {
    const count = swarm.filter(isDrawn).length;
    expect(count).toBeGreaterThanOrEqual(8);
    expect(count).toBeLessThanOrEqual(seeds.length - 40);
  });

  it("draws runs with few and with many kinds of faults", () => {
    const kindsOf = (options: SimulationOptions): number =>
      Object.values(kinds).filter((isDrawn) => isDrawn(options)).length;
    const counts = swarm.map(kindsOf).toSorted((one, other) => one - other);
    expect(counts[10]).toBeLessThan(9);
    expect(counts.at(-10)).toBeGreaterThan(15);
  });

  it("allows reads by lease only with reliable clocks", () => {
    for (const options of [...swarm, ...seeds.map((seed) => drawOptions(seed, { profile: "storm" }))]) {
      if (!options.leases.some(Boolean)) continue;
      expect([options.clockJumps, options.clockStalls].some(happens)).toBe(false);
    }
  });

  it("lets damaged agents rejoin wherever members change", () => {
    const changing = swarm.filter(({ memberChanges, diskFaults }) => {
      return happens(memberChanges) && happens(diskFaults.damage);
    });
    expect(changing.every(({ diskFaults }) => diskFaults.damage.repaired)).toBe(true);
  });

  it("is the same for the same seed, and its options fit together", () => {
    for (const seed of seeds.slice(0, 200)) {
      const options = drawOptions(seed);
      expect(drawOptions(seed)).toEqual(options);
      expect(options.agents).toBeGreaterThanOrEqual(1);
      expect(options.log.heartbeatMs * 2).toBeLessThanOrEqual(options.log.electionTimeoutMs[0]);
      const storm = drawOptions(seed, { profile: "storm", agents: 4 });
      expect(drawOptions(seed, { profile: "storm", agents: 4 })).toEqual(storm);
      expect(storm.agents).toBe(4);
      expect(storm.joiners).toBeLessThan(4);
    }
  });
});

it("a report describes options that lack the optional fields", () => {
  const options = drawOptions(1, { profile: "light" });
  const { early: _early, ...snapshots } = options.snapshots;
  const { stays: _stays, ...holders } = options.holders;
  expect(optionLines({ ...options, snapshots, holders })).toEqual(optionLines(options));
});
