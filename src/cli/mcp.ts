/** `quorate mcp`: tools for coding agents that work on one project. */
import { execFile } from "node:child_process";
import { statSync } from "node:fs";
import { homedir } from "node:os";
import { dirname } from "node:path";
import { promisify } from "node:util";
import type { Command } from "commander";

import { findDataFolder } from "../client/find-socket.ts";
import { realPath } from "../files/access.ts";
import { Worktree } from "../coding/worktree.ts";
import { thrownMessage } from "../core/arguments.ts";
import { notDone } from "../core/errors.ts";
import { agentId } from "../core/ids.ts";
import { type OpenLog, openLog } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { CommandFailure, type Failure, failureFrom, refusal } from "./failure.ts";
import { type ConnectionOptions, newCommand, timeOption, withConnection } from "./options.ts";
import { mainFile } from "./package-root.ts";
import { upFolder } from "./places.ts";

interface McpOptions extends ConnectionOptions {
  readonly as: string;
  readonly project?: string;
  readonly votes?: true;
  readonly idle: number;
  readonly wait: number;
}

export function mcpCommand(context: CommandContext): Command {
  const command = newCommand(
    "mcp",
    "serve tools to a coding agent by MCP, over stdio; starts an agent if none runs",
    ["claude mcp add quorate -- quorate mcp --as claude"],
  )
    .option(
      "--as <kind>",
      "sessions are named by it and a number: claude-1",
      (text): string => agentId(text),
      "agent",
    )
    .option("--project <folder>", "work there, if the host starts the server elsewhere")
    .option("--votes", "also the tools for votes")
    .addOption(
      timeOption(
        "--idle <time>",
        "give up all that a session holds after so long without a tool call or hook",
        "30m",
      ),
    )
    .addOption(
      timeOption("--wait <time>", "how long one tool call may wait; it answers at most 5s later", "20s"),
    );
  return context.act(withConnection(command), async (options: McpOptions) => {
    const { serveMcp } = await import("../mcp/server.ts");
    const { project = "" } = options;
    if (project !== "") {
      // The errors of `chdir` name the old folder.
      statSync(`${project}/`);
      process.chdir(project);
    }
    const tree = new Worktree(process.cwd());
    await serveMcp({
      open: async (name) => openOrStart({ ...options, as: name }, tree, context),
      kind: options.as,
      tree,
      hasVotes: options.votes === true,
      waitMs: options.wait,
      idleMs: options.idle,
      signal: context.interrupts,
    });
  });
}

async function openOrStart(options: McpOptions, tree: Worktree, context: CommandContext): Promise<OpenLog> {
  // A new folder goes into the project's root, so that sessions in its subfolders and submodules find each other.
  const folder = (): string => upFolder(options.data, tree.root);
  const open = async () =>
    openLog(options.agent.length > 0 ? options : { ...options, data: folder() }, context);
  try {
    return await open();
  } catch (error) {
    const { code, message, hint } = failureFrom(error);
    if (options.agent.length > 0 || (code !== "CANNOT_CONNECT" && code !== "DATA_MISSING"))
      throw notDone("CANNOT_CONNECT", message, `Tell the user: ${hint}`);
  }
  if ((options.data ?? findDataFolder()) === undefined) requireProject(tree.main);
  await startAgents(folder(), context.interrupts);
  return open();
}

/** Editors start a user's servers in the home folder or in `/`. A session there would not see the claims in its project. */
export function requireProject(root: string): void {
  if (!isHome(root) && root !== dirname(root)) return;
  throw refusal(
    "DATA_MISSING",
    `Quorate does not start by itself in ${root}: all projects below would share its tasks and areas.`,
    "Work in a project. If you do, add --project and its folder to the arguments of quorate mcp, or run there: quorate up --detach",
  );
}

function isHome(folder: string): boolean {
  try {
    // An empty path would mean the current folder.
    return folder === realPath(homedir() || "/");
  } catch {
    // In a container, the user id may have no home.
    return false;
  }
}

/**
 * Runs `quorate up --detach` in a process of its own, so that the agents are not our children. Other sessions need them, and
 * hosts like opencode and Copilot CLI kill all descendants of a server when they quit.
 */
async function startAgents(folder: string, signal: AbortSignal): Promise<void> {
  const words = [...process.execArgv, mainFile, "up", "--detach", "--json", `--data=${folder}`];
  try {
    await promisify(execFile)(process.execPath, words, { signal, windowsHide: true });
  } catch (error) {
    const [json] = /^{"error":.*}$/m.exec((error as { stderr?: string }).stderr ?? "") ?? [];
    throw json === undefined
      ? refusal("INTERNAL", `Quorate did not start: ${thrownMessage(error)}`, "Run: quorate up --detach")
      : new CommandFailure((JSON.parse(json) as { error: Failure }).error);
  }
}
