/** Collects the metrics of an agent and its groups. All reads are local: a scrape contacts no other agent. */
import type { AgentRuntime } from "../agent/agent.ts";
import type { GroupHub } from "../agent/group-hub.ts";
import { hasWorkingLeader, takesPart, type GroupStatus } from "../net/gateway.ts";
import { programVersion } from "../platform/program-version.ts";
import { accessMachine } from "../state/grants.ts";
import type { Backlog } from "../state/index.ts";
import { inBatches } from "../platform/turns.ts";
import { Exposition, type Labels } from "./exposition.ts";
import { askTable, statesOf, Tallies } from "./tallies.ts";

const tallies = new WeakMap<GroupHub, Tallies>();
/** The time of each group's last entry, and when a scrape first saw it, on the monotonic clock. */
const lastEntries = new WeakMap<GroupHub, { readonly loggedMs: number; readonly seenMs: number }>();

/** Each queue makes six series. Those of thousands in one turn would take longer than an election timeout. */
const queuesPerPage = 250;
const queuePagesMax = 16;
const leaderSilenceMsMax = 5000;
const groupsPerTurnMin = 32;
const groupsPerTurnMax = 512;
/** States of these kinds refuse new rows once they are full. */
const limitedKinds = ["leases", "gates", "queues", "motions", "statements"];

/** A learner, or a voter that never campaigns, has no election timeout. It would name a dead leader for ever. */
export function hasLeader(status: GroupStatus | undefined): boolean {
  if (status === undefined || !hasWorkingLeader(status)) return false;
  const hasTimeout =
    status.mechanism === "pbft" || (status.members.includes(status.self) && status.electionPriority !== 0);
  return hasTimeout || status.lagMs <= leaderSilenceMsMax;
}

/**
 * Visits a few groups in each turn of the event loop. Thousands at once would take longer than an election timeout. If turns are long
 * anyway, it visits one more for each millisecond of them: otherwise scrapes and probes of a busy agent would time out.
 */
export async function forEachGroup(
  names: readonly string[],
  visit: (name: string) => Promise<void> | void,
): Promise<void> {
  const size = (otherWorkMs: number): number =>
    Math.min(groupsPerTurnMin + Math.floor(otherWorkMs), groupsPerTurnMax);
  await inBatches(names, size, async (some) => Promise.all(some.map(async (name) => visit(name))));
}

export async function metricsOf(
  agent: AgentRuntime,
  monotonicMs = (): number => performance.now(),
): Promise<string> {
  const to = new Exposition();
  addAgent(to, agent);
  const linked = new Set<string>([agent.id, ...agent.links.flatMap(({ id, up }) => (up ? [id] : []))]);
  await forEachGroup([...agent.groups, ...agent.failedGroups], async (name) => {
    const hub = agent.hub(name);
    const status = hub?.status("brief");
    // The group has ended here, or this member waits for its repair. No alert would fire without a series.
    if (hub === undefined || status === undefined)
      return to.add("quorate_has_leader", false, { group: name });
    addGroup(to, hub, status);
    // The copy of a removed agent stays as it was, and would raise alerts for ever.
    if (!takesPart(status)) return;
    to.add("quorate_voters_unlinked", status.members.filter((id) => !linked.has(id)).length, { group: name });
    await addState(to, hub, loggedNowMs(hub, status, monotonicMs()));
  });
  return to.text();
}

function addAgent(to: Exposition, agent: AgentRuntime): void {
  const { clients, syncTimes, credentials } = agent;
  to.add("quorate_build_info", 1, { agent: agent.id, version: programVersion, node: process.versions.node });
  for (const [protocol, count] of Object.entries(clients)) to.add("quorate_clients", count, { protocol });
  to.add("process_resident_memory_bytes", process.memoryUsage.rss());
  to.add("process_start_time_seconds", performance.timeOrigin / 1000);
  to.addHistogram("quorate_disk_sync_seconds", syncTimes.histogram);
  to.add("quorate_disk_syncing_seconds", syncTimes.syncingMs(performance.now()) / 1000);
  to.add("quorate_keys_end_timestamp_seconds", credentials && credentials.endsAtMs / 1000);
}

