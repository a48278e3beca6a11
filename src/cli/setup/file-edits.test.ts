/** Goal: setup changes only what is its own. Method: its edits, applied to texts. */
import { expect, test } from "vitest";

import { tomlEdit } from "./file-edits.ts";
import { editsFor, type HostName } from "./hosts.ts";

const editsOf = (host: HostName, folder = "/new") =>
  editsFor(
    host,
    { server: ["node", `${folder}/q.js`, "mcp"], worktrees: "tell" },
    { CODEX_HOME: folder, CLAUDE_CONFIG_DIR: folder },
  );

const edit = tomlEdit("config.toml", "servers.ours", { command: "new" });

test("a table in TOML is never declared twice", () => {
  expect(edit.add('  [servers."ours"]\n  command = "old"\n')).toBe('[servers.ours]\ncommand = "new"\n');
  expect(edit.add('[aliases]\nours = "x"')).toBe('[aliases]\nours = "x"\n[servers.ours]\ncommand = "new"\n');
  for (const inline of ["servers = {}", 'servers.ours.command = "x"', '[servers]\na = {}\n"ours" = {}'])
    expect(() => edit.add(inline)).toThrow("can't be changed");
});

test.for(["/old", "/it's old", "/$old"])(
  "our hooks in %s are replaced, and the user's own stay",
  (folder) => {
    const hooks = ["sh ~/my-quorate-hook.sh", "sh ~/bin/quorate-hook.sh"].map((command) => ({ command }));
    const theirs = JSON.stringify({ hooks: { Stop: [{ hooks }] } });
    const [old, current] = [editsOf("claude-code", folder)[1]!, editsOf("claude-code")[1]!];
    expect(current.add(old.add(theirs))).not.toContain("old");
    expect(JSON.parse(current.remove(old.add(theirs))!)).toEqual(JSON.parse(theirs));
  },
);
