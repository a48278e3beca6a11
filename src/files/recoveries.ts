/** The data folder's record of `quorate recover --force`. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { GroupName } from "../core/ids.ts";
import { writeFileDurably } from "./durable-file.ts";

/** A log of all forced recoveries, for later investigation. */
export const recoveriesFile = "recoveries.jsonl";

/** One line per forced recovery of this data, and per later completion of one, for the agent's log. */
export function recoveriesOf(dataDir: string): readonly string[] {
  const path = join(dataDir, recoveriesFile);
  return existsSync(path)
    ? readFileSync(path, "utf8")
        .split("\n")
        .filter((line) => line.trim() !== "")
    : [];
}

/** The groups that the last recovery could not move to an unused index, because it lacked their machines. */
export function unmovedGroups(dataDir: string): readonly GroupName[] {
  return (JSON.parse(recoveriesOf(dataDir).at(-1) ?? "{}") as { unmoved?: GroupName[] }).unmoved ?? [];
}

export function addRecovery(dataDir: string, wallMs: number, fields: object): void {
  const lines = [...recoveriesOf(dataDir), JSON.stringify({ at: new Date(wallMs).toISOString(), ...fields })];
  writeFileDurably(join(dataDir, recoveriesFile), `${lines.join("\n")}\n`, 0o644);
}
