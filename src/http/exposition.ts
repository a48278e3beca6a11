/** The list of metrics, and Prometheus' text format. */
import { boundsMs, type Histogram } from "../platform/histogram.ts";

/** By name: the type, and what is measured. `docs/monitoring.md` has the same table. */
export const metrics = {
  quorate_build_info: ["gauge", "Always 1. The labels say who the agent is, and what it runs."],
  quorate_clients: ["gauge", "Connections of clients, by protocol."],
  process_resident_memory_bytes: ["gauge", "Memory of the agent's process."],
  process_start_time_seconds: ["gauge", "When the agent's process started."],
  quorate_disk_sync_seconds: [
    "histogram",
    "How long the agent waited for a sync: for the disk, then for its own event loop. Every decision waits for that.",
  ],
  quorate_disk_syncing_seconds: [
    "gauge",
    "How long the journal's sync in progress has taken: the disk hangs if this grows.",
  ],
  quorate_keys_end_timestamp_seconds: [
    "gauge",
    "When this agent's TLS keys end. Then nobody can connect to it by its address.",
  ],
  quorate_group_info: ["gauge", "Always 1. The label `mechanism` says how the group decides."],
  quorate_disk_full: [
    "gauge",
    "1 if the disk has no room for the next part of the journal. As a leader, this agent then refuses writes.",
  ],
  quorate_snapshot_failing: [
    "gauge",
    "1 if this agent can't take a snapshot, read its own, or store one that it needs to catch up.",
  ],
  quorate_is_leader: ["gauge", "1 if this agent leads the group."],
  quorate_has_leader: ["gauge", "1 if this member knows who leads the group."],
  quorate_leader_changes_total: [
    "counter",
    "New leaders and terms that this agent has seen since it started.",
  ],
  quorate_leader_silence_seconds: ["gauge", "Time since this agent heard from the leader; 0 at the leader."],
  quorate_term: ["gauge", "The term, or the view with pbft."],
  quorate_committed_index: ["gauge", "The last entry that this agent knows to be decided."],
  quorate_commit_seconds: [
    "histogram",
    "How long a command took from its arrival at this agent until it was applied here. Sampled: one command at a time.",
  ],
  quorate_applied_index: ["gauge", "The last entry in this agent's state."],
  quorate_members: ["gauge", "Members by role. Voters decide, learners only follow."],
  quorate_voters_unlinked: [
    "gauge",
    "Other voters to which this member has no link: down, cut off or refused.",
  ],
  quorate_member_lag_entries: [
    "gauge",
    "How far a member is behind, as the leader knows. With pbft: in batches, as each member knows.",
  ],
  quorate_member_stopped: [
    "gauge",
    "1 if this member answers nothing, because its history or state is not that of the others.",
  ],
  quorate_queue_tasks: ["gauge", "Tasks by queue and state: ready, delayed, blocked, claimed or dead."],
  quorate_queue_wait_seconds: ["gauge", "How long the first ready task has waited for a worker."],
  quorate_lease_holders: ["gauge", "Current holders of leases."],
  quorate_lease_waiters: ["gauge", "Clients that wait for a lease."],
  quorate_gates_in_doubt: ["gauge", "Actions that may have run. Someone has to find out, and resolve them."],
  quorate_motions_open: ["gauge", "Motions that are put to the vote."],
  quorate_state_fill_ratio: [
    "gauge",
    "How full a state is. At 1 it refuses new gates, leases, tasks, motions, statements or grants.",
  ],
  quorate_last_backup_timestamp_seconds: [
    "gauge",
    "When a client last stored a backup from this agent since it started.",
  ],
} as const;

export type MetricName = keyof typeof metrics;

export type Labels = Readonly<Record<string, string>>;

export class Exposition {
  readonly #samples = new Map<string, string[]>();

  /** An undefined value adds no sample. */
  add(name: MetricName, value: number | boolean | undefined, labels: Labels = {}): void {
    if (value !== undefined) this.#add(name, name, Number(value), labels);
  }

  /** In seconds. */
  addHistogram(name: MetricName, { counts, sumMs }: Histogram, labels: Labels = {}): void {
    let total = 0;
    for (const [at, count] of counts.entries()) {
      total += count;
      const le = at < boundsMs.length ? String(boundsMs[at]! / 1000) : "+Inf";
      this.#add(name, `${name}_bucket`, total, { ...labels, le });
    }
    this.#add(name, `${name}_sum`, sumMs / 1000, labels);
    this.#add(name, `${name}_count`, total, labels);
  }

  #add(metric: MetricName, name: string, value: number, labels: Labels): void {
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(text)}"`);
    const samples = this.#samples.getOrInsertComputed(metric, () => []);
    samples.push(`${name}${pairs.length === 0 ? "" : `{${pairs.join()}}`} ${value}\n`);
  }

  /** Only metrics that have samples. */
  text(): string {
    return Object.entries(metrics)
      .filter(([name]) => this.#samples.has(name))
      .map(([name, [type, help]]) => {
        return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${this.#samples.get(name)?.join("")}`;
      })
      .join("");
  }
}

function escaped(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}
