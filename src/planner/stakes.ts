/** What the planner is asked, and what it answers. */
import { badOption, type OptionList, readOptions, shown } from "../core/arguments.ts";
import { limits } from "../core/limits.ts";
import type { Measured } from "./latency.ts";

/** What is at stake in one decision. Costs are in any unit, the same for all. */
export interface Stakes {
  /** The cost if two agents act on different values. `Infinity`: that must never happen. */
  readonly disagreement: number;
  /** The cost of each second of waiting. */
  readonly delayPerSecond: number;
  /** How members may fail. Default `crash`. */
  readonly faults?: "crash" | "lies" | undefined;
  /** How many may fail at once. Default 1. */
  readonly failures?: number | undefined;
  /** 99 % of the decisions have to be made within this time. */
  readonly deadlineMs?: number | undefined;
  /** An agent may see a value that is this old. */
  readonly staleMs?: number | undefined;
  /** How many agents need the value. Default 3. */
  readonly agents?: number | undefined;
  /** Others have to be able to verify later who said yes. */
  readonly proof?: boolean | undefined;
  /** For a matter of opinion. */
  readonly judgement?: Judgement | undefined;
}

export interface Judgement {
  /** The cost of a yes to a bad proposal, and of a no to a good one. */
  readonly wrong: number;
  readonly missed: number;
  readonly voters: number;
  /** Each voter's share of wrong answers, from 0 to 1. */
  readonly errorRate: number;
  /** The correlation of their errors, from 0 to 1. `worthOfVotes` measures it as `correlation`. */
  readonly together: number;
}

export interface Rejected {
  readonly mechanism: string;
  /** Absent if it can't do what is asked, or if its cost does not compare with the plan's. */
  readonly cost?: number | undefined;
  readonly why: string;
}

/** Chances, from 0 to 1. */
export interface Risks {
  /** That an agent which reads right after a write sees an older value. */
  readonly disagreement: number;
  /** That too few members are up, if each is down 1 % of the time. */
  readonly noQuorum: number;
  /** That a bad proposal gets a yes, and that a good one gets none. */
  readonly wrong?: number | undefined;
  readonly missed?: number | undefined;
}

interface Reasons {
  readonly because: readonly string[];
  readonly rejected: readonly Rejected[];
  /** Which other inputs would change the answer. For `impossible`, the smallest changes that would do. */
  readonly changes: readonly string[];
}

export interface PlanChoice {
  /** A name for `createConsensus`. */
  readonly mechanism: string;
  /** The size of the group. With `voting` or `attestation`: how many vote or check. */
  readonly members: number;
  /** How many have to say yes. With `paxos`: the `replicationQuorum`. */
  readonly threshold?: number | undefined;
  /** From the call to its answer, without the time that voters think. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Messages between agents for a single decision. Under load, batched decisions share them. */
  readonly messages: number;
  readonly risks: Risks;
  /** The expected cost of one decision. */
  readonly cost: number;
}

export type Plan = Reasons &
  (({ readonly kind: "plan" } & PlanChoice) | { readonly kind: "askAPerson" | "impossible" });

/** One data centre, and a disk in the cloud. */
export const usualMeasured: Measured = { roundTripMs: 1, syncMs: 2 };

const stakesList: OptionList<Stakes> = {
  of: "plan",
  noun: "option",
  like: "{ disagreement: 50, delayPerSecond: 0.1 }",
  names: {
    disagreement: true,
    delayPerSecond: true,
    faults: true,
    failures: true,
    deadlineMs: true,
    staleMs: true,
    agents: true,
    proof: true,
    judgement: true,
  },
};

const judgementList: OptionList<Judgement> = {
  of: "judgement",
  noun: "part",
  like: "{ wrong: 10, missed: 1, voters: 5, errorRate: 0.2, together: 0.3 }",
  names: { wrong: true, missed: true, voters: true, errorRate: true, together: true },
};

const measuredList: OptionList<Measured> = {
  of: "what was measured",
  noun: "part",
  like: "{ roundTripMs: 1, syncMs: 2 }",
  names: { roundTripMs: true, syncMs: true, roundTripMsP99: true, syncMsP99: true, verifyMs: true },
};

type WithoutDefault = "staleMs" | "judgement";
export type CheckedStakes = {
  readonly [Name in Exclude<keyof Stakes, WithoutDefault>]-?: NonNullable<Stakes[Name]>;
} & Pick<Stakes, WithoutDefault>;

/** Fills in the defaults. Throws `BAD_OPTION`. */
export function checkStakes(stakes: Stakes): CheckedStakes {
  const given = readOptions(stakesList, stakes);
  const { faults = "crash", proof = false, staleMs, judgement } = given;
  if (faults !== "crash" && faults !== "lies")
    throw badOption(`faults is ${shown(faults)}.`, 'Give "crash" or "lies".');
  if (typeof proof !== "boolean") throw badOption(`proof is ${shown(proof)}.`, "Give true or false.");
  return {
    disagreement: amount("disagreement", given.disagreement, Infinity),
    delayPerSecond: amount("delayPerSecond", given.delayPerSecond),
    faults,
    failures: whole("failures", given.failures ?? 1, 0, 1000),
    deadlineMs: amount("deadlineMs", given.deadlineMs ?? Infinity, Infinity),
    staleMs: staleMs === undefined ? undefined : amount("staleMs", staleMs, Infinity),
    agents: whole("agents", given.agents ?? 3, 1, 10_000),
    proof,
    judgement: judgement === undefined ? undefined : checkJudgement(judgement),
  };
}

function checkJudgement(judgement: unknown): Judgement {
  const { wrong, missed, voters, errorRate, together } = readOptions(judgementList, judgement);
  return {
    wrong: amount("wrong", wrong),
    missed: amount("missed", missed),
    voters: whole("voters", voters, 1, limits.motionVotersMax),
    errorRate: amount("errorRate", errorRate, 1),
    together: amount("together", together, 1),
  };
}

export function checkMeasured(measured: Measured): Measured {
  const given = readOptions(measuredList, measured);
  const [roundTripMs, syncMs] = [amount("roundTripMs", given.roundTripMs), amount("syncMs", given.syncMs)];
  const optional = (name: keyof Measured, least: number): number | undefined =>
    given[name] === undefined ? undefined : Math.max(least, amount(name, given[name]));
  return {
    roundTripMs,
    syncMs,
    roundTripMsP99: optional("roundTripMsP99", roundTripMs),
    syncMsP99: optional("syncMsP99", syncMs),
    verifyMs: optional("verifyMs", 0),
  };
}

function amount(name: string, value: unknown, most: number = Number.MAX_SAFE_INTEGER): number {
  if (typeof value === "number" && value >= 0 && value <= most) return value;
  throw badOption(
    `${name} is ${shown(value)}.`,
    `Give a number from 0${most === Infinity ? ", or Infinity" : ` to ${most}`}.`,
  );
}

function whole(name: string, value: unknown, least: number, most: number): number {
  if (Number.isInteger(value) && Number(value) >= least && Number(value) <= most) return Number(value);
  throw badOption(`${name} is ${shown(value)}.`, `Give a whole number from ${least} to ${most}.`);
}
