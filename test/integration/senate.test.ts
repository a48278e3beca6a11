/**
 * Votes of people: all 645 roll calls of the United States Senate of 2005 and 2006, from the R package pscl (S. Jackman), whose
 * data come from voteview.com.
 */
import { execFileSync } from "node:child_process";
import Papa from "papaparse";
import { describe, expect, it } from "vitest";
import type { Ballots } from "../../src/voting/ballots.ts";
import {
  isDecided,
  outcomeOf,
  usualQuorum,
  worthOfVotes,
  type Ballot,
  type Electorate,
  type Outcome,
  type Question,
} from "../../src/voting/index.ts";
import { missingPackage } from "../support/debian.ts";

/** The first row is the president, who has an opinion but no vote. 1: yes, 6: no. */
const script = `
  suppressMessages(library(pscl)); data(s109)
  said <- t(s109$votes[-1, ]); said[said == 1] <- "yes"; said[said == 6] <- "no"
  write.csv(cbind(s109$vote.data[c("result", "yeatotal", "naytotal")], said), row.names = FALSE)`;

interface RollCall {
  /** The official result, with supermajority rules and the vice president's tie-break. */
  readonly hasPassed: boolean;
  readonly yes: number;
  readonly no: number;
  readonly said: Readonly<Record<string, string>>;
}

function rollCalls(): readonly RollCall[] {
  const table = execFileSync("Rscript", ["-e", script], { encoding: "utf8", maxBuffer: 1 << 24 });
  const { data } = Papa.parse<Record<string, string>>(table, { header: true, skipEmptyLines: true });
  return data.map(({ result = "", yeatotal, naytotal, ...senators }) => ({
    hasPassed: /^(Agreed|Confirmed|Passed)/.test(result),
    yes: Number(yeatotal),
    no: Number(naytotal),
    said: Object.fromEntries(Object.entries(senators).filter(([, word]) => word === "yes" || word === "no")),
  }));
}

const question: Question = { choices: ["yes", "no"], rule: "majority" };

/** All who voted, in the order of the roll. */
function votersOf({ said }: RollCall): { readonly electorate: Electorate; readonly ballots: Ballots } {
  const weights = new Map(Object.keys(said).map((name) => [name, 1]));
  const ballots = new Map(Object.entries(said).map(([name, choice]) => [name, { choice }]));
  return { electorate: { weights, quorum: usualQuorum(weights), vetoes: new Set() }, ballots };
}

const chosen = (outcome: Outcome): string =>
  outcome.kind === "chosen" ? outcome.choice : JSON.stringify(outcome.kind === "undecided" && outcome.why);

const missing = await missingPackage(["r-cran-pscl"]);

describe.skipIf(missing !== undefined)(`the Senate ${missing ?? ""}`, { timeout: 60_000 }, () => {
  const calls = missing === undefined ? rollCalls() : [];

  it("reproduces the published counts, and the results that needed a simple majority", () => {
    expect(calls).toHaveLength(645);
    const others = calls.filter((call) => {
      const { electorate, ballots } = votersOf(call);
      const outcome = outcomeOf(question, electorate, ballots);
      expect(outcome.tally).toEqual({ yes: call.yes, no: call.no });
      return (chosen(outcome) === "yes") !== call.hasPassed;
    });
    const ties = others.filter(({ hasPassed }) => hasPassed);
    expect(ties).toMatchObject([{ yes: 50, no: 50 }]);
    // These needed 60 votes of 100, or two thirds to change the constitution.
    for (const { yes, no } of others) expect(yes <= 60 || yes * 3 < (yes + no) * 2).toBe(true);
  });

  it("could have ended each roll call early with the same result, on average after three quarters", () => {
    let [asked, all] = [0, 0];
    for (const call of calls) {
      const { electorate, ballots } = votersOf(call);
      const early = new Map<string, Ballot>();
      for (const [name, ballot] of ballots) {
        early.set(name, ballot);
        if (isDecided(question, electorate, early)) break;
      }
      const outcome = outcomeOf(question, electorate, ballots);
      expect(chosen(outcomeOf(question, electorate, early))).toBe(chosen(outcome));
      asked += early.size;
      all += ballots.size;
    }
    expect(asked / all).toBeCloseTo(0.75, 1);
  });

  it.each([
    ["55 Republicans", "(R ", 55, 2],
    ["45 Democrats", "(D ", 45, 1.4],
  ])("its %s are worth about two independent voters at most", (_party, mark, count, worth) => {
    const past = calls.map(({ hasPassed, said }) => ({
      right: hasPassed ? "yes" : "no",
      said: Object.fromEntries(Object.entries(said).filter(([name]) => name.includes(mark))),
    }));
    const { voters, independentVoters } = worthOfVotes(past);
    expect(voters).toHaveLength(count);
    expect(independentVoters).toBeCloseTo(worth, 1);
  });
});
