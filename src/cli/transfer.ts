import type { Command } from "commander";

import { groupDefault } from "../core/ids.ts";
import { type OpenLog, useGroup } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { usageFailure } from "./failure.ts";
import { newCommand } from "./options.ts";

export function transferCommand(context: CommandContext): Command {
  const command = newCommand("transfer", "make another agent the leader", [
    "quorate transfer --to agent_2",
    "quorate transfer    # to the most up-to-date voter",
    "quorate transfer --group orders --to agent_2",
  ])
    .option(
      "--to <agent>",
      "the new leader, a running voter (default: the most up-to-date one; with pbft, the next in turn)",
    )
    .option("--group <name>", "the group", groupDefault);
  return useGroup(context, command, async (group, { to }: { readonly to?: string }) => {
    if (to !== undefined) await requireTurn(group, to);
    const leader = await group.log.transferLeadership(to, group.call);
    context.result({ leader }, [`${leader} leads`]);
  });
}

/** With pbft the members lead in a fixed order, so only the next one can be named. */
async function requireTurn({ log, call }: OpenLog, to: string): Promise<void> {
  await log.ready(call);
  const { mechanism, members, leader = "" } = log.status();
  const next = members[(members.indexOf(leader) + 1) % members.length];
  if (mechanism !== "pbft" || leader === "" || to === leader || to === next) return;
  throw usageFailure(
    `With pbft the members lead in turn: after ${leader} comes ${next}.`,
    "Leave out --to, and repeat the command until the one you want leads.",
  );
}
