/** Finds the groups that a change of members leaves out: each group has its own members. */
import { remotePlace, type AgentPlace } from "../client/diagnosis/agent-place.ts";
import { allGroups, answerMsMax, newestOf, queryAgents } from "../client/diagnosis/query-agents.ts";
import type { MemberRoles } from "../faces/member-changes.ts";
import { takesPart } from "../net/gateway.ts";

/** Other groups, in which an agent that is removed stays a member, or which a newcomer hosts without being one. */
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

/** Ask before the change: afterwards, `places` may no longer lead to the agents that leave. */
export async function groupsLeftOut(
  { group, members, addresses }: Change,
  places: readonly AgentPlace[],
): Promise<readonly LeftOut[]> {
  const newcomers = Object.entries(addresses).map(([id, at]) => remotePlace(id, at, places[0]?.credentials));
  const views = await queryAgents([...places, ...newcomers], answerMsMax, { group: allGroups });
  const others = [...new Set(views.flatMap(({ groups }) => [...groups.keys()]))]
    .filter((name) => name !== group)
    .flatMap((name) => newestOf(views, name) ?? []);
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

/** What the operator still has to do. */
export function leftOutLines(leftOut: readonly LeftOut[]): readonly string[] {
  if (leftOut.length === 0) return [];
  return [
    ...leftOut.map(({ agent, isMember, groups }) =>
      isMember
        ? `${agent} is still a member of ${groupList(groups)}: keep it running, and keep its data.`
        : `${agent} is not a member of ${groupList(groups)} yet.`,
    ),
    "Each group has its own members. To change them there too, repeat this with --group NAME.",
  ];
}

/** The first few names. */
export function groupList(groups: readonly string[]): string {
  const more = groups.length - groupsNamedMax;
  return `${groups.slice(0, groupsNamedMax).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
