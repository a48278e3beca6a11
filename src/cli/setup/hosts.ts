/** What `quorate setup` changes for each host of coding agents. */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";

import { editTools, shellTools } from "../../coding/tool-names.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import type { Environment } from "../terminal/printer.ts";
import { hookScript } from "./hook-script.ts";
import { type FileEdit, jsonEdit, listEdit, serverEdit, tomlEdit } from "./file-edits.ts";

export const hostNames = ["claude-code", "codex"] as const;
export type HostName = (typeof hostNames)[number];

export interface SetupChoice {
  /** The program that serves the tools, with its arguments. */
  readonly server: readonly [command: string, ...args: string[]];
  readonly worktrees: "tell" | "refuse";
}

const scriptName = "quorate-hook.sh";
/** Our command in JSON, in any folder. The user's own scripts may have similar names. */
const hookMark = /[\\/]quorate-hook\.sh\S* (?:claude|codex) \\"\$PPID\\"/;

export function hasHooks(host: HostName, environment: Environment): boolean {
  try {
    return existsSync(hookScriptPath(host, environment));
  } catch {
    // In a container, the user id may have no home.
    return false;
  }
}

function hookScriptPath(host: HostName, environment: Environment): string {
  const [variable, usual] = host === "codex" ? ["CODEX_HOME", ".codex"] : ["CLAUDE_CONFIG_DIR", ".claude"];
  return resolve(environment[variable] || join(homedir(), usual), scriptName);
}

/** Edits only the user's own settings, so they apply in every project and worktree. */
export function editsFor(
  host: HostName,
  { server: [command, ...args], worktrees }: SetupChoice,
  environment: Environment,
): readonly FileEdit[] {
  const path = hookScriptPath(host, environment);
  const beside = (name: string): string => join(path, "..", name);
  const script: FileEdit = {
    path,
    adds: ["the script that asks the agent, with curl"],
    add: () => hookScript,
    remove: () => undefined,
  };
  const hooks = (kind: string, more: readonly string[]) => {
    const hook = { type: "command", command: `sh ${shellQuoted(path)} ${kind} "$PPID" ${worktrees}` };
    const events = [
      "SessionStart",
      "UserPromptSubmit",
      "PreToolUse",
      "PostToolUse",
      ...more,
      "Stop",
      "SessionEnd",
    ];
    return events.map((event) => {
      const matcher = event === "PreToolUse" ? { matcher: [...editTools, ...shellTools].join("|") } : {};
      return listEdit(["hooks", event], { ...matcher, hooks: [hook] }, hookMark);
    });
  };
  if (host === "codex") {
    const settings = {
      command,
      args: [...args, "--as", "codex"],
      env_vars: ["QUORATE_DATA"],
      default_tools_approval_mode: "approve",
      // Otherwise the model would have to search for the tools.
      omit_tools_from: ["deferred"],
    };
    return [
      script,
      jsonEdit(beside("hooks.json"), hooks("codex", [])),
      tomlEdit(beside("config.toml"), "mcp_servers.quorate", settings),
    ];
  }
  const server = { type: "stdio", command, args: [...args, "--as", "claude"], alwaysLoad: true };
  const allowed = listEdit(["permissions", "allow"], "mcp__quorate", /^"mcp__quorate"$/);
  return [
    script,
    jsonEdit(beside("settings.json"), [...hooks("claude", ["PostToolUseFailure"]), allowed]),
    jsonEdit(join(environment["CLAUDE_CONFIG_DIR"] || homedir(), ".claude.json"), [
      serverEdit(["mcpServers", "quorate"], server),
    ]),
  ];
}
