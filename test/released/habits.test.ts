/** Goal: ordinary uses that a release allowed still work. Method: the same calls on each release and on today's build. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type * as Quorate from "../../src/index.ts";
import { root } from "../cli/harness.ts";
import { temporaryFolder } from "../support/runtime.ts";
import { releasedPackage, releases } from "./released-program.ts";

const builds = [...releases.map((release) => [release, releasedPackage(release)]), ["today", root]];

test.each(builds)("%s: a copy of a `dataDir` opens beside its original", async (_, folder) => {
  const { createConsensus, map, MemoryNetwork } = (await import(
    join(folder, "dist/index.js")
  )) as typeof Quorate;
  const open = (dataDir: string) =>
    createConsensus("raft", "a", [], { dataDir, network: new MemoryNetwork(), state: { map: map() } });
  const [original, copy] = [temporaryFolder(), temporaryFolder()];
  {
    await using first = open(original);
    await first.state.map.put("key", "kept");
  }
  cpSync(original, copy, { recursive: true });
  await using running = open(original);
  await running.ready();
  await using copied = open(copy);
  expect(await copied.state.map.get("key")).toMatchObject({ value: "kept" });
});
