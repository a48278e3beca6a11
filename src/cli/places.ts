/** Finds the agents that a command talks to: those given by address, or those whose data is in a folder. */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, relative } from "node:path";

import { badOption } from "../core/arguments.ts";
import { shellQuoted } from "../core/shell-quoted.ts";
import { dialAddress, formatAddress, isLoopback, requireReach } from "../platform/address.ts";
import { agentSocketName, findSocketPath, hasSocket } from "../files/socket-path.ts";
import {
  credentialsIn,
  dataFolderName,
  findDataFolder,
  folderOfEnvironment,
  isNearest,
  newDataFolder,
} from "../client/find-socket.ts";
import { Credentials } from "../net/tls/credentials.ts";
import {
  type AgentFolder,
  agentFoldersIn,
  clusterFileIn,
  isAgentFolder,
  dataFoldersIn,
  readAgents,
} from "./cluster/cluster-folder.ts";
import { type CommandFailure, refusal } from "./failure.ts";
import type { ConnectionOptions } from "./options.ts";
import { tokenOfEnvironment } from "../net/token.ts";
import { type AgentPlace, type Reach, reachThrough, remotePlace } from "../client/diagnosis/agent-place.ts";

/** The agents that seem to run. Throws as {@link agentPlaces} and {@link runningPlaces} do. */
export function reachOf(
  options: ReachOptions,
  places: readonly AgentPlace[] = runningPlaces(agentPlaces(options)),
): FollowedReach {
  const folder = options.agent.length > 0 ? undefined : (options.data ?? findDataFolder());
  return { ...reachThrough(places), database: options.database, folder };
}

export interface FollowedReach extends Reach {
  /** The URL of the data folder, if it is in a database. Clients that have it follow takeovers. */
  readonly database?: string | undefined;
  /** The folder in which the agents were found. Clients that have it also find those that start later. */
  readonly folder?: string | undefined;
}

type ReachOptions = Omit<ConnectionOptions, "timeout">;

/** Throws `DATA_MISSING` without agents or a folder, `BAD_OPTION` for an invalid address, `DENIED` for another machine without keys. */
export function agentPlaces(options: ReachOptions): AgentPlace[] {
  if (options.agent.length > 0) return namedPlaces(options);
  const folder = options.data ?? findDataFolder();
  const credentials = credentialsFor(options.keys, folder);
  const agents = folder === undefined ? undefined : readAgents(folder);
  const [first] = agents ?? [];
  if (first?.lost !== undefined && agents?.length === 1) {
    // A folder of `Agent.init` has no cluster.json, but its socket is enough.
    const place = placeOf(first, credentials);
    if (!place.isLikely) throw first.lost;
    return [{ ...place, id: undefined }];
  }
  if (agents !== undefined) return agents.map((agent) => placeOf(agent, credentials));
  // Agents in a subfolder would not be found from the rest of the project, which would start its own.
  const where = folder === undefined ? " in the project's root" : "";
  const there = options.data === undefined ? "" : ` --data ${shellQuoted(options.data)}`;
  throw noAgents(
    options.data,
    `Start some with \`quorate up --detach${there}\`${where}, or name one: --agent host:port.`,
  );
}

/** An agent on this machine may not belong to the nearest folder, so that folder's keys are used only for other machines. */
function namedPlaces({ agent, keys, data }: ReachOptions): AgentPlace[] {
  const named = agent.map((address) => dialAddress(address, "address of an agent"));
  const isBeyond = named.some(({ host }) => !isLoopback(host));
  const credentials = credentialsFor(
    keys,
    isBeyond && keys === undefined ? (data ?? findDataFolder()) : undefined,
  );
  for (const at of named) requireReach(at, credentials, "address of an agent");
  return named.map((at) => remotePlace(undefined, formatAddress(at), credentials));
}

/** The given keys, or else those of the agents in the folder. */
export function credentialsFor(
  keys: string | undefined,
  folder: string | undefined,
): Credentials | undefined {
  if (keys !== undefined) return new Credentials(keys, undefined, tokenOfEnvironment());
  return folder === undefined ? undefined : credentialsIn(folder);
}

