/** `quorate queue import`: tasks from a list in Markdown, or from GitHub issues. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Command } from "commander";

import { shown } from "../../core/arguments.ts";
import { QuorateError } from "../../core/errors.ts";
import { openLog } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { refusal, usageFailure } from "../failure.ts";
import { type ConnectionOptions, newCommand, withConnection } from "../options.ts";
import { counted } from "../../platform/numbers.ts";
import { taskRequestId } from "../../coding/task-id.ts";
import { readTaskList } from "./markdown-tasks.ts";
import { unlessInterrupted } from "../interrupts.ts";
import { wholeFile } from "../input/input-stream.ts";
import { textsOf } from "../input/text-lines.ts";
import { shownText } from "../input/values.ts";

interface ImportOptions extends ConnectionOptions {
  readonly github?: string | true;
}

const issuesMax = 1000;

export function importCommand(context: CommandContext): Command {
  const command = newCommand(
    "import",
    "add a task for each open item of a list in Markdown, or each open GitHub issue",
    ["quorate queue import tasks plan.md", "quorate queue import tasks --github label:ready"],
  )
    .argument("<queue>", "its name")
    .argument("[file]", "a file in Markdown")
    .option("--github [search]", `the issues that gh finds in this repository, ${issuesMax} at most`);
  return context.act(
    withConnection(command),
    async (queue: string, file: string | undefined, options: ImportOptions) => {
      const { github } = options;
      if ((file === undefined) === (github === undefined))
        throw usageFailure("Give a file or --github.", "See quorate queue import --help.");
      const tasks = await (file === undefined ? issues(github!, context) : tasksIn(file, context));
      await using group = await openLog(options, context);
      const ids: number[] = [];
      const partly = (cause: unknown): never => {
        if (ids.length === 0 || !(cause instanceof QuorateError)) throw cause;
        const first = cause.code === "TOO_LARGE" ? "Shorten the next one. " : "";
        const hint = `It stopped after ${counted(ids.length, "task")}. ${first}Importing again adds only the rest.`;
        throw new QuorateError(cause.code, cause.message, { outcome: "unknown", hint, cause });
      };
      for (const task of new Set(tasks)) {
        const requestId = taskRequestId(queue, task);
        // oxlint-disable-next-line no-await-in-loop -- in their order
        ids.push(
          await group.log.state.queues.enqueue(queue, task, { ...group.call, requestId }).catch(partly),
        );
      }
      const none =
        file === undefined
          ? "There is no such open issue."
          : `${file} has no open item, like "- [ ] rename login".`;
      context.result({ ids }, [
        ids.length === 0
          ? none
          : `Imported ${counted(ids.length, "task")} into ${shownText(queue)}. One that was imported recently is not added again, even if it is done.`,
      ]);
    },
  );
}

async function tasksIn(file: string, context: CommandContext): Promise<readonly string[]> {
  const bytes = await unlessInterrupted(context.interrupts, wholeFile(file));
  const { tasks, hidden } = readTaskList([...textsOf([bytes], file)].join(""));
  if (hidden !== undefined)
    context.note(
      `A block of code in ${file} is never closed, so ${shown(hidden)} and what follows are no tasks.`,
    );
  return tasks;
}

async function issues(search: string | true, context: CommandContext): Promise<readonly string[]> {
  const args = [
    "issue",
    "list",
    "--json",
    "number,title,url",
    "--limit",
    String(issuesMax),
    ...(search === true ? [] : [`--search=${search}`]),
  ];
  // With either variable, gh colours its JSON, even in a pipe.
  const env = { ...process.env, CLICOLOR_FORCE: undefined, GH_FORCE_TTY: undefined };
  const listing = promisify(execFile)("gh", args, { signal: context.interrupts, env })
    .then(({ stdout }) => JSON.parse(stdout) as readonly { number: number; title: string; url: string }[])
    .catch((error: NodeJS.ErrnoException & { stderr?: string }) => {
      if (error.code === "ENOENT")
        throw refusal(
          "NO_SUCH_PROGRAM",
          "--github needs the program gh.",
          "Install it, and run: gh auth login",
        );
      throw refusal(
        "BAD_VALUE",
        "gh could not list the issues.",
        error.stderr?.trim() || error.message.trim(),
      );
    });
  const found = await unlessInterrupted(context.interrupts, listing);
  if (found.length === issuesMax)
    context.note(`Only ${counted(issuesMax, "issue")} are read. If there are more, narrow the search.`);
  return found
    .toSorted((one, other) => one.number - other.number)
    .map(({ title, url }) => `${title} (${url})`);
}
