/** Members and shared values by gossip: no leader, no quorum, nothing on disk. */
import { type Command, Option } from "commander";

import { shellQuoted } from "../core/shell-quoted.ts";
import type { Status } from "../gossip/index.ts";
import type { Json } from "../state/index.ts";
import type { FleetStatus, Gossip } from "../faces/types.ts";
import type { SharedCall } from "../faces/shared/shared-options.ts";
import { connectThrough } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { refusal } from "./failure.ts";
import { withCommands, type ConnectionOptions, newCommand, timeMs, withConnection } from "./options.ts";
import { reachOf } from "./places.ts";
import type { Paint, Style } from "./terminal/colours.ts";
import { counted, duration } from "../platform/numbers.ts";
import { shownText, textFromValue } from "./input/values.ts";
import { tableLines } from "./terminal/table.ts";
import { withValue } from "./input/value-input.ts";

/** The default name for shared values; programs use `group("shared")`. */
const spaceDefault = "shared";

type SeenBy = NonNullable<SharedCall["seenBy"]>;

interface ChangeOptions {
  readonly seenBy: SeenBy;
}

interface SetOptions extends ChangeOptions {
  readonly ttl?: number;
  readonly endsWithAgent?: boolean;
}

export function gossipCommand(context: CommandContext): Command {
  const command = newCommand("gossip", "list the agents that are up; share values without a quorum", [
    "quorate gossip",
    "quorate gossip set gpu0 0.7 --seen-by majority",
    "quorate gossip watch gpu",
  ]);
  return withCommands(command, [
    membersCommand(context),
    setCommand(context),
    getCommand(context),
    listCommand(context),
    deleteCommand(context),
    watchCommand(context),
  ]);
}

function membersCommand(context: CommandContext): Command {
  const command = newCommand("members", "list known agents (the default)", ["quorate gossip members --json"]);
  return context.act(withConnection(command), async (options: ConnectionOptions) =>
    showFleet(options, context),
  );
}

/** Prints every agent known by gossip. */
export async function showFleet(options: ConnectionOptions, context: CommandContext): Promise<void> {
  const call = { timeoutMs: options.timeout, signal: context.interrupts };
  await using host = await connectThrough(reachOf(options), call);
  const fleet = host.group(spaceDefault, { mechanism: "gossip" });
  await fleet.ready(call);
  const status = fleet.status();
  context.result(status, fleetLines(status, context.printers.out.paint));
}

const colours: Readonly<Record<Status, Style>> = {
  alive: "green",
  suspect: "yellow",
  dead: "red",
  left: "dim",
};

function fleetLines(status: FleetStatus, paint: Paint): readonly string[] {
  const { members, self, healthScore, convergenceLagMs } = status;
  const rows = members.map(({ id, address, status: state, forMs }) => [
    shownText(id),
    address,
    paint(colours[state], state),
    forMs === undefined ? "" : duration(forMs),
  ]);
  const thereCount = members.filter(({ status: state }) => state === "alive" || state === "suspect").length;
  const notes = [`${counted(thereCount, "agent")} up, as ${self} sees it.`];
  if (healthScore > 0) {
    notes.push(`${self} gets answers late (health ${healthScore} of 7, 0 is best): its machine may be busy.`);
  }
  if (convergenceLagMs > 10_000) {
    notes.push(`${self} has found no agent with the same values for ${duration(convergenceLagMs)}.`);
  }
  return [...tableLines(["agent", "address", "state", "for"], rows, paint), ...notes];
}

function setCommand(context: CommandContext): Command {
  const command = newCommand("set", "share a value; the last write wins", [
    "quorate gossip set gpu0 0.7",
    "quorate gossip set model v42 --seen-by all",
    "quorate gossip set gpu0 0.7 --ends-with-agent --ttl 1min",
  ]).argument("<key>", "the key");
  withValue(context, command)
    .addOption(seenByOption())
    .option("--ttl <time>", "it ends after this time, unless it is set again (default: no limit)", timeMs)
    .option("--ends-with-agent", "it ends when the asked agent leaves, is found dead, or restarts");
  return useValues(context, command, async (values, call, key: string, value: Json, options: SetOptions) => {
    const { seenBy, ttl: ttlMs, endsWithAgent } = options;
    const version = await values.setValue(key, value, { ...call, seenBy, ttlMs, endsWithAgent });
    showChange({ key, version, seenBy }, "set", context);
  });
}

