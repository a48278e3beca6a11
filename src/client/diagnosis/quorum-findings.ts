/** Counts the members of one group that answer, and says how many more may fail. */
import { groupOption } from "../../core/ids.ts";
import { areSameNames } from "../../core/members.ts";
import { byzantineQuorum, neededOf, quorumOf, type QuorumSizes } from "../../core/quorum.ts";
import { rulesAddedIn } from "../../driver/rules-messages.ts";
import type { GroupStatus } from "../../net/gateway.ts";
import { count, counted } from "../../platform/numbers.ts";
import type { Finding, Findings } from "./findings.ts";
import { type AgentView, agentsReaching, isRunning, type KnownLeader, mayRunUnseen } from "./query-agents.ts";
import { namesakesOfKind } from "./namesakes.ts";

const theyRun = "They run: find out why they don't answer or take part";
const missingOnesRun = "They run, but don't answer or take part, so they count as missing. Find out why";

/** For agents that answer and host a group, but give no status of it. A member that waits for its repair has none. */
export const whyNoStatus =
  'If they are busy or far away, give --timeout 10s. If their logs say that they wait for a repair: docs/why-stuck.md, "Their data is damaged".';

export interface Voters {
  readonly views: readonly AgentView[];
  /** Agents that answered. */
  readonly here: ReadonlySet<string>;
  readonly leader: KnownLeader | undefined;
}

/** How many more voters may fail. During a membership change, old and new voters must both agree. */
export function checkQuorum(found: Findings, status: GroupStatus, voters: Voters): void {
  const { members, outgoing = [], next = [], learners } = status;
  countVoters(found, "voter", members, status, voters);
  if (outgoing.length > 0) countVoters(found, "outgoing voter", outgoing, status, voters);
  if (next.length > 0) found.fine(`a change is under way: ${next.join(", ")} will vote`);
  if (learners.length > 0) found.fine(`learners: ${learners.join(", ")}`);
}

/** PBFT needs more than a majority, because members may lie. */
export function sizesIn({ mechanism, members, quorums }: GroupStatus): QuorumSizes | undefined {
  if (mechanism !== "pbft") return quorums;
  const { quorum: needed } = byzantineQuorum(members.length);
  return { replicationQuorum: needed, electionQuorum: needed };
}

function countVoters(
  found: Findings,
  noun: string,
  voters: readonly string[],
  status: GroupStatus,
  { views, here, leader }: Voters,
): void {
  const quorums = sizesIn(status);
  const needed = neededOf(voters.length, quorums);
  const leading = views.find(({ id }) => id === leader?.id);
  const links = leading?.report?.links ?? [];
  // It answers us, but acknowledges nothing: it has another founding or history, its program is too old, its disk hangs, or the
  // leader has no link to it.
  const isMute = (id: string): boolean =>
    views.some((view) => view.id === id && cannotFollow(view, status)) ||
    leading?.groups.get(status.group)?.peers.find((peer) => peer.id === id)?.objectsAt !== undefined ||
    (here.has(id) && links.some((link) => link.id === id && !link.up));
  const away = voters.filter((id) => !here.has(id) || isMute(id));
  const present = voters.length - away.length;
  const isReached = (id: string): boolean => !isMute(id) && agentsReaching(id, views).length > 0;
  const isFar = (id: string): boolean =>
    !isMute(id) && views.some((view) => view.id === id && view.report === undefined && mayRunUnseen(view));
  const reached = away.filter(isReached);
  const far = away.filter((id) => !isReached(id) && isFar(id));
  const missing = away.filter((id) => !isReached(id) && !isFar(id));
  const what = [
    `${present} of ${counted(voters.length, noun)} here, ${needed} needed`,
    ...(reached.length === 0 ? [] : [`others reach ${reached.join(", ")}`]),
    ...(far.length === 0 ? [] : [`not reached from here: ${far.join(", ")}`]),
    ...(missing.length === 0 ? [] : [`missing: ${missing.join(", ")}`]),
  ].join("; ");
  const spare = present + reached.length - needed;
  if (far.length + missing.length === 0) {
    // Without a leader we don't know which voters work together.
    const isKnown = reached.length === 0 && leader !== undefined;
    found.fine(isKnown ? `${what}: ${spare === 0 ? "none" : count(spare)} may fail` : what);
    return;
  }
  const startThem = far.length === 0 ? "Start them" : "Check the network to them, and whether they run";
  const ifAllRun = missing.length === 0 ? theyRun : missingOnesRun;
  const start = allRun([...far, ...missing], views) ? ifAllRun : startThem;
  const because = `${start}${start === startThem ? ":" : ";"}`;
  if (spare > 0) found.warning(what, `${start}.`);
  else if (spare === 0) found.warning(what, `${because} if one more fails, nothing is decided.`);
  else if (
    leader !== undefined &&
    present + reached.length >= quorumOf(voters.length, quorums, "replication")
  )
    found.warning(what, `${because} the leader can still decide, but no other member could replace it.`);
  else if (far.length > 0)
    found.problem(what, `${because} they may be deciding without those here, which only need to reach them.`);
  else found.problem(what, withoutQuorum(status, voters.length - needed, missing, views));
}

