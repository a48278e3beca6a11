/** Reads a group's log and state from the data folder of a stopped agent. */
import type { Recovered } from "../../core/boundary.ts";
import { entryLength } from "../../core/entry.ts";
import type { AgentId, GroupName } from "../../core/ids.ts";
import type { AnyStateMachine } from "../../core/machine.ts";
import { membersOf } from "../../core/members.ts";
import { Prng } from "../../core/prng.ts";
import { Journal } from "../../journal/journal.ts";
import { snapshotFileName } from "../../journal/snapshot-format.ts";
import { openSnapshotFile } from "../../journal/snapshot-reader.ts";
import { logCodec } from "../../log/codec.ts";
import type { LogProtocol } from "../../log/messages.ts";
import { logTimings, type LogOptions } from "../../log/options.ts";
import { wholeLog, type WholeLog } from "../../log/whole-log.ts";
import { ReplicatedState } from "../../state/index.ts";
import { checksum } from "../../platform/checksum.ts";
import { firstRulesOf } from "../cluster-id.ts";
import type { DataFolder } from "../data-folder.ts";
import { stockMachines } from "../../platform/stock-machines.ts";
import { damaged, stateIn } from "./backup-file.ts";

export type Machines = Readonly<Record<string, AnyStateMachine>>;

/** Runs `work`, and waits until the records that it appended are durable. */
export async function withJournal<T>(folder: DataFolder, work: (journal: Journal) => T): Promise<T> {
  return new Promise((resolve, reject) => {
    const journal = Journal.open({
      disk: folder.disk,
      id: folder.identity.journal,
      begun: true,
      checksum,
      schedule: (task) => setImmediate(task),
      onDurable: () => {},
      onFailure: reject,
    });
    // An exception in `work` must not prevent the journal from being closed.
    const outcome = new Promise<T>((settle) => {
      settle(work(journal));
    });
    journal.flush();
    // Closing writes and syncs the pending records. An error has been reported by then.
    journal.close(() => resolve(outcome));
  });
}

/** The inputs for rebuilding a group's log offline. Undefined if the group's records are damaged. */
export function recoveredLog(
  self: AgentId,
  journal: Journal,
  group: GroupName,
): { readonly options: LogOptions; readonly recovered: Recovered<LogProtocol> } | undefined {
  const { records, next, damaged: isDamaged } = journal.recover(group);
  if (isDamaged) return undefined;
  return {
    options: { self, members: membersOf([self]), prng: new Prng(1), ...logTimings },
    recovered: { records: [...records].map((record) => logCodec.decodeRecord(record)), next },
  };
}

/** Undefined if the journal has no such group. Rejects with `DATA_CORRUPT`. */
export async function storedLog(folder: DataFolder, group: GroupName): Promise<WholeLog | undefined> {
  return withJournal(folder, (journal) => {
    const log = recoveredLog(folder.identity.agent, journal, group);
    if (log === undefined) throw damaged(`The journal in ${folder.path}`);
    return log.recovered.next === 1 ? undefined : wholeLog(log.options, log.recovered);
  });
}

/**
 * The state after the last entry, committed or not. Calls `goesOn` before the first entry and after each one, and returns
 * undefined once it is false. Rejects with `DATA_VERSION` if the group has kinds of state that this program lacks.
 * `own`: the group's machines. Default: the built-in ones, and stand-ins for the others in its snapshot.
 */
export async function storedState(
  folder: DataFolder,
  group: GroupName,
  { base, runs }: WholeLog,
  goesOn: (state: ReplicatedState, answer?: Uint8Array) => boolean,
  own?: Machines,
): Promise<ReplicatedState | undefined> {
  const state =
    base.snapshot === undefined
      ? new ReplicatedState(own ?? stockMachines(), firstRulesOf(folder.identity.cluster), own && "used")
      : await snapshotState(folder, group, base.index, own);
  if (!goesOn(state)) return undefined;
  for (const { bytes } of runs) {
    for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
      if (!goesOn(state, state.apply(bytes, offset))) return undefined;
    }
  }
  return state;
}

async function snapshotState(
  { snapshots: disk, path }: DataFolder,
  group: GroupName,
  index: WholeLog["last"],
  own: Machines | undefined,
): Promise<ReplicatedState> {
  const found = openSnapshotFile(disk, snapshotFileName(group, index, "whole"), checksum);
  if (found.kind !== "found") throw damaged(`The snapshot of ${group} in ${path}`);
  const { reader } = found;
  try {
    if (own === undefined)
      return (await stateIn(() => reader.pieces(), reader.snapshot, stockMachines())).state;
    const state = new ReplicatedState(own, undefined, "used");
    state.restore(reader.pieces(), reader.snapshot);
    return state;
  } finally {
    reader.close();
  }
}
