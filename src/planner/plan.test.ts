/** Goal: plans are optimal, and each suggested change has the stated effect. Method: known profiles, and random stakes. */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { atLeastErr } from "./chances.ts";
import { type Plan, plan, type Stakes } from "./index.ts";

const load = { disagreement: 50, delayPerSecond: 0.1 };
const short = (planned: Plan): string =>
  planned.kind === "plan"
    ? [planned.mechanism, planned.members, planned.threshold ?? []].flat().join(" ")
    : planned.kind;
const numberIn = (lines: readonly string[], pattern: RegExp): number =>
  Number(pattern.exec(lines.join("\n"))?.[1]);

describe("a plan", () => {
  it.each<[Partial<Stakes>, string]>([
    [{}, "raft 3"],
    [{ disagreement: Infinity, delayPerSecond: 0 }, "raft 3"],
    [{ failures: 0 }, "raft 1"],
    [{ failures: 2 }, "raft 5"],
    [{ failures: 4 }, "impossible"],
    [{ faults: "lies" }, "pbft 4"],
    [{ faults: "lies", disagreement: 0, failures: 2 }, "pbft 7"],
    [{ faults: "lies", failures: 3 }, "impossible"],
    [{ disagreement: 1e-5 }, "gossip 3"],
    [{ disagreement: 1e-5, deadlineMs: 0, agents: 1000 }, "gossip 1000"],
    [{ disagreement: 1e-5, staleMs: 10 }, "raft 3"],
    [{ staleMs: 5000 }, "raft 3"],
    [{ deadlineMs: 1 }, "impossible"],
    [{ deadlineMs: 1, staleMs: 5000 }, "gossip 3"],
    [{ deadlineMs: 1, staleMs: 5000, disagreement: Infinity }, "impossible"],
    [{ proof: true }, "attestation 3 2"],
  ])("for %o is %s", (stakes, expected) => {
    expect(short(plan({ ...load, ...stakes }))).toBe(expected);
  });

  it("gives no advice about a log's members for gossip", () => {
    const gossip = plan({ disagreement: 0, delayPerSecond: 1, failures: 0, agents: 100 });
    expect(gossip).toMatchObject({ mechanism: "gossip" });
    expect(gossip.changes.join()).not.toContain("outlive");
  });

  it.each(["crash", "lies"] as const)("says how many members outlive a machine: %s", (faults) => {
    const members = numberIn(plan({ ...load, faults, failures: 0 }).changes, /outlive a machine: (\d+)/);
    expect(plan({ ...load, faults, failures: 1 })).toMatchObject({ members });
  });

  it("asks for no more members if only a slow disk misses the deadline", () => {
    expect(plan({ ...load, deadlineMs: 5.5 }).changes[0]).toBe("Allow 6.7 ms: raft with 3.");
  });

  it("takes more members where a deadline is missed for slow messages, which they make up for", () => {
    const far = { roundTripMs: 20, syncMs: 2 };
    const plans = [63, 61, 58.5, 50].map((deadlineMs) => short(plan({ ...load, deadlineMs }, far)));
    expect(plans).toEqual(["raft 3", "paxos 5 2", "paxos 7 2", "impossible"]);
  });

  it.each([
    [0, 3, "2 2 3 3 - -"],
    [0, 5, "3 3 4 4 5 5"],
    [0.1, 5, "3 4 4 5 5 -"],
    [0.3, 5, "3 4 5 - - -"],
    [0.3, 7, "4 6 7 7 - -"],
  ])(
    "for voters that err together by %d, %d of them, needs more yeses as a wrong one costs more, then a person",
    (together, voters, expected) => {
      const plans = [1, 3, 10, 30, 100, 1000].map((wrong) =>
        plan({ ...load, judgement: { wrong, missed: 1, voters, errorRate: 0.2, together } }),
      );
      expect(plans.map((each) => (each.kind === "plan" ? each.threshold : "-")).join(" ")).toBe(expected);
    },
  );

  it("says when more voters buy nothing, when they are no better than a coin, and when not to vote", () => {
    const because = (more: object): string =>
      plan({
        ...load,
        judgement: { wrong: 1, missed: 1, voters: 5, errorRate: 0.2, together: 0, ...more },
      }).because.join(" ");
    expect(because({ together: 0.3 })).toContain("More voters buy next to nothing");
    expect(because({})).toContain("Two more voters would save 42 %");
    expect(because({ errorRate: 0.6, wrong: 2 })).toContain("no better than a coin");
    expect(because({ missed: 1e6 })).toContain("Don't vote");
  });

  it("has the threshold of least cost, and no NaN at the ends of the ranges", async () => {
    const share = (most: number) => fc.integer({ min: 0, max: most }).map((percent) => percent / 100);
    const judgements = fc.record({
      wrong: fc.nat(100),
      missed: fc.nat(100),
      voters: fc.integer({ min: 1, max: 12 }),
      errorRate: share(100),
      together: share(100),
    });
    await fc.assert(
      fc.property(judgements, (judgement) => {
        const planned = plan(
          { disagreement: 1, delayPerSecond: 0, failures: 0, judgement },
          { roundTripMs: 0, syncMs: 0 },
        );
        expect(JSON.stringify(planned)).not.toMatch(/NaN|null|undefined|Infinity/);
        if (planned.kind !== "plan" || planned.mechanism !== "voting") return;
        const { wrong, missed, voters } = judgement;
        for (let yeses = 0; yeses <= voters + 1; yeses++)
          expect(planned.cost).toBeLessThanOrEqual(
            (wrong * atLeastErr(yeses, judgement) + missed * atLeastErr(voters + 1 - yeses, judgement)) / 2 +
              1e-7,
          );
      }),
      { numRuns: 40 },
    );
  });

  it("changes where it says that it would", () => {
    const even = numberIn(plan(load).changes, /less than (\S+): gossip/);
    expect([0.9, 1.1].map((factor) => short(plan({ ...load, disagreement: even * factor })))).toEqual([
      "gossip 3",
      "raft 3",
    ]);
    for (const faults of ["crash", "lies"] as const) {
      const { changes } = plan({ ...load, faults, deadlineMs: 1 });
      const deadlineMs = numberIn(changes, /^Allow (\S+) ms/);
      expect(
        [0.85, 1].map((factor) => plan({ ...load, faults, deadlineMs: deadlineMs * factor }).kind),
      ).toEqual(["impossible", "plan"]);
      const failures = numberIn(plan({ ...load, faults, failures: 9 }).changes, /^Allow for (\d)/);
      expect([1, 0].map((more) => plan({ ...load, faults, failures: failures + more }).kind)).toEqual([
        "impossible",
        "plan",
      ]);
    }
  });

  it("names the option that is wrong", () => {
    for (const [stakes, name] of [
      [{ delayPerSecond: -1 }, "delayPerSecond"],
      [{ disagreement: NaN }, "disagreement"],
      [{ failures: 1.5 }, "failures"],
      [{ faults: "byzantine" }, "faults"],
      [{ deadline: 5 }, "deadline"],
      [{ judgement: {} }, "wrong"],
    ] as const)
      expect(() => plan({ ...load, ...stakes } as Stakes)).toThrow(
        expect.objectContaining({ code: "BAD_OPTION", message: expect.stringContaining(name) as string }),
      );
  });
});

