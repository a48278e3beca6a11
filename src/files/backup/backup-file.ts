/** Reads backups. Nothing is created from a backup before every byte of it was checked. */
import { statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { noVersion, rulesNumberMax } from "../../core/rules.ts";
import { emptyBytes } from "../../core/bytes.ts";
import { MalformedError, notDone, type QuorateError } from "../../core/errors.ts";
import type { FiledSnapshot } from "../../journal/snapshot-format.ts";
import { openSnapshotFile, type SnapshotReader } from "../../journal/snapshot-reader.ts";
import { decodeAnchor } from "../../log/fields.ts";
import { inspectingSnapshot, ReplicatedState, type StateReport, unknownMachine } from "../../state/index.ts";
import { checksum } from "../../platform/checksum.ts";
import { stockKindOf } from "../../platform/stock-machines.ts";
import type { Needs } from "../../state/replicated.ts";
import type { MachinesByName } from "../kinds-file.ts";
import { isPresent, unusable } from "../access.ts";
import { NodeDisk } from "../node-disk.ts";
import { inTurns } from "../../platform/turns.ts";
import { withProgress, noListener, type ProgressListener, type Purpose } from "./progress.ts";
import { accessMachine } from "../../state/grants.ts";

/** Opens a backup. Throws `DATA_MISSING`, `DATA_CORRUPT` (not a backup, or truncated), `DATA_VERSION`, `DENIED`. */
export function openBackup(path: string): SnapshotReader {
  const at = resolve(path);
  let disk: NodeDisk | undefined;
  try {
    if (!isPresent(at)) throw missing(path);
    const kind = statSync(at, { throwIfNoEntry: false });
    if (kind?.isFIFO() || kind?.isSocket())
      throw notDone(
        "DENIED",
        `${path} is a pipe, and a backup is read more than once.`,
        "Save it to a file first.",
      );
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
  /** The digest of the state after `addLaterActions`. */
  readonly laterDigest?: Uint8Array;
}

/** How the machines that read a snapshot relate to those of its group. */
export interface Fit {
  readonly needs?: Needs;
  /** The group's program has all of them. */
  readonly isExact?: boolean;
}

/** A backup that passed all checks, and its state. */
export interface ReadBackup {
  readonly report: BackupReport;
  readonly state: ReplicatedState;
  /** The states for which it has only stand-ins. */
  readonly lacked: readonly string[];
  /** The last entry included in the state, and the highest logged time up to it, in microseconds. */
  readonly end: { readonly index: number; readonly time: number };
}

/**
 * Reads the whole backup, in short steps between which other work can run. The machines in `known` then hold its state, so
 * don't use them for anything else. Rejects with the errors of {@link openBackup}, and with `ABORTED`.
 */
export async function readBackup(
  path: string,
  known: MachinesByName,
  listener: ProgressListener = noListener,
  fit: Fit = {},
): Promise<ReadBackup> {
  const backup = openBackup(path);
  const { snapshot } = backup;
  const byteLength = backup.file.byteLength();
  const read = (purpose: Purpose): Iterable<Uint8Array> =>
    withProgress(backup.pieces(), snapshot.byteLength, purpose, listener);
  try {
    const { state, names, lacked } = await stateIn(read, snapshot, known, fit);
    const proven = names.some((name) => lacked.includes(name)) ? "bytes" : "state";
    return {
      report: { snapshot, byteLength, machines: names, proven },
      state,
      lacked,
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
  known: MachinesByName,
  { needs, isExact = false }: Fit,
): Promise<Pick<ReadBackup, "state" | "lacked"> & { readonly names: readonly string[] }> {
  const found = await inTurns(inspectingSnapshot(read("reading")));
  const names = found.machines.map(({ name }) => name);
  // Under the first rules every machine that exists is in the snapshot, used or not. So we must not add one by a guess.
  const fitting = Object.entries(known).filter(
    ([name, machine]) =>
      isExact || names.includes(name) || found.rules.number > 1 || machine.versionAt?.(1) === noVersion,
  );
  const standIns = standInsFor(found, known);
  const state = new ReplicatedState({ ...Object.fromEntries(fitting), ...standIns }, rulesNumberMax, needs);
  await inTurns(state.restoring(read("checking"), snapshot));
  return { state, names, lacked: Object.keys(standIns) };
}

/** Machines that only keep the data of states that we lack. A user may have given a built-in kind's name to another kind. */
function standInsFor({ machines, rules, custom = [] }: StateReport, known: MachinesByName): MachinesByName {
  const unused = [...(rules.kinds ?? [])].map(([name, version]) => ({ name, version, digest: emptyBytes }));
  const isLacked = ({ name, version }: StateReport["machines"][number]): boolean =>
    !Object.hasOwn(known, name) ||
    known[name]!.version < version ||
    known[name]!.versionAt?.(rules.number) === noVersion ||
    (custom.includes(name) && stockKindOf(known[name]!) !== undefined);
  const lacked = [...unused, ...machines].filter(
    (machine) => machine.name !== "" && machine.name !== accessMachine && isLacked(machine),
  );
  return Object.fromEntries(lacked.map((machine) => [machine.name, unknownMachine(machine)]));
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
function damaged(what: string, cause?: Error): QuorateError {
  return notDone("DATA_CORRUPT", `${what} is damaged.`, "Use another backup. Nothing was changed.", cause);
}
