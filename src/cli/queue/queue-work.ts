import type { Command } from "commander";

import { QuorateError } from "../../core/errors.ts";
import type { Json } from "../../core/json.ts";
import type { HeldTask, Task } from "../../faces/queues/held-task.ts";
import { runChild } from "../child.ts";
import { makeOutputBlocking, relayTo } from "../child-streams.ts";
import { useGroup } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { type CommandFailure, failureFrom, lostFailure, refusal, exitCodes } from "../failure.ts";
import { explainSlowEnd, graceMsOf, Hold, ttlOption } from "../hold.ts";
import { type NamedOptions, newCommand, timeOption, withName } from "../options.ts";
import { shownText, textFromValue } from "../input/values.ts";

interface WorkOptions extends NamedOptions {
  readonly once?: boolean;
  readonly wait: number;
  readonly ttl: number;
}

/** Operating systems limit the size of a variable; the command can also read the task from its input. */
const variableBytesMax = 64 * 1024;

/** The exit code of a command that SIGPIPE has ended. */
const brokenPipeExitCode = 141;

const details = `
The command gets the task on standard input, and in QUORATE_TASK unless it is very large; also QUORATE_TASK_ID, QUORATE_ATTEMPT
and QUORATE_TOKEN. No line end is added, so in a shell use $(cat), not read.
With an exit code other than 0 the task is tried again, here or by another worker: after one second, then
two, and so on; with --once at once. After its last attempt it is a dead letter: quorate queue dead.
Ctrl-C and SIGTERM end the command, too. The task then goes back into the queue, which is not a failed attempt.
If this process dies, another worker repeats the task. So let whatever the command changes refuse a lower token than it has
seen, or make sure that doing it twice does no harm. To do several tasks at a time, start several workers.`;

export function queueWorkCommand(context: CommandContext): Command {
  const command = newCommand("work", "run a command for each task, one after the other, until Ctrl-C", [
    "quorate queue work mail -- ./send.sh",
    "quorate queue work mail --once -- sh -c 'jq .to'",
    "quorate queue work orders -- sh -c 'curl -H \"Fencing-Token: $QUORATE_TOKEN\" -d @- …'",
  ])
    .usage("[options] <queue> -- <command...>")
    .argument("<queue>", "its name")
    .argument("<command...>", "what to run; exit code 0 acknowledges the task")
    .option("--once", "do one task; ends with the command's exit code, or with 1 if there is no task")
    .addOption(timeOption("--wait <time>", "with --once: how long to wait for a task", "1ms", "not at all"))
    .addOption(ttlOption("others get the task if this process is silent for this long", "30s"))
    .addHelpText("after", details);
  return useGroup(
    context,
    withName(command).hook("preAction", makeOutputBlocking),
    async ({ log }, queue: string, program: readonly string[], options: WorkOptions) => {
      const { queues } = log.state;
      const { ttl: ttlMs, wait: timeoutMs, timeout: answerTimeoutMs } = options;
      const endedWith = (exitCode: number): string => `${program[0] ?? ""} ended with exit code ${exitCode}`;
      using _ = explainSlowEnd("record how the task ended", context);
      // If our output has no reader any more, we stop. But first we acknowledge the task that is done.
      const unread = new AbortController();
      process.stdout.on("error", () => unread.abort());
      const run = async (task: Task): Promise<number> => {
        const exitCode = await runFor(task, program, ttlMs, context);
        const { id, attempt } = task;
        const { err, out } = context.printers;
        if (context.json) await printLine(JSON.stringify({ queue, id, attempt, exitCode }));
        else if (exitCode !== exitCodes.ok && context.interrupts.aborted)
          err.line(`task ${id} was interrupted: it goes back, or expires if the group does not answer`);
        else if (exitCode !== exitCodes.ok)
          err.line(`${err.paint("red", "✖")} task ${id}, attempt ${attempt}: ${endedWith(exitCode)}`);
        // Its broken pipe may be our own output, and then all further tasks would fail, too. Write a line to find out: that
        // aborts `unread`.
        if (exitCode === brokenPipeExitCode && !context.json) out.line("");
        if (task.signal.aborted && (exitCode === exitCodes.ok || !context.interrupts.aborted))
          err.line(`task ${id} expired while its command ran: another worker may do it again`);
        // After an interrupt, `work` or closing the connection hands the task back, which uses up no attempt. A task that expired while the
        // machine slept is an exception: closing skips it, and `acknowledge` would give it back as a failed attempt.
        if (task.signal.aborted && context.interrupts.aborted) await (task as HeldTask<Json>).handBack();
        return exitCode;
      };
      if (options.once !== true) {
        const failed = new AbortController();
        let finished: Task | undefined;
        const runOrThrow = async (task: Task): Promise<void> => {
          const exitCode = await run(task).catch((error: unknown) => {
            // The program can't be started, so other tasks would fail as well.
            failed.abort(error);
            throw error;
          });
          if (exitCode !== exitCodes.ok) throw new Error(endedWith(exitCode));
          if (!task.signal.aborted) finished = task;
        };
        const signal = AbortSignal.any([context.interrupts, failed.signal, unread.signal]);
        const onError = (error: unknown, task: Task): void => {
          // `run` has already printed all other failures.
          if (task !== finished) return;
          const what = `task ${task.id} could not be acknowledged (${failureFrom(error).code})`;
          context.printers.err.line(`${what}: a worker may do it again`);
        };
        await queues.work(queue, runOrThrow, { ttlMs, signal, onError });
        failed.signal.throwIfAborted();
        return exitCodes.ok;
      }
      const claim = { ttlMs, timeoutMs, answerTimeoutMs, signal: context.interrupts };
      const task = await queues.claim(queue, claim);
      if (task === undefined) throw noTask(queue, timeoutMs);
      const exitCode = await run(task);
      if (exitCode === exitCodes.ok) await acknowledge(task);
      else if (!context.interrupts.aborted) await task.giveBack({ reason: endedWith(exitCode) });
      return exitCode;
    },
  );
}

