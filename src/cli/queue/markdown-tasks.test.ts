import { expect, test } from "vitest";

import { readTaskList } from "./markdown-tasks.ts";

test.each([
  [
    "# To do\n\n- [ ] a\n- [x] done\n  - [ ] part of it\n* [ ] b\n- a remark\n",
    ["a", "done: part of it", "b"],
  ],
  ["1. a\r\n2) **b**\r\n   more\r\n\r\nText\r\n* * *\r\n", ["a", "**b**\n   more"]],
  ["- Auth\n\t- [ ] a\n\t- [ ] b\n", ["Auth: a", "Auth: b"]],
  ["```\n- [ ] code\n```\n- [ ] a\n  - [ ] step\n", ["a\n  - [ ] step"]],
  ["## API\n- [ ] test\n## UI\n- [ ] test\n- [ ] fix the\nwrap", ["API: test", "UI: test", "fix the\nwrap"]],
  ["---\ntags:\n- x\n---\n<!--\n- y\n-->\n```a``` b\n\n- ~~z~~\n- a", ["a"]],
  ["- ~~a~~ \n- ~~REST~~ use gRPC, not ~~SOAP~~", ["~~REST~~ use gRPC, not ~~SOAP~~"]],
  ["- [-] cancelled\n- [ ] a", ["a"]],
  ["# API\n- [x] test\n# UI\n- [ ] test", ["UI: test"]],
  ["# API\n### To do\n- test\n# UI\n### To do\n- test", ["API: To do: test", "UI: To do: test"]],
  ["- a\n\n```\n~~~~~ error here\n```\n\n- b", ["a", "b"]],
  ["````md\n```\n- example\n```\n````\n- a", ["a"]],
  ["- escape `<!--`\n- b\n- and `-->`", ["escape `<!--`", "b", "and `-->`"]],
  ["- Auth\n  - [x] login\n    - [x] form\n  - [ ] logout", ["Auth: logout"]],
  ["- a\n  ~~~html\n  <!-- b -->\n  ~~~", ["a\n  ~~~html\n  <!-- b -->\n  ~~~"]],
  ["- a\n```\n<!--\n```\n- b\n<!--\n```\n- c\n```\n-->\n- d", ["a", "b", "d"]],
  ["```\nx\n``` <!-- y -->\n- a\n```\nz\n```", ["a"]],
  ["- a\n  ```\n  <!-- b -->", ["a\n  ```\n  <!-- b -->"]],
  ["- [ ] \n- [x]\n- a", ["a"]],
  ["No list.", []],
])("the tasks in %j", (markdown, tasks) => {
  expect(readTaskList(markdown)).toEqual({ tasks, hidden: undefined });
});

test("a block of code that is never closed names the first item that it hides", () => {
  expect(readTaskList("- a\n\n```\ncode\n\n- b\n- c")).toEqual({ tasks: ["a"], hidden: "b" });
});
