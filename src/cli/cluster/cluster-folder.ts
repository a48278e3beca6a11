/**
 * The folder of `up`: one data folder per agent on this machine, `agent_1` to `agent_N`. Each has a `cluster.json` with all agents and their
 * addresses, so that it can also be started alone.
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { basename, dirname, join, parse, resolve } from "node:path";

import { groupDefault } from "../../core/ids.ts";
import { QuorateError } from "../../core/errors.ts";
import {
  type AgentAddress,
  type ClusterFile,
  type GroupChoice,
  keysIn,
  readClusterFile,
  writeClusterFile,
  publicKeyText,
} from "../../files/cluster-file.ts";
import { newClusterId } from "../../files/cluster-id.ts";
import { allowed, isLinkToFolder, isPresent } from "../../files/access.ts";
import { formatAddress, isLoopback, parseAddress } from "../../platform/address.ts";
import { createDataFolder, readIdentity } from "../../files/data-folder.ts";
import { alreadyThere, isIgnored, isVacant, NewFolder, refuseHalfMade } from "../../files/new-folder.ts";
import { writeFileDurably } from "../../files/durable-file.ts";
import { checkQuorums } from "../../driver/group-options.ts";
import { membersAfterChanges } from "../../files/peer-keys.ts";
import { recoveriesOf } from "../../files/recoveries.ts";
import { type CommandFailure, isDataLoss, refusal } from "../failure.ts";
import { compareNames } from "../../platform/name-order.ts";

const clusterFileName = "cluster.json";
/** With pbft: `cluster.json` as it was created. */
const foundersFileName = "founders.json";
const logFileSuffix = ".log";
/** Keeps keys and journals out of repositories. */
const ignoreFile = { name: ".gitignore", text: "*\n" };
/** A folder that `members add` locks. It can't lock the cluster's folder, because `up` in the foreground holds that. */
export const addingFolderName = ".adding";
/** Names that `up` and its agents create in the folder: data folders, logs, and the lock of `up`. */
const ownName = /^(agent_\d+(\.log)?|owner\.\d+|lock-[0-9a-f]{8}\.(new|sock(\.path)?(\.new)?))$/;

/** One agent in the folder. */
export interface AgentFolder {
  readonly id: string;
  /** Its address. */
  readonly address: string;
  readonly dataFolder: string;
  readonly logFile: string;
  /** Its `cluster.json`; undefined if it is `lost`. */
  readonly file?: ClusterFile;
  /** Why it can't be started here: its folder or identity is missing. It must not restart empty. */
  readonly lost?: Error;
  /** Its folder is not here. It may be elsewhere on this machine, and intact. */
  readonly isElsewhere?: true;
  /** With `isElsewhere`: the cluster of the other folders. */
  readonly cluster?: Uint8Array;
}

/** Reads an agent's id and `cluster.json` from its data folder. Throws `DATA_MISSING`, `DATA_VERSION`, `DATA_CORRUPT`, `DATA_FOREIGN`. */
export function readAgentFolder(path: string): { readonly id: string; readonly file: ClusterFile } {
  const identity = readIdentity(path);
  const file = readClusterFile(clusterFileIn(path));
  if (Buffer.compare(identity.cluster, file.cluster) !== 0) {
    throw refusal(
      "DATA_FOREIGN",
      `${clusterFileIn(path)} belongs to another cluster.`,
      "Restore the file that was created with this folder. If `quorate recover --force` was interrupted, repeat it.",
    );
  }
  return { id: identity.agent, file };
}

/**
 * Throws `DATA_FOREIGN` if the members of a pbft group were edited. Its journal does not name them. With others, the agent would decide
 * apart from its group, or store signatures that nobody accepts, even once the file is right again.
 */
export function requireSameFounders(path: string, id: string, file: ClusterFile): void {
  const foundersFile = join(path, foundersFileName);
  const textOf = ({ mechanism, agents }: ClusterFile): string =>
    [mechanism, ...agents.map((agent) => `${agent.id} ${agent.publicKey}`).toSorted()].join();
  if (isPresent(foundersFile) && textOf(readClusterFile(foundersFile)) !== textOf(file))
    throw refusal(
      "DATA_FOREIGN",
      `${clusterFileIn(path)} has other agents, keys or another mechanism than its pbft group was founded with.`,
      `Only addresses may change: take the rest from ${foundersFile}. For other members, create another group.`,
    );
  const ownKey = file.mechanism === "pbft" ? keysIn(file)?.get(id) : undefined;
  if (ownKey !== undefined && Buffer.compare(ownKey, readIdentity(path).publicKey) !== 0)
    throw refusal(
      "DATA_FOREIGN",
      `${clusterFileIn(path)} has another key for ${id} than this folder.`,
      "If the file was edited, undo that. If the folder was made anew, it can't take part: a pbft group replaces no member.",
    );
}

