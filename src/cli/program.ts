/** Runs one command line. `all-commands.ts` lists the commands. */
import { Command, CommanderError, type Option } from "commander";

import { programVersion } from "../platform/program-version.ts";
import { aliases, allCommands } from "./all-commands.ts";
import { CommandContext } from "./context.ts";
import { corrected, namesOf } from "./corrections.ts";
import { type Failure, failureFrom, showFailure, showStack, exitCodes, usageFailure } from "./failure.ts";
import { hasFlag } from "./options.ts";
import type { CommandIo } from "./terminal/printer.ts";

const footer = `
Every command takes --json and --help.

Exit codes:
  0  done
  1  certainly not done, or the answer is no (no such key, a conflict, a damaged journal)
  2  the command line is wrong
  3  unknown: the answer did not come in time; it may or may not have taken effect
  130  ended by Ctrl-C before it finished

QUORATE_DATA names the agents' folder where --data is not given. Programs use it, too.
QUORATE_ACCESS_TOKEN proves who you are, for commands and programs: see quorate access.
QUORATE_DEBUG=1 shows where an error comes from. NO_COLOR=1 switches colours off.
Guide: docs/cli.md`;

/** Loads only the command that `argv` names, if any. `completion` needs all. */
export async function createProgram(context: CommandContext, argv: readonly string[]): Promise<Command> {
  const named = argv.find((word) => !word.startsWith("-")) ?? "";
  // `quorate backup -v` prints the version. `quorate backup -v file` must not: it would do nothing, and report success.
  const versionFlags = named === "" || named === "help" || argv.length <= 2 ? "-v, --version" : "--version";
  const program = new Command("quorate")
    .description("Consensus for agents: run a few for locks, one-time actions, queues and shared data.")
    .version(programVersion, versionFlags)
    .option("--json", "print JSON instead of text")
    .addHelpText("after", footer)
    .helpCommand("help [command]", "show help for a command");
  configure(program, context);
  const isNamed = (name: string): boolean => name === named || aliases[name]?.includes(named) === true;
  const isKnown = named !== "completion" && Object.values(allCommands).flatMap(Object.keys).some(isNamed);
  for (const [title, commands] of Object.entries(allCommands)) {
    for (const [name, load] of Object.entries(commands)) {
      if (isKnown && !isNamed(name)) continue;
      const command = (await load())(context).aliases(aliases[name] ?? []);
      program.addCommand(inheritSettings(command, program).helpGroup(title));
    }
  }
  return program;
}

/** Runs one command line, given without the program's name. Never throws. */
export async function run(argv: readonly string[], io: CommandIo, interrupts: AbortSignal): Promise<number> {
  const context = new CommandContext(io, interrupts);
  const program = await createProgram(context, argv);
  try {
    refuseMisplacedOption(program, argv);
    await program.parseAsync(argv, { from: "user" });
    return context.exitCode;
  } catch (error) {
    if (error instanceof CommanderError && isHelpOrVersion(error)) {
      return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    }
    const failure = endedBy(interrupts, failureFrom(corrected(error, program, argv) ?? error));
    showFailure(failure, context.printers.err, hasFlag(argv, "--json"));
    showStack(error, context.printers.err, io.environment);
    return failure.exitCode;
  }
}

/**
 * `quorate lock x df -h` would print our help, run nothing, and report success. `quorate gates --timeout 3s approve g` would run
 * the default, `gates list`.
 */
function refuseMisplacedOption(program: Command, argv: readonly string[]): void {
  let command = program;
  const wantsHelp = !argv.includes("--") && hasFlag(argv, "--help", "-h");
  let tooEarly: Option | undefined;
  const operands: string[] = [];
  for (let at = 0; at < argv.length && argv[at] !== "--"; at++) {
    const word = argv[at]!;
    const inner = command.commands.find((each) => namesOf(each).includes(word));
    if (inner !== undefined && tooEarly !== undefined && operands.length === 0 && !wantsHelp)
      throw usageFailure(`${tooEarly.long} comes before its command.`, `Put it after ${word}.`);
    const option = optionsWithin(command).find(({ long }) => long === word.split("=")[0]);
    if (option !== undefined && !command.options.includes(option)) tooEarly ??= option;
    const other = operands[command.registeredArguments.findIndex((each) => each.name() === "command")];
    if (inner !== undefined) command = inner;
    else if (!word.startsWith("-")) operands.push(word);
    else if (option?.long === word && option.required) at += 1;
    else if (other !== undefined && ["-h", "--help", "--version"].includes(word))
      throw usageFailure(`${word} could be meant for quorate or for ${other}.`, `Put -- before ${other}.`);
  }
  if (command !== program && operands.length > 0) refuseVersion(argv);
}

/** `quorate cas k --version 3 v` would print our version, do nothing, and report success. */
function refuseVersion(argv: readonly string[]): void {
  if (!hasFlag(argv, "--version")) return;
  throw usageFailure(
    "--version only prints the version of quorate.",
    "Leave it out; --help shows the command's arguments.",
  );
}

/** Its own options, then those of its subcommands. */
function optionsWithin(command: Command): readonly Option[] {
  return [...command.options, ...command.commands.flatMap(optionsWithin)];
}

/** After Ctrl-C the exit code says so, unless something may have been done: that matters more. */
function endedBy(interrupts: AbortSignal, failure: Failure): Failure {
  return interrupts.aborted && failure.outcome === "notDone"
    ? { ...failure, exitCode: exitCodes.interrupted }
    : failure;
}

/** Help and version were already printed. */
function isHelpOrVersion(error: CommanderError): boolean {
  return ["commander.help", "commander.helpDisplayed", "commander.version"].includes(error.code);
}

function configure(program: Command, context: CommandContext): void {
  const { out, err } = context.printers;
  program
    .exitOverride()
    // `corrected` makes better ones.
    .showSuggestionAfterError(false)
    // By default, the list of commands would not be wrapped at 80 columns.
    .configureHelp({ helpWidth: Math.min(100, out.columns), minWidthToWrap: 15 })
    .configureOutput({
      writeOut: (text) => out.raw(text),
      writeErr: (text) => err.raw(text),
      // `run` prints all errors in one format.
      outputError: () => {},
    });
}

/** Applies the program's settings for output and exit to a command and its subcommands. */
function inheritSettings(command: Command, from: Command): Command {
  command.copyInheritedSettings(from);
  for (const inner of command.commands) inheritSettings(inner, command);
  return command;
}
