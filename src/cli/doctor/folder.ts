/** Checks one agent's data folder: its files, permissions, keys and journal, the process that uses it, and its port. */
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:net";

import { readGroupsToJoin } from "../../agent/groups-to-join.ts";
import type { QuorateError } from "../../core/errors.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import { agentSocketName, findSocketPath, hasSocket } from "../../files/socket-path.ts";
import { readIdentity, readKey } from "../../files/data-folder.ts";
import { GroupMemory } from "../../files/group-memory.ts";
import { checkPeersFile } from "../../files/peer-keys.ts";
import { LockHolder } from "../../files/folder-lock.ts";
import { clusterIdText } from "../../files/cluster-id.ts";
import {
  type Credentials,
  credentialsFileName,
  howToReplaceAuthority,
  ownCredentials,
  warningDays,
} from "../../net/tls/credentials.ts";
import { failureFrom } from "../failure.ts";
import { type AgentFolder, readAgentFolder, requireSameFounders } from "../cluster/cluster-folder.ts";
import { otherPortFor } from "../cluster/free-ports.ts";
import { checkJournal, copySnapshot, replaceSnapshot } from "../data/journal.ts";
import { placeOf } from "../places.ts";
import { remotePlace } from "../../client/diagnosis/agent-place.ts";
import { byteSize, count, counted } from "../../platform/numbers.ts";
import { type Finding, Findings } from "../../client/diagnosis/findings.ts";
import { dialAddress, isLoopback } from "../../platform/address.ts";
import { processAt, type SeenProcess } from "../../files/port-holder.ts";
import {
  queryAgent,
  linkedAgents,
  notReachedText,
  unlessFarAway,
} from "../../client/diagnosis/query-agents.ts";

export type FolderPlace = Pick<AgentFolder, "id" | "address" | "dataFolder">;

const repairedByOthers =
  "Start it while the others run: it neither votes nor acknowledges until they have repaired it. If it is the only member and does not start: quorate restore. With pbft: leave it stopped. Details: quorate journal check";

/** Runs all checks, without changing anything. */
export async function folderFindings(place: FolderPlace, timeoutMs: number): Promise<readonly Finding[]> {
  const { id, dataFolder } = place;
  const found = new Findings(id);
  const isReadable = checkParts(found, place);
  checkPermissions(found, dataFolder);
  const credentials = checkCredentials(found, id, dataFolder);
  if (isReadable) await checkDisk(found, dataFolder);
  // It has no address if its cluster.json does not name it.
  if (place.address !== "") await checkProcess(found, place, credentials, timeoutMs);
  return found.list;
}

/** For a running agent whose folder has no `cluster.json`, like those of `Agent.init`. Its program knows its address and peers. */
export async function embeddedFindings({ id, dataFolder }: FolderPlace): Promise<readonly Finding[]> {
  const found = new Findings(id);
  found.warning(
    `${dataFolder} has no cluster.json, so \`quorate agent\` can't start it`,
    "That is right if your own program starts it. Otherwise restore that file.",
  );
  checkPermissions(found, dataFolder);
  checkCredentials(found, id, dataFolder);
  await checkDisk(found, dataFolder);
  return found.list;
}

/** Reports an error about missing or unreadable data. */
export function reportDataProblem(found: Findings, error: unknown, more = ""): void {
  const { code, message, hint } = failureFrom(error);
  if (code === "INTERNAL") throw error;
  found.problem(`${message}  ${code}${more}`, hint);
}

/** False if its journal can't be read. */
function checkParts(found: Findings, { dataFolder }: FolderPlace): boolean {
  try {
    const identity = readIdentity(dataFolder);
    readKey(dataFolder, identity);
    readGroupsToJoin(dataFolder, identity.cluster);
    checkPeersFile(dataFolder);
    // It only reads, and throws as the agent's start would.
    new GroupMemory(dataFolder);
    const { file } = readAgentFolder(dataFolder);
    requireSameFounders(dataFolder, identity.agent, file);
    if (file.agents.some((agent) => agent.id === identity.agent)) {
      const cluster = clusterIdText(identity.cluster);
      found.fine(`${dataFolder}: identity, key and cluster.json match, cluster ${cluster}`);
      return true;
    }
    found.problem(
      `${dataFolder}: its cluster.json does not name ${identity.agent}`,
      "Restore the cluster.json that was created with this folder.",
    );
  } catch (error) {
    reportDataProblem(found, error);
  }
  return false;
}

