/** Makes a regular expression match a text in `toMatchObject` and `toEqual`. Without this, `{ stderr: /DENIED/ }` passes for any value. */
import { expect } from "vitest";

expect.addEqualityTesters([
  (actual, expected) =>
    expected instanceof RegExp && !(actual instanceof RegExp)
      ? typeof actual === "string" && actual.search(expected) >= 0
      : undefined,
]);
