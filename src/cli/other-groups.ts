/** Finds the groups that a change of members leaves out: each group has its own members. */
import { remotePlace, type AgentPlace } from "../client/diagnosis/agent-place.ts";
import {
  type AgentView,
  allGroups,
  answerMsMax,
  newestOf,
  queryAgents,
} from "../client/diagnosis/query-agents.ts";
import { namesakesOfKind } from "../client/diagnosis/namesakes.ts";
import { groupDefault } from "../core/ids.ts";
import type { MemberRoles } from "../faces/member-changes.ts";
import { type GroupStatus, takesPart } from "../net/gateway.ts";
import { refusal } from "./failure.ts";

/** Other groups that need the same change: a removed agent is still their member, or a newcomer hosts them and is no member. */
export interface LeftOut {
  readonly agent: string;
  readonly isMember: boolean;
  readonly groups: readonly string[];
}

interface Change {
  readonly group: string;
  readonly members: MemberRoles;
  readonly addresses: Readonly<Record<string, string>>;
}

/** An agent may host thousands. */
const groupsNamedMax = 10;

/** Ask before the change: afterwards, `places` may no longer lead to the agents that leave. Rejects if a newcomer could not catch up. */
export async function groupsLeftOut(
  { group, members, addresses }: Change,
  places: readonly AgentPlace[],
  warn: (line: string) => void,
): Promise<readonly LeftOut[]> {
  const newcomers = Object.entries(addresses).map(([id, at]) => remotePlace(id, at, places[0]?.credentials));
  const views = await queryAgents([...places, ...newcomers], answerMsMax, { group: allGroups });
  const others = [...new Set(views.flatMap(({ groups }) => [...groups.keys()]))]
    .filter((name) => name !== group)
    .flatMap((name) => newestOf(views, name) ?? []);
  const names = others.map((status) => status.group);
  for (const view of views.filter(({ id }) => Object.hasOwn(addresses, id))) {
    requireReady(view, group, names, views);
    warnOfUnhosted(view, others, warn);
  }
  return Object.entries(members).flatMap(([agent, role]) => {
    const isMember = role === "removed";
    const hosted = views.find(({ id }) => id === agent)?.groups;
    const groups = others
      .filter((status) => takesPart({ ...status, self: agent }) === isMember)
      .map((status) => status.group)
      .filter((name) => isMember || hosted?.has(name) === true);
    return groups.length === 0 ? [] : [{ agent, isMember, groups }];
  });
}

/** Throws if the newcomer could never catch up: the change would begin, and wait for ever. */
function requireReady(
  newcomer: AgentView,
  group: string,
  others: readonly string[],
  views: readonly AgentView[],
): void {
  const { id, report } = newcomer;
  if (group !== groupDefault && report?.groups.includes(group) === false) {
    const hint = `Its program has to open the group first, with \`joining: true\`. \`quorate agent\` hosts only ${groupDefault}.`;
    throw refusal("GROUP_MISMATCH", `${id} does not host the group ${group}.`, hint);
  }
  const keeping = others.filter((name) => namesakesOfKind("anew", views, name).includes(newcomer));
  if (keeping.length === 0) return;
  throw refusal(
    "DENIED",
    `${id} is a member of ${groupList(keeping)} whose data folder was made anew, so the others refuse it.`,
    `If the old ${id} is lost for good, first remove it from each group: quorate members remove ${id} --group ${keeping[0]}. Otherwise choose another name.`,
  );
}

/** Only a warning: of a group that the newcomer has not opened, we can't see whether it still has the data. */
function warnOfUnhosted(
  { id, report }: AgentView,
  others: readonly GroupStatus[],
  warn: (line: string) => void,
): void {
  const hosted = new Set(report?.groups);
  const names = others
    .filter((status) => takesPart({ ...status, self: id }) && !hosted.has(status.group))
    .map(({ group }) => group);
  if (report === undefined || names.length === 0) return;
  warn(
    `${id} is a member of ${groupList(names)}, but does not run there. If its data folder is new, the others refuse it until you remove it from each: quorate members remove ${id} --group ${names[0]}`,
  );
}

/**
 * Which of `groups` a new agent must join. It acts as a founder only of a group that names it as a voter and has no entries yet,
 * because that group may need its vote.
 */
export async function groupsToJoin(
  groups: readonly string[],
  places: readonly AgentPlace[],
): Promise<(id: string) => readonly string[]> {
  const views = await queryAgents(places, answerMsMax, { group: allGroups });
  return (id) =>
    groups.filter((name) => {
      const statuses = views.flatMap((view) => view.groups.get(name) ?? []);
      return statuses.some(({ last }) => last > 0) || !statuses.some(({ members }) => members.includes(id));
    });
}

/** What the operator still has to do. */
export function leftOutLines(leftOut: readonly LeftOut[]): readonly string[] {
  if (leftOut.length === 0) return [];
  return [
    ...leftOut.map(({ agent, isMember, groups }) =>
      isMember
        ? `${agent} is still a member of ${groupList(groups)}.`
        : `${agent} is not a member of ${groupList(groups)} yet.`,
    ),
    "Each group has its own members. Repeat this with --group NAME before you stop an agent or give up its data.",
  ];
}

/** The first few names. */
export function groupList(groups: readonly string[]): string {
  const more = groups.length - groupsNamedMax;
  return `${groups.slice(0, groupsNamedMax).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