function deleteCommand(context: CommandContext): Command {
  const command = newCommand("delete", "delete a shared value", ["quorate gossip delete gpu0"])
    .argument("<key>", "the key")
    .addOption(seenByOption());
  return useValues(context, command, async (values, call, key: string, { seenBy }: ChangeOptions) => {
    const version = await values.deleteValue(key, { ...call, seenBy });
    showChange({ key, version, seenBy }, "deleted", context);
  });
}

function seenByOption(): Option {
  return new Option("--seen-by <who>", "how many agents must have it before this returns")
    .choices(Object.keys(seenByWords))
    .default("self");
}

const seenByWords: Readonly<Record<SeenBy, string>> = {
  self: "one agent",
  majority: "a majority of the agents that are up",
  all: "all agents that are up",
};

function showChange(
  change: { readonly key: string; readonly version: string; readonly seenBy: SeenBy },
  done: string,
  context: CommandContext,
): void {
  context.result(change, [`${shownText(change.key)} is ${done}, seen by ${seenByWords[change.seenBy]}`]);
}

function getCommand(context: CommandContext): Command {
  const command = newCommand("get", "print a value as the asked agent knows it", [
    "quorate gossip get gpu0",
  ]).argument("<key>", "the key");
  return useValues(context, command, async (values, call, key: string) => {
    const value = await values.getValue(key, call);
    if (value === undefined) {
      const what = `This agent knows no value under ${shownText(key)}.`;
      const group = values.name === spaceDefault ? "" : ` --group ${values.name}`;
      throw refusal("NO_SUCH_KEY", what, `Share one: quorate gossip set ${shellQuoted(key)} VALUE${group}`);
    }
    context.result({ key, value }, [textFromValue(value)]);
  });
}

function listCommand(context: CommandContext): Command {
  const command = newCommand("list", "print all values as the asked agent knows them", [
    "quorate gossip list",
    "quorate gossip list gpu",
  ]).argument("[prefix]", "how the keys begin", "");
  return useValues(context, command, async (values, call, prefix: string) => {
    const listed = await values.listValues({ ...call, prefix });
    if (listed.length === 0 && !context.json) context.printers.err.line("There are no such values.");
    for (const found of listed) context.result(found, [`${shownText(found.key)}  ${shownText(found.value)}`]);
  });
}

function watchCommand(context: CommandContext): Command {
  const command = newCommand("watch", "print all values, then every change, until Ctrl-C", [
    "quorate gossip watch",
    "quorate gossip watch gpu",
  ]).argument("[prefix]", "how the keys begin", "");
  return useValues(context, command, async (values, { signal }, prefix: string) => {
    for await (const change of values.values({ prefix, signal })) {
      const value = change.value === undefined ? "(deleted)" : shownText(change.value);
      context.result(change, [`${shownText(change.key)}  ${value}`]);
      await context.drained();
    }
  });
}

/** Adds the connection options to `command`, and makes `run` its action. `run` gets the shared values. */
function useValues<Given extends readonly unknown[]>(
  context: CommandContext,
  command: Command,
  run: (values: Gossip, call: SharedCall, ...given: Given) => Promise<void>,
): Command {
  withConnection(command).option(
    "--group <name>",
    "name of the set of shared values, as in a program's `group(name)`",
    spaceDefault,
  );
  return context.act(command, async (...given: Given) => {
    const options = given.at(-1) as ConnectionOptions & { readonly group: string };
    const call = { timeoutMs: options.timeout, signal: context.interrupts };
    await using host = await connectThrough(reachOf(options), call);
    await run(host.group(options.group, { mechanism: "gossip" }), call, ...given);
  });
}
