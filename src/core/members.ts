/**
 * Membership of a group and its changes, as pure functions from one configuration to the next (joint consensus: Ongaro and
 * Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014, section 6). The leader logs the results.
 *
 * A change of voters takes up to three entries: the *plan* (new members join as learners, the future voters are named), the
 * *joint* configuration once they have caught up, in which majorities of old and new voters must agree, and the *new* one.
 */
import { assert } from "./assert.ts";
import { emptyBytes, equalBytes } from "./bytes.ts";
import { publicKeyBytes, type Address, type AgentId } from "./ids.ts";
import { limits } from "./limits.ts";
import type { QuorumSizes } from "./quorum.ts";
import { utf8Length } from "./text.ts";

/** The configuration of a group. Lists have no duplicates. */
export interface Members {
  readonly voters: readonly AgentId[];
  /** The voters being replaced while the configuration is joint; else empty. */
  readonly outgoing: readonly AgentId[];
  /** Non-voting members. A voter or outgoing voter in this list becomes a learner when it stops voting. */
  readonly learners: readonly AgentId[];
  /** The planned voters, until each of them has caught up; empty: no change is planned. Those that don't vote yet are learners. */
  readonly next: readonly AgentId[];
  /** Listen addresses, as far as they were given in membership changes. */
  readonly addresses: ReadonlyMap<AgentId, Address>;
  /**
   * The public key that each member had when it was added. It never changes while the member takes part. Founding members
   * have none here: their keys were unknown when the group was created.
   */
  readonly keys: ReadonlyMap<AgentId, Uint8Array>;
  /** Fixed when the group is created. Undefined: majorities decide and elect. */
  readonly quorums?: QuorumSizes | undefined;
}

/** The new role of one member. */
export interface MemberStep {
  readonly kind: "voter" | "learner" | "removed";
  readonly id: AgentId;
}

/** A requested change, of any number of members at once. */
export interface MemberChange {
  readonly steps: readonly MemberStep[];
  /** Addresses of new members, or new addresses of members. */
  readonly addresses?: ReadonlyMap<AgentId, Address>;
  /** Public keys of new members. Existing members keep theirs. */
  readonly keys?: ReadonlyMap<AgentId, Uint8Array>;
  /** The change is refused if one of these agents is not a member, or is planned to leave. R109 has the exceptions. */
  readonly ifMembers?: readonly AgentId[] | undefined;
}

/** Why a change is invalid. `joint`: the change before must finish first. */
export type MemberFault =
  | "joint"
  | "noVoters"
  | "tooManyVoters"
  | "tooManyLearners"
  /** The members of this mechanism's groups never change. */
  | "fixed"
  /** A member listens on another machine, but the members have no keys. */
  | "beyondReach"
  /** An agent in `ifMembers` has left, or is leaving. */
  | "notMember";

export type MembersResult =
  | { readonly kind: "members"; readonly members: Members }
  | { readonly kind: "fault"; readonly fault: MemberFault };

const noAgents: readonly AgentId[] = [];
const noAddresses: ReadonlyMap<AgentId, Address> = new Map();
const noKeys: ReadonlyMap<AgentId, Uint8Array> = new Map();

/** A configuration without a change under way. */
export function membersOf(
  voters: readonly AgentId[],
  learners: readonly AgentId[] = noAgents,
  quorums?: QuorumSizes,
): Members {
  return {
    voters,
    outgoing: noAgents,
    learners,
    next: noAgents,
    addresses: noAddresses,
    keys: noKeys,
    quorums,
  };
}

export function isJoint(members: Members): boolean {
  return members.outgoing.length > 0;
}

/** No change is planned or under way. */
export function isAtRest(members: Members): boolean {
  return !isJoint(members) && members.next.length === 0;
}

/** Used by an agent that joins a group, until the log tells it the members. It has no voters, so the agent never starts an election. */
export const unknownMembers: Members = membersOf(noAgents);

/** All members, each once. */
export function allMembers({ voters, outgoing, learners }: Members): Set<AgentId> {
  return new Set([...voters, ...outgoing, ...learners]);
}

