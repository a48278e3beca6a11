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

test("the user's settings in our table stay, even if it has no command yet", () => {
  expect(edit.add("[servers.ours]\nenabled = false\n")).toBe(
    '[servers.ours]\ncommand = "new"\nenabled = false\n',
  );
  const withArgs = tomlEdit("config.toml", "ours", { args: [] });
  expect(() => withArgs.add('[ours]\nargs = ["\\U0001F600"]\n')).toThrow("can't read an escape");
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

test("numbers in JSON stay as they are written", () => {
  const items = ["9007199254740993", "0.12345678901234567890", "1e999", "1.0", "-0", "7", '"\\"1.0"'];
  const theirs = `{\n  "ids": [\n    ${items.join(",\n    ")}\n  ]\n}\n`;
  const settings = editsOf("claude-code")[1]!;
  expect(settings.remove(settings.add(theirs))).toBe(theirs);
  expect(() => settings.add('{ "id": 01 }')).toThrow("can't be changed");
});

test("the error names the inline table", () => {
  expect(() => edit.add('servers = { other = { command = "x" } }')).toThrow("it sets servers inline");
});

test.for(['"""', "'''"])("a header within a %s string is text", (quotes) => {
  const theirs = `# it's mine\nnote = ${quotes}\n[servers.ours]\ncommand = "new"\nNever push.\n${quotes}\nmodel = "x"\n`;
  expect(edit.add(theirs)).toBe(`${theirs}\n[servers.ours]\ncommand = "new"\n`);
  expect(edit.remove(edit.add(theirs))).toBe(theirs);
  expect(edit.remove(`[servers.ours]\nnote = ${quotes}\n[a]\n${quotes}\nlist = [\n[1],\n]\n[b]`)).toBe("[b]");
  expect(() => edit.remove(`[servers.ours]\nnote = ${quotes}\n[a]\n`)).toThrow("no partner");
});

test("a second setup renews the command, and keeps the user's options and settings", () => {
  const codex = editsOf("codex")[2]!;
  const theirs = (text: string) =>
    `${text.replace('"codex"', '"codex","--idle","2h"').replace('"approve"', '"prompt"')}enabled = false\n`;
  expect(codex.add(theirs(editsOf("codex", "/old")[2]!.add("")))).toBe(theirs(codex.add("")));
  expect(
    codex.add(`[mcp_servers.quorate]\ncommand = "npx"\nargs = [\n"quorate", 'mcp', # "x"\n'--votes']`),
  ).toContain('command = "node"\nargs = ["/new/q.js","mcp","--as","codex","--votes"]\n');
  const quorate = { command: "npx", args: ["quorate", "mcp", "--as", "ann", "--votes"], env: { A: "1" } };
  const added = editsOf("claude-code")[2]!.add(JSON.stringify({ mcpServers: { quorate } }));
  expect(JSON.parse(added)).toMatchObject({
    mcpServers: { quorate: { ...quorate, command: "node", args: quorate.args.with(0, "/new/q.js") } },
  });
});

test("a second setup keeps a timeout that the user gave our hooks", () => {
  const settings = editsOf("claude-code")[1]!;
  const theirs = settings.add("").replaceAll('"type": "command"', '"timeout": 5, "type": "command"');
  expect(settings.add(theirs)).toBe(theirs);
});

test("removing leaves a file without our entries as it is, also its empty lists", () => {
  const theirs = '{"permissions":{"allow":[]},"hooks":{"Stop":[]}}';
  expect(editsOf("claude-code")[1]!.remove(theirs)).toBe(theirs);
});