/** The folder's `cluster.json`, of whatever cluster. Undefined if it has none, like those of `Agent.init`. */
export function clusterFileIfAny(path: string): ClusterFile | undefined {
  return isPresent(clusterFileIn(path)) ? readClusterFile(clusterFileIn(path)) : undefined;
}

/** Makes the agent of this folder the only one in its `cluster.json`, with the cluster id from its identity. */
export function writeSingleMemberFile(path: string): void {
  const { agent, cluster } = readIdentity(path);
  const file = clusterFileIfAny(path);
  if (file === undefined) return;
  const { agents, mechanism } = file;
  const alone = { cluster, agents: agents.filter(({ id }) => id === agent), mechanism };
  writeClusterFile(clusterFileIn(path), alone);
}

/** Replaces the `cluster.json` of an agent that is not running. Throws `DATA_FOREIGN` for another cluster. */
export function writeAgentFile(path: string, file: ClusterFile): void {
  if (Buffer.compare(readIdentity(path).cluster, file.cluster) !== 0)
    throw ofAnotherCluster(path, dirname(path));
  writeClusterFile(clusterFileIn(path), file);
}

export function clusterFileIn(dataFolder: string): string {
  return join(dataFolder, clusterFileName);
}

/** Whether this is an agent's data folder, even if parts are missing. Throws `DENIED` if this user may not read it. */
export function isAgentFolder(path: string): boolean {
  return ["identity.json", "key.pem", clusterFileName].some((name) => isPresent(join(path, name)));
}

/** The agents' data folders in a folder of `up`, in order; empty if there is no such folder. Throws `DENIED`. */
export function agentFoldersIn(folder: string): string[] {
  if (!isPresent(folder)) return [];
  return allowed(folder, () => readdirSync(folder, { withFileTypes: true }))
    .filter(
      (entry) =>
        (entry.isDirectory() || isLinkToFolder(join(folder, entry.name))) &&
        !isIgnored(entry.name) &&
        entry.name !== addingFolderName &&
        isAgentFolder(join(folder, entry.name)),
    )
    .map((entry) => join(folder, entry.name))
    .toSorted(compareNames);
}

/** The agents' data folders in a folder of `up`, or the folder itself if it is one agent's. */
export function dataFoldersIn(folder: string): readonly string[] {
  return isAgentFolder(folder) ? [folder] : agentFoldersIn(folder);
}

/** The agents of a folder of `up`, or the one whose data folder it is; undefined if there are none. Throws as {@link readClusterFolder} does. */
export function readAgents(folder: string): readonly AgentFolder[] | undefined {
  return isAgentFolder(folder) ? [agentIn(folder)] : readClusterFolder(folder);
}

/**
 * The agents of a folder of `up`, with the address in each one's own file; undefined if there are none. Agents may have joined or left since
 * the files were written. So every agent with a folder counts; a missing one is reported only if all files name it, its address is on this
 * machine, and the group has not removed it. Throws `DATA_FOREIGN` if the folders belong to different clusters, and the error of the first
 * folder if none can be read.
 */
export function readClusterFolder(folder: string): AgentFolder[] | undefined {
  refuseHalfMade(folder);
  const found = agentFoldersIn(folder).map(agentIn);
  const known = found.flatMap(({ dataFolder, file }) => (file === undefined ? [] : [{ dataFolder, file }]));
  const [reference] = known;
  if (reference === undefined) {
    if (found[0]?.lost !== undefined) throw found[0].lost;
    return undefined;
  }
  const stranger = known.find(({ file }) => Buffer.compare(file.cluster, reference.file.cluster) !== 0);
  if (stranger !== undefined) throw ofAnotherCluster(stranger.dataFolder, reference.dataFolder);
  const here = found
    .filter(({ id, dataFolder }) => id === basename(dataFolder))
    .map((agent) => ({ ...agent, address: agent.address || addressIn(reference.file, agent.id) }));
  const members = membersAfterChanges(
    known.map(({ dataFolder }) => dataFolder),
    groupDefault,
  );
  const missing = reference.file.agents
    .filter(({ id }) => here.every((agent) => agent.id !== id) && (members?.has(id) ?? true))
    .filter(({ id }) => known.every(({ file }) => addressIn(file, id) !== ""))
    .filter(({ address }) => isLoopback(parseAddress(address).host))
    .map(({ id, address }) =>
      missingAgent(
        placeOf(join(folder, id), id, address),
        reference.file.cluster,
        found.find((agent) => agent.id === id),
      ),
    );
  return [...here, ...missing].toSorted((a, b) => compareNames(a.id, b.id));
}

