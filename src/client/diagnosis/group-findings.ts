/** Compares what the members say of one group: its leader, quorum, lag and state. */
import { groupDefault, groupOption } from "../../core/ids.ts";
import { byzantineQuorum, neededOf, quorumOf } from "../../core/quorum.ts";
import {
  afterContradiction,
  afterDivergence,
  describeContradiction,
  describeDivergence,
} from "../../net/contradiction.ts";
import { type GroupStatus, ownReplicaStatus, takesPart } from "../../net/gateway.ts";
import {
  type AgentView,
  mayRunUnseen,
  newestOf,
  findLeader,
  linkedAgents,
  ownAddress,
  type KnownLeader,
} from "./query-agents.ts";
import { aboutNamesake, namesakesIn, secondFounding } from "./namesakes.ts";
import { count, counted, duration } from "../../platform/numbers.ts";
import { type Finding, Findings, names } from "./findings.ts";
import { checkQuorum, findLostLearners, sizesIn, type Voters } from "./quorum-findings.ts";

/** A member may lag this much under load. */
const lagEntriesMax = 1000;
/** How long a member may go without hearing from a leader: many election timeouts. */
const silenceMsMax = 2000;

interface MemberStatus {
  readonly id: string;
  readonly status: GroupStatus;
}

/** Names the agents that are not members of the group, and compares the others. A removed agent may not know of its removal. */
export function memberFindings(group: string, views: readonly AgentView[]): readonly Finding[] {
  const found = new Findings(`group ${group}`);
  const split = twoHistories(group, views);
  if (split !== undefined) {
    found.problem(
      split,
      `Remove nothing, and stop its clients. Save each: quorate backup FILE --local --group ${group} --agent ADDRESS. Then choose which goes on: docs/operations.md, "Two histories".`,
    );
    // All other findings would take one side for the group, and advise to give up the other.
    return found.list;
  }
  if (hasNoMemberLeft(group, views))
    found.problem(
      "no member of it answers: the agents here only wait to be added",
      "Start its members with their data; only they can add others. If they run, name one with --agent. If all are lost for good, restore its backup.",
    );
  // Without a leader, even the newest status may lack members that were added since.
  const current = findLeader(views, group) && newestOf(withoutOtherHistories(group, views), group);
  const namesakes = namesakesIn(views, group);
  const members = views.filter((view) => {
    if (namesakes.has(view)) return true;
    const { id, isLocal, report, groups } = view;
    const own = groups.get(group);
    const isStopped = isLocal && report === undefined && group === groupDefault;
    const known = current ?? own;
    if (known === undefined || takesPart({ ...known, self: id })) return true;
    // The members of a pbft group never change, so its agents were founded with different lists. `compareMemberships` says that.
    if (own?.mechanism === "pbft") return true;
    // Keep an outsider that leads, or has another history: the later checks report that graver fault.
    if (own === undefined ? !isStopped : own.role === "leader" || own.contradiction !== undefined)
      return true;
    const others = groupsWith(id, views).filter((name) => name !== group);
    // A name alone works only for a folder of `up`. Anywhere else it would create a second agent of that name.
    const added = report === undefined ? id : `${id}=${ownAddress(view)}`;
    found.warning(
      `${id} is not a member: it was removed, or is not added yet`,
      others.length > 0
        ? `Add it, or stop hosting ${group} there. Keep its folder: it is a member of ${others.join(", ")}.`
        : `It decides nothing. Take it in: quorate members add ${added}${groupOption(group)}. If it is not needed: quorate down ${id}, and move its folder away.`,
    );
    return false;
  });
  // If no member answers, the others still know who is missing.
  return [...found.list, ...groupFindings(group, newestOf(members, group) === undefined ? views : members)];
}

/** How running members contradict each other, where the status of each looks fine. */
export function disagreementsIn(group: string, views: readonly AgentView[]): readonly string[] {
  const split = twoHistories(group, views);
  if (split !== undefined) return [split];
  const found = new Findings(`group ${group}`);
  const statuses = statusesOf(group, withoutOtherHistories(group, views));
  findNamesakes(found, group, views);
  for (const view of views) findObjections(found, group, view, views);
  compareMechanisms(found, statuses);
  compareMemberships(found, statuses);
  compareDigests(found, statuses);
  return found.list.flatMap(({ level, what }) => (level === "problem" ? [what] : []));
}

