/** Loads scenarios: those of the package, and users' own files. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { parseScenario, type Scenario, ScenarioError } from "../../simulator/index.ts";
import { usageFailure } from "../failure.ts";
import { packageRoot } from "../package-root.ts";

const folder = join(packageRoot, "test", "scenarios");
const extension = ".txt";

/** The package's scenarios, by name. */
export function ownScenarios(): readonly Scenario[] {
  const files = readdirSync(folder).filter((file) => file.endsWith(extension));
  return files.toSorted().map((file) => scenarioNamed(file.slice(0, -extension.length)));
}

/** A scenario of the package, or a file. */
export function scenarioNamed(name: string, text: string = scenarioText(name)): Scenario {
  try {
    return parseScenario(text, { file: isOwn(name) ? `${name}${extension}` : name, name });
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    throw usageFailure(error.message, "docs/simulation.md in the repository explains the language.");
  }
}

export function scenarioText(name: string): string {
  return readFileSync(scenarioPath(name), "utf8");
}

export function scenarioPath(name: string): string {
  if (isOwn(name)) return join(folder, `${name}${extension}`);
  if (existsSync(name)) return name;
  throw usageFailure(`There is no scenario or file ${name}.`, "`quorate sim --scenario` lists them.");
}

function isOwn(name: string): boolean {
  return /^[a-z\d-]+$/.test(name) && existsSync(join(folder, `${name}${extension}`));
}
