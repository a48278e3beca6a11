import type { Command } from "commander";

import { withoutStop } from "../../core/arguments.ts";
import { type Address, type AgentId, groupDefault } from "../../core/ids.ts";
import { neededOf, quorumOf } from "../../core/quorum.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import { clusterIdText } from "../../files/cluster-id.ts";
import { readIdentity } from "../../files/data-folder.ts";
import { divergedGroups, lostEnds } from "../../files/group-memory.ts";
import { lastAddresses, refusedPeers } from "../../files/peer-keys.ts";
import { recoverByForce, inspectSurvivor, type RecoveredByForce } from "../../files/recover.ts";
import { type GroupStatus, takesPart } from "../../net/gateway.ts";
import { askForKeys } from "../../net/identify-peer.ts";
import { clusterFileIfAny, isAgentFolder, writeSingleMemberFile } from "../cluster/cluster-folder.ts";
import type { CommandContext } from "../context.ts";
import { failureFrom, refusal, usageFailure, withHint } from "../failure.ts";
import { unlessInterrupted } from "../interrupts.ts";
import { refuseWithPbft } from "../not-with-pbft.ts";
import { newCommand } from "../options.ts";
import { groupList } from "../other-groups.ts";
import { credentialsFor } from "../places.ts";
import { remotePlace } from "../../client/diagnosis/agent-place.ts";
import {
  type AgentView,
  allGroups,
  answerMsMax,
  findLeader,
  queryAgent,
} from "../../client/diagnosis/query-agents.ts";
import { count } from "../../platform/numbers.ts";
import { withDatabaseDefault } from "../agents/in-database.ts";

interface RecoverOptions {
  readonly data: string;
  readonly database?: string;
  readonly force?: boolean;
  readonly keys?: string;
}

export function recoverCommand(context: CommandContext): Command {
  const command = newCommand("recover", "continue with one agent after too many were lost for good", [
    "quorate recover --data agent_2            # shows what it has; run this on each survivor",
    "quorate recover --data agent_2 --force    # on the survivor with the most recent log",
  ])
    .requiredOption(
      "--data <folder>",
      "data folder of a surviving agent, which must be stopped; or the URL of a database that went back in time",
    )
    .option("--force", "do it: what only lost members had is gone, and old members must never start again")
    .option("--keys <file>", "keys with which to ask the other members (default: those of --data)")
    .addHelpText(
      "after",
      `
Without --force nothing is changed. With it, the agent becomes the only voter of its groups, in a new cluster that the old
agents can't reach. Everything in its log is kept, decided or not. Start it, then let other agents join with empty folders,
also the other survivors: quorate init --join, quorate members add.`,
    );
  return context.act(withDatabaseDefault(command), async (options: RecoverOptions) => {
    if (options.database !== undefined)
      return (await import("../agents/database.ts")).recoverDatabase(
        options.database,
        options.force === true,
        context,
      );
    if (!isAgentFolder(options.data)) {
      throw usageFailure(`${options.data} is not an agent's folder.`, "Name one, like .quorate/agent_2.");
    }
    refuseWithPbft("recover", clusterFileIfAny(options.data)?.mechanism);
    const survivor = await inspectSurvivor(options.data).catch(explainLock);
    const answers = await unlessInterrupted(context.interrupts, askMembers(options, survivor));
    const { others, canDecide } = answers;
    const unasked = [...answers.unasked.keys()];
    const start = agentCommandFor(options.data, survivor);
    const diverged = divergedGroups(options.data);
    const losses = lostEnds(options.data, (name) => lastEntryOf(survivor, name));
    if (options.force !== true) {
      const { agent, groups } = survivor;
      context.result({ agent, groups: groups.map(jsonOf), others, unasked, diverged, changed: false }, [
        ...groups.map((group) => `${agent} has ${lineOf(group)}`),
        ...losses,
        ...divergedLines(diverged, "Prefer another survivor, or a backup."),
        ...answerLines(answers),
        ...doubtLines(survivor, answers, "Give valid keys with --keys."),
        "Nothing was changed.",
        ...(canDecide ? [startInstead(start)] : adviceIfLost),
      ]);
      return;
    }
    requireLost(options.data, survivor, answers);
    const done = await recoverByForce(options.data, Date.now()).catch(explainLock);
    writeSingleMemberFile(options.data);
    const { agent, groups, unmoved } = done;
    const cluster = clusterIdText(done.cluster);
    const facts = { agent, cluster, groups: groups.map(jsonOf), unmoved, unasked, diverged, changed: true };
    context.result(facts, [
      ...groups.map((group) => `${agent} continues alone with ${lineOf(group)}`),
      ...losses,
      ...divergedLines(diverged, "It counts as right from now on: check it before you let clients in."),
      ...unmoved.map(
        (group) =>
          `${group} may give out lost versions and task ids again: restart its clients, or back it up now and restore that.`,
      ),
      ...doubtLines(survivor, answers, "If it is of the old cluster, stop it now."),
      `It is alone in the new cluster ${cluster}. Never start an agent of the old cluster again:`,
      "move their folders away. Start this agent, then let others join with empty folders (quorate init --join):",
      `  ${start ?? "(with the program that hosts its groups)"}`,
    ]);
  });
}

