import { setTimeout } from "node:timers/promises";
import type { Command } from "commander";

import { badOption } from "../core/arguments.ts";
import { groupDefault, agentId } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { dialAddress, formatAddress } from "../platform/address.ts";
import { type AgentPlace, remotePlace } from "../client/diagnosis/agent-place.ts";
import { type AgentView, answerMsMax, queryAgent, queryAgents } from "../client/diagnosis/query-agents.ts";
import { aboutNamesake } from "../client/diagnosis/namesakes.ts";
import type { MemberRoles } from "../faces/member-changes.ts";
import type { Status } from "../faces/types.ts";
import { isAgentFolder } from "./cluster/cluster-folder.ts";
import { startNewcomers } from "./cluster/newcomers.ts";
import { openLog, rightsIn, type OpenLog } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { CommandFailure, failureFrom, refusal, usageFailure } from "./failure.ts";
import { showFleet } from "./gossip.ts";
import { refuseWithPbft } from "./not-with-pbft.ts";
import { withCommands, type ConnectionOptions, namedAddress, newCommand, withConnection } from "./options.ts";
import { groupsLeftOut, type LeftOut, leftOutLines } from "./other-groups.ts";
import { agentPlaces, clusterFolder, dataHint, reachOf } from "./places.ts";
import { withProgress } from "./terminal/progress.ts";
import { count } from "../platform/numbers.ts";
import { tableLines } from "./terminal/table.ts";
import { deniedError } from "../net/gateway.ts";
import { whyDenied } from "../state/access.ts";

/** A member's current part in the group, as shown to people. */
type ShownRole = "voter" | "learner" | "joining" | "leaving";

interface Member {
  readonly id: string;
  readonly part: ShownRole;
  readonly leads: boolean;
  /** The last log index that the leader knows it to have. */
  readonly matched: number | undefined;
}

interface MembersRequest {
  readonly members: MemberRoles;
  /** Addresses of the agents that are new to the group. */
  readonly addresses: Readonly<Record<string, string>>;
  /** New agents on this machine, which are created and started first. */
  readonly here?: readonly string[];
  /** The member that is replaced. Only one change may replace it. */
  readonly replaced?: string;
  /** The message once it is done. */
  readonly done: string;
  /** What to do next. */
  readonly next?: string;
}

interface ChangeMade extends Pick<MembersRequest, "done" | "next"> {
  readonly leftOut: readonly LeftOut[];
}

interface MembersOptions extends ConnectionOptions {
  readonly group: string;
}

interface ListOptions extends MembersOptions {
  readonly fleet?: boolean;
}

interface AddOptions extends MembersOptions {
  readonly learner?: boolean;
}

/** A client connected to a follower switches to the leader within this time. */
const leaderMsMax = 500;
/** The others take a damaged member in again within this time, even on slow disks. */
const repairMsMax = 2000;

export function membersCommand(context: CommandContext): Command {
  const command = newCommand("members", "list, add, promote and remove the members of the group", [
    "quorate members",
    "quorate members add agent_4=127.0.0.1:7404",
    "quorate members replace agent_1 agent_5=127.0.0.1:7405",
    "quorate members remove agent_1 --group orders    # each group has its own members",
  ]);
  return withCommands(command, [
    listCommand(context),
    addCommand(context),
    roleCommand(context, "promote", "make a learner a voter, once it has caught up", "voter"),
    roleCommand(context, "demote", "make a voter a learner: it gets entries, but does not vote", "learner"),
    roleCommand(context, "remove", "remove a member, whether it runs or not", "removed"),
    replaceCommand(context),
  ]);
}

function listCommand(context: CommandContext): Command {
  const command = newCommand("list", "list the members and their log positions (the default)", [
    "quorate members",
    "quorate members list --json",
    "quorate members --fleet    # all running agents, members or not",
  ])
    .option("--fleet", "list all agents that gossip with these, members or not")
    .option("--group <name>", "the group", groupDefault);
  return context.act(withConnection(command), async (options: ListOptions) => {
    if (options.fleet === true) return showFleet(options, context);
    await using group = await openLog(options, context);
    return show(options.group, await statusOf(group), context);
  });
}

