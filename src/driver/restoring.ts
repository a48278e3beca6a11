import type { Snapshot } from "../core/boundary.ts";
import { equalBytes } from "../core/bytes.ts";
import { MalformedError, notDone, type QuorateError } from "../core/errors.ts";
import type { GroupName } from "../core/ids.ts";
import type { Steps } from "../core/steps.ts";
import { DamagedSnapshotError } from "../journal/snapshot-reader.ts";
import type { AppliedState } from "./hosted.ts";
import type { DriverSnapshots } from "./world.ts";

/** A state that is being replaced by a snapshot. */
export interface Restoring {
  readonly snapshot: Snapshot;
  readonly steps: Steps<void>;
}

/**
 * Replaces the state by a snapshot on disk, in its last step. A step throws `DATA_CORRUPT` if the snapshot is damaged or
 * belongs to other state machines, and `DATA_VERSION` if a later program wrote it. The state is unchanged then.
 */
export function* restoringState(
  snapshots: DriverSnapshots,
  group: GroupName,
  snapshot: Snapshot,
  state: AppliedState,
): Steps<void> {
  const { index, digest } = snapshot;
  const found = snapshots.read(group, index);
  if (found.kind === "otherVersion") throw otherVersion(group, index, found.version);
  if (found.kind !== "found") throw unusable(group, index, `is ${found.kind}`, copyIt);
  const { reader } = found;
  try {
    if (!equalBytes(reader.snapshot.digest, digest)) throw new DamagedSnapshotError("it is of another state");
    yield* state.restoring(reader.pieces(), snapshot);
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    const toDo = error instanceof DamagedSnapshotError ? copyIt : sameMachines;
    throw unusable(group, index, `can't be used: ${error.message}`, toDo, error);
  } finally {
    reader.close();
  }
}

const copyIt = "Copy that file from the folder `snapshots` of a member that you trust. If none has it";
const sameMachines = "Give the group the same state machines here as on its other members. If it has them";

function unusable(group: GroupName, index: number, what: string, toDo: string, cause?: Error): QuorateError {
  const message = `The snapshot that the group ${group} starts from, of index ${index}, ${what}.`;
  return notDone(
    "DATA_CORRUPT",
    message,
    `${toDo}, leave this member stopped: the others go on while they are a quorum. If it is the only one: quorate restore.`,
    cause,
  );
}

function otherVersion(group: GroupName, index: number, version: number): QuorateError {
  const message = `The snapshot of the group ${group} at index ${index} has the format ${version}, which this program does not read.`;
  return notDone("DATA_VERSION", message, "Start this agent with the program that wrote it, or a later one.");
}
