/**
 * Restores a backup into new data folders. Each gets the snapshot, and a journal whose first record names it. The agents
 * form a new cluster with new keys, so members of the old group can't interfere, and its promises bind none of them.
 */
import { assert } from "../../core/assert.ts";
import { notDone } from "../../core/errors.ts";
import {
  type Address,
  type AgentId,
  type GroupName,
  logIndex,
  type RecordNumber,
  type Term,
} from "../../core/ids.ts";
import type { Members } from "../../core/members.ts";
import type { FiledSnapshot, SnapshotName } from "../../journal/snapshot-format.ts";
import { SnapshotStore } from "../../journal/snapshots.ts";
import { logCodec } from "../../log/codec.ts";
import { decodeAnchor, encodeAnchor, type Anchor } from "../../log/fields.ts";
import type { BaseRecord } from "../../log/messages.ts";
import { ReplicatedState } from "../../state/index.ts";
import { checksum } from "../../platform/checksum.ts";
import { type ClusterFile, foundersIn, type Founding } from "../cluster-file.ts";
import { firstRulesOf, unreachedIndexOf } from "../cluster-id.ts";
import { DataFolder } from "../data-folder.ts";
import type { ReadBackup } from "./backup-file.ts";
import { withProgress, noListener, type ProgressListener } from "./progress.ts";
import { withJournal } from "./stored-state.ts";

/** Fills one unused data folder. `file`: the new voters and quorums. Rejects with `DATA_*`, `DISK_FULL`, `DENIED`, `ABORTED`. */
export async function restoreInto(
  dataFolder: string,
  { report, state, end }: ReadBackup,
  file: Founding,
  listener: ProgressListener = noListener,
): Promise<void> {
  const { snapshot, byteLength } = report;
  const anchor = { ...anchorFor(snapshot, file), time: end.time };
  await startGroup(dataFolder, { group: snapshot.group, state, anchor, used: end.index }, (pieces) =>
    withProgress(pieces, byteLength, "writing", listener),
  );
}

/** Creates an empty group that replaces an earlier one of the same name. */
export async function createEmptyGroup(
  dataFolder: string,
  group: GroupName,
  file: ClusterFile,
): Promise<void> {
  const state = new ReplicatedState({}, firstRulesOf(file.cluster));
  const anchor: Anchor = { term: 1 as Term, time: 0, members: foundersIn(file) };
  await startGroup(dataFolder, { group, state, anchor, used: 0 });
}

interface GroupStart {
  readonly group: GroupName;
  readonly state: ReplicatedState;
  readonly anchor: Anchor;
  /** The last index that is known to have been used. */
  readonly used: number;
}

type WithProgress = (pieces: Iterable<Uint8Array>) => Iterable<Uint8Array>;

async function startGroup(dataFolder: string, beginning: GroupStart, track?: WithProgress): Promise<void> {
  using folder = await DataFolder.open(dataFolder);
  const base = await storeAtUnusedIndex(folder, beginning, track);
  await foundGroup(folder, beginning.group, { ...base, hardState: { term: base.term } });
}

/**
 * Stores the state under an index that the earlier group can't have reached. A client with an old version or log position is
 * then told that it is compacted, instead of mistaking new data for old. All agents of the cluster compute the same index.
 * Returns the record that names the snapshot in the journal. It must be appended afterwards, so that the journal never names
 * a missing snapshot.
 */
export async function storeAtUnusedIndex(
  folder: DataFolder,
  { group, state, anchor, used }: GroupStart,
  track: WithProgress = (pieces) => pieces,
): Promise<BaseRecord> {
  state.moveTo(Math.max(used + 1, anchor.time, unreachedIndexOf(folder.identity.cluster)));
  const index = logIndex(state.applied);
  const name = { group, index, digest: state.digest(), anchor: encodeAnchor(anchor) };
  const { digest, byteLength } = await storeSnapshot(folder, name, track(state.snapshot()));
  return { kind: "base", index, ...anchor, snapshot: { digest, byteLength } };
}

/** Keeps the snapshot's metadata and replaces the members. */
function anchorFor({ anchor: bytes, group }: FiledSnapshot, file: Founding): Anchor {
  const anchor = decodeAnchor(bytes);
  if (anchor === undefined) {
    throw notDone(
      "DATA_CORRUPT",
      `The backup of the group ${group} does not say where its log ends.`,
      "Use another backup. Nothing was changed.",
    );
  }
  const addresses = new Map(
    file.agents.map(({ id, address }): [AgentId, Address] => [id, address as Address]),
  );
  const members: Members = { ...foundersIn(file), addresses };
  return { ...anchor, members };
}

async function storeSnapshot(
  { snapshots: disk }: DataFolder,
  name: SnapshotName,
  pieces: Iterable<Uint8Array>,
): Promise<FiledSnapshot> {
  return new Promise((resolve, reject) => {
    const schedule = (task: () => void): void => void setImmediate(task);
    const store = new SnapshotStore({ disk, checksum, schedule, onFailure: reject });
    store.take(name, pieces, (result) => {
      store.close(() => {
        if (result.kind === "stored") resolve(result.snapshot);
        else reject(result.error);
      });
    });
  });
}

/** Appends the group's first record: it starts from the snapshot, in the term of the snapshot's last entry. */
async function foundGroup(folder: DataFolder, group: GroupName, base: BaseRecord): Promise<void> {
  await withJournal(folder, (journal) => {
    const { next } = journal.recover(group);
    assert(next === (1 as RecordNumber), "a group is restored into a journal that has none of that name");
    journal.append(group, logCodec.encodeRecord(base));
  });
}