function addGroup(to: Exposition, hub: GroupHub, status: GroupStatus): void {
  const { name: group } = hub;
  const { mechanism, members, learners, leader, self } = status;
  to.add("quorate_group_info", 1, { group, mechanism });
  to.add("quorate_disk_full", status.diskFull, { group });
  to.add("quorate_snapshot_failing", status.snapshotFailure !== undefined, { group });
  to.add("quorate_is_leader", leader === self, { group });
  if (takesPart(status)) to.add("quorate_has_leader", hasLeader(status), { group });
  to.add("quorate_leader_changes_total", hub.leaderChanges, { group });
  to.add("quorate_leader_silence_seconds", status.lagMs / 1000, { group });
  to.add("quorate_term", status.term, { group });
  to.add("quorate_committed_index", status.committed, { group });
  if (hub.commitTimes.sumMs > 0) to.addHistogram("quorate_commit_seconds", hub.commitTimes, { group });
  to.add("quorate_applied_index", status.applied, { group });
  to.add("quorate_members", members.length, { group, role: "voter" });
  to.add("quorate_members", learners.length, { group, role: "learner" });
  for (const [member, lag] of lagsOf(status)) to.add("quorate_member_lag_entries", lag, { group, member });
  to.add("quorate_member_stopped", hub.problem !== undefined, { group });
  const { backedUpAtMs } = hub;
  to.add("quorate_last_backup_timestamp_seconds", backedUpAtMs && backedUpAtMs / 1000, { group });
}

function lagsOf({ last, peers, standings = [] }: GroupStatus): readonly (readonly [string, number])[] {
  const executedMax = Math.max(...standings.map(({ executed }) => executed));
  return [
    ...peers.map(({ id, matched }) => [id, Math.max(0, last - matched)] as const),
    ...standings.map(({ id, executed }) => [id, executedMax - executed] as const),
  ];
}

/** A group need not have these machines. */
async function addState(to: Exposition, hub: GroupHub, nowMs: number): Promise<void> {
  const found = tallies.getOrInsertComputed(hub, () => new Tallies(hub));
  const [tallied] = await Promise.all([found.count(nowMs), addFills(to, hub)]);
  for (const [name, count, machine] of tallied) to.add(name, count, labelsOf(hub, machine));
  for (const machine of statesOf(hub, "queues")) await addQueues(to, hub, machine, nowMs);
}

/** Logged time stays ahead of our clock if a leader's clock once was (R98). Alerts must not be late by that much. */
function loggedNowMs(hub: GroupHub, { loggedMs = 0, mechanism }: GroupStatus, monotonicMs: number): number {
  // With PBFT it stands still until the clocks catch up.
  if (mechanism === "pbft") return Math.max(Date.now(), loggedMs);
  const known = lastEntries.get(hub);
  const seenMs = known?.loggedMs === loggedMs ? known.seenMs : monotonicMs;
  lastEntries.set(hub, { loggedMs, seenMs });
  return Math.max(Date.now(), Math.floor(loggedMs + (monotonicMs - seenMs)));
}

/** Unused states are left out: an agent may have thousands of groups. */
async function addFills(to: Exposition, hub: GroupHub): Promise<void> {
  const add = async (machine: string, labels: Labels): Promise<void> => {
    const fill = await askTable<number>(hub, machine, "fill", {});
    if (fill !== 0) to.add("quorate_state_fill_ratio", fill, labels);
  };
  await Promise.all([
    add(accessMachine, { group: hub.name, kind: "grants" }),
    ...limitedKinds.flatMap((kind) =>
      statesOf(hub, kind).map(async (machine) => add(machine, { kind, ...labelsOf(hub, machine) })),
    ),
  ]);
}

function labelsOf({ name: group, kinds }: GroupHub, machine: string): Labels {
  return { group, ...(kinds.get(machine) !== machine && { machine }) };
}

async function addQueues(to: Exposition, hub: GroupHub, machine: string, nowMs: number): Promise<void> {
  let after: string | undefined;
  for (let pages = 0; pages < queuePagesMax; pages++) {
    const argument = { rows: queuesPerPage, ...(after !== undefined && { after }) };
    const page = (await askTable<readonly Backlog[]>(hub, machine, "backlog", argument)) ?? [];
    if (page.length === 0) return;
    for (const { name: queue, counts, sinceMs } of page) {
      const labels = { ...labelsOf(hub, machine), queue };
      for (const [state, count] of Object.entries(counts))
        to.add("quorate_queue_tasks", count, { ...labels, state });
      const waitMs = sinceMs === undefined ? 0 : Math.max(0, nowMs - sinceMs);
      to.add("quorate_queue_wait_seconds", waitMs / 1000, labels);
      after = queue;
    }
  }
}