type Group = RecoveredByForce["groups"][number];
type Survivor = Pick<RecoveredByForce, "agent" | "groups">;

/** The lock's own hint is to kill its holder, which would interrupt a recovery. */
function explainLock(error: unknown): never {
  if (failureFrom(error).code !== "DATA_LOCKED") throw error;
  const wait = "Nothing was changed. If another `quorate recover` runs, let it finish.";
  throw withHint(error, (hint) => `${wait} If not: ${hint}`);
}

function requireLost(
  data: string,
  survivor: Survivor,
  { others, unsound, refusing, canDecide, mayDecide }: MemberAnswers,
): void {
  if (canDecide) {
    const there = others.map(({ id, address }) => `${id} (${address})`).join(", ");
    throw refusal(
      "NOT_LOST",
      `No recovery is needed: ${there} and ${survivor.agent} are enough to decide.`,
      `${startInstead(agentCommandFor(data, survivor))} If a group still can't, stop them all and repeat this. For a separate cluster with the same data: quorate backup, quorate restore.`,
    );
  }
  if (!mayDecide) return;
  if (unsound.length > 0) {
    throw refusal(
      "NOT_LOST",
      "Members that run but take no part may just be busy, so the group may be able to decide.",
      `If their folders are new, or their logs say that they are damaged, stop ${unsound.join(", ")} and repeat this.`,
    );
  }
  throw refusal(
    "NOT_LOST",
    `${refusing.join(", ")} could not be asked and may be running, so the group may be able to decide.`,
    "Give valid keys with --keys, or stop the agents at their addresses. Without --force, this command shows the cause.",
  );
}

/** Advice if too few members answer for a quorum. The others may still be intact, which can't be seen from here. */
const adviceIfLost = [
  "Use --force only if too many disks are lost for good, not if agents are just stopped or unreachable. Look at every survivor first:",
  "use the one whose last entry has the highest term, and of those the one with the longest log.",
] as const;

function lastEntryOf({ groups }: Survivor, name: string): number | undefined {
  return groups.find(({ group }) => group === name)?.before.last;
}

function answerLines({ others, unsound }: MemberAnswers): readonly string[] {
  return others.map(
    ({ id, address }) =>
      `${id} answers, at ${address}: it ${unsound.includes(id) ? "takes no part, and may be damaged or new" : "is not lost"}`,
  );
}

function divergedLines(groups: readonly string[], advice: string): readonly string[] {
  return groups.map(
    (group) => `Its state of ${group} differed from the leader's, and may be wrong. ${advice}`,
  );
}

function doubtLines(
  { agent }: Survivor,
  { unasked, refusing, lacked }: MemberAnswers,
  ifRefusing: string,
): readonly string[] {
  const save =
    "Before you give up the others, recover one of them too, and save that: quorate backup FILE --group NAME";
  return [
    ...[...unasked].map(
      ([id, why]) => `${id} was not asked: ${why}${refusing.includes(id) ? ` ${ifRefusing}` : ""}`,
    ),
    ...(lacked.length === 0 ? [] : [`${agent} has nothing of ${groupList(lacked)}. ${save}`]),
  ];
}

/** Undefined if a program has to run it: `quorate agent` needs a cluster.json, and hosts only `main`. */
function agentCommandFor(data: string, { groups }: Survivor): string | undefined {
  const needsProgram =
    clusterFileIfAny(data) === undefined || groups.some(({ group }) => group !== groupDefault);
  return needsProgram ? undefined : `quorate agent --data ${shellQuoted(data)}`;
}

