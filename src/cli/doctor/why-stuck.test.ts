/** Goal: docs/why-stuck.md quotes the doctor's output exactly. Method: creates each situation of the page, and compares the output with the page. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Sequence, Term } from "../../core/ids.ts";
import type { GroupStatus, ReplicaStatusView } from "../../net/gateway.ts";
import { type AgentRow, agentsTable } from "../cluster/agents-table.ts";
import { plain } from "../terminal/colours.ts";
import type { AgentView } from "../../client/diagnosis/query-agents.ts";
import { pageLines } from "./printed-findings.ts";
import { elsewhere, leaderless, running, silent, unreached } from "./test-views.ts";
import { clusterFindings } from "./cluster-checks.ts";
import { groupFindings } from "../../client/diagnosis/group-findings.ts";

const page = readFileSync(new URL("../../../docs/why-stuck.md", import.meta.url), "utf8");

/** The page's quotes, by heading. */
const shown = new Map(
  page
    .split("\n## ")
    .slice(1)
    .flatMap((part): [string, string[]][] => {
      const block = /```text\n([^]*?)\n```/.exec(part)?.[1];
      return block === undefined ? [] : [[part.split("\n")[0] ?? "", block.split("\n")]];
    }),
);

function all(status: Partial<GroupStatus>): AgentView[] {
  return ["a", "b", "c"].map((id) => running(id, { status }));
}

function cutOff(id: string, ...from: readonly string[]): AgentView {
  const links = ["a", "b", "c"].filter((other) => other !== id);
  const report = { links: links.map((other) => ({ id: other, up: !from.includes(other), version: 2 })) };
  return running(id, { report, status: { role: "candidate" } });
}

/** One member of a pbft group of four. */
function signing(id: string, view: number, given: Partial<ReplicaStatusView> = {}): AgentView {
  const [executed, stable] = [40, 32] as [Sequence, Sequence];
  const standing = { id, view: view as Term, isActive: true, complains: false, executed, stable, ...given };
  const role = standing.isActive ? (id === "a" ? "leader" : "follower") : "candidate";
  const members = ["a", "b", "c", "d"];
  const status = { mechanism: "pbft", members, term: view, role, electionPriority: 0 } as const;
  return running(id, { status: { ...status, standings: [standing] } });
}

const left = { isActive: false };
const situations: Readonly<Record<string, readonly AgentView[]>> = {
  "Too few run": [running("a", { status: { role: "candidate" } }), silent("b"), silent("c")],
  "This machine reaches no other": [leaderless("a"), unreached("b"), unreached("c")],
  "Only the way to the leader is cut": [leaderless("b", { lagMs: 7230 }), elsewhere("c"), unreached("a")],
  "Their data is damaged": [
    running("a", { status: { role: "candidate" } }),
    { ...silent("b"), note: "a file is missing" },
    { ...silent("c"), note: "a file is missing" },
  ],
  "They run, and don't reach each other": [cutOff("a", "b", "c"), cutOff("b", "a"), cutOff("c", "a")],
  "They reach each other, and elect no leader": ["a", "b", "c"].map((id) => cutOff(id)),
  "Only voters of priority 0 are left": [
    silent("a"),
    ...["b", "c"].map((id) => leaderless(id, { electionPriority: 0 })),
  ],
  "A disk is full, or hangs": [running("a"), running("b", { status: { diskFull: true } }), running("c")],
  "It decides, and nobody could take over": [
    ...all({ quorums: { replicationQuorum: 1, electionQuorum: 3 } }).slice(0, 2),
    silent("c"),
  ],
  "A change of members does not end": all({ learners: ["d"], next: ["a", "b", "c", "d"] }),
  "With pbft: two of four are away": [signing("a", 3, left), silent("b"), silent("c"), signing("d", 3, left)],
  "With pbft: one is left alone": [...["a", "b", "c"].map((id) => signing(id, 1)), signing("d", 2, left)],
  "With pbft: some would have another leader": ["a", "b", "c", "d"].map((id) =>
    signing(id, 1, { complains: id === "b" }),
  ),
};

test.each(Object.entries(situations))("%s", (title, views) => {
  const findings = [
    ...clusterFindings(views).filter(({ what }) => /link|reached/.test(what)),
    ...groupFindings("main", views),
  ];
  const lines = shown.get(title) ?? [];
  const printed = pageLines(findings, plain);
  expect(lines.filter((line) => !printed.includes(line))).toEqual([]);
  // The page has all of the problems.
  const wrong = pageLines(
    findings.filter(({ level }) => level !== "fine"),
    plain,
  ).filter((line) => line.startsWith("  "));
  expect(wrong.filter((line) => !lines.includes(line))).toEqual([]);
});

test("One hangs", () => {
  const rows = ["a", "b", "c"].map((id, at): AgentRow => {
    const status = id === "c" ? undefined : running(id).groups.get("main");
    return { id, address: `127.0.0.1:740${at}`, pid: undefined, status, state: "silent", note: "" };
  });
  expect(agentsTable(rows, plain)).toEqual(shown.get("One hangs"));
});

test("the page has no other quotes", () => {
  expect([...shown.keys()].toSorted()).toEqual([...Object.keys(situations), "One hangs"].toSorted());
});
