/** Commands for the keys of a group's map. */
import { type Command, InvalidArgumentError } from "commander";

import { limits } from "../core/limits.ts";
import { shellQuoted } from "../core/shell-quoted.ts";
import { unlessEnded } from "../faces/call.ts";
import type { Json } from "../state/index.ts";
import { openLog, useGroup } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { type CommandFailure, exitCodes, refusal, usageFailure } from "./failure.ts";
import { collected, type ConnectionOptions, newCommand, wholeNumber, withConnection } from "./options.ts";
import { textOption, withValue } from "./input/value-input.ts";
import { foundText, shownText, textFromValue } from "./input/values.ts";

interface RetryOptions {
  readonly requestId?: string;
}

const requestIdOption = [
  "--request-id <id>",
  "a retry with the same id is applied once and gets the first answer",
] as const;

interface ReadOptions {
  readonly local?: boolean;
}

const localOption = ["--local", "read what one agent has; faster, but may be outdated"] as const;

function readAt({ local }: ReadOptions): "local" | "linearizable" {
  return local === true ? "local" : "linearizable";
}

export function putCommand(context: CommandContext): Command {
  const command = newCommand("put", "set a key; done once it is on a majority of disks", [
    "quorate put model v42",
    "quorate put limits '{\"tokens\": 4096}'",
    "quorate put order 0017 --text     # a text, whatever it looks like",
    "quorate put notes --file notes.txt",
  ]).argument("<key>", "the key");
  withValue(context, command).option(...requestIdOption);
  return useGroup(
    context,
    command,
    async ({ log, call }, key: string, value: Json, { requestId }: RetryOptions) => {
      const version = await log.state.map.put(key, value, { ...call, requestId });
      context.result({ key, version }, [`${shownText(key)} is set, version ${version}`]);
    },
  );
}

export function getCommand(context: CommandContext): Command {
  const command = newCommand("get", "print the value of a key", [
    "quorate get model",
    "quorate get model --json    # with its version",
  ])
    .argument("<key>", "the key")
    .option(...localOption);
  return useGroup(context, command, async ({ log, call }, key: string, options: ReadOptions) => {
    const found = await log.state.map.get(key, { ...call, at: readAt(options) });
    if (found === undefined) throw noValue(key, `Set one: quorate put ${shellQuoted(key)} VALUE`);
    context.result({ key, ...found }, [textFromValue(found.value)]);
  });
}

export function noValue(key: string, hint: string): CommandFailure {
  return refusal("NO_SUCH_KEY", `There is no value under ${JSON.stringify(key)}.`, hint);
}

export function listCommand(context: CommandContext): Command {
  const command = newCommand("list", "print the keys with their values", [
    "quorate list",
    "quorate list user:        # keys that begin so",
    "quorate list --json       # one JSON object per line, with versions",
  ])
    .argument("[prefix]", "how the keys begin", "")
    .option(...localOption);
  return useGroup(context, command, async ({ log, call }, prefix: string, options: ReadOptions) => {
    const { err } = context.printers;
    let after: string | undefined;
    do {
      const page = await log.state.map.range({ ...call, at: readAt(options), prefix, after });
      const isEmpty = after === undefined && page.entries.length === 0;
      if (isEmpty && !context.json) err.line("There are no such keys.");
      for (const entry of page.entries)
        context.result(entry, [`${shownText(entry.key)}  ${shownText(entry.value)}`]);
      await context.drained();
      after = page.more ? page.entries.at(-1)?.key : undefined;
    } while (after !== undefined);
  });
}

export function deleteCommand(context: CommandContext): Command {
  const command = newCommand("delete", "delete a key", [
    "quorate delete model",
    "quorate transact --if model=17 --delete model    # only if it is still version 17",
  ])
    .argument("<key>", "the key")
    .option(...requestIdOption);
  return useGroup(context, command, async ({ log, call }, key: string, { requestId }: RetryOptions) => {
    if (!(await log.state.map.delete(key, { ...call, requestId }))) throw noValue(key, "See: quorate list");
    context.result({ key, deleted: true }, [`${shownText(key)} is deleted`]);
  });
}

