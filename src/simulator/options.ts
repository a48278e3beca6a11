/** The options of a run. `draw-options.ts` draws them from its seed. */
import { limits } from "../core/limits.ts";
import type { QuorumSizes } from "../core/quorum.ts";
import {
  logLimits,
  logTimings,
  type HibernationOptions,
  type ThriftOptions,
  type LogLimits,
  type LogMechanism,
} from "../log/options.ts";
import { never, type Recurring } from "./faults/recurring.ts";
import type { Resource } from "./holders/lease-use.ts";
import type { Scenario } from "./scenarios/parser.ts";

/**
 * Distribution of delays around their mean. `heavyTailed` (Pareto): most are short, but one in a hundred is over nine times the
 * mean. So the slowest message dominates a wait for several.
 */
export type DelayKind = "exponential" | "constant" | "uniform" | "heavyTailed";

export interface NetworkOptions {
  readonly delayMinMicros: number;
  /** Mean of the additional delay. */
  readonly delayMeanMicros: number;
  /** Share of messages that are late by another `spikeMicros`, 0 to 1. */
  readonly spikeRate: number;
  readonly spikeMicros: number;
  readonly lossRate: number;
  readonly repeatRate: number;
  /** Whether messages of one channel between two agents stay in order, as with TCP. */
  readonly ordered: boolean;
}

/** Agents are split into two sides. */
export interface PartitionOptions extends Recurring {
  /** Share of partitions in which one side still hears the other. */
  readonly oneWayShare: number;
}

export interface LinkFaultOptions {
  readonly delays: DelayKind;
  /** Share of partitions that leave the agents in a chain, each linked with its neighbours. */
  readonly chainedShare: number;
  /** Share of partitions that cut arbitrary links. */
  readonly partialShare: number;
  /** Messages on a link wait, and then arrive in a burst. */
  readonly clogs: Recurring;
  /** Mean additional delay of repeated messages, if links don't keep the order. */
  readonly repeatDelayMicros: number;
  /** Share of terms whose appends are all lost, while heartbeats pass. Logs then diverge over several terms (Raft, figure 7). Default 0. */
  readonly lostTermShare?: number;
}

/**
 * What reads show after a failed sync (Rebello and others, "Can Applications Recover from fsync Failures?", 2020). `newBytes`: the page
 * cache keeps the new bytes and marks them as written, until the next crash. `oldBytes`: the bytes from before the write.
 */
export type AfterFailedSync = "newBytes" | "oldBytes";

export interface DiskOptions {
  readonly syncMeanMicros: number;
  /** The disk writes a sector completely or not at all. */
  readonly crashSectorBytes: 512 | 4096;
}

export interface DiskFaultOptions {
  readonly hangs: Recurring;
  /** An operation fails or a write is torn, which ends the agent. It restarts after `lastsSeconds`. */
  readonly failures: Recurring;
  readonly afterFailedSync: AfterFailedSync;
  /** Syncs take ten to a hundred times as long. */
  readonly slowness: Recurring;
  /** Disks have little or no room left for a while. */
  readonly full: Recurring;
  readonly damage: DamageOptions;
}

/**
 * Durable data is damaged: bits flip, or a write went to another place. The agent continues for `lastsSeconds` on average,
 * then its machine loses power. See `fault-atlas.ts`.
 */
export interface DamageOptions extends Recurring {
  /** Whether damaged agents are removed from the group, begin anew and are added again. Otherwise they stay out. */
  readonly repaired: boolean;
}

export interface TimeFaultOptions {
  /** An agent's event loop has a long turn: its messages leave at the end, and inputs wait. */
  readonly loopStalls: Recurring;
  /** A monotonic clock jumps ahead, by `lastsSeconds` on average. */
  readonly clockJumps: Recurring;
  /** Both clocks of an agent stop while it runs on. They continue from there; the monotonic one may then catch up at once. */
  readonly clockStalls: Recurring;
}

export interface ClientOptions {
  readonly count: number;
  /** Mean time between two calls of one client. */
  readonly intervalMillis: number;
  readonly inFlightMax: number;
  readonly keys: number;
  /** Share of linearizable reads among its calls, 0 to 1. */
  readonly readShare: number;
  readonly patienceMillis: number;
  /** The client's process restarts and repeats its open calls. Its map commands then have request ids. */
  readonly restarts: Recurring;
}

export interface LogParameters {
  readonly electionTimeoutMs: readonly [number, number];
  readonly heartbeatMs: number;
  /** Small, so that windows fill and logs are compacted within a short run. */
  readonly limits: LogLimits;
  /** Undefined: an idle group stays awake. */
  readonly hibernation?: HibernationOptions | undefined;
  readonly thrift?: ThriftOptions | undefined;
}

export interface SnapshotOptions {
  /** An agent takes a snapshot once this much was applied since the last one. */
  readonly logBytes: number;
  /** An agent may wait for up to this multiple of `logBytes`. At least 1; with 1, all take theirs at the same entry. */
  readonly patienceMax: number;
  /** See `HostOptions.snapshotsEarly`. */
  readonly early?: boolean | undefined;
  readonly pieceBytes: number;
  /** Extra turns that a restore takes, since simulated states are small. */
  readonly extraSteps: number;
}

export interface HolderOptions {
  /** 0: no such processes. */
  readonly count: number;
  /** What they use; an item that is listed twice is used twice as often. */
  readonly wanted: readonly Resource[];
  /** TTL of leases, gates, tasks and places in line. */
  readonly ttlMillis: number;
  /** Waiters also renew each other's places in line, by `stay`. Fewer places and leases expire then. */
  readonly stays?: boolean | undefined;
  /** Their processes end without releasing anything. */
  readonly ends: Recurring;
  /** Their processes stop for a while and then continue. */
  readonly stops: Recurring;
  /** In this share of the stops their clocks stop too, 0 to 1. */
  readonly suspendedShare: number;
  /** Probability, 0 to 1, that a process ends or stops right after a clock check, or between an action and its report. */
  readonly badMoments: number;
}

