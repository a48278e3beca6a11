/** Asks before a change that `--yes` would allow. */
import { askLine } from "../../platform/ask-line.ts";
import type { CommandContext } from "../context.ts";
import { interruption, usageFailure } from "../failure.ts";

/** Whether a person can see a question and answer it. */
export function canAsk({ printers }: CommandContext): boolean {
  return process.stdin.isTTY === true && printers.err.isTty;
}

/** Throws unless the user agrees. `effect`: the error message if there is no terminal to ask at. */
export async function confirm(
  context: CommandContext,
  effect: string,
  question: string,
  hint = "",
): Promise<void> {
  if (!canAsk(context)) throw usageFailure(effect, "Add --yes to confirm.");
  const answer = await askLine(`${question} [y/N] `, context.interrupts);
  if (answer === undefined) throw interruption("Nothing was changed.", hint);
  if (!/^y(es)?$/i.test(answer.trim())) throw usageFailure("Nothing was changed.", hint);
}
