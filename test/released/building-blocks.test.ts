/** Goal: the low-level exports behave as they did, where their types can't show it. Method: the same calls on each release and on today's build. */
import { join } from "node:path";
import { expect, test } from "vitest";
import type * as Runtime from "../../src/runtime/index.ts";
import type * as Simulator from "../../src/simulator/index.ts";
import type * as State from "../../src/state/index.ts";
import { agentId, groupName } from "../../src/core/ids.ts";
import { root } from "../cli/harness.ts";
import { FakeGroup } from "../support/fake-group.ts";
import { releasedPackage, releases } from "./released-program.ts";

const builds = [...releases.map((release) => [release, releasedPackage(release)]), ["today", root]];

test.each(builds)(
  "%s: a table of your own has its methods, and its first rows are in snapshots",
  async (_, folder) => {
    const { ReplicatedState, TableMachine } = (await import(
      join(folder, "dist/state/index.js")
    )) as typeof State;
    const parts: State.TableMachineParts = {
      version: 1,
      commands: {
        set(table, fields) {
          table.set("row", { count: fields.whole("count", 0, 9) });
          table.tell("row", {});
          return null;
        },
      },
      queries: { get: (table) => table.get("row") ?? null },
    };
    const [filled, empty] = [new TableMachine(parts), new TableMachine(parts)];
    filled.apply({ name: "set", argument: { count: 7 } }, { index: 1, time: 1, proposer: "ann" } as never);
    new ReplicatedState({ own: empty }).restore(new ReplicatedState({ own: filled }).snapshot());
    expect(empty.query({ name: "get", argument: {} })).toEqual({ count: 7 });
  },
);

test.each(builds)("%s: a campaign is lost when its hub closes", async (_, folder) => {
  const { GroupHub, LoopScheduler, systemClock } = (await import(
    join(folder, "dist/runtime/index.js")
  )) as typeof Runtime;
  const hub = new GroupHub(groupName("main"), systemClock, new LoopScheduler());
  hub.attach(new FakeGroup("main", agentId("a")));
  const result = new Promise((resolve) => hub.campaign(resolve));
  hub.close();
  expect(await result).toEqual({ kind: "lost" });
});

test.each(builds)("%s: a scenario's script can be a function", async (_, folder) => {
  const { Simulation, drawOptions } = (await import(
    join(folder, "dist/simulator/index.js")
  )) as typeof Simulator;
  const scenario: Simulator.Scenario = {
    name: "by-hand",
    title: "A value outlives its leader",
    world: (usual) => usual,
    *script(run) {
      yield run.put("key", "kept");
      const leader = run.cast.leader();
      run.cast.leaderGoes();
      yield* run.insist(
        "another agent leads",
        () => run.faults.partition((from, to) => from !== leader && to !== leader),
        () => run.cast.isNew(run.leader),
      );
      run.end(leader, "powerFailure");
      run.faults.heal();
      run.later(0, () => run.faults.restart(leader));
      yield* run.get("key", (answer) => answer === "kept");
    },
  };
  const { failure, counts } = new Simulation(drawOptions(1, { scenario }), { scenario }).run();
  expect([failure, counts.crashes]).toEqual([undefined, 1]);
});
