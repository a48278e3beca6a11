import { expect, test } from "vitest";

import { tomlEdit } from "./file-edits.ts";

const edit = tomlEdit("config.toml", "servers.ours", { command: "new" });

test("a table in TOML is never declared twice", () => {
  expect(edit.add('  [servers."ours"]\n  command = "old"\n')).toBe('[servers.ours]\ncommand = "new"\n');
  expect(edit.add('[aliases]\nours = "x"')).toBe('[aliases]\nours = "x"\n[servers.ours]\ncommand = "new"\n');
  for (const inline of ["servers = {}", 'servers.ours.command = "x"', '[servers]\na = {}\n"ours" = {}'])
    expect(() => edit.add(inline)).toThrow("can't be changed");
});
