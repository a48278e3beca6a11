/** The faults of one round, drawn from its seed in advance, so that a round can be repeated. */
import type { Prng } from "../../src/core/prng.ts";
import type { AgentSettings } from "./agents.ts";

/** Descriptions for the report. */
export const faultKinds = {
  powerFailure: "is killed (kill -9), and loses what was not synced",
  restart: "is restarted in good order",
  pause: "is paused (SIGSTOP)",
  cutOff: "is cut off from the others",
  deaf: "receives nothing from the others",
  mute: "can't send to the others",
  loneLink: "loses its link to one other",
  slowLinks: "has slow and narrow links",
  connectionsCut: "has all its connections cut",
  connectionsForgotten: "has dead connections without notice",
  clientsCutOff: "can't be reached by clients",
  diskHangs: "has a disk that hangs",
  diskFails: "has a disk that fails",
  diskFull: "has a full disk",
  diskSlow: "has a slow disk",
  handOver: "is asked to lead",
  blackout: "and all others are killed",
} as const;

export type FaultKind = keyof typeof faultKinds;

export interface Fault {
  readonly kind: FaultKind;
  readonly atMs: number;
  readonly forMs: number;
  /** Selects the agent, from 0 up to but excluding 1. */
  readonly which: number;
  /** Whether to select the current leader if possible. */
  readonly prefersLeader: boolean;
}

export interface Plan {
  readonly seed: number;
  /** One for each agent. */
  readonly settings: readonly AgentSettings[];
  /** Whether all connections use TLS. */
  readonly hasKeys: boolean;
  readonly faults: readonly Fault[];
}

/** There are no faults in this last part of a round. */
const calmMs = 4000;

export function drawPlan(seed: number, durationMs: number, prng: Prng): Plan {
  const mayBlackOut = prng.chance(0.3);
  const kinds = (Object.keys(faultKinds) as FaultKind[]).filter((kind) => kind !== "blackout" || mayBlackOut);
  // Each round leaves out some kinds of faults, so that the others also occur without them. Power failures are always included.
  const used = kinds.filter((kind) => prng.chance(0.6) || kind === "powerFailure");
  const gapMs = prng.pick([400, 1000, 2500]);
  const faults: Fault[] = [];
  for (let atMs = 1500; atMs < durationMs - calmMs; atMs += prng.exponential(gapMs)) {
    // We use fewer blackouts, since they hide the effects of other faults.
    const kind = prng.pick(used);
    if (kind === "blackout" && prng.chance(0.7)) continue;
    faults.push({
      kind,
      atMs,
      forMs: Math.min(200 + prng.exponential(1500), durationMs - calmMs - atMs),
      which: prng.unit(),
      prefersLeader: prng.chance(0.5),
    });
  }
  const settings = drawSettings(prng.pick([3, 3, 5]), prng);
  return { seed, settings, hasKeys: prng.chance(0.4), faults };
}

/** Timeouts may differ between agents, so that some notice problems later than others. */
function drawSettings(agents: number, prng: Prng): AgentSettings[] {
  const timeouts = (): readonly [number, number] =>
    prng.pick([
      [150, 300],
      [150, 300],
      [300, 600],
      [1000, 1500],
    ]);
  const electionTimeoutMs = prng.chance(0.5) ? undefined : timeouts();
  const leaseReads = prng.chance(0.4);
  const snapshotLogBytes = prng.pick([8192, 65_536, 1 << 20, 32 << 20]);
  const logHeldBytes = prng.pick([8192, 65_536, 256 << 20]);
  const each = Array.from({ length: agents }, () => electionTimeoutMs ?? timeouts());
  const mechanism = prng.chance(0.5) ? "paxos" : "raft";
  return each.map((own) => {
    return { mechanism, electionTimeoutMs: own, leaseReads, snapshotLogBytes, logHeldBytes };
  });
}
