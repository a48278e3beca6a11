/**
 * `npm run soak`: real agents as processes on this machine with clients, and random faults of disks, networks and processes from a seed. It exits with
 * 1 if it finds an error, and leaves a folder with the details. With a planted bug, it exits with 1 if it finds nothing.
 */
import { Command, InvalidArgumentError, Option } from "commander";
import { randomInt } from "node:crypto";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { interruptSignal } from "../../src/cli/interrupts.ts";
import { wholeNumber } from "../../src/cli/options.ts";
import { planted } from "../../tools/planted/planting.mjs";
import { compiled, compiledWith } from "../support/compiled.ts";
import { type PlantedBug, plantedBugs } from "./planted.ts";
import { faultKinds, type FaultKind } from "./plan.ts";
import { playRound, type RoundResult } from "./round.ts";

const failures = fileURLToPath(new URL("../../.cache/soak", import.meta.url));
const agentScript = new URL("../support/run-agent.ts", import.meta.url);

interface Settings {
  readonly minutes?: number;
  readonly seconds: number;
  readonly seed: number;
  readonly verbose?: true;
  readonly plant?: PlantedBug;
}

function positive(text: string): number {
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new InvalidArgumentError("Give a number above 0.");
}

const bugNames = Object.keys(plantedBugs).join(", ");

function bugCalled(name: string): PlantedBug {
  const bug = plantedBugs[name];
  if (bug === undefined) throw new InvalidArgumentError(`Choose from ${bugNames}.`);
  return bug;
}

const program = new Command("npm run soak --")
  .description(
    "Real agents as processes on this machine, clients that use them, and everything that can go wrong meanwhile.",
  )
  .option("--minutes <number>", "how long, in rounds (default: one round)", positive)
  .option("--seconds <number>", "how long a round is", positive, 60)
  .addOption(
    new Option("--seed <number>", "begin with this round; the next ones count up from there")
      .argParser(wholeNumber(0, Number.MAX_SAFE_INTEGER))
      .default(randomInt(1_000_000_000), "drawn"),
  )
  .option("--verbose", "show each fault as it happens")
  .option("--plant <bug>", `make the agents do something wrong, to see it found: ${bugNames}`, bugCalled)
  .allowExcessArguments(false)
  .action(async (settings: Settings) => {
    const interrupted = AbortSignal.any([interruptSignal(() => process.exit(130)), orphaned()]);
    process.exitCode = (await soak(settings, interrupted)) ? 0 : 1;
  });

/** With a planted bug, the program is a temporary file. */
async function agentProgram(bug: PlantedBug | undefined): Promise<{ script: string; remove: () => void }> {
  if (bug === undefined) return { script: compiled(agentScript), remove: () => {} };
  print(`the agents have a bug: ${bug.bug}`);
  const script = await compiledWith(agentScript, planted(bug));
  return { script, remove: () => rmSync(script, { force: true }) };
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Totals of all rounds. */
class Tally {
  rounds = 0;
  acknowledged = 0;
  unknown = 0;
  notDone = 0;
  longestGapMs = 0;
  readonly failed: number[] = [];
  readonly #faults = new Map<FaultKind, number>();

  add({ record, faults, findings, plan }: RoundResult): void {
    this.rounds += 1;
    this.acknowledged += record.acknowledged;
    this.unknown += record.unknown;
    this.notDone += record.notDone;
    this.longestGapMs = Math.max(this.longestGapMs, record.longestGapMs);
    if (findings.length > 0) this.failed.push(plan.seed);
    for (const [kind, count] of faults) this.#faults.set(kind, (this.#faults.get(kind) ?? 0) + count);
  }

  show(): void {
    print("");
    for (const [kind, count] of [...this.#faults].toSorted(([, a], [, b]) => b - a)) {
      print(`${String(count).padStart(6)} × an agent ${faultKinds[kind]}`);
    }
    print(
      `${this.rounds} ${this.rounds === 1 ? "round" : "rounds"}: ${this.acknowledged} calls answered, ${this.unknown} of unknown outcome, ${this.notDone} not done; longest time without an answer: ${(this.longestGapMs / 1000).toFixed(1)} s`,
    );
    print(
      this.failed.length === 0
        ? "soak: all was well, and what clients were told is linearizable"
        : `soak: something was wrong with seed ${this.failed.join(", ")}`,
    );
  }
}

function describe({ plan, record, faults }: RoundResult): string {
  const count = [...faults.values()].reduce((sum, one) => sum + one, 0);
  const gap = `${(record.longestGapMs / 1000).toFixed(1)} s`;
  return `seed ${plan.seed}: ${plan.settings.length} agents with ${plan.settings[0]?.mechanism ?? ""}${plan.hasKeys ? " over TLS" : ""}, ${count} faults, ${record.acknowledged} calls answered, ${record.unknown} unknown, longest gap ${gap}`;
}

/** Saves everything that may explain a failure, and returns the folder. */
function keep(result: RoundResult, said: readonly string[]): string {
  const folder = join(failures, `seed-${result.plan.seed}`);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "findings.txt"), `${result.findings.join("\n\n")}\n`);
  writeFileSync(join(folder, "faults.txt"), `${said.join("\n")}\n`);
  writeFileSync(join(folder, "plan.json"), JSON.stringify(result.plan, undefined, 2));
  const lines = result.record.operations.map((operation) => JSON.stringify(operation));
  writeFileSync(join(folder, "history.jsonl"), `${lines.join("\n")}\n`);
  for (const [agent, log] of result.logs) writeFileSync(join(folder, `${agent}.log`), log);
  return relative(process.cwd(), folder);
}

async function soak(settings: Settings, signal: AbortSignal): Promise<boolean> {
  const { script, remove } = await agentProgram(settings.plant);
  const tally = new Tally();
  const rounds = Math.max(1, Math.round(((settings.minutes ?? 0) * 60) / settings.seconds));
  // With a planted bug, one finding is enough.
  const isEnough = (): boolean => signal.aborted || (settings.plant !== undefined && tally.failed.length > 0);
  try {
    for (let seed = settings.seed; seed < settings.seed + rounds && !isEnough(); seed++) {
      const said: string[] = [];
      const say = (line: string): void => {
        said.push(line);
        if (settings.verbose) print(line);
      };
      const result = await playRound({ seed, durationMs: settings.seconds * 1000, script, say, signal });
      tally.add(result);
      const isFine = result.findings.length === 0;
      print(`${isFine ? "✔" : "✖"} ${describe(result)}`);
      if (isFine) continue;
      for (const finding of result.findings) print(finding);
      print(`All that is known of it is in ${keep(result, said)}. To try it again:`);
      print(`npm run soak -- --seed ${seed} --seconds ${settings.seconds} --verbose`);
    }
  } finally {
    remove();
  }
  tally.show();
  if (signal.aborted) print("It was interrupted, so the last round was not checked for losses.");
  return !signal.aborted && (tally.failed.length === 0) === (settings.plant === undefined);
}

/** Aborts when the parent process is gone, since then no one can end this one. */
function orphaned(): AbortSignal {
  const parent = process.ppid;
  const controller = new AbortController();
  const look = (): void => {
    if (process.ppid !== parent) controller.abort();
  };
  setInterval(look, 500).unref();
  return controller.signal;
}

await program.parseAsync();