/** Undefined unless the group was founded twice. Then neither side stops by itself. */
function twoHistories(group: string, views: readonly AgentView[]): string | undefined {
  const parts = leadersApart(group, views).map(
    ({ id, status }) => `${id} leads ${status.members.join(", ")}`,
  );
  if (parts.length > 0)
    return `it has two histories, whose members decide without each other: ${parts.join("; ")}`;
  const founding = secondFounding(views, group);
  return founding && `it has two histories: ${founding}`;
}

/** Two leaders whose voters have nobody in common. Empty if there are no such two. */
function leadersApart(group: string, views: readonly AgentView[]): readonly MemberStatus[] {
  const leaders = statusesOf(group, views).filter(({ status }) => status.role === "leader");
  const votersOf = ({ status }: MemberStatus): string[] => [...status.members, ...(status.outgoing ?? [])];
  for (const one of leaders) {
    const other = leaders.find((each) => !votersOf(each).some((id) => votersOf(one).includes(id)));
    if (other !== undefined) return [one, other];
  }
  return [];
}

/** Nobody knows its members. That is normal for an agent that has just joined, but not once it is a member of another group. */
function hasNoMemberLeft(group: string, views: readonly AgentView[]): boolean {
  const statuses = statusesOf(group, views);
  return (
    statuses.every(({ status }) => status.members.length === 0) &&
    statuses.some(({ id }) => groupsWith(id, views).length > 0)
  );
}

function statusesOf(group: string, views: readonly AgentView[]): readonly MemberStatus[] {
  return views.flatMap(({ id, groups }) => {
    const status = groups.get(group);
    return status === undefined ? [] : [{ id, status }];
  });
}

/** The groups of which any agent says that this one is a member. A stopped agent can't tell us itself. */
function groupsWith(id: string, views: readonly AgentView[]): readonly string[] {
  const entries = views.flatMap(({ groups }) => [...groups]);
  return [
    ...new Set(entries.flatMap(([name, status]) => (takesPart({ ...status, self: id }) ? [name] : []))),
  ];
}

/** `views`: all agents of the cluster, including those that don't answer. */
export function groupFindings(group: string, views: readonly AgentView[]): readonly Finding[] {
  const found = new Findings(`group ${group}`);
  findNamesakes(found, group, views);
  compareHistories(found, group, views);
  compareMembers(found, group, views);
  return found.list;
}

function findNamesakes(found: Findings, group: string, views: readonly AgentView[]): void {
  for (const view of namesakesIn(views, group).keys()) {
    const about = aboutNamesake(view, views, group);
    if (about !== undefined) found.problem(...about);
  }
}

/** For the members that share one history. */
function compareMembers(found: Findings, group: string, allViews: readonly AgentView[]): void {
  const views = withoutOtherHistories(group, allViews);
  const statuses = statusesOf(group, views);
  const newest = newestOf(views, group);
  // An agent that has joined knows no members until it is added.
  if (newest === undefined || newest.members.length === 0) return;
  const leader = findLeader(views, group);
  const here = new Set(statuses.map(({ id }) => id));
  const voters: Voters = { views: allViews, here, leader };
  compareMechanisms(found, statuses);
  const alone = leftAlone(statuses, leader, newest);
  const together = statuses.filter((member) => !alone.includes(member));
  compareLeaders(found, together, leader, views);
  checkQuorum(found, newest, voters);
  // With the other mechanisms, such a member does not hear the leader, which `findLag` reports.
  for (const { id, status } of alone.filter((member) => member.status.mechanism === "pbft")) {
    found.warning(
      `${id} has left for view ${status.term} alone, and does not vote until the others get there`,
      `They decide without it; if one of them fails, they change views first. To have it vote now, repeat this until they are in that view: quorate transfer${groupOption(group)}`,
    );
  }
  compareReplicas(
    found,
    together.map(({ status }) => status),
  );
  findMembersWithoutGroup(found, group, newest, views);
  findLostLearners(found, newest, voters);
  compareMemberships(found, statuses);
  findLag(found, statuses, newest.committed, leader);
  const full = statuses.filter(({ status }) => status.diskFull === true);
  if (full.length > 0) {
    const what = `the disk of ${names(full)} is full`;
    found.problem(
      what,
      "Free some space there soon; the agent then continues by itself. Start it again if it has ended.",
    );
  }
  for (const [why, those] of Map.groupBy(statuses, ({ status }) => status.snapshotFailure)) {
    if (why === undefined) continue;
    const what = `a snapshot fails at ${names(those)}: ${why}`;
    found.warning(
      what,
      "Remove the cause. Until a snapshot succeeds, the agent's log grows, or it stays behind.",
    );
  }
  compareDigests(found, statuses);
}

