/** Goal: the members' keys are looked for only in files that exist. Method: data folders in a temporary folder. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";

import { temporaryFolder } from "../../../test/support/runtime.ts";
import { membersFileNear, membersFor } from "./members-file.ts";

test("a data folder without a cluster.json, like one of Agent.init, is passed over", () => {
  const folder = temporaryFolder();
  for (const file of ["a/identity.json", "b/cluster.json"]) {
    mkdirSync(join(folder, file, ".."));
    writeFileSync(join(folder, file), "");
  }
  expect(membersFileNear(join(folder, "a"))).toBeUndefined();
  expect(membersFileNear(folder)).toBe(join(folder, "b", "cluster.json"));

  // Scripts rely on this code.
  vi.stubEnv("QUORATE_DATA", join(folder, "a"));
  onTestFinished(() => void vi.unstubAllEnvs());
  const failure = expect.objectContaining({ code: "ENOENT", exitCode: 1 }) as unknown;
  expect(() => membersFor(undefined)).toThrow(expect.objectContaining({ failure }));
});
