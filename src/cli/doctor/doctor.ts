import { existsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import type { Command } from "commander";

import { dataFolderName, findDataFolder } from "../../client/find-socket.ts";
import {
  agentFoldersIn,
  clusterFileIn,
  isAgentFolder,
  readAgents,
  type AgentFolder,
} from "../cluster/cluster-folder.ts";
import type { CommandContext } from "../context.ts";
import { exitCodes, refusal } from "../failure.ts";
import { unlessInterrupted } from "../interrupts.ts";
import { type ConnectionOptions, hasTimeout, newCommand, withConnection } from "../options.ts";
import { agentPlaces, credentialsFor, placeOf, startCommand } from "../places.ts";
import { remotePlace, type AgentPlace } from "../../client/diagnosis/agent-place.ts";
import { type Tell, withProgress } from "../terminal/progress.ts";
import {
  allGroups,
  isRunning,
  queryAgent,
  queryAgents,
  answerMsMax,
  notReachedText,
} from "../../client/diagnosis/query-agents.ts";
import { probeDisk, diskFindings } from "./disk.ts";
import { type Finding, Findings, names } from "../../client/diagnosis/findings.ts";
import { countsOf, pageLines } from "./printed-findings.ts";
import {
  checkDisk,
  embeddedFindings,
  reportDataProblem,
  folderFindings,
  givenKeysFindings,
} from "./folder.ts";
import { accusationLine, evidenceIn } from "../proofs/evidence.ts";
import { programFindings, watchClocks, clockFindings } from "./here.ts";
import { idleFolderFindings } from "./idle-folders.ts";
import { clusterFindings } from "./cluster-checks.ts";
import { memberFindings } from "../../client/diagnosis/group-findings.ts";
import { hasHooks, hostNames } from "../setup/hosts.ts";
import { lockHolder } from "../../files/folder-lock.ts";

/** For further groups we show only what is wrong. */
const groupsShownMax = 32;

interface DoctorOptions extends ConnectionOptions {
  readonly strict?: boolean;
}

export function doctorCommand(context: CommandContext): Command {
  const command = newCommand("doctor", "find out what is wrong with the agents, and what to do", [
    "quorate doctor",
    "quorate doctor --data .quorate/agent_1",
    "quorate doctor --agent 127.0.0.1:7400 --json",
  ]).option("--strict", "also exit with code 1 for warnings");
  return context.act(withConnection(command), async (options: DoctorOptions) => {
    const timeoutMs = hasTimeout(command) ? options.timeout : answerMsMax;
    const found = await withProgress(context, async (tell) =>
      unlessInterrupted(context.interrupts, examine(options, timeoutMs, tell)),
    );
    const findings = [...found, ...(await hookFindings(options, context))];
    const counts = countsOf(findings);
    context.result({ ...counts, findings }, pageLines(findings, context.printers.out.paint));
    const isIll = counts.problems > 0 || (options.strict === true && counts.warnings > 0);
    return isIll ? exitCodes.failed : exitCodes.ok;
  });
}

/** Hooks allow every edit when no agent runs, so only doctor can warn of that. */
async function hookFindings(
  { data, agent }: DoctorOptions,
  { io }: CommandContext,
): Promise<readonly Finding[]> {
  const found = new Findings("hooks");
  const isSetUp = hostNames.some((host) => hasHooks(host, io.environment));
  if (!isSetUp || data !== undefined || agent.length > 0) return [];
  const folder = findDataFolder();
  const folders = folder === undefined ? [] : [folder, ...agentFoldersIn(folder)];
  const pids = await Promise.all(folders.map(async (each) => lockHolder(each)));
  if (pids.every((pid) => pid === undefined))
    found.warning(
      "no agent runs in this project, so edits of coding agents pass unchecked",
      "Start one: quorate up --detach",
    );
  return found.list;
}

async function examine(options: DoctorOptions, timeoutMs: number, tell: Tell): Promise<readonly Finding[]> {
  const { folders, wrong } = foldersOf(options);
  const findings = [...programFindings(), ...clockFindings(await watchClocks())];
  tell("syncing a small file on the disk");
  findings.push(...(await diskFindingsOf(folders)), ...wrong);
  for (const folder of folders) {
    tell(`reading ${folder.dataFolder}`);
    const examineFolder = folder.lost === undefined ? folderFindings : lossFindings;
    // oxlint-disable-next-line no-await-in-loop -- one at a time: a journal may be large
    findings.push(...(await examineFolder(folder, timeoutMs)));
  }
  findings.push(...liarFindings(folders));
  if (wrong.length > 0) return findings;
  tell("asking the agents");
  const { places, others } = placesOf(options, folders);
  const given = options.keys === undefined ? undefined : places[0]?.credentials;
  if (given !== undefined) findings.push(...givenKeysFindings(given));
  const isHere = (id: string): boolean => folders.some((folder) => folder.id === id);
  // An agent counts as local even if its folder is missing, so that it is not reported twice.
  const views = (await queryAgents(places, timeoutMs, { group: allGroups, others })).map((view) =>
    isHere(view.id) ? { ...view, isLocal: true } : view,
  );
  const isSound = findings.every(({ level }) => level !== "problem");
  const start = isSound ? "Start them" : "See the problems above first. To start them";
  findings.push(...clusterFindings(views, `${start}: ${startCommand(folders)}`));
  for (const folder of folders)
    if (folder.lost === undefined) findings.push(...idleFolderFindings(folder, views));
  const groups = new Set(views.flatMap(({ groups: theirs }) => [...theirs.keys()]));
  for (const [at, group] of [...groups].toSorted().entries())
    findings.push(
      ...memberFindings(group, views).filter(({ level }) => at < groupsShownMax || level !== "fine"),
    );
  return findings;
}

/** For an agent whose folder is damaged, or belongs here but is not. It may still run elsewhere. */
async function lossFindings(folder: AgentFolder, timeoutMs: number): Promise<readonly Finding[]> {
  const { id, address, dataFolder, lost, isElsewhere } = folder;
  const found = new Findings(id);
  if (isElsewhere !== true) {
    // It may be a folder of `Agent.init`, unless the cluster.json of another folder has its address.
    const mayBeEmbedded = address === "" && !existsSync(clusterFileIn(dataFolder));
    const view = mayBeEmbedded ? await queryAgent(placeOf(folder), timeoutMs) : undefined;
    if (view !== undefined && isRunning(view)) return embeddedFindings({ ...folder, id: view.id });
    reportDataProblem(found, lost);
    if (mayBeEmbedded && isAgentFolder(dataFolder)) await checkDisk(found, dataFolder);
    return found.list;
  }
  const credentials = credentialsFor(undefined, dirname(dataFolder));
  const { report, why } = await queryAgent(placeOf(folder, credentials), timeoutMs);
  if (report?.agent === id) found.fine(`its data is not here; it runs all the same, at ${address}`);
  else reportDataProblem(found, lost, `; ${notReachedText(why || `another agent is at ${address}`, [])}`);
  return found.list;
}

/** Members with proof against them, as found by the agents here. */
function liarFindings(folders: readonly AgentFolder[]): readonly Finding[] {
  const found = new Findings("evidence");
  const accusations = folders
    .flatMap(({ dataFolder }) => evidenceIn(dataFolder))
    .flatMap((file) => ("why" in file ? [] : [file]));
  // Each agent keeps its own proof, but one per member is enough.
  for (const [accusation] of Map.groupBy(
    accusations,
    ({ group, accused }) => `${group} ${accused}`,
  ).values()) {
    if (accusation === undefined) continue;
    found.problem(
      accusationLine(accusation),
      `Stop ${accusation.accused}, and find the cause: its data or key was used in two places, an old copy of its folder was put back, or its program does not follow the protocol. See: quorate evidence`,
    );
  }
  return found.list;
}

interface Folders {
  readonly folders: readonly AgentFolder[];
  /** Problems that concern all of them. */
  readonly wrong: readonly Finding[];
}

/** The data folders on this machine; none if agents are given by address. Throws `DATA_MISSING` if the given folder has none. */
function foldersOf({ data, agent }: DoctorOptions): Folders {
  if (agent.length > 0) return { folders: [], wrong: [] };
  const found = new Findings("data folders");
  const folder = data ?? findDataFolder();
  let folders: readonly AgentFolder[] | undefined = [];
  if (folder === undefined) {
    found.warning(
      `there is no ${dataFolderName} folder here or above`,
      "Make agents with quorate up, or say where they are: --data <folder>, --agent <host:port>.",
    );
  } else {
    try {
      folders = readAgents(folder);
    } catch (error) {
      reportDataProblem(found, error);
    }
  }
  if (folders !== undefined) return { folders, wrong: found.list };
  const hint = "Name a folder that `quorate up` or `quorate init` made.";
  throw refusal("DATA_MISSING", `There are no agents in ${folder}.`, hint);
}

/** Checks each disk once, in the first folder on it. */
async function diskFindingsOf(folders: readonly AgentFolder[]): Promise<Finding[]> {
  const present = folders.filter(({ dataFolder }) => existsSync(dataFolder));
  const disks = Map.groupBy(present, ({ dataFolder }) => statSync(dataFolder).dev);
  const findings: Finding[] = [];
  for (const those of disks.values()) {
    const [first] = those;
    if (first === undefined) continue;
    const of = disks.size === 1 ? "disk" : `disk of ${names(those)}`;
    // oxlint-disable-next-line no-await-in-loop -- parallel probes would slow each other down
    findings.push(...diskFindings(of, await probeDisk(first.dataFolder)));
  }
  return findings;
}

/** `places`: agents given on the command line or with a folder here. `others`: further agents named in a folder's cluster.json. */
function placesOf(
  options: DoctorOptions,
  folders: readonly AgentFolder[],
): Record<"places" | "others", AgentPlace[]> {
  if (folders.length === 0) return { places: agentPlaces(options), others: [] };
  const credentials = credentialsFor(
    options.keys,
    folders.find(({ isElsewhere }) => isElsewhere !== true)?.dataFolder,
  );
  const places = folders.map((folder) => placeOf(folder, credentials));
  const others = folders
    .flatMap(({ file }) => file?.agents ?? [])
    .filter(({ id }) => places.every((place) => place.id !== id));
  const byId = new Map(others.map(({ id, address }) => [id, remotePlace(id, address, credentials)]));
  return { places, others: [...byId.values()] };
}
