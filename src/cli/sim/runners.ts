/** What `quorate sim` runs: clusters by Raft or Paxos, pbft groups with liars, or gossiping agents. */
import { setImmediate as loopTurn } from "node:timers/promises";

import { byzantineQuorum, type Steps } from "../../core/index.ts";
import { logMechanisms } from "../../log/options.ts";
import {
  type ByzantineResult,
  countLines,
  drawOptions,
  type FleetResult,
  optionLines,
  playByzantine,
  replayCommand,
  type RunPlan,
  type RunResult,
  type Scenario,
  Simulation,
  type SimulationChoices,
  type SimulationExtras,
  type TraceSink,
} from "../../simulator/index.ts";
import { usageFailure } from "../failure.ts";
import { count, counted } from "../../platform/numbers.ts";
import { isLie, type SimOptions, type WorldOptions } from "./sim-options.ts";
import { readPlan, replayOf, simInvocation } from "./plan-file.ts";
import type { SeedResult } from "./reports.ts";
import { scenarioNamed } from "./scenario-files.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import type { StoryMechanism } from "../../simulator/scenarios/parser.ts";
import { playingFleet } from "../../simulator/fleet/fleet-storm.ts";
import { playStory } from "../../simulator/stories/play-story.ts";

/** How a seed is run and reported. */
export interface SeedRunner<R extends SeedResult = SeedResult> {
  /** Of the scenario, if there is one. */
  readonly warnings?: readonly string[] | undefined;
  /** Undefined if `interrupts` aborted it. */
  runSeed(seed: number, interrupts: AbortSignal): Promise<R | undefined>;
  /** Describes who takes part, and what may happen to them. */
  aboutLines(result: R): readonly string[];
  /** Describes the counts of one run, or the sums of many. */
  countLines(counts: R["counts"]): readonly string[];
  /** The command that replays that seed. */
  replay(seed: number): string;
}

export function runnerFor(world: SimOptions, trace?: TraceSink): SeedRunner {
  if (world.replay !== undefined) return fileRunner(world.replay, world, trace);
  const scenario = scenarioOf(world);
  const mechanism = scenario?.mechanism ?? world.mechanism;
  if (mechanism !== "pbft" && mechanism !== "gossip")
    return clusterRunner(choicesOf(world, scenario), world, trace);
  if (scenario !== undefined) return storyRunner(scenario, mechanism, trace);
  return mechanism === "pbft" ? byzantineRunner(world, trace) : fleetRunner(world, trace);
}

function storyRunner(
  scenario: Scenario,
  mechanism: StoryMechanism,
  trace: TraceSink | undefined,
): SeedRunner {
  const { needsLog } = scenario;
  if (needsLog !== undefined)
    throw usageFailure(
      `${needsLog.file}:${needsLog.line}: this line is for raft and paxos, not for ${mechanism}.`,
      "docs/simulation.md in the repository says which lines all know.",
    );
  return {
    runSeed: (seed, interrupts) =>
      runSteps(inSlices(playStory(scenario, seed, mechanism, trace)), interrupts),
    aboutLines: () => [scenario.title],
    countLines: ({ simulatedSeconds, steps }) => [
      `${count(Math.round(simulatedSeconds))} simulated seconds, ${count(steps)} steps`,
    ],
    replay: replayWith({ mechanism, scenario: shellQuoted(scenario.name) }),
  };
}

function clusterRunner(
  choices: SimulationChoices,
  world: WorldOptions,
  trace: TraceSink | undefined,
): SeedRunner<RunResult> {
  const { scenario } = choices;
  const extras = { scenario, stepsMax: world.steps, trace };
  return {
    warnings: scenario?.warnings,
    runSeed: (seed, interrupts) => runPlan({ options: drawOptions(seed, choices) }, extras, interrupts),
    aboutLines: (result) => linesOf(result, scenario),
    countLines,
    replay: (seed) => replayCommand(seed, choices, simInvocation),
  };
}

/** Runs what `--shrink` has written to a file. */
function fileRunner(
  file: string,
  { steps: stepsMax, inputText }: WorldOptions,
  trace: TraceSink | undefined,
): SeedRunner<RunResult> {
  const { plan, scenario, hash } = readPlan(file, inputText);
  return {
    runSeed: (_seed, interrupts) => runPlan(plan, { scenario, stepsMax, trace }, interrupts),
    aboutLines: (result) => [
      ...linesOf(result, scenario),
      ...(plan.kept === undefined ? [] : [`random faults that are kept: ${plan.kept.join(", ") || "none"}`]),
      ...(hash === undefined || hash === result.hash || result.counts.steps === stepsMax
        ? []
        : [
            `the stored hash is ${hash}: the code${scenario === undefined ? "" : " or the scenario"} has changed since, so this run differs`,
          ]),
    ],
    countLines,
    replay: () => replayOf(file),
  };
}

function linesOf({ options }: RunResult, scenario: Scenario | undefined): readonly string[] {
  return [...(scenario === undefined ? [] : [scenario.title]), ...optionLines(options)];
}

