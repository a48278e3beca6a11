/** `quorate log`: who changed what, and when. */
import type { Command } from "commander";

import { groupDefault } from "../core/ids.ts";
import { unlessEnded } from "../faces/call.ts";
import type { LoggedCommand } from "../faces/history.ts";
import { standardKinds } from "../state/machines.ts";
import { useGroup } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { interruption } from "./failure.ts";
import { newCommand, wholeNumber } from "./options.ts";
import { shownText } from "./input/values.ts";

interface LogOptions {
  readonly from?: number;
  readonly by?: string;
  readonly follow?: true;
  readonly all?: true;
}

/** Routine commands: clients send them to renew what they hold, or to advance the logged time. In a user's state, these names may mean anything. */
const routine: ReadonlySet<string> = new Set(["renew", "stay", "extend", "tick", "look"]);

export function logCommand(context: CommandContext): Command {
  const command = newCommand("log", "print who changed what, and when, as far back as the log goes", [
    "quorate log",
    "quorate log refund: --by ann      # keys and names that begin so",
    "quorate log --follow --json >> audit.jsonl",
  ])
    .argument("[prefix]", "how the keys and names begin", "")
    .option("--from <index>", "begin at this entry", wholeNumber(1))
    .option("--by <name>", "only commands of this name, given or proven")
    .option("-f, --follow", "keep showing new commands until Ctrl-C")
    .option("--group <name>", "the group", groupDefault)
    .option("--all", "also renewals and other routine, as always for states with names of your own");
  return useGroup(context, command, async ({ log, call }, prefix: string, options: LogOptions) => {
    const { from, by, follow, all } = options;
    const isWanted = ({ state, command: name, names, proposer, proven }: LoggedCommand): boolean =>
      (all === true || !routine.has(name) || !standardKinds.has(state)) &&
      (prefix === "" || names.some((each) => each.startsWith(prefix))) &&
      (by === undefined || by === proposer || by === proven);
    // Catch up first: the agent may lag behind the group.
    await unlessEnded(log.ready(call));
    let count = 0;
    let unknown = 0;
    for await (const logged of log.history({ from, follow, signal: call.signal })) {
      if (!isWanted(logged)) {
        if (by !== undefined && logged.via === "unknown" && isWanted({ ...logged, proven: by })) unknown += 1;
        continue;
      }
      count += 1;
      context.result(logged, [lineOf(logged)]);
      await context.drained();
    }
    if (context.interrupts.aborted && follow !== true)
      throw interruption("Interrupted before the end of the log.", "Continue with --from.");
    if (count === 0 && !context.json) context.printers.err.line("The log has no such commands.");
    if (unknown > 0)
      context.printers.err.line(
        `Left out: ${unknown} whose client's proven name is unknown. To see them, repeat this without --by.`,
      );
  });
}

function lineOf(logged: LoggedCommand): string {
  const { index, timeMs, proposer, via, proven, state, command, names, role, applied } = logged;
  const who = `${shownText(proposer)} (${via}${proven === undefined ? "" : ` ${shownText(proven)}`})`;
  const what = [...(state === "" ? [] : [state]), command, ...names, ...(role === undefined ? [] : [role])]
    .map((word) => shownText(word))
    .join(" ");
  return `${index}  ${new Date(timeMs).toISOString()}  ${who}  ${what}${applied ? "" : "  (no effect)"}`;
}
