import { expect, test } from "vitest";

test("a regular expression in toMatchObject can fail", () => {
  expect({ inner: { stderr: "DENIED: no" } }).toMatchObject({ inner: { stderr: /DENIED/ } });
  for (const stderr of ["BUSY", "", undefined, {}])
    expect({ stderr }).not.toMatchObject({ stderr: /DENIED/ });
});
