/** Options that several commands share, and how they are parsed. */
import { hostname, userInfo } from "node:os";
import { Command, InvalidArgumentError, Option } from "commander";

import { type AgentId, agentId } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { timeFrom } from "../core/time-text.ts";
import { nearest } from "../core/nearest.ts";
import type { GroupChoice } from "../files/cluster-file.ts";
import { formatAddress, parseAddress } from "../platform/address.ts";
import { hostedMechanisms } from "../driver/group-options.ts";
import { usageFailure } from "./failure.ts";

/** A `--data` whose default is QUORATE_DATA. `orElse` says in the help what holds without that variable. */
export class DataOption extends Option {
  constructor(summary: string, orElse: string) {
    super("--data <folder>", `${summary} (default: QUORATE_DATA, or ${orElse})`);
  }
}

/** A `--data` that falls back to the agents of the current folder, or of one above it. */
export class NearestOption extends DataOption {
  constructor(
    summary = "folder of `quorate up`, or one agent's data folder",
    orElse = "the nearest .quorate",
  ) {
    super(summary, orElse);
  }
}

/** Whether the command will use the nearest agents, because it has that default and got neither `--data` nor `--agent`. */
export function usesNearest(command: Command): boolean {
  const { data, agent = [] } = command.opts<{ readonly data?: string; readonly agent?: readonly string[] }>();
  const isDefault = command.options.some((option) => option instanceof NearestOption);
  return isDefault && data === undefined && agent.length === 0;
}

/** For commands that create a cluster or continue with one; `upFolder` reads it. */
export function upFolderOption(orElse = ""): Option {
  const summary = `folder for the agents' data, created if missing${orElse}`;
  return new NearestOption(summary, "the nearest .quorate, or a new one here").argParser(fileName);
}

export const firstPortOption: readonly [flags: string, description: string, parse: (text: string) => number] =
  ["--port <number>", "use this port and the next ones (default: free ports)", wholeNumber(1, 65_528)];

export function withMechanism(command: Command): Command {
  return command.addOption(
    new Option(
      "--mechanism <name>",
      "how the agents decide (default: as the existing ones do, or raft)",
    ).choices(hostedMechanisms),
  );
}

export function withGroupChoice(command: Command): Command {
  const size = wholeNumber(1, limits.votersMax);
  return withMechanism(command)
    .option(
      "--replication-quorum <number>",
      "how many agents must store an entry before it is decided (default: a majority, or fewer if --election-quorum allows it)",
      size,
    )
    .option(
      "--election-quorum <number>",
      "how many agents must elect a leader: a majority, or more if --replication-quorum requires it (default: the minimum)",
      size,
    );
}

/** Undefined if none of these options was given. */
export function groupChoice(options: GroupChoice): GroupChoice | undefined {
  const { mechanism, replicationQuorum, electionQuorum } = options;
  const isMade = [mechanism, replicationQuorum, electionQuorum].some((choice) => choice !== undefined);
  return isMade ? { mechanism, replicationQuorum, electionQuorum } : undefined;
}

export interface ConnectionOptions {
  readonly data?: string;
  /** The URL, if the data folder is in a database. */
  readonly database?: string;
  readonly agent: readonly string[];
  readonly keys?: string;
  readonly timeout: number;
}

/** A command with `--json`, and with examples below its help. */
export function newCommand(name: string, summary: string, examples: readonly string[] = []): Command {
  const command = new Command(name)
    .description(summary)
    .option("--json", "print JSON instead of text")
    .allowExcessArguments(false);
  if (examples.length > 0) {
    command.addHelpText("after", `\nExamples:\n${examples.map((example) => `  $ ${example}`).join("\n")}`);
  }
  return command;
}

/** The subcommand that runs if none is given. Commander keeps that private. */
export const defaultCommands: WeakMap<Command, Command> = new WeakMap();

/** Adds subcommands. The first runs if none is given; an unknown word is reported as an unknown command, not as an excess argument. */
export function withCommands(
  command: Command,
  [first, ...others]: readonly [Command, ...Command[]],
): Command {
  command.addCommand(first, { isDefault: true });
  defaultCommands.set(command, first);
  for (const other of others) command.addCommand(other);
  return command.hook("preSubcommand", (given: Command) => {
    const [word = ""] = given.args;
    const isKnown = given.commands.some((inner) => inner.name() === word);
    if (word !== "" && !word.startsWith("-") && !isKnown) throw unknownSubcommand(given, word);
  });
}

/** Suggests the nearest subcommand, and lists all. */
export function unknownSubcommand(parent: Command, word: string): Error {
  const names = parent.commands.map((inner) => inner.name());
  const meant = nearest(word, names);
  return usageFailure(
    `There is no command '${parent.name()} ${word}'.`,
    `${meant === undefined ? "" : `Did you mean ${meant}? `}There are: ${names.join(", ")}.`,
  );
}

