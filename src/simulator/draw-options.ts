/**
 * Draws the options of a run from its seed. Some runs have no faults, some have many of one kind, some have all kinds: many
 * bugs only show where other faults don't interfere (Groce and others, "Swarm Testing", 2012). A storm has nearly all kinds
 * of faults, since some bugs need three at the same time. Loss, repeats, spikes and suspensions are drawn as in other runs.
 */
import { Prng } from "../core/prng.ts";
import { quorumOf, type QuorumSizes } from "../core/quorum.ts";
import type { LogMechanism } from "../log/options.ts";
import { happens, never, type Recurring } from "./faults/recurring.ts";
import {
  plainWorld,
  type ClientOptions,
  type DiskFaultOptions,
  type HolderOptions,
  type LinkFaultOptions,
  type LogParameters,
  type NetworkOptions,
  type SimulationChoices,
  type SimulationOptions,
} from "./options.ts";
import { streamOf } from "./world/streams.ts";

/** With this drift the fastest and the slowest clock differ by just as much as leases allow (`clockDriftPercentMax`). */
const driftMillionthsMax = 47_000;

/** The options of a seed. The same seed and choices always give the same options. */
export function drawOptions(seed: number, choices: SimulationChoices = {}): SimulationOptions {
  const { mechanism = "raft", agents = 5, seconds = 60, profile, scenario } = choices;
  if (scenario !== undefined) return scenario.world(scenarioWorld(seed, mechanism));
  if (profile !== "light") return new Swarm(seed, profile === "storm").options(seed, choices);
  return { ...plainWorld, seed, mechanism, agents, faultSeconds: seconds };
}

/** No random faults; only the speed of network and disks comes from the seed. */
function scenarioWorld(seed: number, mechanism: LogMechanism): SimulationOptions {
  const { log, network, clients } = plainWorld;
  const prng = new Prng(seed);
  return {
    ...plainWorld,
    seed,
    mechanism,
    agents: 3,
    // More does not fit into a block of the simulated journal.
    log: { ...log, limits: { ...log.limits, appendBytesMax: 16_384 } },
    faultSeconds: 0,
    convergeSeconds: 10,
    turnDelayMicros: prng.pick([0, 10, 100]),
    clockDriftMillionths: prng.pick([0, 100, 20_000]),
    network: {
      ...network,
      delayMeanMicros: prng.pick([50, 300, 2000]),
      repeatRate: prng.pick([0, 0.01]),
      ordered: prng.chance(0.5),
    },
    disk: { syncMeanMicros: prng.pick([50, 150, 1000]), crashSectorBytes: prng.pick([512, 4096]) },
    clients: { ...clients, count: 4, intervalMillis: 20, keys: 3, readShare: 0.3, patienceMillis: 200 },
  };
}

class Swarm {
  readonly #prng: Prng;
  readonly #isStorm: boolean;

  constructor(seed: number, isStorm: boolean) {
    this.#prng = new Prng(seed);
    this.#isStorm = isStorm;
  }