/** The members that have no leader in a later term or view, while a quorum goes on with the leader. */
function leftAlone(
  statuses: readonly MemberStatus[],
  leader: KnownLeader | undefined,
  newest: GroupStatus,
): readonly MemberStatus[] {
  if (leader === undefined) return [];
  const following = statuses.filter(
    ({ status }) => status.term === leader.term && status.leader === leader.id,
  );
  // We may not reach the leader ourselves.
  const together = new Set([leader.id, ...following.map(({ id }) => id)]);
  const { outgoing = [] } = newest;
  const isQuorumOf = (voters: readonly string[]): boolean =>
    voters.filter((id) => together.has(id)).length >= neededOf(voters.length, sizesIn(newest));
  const goesOn = isQuorumOf(newest.members) && (outgoing.length === 0 || isQuorumOf(outgoing));
  if (!goesOn) return [];
  return statuses.filter(
    ({ status }) => status.term > leader.term && (status.role === "candidate" || status.leader === undefined),
  );
}

function compareMechanisms(found: Findings, statuses: readonly MemberStatus[]): void {
  const byMechanism = Map.groupBy(statuses, ({ status }) => status.mechanism);
  if (byMechanism.size < 2) return;
  const parts = [...byMechanism].map(([mechanism, those]) => `${names(those)}: ${mechanism}`);
  found.problem(
    `they use different mechanisms: ${parts.join("; ")}`,
    "They can never elect each other. Restart the odd ones with the others' mechanism: in their cluster.json, or in their program.",
  );
}

function compareLeaders(
  found: Findings,
  statuses: readonly MemberStatus[],
  leader: KnownLeader | undefined,
  views: readonly AgentView[],
): void {
  const leading = Map.groupBy(
    statuses.filter(({ status }) => status.role === "leader"),
    ({ status }) => status.term,
  );
  const rivals = [...leading].filter(([, those]) => those.length > 1);
  for (const [term, those] of rivals) {
    found.problem(
      `${names(those)} all lead in term ${term}`,
      "This must never happen. Stop the agents, keep their folders and logs as they are, and report it, please.",
    );
  }
  const term = Math.max(...statuses.map(({ status }) => status.term));
  if (leader?.term === term) {
    const by =
      leader.by.length === 0 ? "" : ` according to ${leader.by.join(", ")}; it can't be reached from here`;
    if (rivals.length === 0) found.fine(`${leader.id} leads in term ${term}${by}`);
  } else if (areAllUnwilling(statuses)) {
    found.problem(
      `no member leads in term ${term}, and all voters here have priority 0`,
      "They don't campaign. Start or reach a voter of higher priority, or restart one of these with --election-priority 50.",
    );
  } else if (views.some((view) => view.report === undefined && mayRunUnseen(view))) {
    found.problem(
      `no leader is known here in term ${term}`,
      "The unreachable members may have one: see first why they are not reached.",
    );
  } else if (statuses.some(({ status }) => status.mechanism === "pbft")) {
    found.problem(
      `no member leads in term ${term}`,
      "An idle pbft group may be slow to replace its primary. Make a call, like `quorate get any`, and look again. If this stays, too few members reach each other.",
    );
  } else {
    found.problem(
      `no member leads in term ${term}`,
      statuses.length === views.length && areAllLinked(views)
        ? "Look again. If this stays, links or disks are too slow: raise quorate agent --election-timeout."
        : "An election usually takes less than a second: look again. If this stays, too few voters reach each other, or their disks are too slow.",
    );
  }
  const behind = statuses.filter(({ status }) => status.term < term);
  if (behind.length === 0) return;
  found.warning(
    `not in term ${term}: ${behind.map(({ id, status }) => `${id} in ${status.term}`).join(", ")}`,
    "Look again: during an election this is normal. If it stays, they don't hear the leader.",
  );
}

/** The voters that answer are enough to elect a leader, but none of them campaigns. */
function areAllUnwilling(statuses: readonly MemberStatus[]): boolean {
  const voters = statuses.filter(({ id, status }) => status.members.includes(id));
  const isUnwilling = ({ status }: MemberStatus): boolean =>
    status.mechanism !== "pbft" &&
    status.electionPriority === 0 &&
    voters.length >= quorumOf(status.members.length, status.quorums, "election");
  return voters.length > 0 && voters.every(isUnwilling);
}

