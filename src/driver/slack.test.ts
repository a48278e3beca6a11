/** The limit of the slack, and which stalls count. `sleeping.test.ts` has the rest, with a driver. */
import { expect, test } from "vitest";
import { microsFromMs } from "../core/ids.ts";
import { Slack } from "./slack.ts";

test("D62: a long pause of an agent with thousands of groups gives at most 5 s", () => {
  const pause = microsFromMs(60_000);
  const turn = { now: pause, dueAt: microsFromMs(0), lateness: pause, groupCount: 4096, awakeGroups: 4096 };
  expect(new Slack().update(turn)).toBe(microsFromMs(5000));
});

/** A turn is the time when it was due and the time when it ran, in milliseconds. */
test.each<[string, number, [number, number][], number[]]>([
  [
    "one long pause gives no slack",
    1,
    [
      [0, 60_000],
      [60_050, 60_100],
    ],
    [0, 0],
  ],
  [
    "the second longest stall sets the slack",
    1,
    [
      [0, 350],
      [400, 550],
      [600, 1600],
    ],
    [0, 600, 1800],
  ],
  [
    "stalls count for 10 s",
    1,
    [
      [0, 350],
      [400, 750],
      [10_349, 10_349],
      [10_350, 10_350],
    ],
    [0, 1800, 1800, 0],
  ],
  [
    "stalls give at most 5 s",
    1,
    [
      [0, 3000],
      [3000, 6000],
    ],
    [0, 5000],
  ],
  [
    "a deadline in the past is no stall",
    1,
    [
      [0, 1000],
      [0, 1001],
    ],
    [0, 0],
  ],
  [
    "stalls don't count with many groups",
    65,
    [
      [0, 350],
      [400, 750],
    ],
    [0, 0],
  ],
])("D63: %s", (_, groupCount, turns, expected) => {
  const slack = new Slack();
  const idle = { lateness: 0, groupCount, awakeGroups: 0 };
  const slacks = turns.map(
    ([due, ran]) => slack.update({ ...idle, dueAt: microsFromMs(due), now: microsFromMs(ran) }) / 1000,
  );
  expect(slacks).toEqual(expected);
});