function addCommand(context: CommandContext): Command {
  const command = newCommand("add", "add an agent: it joins as a learner, and votes once it has caught up", [
    "quorate members add agent_2 agent_3         # new agents on this machine",
    "quorate members add agent_4=127.0.0.1:7404  # an agent that already runs",
  ])
    .argument(
      "<agent...>",
      "a new name, to create and start an agent here; or name=host:port of a running one. Several are added as one change",
    )
    .option("--learner", "keep it a learner: it gets all entries, but does not vote");
  return changing(context, command, (given: readonly string[], options: AddOptions) => {
    const part = options.learner === true ? "learner" : "voter";
    // With agents given by address, we don't know in which folder a new one belongs. And it would host only `main`.
    const canCreate = options.agent.length === 0 && options.group === groupDefault;
    const here = !canCreate ? [] : [...new Set(given)].filter((text) => !text.includes("="));
    const elsewhere = given.filter((text) => !here.includes(text)).map(newcomer);
    const ids = [...here.map(agentId), ...elsewhere.map(({ id }) => id)];
    return {
      members: Object.fromEntries(ids.map((id) => [id, part])),
      addresses: Object.fromEntries(elsewhere.map(({ id, address }) => [id, address])),
      here,
      done: ids.length === 1 ? `${ids.join()} is now a ${part}` : `${ids.join(", ")} are now ${part}s`,
    };
  });
}

function replaceCommand(context: CommandContext): Command {
  const command = newCommand("replace", "replace a member by another agent, in one change", [
    "quorate members replace agent_1 agent_5=127.0.0.1:7405",
  ])
    .argument("<agent>", "the member to remove")
    .argument("<agent=host:port>", "the running agent to add, with its address");
  return changing(context, command, (leaver: string, given: string) => {
    const { id, address } = newcomer(given);
    if (agentId(leaver) === id) {
      throw usageFailure(
        `${id} can't replace itself.`,
        `If its data is lost, remove the agent first, then add it again: quorate members remove ${id}.`,
      );
    }
    return {
      members: { [leaver]: "removed", [id]: "voter" },
      addresses: { [id]: address },
      replaced: leaver,
      done: `${id} has replaced ${leaver}`,
    };
  });
}

function roleCommand(
  context: CommandContext,
  name: string,
  summary: string,
  role: MemberRoles[string],
): Command {
  const command = newCommand(name, summary, [`quorate members ${name} agent_3`]).argument(
    "<agent...>",
    "its name; several names are one change",
  );
  const becomes = { voter: "a voter", learner: "a learner", removed: "removed" }[role];
  return changing(context, command, (ids: readonly string[], options: ConnectionOptions) => ({
    members: Object.fromEntries(ids.map((id) => [agentId(id), role])),
    addresses: {},
    done: `${ids.join(", ")}: ${becomes}`,
    ...(role === "removed" && { next: howToStop(ids, options) }),
  }));
}

function howToStop(ids: readonly string[], { data, agent }: ConnectionOptions): string {
  const stop = "If it still runs and is in no other group, you can stop it";
  // `down` takes the nearest folder, where an agent of another cluster may have the same name.
  // It also refuses the folder of a single agent.
  if (agent.length > 0 || (data !== undefined && isAgentFolder(data))) return `${stop}.`;
  return `${stop}: quorate down ${ids.join(" ")}${data === undefined ? "" : dataHint(data)}`;
}

