/** `quorate sim --shrink`: reduces a failing run, and describes what is left of it. */
import { writeFileSync } from "node:fs";

import {
  differences,
  drawOptions,
  isMisfortune,
  type RunPlan,
  type RunResult,
  shrink,
  type SimulationChoices,
  type SimulationOptions,
  traceInWords,
  type TraceLine,
  worldText,
} from "../../simulator/index.ts";
import type { CommandContext } from "../context.ts";
import { type ExitCode, exitCodes } from "../failure.ts";
import { counted } from "../../platform/numbers.ts";
import { choicesOf, runPlan } from "./runners.ts";
import type { SimOptions } from "./sim-options.ts";
import { planText, replayOf } from "./plan-file.ts";
import { requireWritable, summaryOf, verdict } from "./reports.ts";

/** Number of events shown before the violation. */
const lastLines = 30;

export async function shrinkOne(
  context: CommandContext,
  options: SimOptions,
  seed: number,
): Promise<ExitCode> {
  const choices = choicesOf(options);
  const first = { options: drawOptions(seed, choices) };
  const failed = await runPlan(
    first,
    { scenario: choices.scenario, stepsMax: options.steps },
    context.interrupts,
  );
  if (failed === undefined) return exitCodes.interrupted;
  if (failed.failure === undefined) {
    context.result(summaryOf(failed, ""), [`Seed ${seed} finds no failure.`]);
    return exitCodes.ok;
  }
  const file = typeof options.shrink === "string" ? options.shrink : `seed-${seed}.json`;
  requireWritable(file);
  const plan = await smallest(context, choices, first, failed);
  const lines: TraceLine[] = [];
  const sink = (line: string): void => void lines.push(JSON.parse(line) as TraceLine);
  const shown = await runPlan(
    plan,
    { scenario: choices.scenario, trace: sink },
    new AbortController().signal,
  );
  if (shown === undefined) return exitCodes.interrupted;
  writeFileSync(file, planText(plan, choices.scenario, shown.hash));
  const again = replayOf(file);
  context.result({ ...summaryOf(shown, again), kept: plan.kept, file }, [
    ...verdict(shown, context.printers.out.paint, again),
    "",
    ...story(plan.options, simplest(seed, choices), lines),
  ]);
  return exitCodes.failed;
}

/** The simplest simulation, for comparison. */
function simplest(seed: number, { agents }: SimulationChoices): SimulationOptions {
  return drawOptions(seed, { profile: "light", agents });
}

/** Searches for a smaller plan that still fails. Ctrl-C ends the search with the best result so far. */
async function smallest(
  context: CommandContext,
  choices: SimulationChoices,
  first: RunPlan,
  failed: RunResult,
): Promise<RunPlan> {
  const { scenario } = choices;
  const { interrupts } = context;
  const live = context.liveRegion("err");
  const plain = simplest(failed.seed, choices);
  const search = shrink(first, failed, { plain, agents: scenario === undefined ? "fewer" : "asTheyAre" });
  const nothing = { ...failed, failure: undefined };
  let tried = 0;
  let next = search.next();
  while (next.done !== true) {
    const { plan, stepsMax } = next.value;
    tried += 1;
    live.draw([`${counted(tried, "smaller run")} tried; now ${counted(plan.options.agents, "agent")}`]);
    // oxlint-disable-next-line no-await-in-loop -- the next attempt depends on this one
    const result = interrupts.aborted ? undefined : await runPlan(plan, { scenario, stepsMax }, interrupts);
    next = search.next(result ?? nothing);
  }
  live.erase();
  return next.value;
}

/** Describes the options that differ from the simplest simulation, the faults, and the last events. */
function story(
  options: SimulationOptions,
  plain: SimulationOptions,
  lines: readonly TraceLine[],
): readonly string[] {
  const special = differences(plain, options).map(
    ({ path, value }) => `  ${path.join(".")}: ${worldText(value)}`,
  );
  const misfortunes = lines.filter(isMisfortune).map((line) => traceInWords(line));
  return [
    "Differences from the simplest simulation:",
    ...(special.length === 0 ? ["  none"] : special),
    "",
    "Faults:",
    ...(misfortunes.length === 0 ? ["  none"] : misfortunes),
    "",
    "Last events:",
    ...lines.slice(-lastLines).map((line) => traceInWords(line)),
  ];
}
