/**
 * What quorums of other sizes save and cost, in simulated clusters of five agents: a write waits for fewer of them, and in exchange more
 * of them have to be there for a leader to be elected. Simulated, because links here are too fast and too alike to show it.
 */
import { drawOptions, Simulation, type SimulationOptions } from "../dist/simulator/index.js";

export interface QuorumsMeasured {
  /** From the leader's log to the decision. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** While agents come and go: the mean share of tenths of a second in which a write was decided. 0 to 1. */
  readonly servedShare: number;
}

const calmSeeds = [1, 2, 3];
/** Who is down when, and for how long nobody leads, differs a lot from run to run. */
const restlessSeeds = Array.from({ length: 20 }, (_, at) => at + 1);
const seconds = 30;
const windowMicros = 100_000;

export function benchQuorums(
  replicationQuorum: number,
  electionQuorum: number,
  progress: (line: string) => void,
): QuorumsMeasured {
  const quorums = { replicationQuorum, electionQuorum };
  let count = 0;
  const play = (world: SimulationOptions): readonly Decided[] => {
    const total = calmSeeds.length + restlessSeeds.length;
    progress(`quorums: ${replicationQuorum} and ${electionQuorum} of 5, run ${++count}/${total}`);
    return decisions({ ...world, quorums });
  };
  const calm = calmSeeds.flatMap((seed) => play(worldOf(seed)));
  const waits = calm.map(({ waitedMicros }) => waitedMicros / 1000).toSorted((a, b) => a - b);
  const crashes = { everySeconds: 5, lastsSeconds: 5 };
  const served = restlessSeeds.map((seed) => {
    const restless = play({ ...worldOf(seed), crashes });
    const windows = new Set(restless.map(({ atMicros }) => Math.floor(atMicros / windowMicros)));
    return windows.size / ((seconds * 1_000_000) / windowMicros);
  });
  return {
    p50Ms: waits[Math.floor(waits.length / 2)] ?? Number.NaN,
    p99Ms: waits[Math.floor(waits.length * 0.99)] ?? Number.NaN,
    servedShare: served.reduce((sum, share) => sum + share, 0) / served.length,
  };
}

/** Links on which a message takes 2 ms and 8 ms more on average; four clients that each write every 20 ms. */
function worldOf(seed: number): SimulationOptions {
  const light = drawOptions(seed, { mechanism: "paxos", profile: "light", agents: 5, seconds });
  return {
    ...light,
    network: { ...light.network, delayMinMicros: 2000, delayMeanMicros: 8000, ordered: false },
    clients: { ...light.clients, count: 4, intervalMillis: 20 },
    // More would not fit into a block of a simulated journal.
    log: { ...light.log, limits: { ...light.log.limits, appendBytesMax: 16_384 } },
  };
}

interface Decided {
  readonly atMicros: number;
  /** Since its leader had it in its log. */
  readonly waitedMicros: number;
}

/** The batches that a leader both appended and committed, up to the end of the faults. */
function decisions(options: SimulationOptions): readonly Decided[] {
  const appendedAt = new Map<number, number>();
  const decided: Decided[] = [];
  let isOver = false;
  const { failure } = new Simulation(options, {
    trace: (line) => {
      if (!/"name":"(replicate|commit|becomeLeader|faultsEnd)"/.test(line) || isOver) return;
      const event = JSON.parse(line) as {
        time: number;
        name: string;
        role?: string;
        last?: number;
        commit?: number;
      };
      const { time, name, role, last = 0, commit = 0 } = event;
      if (name === "faultsEnd") isOver = true;
      if (name === "becomeLeader") appendedAt.clear();
      if (name === "replicate") appendedAt.set(last, time);
      if (name !== "commit" || role !== "leader") return;
      for (const [index, since] of appendedAt) {
        if (index > commit) break;
        appendedAt.delete(index);
        decided.push({ atMicros: time, waitedMicros: time - since });
      }
    },
  }).run();
  if (failure !== undefined) throw failure.error;
  return decided;
}
