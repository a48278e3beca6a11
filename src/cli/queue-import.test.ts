import { expect, test } from "vitest";

import { listItems } from "./queue-import.ts";

test.each([
  ["# To do\n\n- [ ] a\n- [x] done\n  - [ ] part of it\n* [ ] b\n- a remark\n", ["a", "b"]],
  ["1. a\r\n2) **b**\r\n   more\r\n\r\nText\r\n* * *\r\n", ["a", "**b**\n   more"]],
  ["- Auth\n\t- [ ] a\n\t- [ ] b\n", ["a", "b"]],
  ["```\n- [ ] code\n```\n- [ ] a\n  - [ ] step\n", ["a\n  - [ ] step"]],
  ["No list.", []],
])("the tasks in %j", (markdown, tasks) => {
  expect(listItems(markdown)).toEqual(tasks);
});
