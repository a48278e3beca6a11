import { type Command, Option } from "commander";

import { limits } from "../../core/limits.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import type { DeadLetter } from "../../faces/queues/queue-face.ts";
import type { Json, QueueState, TaskPlace } from "../../state/index.ts";
import { openLog, type OpenLog, useGroup } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { type CommandFailure, exitCodes, refusal } from "../failure.ts";
import { unlessInterrupted } from "../interrupts.ts";
import {
  type ConnectionOptions,
  newCommand,
  timeMs,
  timeOption,
  wholeNumber,
  withCommands,
  withConnection,
} from "../options.ts";
import { importCommand } from "./queue-import.ts";
import { acknowledge, noTask, queueWorkCommand } from "./queue-work.ts";
import { type FileOptions, sendFile } from "../input/send-file.ts";
import { count, duration } from "../../platform/numbers.ts";
import { tableLines } from "../terminal/table.ts";
import { withValue } from "../input/value-input.ts";
import { shownText, textFromValue } from "../input/values.ts";
import { inBatches } from "../../platform/turns.ts";

interface EnqueueOptions extends ConnectionOptions, FileOptions {
  readonly key?: string;
  readonly delay?: number;
  readonly attempts?: number;
  readonly after?: readonly number[];
}

/** A queue, with the first of its blocked tasks. */
type ShownQueue = QueueState & { readonly blockedTasks?: readonly TaskPlace[] };

const blockedShownMax = 5;
/** Questions about all queues at once would block the agent, and time out. */
const askedAtOnce = 500;

export function queueCommand(context: CommandContext): Command {
  const command = newCommand("queue", "task queues: add tasks, and run a command for each", [
    'quorate queue enqueue mail \'{"to": "ann"}\'',
    "quorate queue work mail -- ./send.sh    # once for each task",
    "quorate queue                           # all queues",
  ]);
  return withCommands(command, [
    listCommand(context),
    enqueueCommand(context),
    takeCommand(context),
    queueWorkCommand(context),
    importCommand(context),
    deadCommand(context),
    retryCommand(context),
    removeCommand(context),
  ]);
}

function listCommand(context: CommandContext): Command {
  const command = newCommand(
    "list",
    "list all queues, their task counts, and what blocks tasks (the default)",
    ["quorate queue list --json"],
  );
  return useGroup(context, command, async ({ log, call }) => {
    const all = await log.state.queues.list(call);
    const shown = async (queue: QueueState): Promise<ShownQueue> => {
      if (queue.blocked === 0) return queue;
      // Agents of the first release don't support this query.
      const blockedTasks = await log.state.queues.blocked(queue.name, call).catch(() => []);
      return { ...queue, blockedTasks };
    };
    const queues = await inBatches(all, askedAtOnce, async (some) => Promise.all(some.map(shown)));
    context.result({ queues }, [...queueLines(queues, context), ...blockedLines(queues, context)]);
  });
}

function blockedLines(queues: readonly ShownQueue[], context: CommandContext): readonly string[] {
  const rows = queues.flatMap(({ name, blocked, blockedTasks = [] }) => {
    const shown = blockedTasks.slice(0, blockedShownMax).map(({ id, waitsFor }) => {
      const others = waitsFor.map(
        (other) =>
          `${other.id} in ${shownText(other.queue)} (${other.state === "dead" ? "dead letter" : other.state})`,
      );
      return [`${id} in ${shownText(name)}`, others.join(", ")];
    });
    const more = blocked - shown.length;
    return shown.length === 0 || more <= 0
      ? shown
      : [...shown, [`${count(more)} more in ${shownText(name)}`, "…"]];
  });
  const lines = tableLines(["blocked task", "waits for"], rows, context.printers.out.paint);
  return lines.length === 0 ? [] : ["", ...lines];
}

function queueLines(queues: readonly QueueState[], context: CommandContext): readonly string[] {
  if (queues.length === 0) return ["There are no tasks, and no workers that wait for any."];
  const numbers = ["ready", "delayed", "blocked", "claimed", "dead", "waiting"] as const;
  const rows = queues.map((queue) => [shownText(queue.name), ...numbers.map((name) => count(queue[name]))]);
  return tableLines(["queue", ...numbers], rows, context.printers.out.paint);
}

