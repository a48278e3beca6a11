import type { Command } from "commander";

import { groupDefault } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { isDatabaseUrl } from "../../database/url.ts";
import {
  openBackup,
  readBackup,
  type BackupReport,
  type ReadBackup,
} from "../../files/backup/backup-file.ts";
import { addLaterActions } from "../../files/backup/later-state.ts";
import { restoreInto } from "../../files/backup/restore.ts";
import { divergedGroups, lostEnds } from "../../files/group-memory.ts";
import { KindsFile } from "../../files/kinds-file.ts";
import { inspectSurvivor } from "../../files/recover.ts";
import { requireVacant } from "../../files/new-folder.ts";
import { stockKindOf, stockMachines } from "../../platform/stock-machines.ts";
import { standardKinds } from "../../state/machines.ts";
import { described, lastEntryMs, factsOf } from "./backup.ts";
import {
  type AgentFolder,
  dataFoldersIn,
  createClusterFolder,
  type Fill,
  clusterFileIfAny,
} from "../cluster/cluster-folder.ts";
import { localAgents } from "../cluster/free-ports.ts";
import { agentsDefault } from "../cluster/running-cluster.ts";
import type { CommandContext } from "../context.ts";
import { refuseWithPbft } from "../not-with-pbft.ts";
import {
  DataOption,
  groupChoice,
  newCommand,
  wholeNumber,
  withGroupChoice,
  firstPortOption,
} from "../options.ts";
import type { GroupChoice } from "../../files/cluster-file.ts";
import { dataHint, upFolder } from "../places.ts";
import { backupProgress, withProgress } from "../terminal/progress.ts";
import { age } from "../../platform/numbers.ts";
import { refusal, usageFailure } from "../failure.ts";

interface RestoreOptions extends GroupChoice {
  readonly data?: string;
  readonly database?: string;
  readonly agents: number;
  readonly port?: number;
  readonly gatesFrom?: string;
}

export const gatesFromOption = [
  "--gates-from <folder>",
  "also take later gates, tasks, statements, roles and request ids, from the data folder of the old group's agents",
] as const;

export function restoreCommand(context: CommandContext): Command {
  const command = newCommand("restore", "create a new cluster from a backup", [
    "quorate restore monday.snapshot --data restored",
    "quorate up --data restored",
  ])
    .argument("<file>", "a backup that `quorate backup` wrote")
    .addOption(new DataOption("folder to create", ".quorate if there is none here or above"))
    .option(
      "--agents <number>",
      `how many agents; 1 to ${limits.votersMax}`,
      wholeNumber(1, limits.votersMax),
      agentsDefault,
    )
    .option(...firstPortOption)
    .option(...gatesFromOption);
  return context.act(withGroupChoice(command), async (file: string, options: RestoreOptions) => {
    refuseWithPbft("restore", options.mechanism);
    if (options.database !== undefined) return intoDatabase(file, options.database, options, context);
    const folder = upFolder(options.data);
    requireVacant(folder);
    const { agents: count, port, gatesFrom } = options;
    const choice = groupChoice(options);
    const { report, fill, warnings, needsProgram } = await backupToRestore(file, gatesFrom, context);
    const made = await createClusterFolder(folder, await localAgents(count, port), { choice, fill });
    const agents = made.map(({ id }) => id);
    context.result({ data: folder, agents, ...factsOf(report) }, [
      `${file}: ${described(report)}.`,
      ...warnings,
      ...(needsProgram
        ? [`${folder} holds the new cluster.`, ...programLines(report, made)]
        : [
            `${folder} holds the new cluster: ${agents.join(", ")}. Start it:`,
            `  quorate up${dataHint(folder)}`,
          ]),
    ]);
  });
}

/** How a program starts the agents that were `made` from a backup. `all`: every agent of their cluster. */
export function programLines(
  { snapshot }: BackupReport,
  made: readonly Omit<AgentFolder, "logFile">[],
  all: readonly Pick<AgentFolder, "id" | "address">[] = made,
): readonly string[] {
  return [
    `Start each agent with Agent.start, and open ${snapshot.group} with \`joining: true\`:`,
    ...made.map(({ id, dataFolder, address }) => {
      const join = all.filter((other) => other.id !== id).map((other) => other.address);
      return `  ${JSON.stringify({ id, dataDir: dataFolder, listen: address, join })}`;
    }),
  ];
}

async function intoDatabase(
  file: string,
  url: string,
  options: RestoreOptions,
  context: CommandContext,
): Promise<void> {
  const { refuseForDatabase, restoreToDatabase } = await import("../agents/database.ts");
  const { agents, port, gatesFrom } = options;
  refuseForDatabase({
    "--agents": agents === 1 ? undefined : agents,
    "--port": port,
    "A mechanism": groupChoice(options),
  });
  const { report, fill, warnings, needsProgram } = await backupToRestore(file, gatesFrom, context);
  const name = await restoreToDatabase(url, fill, context);
  context.result({ data: name, ...factsOf(report) }, [
    `${file}: ${described(report)}.`,
    ...warnings,
    `${name} holds it. Start a replica: ${needsProgram ? "Agent.start, with the URL as dataDir" : "quorate up --data URL"}`,
  ]);
}

