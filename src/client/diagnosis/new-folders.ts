/** Finds agents that have a voter's name and a new data folder. Their keys are new too, so the other members refuse them. */
import { groupDefault, groupOption } from "../../core/ids.ts";
import { names } from "./findings.ts";
import { type AgentView, linkedAgents, newestOf, ownAddress } from "./query-agents.ts";

/**
 * A member expects another key, or the agent waits to join. We clear it if another member expects its key: the first may have missed a
 * replacement. Agents with new folders accept each other, so their word does not count.
 */
export function votersMadeAnew(views: readonly AgentView[], group: string): readonly AgentView[] {
  const voters = newestOf(views, group)?.members ?? [];
  const members = views.filter(({ groups }) => (groups.get(group)?.members.length ?? 0) > 0);
  const linked = members.flatMap(({ report }) => (report === undefined ? [] : linkedAgents(report)));
  // A voter that has just opened the group knows no members either. But it has a link, and no other agent has its name.
  const waitsToJoin = (view: AgentView): boolean =>
    !members.includes(view) && (!linked.includes(view.id) || members.some(({ id }) => id === view.id));
  const doubted = views.filter(
    (view) =>
      view.groups.has(group) &&
      voters.includes(view.id) &&
      (waitsToJoin(view) || members.some((member) => accepts(member, view) === false)),
  );
  const trusted = members.filter((view) => !doubted.includes(view));
  return doubted.filter((view) => !trusted.some((member) => accepts(member, view) === true));
}

/** Undefined if the member knows no key for that name, or one of the two runs a program that reports none. */
function accepts(member: AgentView, { id, report }: AgentView): boolean | undefined {
  const expected = member.report?.links?.find((link) => link.id === id)?.key;
  return expected === undefined || report?.key === undefined ? undefined : expected === report.key;
}

/** What is wrong with one of {@link votersMadeAnew}, and what to do. */
export function aboutMadeAnew(
  view: AgentView,
  group: string = groupDefault,
): readonly [what: string, toDo: string] {
  const { id } = view;
  const option = groupOption(group);
  return [
    `${id} is a voter whose data folder was made anew, so the others refuse it`,
    `If the old ${id} still runs, give this one another name. Otherwise put the old folder back as it last was. If that is lost for good: quorate members remove ${id}${option}, then quorate members add ${id}=${ownAddress(view)}${option}.`,
  ];
}

/** If a quorum of the founders was created again, they elect a leader and begin with an empty log. Says how, or undefined. */
export function secondFounding(views: readonly AgentView[], group: string): string | undefined {
  const anew = votersMadeAnew(views, group);
  if (!anew.some(({ groups }) => groups.get(group)?.leader !== undefined)) return undefined;
  const earlier = views.filter((view) => anew.some((other) => accepts(view, other) === false));
  return `${names(anew)} founded it again with new data folders; the earlier history is at ${names(earlier)}`;
}
