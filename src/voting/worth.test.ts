/** Goal: correlated errors are detected. Method: small examples, and random votes. */
import { describe, expect, test } from "vitest";
import { Prng } from "../core/index.ts";
import { worthOfVotes, type PastVote } from "./worth.ts";

/** A letter for each voter: "r" was right, "w" wrong, " " did not vote. */
function votes(...lines: readonly string[]): PastVote[] {
  return lines.map((line) => {
    const said = line.split("").map((letter, at): [string, string] => [`v${at + 1}`, letter]);
    return { right: "r", said: Object.fromEntries(said.filter(([, letter]) => letter !== " ")) };
  });
}

describe("the worth of votes", () => {
  test("is that of one voter if all err together", () => {
    expect(worthOfVotes(votes("rrr", "www", "rrr", "www"))).toEqual({
      voters: ["v1", "v2", "v3"].map((voter) => ({ voter, votes: 4, errors: 2 })),
      correlation: 1,
      independentVoters: 1,
      panelRight: 2,
      onlyPanelRight: 0,
      onlyBestRight: 0,
      bestAloneWouldDo: true,
    });
  });

  test("is that of a panel if each errs at another time", () => {
    const worth = worthOfVotes(votes("wrr", "rwr", "rrw", "rrr"));
    expect(worth).toMatchObject({ correlation: 0, independentVoters: 3, panelRight: 4, onlyPanelRight: 1 });
    expect(worth.bestAloneWouldDo).toBe(false);
  });

  test("counts a tie as not right, and ranks voters by their share of errors", () => {
    const worth = worthOfVotes(votes("rw ", "rw ", "rrw"));
    expect(worth.panelRight).toBe(1);
    expect(worth.voters.map(({ voter }) => voter)).toEqual(["v1", "v2", "v3"]);
    expect(worthOfVotes([])).toMatchObject({ correlation: undefined, independentVoters: undefined });
  });

  test("puts the best voter first, and compares two only where both voted and both have erred", () => {
    const { voters, correlation } = worthOfVotes(votes("wwr", "rrr", "w r", "w r", "r r"));
    expect(voters.map(({ voter }) => voter)).toEqual(["v3", "v2", "v1"]);
    expect(correlation).toBe(1);
  });

  test("estimates the correlation of errors: at 0.45, nine voters are worth two", () => {
    const random = new Prng(1);
    const past = Array.from({ length: 20_000 }, (): PastVote => {
      const common = random.chance(0.3);
      // A voter that follows the common error with chance c has a correlation of c * c with the next one.
      const letter = (): string =>
        (random.chance(Math.sqrt(0.45)) ? common : random.chance(0.3)) ? "w" : "r";
      return votes(Array.from({ length: 9 }, letter).join(""))[0]!;
    });
    const { correlation = 0, independentVoters = 0 } = worthOfVotes(past);
    expect(Math.abs(correlation - 0.45)).toBeLessThan(0.02);
    expect(independentVoters).toBeGreaterThan(1.9);
    expect(independentVoters).toBeLessThan(2.1);
  });
});
