/** Runs the agents of a folder: creates or continues it, locks it, starts every agent, and stops them in the end. */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";

import { notDone, QuorateError } from "../../core/errors.ts";
import { groupDefault, groupName } from "../../core/ids.ts";
import { byzantineQuorum, neededOf, quorumOf } from "../../core/quorum.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import { checkQuorums } from "../../driver/group-options.ts";
import { createEmptyGroup } from "../../files/backup/restore.ts";
import { type ClusterFile, foundersIn, type GroupChoice } from "../../files/cluster-file.ts";
import { originalOf } from "../../files/copied-folder.ts";
import { unusable } from "../../files/access.ts";
import { FolderLock, LockHolder, lockHolder } from "../../files/folder-lock.ts";
import { isVacant } from "../../files/new-folder.ts";
import { votersAfterChanges } from "../../files/peer-keys.ts";
import type { CommandContext } from "../context.ts";
import { failureFrom, refusal, withHint } from "../failure.ts";
import { dataHint } from "../places.ts";
import { type Tell, withProgress } from "../terminal/progress.ts";
import { counted } from "../../platform/numbers.ts";
import {
  type AgentFolder,
  agentFoldersIn,
  clearClusterFolder,
  createClusterFolder,
  type Fill,
  changePorts,
  hasPorts,
  readClusterFolder,
  wasMovedAside,
  requireChangeablePorts,
  requireSameAddresses,
} from "./cluster-folder.ts";
import { localAgents, otherPorts } from "./free-ports.ts";
import { type AgentsNeeded, Cluster, type ClusterStart } from "./cluster.ts";
import { removeLeftovers } from "./leftovers.ts";
import { lookAt } from "./running-agents.ts";

export interface ClusterOptions extends ClusterStart {
  readonly folder: string;
  /** Number of agents for a new folder. Default: those that exist, or `agentsDefault`. */
  readonly agents?: number | undefined;
  readonly firstPort?: number | undefined;
  /** How the agents of a new folder decide. */
  readonly choice?: GroupChoice | undefined;
  /** Move existing data aside and start a new cluster. */
  readonly fresh?: boolean;
  /** How many must start. With `quorum`, agents that already run in other processes are left alone. */
  readonly needed: "all" | "quorum";
}

/** The number of agents in a new folder. One is enough: with raft and paxos, more can be added later. */
export const agentsDefault = 1;

export interface RunningCluster extends AsyncDisposable {
  readonly cluster: Cluster;
  readonly folder: string;
  /** Whether the folder existed before, with its decisions. */
  readonly isContinued: boolean;
  /** Where `fresh` has moved the old data. */
  readonly movedTo: string | undefined;
  /** Resolves at the signal. Rejects if the folder was removed or taken by another process, which also ends its agents. */
  until(signal: AbortSignal): Promise<void>;
  /** Lets the agents run on without this process, and unlocks the folder. */
  letGo(): Promise<void>;
}

/** Resolves once enough agents listen. Rejects with the reason if they can't, also after Ctrl-C; then nothing keeps running. */
export async function runCluster(context: CommandContext, options: ClusterOptions): Promise<RunningCluster> {
  const { folder, fresh = false, agents = agentsDefault, choice = {} } = options;
  // A wrong command line must not move the old data aside.
  if (fresh) checkQuorums(choice.mechanism ?? "raft", agents, choice);
  const notice = fresh ? undefined : await copyNotice(folder);
  if (notice !== undefined) context.printers.err.line(notice);
  return withProgress(context, async (tell) => {
    tell("starting the agents");
    const movedTo = fresh ? await clear(folder) : undefined;
    try {
      return await begin(context, options, movedTo, tell);
    } catch (error) {
      throw namingOldData(error, folder, movedTo);
    }
  });
}

/** A failure after `--fresh` must say where the data went. */
export function namingOldData(error: unknown, folder: string, movedTo: string | undefined): unknown {
  if (movedTo === undefined) return error;
  const where = `The old data of ${folder} is in ${movedTo}.`;
  // The hint of an abort says that nothing happened.
  return withHint(error, (hint) => (failureFrom(error).code === "ABORTED" ? where : `${hint} ${where}`));
}

async function begin(
  context: CommandContext,
  options: ClusterOptions,
  movedTo: string | undefined,
  tell: Tell,
): Promise<RunningCluster> {
  const { folder, needed, choice, agents = agentsDefault } = options;
  const before = readClusterFolder(folder) ?? (await create(options));
  if (before === undefined && choice?.mechanism === "pbft" && byzantineQuorum(agents).faulty === 0)
    context.remark(
      "This pbft group tolerates no liar, and can't grow. For one that does: --fresh --agents 4",
    );
  const lock = await lockClusterFolder(folder);
  try {
    const places = await placesToStart(options, before);
    const cluster = new Cluster(places, options);
    if (needed === "quorum") await Promise.all(places.map(async (place) => lookAt(place, cluster)));
    tell(() => progressOf(cluster));
    await cluster.start(needed === "all" ? "all" : quorumAmong(places), context.interrupts);
    return {
      cluster,
      folder,
      isContinued: before !== undefined,
      movedTo,
      until: async (signal) => untilLost(lock, signal),
      letGo: async () => {
        await cluster.letGo();
        lock.release();
      },
      // Also removes what killed agents left.
      [Symbol.asyncDispose]: async () => {
        await cluster.stop();
        await Promise.all(cluster.agents.map(async ({ dataFolder }) => removeLeftovers(dataFolder)));
        lock.release();
      },
    };
  } catch (error) {
    lock.release();
    throw await withOtherPorts(error, before ?? []);
  }
}