export function casCommand(context: CommandContext): Command {
  const command = newCommand("cas", "set a key only if it still has the given version", [
    "quorate get model --json          # shows its version",
    "quorate cas model 17 v43          # only if it is still version 17",
    "quorate cas model 0 v1            # only if it does not exist",
  ])
    .argument("<key>", "the key")
    .argument("<version>", "the expected version; 0: the key must not exist", wholeNumber(0));
  withValue(context, command).option(...requestIdOption);
  return useGroup(
    context,
    command,
    async ({ log, call }, key: string, expected: number, value: Json, { requestId }: RetryOptions) => {
      const answer = await log.state.map.cas(key, expected, value, { ...call, requestId });
      const isSet = answer.kind === "swapped";
      context.result({ key, ...answer }, [
        isSet
          ? `${shownText(key)} is set, version ${answer.version}`
          : `Conflict: ${foundText(key, answer)}; nothing was changed.`,
      ]);
      return isSet ? exitCodes.ok : exitCodes.failed;
    },
  );
}

interface TransactOptions extends ConnectionOptions, RetryOptions {
  readonly if?: ReadonlyMap<string, number>;
  readonly put?: ReadonlyMap<string, string>;
  readonly text?: true;
  readonly delete?: readonly string[];
}

export function transactCommand(context: CommandContext): Command {
  const command = newCommand("transact", "change several keys atomically", [
    "quorate transact --put model=v43 --put limits='{\"tokens\": 4096}' --delete old",
    "quorate transact --if model=17 --put model=v43 --delete old   # only if it is still version 17",
    "quorate transact --if owner=0 --put owner=ann --put since=9   # only if there is no owner yet",
  ])
    .option(
      "--if <key=version>",
      "only if the key has this version; 0: if it does not exist",
      // A version holds no "=", but a key may.
      keyed((text) => text.lastIndexOf("="), wholeNumber(0)),
    )
    .option(
      "--put <key=value>",
      "set the key; the value is JSON, or else text",
      keyed(
        (text) => text.indexOf("="),
        (text) => text,
      ),
    )
    .option(...textOption)
    .option("--delete <key>", "delete the key, if it exists", collected)
    .option(...requestIdOption);
  return context.act(withConnection(command), async (options: TransactOptions) => {
    const { if: compare, put, delete: deleted, requestId } = options;
    if (compare === undefined && put === undefined && deleted === undefined) {
      throw usageFailure("No change is given.", "Say what to change with --put and --delete.");
    }
    const values = [...(put ?? [])].map(([key, text]) => [key, context.valueFrom(text, options)] as const);
    await using group = await openLog(options, context);
    const answer = await group.log.state.map.transact(
      { compare: Object.fromEntries(compare ?? []), put: Object.fromEntries(values), delete: deleted },
      { ...group.call, requestId },
    );
    if (answer.kind === "done") {
      context.result(answer, [`done, version ${answer.version}`]);
      return exitCodes.ok;
    }
    const found = answer.found.map((one) => foundText(one.key, one)).join("; ");
    context.result(answer, [`Conflict: ${found}; nothing was changed.`]);
    return exitCodes.failed;
  });
}

/** Parser for a repeatable option of the form `key=…`. */
function keyed<T>(
  separatorIn: (text: string) => number,
  read: (text: string) => T,
): (text: string, before?: ReadonlyMap<string, T>) => ReadonlyMap<string, T> {
  return (text, before = new Map()) => {
    const at = separatorIn(text);
    if (at < 0) throw new InvalidArgumentError('Write "=" after the key.');
    const key = text.slice(0, at);
    if (before.has(key)) throw new InvalidArgumentError("Give each key once.");
    return new Map([...before, [key, read(text.slice(at + 1))]]);
  };
}

export function watchCommand(context: CommandContext): Command {
  const command = newCommand("watch", "print every change of keys with a prefix, until Ctrl-C", [
    "quorate watch model",
    'quorate watch ""                # all keys',
    "quorate watch model --from 1    # with earlier changes",
  ])
    .argument("<prefix>", 'how the keys begin; "" for all keys')
    .option("--from <index>", "start at this log index instead of now", wholeNumber(1));
  return useGroup(context, command, async ({ log }, prefix: string, { from }: { readonly from?: number }) => {
    const { map } = log.state;
    const signal = context.interrupts;
    // If the group has no map, a watch would wait for ever, but a read fails. Without `from`, the watch begins where this read
    // ends, so the read must be linearizable.
    const at = from === undefined ? "linearizable" : "local";
    await unlessEnded(map.range({ prefix, limit: 1, at, timeoutMs: limits.callTimeoutMsMax, signal }));
    for await (const change of map.watch(prefix, { from, signal })) {
      const value = change.value === undefined ? "(deleted)" : shownText(change.value);
      context.result(change, [`${change.index}  ${shownText(change.key)}  ${value}`]);
      await context.drained();
    }
  });
}
