/** Goal: an outcome says what the ballots say, whatever their order, and a vote closes early only when nothing can change it. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  ballotError,
  electorateError,
  questionError,
  usualQuorum,
  type Ballot,
  type Electorate,
  type Question,
  type Rule,
} from "./ballots.ts";
import { isDecided, outcomeOf, type Outcome } from "./outcome.ts";

const choices = ["approve", "reject", "later"];

function electorate(weights: readonly number[], vetoes: readonly string[] = [], quorum?: number): Electorate {
  const named = new Map(weights.map((weight, at) => [`v${at + 1}`, weight]));
  return { weights: named, quorum: quorum ?? usualQuorum(named), vetoes: new Set(vetoes) };
}

/** "a": approve, "r": reject, "l": later, "-": abstains, " ": has not voted. */
function ballots(text: string): Map<string, Ballot> {
  const votes = text.split("").map((letter, at): [string, Ballot | undefined] => {
    const choice = choices.find((one) => one.startsWith(letter));
    return [`v${at + 1}`, letter === "-" ? { abstain: true } : choice === undefined ? undefined : { choice }];
  });
  return new Map(votes.filter((vote): vote is [string, Ballot] => vote[1] !== undefined));
}

const brief = (outcome: Outcome): string =>
  outcome.kind === "undecided" ? outcome.why : "choice" in outcome ? outcome.choice : "";

function result(rule: Rule, text: string, of: Electorate = electorate(text.split("").map(() => 1))): string {
  return brief(outcomeOf({ choices, rule }, of, ballots(text)));
}

describe("a choice", () => {
  test.each<[Rule, string, string]>([
    ["majority", "aar", "approve"],
    ["majority", "aarr", "tie"],
    ["majority", "aarrl", "tie"],
    ["majority", "aarl", "threshold"],
    ["majority", "a--", "approve"],
    ["majority", "a    ", "quorum"],
    ["majority", "r", "reject"],
    ["majority", "---", "threshold"],
    [{ atLeast: [2, 3] }, "aar", "approve"],
    [{ atLeast: [2, 3] }, "aaarr", "threshold"],
    [{ atLeast: [1, 3] }, "aarl", "approve"],
    ["unanimity", "aaa-", "approve"],
    ["unanimity", "aaar", "threshold"],
    ["plurality", "aarl", "approve"],
    ["plurality", "aarrl", "tie"],
  ])("by %j from %s is %s", (rule, text, expected) => {
    expect(result(rule, text)).toBe(expected);
  });

  test("counts weights", () => {
    expect(result("majority", "arr", electorate([3, 1, 1]))).toBe("approve");
  });

  test("is not made against a voter with a veto, who may abstain", () => {
    expect(result("majority", "aar", electorate([1, 1, 1], ["v3"]))).toBe("veto");
    expect(result("majority", "aa-", electorate([1, 1, 1], ["v3"]))).toBe("approve");
  });

  test("by approval is the one with the most approvals", () => {
    const given = new Map<string, Ballot>([
      ["v1", { choices: ["approve", "later"] }],
      ["v2", { choices: ["later"] }],
      ["v3", { choice: "reject" }],
    ]);
    expect(outcomeOf({ choices, rule: "approval" }, electorate([1, 1, 1]), given)).toEqual({
      kind: "chosen",
      choice: "later",
      ranking: [["later"], ["approve", "reject"]],
      tally: { approve: 1, reject: 1, later: 2 },
      cast: 3,
      abstained: 0,
      missing: [],
    });
  });
});

describe("a ranking", () => {
  test("is won by the choice that beats each other one, though nobody puts it first", () => {
    const given = new Map<string, Ballot>([
      ["v1", { ranking: ["approve", "later", "reject"] }],
      ["v2", { ranking: ["reject", "later", "approve"] }],
      ["v3", { ranking: ["never", "later"] }],
    ]);
    const question: Question = { choices: [...choices, "never"], rule: "schulze" };
    const outcome = outcomeOf(question, electorate([2, 2, 1]), given);
    expect(outcome).toMatchObject({ choice: "later", tally: { approve: 2, reject: 2, later: 0, never: 1 } });
  });

  test("stays open until all have answered", () => {
    const question: Question = { choices, rule: "schulze" };
    expect(isDecided(question, electorate([1, 1, 1]), ballots("aa "))).toBe(false);
  });
});

