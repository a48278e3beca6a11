/** `quorate who`: who does what. */
import type { Command } from "commander";

import { activityInWorktrees } from "../coding/edits.ts";
import { activityLines } from "../faces/who.ts";
import { useGroup } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { newCommand } from "./options.ts";
import { shownText } from "./input/values.ts";

export function whoCommand(context: CommandContext): Command {
  const command = newCommand("who", "show who works on what: areas, locks and tasks", [
    "quorate who",
    "quorate who src/auth      # only who works there",
  ]).argument("[area]", "a path from the project's root, or another name");
  return useGroup(context, command, async ({ log, call }, area: string | undefined) => {
    const activity = await activityInWorktrees(log.state, area, call);
    context.result(activity, activityLines(activity, shownText));
  });
}