/** The agent with this data folder, even if a file that identifies it is missing or damaged. */
function agentIn(dataFolder: string): AgentFolder {
  try {
    const { id, file } = readAgentFolder(dataFolder);
    return { ...placeOf(dataFolder, id, addressIn(file, id)), file };
  } catch (error) {
    if (!isLoss(error)) throw error;
    const hint = isPresent(clusterFileIn(dataFolder))
      ? "Restore that file."
      : "If `Agent.init` made this folder, it needs none: start its own program, and give --data that one folder. Otherwise restore that file.";
    const lost = refusal(error.code, error.message, hint);
    return { ...placeOf(dataFolder, basename(resolve(dataFolder)), ""), lost };
  }
}

/** `renamed`: a folder of that agent under another name. We don't use it, because it may be an old copy. */
function missingAgent(place: AgentFolder, cluster: Uint8Array, renamed?: AgentFolder): AgentFolder {
  const ifMoved =
    renamed === undefined
      ? "If the folder was moved, start the agent there: quorate agent --data <folder>."
      : `If ${renamed.dataFolder} is its latest state, rename that folder to ${place.id}, or name it with --data.`;
  const lost = refusal(
    "DATA_MISSING",
    `Its data is not here: there is no ${place.dataFolder}.`,
    `${ifMoved} If it was removed, restore its latest state, never an older copy. It is not created anew, because an empty member would have forgotten its votes.`,
  );
  return { ...place, lost, isElsewhere: true, cluster };
}

/** Empty if the file does not name that agent. */
function addressIn({ agents }: ClusterFile, id: string): string {
  return agents.find((agent) => agent.id === id)?.address ?? "";
}

function isLoss(error: unknown): error is QuorateError {
  return error instanceof QuorateError && isDataLoss(error);
}

/** Adds files to the new data folder of agent `id`, before the folder gets its final name. `file`: its `cluster.json`. */
export type Fill = (dataFolder: string, file: ClusterFile, id: string) => Promise<void>;

const addNothing: Fill = async () => {};

/** Creates one agent's data folder, completely or not at all. Rejects with `DATA_EXISTS`, and with errors of `fill`. */
export async function createAgentFolder(
  path: string,
  id: string,
  file: ClusterFile,
  fill: Fill = addNothing,
): Promise<void> {
  await createAtomically(path, 0o700, async (temporary) => {
    createDataFolder(temporary, { agent: id, cluster: file.cluster });
    writeClusterFile(clusterFileIn(temporary), file);
    await fill(temporary, file, id);
  });
}

/** Creates a new cluster's folder atomically. Rejects with `DATA_EXISTS` if it has agents, even from a concurrent call. */
export async function createClusterFolder(
  folder: string,
  agents: readonly AgentAddress[],
  {
    choice = {},
    fill = addNothing,
    replaces = false,
  }: {
    readonly choice?: GroupChoice | undefined;
    readonly fill?: Fill | undefined;
    /** The new cluster replaces one that had the same clients. */
    readonly replaces?: boolean;
  } = {},
): Promise<AgentFolder[]> {
  checkQuorums(choice.mechanism ?? "raft", agents.length, choice);
  const cluster = newClusterId(undefined, replaces);
  // In this order, the checks never clear what another process is creating.
  if (!isVacant(folder)) {
    refuseHalfMade(folder);
    if (agentFoldersIn(folder).length > 0) throw alreadyThere(folder);
    clearClusterFolder(folder);
  }
  await createAtomically(folder, undefined, async (temporary) => {
    writeFileDurably(join(temporary, ignoreFile.name), ignoreFile.text, 0o644);
    const known = agents.map((agent): AgentAddress => {
      const { publicKey } = createDataFolder(join(temporary, agent.id), { agent: agent.id, cluster });
      return choice.mechanism === "pbft" ? { ...agent, publicKey: publicKeyText(publicKey) } : agent;
    });
    const file = { cluster, agents: known, ...choice };
    for (const { id } of agents) {
      writeClusterFile(clusterFileIn(join(temporary, id)), file);
      if (choice.mechanism === "pbft") writeClusterFile(join(temporary, id, foundersFileName), file);
      // oxlint-disable-next-line no-await-in-loop -- one at a time: there may be much to write
      await fill(join(temporary, id), file, id);
    }
  });
  return agents.map(({ id, address }) => placeOf(join(folder, id), id, address));
}

