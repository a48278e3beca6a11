import { join } from "node:path";
import { expect, test } from "vitest";
import { editedFiles } from "./hook-event.ts";

test.each([
  ["apply_patch", ["a.ts"]],
  ["applypatch", ["a.ts"]],
  ["cd sub && apply_patch", [join("sub", "a.ts")]],
  ["cd 'my sub' && apply_patch", [join("my sub", "a.ts")]],
  ["cd sub && cat", []],
])("the files of a patch that is sent to %s", (start, files) => {
  const tool_input = { command: `${start} <<EOF\n*** Update File: a.ts\nEOF` };
  const event = { hook_event_name: "PreToolUse", session_id: "s", cwd: ".", tool_name: "Bash", tool_input };
  expect(editedFiles(event)).toEqual(files);
});
