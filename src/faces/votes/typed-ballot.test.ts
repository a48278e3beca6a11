/** Goal: a ballot says what the voter typed. */
import { expect, test } from "vitest";
import type { MotionState } from "./motion-face.ts";
import { typedBallot } from "./typed-ballot.ts";

test("a ballot for a number takes exactly one: an empty word is not 0, and 1 500 is not 1", () => {
  const motion = { number: { min: 0, max: 2000, step: 1 } } as MotionState;
  expect(typedBallot(motion, ["0"])).toEqual({ number: 0 });
  for (const words of [[""], [" "], ["1", "500"], ["five"]])
    expect(typedBallot(motion, words)).toBeUndefined();
});