function byzantineRunner(
  { agents: members, liars, lies }: WorldOptions,
  trace: TraceSink | undefined,
): SeedRunner<ByzantineResult> {
  const choices = { trace, members, liars, lies: lies?.filter(isLie) };
  return {
    // These runs are short, so Ctrl-C can wait for the next one.
    runSeed: (seed) => loopTurn().then(() => playByzantine(seed, choices)),
    aboutLines: ({ members: size, liars: those }) => {
      const lying =
        those.length === 0 ? "none does" : `${those.join(" and ")} ${those.length === 1 ? "does" : "do"}`;
      return [`${counted(size, "member")}, of which ${byzantineQuorum(size).faulty} may lie; ${lying}`];
    },
    countLines: ({ simulatedSeconds, steps, entries, views, messages, liars: those, restarts }) => [
      `${count(Math.round(simulatedSeconds))} simulated seconds, ${count(steps)} steps, ${count(messages)} messages`,
      `${counted(entries, "entry", "entries")} decided, ${counted(views, "view")}, ${counted(restarts, "restart")}, ${counted(those, "liar")}`,
    ],
    replay: replayWith({ mechanism: "pbft", agents: members, liars, lies: lies?.join(" ") }),
  };
}

function fleetRunner({ agents }: WorldOptions, trace: TraceSink | undefined): SeedRunner<FleetResult> {
  return {
    runSeed: (seed, interrupts) => runSteps(playingFleet({ seed, agents, trace }), interrupts),
    aboutLines: (result) => [counted(result.agents, "agent")],
    countLines: ({ simulatedSeconds, messages, steps, restarts, calmSeconds }) => [
      `${count(Math.round(simulatedSeconds))} simulated seconds, ${count(messages)} messages`,
      `${counted(steps, "fault")}, ${counted(restarts, "restart")}; ${count(Math.round(calmSeconds))} s without faults until all agents agreed`,
    ],
    replay: replayWith({ mechanism: "gossip", agents }),
  };
}

function replayWith(flags: Readonly<Record<string, string | number | undefined>>): (seed: number) => string {
  const given = Object.entries(flags).filter(([, value]) => value !== undefined);
  const rest = given.map(([name, value]) => ` --${name} ${value}`).join("");
  return (seed) => `${simInvocation} --seed ${seed}${rest}`;
}

/** The part of the options that a seed does not decide. */
export function choicesOf(
  options: WorldOptions,
  scenario: Scenario | undefined = scenarioOf(options),
): SimulationChoices {
  const mechanism = logMechanisms.find((name) => name === options.mechanism);
  if (scenario?.mechanism === "pbft" || scenario?.mechanism === "gossip")
    throw usageFailure(`This scenario is for ${scenario.mechanism}.`, "Leave out --shrink.");
  if (scenario !== undefined) return { scenario, mechanism };
  const { agents, seconds, storm, light } = options;
  const mild = light === true ? "light" : "swarm";
  return { mechanism, agents, seconds, profile: storm === true ? "storm" : mild };
}

function scenarioOf(world: WorldOptions): Scenario | undefined {
  const { scenario: name, mechanism, agents, seconds, storm, light, liars, lies } = world;
  if (typeof name !== "string") return undefined;
  if ([agents, seconds, storm, light, liars, lies].some((choice) => choice !== undefined))
    throw usageFailure(
      "A scenario defines its own agents and faults.",
      "Leave out --agents, --seconds, --storm, --light, --liars and --lies.",
    );
  const scenario = scenarioNamed(name, world.inputText);
  const own = scenario.mechanism;
  if (own !== undefined && mechanism !== undefined && own !== mechanism)
    throw usageFailure(`This scenario is for ${own}.`, "Leave out --mechanism.");
  if ((own === "pbft" || own === "gossip") && world.steps !== undefined)
    throw usageFailure(`This scenario is for ${own}.`, "Leave out --steps.");
  return scenario;
}

/** Ctrl-C and Ctrl-Z wait for the end of a slice. */
const stepsPerSlice = 1000;

/** Undefined if `interrupts` aborted it. */
export async function runPlan(
  { options, kept }: RunPlan,
  extras: SimulationExtras,
  interrupts: AbortSignal,
): Promise<RunResult | undefined> {
  return runSteps(inSlices(new Simulation(options, { ...extras, kept })), interrupts);
}

function* inSlices<R>(simulation: { advance(steps: number): boolean; result(): R }): Steps<R> {
  while (simulation.advance(stepsPerSlice)) yield;
  return simulation.result();
}

/** Lets Node handle Ctrl-C and timers after each step, the last one included. */
async function runSteps<R>(steps: Steps<R>, interrupts: AbortSignal): Promise<R | undefined> {
  for (;;) {
    const step = steps.next();
    // oxlint-disable-next-line no-await-in-loop -- yields to the event loop
    await loopTurn();
    if (step.done === true) return step.value;
    if (interrupts.aborted) return undefined;
  }
}