/** Whether {@link checkQuorum} made this finding. */
export function isAboutQuorum({ what }: Finding): boolean {
  return / here, \d+ needed/.test(what);
}

/** By the agent's own report. */
function cannotFollow(view: AgentView, status: GroupStatus): boolean {
  const own = view.groups.get(status.group) ?? status;
  return isFoundedApart(own, status) || isTooOld(view, status) || view.report?.diskHangsMs !== undefined;
}

/** The group has taken newer rules, which that agent can't get. One with `--wire-version-max` may have them already. */
function isTooOld({ report, groups }: AgentView, { group, rules }: GroupStatus): boolean {
  const lacksRules = rules?.kinds !== undefined && groups.get(group)?.rules?.kinds === undefined;
  return lacksRules && report !== undefined && (report.wireVersionMax ?? 1) < rulesAddedIn;
}

/** With pbft, a signature counts only among those with the same members. */
function isFoundedApart(one: GroupStatus, other: GroupStatus): boolean {
  if (one.mechanism !== "pbft" && other.mechanism !== "pbft") return false;
  return one.mechanism !== other.mechanism || !areSameNames(one.members, other.members);
}

/** Whether all these agents run, by our own check or because other agents reach them. */
function allRun(ids: readonly string[], views: readonly AgentView[]): boolean {
  const running = views.filter((view) => isRunning(view));
  return ids.every((id) => running.some((view) => view.id === id) || agentsReaching(id, views).length > 0);
}

/** All voters are on this machine, so we know what is wrong with each. `spare`: how many the group can do without. */
function withoutQuorum(
  { group, mechanism }: GroupStatus,
  spare: number,
  missing: readonly string[],
  views: readonly AgentView[],
): string {
  const late = views.filter(({ report, groups }) => report?.groups.includes(group) && !groups.has(group));
  if (allRun(missing, late))
    return `They count as missing because they did not tell their status in time. ${whyNoStatus}`;
  const anew = namesakesOfKind("anew", views, group).map(({ id }) => id);
  const isDamaged = (id: string): boolean =>
    !allRun([id], views) && views.some((view) => view.id === id && view.note !== "");
  const damaged = missing.filter((id) => anew.includes(id) || isDamaged(id));
  // Stop empty namesakes first: a member that never met the old agent would accept one, and `recover` would not count it as lost.
  const first = anew.length === 0 ? "" : `stop ${anew.join(", ")}, then `;
  if (damaged.length <= spare)
    return allRun(missing, views)
      ? `${missingOnesRun}.`
      : `Nothing is decided until more of them run: ${first}start ${first === "" ? "them" : "the others"}.`;
  const putBack = `Nothing is decided without the data of ${damaged.join(", ")}: restore what is missing there.`;
  return mechanism === "pbft" ? putBack : `${putBack} Only if it is lost for good: ${first}quorate recover.`;
}

export function findLostLearners(
  found: Findings,
  { group, learners }: GroupStatus,
  { here, views }: Voters,
): void {
  const lost = learners.filter((id) => !here.has(id) && agentsReaching(id, views).length === 0);
  if (lost.length === 0) return;
  found.warning(
    `learners that do not answer: ${lost.join(", ")}`,
    `Check whether they run, and the network to them. If one is gone for good: quorate members remove${groupOption(group)}.`,
  );
}
