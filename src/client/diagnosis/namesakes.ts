/**
 * Finds agents that have a member's name, but not its data folder. Each folder has its own key, and agents report the keys that they
 * expect. They know a founder by the first key that it showed them, and a later member by the key that it was added with.
 */
import { groupOption } from "../../core/ids.ts";
import { type GroupStatus, takesPart } from "../../net/gateway.ts";
import { names } from "./findings.ts";
import { accepts, type AgentView, linkedAgents, newestOf, ownAddress } from "./query-agents.ts";

/**
 * `anew`: its folder is empty. `replaced`: it has the folder of an earlier member of that name. `secondHistory`: its folder is new, and it
 * has decided entries with other new ones.
 */
export type Namesake = "anew" | "replaced" | "secondHistory";

/** The agents whose reports of keys we compare. */
interface Witnesses {
  readonly statusOf: (view: AgentView) => GroupStatus;
  /** They have a member's name, and know the group's members. */
  readonly members: readonly AgentView[];
  /** The members that nobody refuses. Agents with new folders accept each other, so they are not among these. */
  readonly trusted: readonly AgentView[];
}

export function namesakesIn(views: readonly AgentView[], group: string): ReadonlyMap<AgentView, Namesake> {
  const found = new Map<AgentView, Namesake>();
  const newest = newestOf(views, group);
  if (newest === undefined) return found;
  const named = views.filter(({ id, groups }) => groups.has(group) && takesPart({ ...newest, self: id }));
  const statusOf = ({ groups }: AgentView): GroupStatus => groups.get(group)!;
  const members = named.filter((view) => statusOf(view).members.length > 0);
  const trusted = members.filter((view) => refusersOf(view, members).length === 0);
  const witnesses = { statusOf, members, trusted };
  for (const view of named) {
    if (refusersOf(view, members).length > 0) {
      const kind = whyRefused(view, witnesses);
      if (kind !== undefined) found.set(view, kind);
    } else if (newest.members.includes(view.id) && waitsToJoin(view, witnesses)) found.set(view, "anew");
  }
  return found;
}

/** Undefined if its refusers may be the ones that are wrong. */
function whyRefused(view: AgentView, { statusOf, members, trusted }: Witnesses): Namesake | undefined {
  const status = statusOf(view);
  const refusers = refusersOf(view, members);
  const accepters = trusted.filter((member) => accepts(member, view) === true);
  // Its refusers have missed a replacement.
  if (accepters.some((member) => wasAdded(view, member))) return undefined;
  if (isEmpty(status)) return "anew";
  const leader = members.find((other) => other.id === status.leader && statusOf(other).role === "leader");
  // If the members disagree on its key, we can only tell who is right if its leader lacks what its refusers have decided.
  const isForked = refusers.some((member) => leader && statusOf(member).committed > statusOf(leader).last);
  if (accepters.length > 0 && !isForked) return undefined;
  // A member that lacks this agent's decisions may have missed a replacement itself.
  const knowsSuccessor = (member: AgentView): boolean =>
    wasAdded(view, member) && statusOf(member).last >= status.committed;
  if (refusers.some(knowsSuccessor) && (leader === undefined || trusted.includes(leader))) return "replaced";
  return wasAdded(view, view) ? undefined : "secondHistory";
}

/**
 * Earlier programs report no keys, so we also look for a voter that knows no members. One that has just opened the group knows none
 * either, but it has a link, and no other agent has its name.
 */
function waitsToJoin(view: AgentView, { members, trusted }: Witnesses): boolean {
  if (members.includes(view) || trusted.some((member) => accepts(member, view) === true)) return false;
  const isLinked = members.some(({ report }) => report && linkedAgents(report).includes(view.id));
  return !isLinked || members.some(({ id }) => id === view.id);
}

export function namesakesOfKind(
  wanted: Namesake,
  views: readonly AgentView[],
  group: string,
): readonly AgentView[] {
  return [...namesakesIn(views, group)].flatMap(([view, kind]) => (kind === wanted ? [view] : []));
}

/** The agents that expect another key under this one's name. */
export function refusersOf(view: AgentView, views: readonly AgentView[]): readonly AgentView[] {
  return views.filter((other) => accepts(other, view) === false);
}

/** Whether `by` knows of a change of members that added an agent of this name. */
function wasAdded({ id }: AgentView, by: AgentView): boolean {
  return by.report?.added?.includes(id) === true;
}

/** It has no entries, or only the backup that it was founded from. */
function isEmpty({ last, base, term, loggedMs }: GroupStatus): boolean {
  return last === 0 || (last === base?.index && term === 1 && loggedMs === undefined);
}

/** What is wrong with a namesake, and what to do. Undefined for any other agent, and for a second history. */
export function aboutNamesake(
  view: AgentView,
  views: readonly AgentView[],
  group: string,
): readonly [what: string, toDo: string] | undefined {
  const { id } = view;
  const kind = namesakesIn(views, group).get(view);
  if (kind === "replaced")
    return [
      `the ${id} at ${ownAddress(view)} was replaced by another agent of that name, so the others refuse it`,
      "Stop it, and move its folder away.",
    ];
  if (kind !== "anew") return undefined;
  const option = groupOption(group);
  const isVoter = newestOf(views, group)!.members.includes(id);
  return [
    `${id} is a ${isVoter ? "voter" : "learner"} whose data folder was made anew, so the others refuse it`,
    `Stop it first: a member that never met the old ${id} would accept it. If the old ${id} still runs, give this one another name. Otherwise put the old folder back as it last was. If that is lost for good: quorate members remove ${id}${option}, start it again, then quorate members add ${id}=${ownAddress(view)}${isVoter ? "" : " --learner"}${option}.`,
  ];
}

/** If a quorum of the founders was created again, they elect a leader and begin with an empty log. Says how, or undefined. */
export function secondFounding(views: readonly AgentView[], group: string): string | undefined {
  const founders = namesakesOfKind("secondHistory", views, group);
  if (founders.length === 0) return undefined;
  const earlier = new Set(founders.flatMap((view) => refusersOf(view, views)));
  return `${names(founders)} founded it again with ${founders.length === 1 ? "a new data folder" : "new data folders"}; the earlier history is at ${names([...earlier])}`;
}
