/** Goal: what test runners do to a process breaks nothing. Method: their realms and fake timers, made here. */
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { thrownMessage } from "../core/arguments.ts";

test("an error from another realm keeps its message, since Node's own errors are such under Jest", () => {
  expect(thrownMessage(runInNewContext('new Error("It failed.")'))).toBe("It failed");
});
