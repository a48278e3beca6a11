/** Finds the agents of this machine without being told where they are: by `QUORATE_DATA`, or the nearest `.quorate/`. */
import { existsSync, readdirSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { notDone, QuorateError } from "../core/errors.ts";
import { shellQuoted } from "../core/shell-quoted.ts";
import { allowed, isLinkToFolder, isPresent } from "../files/access.ts";
import { isIgnored } from "../files/new-folder.ts";
import { agentSocketName, findSocketPath, hasSocket } from "../files/socket-path.ts";
import { Credentials, credentialsFileName } from "../net/tls/credentials.ts";
import { projectAt, withParents } from "./project.ts";
import { isDatabaseUrl } from "../database/url.ts";

export const dataFolderName = ".quorate";

/** The folder that `QUORATE_DATA` names. It may not exist yet. */
export function folderOfEnvironment(): string | undefined {
  const named = process.env["QUORATE_DATA"] ?? "";
  return named === "" || isDatabaseUrl(named) ? undefined : resolve(named);
}

/**
 * The folder that `QUORATE_DATA` names. If that is unset or `from` is given: the nearest `.quorate/` in that folder or above,
 * or undefined. A git worktree without one uses the main worktree's. Throws `DENIED` if this user may not read a folder,
 * and `DATA_MISSING` if the current one was removed.
 */
export function findDataFolder(from?: string): string | undefined {
  const named = from === undefined ? folderOfEnvironment() : undefined;
  if (named !== undefined) return named;
  const { folders } = projectAt(from ?? currentFolder());
  return folders.map((folder) => join(folder, dataFolderName)).find(isPresent);
}

function currentFolder(): string {
  try {
    return process.cwd();
  } catch (cause) {
    const hint = "Change to another one, or name the agents' folder with QUORATE_DATA.";
    throw notDone("DATA_MISSING", "The current folder was removed.", hint, cause);
  }
}

/** Whether {@link findDataFolder} finds this folder. Never throws: it is for hints, which must not fail a command. */
export function isNearest(folder: string, from?: string): boolean {
  try {
    return resolve(folder) === findDataFolder(from);
  } catch {
    return false;
  }
}

/** Like {@link findDataFolder}, but falls back to where a new data folder belongs. */
export function newDataFolder(from?: string): string {
  const here = resolve(from ?? "");
  return findDataFolder(from) ?? join(projectAt(here).main ?? here, dataFolderName);
}

/** Says that the agents found belong to another project; undefined if they do not, or if QUORATE_DATA names them. */
export function strangersNotice(): string | undefined {
  const folder = (process.env["QUORATE_DATA"] ?? "") === "" ? findDataFolder() : undefined;
  if (folder === undefined) return undefined;
  const { root, main } = projectAt("");
  if (withParents(folder).some((above) => above === root || above === main)) return undefined;
  const own = shellQuoted(relative("", join(main ?? root, dataFolderName)));
  return `Uses the agents in ${folder}, outside this project. For agents of its own: quorate up --detach --data ${own}`;
}

/** The sockets of the agents that {@link findDataFolder} finds. Throws as {@link runningSocketsIn} does. */
export function findAgentSockets(from?: string): readonly string[] {
  return runningSocketsIn(findDataFolder(from), from);
}

/**
 * The sockets in this folder and its direct subfolders. Some may be stale. Throws `DATA_MISSING` if the folder does not exist
 * (undefined: none was found in `from` or above), `DENIED` if this user may not read it, and `CANNOT_CONNECT` if there is no
 * socket.
 */
export function runningSocketsIn(folder: string | undefined, from: string = ""): readonly string[] {
  if (folder === undefined) {
    throw notDone(
      "DATA_MISSING",
      `There is no ${dataFolderName} folder in ${resolve(from)} or above.`,
      "Start an agent here with `quorate up --detach`, or say where one listens.",
    );
  }
  const sockets = agentSocketsIn(folder);
  if (sockets.length > 0) return sockets;
  if (!isPresent(folder)) {
    throw new QuorateError("DATA_MISSING", `There is no folder ${folder}.`, {
      outcome: "notDone",
      hint: "Correct `data` or QUORATE_DATA, whichever names it, or start an agent there with `quorate up --detach`.",
    });
  }
  allowed(folder, () => readdirSync(folder));
  for (const place of placesIn(folder)) isPresent(join(place, agentSocketName));
  const there = isNearest(folder, from) ? "" : ` --data ${shellQuoted(folder)}`;
  throw new QuorateError("CANNOT_CONNECT", `No agent is running in ${folder}.`, {
    outcome: "notDone",
    hint: `Start one with \`quorate up --detach${there}\`.`,
  });
}

/**
 * The keys of an agent whose data folder is here: a program that can read them may use them. Undefined if there are none, or they are
 * unusable.
 */
export function credentialsIn(folder: string): Credentials | undefined {
  for (const place of placesIn(folder)) {
    const path = join(place, credentialsFileName);
    if (!existsSync(path)) continue;
    try {
      return new Credentials(path);
    } catch (error) {
      // The agent's socket needs no keys, and `quorate doctor` reports what is wrong with these.
      if (!(error instanceof QuorateError)) throw error;
    }
  }
  return undefined;
}

/** The sockets in this folder and its direct subfolders. Empty if it is missing or unreadable. */
export function agentSocketsIn(folder: string): readonly string[] {
  return placesIn(folder)
    .filter((place) => hasSocket(place, agentSocketName))
    .map((place) => findSocketPath(place, agentSocketName));
}

/** Where agents' data may be: the folder itself, and those in it. */
function placesIn(folder: string): readonly string[] {
  try {
    const entries = readdirSync(folder, { withFileTypes: true });
    const inside = entries.filter((entry) => entry.isDirectory() || isLinkToFolder(join(folder, entry.name)));
    return [folder, ...inside.filter(({ name }) => !isIgnored(name)).map(({ name }) => join(folder, name))];
  } catch {
    return [folder];
  }
}