/** Members that the change adds. It never adds an agent in `ifMembers`. */
export function newcomersOf(members: Members, { steps, ifMembers = noAgents }: MemberChange): AgentId[] {
  const known = new Set([...allMembers(members), ...ifMembers]);
  const wanted = new Map(steps.map(({ id, kind }) => [id, kind]));
  return [...wanted].filter(([id, kind]) => kind !== "removed" && !known.has(id)).map(([id]) => id);
}

/** The role that an agent has once the planned change is done. */
function plannedRole({ voters, learners, next }: Members, id: AgentId): MemberStep["kind"] {
  if ((next.length > 0 ? next : voters).includes(id)) return "voter";
  return learners.includes(id) ? "learner" : "removed";
}

/** A change that is already planned or done passes, so that its caller can repeat it after a lost answer. */
function meetsCondition(members: Members, { steps, ifMembers = noAgents }: MemberChange): boolean {
  const { voters, next } = members;
  // A voter whose plain removal still waits can be replaced: no other newcomer takes its place.
  const isReplaceable = (id: AgentId): boolean =>
    voters.includes(id) &&
    next.every((planned) => voters.includes(planned)) &&
    steps.some((step) => step.id === id && step.kind === "removed");
  return (
    ifMembers.every((id) => plannedRole(members, id) !== "removed" || isReplaceable(id)) ||
    steps.every(({ id, kind }) => plannedRole(members, id) === kind)
  );
}

/**
 * The plan for `change`. It leaves quorums as they are: new members become learners, removed learners go, and the future voters
 * are named in `next`, which is empty if the voters stay the same. The steps apply in order, on top of an earlier plan.
 */
export function planMembers(members: Members, change: MemberChange): MembersResult {
  if (isJoint(members)) return { kind: "fault", fault: "joint" };
  if (!meetsCondition(members, change)) return { kind: "fault", fault: "notMember" };
  const target = new Set(members.next.length > 0 ? members.next : members.voters);
  const learners = new Set(members.learners);
  for (const { kind, id } of change.steps) {
    if (kind === "voter") target.add(id);
    else target.delete(id);
    if (kind === "removed" || (kind === "voter" && members.voters.includes(id))) learners.delete(id);
    else learners.add(id);
  }
  // A group is created with voters. A configuration without voters can't be changed.
  if (target.size === 0 || members.voters.length === 0) return { kind: "fault", fault: "noVoters" };
  if (target.size > limits.votersMax) return { kind: "fault", fault: "tooManyVoters" };
  if (learners.size > limits.learnersMax) return { kind: "fault", fault: "tooManyLearners" };
  const next = areSameNames([...target], members.voters) ? noAgents : [...target];
  const addresses = new Map([...members.addresses, ...(change.addresses ?? noAddresses)]);
  assert([...addresses.values()].every(isShort), "an address is checked where it comes in");
  const known = allMembers(members);
  const newKeys = [...(change.keys ?? noKeys)].filter(([id]) => !known.has(id));
  assert(
    newKeys.every(([, key]) => isKey(key)),
    "a key is checked where it comes in",
  );
  const keys = new Map([...members.keys, ...newKeys]);
  return {
    kind: "members",
    members: withoutNonMembers({ ...members, learners: [...learners], next, addresses, keys }),
  };
}

/** Old and new voters together: from this entry on, majorities of both must agree. */
export function enterJoint(planned: Members): Members {
  assert(planned.next.length > 0, "a joint configuration is entered where voters change");
  assert(!isJoint(planned), "one joint configuration at a time");
  return {
    ...planned,
    voters: planned.next,
    outgoing: planned.voters,
    learners: planned.learners.filter((id) => !planned.next.includes(id)),
    next: noAgents,
  };
}

/** The new voters alone. */
export function leaveJoint(joint: Members): Members {
  assert(isJoint(joint), "only a joint configuration is left");
  return withoutNonMembers({ ...joint, outgoing: noAgents });
}

/** Removes the addresses and keys of agents that are no longer members. */
function withoutNonMembers(members: Members): Members {
  const known = allMembers(members);
  const addresses = new Map([...members.addresses].filter(([id]) => known.has(id)));
  const keys = new Map([...members.keys].filter(([id]) => known.has(id)));
  return { ...members, addresses, keys };
}

