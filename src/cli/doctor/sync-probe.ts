/**
 * Measures how long a sync takes, in a process of its own: a process can't end before its last sync does, and on a hanging disk that may
 * take hours.
 */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import type * as Fs from "node:fs";
import { join } from "node:path";

import { limits } from "../../core/limits.ts";
import { syncReport, type SyncReport } from "../../files/sync-times.ts";
import { answerTimer } from "../../platform/timer.ts";

export type SyncProbeResult =
  | { readonly kind: "synced"; readonly syncs: SyncReport }
  /** No answer in time. */
  | { readonly kind: "hangs"; readonly ms: number }
  /** The folder is not writable. */
  | { readonly kind: "refused"; readonly error: string };

/** What the child process prints. */
type ProbeOutput = { readonly times: readonly number[] } | { readonly error: string };

const timeoutMs = 5000;

/** Syncs a small temporary file in that folder, for at most a second unless the disk hangs. */
export async function probeSyncs(folder: string): Promise<SyncProbeResult> {
  const path = join(folder, `doctor-${randomBytes(4).toString("hex")}.probe`);
  const script = `(${timeSyncs.toString()})(require("node:fs"), ${JSON.stringify(path)}, ${limits.sectorBytes})`;
  // In a session of its own, so that closing the terminal does not wait for it.
  const child = spawn(process.execPath, ["--eval", script], {
    stdio: ["ignore", "pipe", "ignore"],
    detached: true,
    windowsHide: true,
  });
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    // It could not be started, and may have no pipe. The error follows.
    if (child.pid === undefined) return;
    let text = "";
    child.stdout.setEncoding("utf8").on("data", (part: string) => (text += part));
    const late = answerTimer(timeoutMs, () => {
      child.removeAllListeners("close").kill("SIGKILL");
      child.stdout.destroy();
      child.unref();
      resolve({ kind: "hangs", ms: timeoutMs });
    });
    child.once("close", () => {
      late.clear();
      resolve(probedFrom(text));
    });
  });
}

function probedFrom(text: string): SyncProbeResult {
  const said = JSON.parse(
    text === "" ? '{"error":"the process that measures syncs ended without an answer"}' : text,
  ) as ProbeOutput;
  if ("error" in said) return { kind: "refused", error: said.error };
  return { kind: "synced", syncs: syncReport(Float64Array.from(said.times)) };
}

/**
 * Writes as a journal does: sectors of a file of fixed length, with one sync each. It is passed to the child process as source text, so it
 * must not use anything from outside.
 */
function timeSyncs(fs: typeof Fs, path: string, sectorBytes: number): void {
  const [fileBytes, syncsMax, msMax] = [1024 * 1024, 64, 1000];
  const { fdatasyncSync, openSync, unlinkSync, writeSync } = fs;
  const say = (said: ProbeOutput): boolean => process.stdout.write(JSON.stringify(said));
  try {
    const file = openSync(path, "wx", 0o600);
    // Unlinked at once, so that no file is left even if this process is killed.
    unlinkSync(path);
    writeSync(file, new Uint8Array(fileBytes));
    fdatasyncSync(file);
    const sector = new Uint8Array(sectorBytes);
    const times: number[] = [];
    const endsAtMs = performance.now() + msMax;
    while (times.length < syncsMax && (times.length === 0 || performance.now() < endsAtMs)) {
      writeSync(file, sector, 0, sectorBytes, (times.length * sectorBytes) % fileBytes);
      const startedAtMs = performance.now();
      fdatasyncSync(file);
      times.push(performance.now() - startedAtMs);
    }
    say({ times });
  } catch (error) {
    say({ error: error instanceof Error ? error.message : String(error) });
  }
}
