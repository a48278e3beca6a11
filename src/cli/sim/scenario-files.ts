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
  return files
    .toSorted()
    .map((file) => read(join(folder, file), { file, name: file.slice(0, -extension.length) }));
}

/** A scenario of the package, or a file. */
export function scenarioNamed(name: string): Scenario {
  const path = pathOf(name);
  return read(path, { file: path === name ? name : `${name}${extension}`, name });
}

export function scenarioText(name: string): string {
  return readFileSync(pathOf(name), "utf8");
}

function pathOf(name: string): string {
  const own = join(folder, `${name}${extension}`);
  if (/^[a-z\d-]+$/.test(name) && existsSync(own)) return own;
  if (existsSync(name)) return name;
  throw usageFailure(`There is no scenario or file ${name}.`, "`quorate sim --scenario` lists them.");
}

function read(path: string, names: { readonly file: string; readonly name: string }): Scenario {
  try {
    return parseScenario(readFileSync(path, "utf8"), names);
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    throw usageFailure(error.message, "docs/simulation.md explains the language.");
  }
}
