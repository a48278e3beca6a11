/** `quorate setup`: gives coding agents the tools and hooks. */
import { isUtf8 } from "node:buffer";
import {
  accessSync,
  chmodSync,
  constants,
  existsSync,
  lchownSync,
  lstatSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, resolve } from "node:path";
import { Argument, type Command, Option } from "commander";

import { isPresent } from "../../files/access.ts";
import { makeFolderDurably, replaceFileDurably } from "../../files/durable-file.ts";
import { counted } from "../../platform/numbers.ts";
import type { CommandContext } from "../context.ts";
import { usageFailure } from "../failure.ts";
import { newCommand } from "../options.ts";
import { mainFile } from "../package-root.ts";
import { confirm } from "../terminal/confirm.ts";
import { type FileEdit, unchangeable } from "./file-edits.ts";
import { editsFor, type HostName, hostNames, type SetupChoice } from "./hosts.ts";

interface SetupOptions extends Pick<SetupChoice, "worktrees"> {
  readonly remove?: true;
  readonly yes?: true;
}

const otherHostNotes = [
  "Add this to your host's MCP settings. It has no hooks: areas hold only if the model asks.",
  'In Cursor and VS Code, add to args: "--project", "${workspaceFolder}"',
];

export function setupCommand(context: CommandContext): Command {
  const command = newCommand(
    "setup",
    "give coding agents the tools of `quorate mcp`, and hooks that block edits to files that another agent holds",
    [
      "quorate setup claude-code",
      "quorate setup codex --remove",
      "quorate setup other          # prints an entry for any host of MCP",
    ],
  )
    .addArgument(new Argument("<host>", "the program that runs them").choices([...hostNames, "other"]))
    .addOption(
      new Option(
        "--worktrees <what>",
        "what to do if a session edits a file that another one holds in another worktree",
      )
        .choices(["tell", "refuse"])
        .default("tell"),
    )
    .option("--remove", "take it all back")
    .option("-y, --yes", "don't ask");
  return context.act(command, async (host: HostName | "other", { remove, yes, worktrees }: SetupOptions) => {
    // Hosts that are started from a desktop have another PATH.
    const server = [process.execPath, mainFile, "mcp"] as const;
    if (host === "other") {
      if (remove)
        throw usageFailure(
          "Setup changes no file of other hosts.",
          "Remove the entry quorate from your host's MCP settings.",
        );
      const entry = { mcpServers: { quorate: { command: server[0], args: server.slice(1) } } };
      context.result(entry, [JSON.stringify(entry, undefined, 2)]);
      if (!context.json) for (const line of otherHostNotes) context.printers.err.line(line);
      return;
    }
    const change = (edit: FileEdit): string | undefined =>
      remove ? edit.remove(textOf(edit)) : edit.add(textOf(edit));
    const edits = editsFor(host, { server, worktrees }, context.io.environment).filter(
      (edit) => change(edit) !== textOf(edit),
    );
    const files = edits.map(({ path }) => path);
    if (edits.length === 0)
      return context.result({ files }, [
        `Nothing to do: ${host} is ${remove ? "not set up" : "set up already"}.`,
      ]);
    for (const path of files) checkWritable(path);
    const { err } = context.printers;
    for (const { path, adds } of context.json ? [] : edits) {
      err.line(path);
      for (const line of adds) err.line(err.paint("dim", `  ${remove ? "-" : "+"} ${line}`));
    }
    if (!remove && !context.json) err.line("Options and settings that you added to the server's entry stay.");
    if (!yes)
      await confirm(context, `This would change ${counted(files.length, "file")}.`, "Change these files?");
    // The host may have written them while we asked, so we read them again. The script comes first and goes last,
    // because a hook without it blocks every tool.
    for (const edit of remove ? edits.toReversed() : edits) write(edit.path, change(edit));
    context.result(
      { files },
      remove
        ? [`Removed from ${host}.`]
        : [
            `${context.printers.out.paint("green", "✔")} ${host} is set up. Sessions that you start from now on have the tools.`,
            ...(host === "codex"
              ? ["  Codex runs the hooks only once you have trusted them: type /hooks in it."]
              : []),
            process.platform === "win32"
              ? "  On Windows, the hooks check no edits: areas hold only if the model asks."
              : "  Edits are checked in projects where an agent runs: quorate up --detach",
          ],
    );
  });
}

export function textOf({ path }: Pick<FileEdit, "path">): string | undefined {
  return isPresent(path) && statSync(path).isFile() ? readFileSync(path, "utf8") : undefined;
}

/** `write` renames, which would replace a read-only file or a broken link. And it would damage text in another encoding. */
export function checkWritable(path: string): void {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) {
    let folder = dirname(resolve(path));
    while (!existsSync(folder) && folder !== dirname(folder)) folder = dirname(folder);
    return checkAccess(path, folder);
  }
  if (!existsSync(path)) throw unchangeable(path, "it links to a file that does not exist");
  if (!statSync(path).isFile()) throw unchangeable(path, "it is not a file");
  if ((statSync(path).mode & 0o200) === 0) throw unchangeable(path, "it is read-only");
  for (const place of [path, dirname(realpathSync(path))]) checkAccess(path, place);
  if (!isUtf8(readFileSync(path))) throw unchangeable(path, "it is not UTF-8");
}

function checkAccess(path: string, place: string): void {
  try {
    accessSync(place, constants.W_OK);
  } catch {
    throw unchangeable(path, `this user may not write to ${place === path ? "it" : place}`);
  }
}

/** Keeps the file's permissions, its owner, and a link to it. What root creates goes to the folder's owner. */
export function write(path: string, text: string | undefined): void {
  if (text === undefined) return rmSync(path, { force: true });
  const made = makeFolderDurably(dirname(path));
  const isNew = !existsSync(path);
  const file = isNew ? resolve(path) : realpathSync(path);
  const { uid, gid, mode } = statSync(isNew ? dirname(made ?? path) : file);
  const giveAway = (own: string): void => {
    if (process.getuid?.() === 0 && uid !== 0) lchownSync(own, uid, gid);
  };
  for (let own = dirname(file); own !== dirname(made ?? file); own = dirname(own)) giveAway(own);
  // The file gets its name last: after a failure, the next run would find its text right and change nothing.
  replaceFileDurably(file, text, 0o600, (draft) => {
    // Some file systems give all files the same permissions, and refuse the call.
    if (!isNew && statSync(draft).mode !== mode) chmodSync(draft, mode);
    giveAway(draft);
  });
}
