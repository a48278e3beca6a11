import { describe, expect, test } from "vitest";

import type { Sequence, Term } from "../../core/ids.ts";
import type { GroupStatus } from "../../net/gateway.ts";
import { coloured, plain } from "../terminal/colours.ts";
import { visibleLength } from "../terminal/width.ts";
import { type AgentRow, agentsTable, mechanismLines, rowsOf, snapshotLines } from "./agents-table.ts";

function statusOf(self: string, changes: Partial<GroupStatus> = {}): GroupStatus {
  return {
    mechanism: "raft",
    group: "main",
    self,
    role: "follower",
    term: 2,
    leader: "b",
    members: ["a", "b", "c"],
    learners: [],
    last: 1003,
    committed: 1003,
    applied: 1003,
    lagMs: 12,
    digest: "",
    peers: [],
    ...changes,
  };
}

function rowOf(id: string, changes: Partial<AgentRow> = {}): AgentRow {
  return {
    id,
    address: "127.0.0.1:7400",
    pid: 41,
    status: statusOf(id),
    state: "running",
    note: "",
    ...changes,
  };
}

const rows: readonly AgentRow[] = [
  rowOf("a", { status: statusOf("a", { applied: 1000 }) }),
  rowOf("b", { status: statusOf("b", { role: "leader", lagMs: 0 }) }),
  rowOf("c", { status: undefined, state: "down", note: "killed by SIGKILL", pid: undefined }),
];

describe("the table of agents", () => {
  test("it shows role, term, log and lag, and why an agent is down", () => {
    expect(agentsTable(rows, plain)).toEqual([
      "agent  role      term   log  decided               lag  address         pid",
      "a      follower     2  1003     1000  3 entries, 12 ms  127.0.0.1:7400   41",
      "b      leader       2  1003     1003         0 entries  127.0.0.1:7400   41",
      "c      down                                             127.0.0.1:7400",
      "c: killed by SIGKILL",
    ]);
  });

  test("an agent whose group hibernates is shown as idle", () => {
    const idle = [rowOf("b", { status: statusOf("b", { role: "leader", hibernating: true }) })];
    expect(agentsTable(idle, plain)[1]).toMatch(/^b +leader, idle +2/);
  });

  test("it shows priorities if they differ", () => {
    const titles = "agent  role      term   log  decided               lag  priority  address         pid";
    const [a, b, c] = rows as [AgentRow, AgentRow, AgentRow];
    const prefers = (row: AgentRow, electionPriority: number): AgentRow => ({
      ...row,
      status: { ...row.status!, electionPriority },
    });
    expect(agentsTable([prefers(a, 0), prefers(b, 80), c], plain)).toEqual([
      titles,
      "a      follower     2  1003     1000  3 entries, 12 ms         0  127.0.0.1:7400   41",
      "b      leader       2  1003     1003         0 entries        80  127.0.0.1:7400   41",
      "c      down                                                       127.0.0.1:7400",
      "c: killed by SIGKILL",
    ]);
    expect(agentsTable([prefers(a, 50), prefers(b, 50)], plain)[0]).not.toContain("priority");
  });

  test("there is a line for each agent's snapshot", () => {
    const status = statusOf("b", { base: { index: 1200, bytes: 3 * 1024 * 1024 } });
    expect(snapshotLines([...rows, rowOf("b", { status })], plain)).toEqual([
      expect.stringMatching(/^b: a snapshot of 3(\.0)? MiB up to entry 1,?200$/),
    ]);
  });

  test("a line below says why an agent's snapshots fail", () => {
    const status = statusOf("b", { snapshotFailure: "no room" });
    expect(agentsTable([rowOf("b", { status })], plain).at(-1)).toBe(
      "a snapshot fails at b: no room. See: quorate doctor",
    );
  });

  test("a line below says that an agent's disk is full", () => {
    const status = statusOf("b", { diskFull: true, snapshotFailure: "no room" });
    expect(agentsTable([rowOf("b", { status })], plain).at(-1)).toBe(
      "the disk of b is full. See: quorate doctor",
    );
  });

  test("a line below says how the group decides, unless by Raft with majorities", () => {
    const deciding = (id: string, changes: Partial<GroupStatus>): AgentRow =>
      rowOf(id, { status: statusOf(id, changes) });
    expect(mechanismLines(rows, plain)).toEqual([]);
    const quorums = { replicationQuorum: 1, electionQuorum: 3 };
    expect(mechanismLines([deciding("a", { mechanism: "paxos", quorums })], plain)).toEqual([
      "decides by paxos: 1 of 3 must store an entry, 3 must elect a leader",
    ]);
    const members = ["a", "b", "c", "d"];
    const standing = {
      id: "a",
      view: 2 as Term,
      isActive: true,
      executed: 40 as Sequence,
      stable: 32 as Sequence,
    };
    const signing = (complains: boolean): AgentRow =>
      deciding("a", { mechanism: "pbft", members, standings: [{ ...standing, complains }] });
    const how = "decides by pbft: 3 of 4 must agree, 1 may lie; batch 40, checkpoint at 32";
    expect(mechanismLines([signing(false)], plain)).toEqual([how]);
    expect(mechanismLines([signing(true)], plain)).toEqual([
      how,
      "waited too long and asked for another leader: a",
    ]);
    expect(mechanismLines([deciding("a", { mechanism: "pbft" })], plain)[0]).toContain(
      "none may lie (that takes 4 members)",
    );
  });

  test("without any process id, there is no column for them", () => {
    const lines = agentsTable(
      rows.map((row) => ({ ...row, pid: undefined })),
      plain,
    );
    expect(lines[0]).not.toContain("pid");
  });

  test("colours do not change the alignment", () => {
    const lengths = agentsTable(rows, coloured).map((line) => visibleLength(line));
    expect(lengths).toEqual(agentsTable(rows, plain).map((line) => line.length));
  });
});

test.each([
  [["orders"], "without main"],
  [["main"], "silent"],
])("an agent that answers with the groups %j, but tells no status of main, is %s", (groups, state) => {
  const report = { agent: "a", groups, agents: [] };
  const about = { id: "a", address: "127.0.0.1:7400", isLocal: false, note: "", why: "", aheadMs: 0 };
  expect(rowsOf([{ ...about, report, groups: new Map() }], "main")).toMatchObject([{ state }]);
});
