import type { Command } from "commander";

import { worthOfVotes, type Worth } from "../../voting/index.ts";
import type { CommandContext } from "../context.ts";
import { newCommand } from "../options.ts";
import { counted } from "../../platform/numbers.ts";
import { tableLines } from "../terminal/table.ts";
import { shownText } from "../input/values.ts";
import { unlessInterrupted } from "../interrupts.ts";
import { readPastVotes } from "./past-votes.ts";

export function worthCommand(context: CommandContext): Command {
  const command = newCommand("worth", "tell what past votes were worth: who errs, and who errs together", [
    "quorate vote worth past.csv     # a column `right`, and one for each voter",
  ]).argument("<file>", "CSV, or one JSON object per line; - reads stdin");
  return context.act(command, async (file: string) => {
    const past = await unlessInterrupted(context.interrupts, readPastVotes(file));
    const worth = worthOfVotes(past);
    context.result({ votes: past.length, ...worth }, worthLines(past.length, worth, context));
  });
}

function worthLines(count: number, worth: Worth, context: CommandContext): readonly string[] {
  const { voters, correlation, independentVoters, panelRight, onlyPanelRight, onlyBestRight } = worth;
  const percent = (part: number, whole: number): string => `${((100 * part) / whole).toFixed(1)} %`;
  const rows = voters.map(({ voter, votes, errors }) => [
    shownText(voter),
    String(votes),
    percent(errors, votes),
  ]);
  const best = shownText(voters[0]!.voter);
  const verdict = worth.bestAloneWouldDo ? `${best} alone would have done` : `better than ${best} alone`;
  return [
    ...tableLines(["voter", "votes", "errors"], rows, context.printers.out.paint),
    "",
    `together: right in ${panelRight} of ${counted(count, "vote")} (${percent(panelRight, count)})`,
    correlation === undefined
      ? "too few errors to say whether they go together"
      : `their errors go together by ${correlation.toFixed(2)}: worth ${independentVoters!.toFixed(1)} independent voters`,
    `${verdict}: the others helped ${counted(onlyPanelRight, "time")}, and harmed ${counted(onlyBestRight, "time")}`,
  ];
}
