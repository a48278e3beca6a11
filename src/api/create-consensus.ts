import { badOption, isList, shown } from "../core/arguments.ts";
import type { QuorateError } from "../core/errors.ts";
import { agentId, type AgentId } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { checkIntervalMs } from "../agent/gossip/tuning.ts";
import {
  checkQuorums,
  checkTimings,
  type GroupTimings,
  type QuorumOptions,
} from "../driver/group-options.ts";
import type { Logger } from "../platform/logger.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { asGiven, checker, firstGiven, optional, type Checks } from "../faces/options.ts";
import { checkFolder, checkLogger, checkMechanism } from "./host-options.ts";
import { inProcessFleet } from "./in-process-fleet.ts";
import { inProcessGroup } from "./in-process.ts";
import {
  checkKinds,
  motions,
  type KindsOf,
  type MotionsKind,
  type NoState,
  type StateKinds,
  statements,
  type StatementsKind,
} from "../faces/state-kinds.ts";
import type { Group, Log, Mechanism, Mechanisms } from "../faces/types.ts";

/** Options of {@link createConsensus}. */
export interface ConsensusOptions<S = StateKinds> extends GroupTimings, QuorumOptions {
  /** Replicated state machines by name, the same for all members: `{ config: map(), locks: leases() }`. */
  readonly state?: S | undefined;
  /** The in-memory network that connects the members. Default: one that the whole process shares. */
  readonly network?: MemoryNetwork | undefined;
  /**
   * Keep journals on disk: each member gets a subfolder here, and a later process with the same mechanism and members
   * continues from it. Default: in memory.
   */
  readonly dataDir?: string | undefined;
  /** Gossip only: how often an agent sends updates to others. Default 100 ms. */
  readonly gossipIntervalMs?: number | undefined;
  /** Receives log messages. Default: none are written. Errors that the logger throws are ignored. */
  readonly logger?: Logger | undefined;
}

const processNetwork: MemoryNetwork = new MemoryNetwork();

const checkOptions = checker("createConsensus", "{ state: { config: map() } }", {
  network: checkNetwork,
  dataDir: optional(checkFolder),
  logger: checkLogger,
  gossipIntervalMs: checkIntervalMs,
  // These depend on the mechanism or on each other.
  state: asGiven,
  electionTimeoutMs: asGiven,
  heartbeatMs: asGiven,
  replicationQuorum: asGiven,
  electionQuorum: asGiven,
} satisfies Checks<ConsensusOptions>);

/**
 * Creates a group whose members all run in this process, and returns the handle of member `agentId`. `peers` are the
 * ids of the other members.
 *
 * The first call starts all members. To get the handle of another member, call this again with that member's id, or use
 * `peer(id)`. The group does not keep the process alive, except while a call waits. It ends with its last open
 * handle: to begin empty, await that handle's `close()` before you call this again.
 *
 * Throws `UNKNOWN_MECHANISM`, `BAD_NAME`, `BAD_OPTION`, and `GROUP_MISMATCH` if one of the members already belongs to a
 * different group, or if the group runs with other options. Throws `DATA_MISSING` if `dataDir` has the folders of only some members.
 */
export function createConsensus<M extends Mechanism, S extends KindsOf<S> = NoState>(
  mechanism: M,
  agentId: string,
  peers: readonly string[],
  options?: ConsensusOptions<S>,
): Mechanisms<S>[M];
/** A group that votes: its log is ordered by Raft, and its state is `motions`. */
export function createConsensus(
  mechanism: "voting",
  agentId: string,
  peers: readonly string[],
  options?: Omit<ConsensusOptions, "state">,
): Log<{ readonly motions: MotionsKind }>;
/** A group whose members attest: its log is ordered by Raft, and its state is `statements`. */
export function createConsensus(
  mechanism: "attestation",
  agentId: string,
  peers: readonly string[],
  options?: Omit<ConsensusOptions, "state">,
): Log<{ readonly statements: StatementsKind }>;
/** For a mechanism that is known only at run time. */
export function createConsensus(
  mechanism: string,
  agentId: string,
  peers: readonly string[],
  options?: ConsensusOptions,
): Group;
export function createConsensus(
  mechanism: string,
  self: string,
  peers: readonly string[],
  options: ConsensusOptions = {},
): Group {
  if (mechanism === "voting" || mechanism === "attestation") {
    if (checkOptions(options).state !== undefined)
      throw otherOption("state", mechanism, "the other mechanisms");
    const state = mechanism === "voting" ? { motions: motions() } : { statements: statements() };
    return createConsensus("raft", self, peers, { ...options, state });
  }
  const known = checkMechanism(mechanism);
  const members = checkNames(known, self, peers);
  const { state, network, logger, gossipIntervalMs, ...others } = checkOptions(options);
  const shared = { members, network, kinds: checkKinds(known, state), logger };
  // Refuse options that only the other mechanisms have, rather than ignoring them.
  if (known === "gossip") {
    const other = firstGiven(others);
    if (other !== undefined) throw otherOption(other, known, "groups that keep a log");
    return inProcessFleet({ ...shared, gossipIntervalMs }).handle(agentId(self));
  }
  if (gossipIntervalMs !== undefined) throw otherOption("gossipIntervalMs", known, "gossip");
  const { electionTimeoutMs, heartbeatMs } = checkTimings(others);
  const group = inProcessGroup({
    ...shared,
    mechanism: known,
    dataDir: others.dataDir,
    // Left undefined unless given, so that a later call without them matches the running group.
    electionTimeoutMs: others.electionTimeoutMs === undefined ? undefined : electionTimeoutMs,
    heartbeatMs: others.heartbeatMs === undefined ? undefined : heartbeatMs,
    ...checkQuorums(known, members.length, others),
  });
  return group.handle(agentId(self));
}

function otherOption(option: string, mechanism: string, whose: string): QuorateError {
  return badOption(`The option ${option} is not for ${mechanism}.`, `It is for ${whose}: leave it out.`);
}

function checkNames(mechanism: Mechanism, self: string, peers: unknown): AgentId[] {
  const own = agentId(self);
  if (!isList(peers)) {
    throw badOption(
      `The peers are ${shown(peers)}, not a list.`,
      'Give the names of the other members, like ["b", "c"].',
    );
  }
  const members = [own, ...Array.from(peers, (name) => agentId(name))];
  const named = new Set<AgentId>();
  const twice = members.find((member) => named.has(member) || !named.add(member));
  if (twice !== undefined) {
    throw badOption(
      twice === own ? `The agent ${self} is among its own peers.` : `The peer ${twice} is named twice.`,
      "Name each of the other members once.",
    );
  }
  const countMax = mechanism === "gossip" ? limits.localFleetMax : limits.votersMax;
  if (members.length > countMax) {
    throw badOption(
      `A group of ${members.length} members is too large.`,
      mechanism === "gossip"
        ? `One process has room for ${countMax} of them.`
        : `Use at most ${countMax}: each further one makes every decision slower.`,
    );
  }
  return members;
}

function checkNetwork(network: unknown): MemoryNetwork {
  if (network === undefined) return processNetwork;
  if (network instanceof MemoryNetwork) return network;
  throw badOption(
    `network is ${shown(network)}, not a MemoryNetwork.`,
    "Make one with `new MemoryNetwork()`, or leave it out.",
  );
}