async function untilLost(lock: FolderLock, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return;
  await new Promise<void>((done, failed) => {
    lock.watch((loss) => {
      if (loss !== undefined) failed(loss);
    });
    signal.addEventListener("abort", () => done());
  });
}

/** An agent with a large state may load for minutes. */
function progressOf({ agents }: Cluster): string {
  const reading = agents.filter((agent) => agent.isReading).map(({ id }) => id);
  if (reading.length === 0) return "starting the agents";
  return `starting: loading the data of ${reading.join(", ")}, which takes a while if it is large`;
}

/** Says where the old data is. */
export function movedAside(to: string | undefined): string {
  return to === undefined ? "" : `; the old data is in ${to}: remove it when you no longer need it`;
}

/** A warning about a copy; undefined if the folder is not one. Rejects with `DATA_FOREIGN` if an agent of the original runs. */
async function copyNotice(folder: string): Promise<string | undefined> {
  const originals = (await Promise.all(agentFoldersIn(folder).map(originalOf))).flatMap((one) => one ?? []);
  const original = originals.find(({ usedBy }) => usedBy !== undefined) ?? originals[0];
  if (original === undefined) return undefined;
  const from = dirname(original.path);
  const anew = `To create a separate cluster here: quorate up --fresh --yes --data ${shellQuoted(resolve(folder))}`;
  if (original.usedBy === undefined)
    return `${folder} is a copy of ${from}. Never run both: they would contradict each other's votes and decisions. ${anew}`;
  throw refusal(
    "DATA_FOREIGN",
    `${folder} is a copy of ${from}, whose agents are running (process ${original.usedBy}).`,
    `${anew}. To use the copy instead, stop the original first: quorate down --data ${shellQuoted(from)}`,
  );
}

/** Rejects with `DATA_LOCKED` if another process runs the agents of this folder, or moves it meanwhile. */
async function lockClusterFolder(folder: string): Promise<FolderLock> {
  const inode = (): number | undefined => statSync(folder, { throwIfNoEntry: false })?.ino;
  const before = inode();
  try {
    return await FolderLock.acquire(folder);
  } catch (error) {
    if (before === undefined || inode() !== before)
      throw notDone(
        "DATA_LOCKED",
        `${folder} is in use: another process has just moved or removed it, as \`quorate up --fresh\` does.`,
        `See \`quorate status${dataHint(folder)}\` before you repeat this.`,
        error,
      );
    if (!(error instanceof QuorateError) || error.code !== "DATA_LOCKED") throw unusable(folder, error);
    const holder = await LockHolder.of(folder);
    // That process is out of reach for `quorate down`, so the original hint applies.
    if (holder?.isInSight === false) throw error;
    throw notDone(
      "DATA_LOCKED",
      `The agents of ${folder} are already running${holder === undefined ? "" : `, started by process ${holder.pid}`}.`,
      `See \`quorate status${dataHint(folder)}\`, or stop them with \`quorate down${dataHint(folder)}\`.`,
      error,
    );
  }
}

/** Moves the folder aside, unless its agents run or are being started. Returns where the data is. */
async function clear(folder: string): Promise<string | undefined> {
  if (isVacant(folder)) return undefined;
  const lock = await lockClusterFolder(folder);
  try {
    await requireStopped(agentFoldersIn(folder));
  } finally {
    lock.release();
  }
  return clearClusterFolder(folder);
}

/** Creates the folder. If another process created it at the same time, returns the agents there; otherwise undefined. */
async function create({
  folder,
  agents = agentsDefault,
  firstPort,
  choice,
}: ClusterOptions): Promise<readonly AgentFolder[] | undefined> {
  // If a group existed before, the new one needs versions above the old one's.
  const replaces = wasMovedAside(folder);
  // Members of a pbft group derive their first index from the cluster id, because they agree on it before they have signed anything.
  const fill: Fill | undefined =
    !replaces || choice?.mechanism === "pbft"
      ? undefined
      : async (dataFolder, file) => createEmptyGroup(dataFolder, groupName(groupDefault), file);
  try {
    await createClusterFolder(folder, await localAgents(agents, firstPort), { choice, fill, replaces });
    return undefined;
  } catch (error) {
    const others = failureFrom(error).code === "DATA_EXISTS" ? readClusterFolder(folder) : undefined;
    if (others === undefined) throw error;
    return others;
  }
}