/** Adds connection options, and an action that makes the change and then lists the members. */
function changing<Given extends readonly unknown[]>(
  context: CommandContext,
  command: Command,
  read: (...given: Given) => MembersRequest,
): Command {
  command.option("--group <name>", "the group", groupDefault);
  // Catching up takes longer than a usual call.
  return context.act(withConnection(command, "60s"), async (...given: Given) => {
    const options = given.at(-1) as MembersOptions;
    const change = read(...given);
    const { here = [] } = change;
    await using group = await openLog(options, context);
    const status = await statusOf(group);
    refuseWithPbft("join", status.mechanism);
    const known = membersIn(status).map(({ id }) => id);
    let { addresses } = change;
    let signal = context.interrupts;
    if (here.length > 0) {
      // Otherwise we would leave agents running that never become members.
      const denied = whyDenied(await rightsIn(group), { role: "admin" });
      if (denied !== undefined) throw deniedError(denied);
      const voters = Object.keys(change.members).filter((id) => change.members[id] === "voter");
      if (new Set([...status.members, ...voters]).size > limits.votersMax)
        throw badOption(`A group has at most ${limits.votersMax} voters.`, "Add the others with --learner.");
      const at = {
        folder: clusterFolder(options.data),
        reach: reachOf(options),
        running: agentPlaces(options),
        members: async () => membersIn(await statusOf(group)).map(({ id }) => id),
        timeoutMs: options.timeout,
      };
      const started = await startNewcomers({ ids: here, ...at }, context);
      addresses = { ...addresses, ...started.addresses };
      signal = AbortSignal.any([signal, started.ended]);
    }
    const ids = Object.keys(change.members);
    const strangers = ids.filter((id) => !known.includes(id) && !Object.hasOwn(addresses, id));
    if (strangers.length > 0) {
      const what = `Not a member of the group: ${strangers.join(", ")}.`;
      const mayBeDone = ids.every((id) => known.includes(id) === (change.members[id] !== "removed"));
      const ifRepeated = mayBeDone ? " If an earlier removal timed out, it has finished." : "";
      throw refusal("BAD_OPTION", what, `Its members are: ${known.join(", ")}.${ifRepeated}`);
    }
    refuseHalfTakeBack(status, change.members);
    const again = Object.entries(addresses).filter(([id]) => known.includes(id));
    await Promise.all(again.map(async ([id, at]) => requireSameAgent(id, at, options)));
    const leftOut = await groupsLeftOut(
      { ...change, group: options.group, addresses },
      agentPlaces(options),
      (line) => context.remark(line),
    );
    const ifMembers = mustStay(status, change);
    await withProgress(context, async (tell) => {
      tell(() => progressOf(group.log.status(), ids));
      await group.log.changeMembers(change.members, { ...group.call, signal, addresses, ifMembers });
    }).catch((error: unknown) => {
      if (!(signal.reason instanceof CommandFailure)) throw error;
      // The newcomer knows the cause, and the call knows whether the change has begun.
      const { outcome, exitCode } = failureFrom(error);
      throw new CommandFailure({ ...signal.reason.failure, outcome, exitCode });
    });
    show(options.group, await statusOf(group), context, { ...change, leftOut });
  });
}

/** The leader checks these members again, because another command may remove them after we have looked. */
function mustStay({ members: voters, next = voters }: Status, change: MembersRequest): string[] {
  const { members, addresses, here = [], replaced } = change;
  if (replaced !== undefined) return [replaced];
  const isAdded = (id: string): boolean => Object.hasOwn(addresses, id) || here.includes(id);
  // `promote` may take back a removal that still waits.
  const isLeaving = (id: string): boolean => voters.includes(id) && !next.includes(id);
  return Object.keys(members).filter((id) => members[id] !== "removed" && !isAdded(id) && !isLeaving(id));
}

/**
 * Refuses to drop all joining members of a pending change without naming the leaving ones. The rest of a `replace` would then happen at
 * once, and the group would lose a voter.
 */
export function refuseHalfTakeBack(status: Status, roles: MemberRoles): void {
  const members = membersIn(status);
  const joining = members.filter(({ part }) => part === "joining");
  const isDropped = ({ id }: Member): boolean => Object.hasOwn(roles, id) && roles[id] !== "voter";
  if (joining.length === 0 || !joining.every(isDropped) || Object.values(roles).includes("voter")) return;
  const leaving = members
    .filter(({ id, part }) => part === "leaving" && !Object.hasOwn(roles, id))
    .map(({ id }) => id);
  if (leaving.length === 0) return;
  // `replace` can undo only the exchange of one member for another. Unlike `promote`, it works even if the leaving member is down.
  const takeBack =
    leaving.length === 1 && joining.length === 1
      ? `To take both back: quorate members replace ${joining[0]!.id} ${leaving[0]}=HOST:PORT`
      : `To take that back too, first run: quorate members promote ${leaving.join(" ")}`;
  throw refusal(
    "BAD_OPTION",
    `The same change takes the vote of ${leaving.join(", ")}, which would then happen at once.`,
    `${takeBack}. Otherwise name all of them here.`,
  );
}

