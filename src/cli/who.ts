/** `quorate who`: who does what. */
import { isAbsolute } from "node:path";
import type { Command } from "commander";

import { activityInWorktrees } from "../coding/edits.ts";
import { Worktree } from "../coding/worktree.ts";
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
  return useGroup(context, command, async ({ log, call }, given: string | undefined) => {
    const area =
      given !== undefined && isAbsolute(given) ? (new Worktree(".").areaOf(given) ?? given) : given;
    const activity = await activityInWorktrees(log.state, area, call);
    context.result(activity, activityLines(activity, shownText, area));
  });
}