/** Throws `DATA_FOREIGN` if an agent was absent while the others got new ports. Agents that joined later are found through their group. */
export function requireSameAddresses(places: readonly AgentFolder[]): void {
  const founders = places.filter(({ file }) => file !== undefined && file.joining !== true);
  for (const { file, dataFolder } of founders) {
    const moved = founders.find(({ id, address }) => !["", address].includes(addressIn(file!, id)));
    if (moved !== undefined)
      throw refusal(
        "DATA_FOREIGN",
        `${moved.dataFolder} has other addresses than ${dataFolder}.`,
        "Give all agents the same addresses again: quorate up --port 7400 uses that port and the next ones.",
      );
  }
}

/**
 * Rejects with `DATA_EXISTS` if a group has decided its members' addresses, as it does with every membership change: its members would
 * keep using those, whatever their files say.
 */
export async function requireChangeablePorts(places: readonly AgentFolder[]): Promise<void> {
  const { inspectSurvivor } = await import("../../files/recover.ts");
  for (const { id, dataFolder, file } of places) {
    // A pbft group never changes its members, so it decides no addresses.
    if (file === undefined || file.mechanism === "pbft") continue;
    try {
      // oxlint-disable-next-line no-await-in-loop -- one journal at a time
      const { groups } = await inspectSurvivor(dataFolder);
      if (groups.some(({ before }) => before.members.addresses.size > 0))
        throw refusal(
          "DATA_EXISTS",
          `The group of ${id} has already fixed its members' addresses.`,
          "Leave out --port. To move an agent, remove it and let it join again: quorate members remove, quorate init --join.",
        );
    } catch (error) {
      // This journal is lost; the other agents' journals have the answer.
      if (!isLoss(error)) throw error;
    }
  }
}

/** The agents on consecutive ports. Their hosts stay: other machines may reach them there. */
function withPorts(places: readonly AgentFolder[], firstPort: number): AgentFolder[] {
  return places.map((place, at) => {
    const host = place.address === "" ? "127.0.0.1" : parseAddress(place.address).host;
    return { ...place, address: formatAddress({ host, port: firstPort + at }) };
  });
}

/** Whether `changePorts` would leave every file as it is. */
export function hasPorts(places: readonly AgentFolder[], firstPort: number): boolean {
  return withPorts(places, firstPort).every(({ id, address }) =>
    places.every(({ file }) => file === undefined || ["", address].includes(addressIn(file, id))),
  );
}

/** Gives the agents of a folder new ports. None of them may be running. */
export function changePorts(folder: string, firstPort: number): AgentFolder[] {
  const moved = withPorts(readClusterFolder(folder) ?? [], firstPort);
  const addresses = new Map(moved.map(({ id, address }) => [id, address]));
  for (const { dataFolder, file } of moved) {
    if (file === undefined) continue;
    const agents = file.agents.map((agent) => ({
      ...agent,
      address: addresses.get(agent.id) ?? agent.address,
    }));
    writeClusterFile(clusterFileIn(dataFolder), { ...file, agents });
  }
  return moved;
}

/**
 * Frees the name of a folder of `up`. Agents' data is moved aside, and its new folder is returned; logs alone are removed. Throws `DATA_EXISTS`
 * if anything else is in the folder.
 */
