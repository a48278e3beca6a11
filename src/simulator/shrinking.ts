/**
 * Shrinks a failing run to the plainest options, fewest agents and fewest faults that still violate the same invariant. It
 * leaves out halves, quarters and so on, down to single items (delta debugging: Zeller and Hildebrandt, "Simplifying and
 * Isolating Failure-Inducing Input", 2002).
 */
import { present } from "../core/assert.ts";
import { differences, withDifferences, type Difference } from "./option-differences.ts";
import type { SimulationOptions } from "./options.ts";
import type { RunResult } from "./simulation.ts";
import type { Failure } from "./tracing/failure-report.ts";

/** A run as plain data. With the code, and the scenario if it has one, this is enough to replay it. */
export interface RunPlan {
  readonly options: SimulationOptions;
  /** Names of the random faults to inject; undefined: all of them. */
  readonly kept?: readonly string[] | undefined;
}

/** The next run to try. */
export interface Attempt {
  readonly plan: RunPlan;
  readonly stepsMax: number;
}

/** Yields runs to try, receives their results, and returns the last plan that failed. */
type Steps<Value> = Generator<Attempt, Value, RunResult>;

/** A smaller run may take longer to fail: up to this multiple of the steps. */
const stepsFactor = 3;
const roundsMax = 4;
const otherSeeds = 40;

/**
 * `plain`: the options to approach. `agents`: whether there may be fewer; a scenario names its agents, so it needs them all.
 * The caller runs each attempt and passes its result back. The returned plan fails as `failed` did.
 */
export function shrink(
  first: RunPlan,
  failed: RunResult,
  { plain, agents }: { readonly plain: SimulationOptions; readonly agents: "fewer" | "asTheyAre" },
): Steps<RunPlan> {
  return new Shrinking(first, failed, plain).all(agents);
}

class Shrinking {
  readonly #plainWorld: SimulationOptions;
  readonly #failure: Failure;
  readonly #stepsMax: number;
  /** Plans that did not fail, or failed in another way. */
  readonly #futile = new Set<string>();
  #plan: RunPlan;
  #result: RunResult;

  constructor(plan: RunPlan, result: RunResult, plain: SimulationOptions) {
    this.#plan = plan;
    this.#result = result;
    this.#plainWorld = plain;
    this.#failure = present(result.failure, "only a run that failed can be made smaller");
    this.#stepsMax = result.counts.steps * stepsFactor;
  }

  *all(agents: "fewer" | "asTheyAre"): Steps<RunPlan> {
    for (let round = 0; round < roundsMax; round++) {
      const before = this.#plan;
      yield* this.#shorter();
      yield* this.#fewerFaults();
      yield* this.#plainer();
      if (agents === "fewer") yield* this.#fewerAgents();
      if (!this.#keepsClients) yield* this.#fewerClients();
      if (this.#plan === before) break;
    }
    // The same run, with its remaining faults by name.
    return { ...this.#plan, kept: this.#result.misfortunes.map(({ name }) => name) };
  }

  /** With fewer or slower clients, a scenario's `expect clients are served` would fail for that reason. */
  get #keepsClients(): boolean {
    return this.#failure.invariant === "expectation";
  }

  /** Runs the plan. If it fails in the same way, it becomes the smallest so far. */
  *#stillFails(plan: RunPlan): Steps<boolean> {
    const key = JSON.stringify(plan);
    if (key === JSON.stringify(this.#plan)) return true;
    if (this.#futile.has(key)) return false;
    const result = yield { plan, stepsMax: this.#stepsMax };
    if (!isSameFailure(result.failure, this.#failure)) {
      this.#futile.add(key);
      return false;
    }
    this.#plan = plan;
    this.#result = result;
    return true;
  }

  *#failsWith(changed: Partial<SimulationOptions>): Steps<boolean> {
    return yield* this.#stillFails({ ...this.#plan, options: { ...this.#plan.options, ...changed } });
  }

  *#shorter(): Steps<void> {
    const { faultSeconds } = this.#plan.options;
    for (const seconds of [1, 2, 5, 10].filter((each) => each < faultSeconds))
      if (yield* this.#failsWith({ faultSeconds: seconds })) return;
  }

  *#fewerFaults(): Steps<void> {
    const names = this.#result.misfortunes.map(({ name }) => name);
    yield* fewest(names, (kept) => this.#stillFails({ ...this.#plan, kept }));
  }

  *#plainer(): Steps<void> {
    const { options } = this.#plan;
    const { seed, agents, faultSeconds } = options;
    const { clients } = this.#keepsClients ? options : this.#plainWorld;
    const plain = { ...this.#plainWorld, seed, agents, faultSeconds, clients };
    yield* fewest(differences(plain, options), (kept: readonly Difference[]) =>
      this.#stillFails({ ...this.#plan, options: withDifferences(plain, kept) }),
    );
  }

  /** Another number of agents makes another run of the same seed, so we try other seeds too. */
  *#fewerAgents(): Steps<void> {
    const { options } = this.#plan;
    for (let agents = 1; agents < options.agents; agents++) {
      const joiners = Math.min(options.joiners, agents - 1);
      const earlierAgents = Math.min(options.earlierAgents, agents);
      const fewer = { ...options, agents, joiners, earlierAgents };
      if (yield* this.#stillFails({ ...this.#plan, options: fewer })) return;
      for (let seed = 1; seed <= otherSeeds; seed++)
        if (yield* this.#stillFails({ options: { ...fewer, seed } })) return;
    }
  }

  *#fewerClients(): Steps<void> {
    const { clients } = this.#plan.options;
    for (let count = 1; count < clients.count; count++)
      if (yield* this.#failsWith({ clients: { ...clients, count } })) return;
  }
}

/** `noCrash` covers all errors, so the message must match too. `expectation` covers all lines of a scenario, so the line must. */
function isSameFailure(failure: Failure | undefined, wanted: Failure): boolean {
  if (failure?.invariant !== wanted.invariant) return false;
  if (wanted.invariant === "expectation") return lineOf(failure) === lineOf(wanted);
  return wanted.invariant !== "noCrash" || failure.detail === wanted.detail;
}

function lineOf({ detail }: Failure): string | undefined {
  return /:(\d+)\)$/.exec(detail)?.[1];
}

/** Leaves out ever smaller parts until no single item can be left out. `stillFails` gets the items that remain. */
function* fewest<Item>(
  items: readonly Item[],
  stillFails: (kept: readonly Item[]) => Steps<boolean>,
): Steps<void> {
  if (items.length === 0 || (yield* stillFails([]))) return;
  let kept = items;
  let size = Math.ceil(kept.length / 2);
  for (let at = 0; kept.length > 1;) {
    const rest = [...kept.slice(0, at), ...kept.slice(at + size)];
    if (rest.length > 0 && (yield* stillFails(rest))) kept = rest;
    else at += size;
    if (at < kept.length) continue;
    if (size === 1) break;
    size = Math.ceil(size / 2);
    at = 0;
  }
}