function areAllLinked(views: readonly AgentView[]): boolean {
  return (
    views.length > 1 &&
    views.every(({ id, report }) => {
      const linked = report === undefined ? [] : linkedAgents(report);
      return views.every((other) => other.id === id || linked.includes(other.id));
    })
  );
}

/** Members whose agents run without hosting this group. */
function findMembersWithoutGroup(
  found: Findings,
  group: string,
  { members, outgoing = [], learners }: GroupStatus,
  views: readonly AgentView[],
): void {
  const hosts = (id: string): boolean =>
    !views.some(({ id: other, report }) => other === id && report?.groups.includes(group) === false);
  const without = [...new Set([...members, ...outgoing, ...learners])].filter((id) => !hosts(id));
  if (without.length === 0) return;
  const what = `members that run without this group: ${without.join(", ")}`;
  found.problem(what, "The program that runs them has to host the group: see agent.group.");
}

function compareMemberships(found: Findings, statuses: readonly MemberStatus[]): void {
  const byMembers = Map.groupBy(statuses, ({ status }) =>
    [...status.members, ...status.learners.map((id) => `${id} (learner)`)].toSorted().join(", "),
  );
  if (byMembers.size < 2) return compareQuorums(found, statuses);
  const parts = [...byMembers].map(([members, those]) => `${names(those)}: ${members}`);
  const what = `they disagree about the members: ${parts.join("; ")}`;
  if (statuses.some(({ status }) => status.mechanism === "pbft"))
    return found.problem(
      what,
      "The members of a pbft group never change. Stop those whose list (cluster.json, or `members` in a program) is not the founders'. What they have decided apart is not in the group.",
    );
  // With the same log, only their founders can differ. An agent that joins knows no members at first.
  const logs = [...byMembers.values()].flatMap((those) => {
    const settled = those.filter(
      ({ status }) => status.last === status.committed && status.members.length > 0,
    );
    return [...new Set(settled.map(({ status }) => status.last))];
  });
  if (new Set(logs).size < logs.length)
    found.problem(
      what,
      `They were founded with different members (--peer, or \`members\` in a program), so they don't vote for each other, and decisions can get lost. See docs/operations.md, "Other founders".`,
    );
  else
    found.warning(
      what,
      "During a membership change this is normal for a moment: look again. If it stays, the member that is behind does not hear the leader.",
    );
}

/** For agents that agree about the members. */
function compareQuorums(found: Findings, statuses: readonly MemberStatus[]): void {
  const bySizes = Map.groupBy(statuses, ({ status: { members, quorums } }) => {
    const store = quorumOf(members.length, quorums, "replication");
    return `${store} to store, ${quorumOf(members.length, quorums, "election")} to elect`;
  });
  if (bySizes.size < 2) return;
  const parts = [...bySizes].map(([sizes, those]) => `${names(those)}: ${sizes}`);
  found.problem(
    `they use different quorums: ${parts.join("; ")}`,
    "They can never elect each other. Back up the group, and restore it as a new cluster.",
  );
}

function findLag(
  found: Findings,
  statuses: readonly MemberStatus[],
  committed: number,
  leader: KnownLeader | undefined,
): void {
  const lags = statuses.map(({ id, status }) => ({ id, entries: committed - status.applied }));
  const late = lags.filter(({ entries }) => entries > lagEntriesMax);
  // An idle pbft primary sends nothing.
  const deaf = statuses.filter(
    ({ status }) => status.role !== "leader" && status.mechanism !== "pbft" && status.lagMs > silenceMsMax,
  );
  for (const { id, entries } of late) {
    found.warning(
      `${id} is ${counted(entries, "entry", "entries")} behind`,
      "If it has just started, wait. If it does not catch up, check its disk and CPU load.",
    );
  }
  for (const { id, status } of deaf) {
    found.warning(
      `${id} has heard nothing from a leader for ${duration(status.lagMs)}`,
      leader === undefined
        ? "It does not hear the leader, or there is none: see which links are down."
        : `It does not hear the leader ${leader.id}: check the network between them. With a long --election-timeout, this is normal.`,
    );
  }
  if (late.length + deaf.length > 0) return;
  found.fine(`all have applied the decided entries, up to ${count(committed)} or nearly`);
}

