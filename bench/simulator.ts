/** How much faster than time whole clusters are simulated: `quorate sim` with a process for each processor, as in a hunt. */
import { execFile } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const program = fileURLToPath(new URL("../dist/cli/quorate.cjs", import.meta.url));

/** `light`: no faults, ten commands a second. `swarm`: what a hunt plays. */
export const simulatedLoads = {
  light: ["--light", "--seconds", "300"],
  swarm: ["--seconds", "20"],
} as const;

export interface SimulatorSpeed {
  readonly simulatedSeconds: number;
  /** Simulated, in one of ours. */
  readonly perSecond: number;
}

/** Five agents, always from the same seeds on. */
export async function benchSimulator(
  load: keyof typeof simulatedLoads,
  seeds: number,
): Promise<SimulatorSpeed> {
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
  const { simulatedSeconds } = counts;
  return { simulatedSeconds, perSecond: (simulatedSeconds * 1000) / milliseconds };
}
