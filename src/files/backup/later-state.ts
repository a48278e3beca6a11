/**
 * Adds to a backup what the group did afterwards, read from the data folder of a stopped agent. So a gate that has run, a
 * finished task and an answered request do not run again after a restore.
 */
import { equalBytes } from "../../core/bytes.ts";
import { entryTime, sliceRun } from "../../core/entry.ts";
import { notDone, type QuorateError } from "../../core/errors.ts";
import type { WholeLog } from "../../log/whole-log.ts";
import type { ReplicatedState } from "../../state/index.ts";
import { startOf, unreachedIndexOf } from "../cluster-id.ts";
import { DataFolder } from "../data-folder.ts";
import { type BackupReport, type ReadBackup, stateIn } from "./backup-file.ts";
import { storedLog, storedState, withJournal } from "./stored-state.ts";
import { type StockKind, stockKindOf } from "../../platform/stock-machines.ts";
import type { MachinesByName } from "../kinds-file.ts";
import { accessMachine } from "../../state/grants.ts";

/** Kinds of state whose actions must run at most once, and the statements on which gates rely: a revocation is final. */
const onceOnlyKinds = new Set<StockKind | undefined>(["gates", "queues", "statements"]);

/**
 * Replaces the backup's gates, tasks, statements and roles by the later ones, with the request ids used for them and for plain
 * values. Rejects like `DataFolder.open`, and with `DATA_FOREIGN` if the agent's group is not the one of the backup. `machines`:
 * empty ones, of the kinds that the backup was read with.
 */
export async function addLaterActions(
  backup: ReadBackup,
  dataFolder: string,
  machines: MachinesByName,
): Promise<ReadBackup> {
  const { report, state, lacked } = backup;
  using folder = await DataFolder.open(dataFolder);
  const log = await withJournal(folder, (journal) =>
    storedLog(folder.identity.agent, journal, report.snapshot.group),
  );
  if (log === undefined || beganWithout(backup, folder.identity.cluster, log) || isYounger(backup, log))
    throw notTheSame(dataFolder, report);
  const shared = Object.entries(machines).filter(
    ([name]) => state.rules.known.kinds.has(name) && !lacked.includes(name),
  );
  const later = await stateAfterLog(folder, log, backup, Object.fromEntries(shared));
  if (later === undefined) throw notTheSame(dataFolder, report);
  const names = shared.flatMap(([name, machine]) => (onceOnlyKinds.has(stockKindOf(machine)) ? [name] : []));
  // Roles too: what was revoked since the backup must stay so.
  state.copyMachinesFrom(later, [...names, accessMachine]);
  const end = { index: log.last, time: log.time };
  return { ...backup, report: { ...report, laterDigest: state.digest() }, end };
}

/**
 * Whether that cluster began without the backup's state: empty (`up --fresh`), or from an older backup. Its indexes are higher all the
 * same. We can tell an older backup only until the cluster's next snapshot.
 */
function beganWithout({ end }: ReadBackup, cluster: Uint8Array, { base }: WholeLog): boolean {
  // This index is also the time of the cluster's creation.
  const created = unreachedIndexOf(cluster);
  if (created <= end.index) return false;
  return startOf(cluster) > 0 ? created > end.time : base.index >= created && base.time < end.time;
}

/** Whether the log reached the backup's index only after the backup. Two clusters that got the same commands have the same state. */
function isYounger({ report: { snapshot }, end }: ReadBackup, { runs }: WholeLog): boolean {
  const run = runs.find(({ first, last }) => first <= snapshot.index && snapshot.index <= last);
  return run !== undefined && end.time > 0 && entryTime(sliceRun(run, snapshot.index, 0).bytes, 0) > end.time;
}

/**
 * Undefined if the log ends before the backup, or has a different state at the backup's index. Includes
 * entries that may not be committed: an action should rather be in doubt than run twice.
 */
async function stateAfterLog(
  folder: DataFolder,
  log: WholeLog,
  { report: { snapshot, proven }, state: saved }: ReadBackup,
  machines: MachinesByName,
): Promise<ReplicatedState | undefined> {
  if (log.last < snapshot.index) return undefined;
  const fit = { needs: "none", isExact: true } as const;
  // We can't replay the commands of a user's machine, so only the backup has their request ids and answers.
  const start =
    proven === "bytes" && log.base.index < snapshot.index
      ? await stateIn(
          () => saved.snapshot(),
          { index: snapshot.index, digest: saved.digest() },
          machines,
          fit,
        )
      : undefined;
  const isSame = (state: ReplicatedState): boolean =>
    proven !== "state" || state.applied !== snapshot.index || equalBytes(state.digest(), saved.digest());
  return storedState(folder, snapshot.group, log, { ...fit, machines, start: start?.state, goesOn: isSame });
}

function notTheSame(path: string, { snapshot }: BackupReport): QuorateError {
  return notDone(
    "DATA_FOREIGN",
    `What ${path} has of the group ${snapshot.group} does not go on from the backup.`,
    "Name the folder of an agent from whose group the backup was taken. Nothing was made.",
  );
}