/** Members that have applied the same entries must have the same state. Others can't be compared. */
function compareDigests(found: Findings, statuses: readonly MemberStatus[]): void {
  const byEntry = [...Map.groupBy(statuses, ({ status }) => status.applied)].map(([applied, those]) => {
    return { applied, size: those.length, byDigest: Map.groupBy(those, ({ status }) => status.digest) };
  });
  const different = byEntry.filter(({ byDigest }) => byDigest.size > 1);
  for (const { applied, byDigest } of different) {
    const parts = [...byDigest].map(([digest, same]) => `${names(same)}: ${digest.slice(0, 12)}`);
    found.problem(
      `after entry ${count(applied)} their states differ: ${parts.join("; ")}`,
      `A state machine is not deterministic, the programs or the founders' backups differ, old copies of data folders were put back, or memory is damaged. What to do: docs/operations.md, "Two states".`,
    );
  }
  const compared = Math.max(...byEntry.map(({ size }) => size));
  if (different.length > 0 || compared < 2) return;
  found.fine(`${compared} of them are at the same entry, with the same state`);
}

/** Leaves out what stopped members and namesakes say of the group: it belongs to another history. */
function withoutOtherHistories(group: string, views: readonly AgentView[]): readonly AgentView[] {
  const namesakes = namesakesIn(views, group);
  return views.map((view) => {
    if (view.groups.get(group)?.contradiction === undefined && !namesakes.has(view)) return view;
    return { ...view, groups: new Map([...view.groups].filter(([name]) => name !== group)) };
  });
}

/** Members that stopped taking part because their log contradicts that of the others. */
function compareHistories(found: Findings, group: string, views: readonly AgentView[]): void {
  for (const view of views) {
    const { id, address, groups } = view;
    const { contradiction, divergedAt } = groups.get(group) ?? {};
    if (contradiction !== undefined) {
      const what = `${id} no longer takes part: ${describeContradiction(id, contradiction)}`;
      found.problem(what, afterContradiction(address, group));
    } else if (divergedAt !== undefined) {
      found.problem(describeDivergence(id, divergedAt), afterDivergence);
    } else findObjections(found, group, view, views);
  }
}

/** Reports the peers that this leader does not count, because they have decided other entries. */
function findObjections(
  found: Findings,
  group: string,
  { id, groups }: AgentView,
  views: readonly AgentView[],
): void {
  for (const peer of groups.get(group)?.peers ?? []) {
    const own = views.find((view) => view.id === peer.id);
    // A member that has stopped reports it itself.
    if (peer.objectsAt === undefined || own?.groups.get(group)?.contradiction !== undefined) continue;
    const what = `${peer.id} has decided other entries than ${id} up to ${count(peer.objectsAt)}, and does not count`;
    found.problem(what, afterContradiction(own?.address ?? `<address of ${peer.id}>`, group));
  }
}

/** For pbft: who asks for a view change, and which view the members wait for. */
function compareReplicas(found: Findings, statuses: readonly GroupStatus[]): void {
  const replicas = statuses.flatMap((status) => ownReplicaStatus(status) ?? []);
  const members = statuses[0]?.members ?? [];
  if (replicas.length === 0) return;
  const { quorum, weak } = byzantineQuorum(members.length);
  const waiting = replicas.filter(({ isActive }) => !isActive);
  for (const [view, those] of Map.groupBy(waiting, (replica) => replica.view)) {
    const next = members[(view - 1) % members.length] ?? "";
    found.warning(
      `${names(those)} changed to view ${view}, which ${next} starts once ${quorum} members have`,
      `Look again: a view change takes a second or two. If this stays, start the missing members; if ${next} does nothing, the next one takes over.`,
    );
  }
  const complaining = replicas.filter(({ isActive, complains }) => isActive && complains);
  if (complaining.length > 0) {
    found.warning(
      `${names(complaining)} waited too long for the leader and asked for another one; ${weak} have to ask`,
      "Look again. If this stays, too few members run or reach each other: see who is missing, and which links are down.",
    );
  }
  if (waiting.length + complaining.length > 0) return;
  const executed = Math.max(...replicas.map((replica) => replica.executed));
  const stable = Math.max(...replicas.map((replica) => replica.stable));
  found.fine(`no member asks for another leader; batch ${count(executed)}, checkpoint at ${count(stable)}`);
}
