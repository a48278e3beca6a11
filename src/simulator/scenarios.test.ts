/**
 * Plays each scenario of `test/scenarios` with a few seeds and each mechanism; they cover failures of other libraries, and
 * docs/pitfalls.md names planted bugs that make them fail. Scenarios that must fail show first that failures are noticed.
 */
import { describe, expect, it } from "vitest";
import { scenarios } from "../../test/support/scenarios.ts";
import { playsAllScenarios, playsAllSeeds } from "../../test/support/seeds.ts";
import type { LogMechanism } from "../log/options.ts";
import { drawOptions } from "./draw-options.ts";
import { replayCommand } from "./tracing/report.ts";
import { parseScenario, type Scenario } from "./scenarios/parser.ts";
import { Simulation, type RunResult } from "./simulation.ts";

function play(scenario: Scenario, seed: number, mechanism?: LogMechanism): RunResult {
  return new Simulation(drawOptions(seed, { scenario, mechanism }), { scenario }).run();
}

/** The result of a scenario with these lines after its title. */
function played(...lines: readonly string[]): RunResult {
  const text = ["title: A scenario", ...lines].join("\n");
  return play(parseScenario(text, { name: "example", file: "example.txt" }), 1);
}

describe("a scenario", () => {
  it("passes when all expectations are met and the cluster converges", () => {
    const { failure, counts } = played(
      "elect a2",
      "expect clients are served within 5s",
      "expect leader a2 for 1s",
    );
    expect(failure).toBeUndefined();
    expect(counts.simulatedSeconds).toBeGreaterThan(1);
    expect(counts.commands).toBeGreaterThan(30);
  });

  it("fails when an expectation is not met in time, and names the line", () => {
    const { failure, counts } = played("lose power all", "", "expect a leader within 2s");
    const detail = "not within 2 s: a leader (example.txt:4)";
    expect(failure).toMatchObject({ invariant: "expectation", detail });
    expect(counts.simulatedSeconds).toBeCloseTo(2);
  });

  it.each(["fail sync a1", "hang disk a1 for 1min"])("ends `%s` at its end", (fault) => {
    expect(played("elect a1", fault).failure).toBeUndefined();
  });

  it("restarts an agent whose sync fails after its end", () => {
    const lines = ["clients: 0", "put k v", "fail sync all", "put k w without waiting", "wait 1ms"];
    const { failure, counts } = played(...lines);
    expect(failure).toBeUndefined();
    expect(counts.diskFailures).toBe(3);
  });

  it("waits for an agent that pauses its snapshots after a full disk", () => {
    const world = ["clients: 0", "snapshot every: 1B", "log kept: 1B", "log held: 1B", "sleep: yes"];
    const lines = ["elect a1", "repeat 9 times", "put k v", "end", "wait 100ms", "fill disk a3"];
    const { failure, counts } = played("newcomers: 1", ...world, ...lines, "add a3", "wait 100ms");
    expect(failure).toBeUndefined();
    expect(counts.simulatedSeconds).toBeGreaterThan(30);
  });

  it("waits for clients that are slow to repeat a lost call", () => {
    const { failure, counts } = played("clients: 1", "sleep: yes", "patience: 30s", "loss: 100%");
    expect(failure).toBeUndefined();
    expect(counts.simulatedSeconds).toBeGreaterThan(10);
  });

  /** The failure of a quiet world that has `seconds` to converge. */
  function failureAfter(seconds: number, text: string): RunResult["failure"] {
    const lines = `title: t; clients: 0; ${text}`.replaceAll("; ", "\n");
    const scenario = parseScenario(lines, { name: "example", file: "example.txt" });
    const options = { ...drawOptions(1, { scenario }), convergeSeconds: seconds };
    return new Simulation(options, { scenario }).run().failure;
  }

  it.each([
    ["put k v; corrupt {a1,a2} journal last; restart all", "journal of a1, a2 leaves too few voters"],
    ["put k v; remove a3; corrupt a3 journal last; restart a3; add a3", "change of members waits for a3"],
    ["priorities: 0, 0, 0", "priority 0"],
    ["mechanism: paxos; agents: 2; first versions: 1", "no quorum without a1"],
    ["first versions: 1; affirm at a2", "an upgrade of a1"],
    ["latency: 200ms", "a round trip takes 440 ms"],
  ])("names the cause if it asks too much: %s", (text, cause) => {
    const failure = failureAfter(1, text);
    expect(failure?.invariant).toBe("tolerance");
    expect(failure?.detail).toMatch(cause);
  });

  it("is not blamed for damage that the group tolerates", () => {
    const text = "priorities: 1, 0, 1; put k v; corrupt a1 journal last; restart all";
    expect(failureAfter(0, text)?.invariant).toBe("convergence");
  });

  it("passes without clients if it ends before the first entry is committed", () => {
    expect(played("clients: 0", "latency: 60ms", "expect a leader within 5s").failure).toBeUndefined();
  });

  it("fails when a state ends too early", () => {
    const { failure } = played("elect a1", "crash a1", "expect no leader for 2s");
    expect(failure?.detail).toMatch(/^after 0\.\d{3} of 2 s no longer: no leader \(example\.txt:4\)$/);
  });

  it("fails when an agent has not caught up at the start of a `for`", () => {
    const { failure } = played("elect a1", "crash a3", "wait 200ms", "expect a3 has caught up for 50ms");
    expect(failure?.detail).toMatch("after 0.000 of 0.05 s no longer");
  });

  it("fails when an agent falls behind while another condition is not met yet", () => {
    const { failure } = played(
      "agents: 5",
      "clients: 0",
      "elect a1",
      "wait 200ms",
      "pause a5",
      "pause a4 for 300ms",
      "put k v without waiting",
      "expect k = v at a4 and a5 has caught up within 400ms",
    );
    expect(failure?.detail).toMatch("not within 0.4 s");
  });

  it("fails when no client is served for exactly a second", () => {
    const { failure } = played("clients: 0", "wait 130ms", "expect clients are served for 1s");
    expect(failure?.detail).toMatch("no longer: clients are served");
  });

  it.each(["pause a2", "pause a2 for 1s", "suspend a2"])(
    "does not end `%s` with an earlier pause",
    (line) => {
      const lines = ["clients: 0", "elect a1", "pause a2 for 10ms", "resume a2", line, "put k v"];
      expect(played(...lines, "expect k = nothing at a2 for 100ms").failure).toBeUndefined();
    },
  );

  it("fails when it names an agent that does not exist", () => {
    expect(played("crash leader").failure?.detail).toBe("there is no leader (example.txt:2)");
    expect(played("restart old leader").failure?.detail).toMatch("nothing has happened to any leader yet");
  });

  it("fails when it damages a journal before anything is written", () => {
    expect(played("corrupt a1 journal last").failure).toMatchObject({ invariant: "expectation" });
  });

  it("leaves followers that a line has named out of the others", () => {
    const { failure } = played(
      "elect a1",
      "partition followers | others",
      "expect a1 does not lead within 3s",
    );
    expect(failure).toBeUndefined();
  });

  it("meets any number of expectations at one moment", () => {
    expect(played("repeat 20000 times", "expect a1 is up", "end").failure).toBeUndefined();
  });

  it("fails when a client gets another answer", () => {
    const { failure } = played("put color blue", "get color expecting red");
    expect(failure?.detail).toBe("color is blue (example.txt:3)");
  });

  it("is the same run with the same seed, and another with another seed", () => {
    const [scenario] = scenarios as [Scenario];
    const [first, again, other] = [5, 5, 6].map((seed) => play(scenario, seed).hash);
    expect([again === first, other === first]).toEqual([true, false]);
    expect(replayCommand(5, { scenario })).toBe(`npm run sim -- --seed 5 --scenario ${scenario.name}`);
  });
});

describe("the scenarios", () => {
  it("have unique titles, and names for the command line", () => {
    for (const { name } of scenarios) expect(name).toMatch(/^[a-z\d]+(-[a-z\d]+)*$/);
    expect(new Set(scenarios.map(({ title }) => title)).size).toBe(scenarios.length);
  });

  const runs = [
    ["raft", 1],
    ["paxos", 3],
    ["raft", 2],
  ] as const;

  // `npm test` plays every third scenario, and alternates between the mechanisms.
  const chosen = playsAllScenarios ? scenarios : scenarios.filter((_, at) => at % 3 === 0);
  it.each(chosen.map((scenario, at) => [scenario.title, scenario, at] as const))(
    "%s",
    (_title, scenario, at) => {
      for (const [mechanism, seed] of playsAllSeeds ? runs : [runs[at % 2]!]) {
        const { failure } = play(scenario, seed, mechanism);
        expect(failure?.detail, `${mechanism}, seed ${seed}: ${failure?.invariant}`).toBeUndefined();
      }
    },
  );
});