/** Warns about actions that may run a second time, because the backup is older than their result. */
function missingDecisions({ report, end }: ReadBackup, gatesFrom?: string): readonly string[] {
  const old = `The backup's last entry is ${howOld(lastEntryMs(report.snapshot))}. Later decisions are missing`;
  if (gatesFrom !== undefined)
    return [
      `${old}, except for gates, tasks, statements, roles and request ids: those come from ${gatesFrom}.`,
      "They replace those of the backup. Make sure that the folder is of the same group, and was not restored from an older backup: after a later snapshot, that can't be checked.",
      `The folder's last entry is ${howOld(end.time / 1000)}. Actions and tasks that other agents settled later would run again.`,
    ];
  return [
    `${old}:`,
    "gates and tasks that were settled since then are open again, so their actions would run a second time.",
    "Tokens, roles and statements that were revoked since then count again.",
    "If an old agent's data still exists, take all these over from it: repeat this with --gates-from <folder>",
  ];
}

function howOld(ms: number): string {
  return `${age(Date.now() - ms)} old, of ${new Date(ms).toISOString().slice(0, 19).replace("T", " ")} UTC`;
}

export interface BackupToRestore {
  readonly report: BackupReport;
  /** Restores it into a new data folder. */
  readonly fill: Fill;
  readonly warnings: readonly string[];
  /** The agents of `quorate` can't serve its group or its states. */
  readonly needsProgram: boolean;
}

/** Reads and checks a backup, before any folder is created. */
export async function backupToRestore(
  file: string,
  gatesFrom: string | undefined,
  context: CommandContext,
): Promise<BackupToRestore> {
  const reader = openBackup(file);
  const { group } = reader.snapshot;
  reader.close();
  const later = gatesFrom === undefined ? undefined : await newestOf(gatesFrom, group);
  const kinds = later === undefined ? undefined : new KindsFile(later);
  const [doubtful] = kinds?.doubtfulIn(group) ?? [];
  if (doubtful !== undefined)
    throw refusal(
      "DATA_VERSION",
      `The state ${JSON.stringify(doubtful)} has had two kinds, so it may hold gates or tasks that would be missed.`,
      `In ${later}/kinds.json, replace its null by its kind, like "gates", "map" or "custom". Then repeat this.`,
    );
  const recorded = () => kinds?.machinesOf(group, "all programs");
  const states = recorded();
  const isExact = states !== undefined;
  const backup = await withProgress(context, async (tell) => {
    const read = await readBackup(file, recorded() ?? stockMachines(), backupProgress(tell, context), {
      isExact,
    });
    return later === undefined ? read : addLaterActions(read, later, recorded() ?? stockMachines());
  });
  const warnings = [...missingDecisions(backup, gatesFrom)];
  if (later !== undefined) warnings.push(...doubtsAbout(later, backup, isExact));
  const needsProgram =
    group !== groupDefault ||
    backup.lacked.length > 0 ||
    Object.entries(states ?? {}).some(([name, machine]) => stockKindOf(machine) !== name) ||
    backup.report.machines.some((name) => !standardKinds.has(name));
  if (needsProgram)
    warnings.push(
      `Your own program has to host the group ${group}: quorate's agents have only ${groupDefault}, with the standard state.`,
    );
  const fill: Fill = async (dataFolder, cluster, id) =>
    withProgress(context, async (tell) =>
      restoreInto(dataFolder, backup, cluster, backupProgress(tell, context, id)),
    );
  return { report: backup.report, fill, warnings, needsProgram };
}

/** Why what was taken from the folder of `--gates-from` may be wrong or incomplete. `hasKinds`: it has a record of its kinds. */
function doubtsAbout(later: string, { report, end }: ReadBackup, hasKinds: boolean): readonly string[] {
  const { group } = report.snapshot;
  const doubts: string[] = [];
  if (divergedGroups(later).includes(group))
    doubts.push(
      `The state in ${later} differed from its leader's, and may be wrong. If you can, repeat this with another agent's folder.`,
    );
  for (const loss of lostEnds(later, (name) => (name === group ? end.index : Infinity)))
    doubts.push(`${loss} Actions and tasks that were settled in those would run again.`);
  if (!hasKinds)
    doubts.push(
      `Only the backup's states named gates, queues and statements were taken: ${later} has no record of its kinds.`,
      "If it has other gates or queues, start its program there once with this version, and repeat this.",
    );
  return doubts;
}

/** The data folder with the most recent log, of the agents in `folder` or of the single agent there. */
async function newestOf(folder: string, name: string): Promise<string> {
  if (isDatabaseUrl(folder))
    throw usageFailure(
      "--gates-from can't read a database.",
      "Start a replica on it, take a new backup, and restore that. If it went back in time, run `quorate recover` first.",
    );
  let newest: { readonly path: string; readonly term: number; readonly last: number } | undefined;
  for (const path of dataFoldersIn(folder)) {
    refuseWithPbft("restore", clusterFileIfAny(path)?.mechanism);
    // oxlint-disable-next-line no-await-in-loop -- a journal at a time
    const { groups } = await inspectSurvivor(path);
    const found = groups.find(({ group }) => group === name)?.before;
    if (found === undefined) continue;
    const { lastTerm: term, last } = found;
    if (newest === undefined || term > newest.term || (term === newest.term && last > newest.last))
      newest = { path, term, last };
  }
  if (newest !== undefined) return newest.path;
  const hint = "Name the folder of the old group's agents, or of one of them. Nothing was created.";
  throw refusal("DATA_MISSING", `There is no data of the group ${name} in ${folder}.`, hint);
}
