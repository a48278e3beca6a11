/** Runs `quorate sim`, according to its options. */
import { closeSync, existsSync, openSync, readFileSync, statSync, writeFileSync } from "node:fs";

import { traceInWords, type TraceLine, type TraceSink } from "../../simulator/index.ts";
import type { CommandContext } from "../context.ts";
import { type ExitCode, exitCodes, usageFailure } from "../failure.ts";
import { duration } from "../../platform/numbers.ts";
import { runManySeeds } from "./many-seeds.ts";
import { checkOptions, type SimOptions, warningsFor } from "./sim-options.ts";
import { readPlan } from "./plan-file.ts";
import { summaryOf, verdict, warn } from "./reports.ts";
import { runnerFor } from "./runners.ts";
import { ownScenarios, scenarioPath, scenarioText } from "./scenario-files.ts";
import { shrinkOne } from "./shrink.ts";
import { serveParent } from "./worker.ts";

export async function simulate(context: CommandContext, given: SimOptions): Promise<ExitCode> {
  if (given.worker === true) return serveParent();
  checkOptions(given);
  warn(context, warningsFor(given));
  if (given.scenario === true) return listScenarios(context);
  const options = withInput(given);
  refuseWritingToInput(options);
  const { seed, replay, shrink } = options;
  if (options.page === true) {
    // Only to check the options: it throws if they are wrong.
    runnerFor(options);
    await (await import("./page.ts")).showPage(options, context);
    return exitCodes.ok;
  }
  if (seed === undefined && replay === undefined) return runManySeeds(context, options);
  if (seed !== undefined && shrink !== undefined) return shrinkOne(context, options, seed);
  return runOne(context, options, seed ?? 0);
}

function withInput(options: SimOptions): SimOptions {
  const { replay, scenario } = options;
  if (replay !== undefined) return { ...options, inputText: readFileSync(replay, "utf8") };
  return typeof scenario === "string" ? { ...options, inputText: scenarioText(scenario) } : options;
}

function refuseWritingToInput(options: SimOptions): void {
  const { replay, inputText } = options;
  const scenario = replay === undefined ? options.scenario : readPlan(replay, inputText).scenario?.name;
  const inputs = [replay, typeof scenario === "string" && scenarioPath(scenario)].map(identityOf);
  for (const name of ["log", "trace", "shrink", "failures"] as const) {
    const output = identityOf(options[name]);
    if (output !== undefined && inputs.includes(output))
      throw usageFailure(`--${name} would write into a file that this run reads.`, "Give another file.");
  }
}

/** The same for all paths and links to a file. Undefined for a terminal, which may be both input and output. */
function identityOf(path: string | boolean | undefined): string | undefined {
  if (typeof path !== "string" || !existsSync(path)) return undefined;
  const stats = statSync(path, { bigint: true });
  return stats.isFile() ? `${stats.dev} ${stats.ino}` : undefined;
}

function listScenarios(context: CommandContext): ExitCode {
  const scenarios = ownScenarios().map(({ name, title }) => ({ name, title }));
  const widest = Math.max(...scenarios.map(({ name }) => name.length));
  const lines = scenarios.map(({ name, title }) => `${name.padEnd(widest)}  ${title}`);
  context.result({ scenarios }, lines);
  return exitCodes.ok;
}

/** One run with all details. */
async function runOne(context: CommandContext, options: SimOptions, seed: number): Promise<ExitCode> {
  // The runner checks the options. It comes first, because opening the trace empties its file.
  const isTraced = (options.trace ?? options.log) !== undefined;
  const runner = runnerFor(options, isTraced ? (line) => trace?.sink(line) : undefined);
  warn(context, runner.warnings);
  const trace = traceOf(options, context);
  const startedAt = performance.now();
  const result = await runner.runSeed(seed, context.interrupts);
  trace?.close();
  if (result === undefined) return exitCodes.interrupted;
  const tookMs = performance.now() - startedAt;
  const again = runner.replay(result.seed);
  const about = [
    ...runner.aboutLines(result),
    ...runner.countLines(result.counts),
    `hash ${result.hash}, ${duration(tookMs)}, ${Math.round((result.counts.simulatedSeconds * 1000) / tookMs)} simulated seconds a second`,
  ];
  const lines = [
    `seed ${result.seed}`,
    ...about.map((line) => `  ${line}`),
    ...verdict(result, context.printers.out.paint, again),
  ];
  // With the trace on standard output, the report goes to stderr.
  if (trace?.isOnOutput === true) for (const line of lines) context.printers.err.line(line);
  else context.result(summaryOf(result, again), lines);
  return result.failure === undefined ? exitCodes.ok : exitCodes.failed;
}

const waitingMax = 65_536;

interface TraceOutput {
  readonly sink: TraceSink;
  readonly isOnOutput: boolean;
  readonly close: () => void;
}

function traceOf({ trace, log }: SimOptions, context: CommandContext): TraceOutput | undefined {
  const file = trace ?? log;
  if (file === undefined) return undefined;
  const output = file === "-" ? toStandardOutput(context) : toFile(file);
  if (log === undefined) return output;
  return { ...output, sink: (line) => output.sink(traceInWords(JSON.parse(line) as TraceLine)) };
}

function toStandardOutput(context: CommandContext): TraceOutput {
  // Finish even if the reader of the trace has gone. Otherwise a run that fails would end with exit code 0.
  process.stdout.on("error", () => {});
  return { sink: (line) => context.printers.out.line(line), isOnOutput: true, close: () => {} };
}

function toFile(file: string): TraceOutput {
  const handle = openSync(file, "w");
  let waiting = "";
  const flush = (): void => {
    writeFileSync(handle, waiting);
    waiting = "";
  };
  return {
    sink: (line) => {
      waiting += `${line}\n`;
      if (waiting.length > waitingMax) flush();
    },
    isOnOutput: false,
    close: () => {
      flush();
      closeSync(handle);
    },
  };
}
