/** Plays a scenario with any mechanism, step by step or to its end. */
import { drawOptions } from "../draw-options.ts";
import type { Scenario, StoryMechanism } from "../scenarios/parser.ts";
import { runScript, type ScenarioRun } from "../scenarios/run.ts";
import { ScenarioError } from "../scenarios/words.ts";
import { Simulation } from "../simulation.ts";
import { type Failure, failureOf } from "../tracing/failure-report.ts";
import { RunningHash } from "../tracing/running-hash.ts";
import type { TraceSink } from "../tracing/trace.ts";
import { GossipRun } from "./gossip-run.ts";
import { PbftRun } from "./pbft-run.ts";
import type { SmallRun } from "./small-run.ts";

export interface StoryResult {
  readonly seed: number;
  readonly hash: string;
  readonly counts: { readonly simulatedSeconds: number; readonly steps: number };
  readonly failure?: Failure | undefined;
}

export interface Play {
  readonly simulatedSeconds: number;
  /** Runs up to `steps` events. Returns false once the run is over. */
  advance(steps: number): boolean;
  result(): StoryResult;
}

/** Throws a `ScenarioError` if the scenario has a line that this mechanism does not know. */
export function playStory(
  scenario: Scenario,
  seed: number,
  chosen: StoryMechanism = "raft",
  trace?: TraceSink,
): Play {
  const mechanism = scenario.mechanism ?? chosen;
  if (mechanism === "raft" || mechanism === "paxos")
    return new Simulation(drawOptions(seed, { scenario, mechanism }), { scenario, trace });
  if (scenario.needsLog !== undefined)
    throw new ScenarioError(scenario.needsLog, 1, `this line is for raft and paxos, not for ${mechanism}`);
  return new SmallPlay(scenario, seed, mechanism === "pbft" ? PbftRun : GossipRun, trace);
}

class SmallPlay implements Play {
  readonly #seed: number;
  readonly #run: SmallRun;
  readonly #hash = new RunningHash();
  #phase: "story" | "told" | "over" = "story";
  #failure: Failure | undefined;

  constructor(
    scenario: Scenario,
    seed: number,
    Run: typeof PbftRun | typeof GossipRun,
    trace: TraceSink | undefined,
  ) {
    this.#seed = seed;
    // The hash covers the trace except its last line, which contains the hash.
    this.#run = new Run(drawOptions(seed, { scenario }), (line) => {
      if (this.#phase !== "over") this.#hash.addAll(line);
      trace?.(line);
    });
    const fail = (error: Error): never => {
      throw error;
    };
    // Without `needsLog`, the script uses only the methods of `StoryRun`.
    runScript(
      scenario.script(this.#run as unknown as ScenarioRun),
      { events: this.#run.events, fail },
      () => (this.#phase = "told"),
    );
  }

  get simulatedSeconds(): number {
    return this.#run.events.now / 1e6;
  }

  advance(steps: number): boolean {
    if (this.#phase === "over") return false;
    try {
      for (let count = 0; count < steps && this.#phase === "story"; count++) this.#run.events.step();
      if (this.#phase === "story") return true;
      this.#run.converge();
    } catch (error) {
      const failure = failureOf(error, []);
      const { excess } = this.#run;
      this.#failure = excess === undefined ? failure : { ...failure, detail: `${failure.detail}; ${excess}` };
    }
    this.#phase = "over";
    this.#run.trace?.end(this.#hash.digest(), this.#failure);
    return false;
  }

  result(): StoryResult {
    const counts = { simulatedSeconds: this.simulatedSeconds, steps: this.#run.events.happened };
    return { seed: this.#seed, hash: this.#hash.digest(), counts, failure: this.#failure };
  }
}