describe("voters that may lie", () => {
  const voteOf = (wrong: number, missed: number, voters: number) =>
    plan({
      disagreement: 1,
      delayPerSecond: 0,
      faults: "lies",
      judgement: { wrong, missed, voters, errorRate: 0.1, together: 0 },
    });

  it("never pass a proposal alone, and count in the risks", () => {
    // One of the two honest voters errs in 19 % of the cases.
    const risks = { wrong: expect.closeTo(0.19) as number, missed: expect.closeTo(0.19) as number };
    expect(voteOf(10, 10, 3)).toMatchObject({ mechanism: "voting", threshold: 2, risks });
    expect(voteOf(5, 10, 3)).toMatchObject({ mechanism: "voting", threshold: 2 });
    // A vote would cost 1.05, and always saying yes 0.5.
    expect(voteOf(1, 10, 3)).toMatchObject({ mechanism: "pbft" });
    expect(voteOf(10, 10, 2).kind).toBe("askAPerson");
    expect(voteOf(10, 10, 1).kind).toBe("askAPerson");
  });
});

it("a refusal for too many failures also names the time that fewer need", () => {
  const stakes = { disagreement: 50, delayPerSecond: 0.1, faults: "lies", deadlineMs: 5 } as const;
  const [, failures, ms] =
    /for (\d) failures at once, and (\S+) ms/.exec(plan({ ...stakes, failures: 3 }).changes.join()) ?? [];
  expect(plan({ ...stakes, failures: Number(failures), deadlineMs: Number(ms) }).kind).toBe("plan");
});