async function placesToStart(
  options: ClusterOptions,
  before: readonly AgentFolder[] | undefined,
): Promise<readonly AgentFolder[]> {
  const { folder, firstPort } = options;
  if (before === undefined) return readClusterFolder(folder) ?? [];
  const [unmet] = unmetOptions(options, before);
  if (unmet !== undefined) throw unmet;
  if (firstPort !== undefined && !hasPorts(before, firstPort)) {
    await requireStopped(before.map(({ dataFolder }) => dataFolder));
    await requireChangeablePorts(before);
    return changePorts(folder, firstPort);
  }
  requireSameAddresses(before);
  return before;
}

/** How many of these agents must run to elect a leader and to decide. Learners and removed ones don't count. */
function quorumAmong(places: readonly AgentFolder[]): AgentsNeeded {
  const file = foundingFile(places);
  const intact = places.filter(({ lost }) => lost === undefined).map(({ dataFolder }) => dataFolder);
  const known = votersAfterChanges(intact, groupDefault);
  const voters = places.map(({ id }) => id).filter((id) => known?.has(id) ?? true);
  // Learners alone get their quorum from other machines.
  const count = voters.length === 0 ? 0 : neededOf(voters.length, file && foundersIn(file).quorums);
  const all = known === undefined ? (file?.agents ?? []).map(({ id }) => id) : [...known];
  return { count, voters, hasOthers: all.some((id) => !voters.includes(id)) };
}

/** The `cluster.json` of a founding member if one is left, else of any agent. Undefined if all are lost. */
function foundingFile(places: readonly AgentFolder[]): ClusterFile | undefined {
  const files = places.flatMap(({ file }) => file ?? []);
  return files.find(({ joining }) => joining !== true) ?? files[0];
}

/** For agents that another `up` runs. These are notes and no errors, because scripts may rely on the exit code 0. */
export function noteUnmetOptions(context: CommandContext, options: ClusterOptions): void {
  const { folder, firstPort } = options;
  const places = readClusterFolder(folder) ?? [];
  if (firstPort !== undefined && !hasPorts(places, firstPort))
    context.note("--port has no effect while they run.");
  for (const { message } of unmetOptions(options, places)) context.note(message);
}

/** An error for each way in which the folder's agents differ from the requested ones. */
function* unmetOptions(
  { folder, agents, choice = {} }: ClusterOptions,
  places: readonly AgentFolder[],
): Generator<Error> {
  if (agents !== undefined && agents !== places.length) {
    yield refusal(
      "DATA_EXISTS",
      `${folder} holds ${counted(places.length, "agent")}, not ${agents}.`,
      "Leave out --agents to continue with them; to add more: quorate members add. For another cluster, name another folder: --data <folder>.",
    );
  }
  const file = foundingFile(places);
  if (file === undefined) return;
  const { agents: founders, mechanism = "raft" } = file;
  const { quorums } = foundersIn(file);
  const replicationQuorum = quorumOf(founders.length, quorums, "replication");
  const electionQuorum = quorumOf(founders.length, quorums, "election");
  const isAsked = (wanted: unknown, ...has: unknown[]): boolean =>
    wanted === undefined || has.includes(wanted);
  const isSame =
    isAsked(choice.mechanism, mechanism) &&
    // Accept the size in the file, too: `foundersOf` rounds a replication quorum of exactly half up.
    isAsked(choice.replicationQuorum, replicationQuorum, file.replicationQuorum) &&
    isAsked(choice.electionQuorum, electionQuorum);
  if (isSame) return;
  const needed =
    mechanism === "pbft"
      ? `${replicationQuorum} of ${founders.length} must agree`
      : `${replicationQuorum} of ${founders.length} must store an entry, ${electionQuorum} must elect a leader`;
  yield refusal(
    "DATA_EXISTS",
    `The agents in ${folder} decide by ${mechanism}: ${needed}.`,
    "Leave out --mechanism and the quorums to continue with them. For another cluster, name another folder: --data <folder>.",
  );
}

/** Rejects with `DATA_LOCKED` if one of these agents runs. */
async function requireStopped(dataFolders: readonly string[]): Promise<void> {
  for (const dataFolder of dataFolders) {
    // oxlint-disable-next-line no-await-in-loop -- only a few small files
    const pid = existsSync(dataFolder) ? await lockHolder(dataFolder) : undefined;
    if (pid === undefined) continue;
    throw refusal(
      "DATA_LOCKED",
      `${basename(dataFolder)} runs as process ${pid}.`,
      `Stop it: quorate down${dataHint(dirname(dataFolder))}`,
    );
  }
}

/** Another program may have taken an agent's port. Suggests other ports, unless the group has already decided its addresses. */
async function withOtherPorts(error: unknown, places: readonly AgentFolder[]): Promise<unknown> {
  if (failureFrom(error).code !== "ADDRESS_IN_USE") return error;
  const isMovable = await requireChangeablePorts(places).then(
    () => true,
    () => false,
  );
  return withHint(error, () =>
    isMovable
      ? otherPorts
      : "Stop the program that uses the port, then repeat this: the group has fixed its members' addresses.",
  );
}