describe("any vote", () => {
  const rules = fc.constantFrom<Rule>(
    "majority",
    "unanimity",
    "plurality",
    { atLeast: [2, 3] },
    { atLeast: [1, 4] },
  );
  const votes = fc.array(fc.constantFrom("a", "a", "r", "r", "l", "-", " "), { minLength: 1, maxLength: 6 });
  const setup = fc.record({
    rule: rules,
    text: votes.map((letters) => letters.join("")),
    weights: fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 6, maxLength: 6 }),
    vetoes: fc.subarray(["v1", "v2"], { maxLength: 1 }),
  });

  test("has the same outcome in any order of the ballots", async () => {
    await fc.assert(
      fc.property(setup, fc.nat(), ({ rule, text, weights, vetoes }, by) => {
        const voters = electorate(
          weights.slice(0, text.length),
          vetoes.filter((name) => Number(name[1]) <= text.length),
        );
        const given = [...ballots(text)];
        const turned = [
          ...given.slice(by % (given.length + 1)),
          ...given.slice(0, by % (given.length + 1)),
        ].toReversed();
        for (const question of [
          { choices, rule },
          { choices, rule: "schulze" },
        ] as const)
          expect(outcomeOf(question, voters, new Map(turned))).toEqual(
            outcomeOf(question, voters, new Map(given)),
          );
      }),
    );
  });

  test("closes early exactly when no further ballots can change the outcome", async () => {
    await fc.assert(
      fc.property(setup, ({ rule, text, weights, vetoes }) => {
        const voters = electorate(
          weights.slice(0, text.length),
          vetoes.filter((name) => Number(name[1]) <= text.length),
        );
        const question: Question = { choices, rule };
        const ends = new Set(
          completions(text).map((full) => {
            const outcome = outcomeOf(question, voters, ballots(full));
            return outcome.kind === "chosen" ? outcome.choice : "undecided";
          }),
        );
        expect(isDecided(question, voters, ballots(text))).toBe(ends.size === 1 || !text.includes(" "));
      }),
      { numRuns: 300 },
    );
  });

  /** All ways in which the missing voters can vote. */
  function completions(text: string): string[] {
    const at = text.indexOf(" ");
    if (at === -1) return [text];
    return ["a", "r", "l", "-", "."].flatMap((letter) =>
      completions(text.slice(0, at) + letter + text.slice(at + 1)),
    );
  }
});

describe("validation", () => {
  test.each([
    [electorate([]), "a vote needs at least one voter"],
    [electorate([1, 0.5]), "the weight of v2 has to be a whole number from 1 to 1000000"],
    [electorate([1, 1], [], 3), "the quorum has to be a whole number from 1 to 2, the weight of all voters"],
    [electorate([1, 0]), "the weight of v2 has to be a whole number from 1 to 1000000"],
    [electorate([1_000_000, 1_000_001]), "the weight of v2 has to be a whole number from 1 to 1000000"],
    [electorate([1, 1], [], 0), "the quorum has to be a whole number from 1 to 2, the weight of all voters"],
    [electorate([1], ["eve"]), "eve has a veto, but is no voter"],
    [electorate([2, 1], ["v2"]), undefined],
  ])("an invalid electorate is refused with a reason (%#)", (voters, expected) => {
    expect(electorateError(voters)).toBe(expected);
  });

  test("a question needs different choices and a share of whole numbers", () => {
    expect(questionError({ choices: ["a"], rule: "majority" })).toBe("a vote needs at least two choices");
    expect(questionError({ choices: ["a", "a"], rule: "majority" })).toBe("a choice is named twice");
    expect(questionError({ choices, rule: { atLeast: [0.66, 1] } })).toContain(
      "atLeast takes a share like [2, 3]",
    );
    expect(questionError({ choices, rule: { atLeast: [2, 3] } })).toBeUndefined();
  });

  test("a share is above 0 and at most 1, in numbers up to 1000", () => {
    const isShare = (part: number, whole: number): boolean =>
      questionError({ choices, rule: { atLeast: [part, whole] } }) === undefined;
    expect([isShare(1, 1000), isShare(3, 3)]).toEqual([true, true]);
    expect([isShare(0, 3), isShare(4, 3), isShare(1, 1001), isShare(1.5, 3), isShare(1, 2.5)]).not.toContain(
      true,
    );
  });

  test("a ballot must name existing choices, in a form that the rule accepts", () => {
    const ask = (rule: Rule, ballot: Ballot): string | undefined => ballotError(ballot, { choices, rule });
    expect(ask("majority", { choice: "maybe" })).toBe("maybe is none of the choices: approve, reject, later");
    expect(ask("majority", { choices: ["approve"] })).toBe("this vote takes one choice, not several");
    expect(ask("majority", { ranking: ["approve"] })).toBe("this vote takes no ranking");
    expect(ask("majority", { number: 3 })).toBe("this vote asks for a choice, not for a number");
    expect(ask("schulze", { ranking: ["approve", ["later", "approve"]] })).toBe("a choice is named twice");
    expect(ask("schulze", { ranking: [["approve", "later"], "reject"] })).toBeUndefined();
    expect(ask("approval", { choice: "later" })).toBeUndefined();
    expect(ask("unanimity", { abstain: true })).toBeUndefined();
    const scale = { number: { min: 0, max: 1, step: 1 } };
    expect(ballotError({ choice: "later" }, scale)).toBe("this vote asks for a number");
    expect(ballotError({ abstain: true }, scale)).toBeUndefined();
  });
});
