/**
 * Numbers the starts of an agent, which gossip calls generations. Each number must be higher than all before, or peers would apply old information
 * to the new process. We use the time of day, and store the last number in case the clock is set back.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { readOrEmpty } from "./cluster-file.ts";

const fileName = "life.json";

/** Returns the number for a new start, and stores it. */
export function nextGeneration(dataDir: string, nowMs: number): number {
  const path = join(dataDir, fileName);
  const life = Math.max(nowMs, lastGeneration(path) + 1);
  // Written without a sync, which would take longer than the rest of the start. If a power failure loses it, the time of day
  // is still enough.
  writeFileSync(path, `${JSON.stringify({ life })}\n`);
  return life;
}

/** 0 if unknown. Peers then tell this agent which number it must exceed. */
function lastGeneration(path: string): number {
  const life = readOrEmpty(path).get("life");
  return Number.isSafeInteger(life) ? (life as number) : 0;
}
