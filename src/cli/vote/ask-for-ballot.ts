import { askInTerminal } from "../../faces/votes/ask-person.ts";
import type { MotionState } from "../../faces/votes/motion-face.ts";
import type { CommandContext } from "../context.ts";
import { interruption, usageFailure } from "../failure.ts";
import { shownText } from "../input/values.ts";
import { canAsk } from "../terminal/confirm.ts";

/** Asks a person at the terminal for a ballot: the words that they type. */
export async function askForBallot(
  { name, question, choices = [], number }: MotionState,
  context: CommandContext,
): Promise<readonly string[]> {
  const range =
    number === undefined
      ? ""
      : ` (${number.min} to ${number.max}${number.unit === undefined ? "" : ` ${shownText(number.unit)}`})`;
  if (!canAsk(context)) {
    const hint =
      number === undefined ? `Name one of: ${choices.map(shownText).join(", ")}.` : `Give a number${range}.`;
    throw usageFailure("No choice was given.", hint);
  }
  const words = await askInTerminal({ question, choices, range, signal: context.interrupts });
  if (words === undefined || words.length === 0)
    throw interruption(`Nothing was cast on ${shownText(name)}.`, "Vote again.");
  return words;
}
