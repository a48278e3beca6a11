/** Reads a group's log and state from the data folder of a stopped agent. */
import { rulesNumberMax } from "../../core/rules.ts";
import type { Recovered } from "../../core/boundary.ts";
import { entryIndex, entryLength } from "../../core/entry.ts";
import type { AgentId, GroupName } from "../../core/ids.ts";
import { MalformedError, notDone, type QuorateError, unlessMalformed } from "../../core/errors.ts";
import { membersOf } from "../../core/members.ts";
import { Prng } from "../../core/prng.ts";
import { Journal } from "../../journal/journal.ts";
import { openSnapshot } from "../../journal/snapshot-reader.ts";
import { logCodec } from "../../log/codec.ts";
import type { LogProtocol } from "../../log/messages.ts";
import { logTimings, type LogOptions } from "../../log/options.ts";
import { wholeLog, type WholeLog } from "../../log/whole-log.ts";
import { ReplicatedState } from "../../state/replicated.ts";
import { checksum } from "../../platform/checksum.ts";
import { unusable } from "../access.ts";
import { firstRulesOf } from "../cluster-id.ts";
import type { DataFolder } from "../data-folder.ts";
import type { MachinesByName } from "../kinds-file.ts";
import { type Fit, stateIn } from "./backup-file.ts";

/** How to rebuild a state. With `needs: "used"`, `machines` has all that the group uses. Otherwise missing ones get stand-ins. */
export interface Replay extends Fit {
  readonly machines: MachinesByName;
  /** A state at an entry of the log. The replay goes on from it, instead of from the log's base. */
  readonly start?: ReplicatedState | undefined;
  /** Called before the first entry and after each one. False ends the replay without a result. */
  readonly goesOn: (state: ReplicatedState, answer?: Uint8Array) => boolean;
}

/** Runs `work`, and waits until the records that it appended are durable. Errors of the disk become `DISK_FULL` or `DENIED`. */
export async function withJournal<T>(
  folder: DataFolder,
  work: (journal: Journal) => T | Promise<T>,
): Promise<T> {
  return new Promise<T>((resolve, reject) => {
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
    const outcome = Promise.try(work, journal);
    const close = (): void => {
      journal.flush();
      // Closing writes and syncs the pending records. An error has been reported by then.
      journal.close(() => resolve(outcome));
    };
    outcome.then(close, close).catch(reject);
  }).catch((error: unknown) => {
    throw unusable(folder.path, error);
  });
}

/** The inputs for rebuilding a group's log offline. Throws `DATA_CORRUPT`, and `DATA_FOREIGN` for PBFT. */
export function recoveredLog(
  self: AgentId,
  journal: Journal,
  group: GroupName,
): { readonly options: LogOptions; readonly recovered: Recovered<LogProtocol> } {
  const { records: stored, next, damaged } = journal.recover(group);
  if (damaged) throw unreadable(`The journal of the group ${group} is damaged in the middle.`);
  const records = unlessMalformed(() => [...stored].map((record) => logCodec.decodeRecord(record)));
  if (records === undefined)
    throw notDone(
      "DATA_FOREIGN",
      `The journal of the group ${group} is not one of raft or paxos.`,
      "With pbft no agent can continue alone: start the other members again. Nothing was changed.",
    );
  return {
    options: { self, members: membersOf([self]), prng: new Prng(1), ...logTimings },
    recovered: { records, next },
  };
}

/** Undefined if the journal has no such group. Throws like `recoveredLog`. */
export function storedLog(self: AgentId, journal: Journal, group: GroupName): WholeLog | undefined {
  const { options, recovered } = recoveredLog(self, journal, group);
  return recovered.next === 1 ? undefined : wholeLog(options, recovered);
}

/** The state after the last entry, committed or not. Rejects with `DATA_CORRUPT`, and with `DATA_VERSION` if it needs other machines. */
export async function storedState(
  folder: DataFolder,
  group: GroupName,
  { base, runs }: WholeLog,
  replay: Replay,
): Promise<ReplicatedState | undefined> {
  const { machines, needs, start, goesOn } = replay;
  const state =
    start ??
    (base.snapshot === undefined
      ? new ReplicatedState(machines, firstRulesOf(folder.identity.cluster), needs)
      : await snapshotState(folder, group, base.index, replay));
  if (!goesOn(state)) return undefined;
  for (const { bytes } of runs) {
    for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
      if (entryIndex(bytes, offset) <= (start?.applied ?? 0)) continue;
      if (!goesOn(state, state.apply(bytes, offset))) return undefined;
    }
  }
  return state;
}

async function snapshotState(
  { snapshots: disk, path }: DataFolder,
  group: GroupName,
  index: WholeLog["last"],
  replay: Replay,
): Promise<ReplicatedState> {
  const { machines, needs } = replay;
  const found = openSnapshot(disk, { group, index, kind: "whole" }, checksum);
  if (found.kind !== "found") throw unreadable(`The snapshot of ${group} in ${path} is damaged.`);
  const { reader } = found;
  try {
    if (needs !== "used")
      return (await stateIn(() => reader.pieces(), reader.snapshot, machines, replay)).state;
    const state = new ReplicatedState(machines, rulesNumberMax, needs);
    state.restore(reader.pieces(), reader.snapshot);
    return state;
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    throw unreadable(`The snapshot of ${group} in ${path} can't be used: ${error.message}.`);
  } finally {
    reader.close();
  }
}

function unreadable(message: string): QuorateError {
  return notDone(
    "DATA_CORRUPT",
    message,
    "Use the data of another agent. `quorate journal check` shows the damage. Nothing was changed.",
  );
}