/** The given or nearest folder of `up`. Throws `DATA_MISSING` if there is none, and `BAD_OPTION` for a single agent's folder. */
export function clusterFolder(data: string | undefined): string {
  const folder = data ?? findDataFolder();
  if (folder === undefined || agentFoldersIn(folder).length === 0) {
    if (folder !== undefined && isAgentFolder(folder))
      throw badOption(`${folder} is the data folder of a single agent.`, "Name the folder above it.");
    throw noAgents(data, "Start one with `quorate up --detach`, or name the folder with --data.");
  }
  return fromHere(folder);
}

/** The agents' data folders in the given or nearest folder, or that folder itself. Throws `DATA_MISSING`. */
export function dataFolders(data: string | undefined): readonly string[] {
  const folder = data ?? findDataFolder();
  const folders = folder === undefined ? [] : dataFoldersIn(folder);
  if (folders.length > 0) return folders.map(fromHere);
  throw noAgents(data, "Name the folder with --data.");
}

/** The folder for `up`: the given or nearest one, or else a new one, here or in `root`. */
export function upFolder(data: string | undefined, root?: string): string {
  return data ?? fromHere(findDataFolder() ?? newDataFolder(root));
}

/** The option that makes a command find the same agents from here; empty for the nearest folder. */
export function dataHint(folder: string): string {
  return isNearest(folder) ? "" : ` --data ${shellQuoted(folder)}`;
}

/** The command that starts these agents. `up` finds only agents whose folder is named after them, and no command starts one of `Agent.init`. */
export function startCommand(agents: readonly Pick<AgentPlace, "id" | "dataFolder">[]): string {
  const [{ id, dataFolder } = {}] = agents;
  if (dataFolder === undefined) return "quorate up --detach";
  if (agents.length === 1 && !existsSync(clusterFileIn(dataFolder)))
    return `run the program that made ${dataFolder}`;
  if (id !== basename(dataFolder)) return `quorate agent --data ${shellQuoted(dataFolder)}`;
  return `quorate up --detach${dataHint(dirname(dataFolder))}`;
}

/** The relative path, unless the current folder was removed or the way out of it is closed, as under `sudo -u`. */
function fromHere(folder: string): string {
  try {
    statSync(relative("", "/") || ".");
    return relative("", folder) || ".";
  } catch {
    return folder;
  }
}

function noAgents(data: string | undefined, hint: string): CommandFailure {
  const folder = data ?? findDataFolder();
  if (folder === undefined) {
    const here = `There are no agents here: no ${dataFolderName} folder in ${process.cwd()} or above.`;
    return refusal("DATA_MISSING", here, hint);
  }
  const isByVariable = data === undefined && folderOfEnvironment() !== undefined;
  const there = `There are no agents in ${folder}${isByVariable ? ", which QUORATE_DATA names" : ""}.`;
  return refusal("DATA_MISSING", there, hint);
}

/** The agents that seem to run. Throws `CANNOT_CONNECT` if there are none. */
export function runningPlaces(places: readonly AgentPlace[]): readonly AgentPlace[] {
  const likely = places.filter((place) => place.isLikely);
  if (likely.length > 0) return likely;
  const folder = places[0]?.dataFolder;
  // With one agent's folder, the others beside it may run.
  const where = folder === undefined ? "" : ` in ${places.length === 1 ? folder : dirname(folder)}`;
  throw refusal("CANNOT_CONNECT", `No agent is running${where}.`, `Start them: ${startCommand(places)}`);
}

/** How to reach an agent: through the socket in its data folder, or at its address if that folder is elsewhere. */
export function placeOf(
  { id, address, dataFolder, lost, isElsewhere, cluster }: Omit<AgentFolder, "logFile">,
  credentials?: Credentials,
): AgentPlace {
  if (isElsewhere === true) return { ...remotePlace(id, address, credentials), listedBy: cluster };
  const target = findSocketPath(dataFolder, agentSocketName);
  const isLikely = hasSocket(dataFolder, agentSocketName);
  return { id, address, target, credentials, isLikely, dataFolder, note: lost?.message ?? "" };
}
