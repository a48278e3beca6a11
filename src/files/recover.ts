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
import type { WholeLog } from "../log/whole-log.ts";
import { stockMachines } from "../platform/stock-machines.ts";
import { answerStatuses } from "../state/answers.ts";
import type { ReplicatedState } from "../state/index.ts";
import { lackedMachine } from "../state/unknown-machine.ts";
import { storeAtUnusedIndex } from "./backup/restore.ts";
import { recoveredLog, storedLog, storedState, withJournal } from "./backup/stored-state.ts";
import { clusterIdText, firstRulesOf, newClusterId, unreachedIndexOf } from "./cluster-id.ts";
import { DataFolder, moveToCluster } from "./data-folder.ts";
import { clearStoppedGroups } from "./group-memory.ts";
import { KindsFile, type MachinesByName } from "./kinds-file.ts";
import { forgetPeers } from "./peer-keys.ts";
import { addRecovery, unmovedGroups } from "./recoveries.ts";

export interface RecoveredByForce {
  readonly agent: AgentId;
  /** The agent's new cluster. */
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
  return { agent, groups: await withJournal(folder, (journal) => survivingGroups(agent, journal)) };
}

/** Whether the journal has no entry, and no damage that could hide one. Rejects like `inspectSurvivor`. */
export async function hasNoEntries(dataDir: string): Promise<boolean> {
  using folder = await DataFolder.open(dataDir);
  return await withJournal(folder, (journal) => {
    const groups = survivingGroups(folder.identity.agent, journal);
    return groups.every(({ before }) => before.last === 0) && journal.check().sound;
  });
}

/** Makes the agent the only voter of its groups. Repeatable. Rejects like `inspectSurvivor`, and with `DATA_MISSING` without any entry. */
export async function recoverByForce(dataDir: string, wallMs: number): Promise<RecoveredByForce> {
  using folder = await DataFolder.open(dataDir);
  const { agent, cluster: from } = folder.identity;
  const cluster = newClusterId(firstRulesOf(from));
  const { groups, unmoved } = await withJournal(folder, async (journal) => {
    const found = survivingGroups(agent, journal);
    if (found.every(({ before }) => before.last === 0)) throw nothingLeft(agent);
    // This is the slow step, and the one that finds damage. It only adds files, so the agent can still start as it was.
    const bases = await storeBases(folder, journal, found, { wallMs, cluster });
    // Leave the cluster first, so that the forced configuration never reaches the old voters.
    moveToCluster(folder.path, cluster);
    forgetPeers(folder.path);
    clearStoppedGroups(folder.path);
    force(agent, journal, bases, wallMs);
    return { groups: found, unmoved: [...bases.keys()].filter((group) => bases.get(group) === undefined) };
  });
  addRecovery(folder.path, wallMs, {
    from: clusterIdText(from),
    cluster: clusterIdText(cluster),
    groups: groups.map(({ group, before }) => ({ group, last: before.last, term: before.term })),
    ...(unmoved.length > 0 && { unmoved }),
  });
  return { agent, cluster, groups, unmoved };
}

/** Moves groups that the last recovery left unmoved, with their machines. Rejects like `inspectSurvivor`, and if a machine is missing. */
export async function completeRecovery(
  dataDir: string,
  wallMs: number,
  own: ReadonlyMap<GroupName, MachinesByName>,
): Promise<void> {
  using folder = await DataFolder.open(dataDir);
  const { agent, cluster } = folder.identity;
  await withJournal(folder, async (journal) => {
    const found = survivingGroups(agent, journal).filter(({ group }) => own.has(group));
    force(agent, journal, await storeBases(folder, journal, found, { wallMs, cluster, own }), wallMs);
  });
  const unmoved = unmovedGroups(dataDir).filter((group) => !own.has(group));
  addRecovery(dataDir, wallMs, { moved: [...own.keys()], unmoved });
}

function survivingGroups(agent: AgentId, journal: Journal): RecoveredByForce["groups"] {
  return journal.groups().map((group) => ({ group, before: forced(agent, journal, group).before }));
}

/** Where each group continues. Undefined: after its last entry. */
type Bases = Map<GroupName, BaseRecord | undefined>;

/** Clients may know entries that only the lost members had. So we store each state that we can compute at an index that was never used. */
async function storeBases(
  folder: DataFolder,
  journal: Journal,
  groups: RecoveredByForce["groups"],
  {
    wallMs,
    cluster,
    own,
  }: { wallMs: number; cluster: Uint8Array; own?: ReadonlyMap<GroupName, MachinesByName> },
): Promise<Bases> {
  const kinds = new KindsFile(folder.path);
  const baseOf = async (
    group: GroupName,
    { lastTerm, members }: Survivor,
  ): Promise<BaseRecord | undefined> => {
    const log = storedLog(folder.identity.agent, journal, group);
    if (log === undefined || log.last === 0) return undefined;
    const machines = own?.get(group);
    const state = await (machines === undefined
      ? stateWithoutProgram(folder, group, log, kinds.machinesOf(group, "last program"))
      : storedState(folder, group, log, { machines, needs: "used", goesOn: () => true }));
    const anchor = { term: lastTerm, time: Math.max(log.time, wallMs * 1000), members };
    const used = Math.max(log.last, unreachedIndexOf(cluster));
    return state && storeAtUnusedIndex(folder, { group, state, anchor, used });
  };
  const bases: Bases = new Map();
  // oxlint-disable-next-line no-await-in-loop -- a state at a time is in memory
  for (const { group, before } of groups) bases.set(group, await baseOf(group, before));
  return bases;
}

/**
 * Undefined if the log needs a machine that we lack. Without `recorded` kinds we guess them from the names. A wrong guess would erase
 * a state, so we give up at the first rejected command.
 */
async function stateWithoutProgram(
  folder: DataFolder,
  group: GroupName,
  log: WholeLog,
  recorded: MachinesByName | undefined,
): Promise<ReplicatedState | undefined> {
  const isGuess = recorded === undefined;
  // Under the first rules a snapshot holds unused machines too, and the log does not tell which the program has.
  if (isGuess && firstRulesOf(folder.identity.cluster) === 1 && log.base.snapshot === undefined)
    return undefined;
  const goesOn = (_state: ReplicatedState, answer?: Uint8Array): boolean =>
    answer === undefined || !(lackedMachine(answer) || (isGuess && answer[0] === answerStatuses.rejected));
  try {
    return await storedState(folder, group, log, {
      machines: recorded ?? stockMachines(),
      needs: "all",
      goesOn,
    });
  } catch (error) {
    if (error instanceof QuorateError && error.code === "DATA_VERSION") return undefined;
    throw error;
  }
}

function force(agent: AgentId, journal: Journal, bases: Bases, wallMs: number): void {
  for (const [group, base] of bases) {
    const { records } = forced(agent, journal, group, wallMs, base);
    for (const record of records) journal.append(group, logCodec.encodeRecord(record));
  }
}

function forced(agent: AgentId, journal: Journal, group: GroupName, wallMs = 0, base?: BaseRecord): Forced {
  const { options, recovered } = recoveredLog(agent, journal, group);
  return forceMembers(options, recovered, options.members, wallMs * 1000, base);
}

/** The survivor has no entries, for example because it was being repaired. Recovering it would leave the groups empty. */
function nothingLeft(agent: AgentId): QuorateError {
  return notDone(
    "DATA_MISSING",
    `${agent} has nothing to recover from: its disk holds no entry of any group.`,
    "Take another survivor, or start from a backup with `quorate restore`. Nothing was changed.",
  );
}