/**
 * What holds for every configuration:
 * - It has voters, or is {@link unknownMembers}.
 * - Lists have no duplicates and keep their limits.
 * - `next` differs from `voters`, contains only members, and is empty in a joint configuration.
 * - A learner does not vote, or stops voting with the planned change.
 * - Addresses and keys belong to members.
 */
export function isSound(members: Members): boolean {
  const { voters, outgoing, learners, next, addresses, keys, quorums } = members;
  const known = allMembers(members);
  if (quorums !== undefined && !areSizes(quorums)) return false;
  if (voters.length === 0) return known.size + next.length + addresses.size + keys.size === 0;
  const lists = [voters, outgoing, learners, next];
  if (lists.some((list) => new Set(list).size !== list.length)) return false;
  if (Math.max(voters.length, outgoing.length, next.length) > limits.votersMax) return false;
  if (learners.length > limits.learnersMax) return false;
  if (next.length > 0 && (isJoint(members) || areSameNames(next, voters))) return false;
  if (areSameNames(outgoing, voters)) return false;
  const mayLearn = (id: AgentId): boolean => !voters.includes(id) || (next.length > 0 && !next.includes(id));
  return (
    learners.every(mayLearn) &&
    next.every((id) => known.has(id)) &&
    [...addresses].every(([id, address]) => known.has(id) && isShort(address)) &&
    [...keys].every(([id, key]) => known.has(id) && isKey(key))
  );
}

/**
 * Whether `after` may follow `before` in a log. Only one set of voters changes at a time, so any majority of `before` shares
 * a voter with any majority of `after`. An agent that knows no members accepts any configuration.
 */
export function mayFollow(before: Members, after: Members): boolean {
  if (before.voters.length === 0) return true;
  if (!haveSameQuorums(before, after)) return false;
  if (isJoint(before)) return !isJoint(after) && areSameNames(after.voters, before.voters);
  return areSameNames(isJoint(after) ? after.outgoing : after.voters, before.voters);
}

/** Whether both have the same quorum sizes, or none. */
export function haveSameQuorums(
  { quorums: before }: Pick<Members, "quorums">,
  { quorums: after }: Pick<Members, "quorums">,
): boolean {
  return (
    before?.replicationQuorum === after?.replicationQuorum && before?.electionQuorum === after?.electionQuorum
  );
}

/** Whether all remaining members keep their keys. An agent with another key counts as a new member and must be added as one. */
export function keepsKeys(before: Members, after: Members): boolean {
  if (before.keys.size === 0 && after.keys.size === 0) return true;
  const remaining = allMembers(after);
  return [...allMembers(before)]
    .filter((id) => remaining.has(id))
    .every((id) => equalBytes(before.keys.get(id) ?? emptyBytes, after.keys.get(id) ?? emptyBytes));
}

/** Same members with the same roles, addresses and keys, in any order. */
export function isSameMembers(left: Members, right: Members): boolean {
  return (
    areSameNames(left.voters, right.voters) &&
    areSameNames(left.outgoing, right.outgoing) &&
    areSameNames(left.learners, right.learners) &&
    areSameNames(left.next, right.next) &&
    left.addresses.size === right.addresses.size &&
    [...left.addresses].every(([id, address]) => right.addresses.get(id) === address) &&
    keepsKeys(left, right)
  );
}

/** The sizes may exceed the number of voters: `quorumOf` adjusts them. */
function areSizes({ replicationQuorum, electionQuorum }: QuorumSizes): boolean {
  return [replicationQuorum, electionQuorum].every(
    (size) => Number.isSafeInteger(size) && size >= 1 && size <= limits.votersMax,
  );
}

function isShort(address: Address): boolean {
  return utf8Length(address) <= limits.addressBytesMax;
}

function isKey(key: Uint8Array): boolean {
  return key.length === publicKeyBytes;
}

/** In any order. */
export function areSameNames(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length && left.every((id) => right.includes(id));
}
