/** The conditions that a scenario can expect. docs/simulation.md explains them (a test compares the tables). */
import { allMembers, isAtRest, isJoint } from "../../core/members.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import {
  forAll,
  formOf,
  type Chosen,
  type FormEntry,
  type Expectation,
  type FormArguments,
  type Reader,
  type Resolve,
} from "./forms.ts";
import type { ScenarioRun, Wait } from "./run.ts";

/** Returns a function that checks the condition from now on. */
export type Condition = FormEntry<(run: ScenarioRun, given: never, how: Wait["how"]) => () => boolean> & {
  readonly holdsAtFirst?: true;
};

function condition<const Text extends string>(
  text: Text,
  act: (run: ScenarioRun, given: FormArguments<Text>, how: Wait["how"]) => () => boolean,
): Condition {
  return { form: formOf("a condition", text), act };
}

/** A condition that only depends on the present. */
function state<const Text extends string>(
  text: Text,
  holds: (run: ScenarioRun, given: FormArguments<Text>) => boolean,
): Condition {
  return condition(text, (run, given) => () => holds(run, given));
}

/** A condition that holds while these values are the same as when the check began. */
function unchanged<const Text extends string>(
  text: Text,
  valuesOf: (run: ScenarioRun, given: FormArguments<Text>) => readonly unknown[],
): Condition {
  const entry = condition(text, (run, given) => {
    const before = valuesOf(run, given);
    return () => valuesOf(run, given).every((value, at) => value === before[at]);
  });
  return { ...entry, holdsAtFirst: true };
}

/** Enough answers to show that the cluster works, rather than that one call got through. */
const answersExpected = 50;

export const conditions: readonly Condition[] = [
  forAll(state("a leader", (run) => run.leader !== undefined)),
  forAll(state("a new leader", (run) => run.roles.isNew(run.leader))),
  forAll(state("no leader", (run) => run.leader === undefined)),
  forAll(state("leader AGENT", (run, { agent }) => run.leader === agent)),
  state("AGENT does not lead", (_run, { agent }) => !agent.leads()),
  unchanged("no election", ({ checker }) => [checker.elections]),
  condition("clients are served", (run, _given, how) =>
    how === "once" ? areServed(run) : areServedAllTheTime(run),
  ),
  unchanged("no client is served", (run) => [run.answers]),
  condition("AGENTS has/have caught up", (run, { agents }, how) => haveCaughtUp(run, agents, how)),
  forAll(
    state("AGENTS is/are up", (_run, { agents }) => agents.every(({ condition: now }) => now !== "down")),
  ),
  forAll(
    state("AGENTS is/are down", (_run, { agents }) => agents.every(({ condition: now }) => now === "down")),
  ),
  state("AGENTS sleeps/sleep", (_run, { agents }) =>
    agents.every(({ core }) => core?.hibernation !== undefined),
  ),
  state(
    "voters AGENTS",
    ({ checker: { members } }, { agents }) => isAtRest(members) && areThese(agents, members.voters),
  ),
  state("two sets of voters", ({ checker }) => isJoint(checker.members)),
  state("members AGENTS", ({ checker }, { agents }) => areThese(agents, [...allMembers(checker.members)])),
  forAll(
    state("KEY = VALUE at AGENTS", (run, { key, value, agents }) =>
      agents
        .map((agent) => run.valueAt(agent, key))
        .every((held) => held !== undefined && held.value === value),
    ),
  ),
  condition("a snapshot", (run) => {
    const { arrivals } = run.checker;
    return () => run.checker.arrivals > arrivals;
  }),
  condition("half a snapshot", (run) => {
    const { arriving } = run.checker;
    return () => run.checker.arriving > arriving;
  }),
  unchanged("no snapshot", ({ checker }) => [checker.arriving]),
  unchanged("no growth at AGENTS", (_run, { agents }) => agents.map(({ core }) => core?.lastIndex)),
];

function areServed(run: ScenarioRun): () => boolean {
  const before = run.answers;
  return () => run.answers >= before + answersExpected;
}

function areServedAllTheTime(run: ScenarioRun): () => boolean {
  let { answers, now } = run;
  return () => {
    if (run.answers > answers) ({ answers, now } = run);
    // In whole microseconds: a difference of seconds can be just below 1 after a full second.
    return Math.round((run.now - now) * 1_000_000) < 1_000_000;
  };
}

function haveCaughtUp(run: ScenarioRun, agents: readonly SimulatedAgent[], how: Wait["how"]): () => boolean {
  // With `for`, agents have some time for the newest entries.
  const atStart = how === "once" ? run.checker.committed : 0;
  return () => agents.every(({ applied }) => applied >= Math.max(atStart, run.committedEarlier));
}

function areThese(agents: readonly SimulatedAgent[], names: readonly string[]): boolean {
  return new Set(agents).size === names.length && agents.every(({ name }) => names.includes(name));
}

/** Reads one or more conditions joined by `and`. */
export function readConditions(reader: Reader): Resolve<Expectation> | undefined {
  const start = reader.at;
  const parts: Chosen<Condition>[] = [];
  do {
    const part = reader.choose(conditions, "more may follow");
    if (part === undefined) return undefined;
    parts.push(part);
  } while (reader.accept("and"));
  const text = reader.textFrom(start);
  return () => ({
    text,
    holdsAtFirst: parts.every(({ entry }) => entry.holdsAtFirst),
    begin: (run, how) => {
      const all = parts.map(({ entry, given }) => entry.act(run, given(run.roles) as never, how));
      return () => all.every((holds) => holds());
    },
  });
}
