/**
 * Probes estimate how fast agents in Node could be on this machine now. They are skeletons of Raft and PBFT, with a fixed leader and
 * no fault handling. They are no part of the project; where their files are absent, their columns stay empty.
 */
import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

type Probe = "raft" | "pbft";

const folderOfProbes =
  process.env["QUORATE_LIMIT_PROBES"] ?? fileURLToPath(new URL("../../shared/limits", import.meta.url));

const fileOf = (probe: Probe): string => join(folderOfProbes, `${probe}-limit.mjs`);

export interface LimitResult {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export function hasProbe(probe: Probe): boolean {
  return existsSync(fileOf(probe));
}

/** `isDurable`: the probe's members sync before they answer. */
export async function measureLimit(
  probe: Probe,
  parentFolder: string,
  callers: number,
  seconds: number,
  isDurable: boolean,
): Promise<LimitResult> {
  const folder = mkdtempSync(join(parentFolder, "limit-"));
  try {
    const sync = {
      raft: [`sync=${isDurable ? "cb" : "none"}`, "pre=1"],
      pbft: [`durable=${isDurable ? 1 : 0}`],
    };
    const args = [fileOf(probe), ...sync[probe], `secs=${seconds}`, `clients=${callers}`, "repeats=1"];
    const output = await new Promise<string>((resolve, reject) => {
      execFile(process.execPath, args, { env: { ...process.env, LIMIT_DATA: folder } }, (error, stdout) =>
        error === null ? resolve(stdout) : reject(new Error(`The ${probe} probe failed.`, { cause: error })),
      );
    });
    const line = output.split("\n").find((text) => text.startsWith("{"));
    const { ops, p50ms, p99ms } = JSON.parse(line ?? "{}") as { ops: number; p50ms: number; p99ms: number };
    return { perSecond: ops, p50Ms: p50ms, p99Ms: p99ms };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
