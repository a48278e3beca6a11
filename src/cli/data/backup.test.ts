/** Goal: the result of a backup names the states that were not checked. Method: the text for a given report. */
import { expect, test } from "vitest";
import { sample } from "../../files/backup/test-backups.ts";
import { described } from "./backup.ts";

test("standard states are not said to need the user's program", () => {
  const machines = ["", "counter", "gates", "leases", "map"];
  const text = described({ snapshot: sample(1).snapshot, byteLength: 1, machines, proven: "bytes" });
  expect(text).toContain("the program that defines counter can check");
});
