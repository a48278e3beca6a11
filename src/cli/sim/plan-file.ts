/** Files for runs that `--shrink` has reduced, since their seed no longer describes them. */
import { readFileSync } from "node:fs";

import { shellQuoted } from "../../core/shell-quoted.ts";
import {
  drawOptions,
  type RunPlan,
  type Scenario,
  Simulation,
  worldOf,
  worldText,
} from "../../simulator/index.ts";
import { usageFailure } from "../failure.ts";
import { scenarioNamed } from "./scenario-files.ts";

const planVersion = 1;

interface PlanFile extends RunPlan {
  readonly version: number;
  readonly scenario?: string;
  /** The run's hash. The same code produces it again. */
  readonly hash: string;
}

export function planText(plan: RunPlan, scenario: Scenario | undefined, hash: string): string {
  const file: PlanFile = {
    version: planVersion,
    ...(scenario !== undefined && { scenario: scenario.name }),
    hash,
    ...plan,
  };
  return `${worldText(file, 2)}\n`;
}

/** How the user starts the simulator. Only the repository has the script, which builds first. */
export const simInvocation: string =
  process.env["npm_lifecycle_event"] === "sim" ? "npm run sim --" : "npx quorate sim";

/** The command that replays a plan's file. */
export function replayOf(path: string): string {
  return `${simInvocation} --replay ${shellQuoted(path)}`;
}

export function readPlan(
  path: string,
  text: string = readFileSync(path, "utf8"),
): {
  readonly plan: RunPlan;
  readonly scenario: Scenario | undefined;
  readonly hash: string | undefined;
} {
  const file = parsed(text) as Partial<PlanFile> | undefined;
  const { version, options, kept, scenario, hash } = file ?? {};
  if (version !== planVersion || !options || !canStart({ options, kept })) {
    throw usageFailure(
      `${path} has no run that this version can replay.`,
      "Create a new one: `quorate sim --seed <n> --shrink`.",
    );
  }
  return {
    plan: { options, kept },
    scenario: scenario === undefined ? undefined : scenarioNamed(scenario),
    hash,
  };
}

/** The file may be of another version, or edited by hand. */
function canStart({ options, kept }: RunPlan): boolean {
  const wanted = Object.keys(drawOptions(0, { profile: "light" }));
  if (wanted.some((option) => !Object.hasOwn(options, option))) return false;
  try {
    new Simulation(options, { kept });
    return true;
  } catch {
    return false;
  }
}

function parsed(text: string): unknown {
  try {
    return worldOf(text) ?? undefined;
  } catch {
    return undefined;
  }
}
