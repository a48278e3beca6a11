/**
 * Goal: a program still compiles with a newer Quorate. Method: the programs in each release's documentation, and loops
 * in which one answer decides the next call, with the current types.
 */
import { expect, test } from "vitest";
import { blocksIn, compileAll, installIn } from "../cli/pages.ts";
import { temporaryFolder } from "../support/runtime.ts";
import { releases } from "./released-program.ts";

test.each(releases)("what the documentation of %s shows compiles", (release) => {
  const programs = blocksIn(`test/released/${release}/documented.md`).map(({ code }) => code);
  expect(programs.length).toBeGreaterThan(0);
  const folder = temporaryFolder();
  installIn(folder);
  expect(compileAll(folder, programs)).toBe("");
});

// Where a call has a type parameter, the compiler looks at its arguments to infer it, and may go round in a circle.
const loops = `
import { connect } from "quorate";
const agents = await connect();
const log = agents.group();
const { map } = log.state;
let after: string | undefined;
do {
  const page = await map.range({ prefix: "user:", after });
  after = page.more ? page.entries.at(-1)?.key : undefined;
} while (after !== undefined);
for (let version = 0; ; ) {
  const result = await map.cas("seats", version, 100);
  if (result.kind === "swapped") break;
  version = result.version ?? 0;
}
let from: number | undefined;
for await (const change of map.watch("user:", { from })) {
  from = change.index + 1;
  if (change.value === "last") break;
}
for await (const { index, value } of log.entries({ from })) {
  from = index + 1;
  if (value === "last") break;
}
const load = agents.group("load", { mechanism: "gossip" });
let least: { key: string; value: unknown } | undefined;
for await (const { key, value } of load.values({ prefix: least?.key })) least = { key, value };
`;

test("loops in which one answer decides the next call need no types", () => {
  const folder = temporaryFolder();
  installIn(folder);
  expect(compileAll(folder, [loops])).toBe("");
});

const standard = `
import type { Log, StandardState } from "quorate";
const { connect, createConsensus, gates, leases, map, queues } = await import("quorate");
const state = { map: map(), leases: leases(), gates: gates(), queues: queues() };
export const named: StandardState = state;
export const inTests: Log<StandardState> = createConsensus("raft", "a", [], { state });
export const inProduction: Log<StandardState> = (await connect()).group();
`;

test("a group with a map, leases, gates and queues has the standard state", () => {
  const folder = temporaryFolder();
  installIn(folder);
  expect(compileAll(folder, [standard])).toBe("");
});
