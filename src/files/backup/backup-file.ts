/** Reads backups. Nothing is created from a backup before every byte of it was checked. */
import { existsSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { emptyBytes } from "../../core/bytes.ts";
import { MalformedError, notDone, type QuorateError } from "../../core/errors.ts";
import type { AnyStateMachine } from "../../core/machine.ts";
import type { FiledSnapshot } from "../../journal/snapshot-format.ts";
import { openSnapshotFile, type SnapshotReader } from "../../journal/snapshot-reader.ts";
import { decodeAnchor } from "../../log/fields.ts";
import { inspectingSnapshot, ReplicatedState, type StateReport, unknownMachine } from "../../state/index.ts";
import { checksum } from "../../platform/checksum.ts";
import { unusable } from "../access.ts";
import { NodeDisk } from "../node-disk.ts";
import { inTurns } from "../../platform/turns.ts";
import { withProgress, noListener, type ProgressListener, type Purpose } from "./progress.ts";
import { accessMachine } from "../../state/grants.ts";

/** Opens a backup. Throws `DATA_MISSING`, `DATA_CORRUPT` (not a backup, or truncated), `DATA_VERSION`, `DENIED`. */
export function openBackup(path: string): SnapshotReader {
  const at = resolve(path);
  if (!existsSync(at)) throw missing(path);
  let disk: NodeDisk | undefined;
  try {
    disk = new NodeDisk(dirname(at), "read");
    const found = openSnapshotFile(disk, basename(at), checksum, () => disk?.close());
    if (found.kind === "missing") throw missing(path);
    if (found.kind === "otherVersion") throw otherVersion(path, found.version);
    if (found.kind === "damaged") throw damaged(`${path} is not a backup, or its header`);
    const { reader } = found;
    if (reader.surplusBytes < 0) throw damaged(`${path} is truncated, so it`);
    if (reader.surplusBytes > 0) throw damaged(`${path} has extra bytes at its end, so it`);
    return reader;
  } catch (error) {
    disk?.close();
    throw unusable(path, error);
  }
}

export interface BackupReport {
  readonly snapshot: FiledSnapshot;
  readonly byteLength: number;
  /** The state machines in it, by name. */
  readonly machines: readonly string[];
  /**
   * `state`: the state was restored as an agent does it, and has the right digest. `bytes`: the backup has state machines
   * that are unknown here, so only checksums and format were checked.
   */
  readonly proven: "state" | "bytes";
}

/** A backup that passed all checks, and its state. */
export interface ReadBackup {
  readonly report: BackupReport;
  readonly state: ReplicatedState;
  /** The last entry included in the state, and the highest logged time up to it, in microseconds. */
  readonly end: { readonly index: number; readonly time: number };
}

/**
 * Reads the whole backup, in short steps between which other work can run. The machines in `known` then hold its state, so
 * don't use them for anything else. Rejects with the errors of {@link openBackup}, and with `ABORTED`.
 */
export async function readBackup(
  path: string,
  known: Readonly<Record<string, AnyStateMachine>>,
  follower: ProgressListener = noListener,
): Promise<ReadBackup> {
  const backup = openBackup(path);
  const { snapshot } = backup;
  const byteLength = backup.file.byteLength();
  const read = (purpose: Purpose): Iterable<Uint8Array> =>
    withProgress(backup.pieces(), snapshot.byteLength, purpose, follower);
  try {
    const { state, names } = await stateIn(read, snapshot, known);
    const isKnown = names.every(
      (name) => name === "" || name === accessMachine || Object.hasOwn(known, name),
    );
    return {
      report: { snapshot, byteLength, machines: names, proven: isKnown ? "state" : "bytes" },
      state,
      end: { index: snapshot.index, time: decodeAnchor(snapshot.anchor)?.time ?? 0 },
    };
  } catch (error) {
    if (error instanceof MalformedError) throw damaged(path, error);
    throw error;
  } finally {
    backup.close();
  }
}

/** Restores a snapshot's state, and lists its state machines. Reads the snapshot twice. Rejects with `MalformedError` if it is invalid. */
export async function stateIn(
  read: (purpose: Purpose) => Iterable<Uint8Array>,
  snapshot: Pick<FiledSnapshot, "index" | "digest">,
  known: Readonly<Record<string, AnyStateMachine>>,
): Promise<{ readonly state: ReplicatedState; readonly names: readonly string[] }> {
  const found = await inTurns(inspectingSnapshot(read("reading")));
  const state = new ReplicatedState(machinesFor(found, known));
  await inTurns(state.restoring(read("checking"), snapshot));
  return { state, names: found.machines.map(({ name }) => name) };
}

/**
 * The group's state machines. Unknown ones are replaced by machines that keep their data unchanged. Under the first rules
 * every machine counts, used or not, so there must be no others.
 */
function machinesFor(
  { machines, rules }: StateReport,
  known: Readonly<Record<string, AnyStateMachine>>,
): Record<string, AnyStateMachine> {
  const unused = [...(rules.kinds ?? [])].map(([name, version]) => ({ name, version, digest: emptyBytes }));
  const found = [...unused, ...machines]
    .filter(({ name }) => name !== "" && name !== accessMachine)
    .map(
      (machine) =>
        [
          machine.name,
          Object.hasOwn(known, machine.name) ? known[machine.name]! : unknownMachine(machine),
        ] as const,
    );
  return { ...(rules.number > 1 && known), ...Object.fromEntries(found) };
}

function missing(path: string): QuorateError {
  return notDone("DATA_MISSING", `There is no file ${path}.`, "Check the path of the backup.");
}

function otherVersion(path: string, version: number): QuorateError {
  return notDone(
    "DATA_VERSION",
    `${path} has the format ${version}, which this program does not read.`,
    "Use the version of quorate that wrote it, or a later one.",
  );
}

/** `what`: the subject of the sentence. */
export function damaged(what: string, cause?: Error): QuorateError {
  return notDone("DATA_CORRUPT", `${what} is damaged.`, "Use another backup. Nothing was changed.", cause);
}
