/** The data folder's record of `quorate recover --force`. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** A log of all forced recoveries, for later investigation. */
export const recoveriesFile = "recoveries.jsonl";

/** One line per forced recovery of this data, for the agent's log. */
export function recoveriesOf(dataDir: string): readonly string[] {
  const path = join(dataDir, recoveriesFile);
  return existsSync(path) ? readFileSync(path, "utf8").trimEnd().split("\n") : [];
}