  /** Whether the run has a kind of fault. */
  #has(likelihood: number): boolean {
    return this.#isStorm || this.#prng.chance(likelihood);
  }

  #recurring(likelihood: number, every: readonly number[], lasts: readonly number[] = [0]): Recurring {
    const prng = this.#prng;
    return this.#has(likelihood) ? { everySeconds: prng.pick(every), lastsSeconds: prng.pick(lasts) } : never;
  }

  options(seed: number, choices: SimulationChoices): SimulationOptions {
    const prng = this.#prng;
    const { mechanism = "raft" } = choices;
    const agents =
      choices.agents ?? prng.pick(this.#isStorm ? [2, 3, 4, 5, 5, 6] : [1, 2, 3, 3, 3, 4, 5, 5, 5]);
    const network = this.#network();
    const clients = this.#clients();
    const features = streamOf(seed, "features");
    return {
      seed,
      mechanism,
      agents,
      faultSeconds: choices.seconds ?? prng.between(5, 20),
      convergeSeconds: 60,
      turnDelayMicros: prng.pick([0, 10, 100, 1000]),
      ...this.#members(mechanism, agents),
      ...this.#settings(agents),
      network,
      partitions: { ...this.#recurring(0.6, [0.5, 2, 5], [0.2, 1, 4]), oneWayShare: prng.pick([0, 0.3, 1]) },
      links: this.#links(streamOf(seed, "terms")),
      crashes: this.#recurring(0.7, [0.3, 1, 4], [0.05, 0.5, 3]),
      pauses: this.#recurring(0.5, [0.5, 2, 5], [0.1, 0.4, 2]),
      campaigns: this.#recurring(0.2, [0.5, 3]),
      transfers: this.#recurring(0.3, [0.3, 2]),
      badMoments: this.#has(0.4) ? prng.pick([0.01, 0.05, 0.2]) : 0,
      disk: { syncMeanMicros: prng.pick([50, 150, 1000, 10_000]), crashSectorBytes: prng.pick([512, 4096]) },
      snapshots: {
        logBytes: prng.pick([200, 1000, 1000, 5000, 30_000]),
        patienceMax: prng.pick([1, 1.5, 4]),
        // A state that remembers request ids is large. Sending it in the smallest pieces would take minutes.
        pieceBytes: prng.pick(happens(clients.restarts) ? [1000, 100_000] : [64, 200, 1000, 100_000]),
        extraSteps: prng.pick([0, 0, 30, 1000]),
        early: features.chance(0.3),
      },
      snapshotsByHand: this.#recurring(0.2, [0.3, 2]),
      clients,
      holders: this.#holders(features),
      idleTimes: this.#recurring(0.7, [1, 2, 4], [0.5, 1, 3]),
      log: this.#log(network),
    };
  }

  /** Changes of members, and what depends on them. */
  #members(mechanism: LogMechanism, agents: number) {
    const prng = this.#prng;
    const memberChanges = this.#recurring(0.4, [0.3, 1, 4]);
    const areFixed = !happens(memberChanges);
    const joiners = areFixed ? 0 : prng.between(0, agents - 1);
    // The first wire version has no Multi-Paxos messages.
    const earlierAgents = mechanism === "raft" && prng.chance(0.15) ? prng.between(1, agents) : 0;
    // With changing members we don't know yet which agents will be the quorum that recovers.
    const healing = this.#has(0.5) || !areFixed ? "everybody" : "quorum";
    // Members can't change while some agents speak an earlier version.
    const diskFaults = this.#diskFaults(healing === "everybody" && earlierAgents === 0, areFixed);
    const { damage } = diskFaults;
    const quorums = mechanism === "paxos" ? this.#quorums(agents - joiners) : undefined;
    // A group converges around a hub only if the hub leads. Raft may elect nobody then, an empty agent needs a leader that reaches
    // it, and with quorums of two another agent could lead with the hub alone.
    const mayHaveHub = mechanism === "paxos" && areFixed && !happens(damage);
    const hasHub = mayHaveHub && quorumOf(agents, quorums, "replication") > 2 && prng.chance(0.5);
    return {
      memberChanges,
      joiners,
      earlierAgents,
      healing: hasHub ? "hub" : healing,
      diskFaults,
      quorums,
      // The second group does not replace members that are wiped in the first.
      hasNeighbour: areFixed && !(happens(damage) && damage.repaired) && prng.chance(0.5),
    } as const;
  }

  /** What agents are configured with, and their clocks. Reads by lease need clocks that neither jump nor stop (docs/operations.md). */
  #settings(agents: number) {
    const prng = this.#prng;
    const each = <Value>(draw: () => Value): readonly Value[] => Array.from({ length: agents }, draw);
    const settingsChange = prng.chance(0.5);
    const priorities = prng.chance(0.3) ? each(() => prng.between(1, 100)) : [];
    // At most one agent has priority 0: if only such agents were left, the group would have no leader.
    const hasPriorityZero = !settingsChange && prng.chance(0.5);
    const leaseShare = prng.chance(0.4) ? prng.pick([1, 0.7, 0.5]) : 0;
    const leases = each(() => prng.chance(leaseShare));
    const haveLeases = leases.includes(true);
    const suspensions = haveLeases && prng.chance(0.4) ? this.#recurring(1, [0.5, 2], [0.2, 1]) : never;
    const hasTimeFaults = this.#has(0.65);
    const mayJump = hasTimeFaults && !haveLeases;
    return {
      settingsChange,
      priorities: priorities.map((priority, at) => (hasPriorityZero && at === 0 ? 0 : priority)),
      leases: haveLeases ? leases : [],
      clockDriftMillionths: prng.pick(haveLeases ? [0, 20_000, driftMillionthsMax] : [0, 100, 20_000]),
      suspensions,
      // A wall clock that was set back could hide the suspension.
      wallJumps: happens(suspensions) ? never : this.#recurring(0.3, [1, 5]),
      loopStalls: hasTimeFaults ? this.#recurring(0.4, [0.2, 1, 4], [0.02, 0.2, 1]) : never,
      clockJumps: mayJump ? this.#recurring(0.4, [0.5, 2, 5], [0.1, 1, 10]) : never,
      clockStalls: mayJump ? this.#recurring(0.4, [0.5, 2, 5], [0.02, 0.2, 1]) : never,
    };
  }

  #network(): NetworkOptions {
    const prng = this.#prng;
    return {
      delayMinMicros: prng.pick([20, 100, 500, 5000]),
      delayMeanMicros: prng.pick([50, 300, 2000, 10_000]),
      spikeRate: prng.chance(0.5) ? prng.pick([0.001, 0.01, 0.05]) : 0,
      spikeMicros: prng.pick([20_000, 200_000, 1_000_000]),
      lossRate: prng.chance(0.6) ? prng.pick([0.001, 0.01, 0.1, 0.3]) : 0,
      repeatRate: prng.chance(0.6) ? prng.pick([0.001, 0.05, 0.3]) : 0,
      ordered: prng.chance(0.3),
    };
  }

  #links(terms: Prng): LinkFaultOptions {
    const prng = this.#prng;
    if (!this.#has(0.65)) return plainWorld.links;
    return {
      delays: prng.pick(["exponential", "exponential", "constant", "uniform", "heavyTailed"]),
      chainedShare: prng.pick([0, 0.2, 0.5]),
      partialShare: prng.pick([0, 0.2, 0.5]),
      clogs: this.#recurring(0.5, [0.3, 1, 4], [0.05, 0.3, 2]),
      repeatDelayMicros: prng.pick([0, 0, 300_000, 3_000_000]),
      lostTermShare: terms.chance(0.2) ? terms.pick([0.3, 0.7]) : 0,
    };
  }

  /** `repairable`: damaged agents can be removed and added again. Without that, only runs with fixed members have damage. */
  #diskFaults(repairable: boolean, areMembersFixed: boolean): DiskFaultOptions {
    const prng = this.#prng;
    const always = {
      failures: this.#recurring(0.2, [2, 8], [0.1, 0.5]),
      hangs: this.#recurring(0.3, [1, 4], [0.1, 0.6, 3]),
    };
    if (!this.#has(0.65)) return { ...plainWorld.diskFaults, ...always };
    const damage = repairable || areMembersFixed ? this.#recurring(0.4, [0.5, 2, 5], [0, 0.1, 1]) : never;
    return {
      ...always,
      afterFailedSync: prng.pick(["newBytes", "oldBytes"]),
      slowness: this.#recurring(0.4, [1, 4], [0.2, 1, 3]),
      full: this.#recurring(0.25, [1, 4], [0.2, 1, 3]),
      damage: { ...damage, repaired: repairable },
    };
  }

  /** Mostly majorities, else any sizes that this many founders may choose. */
  #quorums(founders: number): QuorumSizes | undefined {
    const prng = this.#prng;
    if (founders < 3 || prng.chance(0.75)) return undefined;
    const replicationQuorum = prng.between(1, founders);
    return { replicationQuorum, electionQuorum: prng.between(founders + 1 - replicationQuorum, founders) };
  }

  #clients(): ClientOptions {
    const prng = this.#prng;
    return {
      count: prng.between(1, 5),
      intervalMillis: prng.pick([5, 30, 100]),
      inFlightMax: prng.pick([1, 4, 16]),
      keys: prng.pick([1, 3, 20]),
      readShare: prng.pick([0, 0.2, 0.5]),
      patienceMillis: prng.pick([200, 600, 2000]),
      restarts: this.#recurring(0.4, [2, 8]),
    };
  }

  #holders(features: Prng): HolderOptions {
    const prng = this.#prng;
    if (!prng.chance(0.4)) return plainWorld.holders;
    const everything = ["lock", "turns", "seats", "gate", "gate", "task", "task", "vote", "areas"] as const;
    return {
      // Testing the order of a line takes a holder and two waiters.
      count: prng.between(3, 5),
      wanted: prng.chance(0.3) ? everything : [prng.pick(everything)],
      ttlMillis: prng.pick([150, 500, 1500]),
      ends: this.#recurring(0.5, [1, 3]),
      stops: this.#recurring(0.7, [0.3, 1, 3], [0.2, 1]),
      suspendedShare: prng.pick([0, 0.3]),
      badMoments: prng.pick([0, 0.05, 0.2]),
      stays: features.chance(0.5),
    };
  }

  /** Timeouts that fit the network, as an operator would choose them; some are too tight. In most runs, idle groups hibernate. */
  #log({ delayMinMicros, delayMeanMicros }: NetworkOptions): LogParameters {
    const prng = this.#prng;
    const roundTripMs = Math.ceil(((delayMinMicros + delayMeanMicros) * 2) / 1000);
    const heartbeatMs = Math.max(prng.pick([10, 20, 50]), roundTripMs);
    const electionMs = heartbeatMs * prng.pick([3, 5, 10]);
    return {
      electionTimeoutMs: [electionMs, electionMs * 2],
      heartbeatMs,
      limits: {
        appendBytesMax: prng.pick([512, 2048, 16_384]),
        inFlightAppendsMax: prng.pick([1, 2, 8, 64]),
        inFlightBytesMax: prng.pick([1024, 16_384]),
        uncommittedBytesMax: prng.pick([8192, 65_536]),
        applyBytesMax: prng.pick([512, 4096, 65_536]),
        logTailBytesMax: prng.pick([1024, 8192, 65_536]),
        checkpointEntriesMax: prng.pick([1, 7, 64]),
        inFlightEntriesMax: prng.pick([3, 50, 1000]),
        logKeptBytesMax: prng.pick([200, 2048, 65_536]),
        logHeldBytesMax: prng.pick([1000, 8192, 65_536]),
      },
      hibernation: prng.chance(0.8)
        ? { quietBeats: prng.pick([1, 1, 3]), renewalMs: prng.pick([300, 2000, 60_000]) }
        : undefined,
      thrift: prng.chance(0.3)
        ? { deferralMsMax: prng.pick([10, 50]), steadyAfterMs: prng.pick([0, 0, 20]) }
        : undefined,
    };
  }
}