/** Writes without blocking: the command may have filled our output, and we must keep renewing the task while we wait. */
function printLine(text: string): Promise<void> {
  return new Promise((resolve) => void relayTo(process.stdout).end(`${text}\n`, resolve));
}

async function runFor(
  task: Task,
  command: readonly string[],
  ttlMs: number,
  context: CommandContext,
): Promise<number> {
  const { id, value, attempt, token } = task;
  const held = new Hold(
    `task ${id}`,
    task as HeldTask<Json>,
    async (own, signal) => own.regain(signal),
    context,
  );
  const text = textFromValue(value);
  const isVariable = Buffer.byteLength(text) <= variableBytesMax && !text.includes("\0");
  const exitCode = await runChild({
    command,
    environment: {
      // A worker that runs within another task must not pass that one on.
      QUORATE_TASK: isVariable ? text : undefined,
      QUORATE_TASK_ID: String(id),
      QUORATE_ATTEMPT: String(attempt),
      QUORATE_TOKEN: String(token),
    },
    input: text,
    until: { signal: held.signal, graceMs: graceMsOf(ttlMs) },
    suspender: held.suspender,
    remark: (line) => context.remark(line),
  });
  await held.settle(exitCode);
  return exitCode;
}

/** For a task that was run or printed. So a failure must not say that nothing happened. */
export async function acknowledge(task: Task): Promise<void> {
  const isDone = await task.acknowledge().catch((error: unknown) => {
    if (!(error instanceof QuorateError)) throw error;
    const hint = `Task ${task.id} was handed out, but not acknowledged: a worker may get it again.`;
    throw new QuorateError(error.code, error.message, { outcome: "unknown", hint, cause: error });
  });
  if (!isDone) throw lostFailure(task.signal, "It does not count as done. See: quorate queue");
}

export function noTask(queue: string, waitMs: number): CommandFailure {
  const hint = waitMs > 1 ? "Give a longer --wait, or see: quorate queue" : "Use --wait to wait for one.";
  return refusal("NO_TASK", `There is no task in ${shownText(queue)}.`, hint);
}
