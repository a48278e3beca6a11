/** Describes a run in words: its options, what happened, and what went wrong. */
import { shellQuoted } from "../../core/shell-quoted.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { differences, worldText } from "../option-differences.ts";
import { plainWorld, type SimulationChoices, type SimulationOptions } from "../options.ts";
import type { RunCounts, RunResult } from "../simulation.ts";
import { invariants } from "../violation.ts";
import type { Failure, ToldFailure } from "./failure-report.ts";

/** An agent's state in one line. */
export function agentLine({ name, condition, core, applied, mirror }: SimulatedAgent): string {
  const { term, last } = mirror.durable;
  if (core === undefined) return `${name}: ${condition}, on disk: term ${term}, log up to ${last}`;
  const vote = core.votedFor === undefined ? "no vote" : `vote for ${core.votedFor}`;
  return (
    `${name}: ${condition}, ${core.role} in term ${core.term}, ${vote}, log up to ${core.lastIndex} ` +
    `(on disk: ${last}), committed ${core.commitIndex}, applied ${applied}`
  );
}

/** The options in which a run differs from the simplest one, a line for each subject. */
export function optionLines(options: SimulationOptions): readonly string[] {
  const lines = new Map<string, string[]>();
  for (const { path, value } of differences({ ...plainWorld, agents: 0 }, options)) {
    if (value === undefined) continue;
    const [subject = "", ...rest] = path;
    const words = worldText(value).replaceAll(/["{}]/g, "").replaceAll(":", " ").replaceAll(",", ", ");
    lines.set(subject, [...(lines.get(subject) ?? []), [...rest, words].join(" ")]);
  }
  return Array.from(lines, ([subject, parts]) => `${subject.padEnd(20)} ${parts.join(", ")}`);
}

export function countLines(counts: RunCounts): readonly string[] {
  const n = (value: number): string => value.toLocaleString("en-US");
  return [
    `${n(Math.round(counts.simulatedSeconds * 10) / 10)} simulated seconds, ${n(counts.steps)} steps, ${n(counts.elections)} elections, ${n(counts.sleeps)} hibernations`,
    `${n(counts.commands)} commands and ${n(counts.reads)} reads answered, ${n(counts.committed)} entries committed` +
      (counts.unjudged === 0 ? "" : `; ${n(counts.unjudged)} histories that took too long to check`),
    `${n(counts.leases)} leases granted, ${n(counts.fencedOff)} late writes rejected, ${n(counts.gated)} actions behind gates, ${n(counts.tasks)} tasks done, ${n(counts.votes)} votes`,
    `${n(counts.sent)} messages: ${n(counts.delivered)} delivered, ${n(counts.lost)} lost, ${n(counts.repeated)} repeated`,
    `${n(counts.crashes)} crashes, ${n(counts.pauses)} pauses, ${n(counts.partitions)} partitions, ${n(counts.diskHangs)} disk hangs, ${n(counts.diskFailures)} disk failures, ${n(counts.memberChanges)} changes of members`,
    `${n(counts.clogs)} clogged links, ${n(counts.loopStalls)} long turns, ${n(counts.clockFaults)} clock faults, ${n(counts.slowDisks)} slow disks, ${n(counts.fullDisks)} full disks, ${n(counts.damages)} damaged, ${n(counts.repairs)} repairs, ${n(counts.badMoments)} bad moments`,
  ];
}

/** Describes a failure. `commit`: of the code, if known; `replay`: the command that repeats the run. */
export function failureLines(
  result: Pick<RunResult, "seed" | "hash"> & {
    readonly counts: Pick<RunCounts, "simulatedSeconds" | "steps">;
  },
  failure: Pick<Failure, "invariant" | "detail" | "agents"> & Partial<Failure & ToldFailure>,
  { commit, replay }: { readonly commit: string | undefined; readonly replay: string },
): readonly string[] {
  return [
    `seed       ${result.seed}`,
    `code       ${commit ?? "unknown"}`,
    `violated   ${failure.invariant}: ${invariants[failure.invariant]}`,
    `found      ${failure.detail.replaceAll("\n", `\n${" ".repeat(11)}`)}`,
    ...(failure.story === undefined
      ? [
          `at         ${result.counts.simulatedSeconds.toFixed(6)} s, step ${result.counts.steps}, hash ${result.hash}`,
        ]
      : []),
    ...failure.agents.map((line) => `           ${line}`),
    ...(failure.story ?? []).map((line) => `before     ${line}`),
    `replay     ${replay}`,
  ];
}

/** The command that repeats a run. `start`: what starts the simulator. */
export function replayCommand(seed: number, choices: SimulationChoices, start = "npm run sim --"): string {
  const scenario = choices.scenario === undefined ? "" : ` --scenario ${shellQuoted(choices.scenario.name)}`;
  const { mechanism = "raft" } = choices;
  const by = mechanism === "raft" ? "" : ` --mechanism ${mechanism}`;
  const agents = choices.agents === undefined ? "" : ` --agents ${choices.agents}`;
  const seconds = choices.seconds === undefined ? "" : ` --seconds ${choices.seconds}`;
  const { profile = "swarm" } = choices;
  const how = profile === "swarm" ? "" : ` --${profile}`;
  return `${start} --seed ${seed}${by}${scenario}${agents}${seconds}${how}`;
}
