/** Goal: the doctor shows what a stuck pbft group waits for. Method: status reports made by hand. */
import { expect, test } from "vitest";
import type { Sequence, Term } from "../../core/ids.ts";
import type { ReplicaStatusView } from "../../net/gateway.ts";
import type { AgentView } from "../../client/diagnosis/query-agents.ts";
import { groupFindings } from "../../client/diagnosis/group-findings.ts";
import { issuesIn, running, silent } from "./test-views.ts";

const members = ["a", "b", "c", "d"];

function member(id: string, view: number, given: Partial<ReplicaStatusView> = {}): AgentView {
  const [executed, stable] = [40, 32] as [Sequence, Sequence];
  const own = { id, view: view as Term, isActive: true, complains: false, executed, stable, ...given };
  // Only a member's report about itself counts, not what it told others.
  const rumour = { ...own, id: id === "a" ? "b" : "a", complains: true };
  const leader = members[(view - 1) % members.length]!;
  const role = own.isActive ? (id === leader ? "leader" : "follower") : "candidate";
  const status = { mechanism: "pbft", members, term: view, leader, role, standings: [rumour, own] } as const;
  return running(id, { status });
}

test("a healthy group: its leader, quorum and progress", () => {
  const findings = groupFindings(
    "main",
    members.map((id) => member(id, 1)),
  );
  expect(issuesIn(findings)).toEqual([]);
  expect(findings.map(({ what }) => what)).toEqual([
    "a leads in term 1",
    "4 of 4 voters here, 3 needed: 1 may fail",
    "no member asks for another leader; batch 40, checkpoint at 32",
    "all have applied the decided entries, up to 10 or nearly",
    "4 of them are at the same entry, with the same state",
  ]);
});

test("some waited too long, and ask for another leader", () => {
  const views = [member("a", 1), member("b", 1, { complains: true }), member("c", 1), member("d", 1)];
  expect(issuesIn(groupFindings("main", views))).toEqual([
    "warning: b waited too long for the leader and asked for another one; 2 have to ask",
  ]);
});

test("two of four are missing: the others wait for a view that does not start", () => {
  const left = { isActive: false };
  const views = [member("a", 3, left), silent("b"), silent("c"), member("d", 3, left)];
  expect(issuesIn(groupFindings("main", views))).toEqual([
    "problem: no member leads in term 3",
    "problem: 2 of 4 voters here, 3 needed; missing: b, c",
    "warning: a, d changed to view 3, which c starts once 3 members have",
  ]);
  const toDo = groupFindings("main", views).flatMap((finding) => ("toDo" in finding ? finding.toDo : []));
  expect(toDo.join(" ")).not.toContain("recover");
});

test("a group of five needs four members, not three", () => {
  const five = [...members, "e"];
  const views = five.map((id) =>
    id > "c" ? silent(id) : running(id, { status: { mechanism: "pbft", members: five } }),
  );
  expect(issuesIn(groupFindings("main", views))).toEqual([
    "problem: 3 of 5 voters here, 4 needed; missing: d, e",
  ]);
});

test("members that all wait for a view are not told to raise their priority, which pbft refuses", () => {
  const status = { mechanism: "pbft", members, role: "candidate", electionPriority: 0 } as const;
  const views = members.map((id) => running(id, { status }));
  expect(issuesIn(groupFindings("main", views))).toEqual(["problem: no member leads in term 3"]);
});

test.each([
  [
    { members: ["a", "c", "d"], last: 0, committed: 0 },
    "they disagree about the members: a, b, c: a, b, c, d; d: a, c, d",
  ],
  [{ mechanism: "raft" }, "they use different mechanisms: a, b, c: pbft; d: raft"],
] as const)("a member with %o is a problem, and does not count", (other, problem) => {
  const views = members.map((id) =>
    running(id, { status: { mechanism: "pbft", members, ...(id === "d" && other) } }),
  );
  expect(issuesIn(groupFindings("main", views)).toSorted()).toEqual([
    `problem: ${problem}`,
    "warning: 3 of 4 voters here, 3 needed; missing: d",
  ]);
});
