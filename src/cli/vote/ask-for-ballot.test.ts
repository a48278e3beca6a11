import { expect, test } from "vitest";
import type { MotionState } from "../../faces/votes/motion-face.ts";
import type { CommandContext } from "../context.ts";
import { askForBallot } from "./ask-for-ballot.ts";

const withoutTerminal = { printers: { err: { isTty: false } } } as CommandContext;

test.each([
  [{ choices: ["yes", "no"] }, "Name one of: yes, no."],
  [{ number: { min: 1, max: 9, unit: "replicas" } }, "Give a number (1 to 9 replicas)."],
])("without a terminal, a missing ballot for %j gets the hint %j", async (asked, hint) => {
  const motion = { name: "m", question: "?", ...asked } as unknown as MotionState;
  await expect(askForBallot(motion, withoutTerminal)).rejects.toMatchObject({ failure: { hint } });
});
