/**
 * Goal: a motion counts each voter's last ballot before the close, and tells nobody more than they may know. Method: each
 * step in turn; then many clients vote at random, and we compare with a plain count.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { limits, MalformedError, type Json } from "../core/index.ts";
import { motionParts, motionTopic, type CastAnswer, type MotionState, type OpenAnswer } from "./motions.ts";
import { recordQuery } from "./sealed-records.ts";
import { TestTable, withRowCount } from "./test-table.ts";

const asked = {
  question: "Merge 17?",
  choices: ["merge", "reject"],
  rule: "majority",
  voters: [
    ["ann", 1],
    ["bob", 1],
    ["cyd", 1],
  ],
  quorum: 2,
  vetoes: [],
  sealed: true,
};

class Motions extends TestTable {
  constructor() {
    super(motionParts);
  }

  open(changes: Readonly<Record<string, Json>> = {}): OpenAnswer["kind"] {
    const argument = { name: "merge:17", closesInMs: 60_000, ...asked, ...changes };
    return this.call<OpenAnswer>("ann", "open", argument).kind;
  }

  cast(voter: string, ballot: Json): CastAnswer {
    return this.call(voter, "cast", { name: "merge:17", ballot });
  }

  state(): MotionState {
    return this.ask("get", { name: "merge:17" });
  }
}

describe("a motion", () => {
  it("S33: counts one ballot of each voter, and closes once the others can't change the outcome", () => {
    const motions = new Motions();
    expect(motions.open()).toBe("open");
    expect(motions.cast("ann", { choice: "reject" })).toEqual({ kind: "counted" });
    expect(motions.cast("ann", { choice: "merge" })).toEqual({ kind: "counted" });
    expect(motions.cast("eve", { choice: "merge" })).toEqual({ kind: "noVoter" });
    expect(motions.state()).toMatchObject({ missing: ["bob", "cyd"] });
    expect(motions.cast("bob", { choice: "merge" })).toEqual({ kind: "counted" });
    expect(motions.cast("cyd", { choice: "reject" })).toEqual({ kind: "closed" });
    expect(motions.state().outcome).toMatchObject({ kind: "chosen", choice: "merge", missing: ["cyd"] });
    expect(motions.news(motionTopic("merge:17"))).toHaveLength(4);
    expect(motions.news(motionTopic("merge:17", "closed"))).toEqual([{ name: "merge:17" }]);
  });

  it("is read without its ballots if they don't fit into a reply", () => {
    const motions = new Motions();
    const choices = Array.from({ length: 100 }, (_, at) => String(at).padEnd(255, "\u0001"));
    const voters = Array.from({ length: 21 }, (_, at): [string, number] => [`v${at}`, 1]);
    motions.open({ choices, voters, rule: "approval", quorum: voters.length });
    for (const [voter] of voters) motions.cast(voter, { choices });
    const looked = motions.call<MotionState>("v0", "look", { name: "merge:17" });
    for (const state of [
      looked,
      motions.state(),
      ...motions.ask<{ motions: MotionState[] }>("list", {}).motions,
    ])
      expect([state.outcome?.kind, state.ballots?.length]).toEqual(["undecided", undefined]);
  });

  it("S33: closes at its deadline with the ballots cast so far", () => {
    const motions = new Motions();
    motions.open();
    motions.cast("ann", { choice: "merge" });
    motions.timeMs += 60_000;
    motions.call("eve", "tick", {});
    expect(motions.state().outcome).toMatchObject({ kind: "undecided", why: "quorum" });
    expect(motions.cast("bob", { choice: "merge" })).toEqual({ kind: "closed" });
  });

  it("S34: shows no ballot before the close, unless it is not sealed", () => {
    for (const sealed of [true, false]) {
      const motions = new Motions();
      motions.open({ sealed });
      motions.cast("ann", { choice: "merge" });
      const { ballots, outcome } = motions.state();
      expect(outcome).toBeUndefined();
      expect(ballots).toEqual(sealed ? undefined : [{ voter: "ann", ballot: { choice: "merge" } }]);
      expect(motions.call("ann", "close", { name: "merge:17" })).toBe(true);
      expect(motions.state().ballots).toHaveLength(1);
    }
  });

  it("is unchanged by a repeated open, and its name stays taken until it is forgotten", () => {
    const motions = new Motions();
    motions.open();
    motions.cast("ann", { choice: "merge" });
    expect(motions.open({ closesInMs: 5 })).toBe("open");
    expect(motions.open({ question: "Merge 18?" })).toBe("argumentsDiffer");
    expect(motions.call("ann", "forget", { name: "merge:17" })).toBe(false);
    motions.call("ann", "close", { name: "merge:17" });
    expect(motions.open()).toBe("closed");
    expect(motions.call("ann", "forget", { name: "merge:17" })).toBe(true);
    expect(motions.open({ question: "Merge 18?" })).toBe("open");
  });

  it("closes once, has no record without signatures, and tells those who wait that it is forgotten", () => {
    const motions = new Motions();
    const name = "merge:17";
    expect(motions.call("ann", "close", { name })).toBe(false);
    expect(motions.ask(recordQuery, { name })).toEqual({ none: "does not exist" });
    motions.open({ question: "x".repeat(limits.motionTextBytesMax) });
    expect([1, 2].map(() => motions.call("ann", "close", { name }))).toEqual([true, false]);
    expect(motions.ask(recordQuery, { name })).toEqual({ none: "was not opened for signed ballots" });
    motions.call("ann", "forget", { name });
    expect(motions.news(motionTopic(name, "closed"))).toHaveLength(2);
    expect(motions.state()).toBeNull();
  });

  it("is refused once the table is full", () => {
    const full = new TestTable(motionParts);
    withRowCount(limits.motionsMax, () => {
      expect(() => full.call("ann", "open", { name: "m", closesInMs: 1, ...asked })).toThrow("forget some");
    });
  });

  it.each<Json>([{ abstain: true }, { ranking: ["merge", "reject"] }, { ranking: [["merge", "reject"]] }])(
    "keeps the ballot %j as it was cast",
    (ballot) => {
      const motions = new Motions();
      motions.open({ rule: "schulze", sealed: false });
      motions.cast("ann", ballot);
      expect(motions.state().ballots).toEqual([{ voter: "ann", ballot }]);
    },
  );

  it("says what is wrong with a ballot", () => {
    const motions = new Motions();
    expect(motions.cast("ann", { choice: "merge" })).toEqual({ kind: "noMotion" });
    motions.open();
    const because = "maybe is none of the choices: merge, reject";
    expect(motions.cast("ann", { choice: "maybe" })).toEqual({ kind: "badBallot", because });
  });

  it.each<[string, Record<string, Json>]>([
    ["no choice", { choices: [] }],
    [
      "a voter twice",
      {
        voters: [
          ["ann", 1],
          ["ann", 2],
        ],
      },
    ],
    ["half a vote", { voters: [["ann", 0.5]] }],
    ["an object as a weight", { voters: [["ann", { toString: 1 }]] }],
    ["an object as a share", { rule: { atLeast: [{ toString: 1 }, 2] } }],
    ["an object as a bound", { number: { min: { toString: 1 }, max: 1, step: 1 } }],
    ["an object as outliers", { number: { min: 0, max: 1, step: 1 }, outliers: { toString: 1 } }],
    ["a quorum that can't be met", { quorum: 4 }],
    ["an unknown rule", { rule: "loudest" }],
    ["a share above one", { rule: { atLeast: [3, 2] } }],
    ["a veto of a stranger", { vetoes: ["eve"] }],
    ["no question", { question: "" }],
    ["a number as its question", { question: 17 }],
    ["half a character in its question", { question: "\uD800" }],
    ["a question of too many bytes", { question: "é".repeat(limits.motionTextBytesMax / 2 + 1) }],
    [
      "too many choices",
      { choices: Array.from({ length: limits.motionChoicesMax + 1 }, (_, at) => `c${at}`) },
    ],
    ["a number as a voter", { voters: [1] }],
    ["a scale without steps", { number: { min: 0, max: 1, step: 0 } }],
  ])("is refused with %s", (_, changes) => {
    expect(() => new Motions().open(changes)).toThrow(MalformedError);
  });

  it("that is costly to count ends its page early, once it is closed", () => {
    const motions = new Motions();
    const choices = Array.from({ length: 100 }, (_, at) => `c${at}`);
    for (const name of "abc") motions.open({ name, choices, rule: "schulze" });
    expect(motions.ask("list", {})).not.toHaveProperty("next");
    for (const name of "abc") motions.call("ann", "close", { name });
    expect(motions.ask("list", {})).toMatchObject({ motions: [{ name: "a" }, { name: "b" }], next: "b" });
    expect(motions.ask("list", { after: "b" })).toEqual({
      motions: [expect.objectContaining({ name: "c" })],
    });
  });

  it("lists a smaller page if asked to", () => {
    const motions = new Motions();
    for (const name of "abc") motions.open({ name });
    expect(motions.ask("list", { rows: 2 })).toMatchObject({
      motions: [{ name: "a" }, { name: "b" }],
      next: "b",
    });
    expect(motions.ask("list", { rows: 2, after: "b" })).not.toHaveProperty("next");
  });

  it("asks for numbers, too", () => {
    const motions = new Motions();
    motions.open({ number: { min: 0, max: 100, step: 1, unit: "replicas" } });
    expect(motions.cast("ann", { number: 3.5 })).toMatchObject({ kind: "badBallot" });
    for (const [voter, number] of [
      ["ann", 3],
      ["bob", 4],
      ["cyd", 99],
    ] as const)
      motions.cast(voter, { number });
    expect(motions.state().outcome).toMatchObject({ kind: "measured", value: 4, leftOut: ["ann", "cyd"] });
  });
});

it("S10, S33: the tally of random votes, across restarts, is a plain count of each voter's last ballot before the close", async () => {
  const vote = fc.record({
    voter: fc.constantFrom("ann", "bob", "cyd", "eve"),
    choice: fc.constantFrom("merge", "reject", "later"),
    restarts: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(vote, { maxLength: 12 }), (votes) => {
      const motions = new Motions();
      motions.open({ rule: "plurality" });
      const last = new Map<string, string>();
      for (const { voter, choice, restarts } of votes) {
        if (restarts) motions.restore();
        if (motions.cast(voter, { choice }).kind === "counted") last.set(voter, choice);
      }
      motions.call("ann", "close", { name: "merge:17" });
      const count = (wanted: string): number =>
        [...last.values()].filter((choice) => choice === wanted).length;
      expect(last.has("eve")).toBe(false);
      expect(motions.state().outcome?.tally).toEqual({ merge: count("merge"), reject: count("reject") });
    }),
  );
});
