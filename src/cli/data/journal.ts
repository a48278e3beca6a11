import { existsSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import type { Command } from "commander";

import {
  type GroupReport,
  type JournalReport,
  type SegmentReport,
  type SnapshotReport,
  inspectJournal,
  inspectingSnapshots,
} from "../../journal/index.ts";
import { type NeededSnapshot, snapshotKey } from "../../journal/inspect-snapshots.ts";
import { DiskError } from "../../journal/disk.ts";
import { notDone, unlessMalformed } from "../../core/errors.ts";
import type { GroupName } from "../../core/ids.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import { logCodecWith } from "../../log/codec.ts";
import { pbftCodecWith } from "../../pbft/codec.ts";
import { checksum, checksumRange } from "../../platform/checksum.ts";
import { readIdentity, requireJournal, snapshotFolderOf } from "../../files/data-folder.ts";
import { lockHolder } from "../../files/folder-lock.ts";
import { lostEnds, refuseAfterLoss } from "../../files/group-memory.ts";
import { NodeDisk } from "../../files/node-disk.ts";
import { inTurns } from "../../platform/turns.ts";
import { type AgentFolder, agentFoldersIn, isAgentFolder, readAgents } from "../cluster/cluster-folder.ts";
import type { CommandContext } from "../context.ts";
import { type Failure, failureFrom, isDataLoss, refusal, exitCodes, usageFailure } from "../failure.ts";
import { unlessInterrupted } from "../interrupts.ts";
import { newCommand, NearestOption } from "../options.ts";
import { upFolder } from "../places.ts";
import { type Tell, withProgress } from "../terminal/progress.ts";
import { byteSize, count, counted } from "../../platform/numbers.ts";
import { tableLines } from "../terminal/table.ts";

/** An agent whose journal can't be checked, and why. */
interface Lost {
  readonly agent: string;
  readonly data: string;
  readonly error: Pick<Failure, "code" | "message" | "hint">;
}

const codecs = [logCodecWith(checksumRange), pbftCodecWith(checksumRange)] as const;

type SnapshotPlace = Pick<SnapshotReport, "group" | "index">;
type Base = Omit<NeededSnapshot, "group"> | undefined;

/** The result of checking one agent's journal. */
export interface CheckedJournal {
  readonly agent: string;
  readonly data: string;
  /** The process that uses it: then its newest block may look torn. */
  readonly inUseBy: number | undefined;
  readonly report: JournalReport;
  readonly snapshots: readonly SnapshotReport[];
  /** Snapshots that a group starts from, and that are gone. */
  readonly missingSnapshots: readonly SnapshotPlace[];
  /** Whether the journal and every snapshot are there and undamaged. */
  readonly sound: boolean;
}

export function journalCommand(context: CommandContext): Command {
  const command = newCommand("journal", "check the data on disk").usage("check [options]");
  command.addCommand(checkCommand(context));
  return command;
}

function checkCommand(context: CommandContext): Command {
  const command = newCommand("check", "read every block of the journals and report damage; changes nothing", [
    "quorate journal check",
    "quorate journal check --data .quorate/agent_1",
  ]).addOption(new NearestOption());
  return context.act(command, async ({ data }: { readonly data?: string }) => {
    if (data !== undefined && !existsSync(data))
      throw usageFailure(`There is no such folder: ${data}`, "Check the path.");
    const checked = await withProgress(context, async (tell) =>
      unlessInterrupted(context.interrupts, checkAll(upFolder(data), tell)),
    );
    const bad = checked.filter((one) => "error" in one || !one.sound);
    context.result(
      { sound: bad.length === 0, agents: checked },
      checked.flatMap((one) => ("error" in one ? linesOfLost(one) : linesOf(one))),
    );
    const lost = bad.find((one) => "error" in one);
    if (lost !== undefined && !context.json) {
      const { code, hint } = lost.error;
      throw refusal(code, `${bad.length} of ${checked.length} journals are not sound.`, hint);
    }
    return bad.length === 0 ? exitCodes.ok : exitCodes.failed;
  });
}

async function checkAll(data: string, tell: Tell): Promise<(CheckedJournal | Lost)[]> {
  const places = placesIn(data);
  if (places.length === 0) {
    const hint = "Name one with --data, or make one with `quorate up`.";
    throw refusal("DATA_MISSING", `There is no agent's data folder at ${data}.`, hint);
  }
  const checked: (CheckedJournal | Lost)[] = [];
  for (const place of places) {
    tell(`reading ${place.dataFolder}`);
    // oxlint-disable-next-line no-await-in-loop -- one after the other: a journal may be large
    checked.push(await tryCheck(place));
  }
  return checked;
}

type JournalFolder = Pick<AgentFolder, "dataFolder" | "lost">;

/** Also agents whose folder is missing. Journals can be checked even if the folders don't belong together. */
function placesIn(data: string): readonly JournalFolder[] {
  try {
    return readAgents(data) ?? [];
  } catch (error) {
    if (failureFrom(error).code === "INTERNAL") throw error;
    return agentFoldersIn(data).map((dataFolder) => ({ dataFolder }));
  }
}

async function tryCheck({ dataFolder, lost }: JournalFolder): Promise<CheckedJournal | Lost> {
  try {
    if (lost !== undefined && !isAgentFolder(dataFolder)) throw lost;
    return await checkJournal(dataFolder);
  } catch (error) {
    const { code, message, hint } = failureFrom(error);
    if (code === "INTERNAL") throw error;
    return { agent: basename(resolve(dataFolder)), data: dataFolder, error: { code, message, hint } };
  }
}

/** Reads every block and changes nothing. Rejects if the journal, its end or the agent's identity is missing. */
export async function checkJournal(folder: string): Promise<CheckedJournal> {
  const { agent, journal } = readIdentity(folder);
  requireJournal(folder);
  const inUseBy = await lockHolder(folder);
  const isInUse = inUseBy !== undefined;
  const inspect = async (): Promise<Inspected> => inspectGroups(folder, journal, isInUse);
  const { report, needed, lastOf } = await inspect();
  const snapshots = await snapshotsIn(snapshotFolderOf(folder), needed);
  const finished = new Set(snapshots.filter(({ state }) => state !== "unfinished").map(snapshotKey));
  let missingSnapshots = needed
    .filter((place) => !finished.has(snapshotKey(place)))
    .map(({ group, index }) => ({ group, index }));
  if (missingSnapshots.length > 0 && isInUse) {
    // The agent deletes a snapshot once its journal names a newer one. So it is missing only if the journal still names it.
    const stillNeeded = new Set((await inspect()).needed.map(snapshotKey));
    missingSnapshots = missingSnapshots.filter((place) => stillNeeded.has(snapshotKey(place)));
  }
  const sound =
    report.sound && missingSnapshots.length === 0 && snapshots.every(({ state }) => state !== "damaged");
  if (sound && !isInUse) requireEnds(folder, lastOf);
  return { agent, data: folder, inUseBy, report, snapshots, missingSnapshots, sound };
}

interface Inspected {
  readonly report: JournalReport;
  /** The snapshots that groups start from. */
  readonly needed: readonly NeededSnapshot[];
  readonly lastOf: ReadonlyMap<string, number>;
}

/**
 * A running agent may fill a segment after we read it, so that blocks seem to be missing, or delete one after we listed it. So we
 * try again: real damage stays.
 */
async function inspectGroups(
  folder: string,
  id: Uint8Array,
  isInUse: boolean,
  tries = isInUse ? 5 : 1,
): Promise<Inspected> {
  const needed: NeededSnapshot[] = [];
  const lastOf = new Map<string, number>();
  const note = (group: GroupName, records: Iterable<Uint8Array>): void => {
    try {
      const { snapshot, last } = boundsOf(records);
      lastOf.set(group, last);
      if (snapshot !== undefined) needed.push({ group, ...snapshot });
    } catch (error) {
      // A running agent may recycle a segment between its scan and this read.
      if (!isInUse) throw error;
    }
  };
  const path = join(folder, "journal");
  try {
    const report = await withDisk(path, async (disk) => inspectJournal(disk, id, checksum, note));
    if (report.sound || tries === 1) return { report, needed, lastOf };
  } catch (error) {
    const isGone = error instanceof DiskError && error.code === "ENOENT";
    if (!isGone || tries === 1) throw error;
  }
  return inspectGroups(folder, id, isInUse, tries - 1);
}

/** A journal that was cut short, or an older copy, has no damaged block. Other files of the folder show that entries are missing. */
function requireEnds(folder: string, lastOf: ReadonlyMap<string, number>): void {
  refuseAfterLoss(folder);
  const [loss] = lostEnds(folder, (group) => lastOf.get(group));
  const hint = `Replace the whole folder with a complete copy of its last state, or ${runIt} ${withPbft}`;
  if (loss !== undefined) throw notDone("DATA_CORRUPT", loss, hint);
}

/**
 * The snapshot that a group starts from, if any, and its highest entry; Infinity with pbft. The journal does not name the
 * mechanism, so we keep the codec that fits.
 */
function boundsOf(records: Iterable<Uint8Array>): { snapshot: Base; last: number } {
  let fitting: (typeof codecs)[number] | undefined;
  let snapshot: Base;
  let last = 0;
  for (const bytes of records) {
    fitting ??= codecs.find((codec) => unlessMalformed(() => codec.decodeRecord(bytes)));
    const record = unlessMalformed(() => fitting?.decodeRecord(bytes));
    if (record?.kind === "entries") last = Math.max(last, record.run.last);
    else if (record?.kind === "base") {
      const { index } = "content" in record ? record.content : record;
      snapshot = record.snapshot && { index, digest: record.snapshot.digest };
      last = Math.max(last, index);
    }
  }
  return { snapshot, last: fitting === codecs[1] ? Infinity : last };
}

/** Folders of the first version have no snapshots. */
async function snapshotsIn(
  folder: string,
  needed: readonly NeededSnapshot[],
): Promise<readonly SnapshotReport[]> {
  if (!existsSync(folder)) return [];
  return withDisk(folder, async (disk) => inTurns(inspectingSnapshots(disk, checksum, needed)));
}

async function withDisk<T>(folder: string, look: (disk: NodeDisk) => Promise<T>): Promise<T> {
  using disk = new NodeDisk(folder, "read");
  return await look(disk);
}

export const copySnapshot =
  "Copy the snapshot from the folder `snapshots` of a member that you trust, if one has that very file.";

/** For a running agent. A backup makes it read its snapshot, and replace one that is missing or damaged. */
export function replaceSnapshot(folder: string, group: string): string {
  const snapshots = snapshotFolderOf(folder);
  const first = existsSync(snapshots) ? "" : `mkdir ${shellQuoted(snapshots)} && `;
  const backup = `quorate backup FILE --local --group ${shellQuoted(group)} --data ${shellQuoted(folder)}`;
  return `If it still serves ${group}, don't stop it before it has a new snapshot. With pbft, further writes make one. Otherwise write to the group and run this, twice if it fails: ${first}${backup}`;
}

const runIt =
  "start this agent while the others run: it neither votes nor acknowledges until they have repaired it. If it is the only member and does not start: quorate restore.";
const replaceIt =
  "restore the latest journal (never an older copy), or remove this agent from the group: quorate members remove.";
/** An agent may host groups of several mechanisms, so we give both kinds of advice. */
const withPbft =
  "With pbft, a member can be neither repaired nor replaced: leave it stopped, and found another group before a second disk fails.";

function linesOfLost({ agent, data, error }: Lost): string[] {
  // A folder that is not here may have been moved, and be intact.
  const what = existsSync(data) ? (isDataLoss(error) ? "LOST" : "NOT READ") : "NOT HERE";
  return [`✖ ${agent}  ${data}  ${what}: ${error.message}  ${error.code}`, `  What to do: ${error.hint}`];
}

function adviceFor({ data, inUseBy, report, snapshots, missingSnapshots }: CheckedJournal): string[] {
  const unusable = [...missingSnapshots, ...snapshots.filter(({ state }) => state === "damaged")];
  const copy = unusable.length > 0 ? [copySnapshot] : [];
  if (inUseBy !== undefined && report.sound)
    return [...copy, ...unusable.map(({ group }) => replaceSnapshot(data, group))];
  return [...copy, `What to do: ${report.left === "rubble" ? replaceIt : runIt} See docs/cli.md.`, withPbft];
}

function linesOf(checked: CheckedJournal): string[] {
  const { agent, data, inUseBy, report, snapshots, missingSnapshots, sound } = checked;
  const { segments, groups, groupsLost, left } = report;
  const records = segments.reduce((sum, segment) => sum + segment.records, 0);
  const use =
    inUseBy === undefined ? "" : `; in use by process ${inUseBy}, so its newest block may be half-written`;
  const details = [
    ...tableLines(["segment", "size", "blocks", "records", ""], segments.map(segmentCells)),
    ...tableLines(["group", "first needed", "last", "records", ""], groups.map(groupCells)),
    ...tableLines(
      ["snapshot of", "up to", "size", ""],
      [
        ...snapshots.map(snapshotCells),
        ...missingSnapshots.map(({ group, index }) => [group, count(index), "", "MISSING"]),
      ],
    ),
    ...(groupsLost > 0 ? [`${counted(groupsLost, "group")} lost, with no name left to read.`] : []),
    ...(left === "rubble" ? ["Nothing in it can be read."] : []),
    ...(sound ? [] : adviceFor(checked)),
  ];
  return [
    `${sound ? "✔" : "✖"} ${agent}  ${data}  ${sound ? "sound" : "DAMAGED"}, ${counted(records, "record")} in ${counted(segments.length, "segment")}${use}`,
    ...details.map((line) => `  ${line}`),
  ];
}

function segmentCells({ name, bytes, blocks, records, needed, corruptAt, tornAt }: SegmentReport): string[] {
  const findings = [
    ...corruptAt.map((at) => `corrupt at ${at}${needed ? "" : ", but this segment is no longer needed"}`),
    ...tornAt.map((at) => `torn at ${at}: an unfinished write, harmless`),
  ];
  return [name, byteSize(bytes), count(blocks), count(records), findings.join(", ")];
}

function groupCells({ name, first, last, records, damaged }: GroupReport): string[] {
  return [name, count(first), count(last), count(records), damaged ? "DAMAGED" : ""];
}

const snapshotFindings = {
  whole: "",
  damaged: "DAMAGED",
  unfinished: "unfinished, harmless",
  otherVersion: "of a later version",
} as const;

function snapshotCells({ group, index, bytes, state }: SnapshotReport): string[] {
  return [group, count(index), byteSize(bytes), snapshotFindings[state]];
}
