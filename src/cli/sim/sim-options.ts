/** The options of `quorate sim`, and the checks for their combinations. */
import { limits } from "../../core/limits.ts";
import { counted } from "../../platform/numbers.ts";
import { lieNames, type LieName } from "../../simulator/index.ts";
import { usageFailure } from "../failure.ts";
import type { LogMechanism } from "../../log/options.ts";

/** Options that apply to every run. */
export interface WorldOptions {
  readonly mechanism?: LogMechanism | "pbft" | "gossip";
  readonly agents?: number;
  /** For pbft groups. */
  readonly liars?: number;
  readonly lies?: readonly string[];
  readonly seconds?: number;
  readonly steps?: number;
  readonly storm?: boolean;
  readonly light?: boolean;
  readonly scenario?: string | true;
  /** The text of `--replay`, or else of `--scenario`. A pipe gives it only once. */
  readonly inputText?: string;
}

export interface SimOptions extends WorldOptions {
  readonly seed?: number;
  readonly seeds?: number;
  readonly minutes?: number;
  readonly hours?: number;
  readonly soak?: boolean;
  readonly first?: number;
  readonly workers?: number;
  readonly failures?: string;
  readonly trace?: string;
  readonly log?: string;
  readonly shrink?: string | true;
  readonly replay?: string;
  readonly page?: boolean;
  readonly worker?: boolean;
}

/** Options that exclude each other. */
const exclusive = [
  ["seed", "seeds", "minutes", "hours", "soak", "replay"],
  ["storm", "light"],
  ["trace", "log", "shrink", "page"],
  ["replay", "shrink"],
  ["page", "steps"],
  ["page", "seeds", "minutes", "hours", "soak"],
] as const;
/** Options that only Raft and Paxos simulations have. */
const clusterOptions = ["seconds", "steps", "storm", "light", "shrink", "replay"] as const;
/** Options that the file of `--replay` has already chosen. */
const storedOptions = ["mechanism", "agents", "seconds", "storm", "light", "scenario"] as const;
/** Options for a single run, and for many. */
const singleRunOptions = ["trace", "log", "shrink"] as const;
const manyRunsOptions = ["first", "workers", "failures"] as const;

export function checkOptions(options: SimOptions): void {
  if ((options.liars ?? options.lies) !== undefined && options.mechanism !== "pbft")
    throw usageFailure("Only pbft groups can have liars.", "Add --mechanism pbft.");
  if (options.mechanism !== "gossip" && (options.agents ?? 1) > limits.votersMax)
    throw usageFailure(`A group has up to ${limits.votersMax} agents.`, "Give fewer, or --mechanism gossip.");
  const given = (name: keyof SimOptions): boolean => options[name] !== undefined;
  const listed = (names: readonly string[]): string => {
    const flags = names.map((name) => `--${name}`);
    return `${flags.slice(0, -1).join(", ")} and ${flags.at(-1) ?? ""}`;
  };
  for (const names of exclusive) {
    if (names.filter(given).length > 1)
      throw usageFailure(`${listed(names)} exclude each other.`, "Give one of them.");
  }
  if (options.page === true && (options.seconds ?? 0) > 3600)
    throw usageFailure("The page plays up to 3,600 seconds.", "Give fewer.");
  const isOne = given("seed") || given("replay") || given("page");
  const one = singleRunOptions.find(given);
  if (one !== undefined && !isOne) throw usageFailure(`--${one} needs a single run.`, "Add --seed.");
  const many = manyRunsOptions.find(given);
  if (many !== undefined && isOne) throw usageFailure(`--${many} is for many runs.`, "Leave it out.");
  if (options.mechanism === "pbft" || options.mechanism === "gossip") checkPbftOrGossip(options);
}

function checkPbftOrGossip(options: SimOptions): void {
  if (options.page === true && (options.agents ?? 0) > 100)
    throw usageFailure("The page shows up to 100 agents.", "Give fewer.");
  const other = clusterOptions.find((name) => options[name] !== undefined);
  if (other !== undefined) {
    const hint = `Leave it out, or leave out --mechanism ${options.mechanism}.`;
    throw usageFailure(`--${other} is for raft and paxos.`, hint);
  }
  const strange = options.lies?.find((name) => !isLie(name));
  if (strange !== undefined)
    throw usageFailure(`Unknown lie: ${strange}.`, `There are ${lieNames.join(", ")}.`);
}

/** Says where a run does less than its options ask for. These are no errors, because scripts may rely on such runs. */
export function warningsFor(options: SimOptions): readonly string[] {
  const { liars = 0, agents } = options;
  const warnings: string[] = [];
  if (liars > 0 && agents === undefined)
    warnings.push(
      "A seed that draws a small group has fewer liars, since one member stays honest, but may have more than it tolerates. Add --agents.",
    );
  if (options.lies !== undefined && options.liars === undefined)
    warnings.push("Many seeds draw no liar. Add --agents 4 --liars 1.");
  if (agents !== undefined && liars >= agents)
    warnings.push(`One member stays honest, so there is room for ${counted(agents - 1, "liar")}.`);
  if (options.steps !== undefined && typeof options.scenario === "string")
    warnings.push("--steps can end a run before the scenario does. Later expectations are not checked.");
  const ignored = storedOptions.filter((name) => options[name] !== undefined).map((name) => `--${name}`);
  if (options.replay !== undefined && ignored.length > 0)
    warnings.push(`The file of --replay defines the run. Ignored: ${ignored.join(", ")}.`);
  return warnings;
}

export function isLie(name: string): name is LieName {
  return lieNames.some((known) => known === name);
}
