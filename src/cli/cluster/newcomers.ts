/** Creates and starts agents that join a running cluster. */
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";

import { writeGroupsToJoin } from "../../agent/groups-to-join.ts";
import { groupDefault, agentId } from "../../core/ids.ts";
import type { AgentAddress, ClusterFile } from "../../files/cluster-file.ts";
import { hostedMechanisms } from "../../driver/group-options.ts";
import { readIdentity } from "../../files/data-folder.ts";
import { makeFolderDurably } from "../../files/durable-file.ts";
import { FolderLock, LockHolder } from "../../files/folder-lock.ts";
import { clusterIdFrom } from "../../files/cluster-id.ts";
import type { StatusReport } from "../../net/client-wire.ts";
import { type GroupStatus, takesPart } from "../../net/gateway.ts";
import type { CommandContext } from "../context.ts";
import { type CommandFailure, failureFrom, interruption, refusal, withHint } from "../failure.ts";
import { refuseWithPbft } from "../not-with-pbft.ts";
import { groupsToJoin } from "../other-groups.ts";
import { dataHint } from "../places.ts";
import type { AgentPlace, Reach } from "../../client/diagnosis/agent-place.ts";
import { withProgress } from "../terminal/progress.ts";
import { linkedAgents, queryFirst } from "../../client/diagnosis/query-agents.ts";
import {
  addingFolderName,
  createAgentFolder,
  isAgentFolder,
  readClusterFolder,
  writeAgentFile,
} from "./cluster-folder.ts";
import { freeAddresses } from "./free-ports.ts";
import { Cluster } from "./cluster.ts";
import { lookAt } from "./running-agents.ts";

export interface Newcomers {
  readonly ids: readonly string[];
  /** Folder of the existing and the new data folders. */
  readonly folder: string;
  /** How to reach the running agents. */
  readonly reach: Reach;
  readonly running: readonly AgentPlace[];
  /** Asks for the current members. They may change while we wait for our turn. */
  readonly members: () => Promise<readonly string[]>;
  /** How long to wait for our turn. */
  readonly timeoutMs: number;
}

export interface StartedNewcomers {
  readonly addresses: Readonly<Record<string, string>>;
  /** Aborts with a `CommandFailure` if an agent that we started ends. */
  readonly ended: AbortSignal;
}

/** An agent that just answered gives its status quickly. */
const statusMsMax = 5000;
/** A new agent whose parent is gone ends within this time. */
const orphanMsMax = 1000;
const turnPollMs = 100;

/** Asks a running agent, and builds the `cluster.json` for agents that join. `groups`: those that it hosts. Rejects if none answers. */
export async function fileToJoin(
  reach: Reach,
  newcomers: readonly AgentAddress[],
): Promise<{ readonly file: ClusterFile; readonly groups: readonly string[] }> {
  const { report, status } = await queryFirst(reach, groupDefault, statusMsMax);
  if (report.cluster === undefined) {
    throw refusal("PROTOCOL", `The agent ${report.agent} is too old to be joined.`, "Upgrade it first.");
  }
  if (!report.groups.includes(groupDefault)) {
    const what = `The agent ${report.agent} has no group ${groupDefault}.`;
    throw refusal(
      "PROTOCOL",
      what,
      "Name an agent that has it. For other groups, a program joins with `Agent.start`.",
    );
  }
  const mechanism = hostedMechanisms.find((name) => name === status?.mechanism);
  // With the wrong mechanism it would count as a member but never agree to anything.
  if (mechanism === undefined) {
    throw refusal(
      "PROTOCOL",
      status === undefined
        ? `The agent ${report.agent} does not say how its group decides.`
        : `The group decides by ${status.mechanism}, which this program does not know.`,
      status === undefined ? "Try again." : "Upgrade it first.",
    );
  }
  refuseWithPbft("join", mechanism);
  const agents = agentsWith(newcomers, report, status);
  const file = { cluster: clusterIdFrom(report.cluster), agents, joining: true, mechanism };
  return { file, groups: report.groups };
}

/** Names each agent and each address once, or the newcomers would not start. Throws if a running agent has the address of one. */
function agentsWith(
  newcomers: readonly AgentAddress[],
  report: StatusReport,
  status: GroupStatus | undefined,
): AgentAddress[] {
  // An agent whose disk was lost may join again under its old name, after the group has removed it.
  const others = report.agents.filter(({ id }) => newcomers.every((newcomer) => newcomer.id !== id));
  const running = others.filter(({ id }) => id === report.agent || linkedAgents(report).includes(id));
  const holder = running.find(({ address }) => newcomers.some((newcomer) => newcomer.address === address));
  if (holder !== undefined) {
    throw refusal(
      "ADDRESS_IN_USE",
      `The agent ${holder.id} runs at ${holder.address}.`,
      `Choose another address. If ${holder.id} has just stopped, try again in a few seconds.`,
    );
  }
  // Agents still report one that was replaced, at the address of its successor. The last one for an address stays.
  const members = others.filter(({ id }) => status !== undefined && takesPart({ ...status, self: id }));
  const byAddress = new Map(
    [...others, ...members, ...running, ...newcomers].map((agent) => [agent.address, agent]),
  );
  return [...byAddress.values()].toSorted((a, b) => (a.id < b.id ? -1 : 1));
}

/**
 * Runs agents in the background on this machine, ready to become members. Uses what already exists, so a failed call
 * can be repeated. Calls for one folder take turns, or each would give the agents its own ports.
 */
