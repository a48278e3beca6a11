/** Runs seeds in child processes, one per worker: the parent sends seeds, and the child runs them one by one. */
import { fork } from "node:child_process";
import { once } from "node:events";

import { refusal, type ExitCode, exitCodes } from "../failure.ts";
import { mainFile } from "../package-root.ts";
import type { SeedResult } from "./reports.ts";
import { runnerFor, type SeedRunner } from "./runners.ts";
import type { WorldOptions } from "./sim-options.ts";

/**
 * V8 flags. Runs create many short-lived objects, and with a larger young generation they are collected less often. In its first half minute a
 * process mostly compiles, and with less inlining there is less to compile. Helper threads would only take time from the other workers.
 */
const workerNodeFlags: readonly string[] = [
  "--single-threaded",
  "--min-semi-space-size=16",
  "--max-semi-space-size=16",
  "--max-inlined-bytecode-size-cumulative=500",
];

/** Runs one seed at a time. Gives undefined if interrupted. */
export interface SeedWorker {
  run(seed: number): Promise<SeedResult | undefined>;
  close(): void;
}

interface SeedRequest {
  readonly seed: number;
  readonly world: WorldOptions;
}

export function localWorker(runner: SeedRunner, interrupts: AbortSignal): SeedWorker {
  return { run: (seed) => runner.runSeed(seed, interrupts), close: () => {} };
}

export function childWorker(world: WorldOptions, interrupts: AbortSignal): SeedWorker {
  const child = fork(mainFile, ["sim", "--worker"], {
    // JSON can't encode Infinity and errors.
    serialization: "advanced",
    execArgv: [...workerNodeFlags, ...process.execArgv],
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  // No `Promise.race` with the exit: that promise would keep every result.
  let answer: ((result?: SeedResult) => void) | undefined;
  child.on("message", (result) => answer?.(result as SeedResult));
  child.once("exit", () => answer?.());
  const close = (): void => {
    if (child.connected) child.disconnect();
  };
  // The terminal sends Ctrl-C to the child as well, but the child leaves its handling to this process.
  interrupts.addEventListener("abort", close, { once: true });
  const runThere = async (seed: number): Promise<SeedResult | undefined> => {
    const result = await new Promise<SeedResult | undefined>((resolve) => {
      answer = resolve;
      // An error means that the child has ended.
      child.send({ seed, world } satisfies SeedRequest, (error) => error && resolve(undefined));
    });
    if (result !== undefined || interrupts.aborted) return result;
    throw refusal("INTERNAL", `A worker process ended while it ran seed ${seed}.`, "Replay it with --seed.");
  };
  return { run: runThere, close };
}

/** The child's side: runs seeds until the parent is gone. */
export async function serveParent(): Promise<ExitCode> {
  const gone = new AbortController();
  if (!process.connected) return exitCodes.ok;
  process.once("disconnect", () => gone.abort());
  let runner: SeedRunner | undefined;
  process.on("message", (order) => {
    const { seed, world } = order as SeedRequest;
    runner ??= runnerFor(world);
    void runner.runSeed(seed, gone.signal).then((result) => {
      // The parent may end at any time; then the result is not needed.
      if (process.connected) process.send?.(result, undefined, undefined, () => {});
    });
  });
  await once(gone.signal, "abort");
  return exitCodes.ok;
}