function checkPermissions(found: Findings, dataFolder: string): void {
  // Windows has no mode bits.
  if (process.platform === "win32") return;
  const parts = [
    ["", "its folder", "700"],
    ["key.pem", "its private key", "600"],
    [credentialsFileName, "its TLS keys", "600"],
  ] as const;
  for (const [name, what, mode] of parts) {
    const path = join(dataFolder, name);
    if (!existsSync(path) || (statSync(path).mode & 0o077) === 0) continue;
    // A mounted secret belongs to root. With chmod alone, the agent could no longer read it.
    const { uid } = statSync(dataFolder);
    const first = statSync(path).uid === uid ? "" : `chown ${uid} ${shellQuoted(path)} && `;
    found.warning(`${what} can be read by other users`, `${first}chmod ${mode} ${shellQuoted(path)}`);
  }
}

/** Returns its TLS keys; undefined if it needs none, or if they are unusable. */
function checkCredentials(found: Findings, id: string, dataFolder: string): Credentials | undefined {
  let credentials: Credentials | undefined;
  try {
    credentials = ownCredentials(id, { dataDir: dataFolder });
  } catch (error) {
    reportDataProblem(found, error);
  }
  if (credentials === undefined) return undefined;
  const renew = `Create new ones with \`quorate keys\`, and copy them to ${dataFolder} as ${credentialsFileName}. The running agent picks them up.`;
  checkValidity(found, credentials, renew);
  const { widest } = credentials;
  if (widest !== undefined) {
    found.warning(
      `any certificate from an authority below ${widest} is accepted`,
      `If that is not intended, remove the certificate of ${widest} from ${credentialsFileName} on every agent: the authority below it is enough. Upgrade all agents and clients first: older ones need it.`,
    );
  }
  return credentials;
}

/** Checks the file that `--keys` names. Without a data folder here, only that file shows when the authority expires. */
export function givenKeysFindings(credentials: Credentials): readonly Finding[] {
  const found = new Findings(credentials.path);
  checkValidity(found, credentials, "Create new ones with `quorate keys`, and replace this file.");
  return found.list;
}

/** `renew`: how to get new keys from the same authority. */
function checkValidity(found: Findings, credentials: Credentials, renew: string): void {
  const { daysLeft, lastDay, flaw, endsWithAuthority } = credentials;
  const until = `its TLS keys ${daysLeft > 0 ? "are valid until" : "ended on"} ${lastDay}`;
  const toDo = endsWithAuthority ? `They end with their authority. ${howToReplaceAuthority}` : renew;
  if (flaw !== undefined) reportDataProblem(found, flaw);
  else if (daysLeft >= warningDays) found.fine(until);
  else if (daysLeft > 0) found.warning(until, toDo);
  else found.problem(until, toDo);
}

/** Its journal and snapshots. */
export async function checkDisk(found: Findings, dataFolder: string): Promise<void> {
  try {
    const { report, snapshots, missingSnapshots, inUseBy } = await checkJournal(dataFolder);
    const toDo = (group: string): string =>
      inUseBy === undefined ? repairedByOthers : replaceSnapshot(dataFolder, group);
    const records = report.segments.reduce((sum, segment) => sum + segment.records, 0);
    const size = `${counted(records, "record")} in ${counted(report.segments.length, "segment")}`;
    if (report.sound) found.fine(`its journal is sound: ${size}`);
    else found.problem(`its journal is damaged: ${size}`, repairedByOthers);
    for (const { group, index } of missingSnapshots) {
      const what = `the snapshot of ${group} up to entry ${count(index)} is missing`;
      found.problem(what, `${copySnapshot} ${toDo(group)}`);
    }
    if (snapshots.length === 0) return;
    const bytes = snapshots.reduce((sum, snapshot) => sum + snapshot.bytes, 0);
    const all = `${counted(snapshots.length, "snapshot")}, ${byteSize(bytes)}`;
    const damaged = snapshots.filter(({ state }) => state === "damaged");
    const which = damaged.map(({ group, index }) => `of ${group} up to entry ${count(index)}`).join(", ");
    if (damaged[0] === undefined) found.fine(`${all}, all sound`);
    else found.problem(`${all}; damaged: ${which}`, `${copySnapshot} ${toDo(damaged[0].group)}`);
  } catch (error) {
    reportDataProblem(found, error);
  }
}

async function checkProcess(
  found: Findings,
  place: FolderPlace,
  credentials: Credentials | undefined,
  timeoutMs: number,
): Promise<void> {
  const { id, address, dataFolder } = place;
  const holder = await LockHolder.of(dataFolder).catch(() => undefined);
  const listener = await findListener(address, credentials, timeoutMs);
  if (holder === undefined) {
    explainStopped(found, place, listener);
    return;
  }
  const isThis = (one: Listener): boolean => one.kind === "agent" && one.id === id;
  const isFound = isThis(listener);
  // An agent without keys looks for them only at its start.
  if (credentials !== undefined && !isFound && isThis(await findListener(address, undefined, timeoutMs))) {
    found.problem(
      `process ${holder.pid} runs it without its TLS keys`,
      "Restart it: it was started before they were there.",
    );
    return;
  }
  const movedTo = isFound ? undefined : await reachedAt(place, timeoutMs);
  if (movedTo === undefined) explainRunning(found, place, holder, listener);
  else found.fine(`process ${holder.pid} runs it, and others reach it, at ${movedTo}`);
  const socket = findSocketPath(dataFolder, agentSocketName);
  if (hasSocket(dataFolder, agentSocketName)) return;
  found.problem(
    `process ${holder.pid} runs it, but its socket ${socket} is gone`,
    "Commands that look for the agent in its folder can't find it: restart it. No decision is lost.",
  );
}

