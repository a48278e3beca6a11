/** Goal: a user's machine keeps its data, whatever version it began with. Method: a release writes a folder, and today's library opens it. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import * as today from "../../src/index.ts";
import { Workplace } from "../cli/harness.ts";
import { releasedPackage, releasedProgram, releases } from "./released-program.ts";

const counter = {
  initial: () => ({ n: 0 }),
  commands: { add: (state: { n: number }, by: number) => (state.n += by) },
  queries: {},
};

async function start({ Agent, defineMachine }: typeof today, more: { version: number }) {
  const agent = await Agent.start({ id: "a", dataDir: "a", listen: "127.0.0.1:0" });
  const state = { counter: defineMachine({ ...counter, ...more }) };
  const group = agent.group("main", { mechanism: "raft", members: ["a"], state });
  return {
    address: agent.address,
    add: async (by: number) => group.state.counter.add(by),
    [Symbol.asyncDispose]: async () => agent.close(),
  };
}

describe.each(releases)("a machine of version 0 that %s has stored", { timeout: 60_000 }, (release) => {
  test.each(["log", "snapshot"])("in a %s goes on, and migrates", async (kept) => {
    await using place = new Workplace(releasedProgram(release));
    const released = (await import(join(releasedPackage(release), "dist/index.js"))) as typeof today;
    released.Agent.init({ id: "a", dataDir: "a" });
    {
      await using old = await start(released, { version: 0 });
      await old.add(5);
      if (kept === "snapshot") await place.json(["backup", "backup", "--agent", old.address]);
    }
    for (const sum of [6, 7]) {
      await using same = await start(today, { version: 0 });
      expect(await same.add(1)).toBe(sum);
    }
    const earlier = today.defineMachine({ ...counter, version: 0 });
    const next = { version: 1, earlier, migrate: ({ n }: { n: number }) => ({ n: n * 100 }) };
    await using migrated = await start(today, next);
    await expect.poll(async () => migrated.add(0)).toBe(700);
  });
});