/** Adds the options that say which agents to talk to, and for how long. */
export function withConnection(command: Command, timeoutDefault = "5s"): Command {
  return command
    .addOption(new NearestOption("folder of `quorate up`, one agent's data folder, or a database's URL"))
    .addOption(
      repeatedOption(
        "--agent <host:port>",
        "talk to this agent instead; repeat it to name fallbacks",
        "those of --data",
      ),
    )
    .option(
      "--keys <file>",
      "your keys, needed for agents on other machines; see `quorate keys` (default: those of --data)",
    )
    .addOption(
      timeOption(
        "--timeout <time>",
        "how long to wait for an answer: 500ms, 10s, 5m",
        timeoutDefault,
      ).argParser(callTimeMs),
    );
}

/** Whether the user gave `--timeout`. */
export function hasTimeout(command: Command): boolean {
  return command.getOptionValueSource("timeout") === "cli";
}

/** A bare number means milliseconds here, as `timeoutMs` does in programs. */
function callTimeMs(text: string): number {
  return timeMs(/^\d+$/.test(text) ? `${text}ms` : text);
}

export interface NamedOptions extends ConnectionOptions {
  readonly as: string;
}

/** Adds `--as`: others see this name as the holder of a lease, or as the one who runs or approves an action. */
export function withName(command: Command): Command {
  const name = `${userName()}@${hostname()}`.slice(0, 64);
  return command.option("--as <name>", "your name, as others see it", name);
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // In a container, the user id may have no name.
    return `user-${process.getuid?.() ?? 0}`;
  }
}

/** An option for a time. `words` replaces the default in the help where a time would not explain it. */
export function timeOption(
  flags: string,
  summary: string,
  byDefault: string,
  words: string = byDefault,
): Option {
  return new Option(flags, summary).argParser(timeMs).default(timeMs(byDefault), words);
}

/** An option that may be repeated. `words` says in the help what holds without it. */
export function repeatedOption(flags: string, summary: string, words = "none"): Option {
  return new Option(flags, summary).argParser(collected).default([], words);
}

/** Parser for an option that may be repeated. */
export function collected(value: string, previous: readonly string[] = []): string[] {
  return [...previous, value];
}

/** Parser for an option that states a demand: a second value must not silently replace the first. */
export function single(value: string, previous: string = value): string {
  if (value !== previous) throw new InvalidArgumentError("It was given before, and takes only one value.");
  return value;
}

/** Refuses an empty name: an unset variable in a script would stand for the current folder. */
export function fileName(text: string): string {
  if (text === "") throw new InvalidArgumentError("The name is empty.");
  return text;
}

/** Whole milliseconds, up to a day. A bare number is refused, since it could mean seconds or milliseconds. */
export function timeMs(text: string): number {
  return timeUpTo("1d")(text);
}

export function timeUpTo(most: string): (text: string) => number {
  return (text) => {
    const value = timeFrom(text);
    if (!(value > 0 && value <= timeFrom(most))) {
      throw new InvalidArgumentError(
        `Write a time from 1ms to ${most} with its unit, like 500ms, 10s, 5m or 1.5h.`,
      );
    }
    // In floating point, 16.1 s are 16100.000000000002 ms.
    return Math.max(1, Math.round(value));
  };
}

/** Parses a number of the option's unit, or a time with its own: `--minutes 90`, `--minutes 1.5h`. */
export function timeIn(unit: "s" | "m" | "h" | "d", most = 1e6): (text: string) => number {
  return (text) => {
    const isNumber = /^\d+(?:\.\d+)?$/.test(text);
    const value = isNumber ? Number(text) : timeFrom(text) / timeFrom(`1${unit}`);
    if (value > 0 && value <= most) return value;
    throw new InvalidArgumentError(
      `Give a number above 0 and up to ${most}, or a time like 90s, 1.5h or 30d.`,
    );
  };
}

/** Whether a command line has one of these flags. What follows `--` belongs to another program. */
export function hasFlag(argv: readonly string[], ...flags: readonly string[]): boolean {
  const end = argv.indexOf("--");
  return (end === -1 ? argv : argv.slice(0, end)).some((word) => flags.includes(word));
}

/** The `host:port` of an address that a person gave. Throws `BAD_OPTION`. */
export function addressFrom(text: string): string {
  return formatAddress(parseAddress(text));
}

/** Splits `agent_4=127.0.0.1:7404`. */
export function namedAddress(text: string, hint: string): { readonly id: AgentId; readonly address: string } {
  const at = text.indexOf("=");
  if (at < 1) throw usageFailure(`${JSON.stringify(text)} is not id=host:port.`, hint);
  return { id: agentId(text.slice(0, at)), address: addressFrom(text.slice(at + 1)) };
}

/** Parses whole numbers from `low` to `high`. */
export function wholeNumber(low: number, high: number = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
    if (!(value >= low && value <= high)) {
      throw new InvalidArgumentError(`Give a whole number from ${low} to ${high}.`);
    }
    return value;
  };
}
