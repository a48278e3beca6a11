/** Goal: each formula is right. Method: we enumerate all cases, and compare with published figures. */
import { describe, expect, it } from "vitest";
import { Prng } from "../core/prng.ts";
import { atLeastErr, missesWrite, noQuorum, oddsByYeses, type Voters } from "./chances.ts";
import { delaysOf, fastest, latencyOf, logWrite } from "./latency.ts";

/** All subsets of `count` items, as bit masks. */
const subsets = (count: number): number[] => Array.from({ length: 2 ** count }, (_, bits) => bits);
const sizeOf = (bits: number): number => bits.toString(2).replaceAll("0", "").length;

/** The chance that exactly these voters err, one after the other: each error makes the next more likely. */
function chanceOf(bits: number, { voters, errorRate, together }: Voters): number {
  let chance = 1;
  for (let at = 0; at < voters; at++) {
    const errs =
      (errorRate * (1 - together) + together * sizeOf(bits % 2 ** at)) / (1 - together + together * at);
    chance *= (bits >> at) & 1 ? errs : 1 - errs;
  }
  return chance;
}

const sumOf = (all: readonly number[], voters: Voters): number =>
  all.reduce((sum, bits) => sum + chanceOf(bits, voters), 0);

describe("compared with an enumeration", () => {
  it.each([0, 0.1, 0.3, 0.9])(
    "errors and odds of voters whose errors have a correlation of %d",
    (together) => {
      for (const count of [1, 2, 5, 8]) {
        const voters = { voters: count, errorRate: 0.2, together };
        const exactly = (errors: number) =>
          sumOf(
            subsets(count).filter((bits) => sizeOf(bits) === errors),
            voters,
          );
        for (let least = 0; least <= count; least++) {
          expect(atLeastErr(least, voters)).toBeCloseTo(
            sumOf(
              subsets(count).filter((bits) => sizeOf(bits) >= least),
              voters,
            ),
            10,
          );
          expect(oddsByYeses(voters)[least]! / (exactly(count - least) / exactly(least))).toBeCloseTo(1, 8);
        }
      }
      const both = atLeastErr(2, { voters: 2, errorRate: 0.2, together });
      expect((both - 0.2 ** 2) / (0.2 * 0.8)).toBeCloseTo(together, 10);
    },
  );

  it("no quorum, and reads that miss a write", () => {
    for (let members = 1; members <= 7; members++) {
      for (let size = 1; size <= members; size++) {
        const tooFew = subsets(members).filter((down) => members - sizeOf(down) < size);
        expect(noQuorum(members, size, 0.1)).toBeCloseTo(
          sumOf(tooFew, { voters: members, errorRate: 0.1, together: 0 }),
          12,
        );
        for (let written = 0; written <= members; written++) {
          const reads = subsets(members).filter((bits) => sizeOf(bits) === size);
          expect(missesWrite(members, written, size)).toBeCloseTo(
            reads.filter((bits) => bits % 2 ** written === 0).length / reads.length,
            12,
          );
        }
      }
    }
  });

  it("the wait for the 2 fastest of 4 exponential times is 1/4 + 1/3 of their mean", () => {
    const prng = new Prng(1);
    expect(
      latencyOf(() =>
        fastest(
          2,
          [1, 2, 3, 4].map(() => prng.exponential(1)),
        ),
      ).meanMs,
    ).toBeCloseTo(1 / 4 + 1 / 3, 1);
  });

  it("sampled delays have the measured median and 99th percentile", () => {
    const { p50Ms, p99Ms } = latencyOf(delaysOf({ roundTripMs: 0, syncMs: 1, syncMsP99: 4 }).sync);
    expect([p50Ms, p99Ms / 4]).toEqual([expect.closeTo(1, 1), expect.closeTo(1, 0.6)]);
  });
});

describe("published figures", () => {
  it("PBS: the chance to read one of the last k versions, with N = 3 and R = W = 1", () => {
    const within = [2, 3, 5, 10].map((versions) => (1 - missesWrite(3, 1, 1) ** versions).toFixed(3));
    expect(within).toEqual(["0.556", "0.704", "0.868", "0.983"]);
  });

  it("quoracle: a grid of two rows of three has the load 0.375 with a quarter of reads, and resiliences 1 and 2", () => {
    const share = (quorum: number): number => 1 - missesWrite(6, quorum, 1);
    expect(0.25 * share(3) + 0.75 * share(2)).toBeCloseTo(0.375, 12);
    // A system that tolerates f failures is down with a chance of the order p^(f + 1).
    const resilience = (down: number): number => Math.round(Math.log(down) / Math.log(1e-4)) - 1;
    expect([noQuorum(3, 3, 1e-4) ** 2, 2 * noQuorum(3, 1, 1e-4)].map(resilience)).toEqual([1, 2]);
  });

  it("Flexible Paxos: of ten members, a write quorum of three tolerates seven failures, an election quorum of eight two", () => {
    const bears = (quorum: number): number =>
      Math.round(Math.log(noQuorum(10, quorum, 1e-9)) / Math.log(1e-9)) - 1;
    expect([bears(3), bears(8), missesWrite(10, 3, 8)]).toEqual([7, 2, 0]);
  });

  it("Flexible Paxos: two of five wait 2.25 ms where three wait 2.58, with exponential round trips of 1 ms and syncs of 2", () => {
    const prng = new Prng(1);
    let hops = 0;
    const delays = {
      hop: () => (hops++ % 2 === 0 ? prng.exponential(1) : 0),
      sync: () => 2,
      sign: 0,
      verify: 0,
      statement: 0,
    };
    expect([2, 3].map((quorum) => latencyOf(() => logWrite(5, quorum, delays)).meanMs)).toEqual([
      expect.closeTo(2.25, 1.6),
      expect.closeTo(2.58, 1.6),
    ]);
  });
});
