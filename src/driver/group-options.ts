/** The options of a group, their checks and their error messages. */
import { badOption, isList, shown, type Given } from "../core/arguments.ts";
import { notDone } from "../core/errors.ts";
import { equalBytes } from "../core/bytes.ts";
import { agentId, groupName, publicKeyBytes, type AgentId, type GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { AnyStateMachine } from "../core/machine.ts";
import { membersOf, unknownMembers, type Members } from "../core/members.ts";
import { byzantineQuorum, majority, neededOf } from "../core/quorum.ts";
import { logMechanisms, priorityDefault, logTimings } from "../log/options.ts";

/** The mechanisms that can be hosted. */
export const hostedMechanisms: readonly [...typeof logMechanisms, "pbft"] = [...logMechanisms, "pbft"];
export type HostedMechanism = (typeof hostedMechanisms)[number];

const logBytesMin = 4096;

/** Quorum sizes among the voting members. All founders must give the same. Default: a majority for both. */
export interface QuorumOptions {
  /** How many must have an entry on disk before it is decided (the write quorum). Default: as few as `electionQuorum` allows. */
  readonly replicationQuorum?: number | undefined;
  /**
   * How many must agree on a leader: at least a majority, and together with `replicationQuorum` more than all voting
   * members. Default: as few as that allows.
   */
  readonly electionQuorum?: number | undefined;
}

export interface GroupTimings {
  /** Each election timeout is drawn from this range. Default 150 to 300 ms. */
  readonly electionTimeoutMs?: readonly [number, number] | undefined;
  /** Longest pause between a leader's messages. Default 50 ms; at most half of the shortest election timeout. */
  readonly heartbeatMs?: number | undefined;
}

/** How a member behaves as leader or candidate. */
export interface GroupTuning extends GroupTimings {
  /**
   * 0 to 100, default 50. The available member with the highest priority should lead. It is the first candidate when a leader
   * is gone, and takes over once it was connected and up to date for ten times the longest election timeout. 0: it leads only
   * on request (`transferLeadership`, `startElection`) or if its log is needed; use this for fewer than a majority.
   */
  readonly electionPriority?: number | undefined;
  /**
   * Default false. A leader answers linearizable reads without asking the others, while a majority has just promised not to
   * vote for another candidate. Set it alike for all members. It requires that their clocks run equally fast, to 10 %, and
   * that a machine notices when it was suspended; otherwise reads may be stale. See "Reads by lease" in docs/operations.md.
   */
  readonly leaseReads?: boolean | undefined;
}

export interface GroupOptions extends GroupTuning, QuorumOptions {
  readonly name: string;
  readonly mechanism: string;
  /** The founding members, this agent included: 1 to 7 voters. Later members are added by a change in the group itself. */
  readonly members: readonly string[];
  /** `pbft` only: the public key of each member (Ed25519, 32 bytes) by name. The same for all members, and never changed. */
  readonly keys?: ReadonlyMap<string, Uint8Array> | undefined;
  /** The group exists already: this agent waits until it is added, and learns the members from the others. */
  readonly joining?: boolean | undefined;
  /** State machines by name. `""` is reserved for plain proposals. */
  readonly machines?: Readonly<Record<string, AnyStateMachine>>;
  /**
   * Take a snapshot and compact the log after this many applied bytes (Raft and Multi-Paxos: up to the size of the last
   * snapshot, if that is more), plus up to half as many, so that members do not all
   * do it at once. Default 32 MiB. PBFT members take snapshots at the same index to compare them, so there the value must be
   * the same for all.
   */
  readonly snapshotLogBytes?: number | undefined;
  /**
   * Most bytes of the log before a snapshot that are kept for members that lag. A member that misses more gets the snapshot.
   * Default 256 MiB. Raft and Multi-Paxos raise the limit to the snapshot's size if that is more. PBFT caps it at 16 MiB.
   */
  readonly logHeldBytes?: number | undefined;
}

/** Checked options, with defaults. */
type WithDefaults<Options> = { readonly [Name in keyof Options]-?: Exclude<Options[Name], undefined> };
export type Timings = WithDefaults<GroupTimings>;
export type Tuning = WithDefaults<GroupTuning>;

export interface CheckedGroup extends Tuning {
  readonly name: GroupName;
  readonly mechanism: HostedMechanism;
  /** Empty for a member that joins an existing group. */
  readonly members: Members;
  readonly machines: Readonly<Record<string, AnyStateMachine>>;
  readonly snapshotLogBytes: number;
  readonly logHeldBytes: number;
}

/** Throws `UNKNOWN_MECHANISM`, `BAD_NAME` and `BAD_OPTION`. */
export function checkGroup(self: AgentId, options: GroupOptions): CheckedGroup {
  const name = groupName(options.name);
  const mechanism = checkMechanism(options.mechanism);
  if (mechanism === "pbft" && options.joining === true) {
    throw badOption(
      `Nobody can join the pbft group ${name}: its members stay who they are.`,
      "Create another group with the members that you want.",
    );
  }
  return {
    name,
    mechanism,
    members: options.joining === true ? unknownMembers : founders(self, name, options),
    machines: options.machines ?? {},
    snapshotLogBytes: checkLogBytes("snapshotLogBytes", limits.snapshotLogBytes, options.snapshotLogBytes),
    logHeldBytes: checkLogBytes("logHeldBytes", limits.logHeldBytesMax, options.logHeldBytes),
    ...checkTuning(options),
  };
}

function founders(self: AgentId, group: GroupName, options: GroupOptions): Members {
  const voters = checkMembers(options.members);
  if (!voters.includes(self)) {
    throw badOption(
      `Agent ${self} is not a member of the group ${group}.`,
      `Its members are ${voters.join(", ")}: add ${self} if it founds the group with them, or have it join the group.`,
    );
  }
  const members = foundersOf(options.mechanism, voters, options);
  return options.mechanism === "pbft" ? { ...members, keys: checkKeys(voters, options.keys) } : members;
}

/** Checks that each member has its own key: with the same key twice, one agent would have two votes. Throws `BAD_OPTION`. */
function checkKeys(voters: readonly AgentId[], given: unknown): ReadonlyMap<AgentId, Uint8Array> {
  const keys: ReadonlyMap<unknown, unknown> = given instanceof Map ? given : new Map();
  const known = new Map<AgentId, Uint8Array>();
  for (const voter of voters) {
    const key = keys.get(voter);
    if (!(key instanceof Uint8Array) || key.length !== publicKeyBytes) {
      throw badOption(
        `The public key of ${voter} is missing.`,
        `With pbft, \`keys\` has the key of each member: ${publicKeyBytes} bytes, as \`agent.publicKey\` gives them.`,
      );
    }
    const twin = [...known].find(([, other]) => equalBytes(other, key));
    if (twin !== undefined) {
      throw badOption(
        `${twin[0]} and ${voter} have the same key.`,
        "Give each member a data folder of its own.",
      );
    }
    known.set(voter, key);
  }
  return known;
}

/** The initial configuration of a group. Throws `BAD_OPTION`. */
export function foundersOf(mechanism: string, voters: readonly AgentId[], given: QuorumOptions): Members {
  const count = voters.length;
  const { replicationQuorum, electionQuorum } = checkQuorums(mechanism, count, given);
  if (mechanism === "pbft") {
    const { quorum } = byzantineQuorum(count);
    return membersOf(voters, [], { replicationQuorum: quorum, electionQuorum: quorum });
  }
  // An omitted size becomes as small as the other one allows. An election quorum of 1 stands for the smallest safe
  // size, so it follows later changes of members.
  const quorums = {
    replicationQuorum: replicationQuorum ?? count + 1 - (electionQuorum ?? majority(count)),
    electionQuorum: electionQuorum ?? 1,
  };
  // If the sizes equal a majority we store no sizes, so that later configurations use majorities, too.
  // That rounds a replication quorum of exactly half up. We keep it so, because founders must agree across releases (P7).
  const areUsual = neededOf(count, quorums) === majority(count);
  return membersOf(voters, [], areUsual ? undefined : quorums);
}

/** Checks the names of the voting members. Throws `BAD_NAME` and `BAD_OPTION`. */
export function checkMembers(members: unknown): readonly AgentId[] {
  if (!isList(members)) {
    throw badOption(
      `The members are ${shown(members)}, not a list.`,
      'Give their names, like ["a", "b", "c"].',
    );
  }
  const voters = Array.from(members, (member) => agentId(member));
  if (voters.length === 0) throw badOption("A group needs a member.", "Name the agents that decide in it.");
  const twice = voters.find((voter, place) => voters.indexOf(voter) !== place);
  if (twice !== undefined) throw badOption(`The member ${twice} is named twice.`, "Name each member once.");
  if (voters.length > limits.votersMax) {
    throw badOption(
      `A group of ${voters.length} members is too large.`,
      `Use at most ${limits.votersMax}: each further one makes every decision slower. Others can be clients.`,
    );
  }
  return voters;
}

/** Checks the given quorum sizes. Throws `BAD_OPTION` if a new leader could miss decided entries, and for any mechanism but Paxos. */
export function checkQuorums(mechanism: string, count: number, given: Given<QuorumOptions>): QuorumOptions {
  const replicationQuorum = checkQuorum("replicationQuorum", given.replicationQuorum, 1, count);
  const electionQuorum = checkQuorum("electionQuorum", given.electionQuorum, majority(count), count);
  if (replicationQuorum === undefined && electionQuorum === undefined) return {};
  if (mechanism !== "paxos") {
    throw badOption(
      mechanism === "pbft"
        ? `With pbft, ${byzantineQuorum(count).quorum} of ${count} decide: it follows from how many of them may lie.`
        : `With ${mechanism}, more than half decide and elect.`,
      "Leave out the quorums, or choose the mechanism paxos.",
    );
  }
  if (replicationQuorum !== undefined && electionQuorum !== undefined) {
    const fewest = count + 1 - replicationQuorum;
    if (electionQuorum < fewest) {
      throw badOption(
        `Quorums of ${replicationQuorum} and ${electionQuorum} among ${count} members may have no member in common, so a new leader could miss what was decided.`,
        `Where ${replicationQuorum} decide, have at least ${fewest} elect.`,
      );
    }
  }
  return { replicationQuorum, electionQuorum };
}

function checkQuorum(
  name: keyof QuorumOptions,
  given: unknown,
  fewest: number,
  count: number,
): number | undefined {
  if (given === undefined) return undefined;
  if (typeof given === "number" && Number.isInteger(given) && given >= fewest && given <= count) return given;
  throw badOption(
    `${name} is ${shown(given)}, of ${count === 1 ? "one voting member" : `${count} voting members`}.`,
    count === 1
      ? "Found the group with more members, or leave it out."
      : `Give a number from ${fewest} to ${count}, found the group with more members, or leave it out.`,
  );
}

function checkLogBytes(name: string, usual: number, given: unknown = usual): number {
  if (typeof given === "number" && Number.isSafeInteger(given) && given >= logBytesMin) return given;
  throw badOption(
    `${name} is ${shown(given)}.`,
    `Give a whole number from ${logBytesMin} on: with less, an agent does little else than to take or send snapshots.`,
  );
}

function checkMechanism(mechanism: string): HostedMechanism {
  const known = hostedMechanisms.find((name) => name === mechanism);
  if (known !== undefined) return known;
  throw notDone(
    "UNKNOWN_MECHANISM",
    `There is no mechanism ${shown(mechanism)}.`,
    `Use one of: ${hostedMechanisms.join(", ")}.`,
  );
}

/** Adds defaults. Throws `BAD_OPTION`. */
export function checkTimings(given: Given<GroupTimings>): Timings {
  const { electionTimeoutMs = logTimings.electionTimeoutMs, heartbeatMs = logTimings.heartbeatMs } = given;
  if (!isRange(electionTimeoutMs)) {
    throw badOption(
      `electionTimeoutMs is ${isList(electionTimeoutMs) ? `[${electionTimeoutMs.map(shown).join(", ")}]` : shown(electionTimeoutMs)}.`,
      "Give the shortest and the longest wait in milliseconds, from 10 on, like [150, 300].",
    );
  }
  const [shortest, longest] = electionTimeoutMs;
  if (!(typeof heartbeatMs === "number" && heartbeatMs >= 1 && heartbeatMs * 2 <= shortest)) {
    throw badOption(
      `heartbeatMs is ${shown(heartbeatMs)} with an election time-out from ${shortest} ms on.`,
      "Use at least 1 ms and at most half of the shortest election time-out.",
    );
  }
  return { electionTimeoutMs: [shortest, longest], heartbeatMs };
}

/** Adds defaults. Throws `BAD_OPTION`. */
export function checkTuning(given: Given<GroupTuning>): Tuning {
  const { electionPriority = priorityDefault, leaseReads = false } = given;
  if (!isPriority(electionPriority)) {
    throw badOption(
      `electionPriority is ${shown(electionPriority)}.`,
      `Give a whole number from 0 to ${limits.priorityMax} (default ${priorityDefault}). With 0, the member leads only on request.`,
    );
  }
  if (typeof leaseReads !== "boolean") {
    throw badOption(
      `leaseReads is ${shown(leaseReads)}.`,
      "Give true, where clocks can be trusted to run equally fast, or false.",
    );
  }
  return { ...checkTimings(given), electionPriority, leaseReads };
}

function isPriority(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= limits.priorityMax;
}

function isRange(value: unknown): value is readonly [number, number] {
  if (!isList(value) || value.length !== 2) return false;
  const [shortest, longest] = value;
  const areNumbers = typeof shortest === "number" && typeof longest === "number" && Number.isFinite(longest);
  return areNumbers && shortest >= 10 && longest >= shortest;
}