export interface SimulationOptions extends TimeFaultOptions {
  readonly seed: number;
  readonly mechanism: LogMechanism;
  /** Undefined: majorities. */
  readonly quorums?: QuorumSizes | undefined;
  readonly agents: number;
  /** This many agents speak an earlier wire version until they restart, as in the middle of an upgrade. */
  readonly earlierAgents: number;
  /** Leader priority of each agent; empty: all the same. */
  readonly priorities: readonly number[];
  /** Which agents grant leases to leaders, and read by lease when they lead; empty: none. */
  readonly leases: readonly boolean[];
  /** A restarted agent takes priority and lease setting of another agent, as if an operator had changed them. */
  readonly settingsChange: boolean;
  readonly faultSeconds: number;
  /** Everything must have converged this long after the faults end. */
  readonly convergeSeconds: number;
  /** Which agents recover after the faults. `hub`: all, but only the links of one agent work. */
  readonly healing: "everybody" | "quorum" | "hub";
  /** Mean delay between an input and the turn that handles it. With a longer delay more inputs share a turn. */
  readonly turnDelayMicros: number;
  /** Maximum drift of clocks. */
  readonly clockDriftMillionths: number;
  /** Wall clocks jump by up to a minute in either direction. */
  readonly wallJumps: Recurring;
  readonly network: NetworkOptions;
  readonly partitions: PartitionOptions;
  readonly links: LinkFaultOptions;
  readonly crashes: Recurring;
  readonly pauses: Recurring;
  /** The whole machine is suspended. Its monotonic clock continues where it stopped. */
  readonly suspensions: Recurring;
  /** An operator makes an agent campaign. */
  readonly campaigns: Recurring;
  /** An operator asks the leader to transfer leadership. */
  readonly transfers: Recurring;
  /** An operator requests membership changes: several at once, sensible or not. */
  readonly memberChanges: Recurring;
  /** Probability of a fault just as an agent is elected, restores a snapshot, gets other members and so on, 0 to 1. */
  readonly badMoments: number;
  /** This many agents, the last ones, are not founders: they know no peers until they are added as members. */
  readonly joiners: number;
  readonly disk: DiskOptions;
  readonly diskFaults: DiskFaultOptions;
  readonly snapshots: SnapshotOptions;
  /** An operator asks an agent for a snapshot. */
  readonly snapshotsByHand: Recurring;
  readonly clients: ClientOptions;
  readonly holders: HolderOptions;
  /** All agents also run a second group (second-group.ts). Only with fixed members. */
  readonly hasNeighbour: boolean;
  /** Clients pause for a while. */
  readonly idleTimes: Recurring;
  readonly log: LogParameters;
}

/** What a caller may choose; we draw the rest. */
export interface SimulationChoices {
  /** Default `raft`. */
  readonly mechanism?: LogMechanism | undefined;
  readonly agents?: number | undefined;
  readonly seconds?: number | undefined;
  /** `swarm`, the default: no, some or all kinds of faults. `storm`: nearly all kinds at once. `light`: no faults and little load, for measuring. */
  readonly profile?: "swarm" | "storm" | "light" | undefined;
  /** Runs in the scenario's world, without random faults. Of the other choices only `mechanism` applies. */
  readonly scenario?: Scenario | undefined;
}

/** The simplest world: no faults and little load. */
export const plainWorld: SimulationOptions = {
  seed: 0,
  mechanism: "raft",
  agents: 5,
  earlierAgents: 0,
  priorities: [],
  leases: [],
  settingsChange: false,
  faultSeconds: 60,
  convergeSeconds: 60,
  healing: "everybody",
  turnDelayMicros: 0,
  clockDriftMillionths: 0,
  wallJumps: never,
  network: {
    delayMinMicros: 100,
    delayMeanMicros: 100,
    spikeRate: 0,
    spikeMicros: 0,
    lossRate: 0,
    repeatRate: 0,
    ordered: true,
  },
  partitions: { ...never, oneWayShare: 0 },
  links: {
    delays: "exponential",
    chainedShare: 0,
    partialShare: 0,
    clogs: never,
    repeatDelayMicros: 0,
    lostTermShare: 0,
  },
  loopStalls: never,
  clockJumps: never,
  clockStalls: never,
  badMoments: 0,
  crashes: never,
  pauses: never,
  suspensions: never,
  campaigns: never,
  transfers: never,
  memberChanges: never,
  joiners: 0,
  disk: { syncMeanMicros: 150, crashSectorBytes: 4096 },
  diskFaults: {
    hangs: never,
    failures: never,
    afterFailedSync: "newBytes",
    slowness: never,
    full: never,
    damage: { ...never, repaired: false },
  },
  clients: {
    count: 1,
    intervalMillis: 100,
    inFlightMax: 4,
    keys: 20,
    readShare: 0,
    patienceMillis: 1000,
    restarts: never,
  },
  holders: {
    count: 0,
    wanted: [],
    ttlMillis: 1000,
    stays: false,
    ends: never,
    stops: never,
    suspendedShare: 0,
    badMoments: 0,
  },
  hasNeighbour: false,
  idleTimes: never,
  log: { ...logTimings, limits: logLimits() },
  snapshots: {
    logBytes: limits.snapshotLogBytes,
    patienceMax: 1,
    early: false,
    pieceBytes: limits.snapshotPieceBytesMax,
    extraSteps: 0,
  },
  snapshotsByHand: never,
};