export function clearClusterFolder(folder: string): string | undefined {
  if (!existsSync(folder)) return undefined;
  if (isLinkToFolder(resolve(folder))) {
    // Keep the link and give it an empty folder, so that new data goes to the disk that the user has chosen.
    const target = realpathSync(folder);
    const aside = clearClusterFolder(target);
    mkdirSync(target, { recursive: true });
    return aside;
  }
  if (isAgentFolder(folder))
    throw refusal(
      "DATA_EXISTS",
      `${folder} is the data folder of a single agent.`,
      "Start it with `quorate agent --data`, or name the folder above it. Nothing was changed.",
    );
  const agents = agentFoldersIn(folder).map((path) => basename(path));
  const isOwn = (name: string): boolean =>
    name === ignoreFile.name
      ? readFileSync(join(folder, name), "utf8") === ignoreFile.text
      : ownName.test(name) ||
        name === addingFolderName ||
        isIgnored(name) ||
        agents.includes(basename(name, logFileSuffix));
  const entries = readdirSync(folder, { withFileTypes: true });
  if (!entries.every(({ name }) => isOwn(name)))
    throw refusal(
      "DATA_EXISTS",
      `${folder} has files that are not from quorate.`,
      "Name another folder with --data, or move those files away. Nothing was changed.",
    );
  const link = entries.find((entry) => entry.isSymbolicLink() && /^agent_\d+$/.test(entry.name));
  if (link !== undefined && agents.length === 0)
    throw refusal(
      "DATA_MISSING",
      `The link ${join(folder, link.name)} leads to no agent's data.`,
      "Mount its disk, or remove the link. Nothing was changed.",
    );
  // Renamed in one step, so that no agent can be started from a half-moved folder.
  const away = freeNameBeside(folder, Date.now());
  try {
    renameSync(folder, away);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "EBUSY" && code !== "EACCES") throw error;
    const what =
      code === "EBUSY" ? "a mount point or the current folder" : "in a folder that you may not change";
    throw refusal(
      "DATA_EXISTS",
      `${folder} is ${what}, so it can't be replaced.`,
      `Name a new folder in it: --data ${join(folder, ".quorate")}`,
    );
  }
  if (agents.length > 0 || entries.some((entry) => entry.isDirectory()))
    return join(dirname(folder), basename(away));
  rmSync(away, { recursive: true, force: true });
  return undefined;
}

function freeNameBeside(folder: string, atMs: number): string {
  const path = `${resolve(folder)}.old-${new Date(atMs).toISOString().replaceAll(":", "-")}`;
  return existsSync(path) ? freeNameBeside(folder, atMs + 1) : path;
}

/** Whether `clearClusterFolder` has moved data of this name aside, perhaps in a command that then failed. */
export function wasMovedAside(folder: string): boolean {
  if (isLinkToFolder(resolve(folder)) && wasMovedAside(realpathSync(folder))) return true;
  const { dir, base } = parse(resolve(folder));
  return (
    isPresent(dir) && allowed(dir, () => readdirSync(dir)).some((name) => name.startsWith(`${base}.old-`))
  );
}

/** Describes the data that `--fresh` would move aside: which agents, and when they last wrote. */
export function contentsOf(folder: string): string {
  const paths = agentFoldersIn(folder);
  const writtenMs = paths
    .map((path) => join(path, "journal"))
    .filter((journal) => existsSync(journal))
    .flatMap((journal) => readdirSync(journal).map((name) => statSync(join(journal, name)).mtimeMs));
  const names = paths.map((path) => basename(path)).join(", ");
  if (writtenMs.length === 0) return `the data of ${names}`;
  const last = new Date(Math.max(...writtenMs)).toISOString().slice(0, 16).replace("T", " ");
  return `the data of ${names}, last written ${last} UTC`;
}

async function createAtomically(
  path: string,
  mode: number | undefined,
  fill: (temporary: string) => Promise<void>,
): Promise<void> {
  const folder = new NewFolder(path);
  try {
    folder.begin(mode);
    await fill(folder.draft).catch((error: unknown) => {
      // Report the name that the user gave, not the temporary one.
      throw error instanceof QuorateError ? (error.cause ?? error) : error;
    });
    folder.finish();
  } catch (error) {
    throw folder.abandon(error);
  }
}

function placeOf(dataFolder: string, id: string, address: string): AgentFolder {
  return { id, address, dataFolder, logFile: `${dataFolder}${logFileSuffix}` };
}

function ofAnotherCluster(dataFolder: string, other: string): CommandFailure {
  const survivor = [dataFolder, other].find((path) => recoveriesOf(path).length > 0);
  return refusal(
    "DATA_FOREIGN",
    `${dataFolder} belongs to another cluster than ${other}.`,
    survivor === undefined
      ? "Both may be intact. Move one of them to a separate folder, and restore the one that was created with the others."
      : `${survivor} was recovered with --force and continues alone. Move the other agents' folders away: they have to join again with empty ones (quorate init --join).`,
  );
}