export async function startNewcomers(
  newcomers: Newcomers,
  context: CommandContext,
): Promise<StartedNewcomers> {
  const lock = await waitForTurn(newcomers, context);
  try {
    return await createAndStart(newcomers, context);
  } finally {
    lock.release();
  }
}

async function waitForTurn({ folder, timeoutMs }: Newcomers, context: CommandContext): Promise<FolderLock> {
  const path = join(folder, addingFolderName);
  makeFolderDurably(path, 0o700);
  const endsAtMs = performance.now() + timeoutMs;
  const busy = `Another \`quorate members add\` is still starting agents in ${folder}.`;
  const hint = "Nothing was changed. Repeat the command once that one has ended.";
  return withProgress(context, async (tell) => {
    tell("waiting for another `quorate members add`");
    for (;;) {
      try {
        // oxlint-disable-next-line no-await-in-loop -- one attempt after the other
        return await FolderLock.acquire(path);
      } catch (error) {
        if (failureFrom(error).code !== "DATA_LOCKED") throw error;
      }
      if (context.interrupts.aborted) throw interruption(busy, hint);
      if (performance.now() >= endsAtMs) throw refusal("DATA_LOCKED", busy, hint);
      // oxlint-disable-next-line no-await-in-loop -- the same
      await setTimeout(turnPollMs);
    }
  });
}

async function createAndStart(newcomers: Newcomers, context: CommandContext): Promise<StartedNewcomers> {
  const { ids, folder } = newcomers;
  await makeFolders(newcomers, context.interrupts);
  const places = (readClusterFolder(folder) ?? []).filter(({ id }) => ids.includes(id));
  const cluster = new Cluster(places, { outlives: true });
  // Those that run already are not started again.
  await Promise.all(places.map(async (place) => lookAt(place, cluster)));
  await withProgress(context, async (tell) => {
    tell(`starting ${ids.join(", ")}`);
    await cluster.start("all", context.interrupts);
  }).catch((error: unknown) => {
    if (context.interrupts.aborted) throw error;
    throw withRetryHint(error);
  });
  const ending = new AbortController();
  // If it votes already, the group may have no leader without it, and a repeat needs one.
  const restart = `run \`quorate up --detach${dataHint(folder)}\`, then `;
  for (const agent of cluster.agents)
    if (agent.listeningAtMs > 0)
      void agent.untilEnded().then((why) => ending.abort(withRetryHint(why, restart)));
  await cluster.letGo();
  const addresses = Object.fromEntries(places.map(({ id, address }) => [id, address]));
  return { addresses, ended: ending.signal };
}

function withRetryHint(error: unknown, first = ""): CommandFailure {
  return withHint(
    error,
    (hint) => `Once that is fixed, ${first}repeat the command: it continues from here. ${hint}`,
  );
}

/** If an earlier command was killed while it started this agent, the agent still loads its data, and then stops. */
async function keepsRunning(dataFolder: string, signal: AbortSignal): Promise<boolean> {
  const holder = await LockHolder.of(dataFolder);
  return holder !== undefined && !(await holder.endsWithin(orphanMsMax, signal));
}

/** Creates the missing folders. Agents that are neither members nor running get new ports and the current list of agents. */
async function makeFolders(
  { ids, folder, reach, running, members: currentMembers }: Newcomers,
  signal: AbortSignal,
): Promise<void> {
  const members = await currentMembers();
  const waiting: string[] = [];
  for (const id of ids) {
    const dataFolder = join(folder, id);
    const isThere = isAgentFolder(dataFolder);
    // Some disks ignore the case of names.
    const owner = isThere ? readIdentity(dataFolder).agent : id;
    if (owner !== id)
      throw refusal("DATA_EXISTS", `${dataFolder} has the data of ${owner}.`, "Choose another name.");
    // A member must not restart empty, because it would have forgotten its votes.
    if (members.includes(id) && !isThere) {
      throw refusal(
        "DATA_MISSING",
        `${id} is a member already, and its data is not in ${folder}.`,
        `It may run elsewhere: see quorate status. Choose another name; or, only if its data is lost for good, remove it first: quorate members remove ${id}.`,
      );
    }
    // oxlint-disable-next-line no-await-in-loop -- only a few agents
    if (!members.includes(id) && !(isThere && (await keepsRunning(dataFolder, signal)))) waiting.push(id);
  }
  const [first] = waiting;
  if (first === undefined) return;
  // The authority that could sign keys for them is not here.
  if (reach.credentials !== undefined) {
    throw refusal(
      "DENIED",
      `These agents have keys, and ${first} has none.`,
      `Create it by hand: quorate keys ${first}, then quorate init --id ${first} --listen … --join … --keys keys/${first}.pem.`,
    );
  }
  const addresses = await freeAddresses(waiting.length);
  const selves = addresses.map((address, at) => ({ id: agentId(waiting[at]), address }));
  const { file, groups } = await fileToJoin(reach, selves);
  const toJoin = await groupsToJoin(groups, running);
  const fill = async (draft: string, _: ClusterFile, id: string): Promise<void> =>
    writeGroupsToJoin(draft, file.cluster, toJoin(id));
  for (const id of waiting) {
    const dataFolder = join(folder, id);
    if (isAgentFolder(dataFolder)) writeAgentFile(dataFolder, file);
    // oxlint-disable-next-line no-await-in-loop -- one at a time: each is complete or absent
    else await createAgentFolder(dataFolder, id, file, fill);
  }
}
