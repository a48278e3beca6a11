/** Suggests corrections for unknown commands and options. */
import { type Command, CommanderError } from "commander";

import { nearest } from "../core/nearest.ts";
import { usageFailure } from "./failure.ts";
import { defaultCommands, unknownSubcommand } from "./options.ts";

/** Commands of other programs, and their equivalents here. */
const foreignCommands: Readonly<Record<string, string>> = {
  start: "up",
  stop: "down",
  ps: "status",
  leader: "status",
  unlock: "leases end",
  release: "leases end",
  locks: "leases",
  enqueue: "queue enqueue",
  dequeue: "queue take",
  remove: "delete",
};

/** Options of other programs, and their equivalents here. Suggested only if the command has that option. */
const foreignOptions: Readonly<Record<string, string>> = {
  "--host": "--agent",
  "--server": "--agent",
  "--endpoints": "--agent",
  "--address": "--agent",
  "--folder": "--data",
  "--dir": "--data",
  "--nodes": "--agents",
  "--background": "--detach",
  "--daemon": "--detach",
};

/** An error with a suggestion, for an unknown command or option. Undefined for every other error. */
export function corrected(error: unknown, program: Command, argv: readonly string[]): Error | undefined {
  if (!(error instanceof CommanderError)) return undefined;
  const [, word = ""] = /'([^'=]*)/.exec(error.message) ?? [];
  if (error.code === "commander.unknownCommand") {
    const parent = program.commands.find((one) => one.name() === program.args[0]);
    if (parent !== undefined) return unknownSubcommand(parent, word);
    const command = meant(word, program.commands.flatMap(namesOf), foreignCommands);
    return usageFailure(
      `Unknown command '${word}'.`,
      command === undefined ? "quorate --help lists the commands." : `Did you mean ${command}?`,
    );
  }
  if (error.code !== "commander.unknownOption") return undefined;
  let command = program;
  for (const name of argv) command = command.commands.find((one) => namesOf(one).includes(name)) ?? command;
  const help = command.createHelp();
  const flags = [command, defaultCommands.get(command) ?? command, program]
    .flatMap((one) => help.visibleOptions(one))
    .flatMap(({ long }) => long ?? []);
  // As in `quorate lock deploy ls -la`.
  const lacksSeparator = command.usage().includes("--") && !argv.includes("--");
  const option = meant(word, flags, lacksSeparator ? {} : foreignOptions);
  if (option === undefined && lacksSeparator) {
    return usageFailure(
      `${word} is not an option of quorate ${command.name()}.`,
      `Put -- before the command that is to be run: ${help.commandUsage(command)}`,
    );
  }
  return usageFailure(
    `Unknown option '${word}'.`,
    option === undefined ? "Add --help to see what the command takes." : `Did you mean ${option}?`,
  );
}

/** Its name and its aliases. */
export function namesOf(command: Command): readonly string[] {
  return [command.name(), ...command.aliases()];
}

/** A wrong suggestion is worse than none, so only one typing error is forgiven. */
function meant(
  word: string,
  names: readonly string[],
  foreign: Readonly<Record<string, string>>,
): string | undefined {
  const here = Object.entries(foreign).filter(([, own]) => names.includes(own.split(" ")[0] ?? ""));
  const found = nearest(word, [...here.map(([other]) => other), ...names], 1);
  return here.find(([other]) => other === found)?.[1] ?? found;
}