/** The leader asks only newcomers who they are. For a member it would accept any address, even that of another agent. */
async function requireSameAgent(id: string, address: string, options: MembersOptions): Promise<void> {
  const { group } = options;
  const places = agentPlaces(options);
  const view = await viewAfterRepair(remotePlace(id, address, places[0]?.credentials), group);
  if (view.report === undefined) return;
  const hint = "Check the name and the address.";
  if (view.id !== id) throw refusal("DENIED", `The agent at ${address} is ${view.id}, not ${id}.`, hint);
  const ours = await queryAgents(places, answerMsMax, { group });
  const clusters = ours.flatMap(({ report }) => report?.cluster ?? []);
  const { cluster } = view.report;
  if (cluster !== undefined && clusters.length > 0 && !clusters.includes(cluster))
    throw refusal("DENIED", `The agent at ${address} is the ${id} of another cluster.`, hint);
  const [what, toDo] = aboutNamesake(view, [...ours, view], group) ?? [];
  if (toDo !== undefined) throw refusal("DENIED", `${what}.`, toDo);
}

/** A damaged member knows no members until the others have removed it and added it again. Our change would undo that removal. */
async function viewAfterRepair(
  place: AgentPlace,
  group: string,
  untilMs = performance.now() + repairMsMax,
): Promise<AgentView> {
  const view = await queryAgent(place, answerMsMax, group);
  const knowsMembers = (view.groups.get(group)?.members.length ?? 0) > 0;
  if (view.report === undefined || knowsMembers || performance.now() > untilMs) return view;
  await setTimeout(100);
  return viewAfterRepair(place, group, untilMs);
}

function progressOf(status: Status, ids: readonly string[]): string {
  const parts = membersIn(status).filter(({ id }) => ids.includes(id));
  if (parts.length === 0) return "waiting for the leader …";
  return parts
    .map(({ id, part, matched }) => {
      const far = matched === undefined ? "" : `, up to entry ${count(matched)} of ${count(status.last)}`;
      return `${id}: ${part}${far}`;
    })
    .join("; ");
}

/** The leader's status if we find it soon, because only the leader knows how far the others are. */
async function statusOf({ log, call }: OpenLog): Promise<Status> {
  await log.ready(call);
  const signal = AbortSignal.timeout(leaderMsMax);
  for await (const status of log.watch({ signal })) if (status.role === "leader") return status;
  return log.status();
}

function membersIn(status: Status): Member[] {
  const { members, outgoing = [], learners, next = [], leader, peers, self, last } = status;
  const ids = [...new Set([...members, ...outgoing, ...learners])];
  const partOf = (id: string): ShownRole => {
    if (members.includes(id)) return next.length > 0 && !next.includes(id) ? "leaving" : "voter";
    if (outgoing.includes(id)) return "leaving";
    return next.includes(id) ? "joining" : "learner";
  };
  const matchedOf = (id: string): number | undefined =>
    id === self && id === leader ? last : peers.find((peer) => peer.id === id)?.matched;
  return ids.map((id) => ({ id, part: partOf(id), leads: id === leader, matched: matchedOf(id) }));
}

function show(group: string, status: Status, context: CommandContext, change?: ChangeMade): void {
  const members = membersIn(status);
  const { paint } = context.printers.out;
  const rows = members.map(({ id, part, leads, matched }) => [
    id,
    leads ? paint("green", `${part}, leads`) : part,
    matched === undefined ? "" : count(matched),
  ]);
  const { leftOut = [], next } = change ?? {};
  const facts = { group, leader: status.leader ?? null, last: status.last, members };
  context.result({ ...facts, ...(leftOut.length > 0 && { otherGroups: leftOut }) }, [
    ...(change === undefined ? [] : [`${change.done}.`]),
    ...tableLines(["agent", "part", "log"], rows, paint),
    ...leftOutLines(leftOut).map((line) => paint("yellow", line)),
    ...(next === undefined || leftOut.length > 0 ? [] : [next]),
  ]);
}

function newcomer(text: string): { readonly id: string; readonly address: string } {
  const { id, address } = namedAddress(
    text,
    "Add the address, so that the others can reach it: agent_4=127.0.0.1:7404. Only `members add` without --agent and --group creates new agents.",
  );
  return { id, address: formatAddress(dialAddress(address, `address of ${id}`)) };
}
