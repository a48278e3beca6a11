/** The table of agents that `up` and `status` show: role, term, log and lag of each. */
import { byzantineQuorum, quorumOf } from "../../core/quorum.ts";
import { describeContradiction, describeDivergence } from "../../net/contradiction.ts";
import { ownReplicaStatus, takesPart, type GroupStatus } from "../../net/gateway.ts";
import {
  type AgentView,
  agentsReaching,
  notReachedText,
  ownAddress,
} from "../../client/diagnosis/query-agents.ts";
import type { Paint, Style } from "../terminal/colours.ts";
import { byteSize, count, counted, duration } from "../../platform/numbers.ts";
import { tableLines } from "../terminal/table.ts";

export interface AgentRow {
  readonly id: string;
  readonly address: string;
  readonly pid: number | undefined;
  /** The agent's status of the group; undefined if it gives none. */
  readonly status: GroupStatus | undefined;
  /** Shown instead of a role if there is no status, such as `down`, `starting`, `paused` or `silent`. */
  readonly state: string;
  /** `denied` or `overloaded`: we could not ask it, so it may well run. The table shows this instead of `state`. */
  readonly cause?: string | undefined;
  /** Why it is down, or that its disk hangs. */
  readonly note: string;
}

/** The rows for members that were asked for their status of a group. */
export function rowsOf(views: readonly AgentView[], group: string): AgentRow[] {
  return views.map((view): AgentRow => {
    const { id, address, isLocal, report, groups, isHeld, why, denied, note } = view;
    const status = groups.get(group);
    if (status !== undefined) {
      const hangs =
        report?.diskHangsMs === undefined ? "" : `its disk has hung for ${duration(report.diskHangsMs)}`;
      return { id, address: ownAddress(view), pid: undefined, status, state: "running", note: hangs };
    }
    const cause = denied?.code.toLowerCase();
    const about = { id: id === address ? "?" : id, address, pid: undefined, status, cause };
    if (report?.groups.includes(group) === false) return { ...about, state: `without ${group}`, note: "" };
    if (report !== undefined || isHeld === true)
      return { ...about, state: "silent", note: denied?.message ?? "" };
    // For an agent whose folder is here, the folder already tells why it is down.
    const isTold = isLocal && denied === undefined;
    return {
      ...about,
      state: "down",
      note: isTold ? note : notReachedText(why, agentsReaching(id, views)),
    };
  });
}

const titles = ["agent", "role", "term", "log", "decided", "lag", "priority", "address", "pid"];

/** Notes about agents that are down go below the table, because 80 columns have no room for them. */
export function agentsTable(rows: readonly AgentRow[], paint: Paint): string[] {
  const committed = Math.max(
    0,
    ...rows.map(({ status }) => (status?.contradiction === undefined ? (status?.committed ?? 0) : 0)),
  );
  const priorities = new Set(rows.flatMap(({ status }) => status?.electionPriority ?? []));
  const cells = rows.map((row) => cellsOf(row, committed, priorities.size > 1, paint));
  const notes = rows.filter((row) => row.note !== "").map(({ id, note }) => `${id}: ${note}`);
  const alarms = rows.flatMap(
    ({ id, status: { contradiction, divergedAt, diskFull, snapshotFailure } = {} }) => {
      if (contradiction !== undefined)
        return [`${id} has stopped: ${describeContradiction(id, contradiction)}`];
      if (divergedAt !== undefined) return [describeDivergence(id, divergedAt)];
      if (diskFull === true) return [`the disk of ${id} is full`];
      return snapshotFailure === undefined ? [] : [`a snapshot fails at ${id}: ${snapshotFailure}`];
    },
  );
  return [
    ...tableLines(titles, cells, paint),
    ...notes.map((note) => paint("dim", note)),
    ...alarms.map((alarm) => paint("red", `${alarm}. See: quorate doctor`)),
  ];
}

