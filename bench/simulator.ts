/** How much faster than real time whole clusters are simulated: `quorate sim` with a process for each processor, as in a hunt. */
import { execFile } from "node:child_process";
import { availableParallelism } from "node:os";
import { promisify } from "node:util";

import { program } from "./quorate.ts";

/** `light`: no faults, ten commands a second. `swarm`: what a hunt plays. */
export const simulatedLoads = {
  light: ["--light", "--seconds", "300"],
  swarm: ["--seconds", "20"],
} as const;

/** Resolves to simulated seconds per real second, with five agents and always the same seeds. */
export async function benchSimulator(load: keyof typeof simulatedLoads, seeds: number): Promise<number> {
  const workers = String(availableParallelism());
  const args = ["--agents", "5", "--first", "1", "--seeds", String(seeds), "--workers", workers, "--json"];
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [program, "sim", ...simulatedLoads[load], ...args],
    { maxBuffer: 2 ** 26 },
  );
  const { counts, milliseconds } = JSON.parse(stdout) as {
    readonly counts: { readonly simulatedSeconds: number };
    readonly milliseconds: number;
  };
  return (counts.simulatedSeconds * 1000) / milliseconds;
}