/** Its current address, if it has a link to another agent: it may have moved since its cluster.json was written. */
async function reachedAt(place: FolderPlace, timeoutMs: number): Promise<string | undefined> {
  const { report } = await queryAgent(placeOf(place), timeoutMs);
  if (report === undefined || linkedAgents(report).length === 0) return undefined;
  return report.agents.find((agent) => agent.id === place.id)?.address;
}

function explainRunning(
  found: Findings,
  { id, address }: FolderPlace,
  holder: LockHolder,
  listener: Listener,
): void {
  const runs = `process ${holder.pid} runs it`;
  if (listener.kind === "agent" && listener.id === id) found.fine(`${runs}, at ${address}`);
  else if (listener.kind === "agent")
    found.problem(
      `${runs}, but ${listener.id} listens at its address ${address}`,
      "Give each agent its own address in cluster.json, the same in all folders, and restart them.",
    );
  else if (listener.kind === "none" && !holder.isInSight)
    found.problem(
      `${runs} in another container or on another machine; from here, nothing listens at ${address}`,
      "Run doctor and your commands there.",
    );
  else if (listener.kind === "none")
    found.problem(
      `${runs}, but nothing listens at its address ${address}`,
      "It listens elsewhere (--listen), or is just stopping. Start it at the address where the others look for it.",
    );
  else if (listener.denied !== undefined)
    found.problem(`${runs}, but it is ${notReachedText(listener.denied.message, [])}`, listener.denied.hint);
  else if (listener.process?.pid === holder.pid)
    found.problem(
      `${runs} and listens at ${address}, but does not answer`,
      unlessFarAway(listener.why, "It hangs or is suspended: see its log, and restart it."),
    );
  else
    found.problem(
      `${runs}, but at its address ${address} ${nameOf(listener)} does not answer as an agent`,
      unlessFarAway(
        listener.why,
        "If it is this agent, it hangs: see its log, and restart it. Otherwise stop the other program.",
      ),
    );
}

function explainStopped(found: Findings, { id, address, dataFolder }: FolderPlace, listener: Listener): void {
  if (listener.kind === "none") {
    const isSound = found.list.every(({ level }) => level !== "problem");
    found.warning(
      `it is not running; its address ${address} is free`,
      `${isSound ? "Start it" : "See the problem above first. To start it"}: quorate agent --data ${shellQuoted(dataFolder)}`,
    );
    return;
  }
  const who = listener.kind === "agent" ? `the agent ${listener.id}` : nameOf(listener);
  found.problem(`it is not running, and its address ${address} is taken by ${who}`, otherPortFor(id));
}

function nameOf({ process: who }: Extract<Listener, { kind: "other" }>): string {
  return who === undefined ? "a process that can't be seen from here" : `${who.name} (${who.pid})`;
}

type Listener =
  | { readonly kind: "none" }
  | { readonly kind: "agent"; readonly id: string }
  /** Does not speak the agents' protocol, or does not answer. `process`: which one, if we can see it. `denied`: one side refuses the other. */
  | {
      readonly kind: "other";
      readonly process: SeenProcess | undefined;
      readonly denied: QuorateError | undefined;
      readonly why: string;
    };

async function findListener(
  address: string,
  credentials: Credentials | undefined,
  timeoutMs: number,
): Promise<Listener> {
  const { host, port } = dialAddress(address, "address of an agent");
  if (!(await accepts(host, port, timeoutMs))) return { kind: "none" };
  const { id, report, denied, why } = await queryAgent(
    remotePlace(undefined, address, credentials),
    timeoutMs,
  );
  return report === undefined
    ? { kind: "other", process: processAt(port), denied, why }
    : { kind: "agent", id };
}

async function accepts(host: string, port: number, timeoutMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    const settle = (does: boolean): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(does);
    };
    // On loopback, a timeout means a full listen backlog: the process is suspended. Elsewhere a firewall may drop our packets.
    const timer = setTimeout(() => settle(isLoopback(host)), timeoutMs);
    socket.once("connect", () => settle(true));
    socket.once("error", () => settle(false));
  });
}