function enqueueCommand(context: CommandContext): Command {
  const command = newCommand("enqueue", "add a task; done once it is on a majority of disks", [
    'quorate queue enqueue mail \'{"to": "ann"}\'',
    "quorate queue enqueue orders 1017 --key ann    # one customer's orders: one at a time, in order",
    "quorate queue enqueue reminders 1017 --delay 60min",
    "quorate queue enqueue deploys v43 --after 1017 # once task 1017 is done, in whichever queue it is",
    "quorate queue enqueue mail --file letters.csv",
  ]).argument("<queue>", "its name");
  withValue(context, command, "many")
    .option("--key <key>", "tasks with the same key are done one at a time, in order")
    .option("--delay <time>", "time before which no worker gets it", timeMs)
    .option(
      "--attempts <number>",
      "attempts before it becomes a dead letter (default: 5)",
      wholeNumber(1, limits.taskAttemptsMax),
    )
    .addOption(
      new Option("--after <task>", "id of a task that must be done before; may be repeated")
        .argParser((text, previous: readonly number[]) => [...previous, wholeNumber(1)(text)])
        .default([], "none"),
    )
    .option(
      "--request-id <id>",
      "a retry with the same id adds no second task, and says if the task is done already",
    );
  return context.act(withConnection(command), async (queue: string, value: Json, options: EnqueueOptions) => {
    const { key, delay: delayMs, attempts: attemptsMax, after, requestId, file } = options;
    const task = { key, delayMs, attemptsMax, after };
    const connect = async (): Promise<OpenLog> => openLog(options, context);
    const enqueue = async ({ log, call }: OpenLog, one: Json, id = requestId): Promise<number> =>
      log.state.queues.enqueue(queue, one, { ...call, ...task, requestId: id });
    if (file !== undefined) return sendFile(options, context, connect, enqueue);
    await using group = await connect();
    const id = await enqueue(group, value);
    const place = requestId === undefined ? "in" : await placeOf(group, queue, id);
    const name = shownText(queue);
    if (place === "over") {
      const said = `task ${id} is no longer in ${name}: it is done already, or was removed or retried under a new id`;
      context.result({ queue, id, isOver: true }, [said]);
    } else {
      context.result({ queue, id }, [
        `task ${id} is ${place === "dead" ? "a dead letter of" : "in"} ${name}`,
      ]);
    }
    return exitCodes.ok;
  });
}

/** With a repeated request id, the task may be done already. If the lookup fails, assume that it is in the queue. */
async function placeOf({ log, call }: OpenLog, queue: string, id: number): Promise<"in" | "dead" | "over"> {
  try {
    const place = await log.state.queues.find(queue, id, call);
    return place === undefined ? "over" : place.state === "dead" ? "dead" : "in";
  } catch {
    return "in";
  }
}

function takeCommand(context: CommandContext): Command {
  const command = newCommand(
    "take",
    "print the next task and acknowledge it, so that it does not come back",
    ["quorate queue take mail", "quorate queue take mail --wait 1min"],
  )
    .argument("<queue>", "its name")
    .addOption(timeOption("--wait <time>", "how long to wait for a task", "1ms", "not at all"));
  return useGroup(
    context,
    command,
    async ({ log }, queue: string, options: ConnectionOptions & { readonly wait: number }) => {
      const call = { timeoutMs: options.wait, answerTimeoutMs: options.timeout, signal: context.interrupts };
      const task = await log.state.queues.claim(queue, call);
      if (task === undefined) throw noTask(queue, options.wait);
      // Printed before it is acknowledged: a task may be printed twice, but is never lost.
      const { id, value, key, attempt } = task;
      const ifLost =
        "The task could not be printed, so it goes back into its queue, or becomes a dead letter if this was its last attempt.";
      await unlessInterrupted(
        context.interrupts,
        context.deliver({ queue, id, value, key, attempt }, [textFromValue(value)], ifLost),
      );
      await acknowledge(task);
    },
  );
}

function deadCommand(context: CommandContext): Command {
  const command = newCommand("dead", "list a queue's dead letters: tasks that were given up, and why", [
    "quorate queue dead mail",
  ]).argument("<queue>", "its name");
  return useGroup(context, command, async ({ log, call }, queue: string) => {
    const deadLetters = await log.state.queues.deadLetters(queue, call);
    context.result({ queue, deadLetters }, letterLines(deadLetters, context));
  });
}

function letterLines(letters: readonly DeadLetter[], context: CommandContext): readonly string[] {
  if (letters.length === 0) return ["There are no dead letters."];
  const nowMs = Date.now();
  const rows = letters.map(({ id, value, attempts, reason, sinceMs }) => [
    String(id),
    duration(Math.max(0, nowMs - sinceMs)),
    count(attempts),
    shownText(reason),
    shownText(value),
  ]);
  return tableLines(["task", "for", "attempts", "why", "value"], rows, context.printers.out.paint);
}

function retryCommand(context: CommandContext): Command {
  const command = newCommand("retry", "enqueue a dead letter again", ["quorate queue retry mail 1017"]);
  return useGroup(context, withLetter(command), async ({ log, call }, queue: string, was: number) => {
    const id = await log.state.queues.retry(queue, was, call);
    if (id === undefined) throw noLetter(queue, was);
    context.result({ queue, id, was }, [`it is now task ${id}, at the end of the queue`]);
  });
}

function removeCommand(context: CommandContext): Command {
  const command = newCommand("remove", "delete a dead letter", ["quorate queue remove mail 1017"]);
  return useGroup(context, withLetter(command), async ({ log, call }, queue: string, id: number) => {
    if (!(await log.state.queues.remove(queue, id, call))) throw noLetter(queue, id);
    context.result({ queue, id, removed: true }, [`task ${id} is deleted`]);
  });
}

function withLetter(command: Command): Command {
  return command
    .argument("<queue>", "its name")
    .argument("<task>", "as `quorate queue dead` shows it", wholeNumber(1));
}

function noLetter(queue: string, id: number): CommandFailure {
  const message = `Task ${id} of ${shownText(queue)} is not a dead letter.`;
  return refusal("NO_SUCH_TASK", message, `See: quorate queue dead ${shellQuoted(queue)}`);
}
