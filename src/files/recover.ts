/**
 * Recovery after a permanent loss of quorum: makes one stopped agent the only voter of its groups, with the data on its
 * disk. It moves to a new cluster, so that it never communicates with the old members.
 */
import { notDone, QuorateError } from "../core/errors.ts";
import type { AgentId, GroupName } from "../core/ids.ts";
import type { Journal } from "../journal/journal.ts";
import { logCodec } from "../log/codec.ts";
import { forceMembers, type Forced, type Survivor } from "../log/force.ts";
import type { BaseRecord } from "../log/messages.ts";
import type { ReplicatedState } from "../state/index.ts";
import { lackedMachine } from "../state/unknown-machine.ts";
import { storeAtUnusedIndex } from "./backup/restore.ts";
import { type Machines, recoveredLog, storedLog, storedState, withJournal } from "./backup/stored-state.ts";
import { clusterIdText, firstRulesOf, newClusterId } from "./cluster-id.ts";
import { DataFolder, moveToCluster } from "./data-folder.ts";
import { clearStoppedGroups } from "./group-memory.ts";
import { forgetPeers } from "./peer-keys.ts";
import { addRecovery, unmovedGroups } from "./recoveries.ts";

export interface RecoveredByForce {
  readonly agent: AgentId;
  /** The agent's previous cluster, and its new one. */
  readonly from: Uint8Array;
  readonly cluster: Uint8Array;
  readonly groups: readonly { readonly group: GroupName; readonly before: Survivor }[];
  /** Groups with machines that we lack, or without entries. They go on after their last entry, so they may use lost indexes again. */
  readonly unmoved: readonly GroupName[];
}

/**
 * Reports what an agent's disk has of its groups, to choose the survivor with the most data. Changes no group's data.
 * Rejects like `DataFolder.open` and `Journal.open`, and with `DATA_CORRUPT` if a group's records are damaged.
 */
export async function inspectSurvivor(dataDir: string): Promise<Pick<RecoveredByForce, "agent" | "groups">> {
  using folder = await DataFolder.open(dataDir);
  const { agent } = folder.identity;
  const groups = await withJournal(folder, (journal) =>
    forcedGroups(agent, journal).map(({ group, forced }) => ({ group, before: forced.before })),
  );
  return { agent, groups };
}

/** Makes the agent the only voter of its groups. Repeatable. Rejects like `inspectSurvivor`, and with `DATA_MISSING` without any entry. */
export async function recoverByForce(dataDir: string, wallMs: number): Promise<RecoveredByForce> {
  const from = await leaveCluster(dataDir);
  using folder = await DataFolder.open(dataDir);
  const { agent, cluster } = folder.identity;
  const { groups, unmoved } = await force(folder, wallMs);
  addRecovery(folder.path, wallMs, {
    from: clusterIdText(from),
    cluster: clusterIdText(cluster),
    groups: groups.map(({ group, before }) => ({ group, last: before.last, term: before.term })),
    ...(unmoved.length > 0 && { unmoved }),
  });
  return { agent, from, cluster, groups, unmoved };
}

/** Moves groups that the last recovery left unmoved, with their machines. Rejects like `inspectSurvivor`, and if a machine is missing. */
export async function completeRecovery(
  dataDir: string,
  wallMs: number,
  own: ReadonlyMap<GroupName, Machines>,
): Promise<void> {
  using folder = await DataFolder.open(dataDir);
  await force(folder, wallMs, own);
  const unmoved = unmovedGroups(dataDir).filter((group) => !own.has(group));
  addRecovery(dataDir, wallMs, { moved: [...own.keys()], unmoved });
}

/** With `own`, it changes only those groups. */
async function force(
  folder: DataFolder,
  wallMs: number,
  own?: ReadonlyMap<GroupName, Machines>,
): Promise<Pick<RecoveredByForce, "groups" | "unmoved">> {
  const wall = wallMs * 1000;
  const bases = new Map<GroupName, BaseRecord>();
  const chosen = (journal: Journal) =>
    forcedGroups(folder.identity.agent, journal, wall, bases).filter(({ group }) => own?.has(group) ?? true);
  const groups = (await withJournal(folder, chosen)).map(({ group, forced }) => ({
    group,
    before: forced.before,
  }));
  const unmoved: GroupName[] = [];
  for (const { group, before } of groups) {
    // oxlint-disable-next-line no-await-in-loop -- a state at a time is in memory
    const base = await baseAtUnusedIndex(folder, group, before, wall, own?.get(group));
    if (base === undefined) unmoved.push(group);
    else bases.set(group, base);
  }
  await withJournal(folder, (journal) => {
    for (const { group, forced } of chosen(journal)) {
      for (const record of forced.records) journal.append(group, logCodec.encodeRecord(record));
    }
  });
  return { groups, unmoved };
}

/** Moves to a new cluster id first, so that the forced configuration never reaches the old voters. */
async function leaveCluster(dataDir: string): Promise<Uint8Array> {
  using folder = await DataFolder.open(dataDir);
  // Before any change, check that there is something to recover.
  const { agent } = folder.identity;
  const groups = await withJournal(folder, (journal) => forcedGroups(agent, journal));
  if (groups.every(({ forced }) => forced.before.last === 0)) throw nothingLeft(agent);
  moveToCluster(folder.path, newClusterId(firstRulesOf(folder.identity.cluster)));
  forgetPeers(folder.path);
  clearStoppedGroups(folder.path);
  return folder.identity.cluster;
}

/**
 * Clients may know entries that only the lost members had. So the group continues at an index that was never used. Undefined
 * if the group has kinds of state that this program lacks; then it continues after its last entry.
 */
async function baseAtUnusedIndex(
  folder: DataFolder,
  group: GroupName,
  { lastTerm, members }: Survivor,
  wall: number,
  own: Machines | undefined,
): Promise<BaseRecord | undefined> {
  const log = await storedLog(folder, group);
  if (log === undefined || log.last === 0) return undefined;
  try {
    const isKnown = (_state: ReplicatedState, answer?: Uint8Array): boolean =>
      own !== undefined || answer === undefined || !lackedMachine(answer);
    const state = await storedState(folder, group, log, isKnown, own);
    const anchor = { term: lastTerm, time: Math.max(log.time, wall), members };
    return state && (await storeAtUnusedIndex(folder, { group, state, anchor, used: log.last }));
  } catch (error) {
    if (own === undefined && error instanceof QuorateError && error.code === "DATA_VERSION") return undefined;
    throw error;
  }
}

function forcedGroups(
  agent: AgentId,
  journal: Journal,
  wall = 0,
  bases: ReadonlyMap<GroupName, BaseRecord> = new Map(),
): { readonly group: GroupName; readonly forced: Forced }[] {
  return journal.groups().map((group) => {
    const log = recoveredLog(agent, journal, group);
    if (log === undefined) throw damagedGroup(group);
    const { options, recovered } = log;
    return { group, forced: forceMembers(options, recovered, options.members, wall, bases.get(group)) };
  });
}

/** The survivor has no entries, for example because it was being repaired. Recovering it would leave the groups empty. */
function nothingLeft(agent: AgentId): QuorateError {
  return notDone(
    "DATA_MISSING",
    `${agent} has nothing to go on from: its disk holds no entry of any group.`,
    "Take another survivor, or go on from a backup with `quorate restore`. Nothing was changed.",
  );
}

function damagedGroup(group: GroupName): QuorateError {
  return notDone(
    "DATA_CORRUPT",
    `The journal of the group ${group} is damaged in the middle.`,
    "Recover from another survivor. `quorate journal check` shows the damage. Nothing was changed.",
  );
}