/** One line per agent with a snapshot, since the table has no room for it. */
export function snapshotLines(rows: readonly AgentRow[], paint: Paint): string[] {
  return rows.flatMap(({ id, status }) => {
    const base = status?.base;
    // A log may start at a later index without a snapshot, if the state was empty.
    if (base === undefined || base.bytes === 0) return [];
    return [paint("dim", `${id}: a snapshot of ${byteSize(base.bytes)} up to entry ${count(base.index)}`)];
  });
}

/** How the group decides, unless by Raft with majorities. */
export function mechanismLines(rows: readonly AgentRow[], paint: Paint): string[] {
  // A removed member may not know the latest settings, so we take the newest status.
  const [status] = rows
    .flatMap((row) => row.status ?? [])
    .toSorted((a, b) => b.term - a.term || b.committed - a.committed);
  if (status === undefined || (status.mechanism === "raft" && status.quorums === undefined)) return [];
  const { mechanism, members, quorums } = status;
  if (mechanism === "pbft") return signedLines(members.length, rows).map((line) => paint("dim", line));
  const decide = quorumOf(members.length, quorums, "replication");
  const elect = quorumOf(members.length, quorums, "election");
  const how = `${decide} of ${members.length} must store an entry, ${elect} must elect a leader`;
  return [paint("dim", `decides by ${mechanism}: ${how}`)];
}

/** For pbft: quorum, progress, and members that ask for another leader. */
function signedLines(members: number, rows: readonly AgentRow[]): string[] {
  const { quorum, faulty } = byzantineQuorum(members);
  const may = faulty === 0 ? "none may lie (that takes 4 members)" : `${faulty} may lie`;
  const replicas = rows.flatMap(({ status }) => (status && ownReplicaStatus(status)) ?? []);
  const executed = Math.max(0, ...replicas.map((replica) => replica.executed));
  const stable = Math.max(0, ...replicas.map((replica) => replica.stable));
  const how = `decides by pbft: ${quorum} of ${members} must agree, ${may}`;
  const unhappy = replicas.filter(({ complains }) => complains).map(({ id }) => id);
  return [
    `${how}; batch ${count(executed)}, checkpoint at ${count(stable)}`,
    ...(unhappy.length === 0 ? [] : [`waited too long and asked for another leader: ${unhappy.join(", ")}`]),
  ];
}

/** `hasPriority`: shows the priority, which matters only if the agents have different ones. */
function cellsOf(row: AgentRow, committed: number, hasPriority: boolean, paint: Paint): string[] {
  const { status } = row;
  const pid = row.pid?.toString() ?? "";
  if (status === undefined) {
    const state = row.cause ?? row.state;
    return [row.id, paint(state === "down" ? "red" : "yellow", state), "", "", "", "", "", row.address, pid];
  }
  return [
    row.id,
    takesPart(status) ? paint(styleOf(status), roleOf(status)) : paint("yellow", "not a member"),
    status.term.toString(),
    status.last.toString(),
    status.applied.toString(),
    lagOf(status, committed),
    hasPriority ? (status.electionPriority?.toString() ?? "") : "",
    row.address,
    pid,
  ];
}

function roleOf({ role, hibernating, contradiction }: GroupStatus): string {
  if (contradiction !== undefined) return "stopped";
  return hibernating === true ? `${role}, idle` : role;
}

function styleOf(status: GroupStatus): Style {
  if (status.contradiction !== undefined) return "red";
  if (status.role === "leader") return "green";
  return status.leader === undefined ? "yellow" : "dim";
}

/** Entries not applied yet, and the time since it last heard from the leader. */
function lagOf(status: GroupStatus, committed: number): string {
  const entries = counted(Math.max(0, committed - status.applied), "entry", "entries");
  return status.role === "leader"
    ? entries
    : `${entries}, ${duration(Math.max(0, Math.round(status.lagMs)))}`;
}