function startInstead(command: string | undefined): string {
  return `Start it with ${command === undefined ? "its program" : `\`${command}\``}: together with the others it can decide.`;
}

interface MemberAnswers {
  /** Other members of the same cluster that answer. */
  readonly others: readonly Pick<AgentView, "id" | "address">[];
  /** Those of `others` that have a new folder, take part in none of the survivor's groups, or don't say so in time. */
  readonly unsound: readonly string[];
  /** Voters that may be running although they did not answer, and why we can't tell. */
  readonly unasked: ReadonlyMap<string, string>;
  /** The voters at whose address an agent refuses us, or that we may not even dial: without keys, or in a sandbox. */
  readonly refusing: readonly string[];
  readonly canDecide: boolean;
  /** Like `canDecide`, if the unsound ones are just busy, and those that refuse us are the members. */
  readonly mayDecide: boolean;
  /** Groups of which others have entries, and the survivor has none. */
  readonly lacked: readonly string[];
}

async function askMembers({ data, keys }: RecoverOptions, survivor: Survivor): Promise<MemberAnswers> {
  const { agent, groups } = survivor;
  const credentials = credentialsFor(keys, data);
  const decided = groups.flatMap(({ before }) => [...before.members.addresses]);
  const voters = new Set(groups.flatMap(({ before }) => before.members.voters));
  const listed = new Map<string, string>([
    ...(clusterFileIfAny(data)?.agents ?? []).map(({ id, address }) => [id, address] as const),
    ...decided,
  ]);
  const addresses = new Map([...[...lastAddresses(data)].filter(([id]) => voters.has(id)), ...listed]);
  addresses.delete(agent);
  const views = await Promise.all(
    [...addresses].map(async ([id, address]) => {
      const place = remotePlace(id, address, credentials);
      const view = await queryAgent(place, answerMsMax, allGroups);
      // We ask once more, because one late answer must not make a member pass for lost or damaged.
      return view.groups.size > 0 ? view : queryAgent(place, answerMsMax, allGroups);
    }),
  );
  const { cluster } = readIdentity(data);
  const ownCluster = clusterIdText(cluster);
  const answering = views.filter(({ id, report }) => report?.cluster === ownCluster && addresses.has(id));
  const at = new Map(answering.map(({ id, address }) => [id as AgentId, address as Address]));
  // A founder with a new folder differs only in its key. A damaged list of keys must not prevent a recovery.
  const anew = await askForKeys({ self: agent, cluster, credentials }, at)
    .then((shown) => refusedPeers(data, shown))
    .catch((): readonly string[] => []);
  const sound = answering.filter(
    (view) => !anew.includes(view.id) && groups.some(({ group }) => isSound(view.groups.get(group))),
  );
  const own = new Set<string>(groups.flatMap(({ group, before }) => (before.last > 0 ? [group] : [])));
  const theirs = answering.flatMap((view) => [...view.groups.values()]).filter(({ last }) => last > 0);
  const unasked = new Map<string, string>();
  for (const id of voters) {
    const denied = views.find((view) => view.id === id)?.denied;
    if (denied !== undefined) unasked.set(id, `it may be running. ${withoutStop(denied.message)}.`);
    else if (id !== agent && !listed.has(id) && !at.has(id)) unasked.set(id, mayHaveMoved(addresses.get(id)));
  }
  const refusing = views.filter(({ id, denied }) => denied !== undefined && unasked.has(id));
  return {
    lacked: [...new Set(theirs.map(({ group }) => group))].filter((group) => !own.has(group)),
    others: answering.map(({ id, address }) => ({ id, address })),
    unsound: answering.filter((view) => !sound.includes(view)).map(({ id }) => id),
    unasked,
    refusing: refusing.map(({ id }) => id),
    canDecide: hasQuorum(survivor, sound),
    // If even the keys of --keys are refused, we go on: agents of another cluster may have those addresses now.
    mayDecide: hasQuorum(survivor, keys === undefined ? [...answering, ...refusing] : answering),
  };
}

function mayHaveMoved(lastAddress: string | undefined): string {
  const why =
    lastAddress === undefined
      ? "this folder lacks its address"
      : `it does not answer at ${lastAddress}, but may have moved`;
  return `${why}. Make sure that it never runs again.`;
}

/** A member that waits for its repair tells no status, and one that waits to join knows no members. */
function isSound(status: GroupStatus | undefined): boolean {
  return status !== undefined && takesPart(status) && status.contradiction === undefined;
}

/** Whether a group may have a quorum once this agent runs, too. We ignore outgoing voters: the others may have finished that change. */
function hasQuorum({ agent, groups }: Survivor, others: readonly AgentView[]): boolean {
  const there = new Set<string>([agent, ...others.map(({ id }) => id)]);
  return groups.some(({ group, before }) => {
    const { voters, quorums } = before.members;
    // With flexible quorums, a leader goes on deciding with fewer members than could elect it.
    const needed =
      findLeader(others, group) === undefined
        ? neededOf(voters.length, quorums)
        : quorumOf(voters.length, quorums, "replication");
    return voters.some((id) => id !== agent) && voters.filter((id) => there.has(id)).length >= needed;
  });
}

function lineOf({ group, before }: Group): string {
  const { last, lastTerm, members } = before;
  const were = members.voters.length === 0 ? "none" : members.voters.join(", ");
  return `${group} up to entry ${count(last)}, of term ${lastTerm}; its voters were ${were}`;
}

function jsonOf({ group, before }: Group): object {
  const { term, last, lastTerm, members } = before;
  return { group, term, last, lastTerm, voters: members.voters };
}
