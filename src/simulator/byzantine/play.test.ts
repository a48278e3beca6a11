/**
 * Groups in which up to a third of the members lie: the others agree, execute each request once, and make progress once the network works.
 * To replay a failed seed, run `npm run sim -- --mechanism pbft --seed <n>`. `cli/sim/sim.test.ts` runs fresh seeds. Groups with too many liars
 * show that the checks find errors.
 */
import { describe, expect, it, vi } from "vitest";
import { byzantineQuorum } from "../../core/quorum.ts";
import { ByzantineGroup } from "./group.ts";
import { lieNames } from "./liars/lies.ts";
import { playByzantine, type ByzantineChoices, type ByzantineResult } from "./play.ts";
import { seedsTo, someOf } from "../../../test/support/seeds.ts";

function failures(seeds: readonly number[], choices?: ByzantineChoices): readonly string[] {
  return seeds.map((seed) => playByzantine(seed, choices)).flatMap(failureText);
}

function failureText({ seed, failure }: ByzantineResult): readonly string[] {
  return failure === undefined ? [] : [`seed ${seed}: ${failure.invariant}: ${failure.detail}`];
}

describe("a group with liars", () => {
  it("keeps its guarantees with random faults and lies", () => {
    expect(failures(seedsTo(25))).toEqual([]);
  });

  it.each(lieNames)("tolerates the promised number of liars with the lie %s", (name) => {
    for (const members of someOf([4, 7])) {
      const { faulty: liars } = byzantineQuorum(members);
      expect(failures([members], { members, liars, lies: [name], steps: 20 })).toEqual([]);
    }
  });

  it("may have a liar that withholds messages from its only peer", () => {
    expect(playByzantine(1, { members: 2, liars: 1, lies: ["withholds"], steps: 2 }).liars).toHaveLength(1);
  });

  // Not five: two liars can't split them, since any two quorums still share a correct member.
  it.each([4, 6, 7])("of %i is split by one liar too many, and the checks find that", (members) => {
    const liars = byzantineQuorum(members).faulty + 1;
    const choices = { members, liars, lies: ["equivocates"], faults: "none", steps: 20 } as const;
    const seeds = Array.from({ length: 40 }, (_, at) => at + 1);
    const isSplit = (seed: number): boolean =>
      playByzantine(seed, choices).failure?.invariant === "stateMachineSafety";
    expect(seeds.some(isSplit)).toBe(true);
  });
});

describe("a group of five", () => {
  it("makes no progress if two keep silent, and the checks find that", () => {
    const silent = playByzantine(1, {
      members: 5,
      liars: 2,
      lies: ["keepsSilent"],
      faults: "none",
      steps: 1,
    });
    expect(silent.failure?.invariant).toBe("convergence");
  });
});

describe("a seed", () => {
  it("chooses the liars independently of the limits", () => {
    const keptBytes = new Set<number | undefined>();
    using start = vi.spyOn(ByzantineGroup.prototype, "start");
    start.mockImplementation(function (this: ByzantineGroup) {
      const hasCorrectPrimary = this.names.length === 4 && !this.liars.has(this.names[0]!);
      if (hasCorrectPrimary) keptBytes.add(this.options.limits.logKeptBytesMax);
      throw new Error("we only look at what was drawn");
    });
    for (let seed = 1; seed <= 100; seed++) playByzantine(seed, { liars: 1 });
    expect(keptBytes).toEqual(new Set([1, 500, 100_000]));
  });

  it("always gives the same run, and another seed another one", () => {
    const [first, again, other] = [5, 5, 6].map((seed) => playByzantine(seed));
    expect(again).toEqual(first);
    expect(other?.hash).not.toBe(first?.hash);
  });
});
