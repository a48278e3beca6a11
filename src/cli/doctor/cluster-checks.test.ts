/** The findings from comparing what the agents of a cluster report. */
import { describe, expect, test } from "vitest";
import { silentAgent } from "../../client/client-pool.ts";
import type { AgentView } from "../../client/diagnosis/query-agents.ts";
import { closedBeforeTls } from "../../net/dial.ts";
import { clusterFindings } from "./cluster-checks.ts";
import { elsewhere, issuesIn, running, silent, unreached } from "./test-views.ts";

test("one answering agent does not show that the agents reach each other", () => {
  const findings = clusterFindings([running("a"), silent("b"), silent("c")]);
  expect(findings.map(({ what }) => what)).not.toContain("they reach each other");
});

test("healthy agents", () => {
  const findings = clusterFindings([running("a"), running("b"), running("c")]);
  expect(issuesIn(findings)).toEqual([]);
  expect(findings.map(({ what }) => what)).toEqual([
    "3 of 3 agents answer",
    "all run 1.0.0, and speak version 2 of the wire protocol",
    "they reach each other",
    "their wall clocks agree with this machine's",
  ]);
});

const slow = { count: 100, medianMs: 2, p99Ms: 30, maxMs: 80 };
const early = running("c");
const {
  version: _version,
  wireVersionMax: _wire,
  links: _links,
  cluster: _cluster,
  ...firstReport
} = early.report ?? { agent: "c", groups: [], agents: [] };

describe("problems:", () => {
  test.each<[name: string, views: AgentView[], ills: string[]]>([
    [
      "a group that has ended on all agents",
      ["a", "b", "c"].map((id) => running(id, { report: { failedGroups: ["orders"] } })),
      ["problem: an error has ended orders on a, b, c"],
    ],
    [
      "none answers",
      [silent("a"), silent("b")],
      ["warning: none of them answers, so their groups were not checked"],
    ],
    [
      "none of the agents given by address answers",
      [silent("a", false)],
      ["problem: a at 127.0.0.1:7409 does not answer: No agent answers there"],
    ],
    [
      "a disk hangs",
      [running("a"), running("b", { report: { diskHangsMs: 27_300 } }), running("c")],
      ["problem: the disk of b hangs: a sync has been under way for 27.3 s"],
    ],
    [
      "an agent whose data is elsewhere on this machine does not answer; one with a folder here is covered by its folder's findings",
      [running("a"), silent("b", false), silent("c")],
      ["problem: b is not reached from here: No agent answers there"],
    ],
    [
      "one machine can't be reached from here, but from another one",
      [running("a"), elsewhere("b"), unreached("c")],
      [
        "warning: c is not reached from here: No agent answers at 10.0.0.3:7400: nothing came back (ETIMEDOUT); b reaches it",
      ],
    ],
    [
      "one machine can't be reached at all",
      [running("a"), elsewhere("b", { report: { links: [{ id: "c", up: false }] } }), unreached("c")],
      [
        "warning: c is not reached from here: No agent answers at 10.0.0.3:7400: nothing came back (ETIMEDOUT)",
      ],
    ],
    [
      "this machine is cut off, and its own agent has not noticed that its links are broken",
      [running("a"), unreached("b"), unreached("c")],
      [
        "problem: no other machine is reached from here: b, c. No agent answers at 10.0.0.2:7400: nothing came back (ETIMEDOUT). No agent answers at 10.0.0.3:7400: nothing came back (ETIMEDOUT)",
      ],
    ],
    [
      "a copy of b runs in the place of c",
      [running("a"), running("b"), { ...running("b"), address: "127.0.0.1:7402" }],
      ["problem: b runs more than once: at 127.0.0.1:7401, 127.0.0.1:7402"],
    ],
    [
      "they belong to two clusters",
      [running("a"), running("b", { report: { cluster: "c2" } }), running("c")],
      ["problem: they belong to several clusters: a, c to c1; b to c2"],
    ],
    [
      "an upgrade is not finished",
      [running("a", { report: { version: "2.0.0", wireVersionMax: 3 } }), running("b"), running("c")],
      [
        "warning: they run different versions: a 2.0.0; b, c 1.0.0",
        "warning: b, c speak only version 2 of the wire protocol, so later features can't be used yet",
      ],
    ],
    [
      "one runs the earlier program, and its group has taken newer rules",
      [
        running("a", { report: { wireVersionMax: 3 }, status: { rules: { number: 2, kinds: {} } } }),
        running("b"),
      ],
      ["problem: b speaks only version 2 of the wire protocol, too old to follow the group main any further"],
    ],
    [
      "one has the newer rules, but its --wire-version-max keeps snapshots from it",
      [
        running("a", { report: { wireVersionMax: 3 }, status: { rules: { number: 2, kinds: {} } } }),
        running("b", { status: { rules: { number: 2, kinds: {} } } }),
      ],
      ["problem: b speaks only version 2 of the wire protocol, too old to follow the group main any further"],
    ],
    [
      "one has the first version, which does not report its version",
      [running("a"), running("b"), { ...early, report: firstReport }],
      [
        "warning: they run different versions: a, b 1.0.0; c an earlier version",
        "warning: c speaks only version 1 of the wire protocol, so later features can't be used yet",
      ],
    ],
    [
      "two running agents do not reach each other",
      [running("a", { report: { links: [{ id: "b", up: false }] } }), running("b"), running("c")],
      ["problem: no link between a and b"],
    ],
    [
      "a missing link to an agent that does not answer is not reported",
      [running("a", { report: { links: [{ id: "b", up: false }] } }), silent("b"), running("c")],
      [],
    ],
    [
      "a clock is off",
      [running("a"), running("b", { aheadMs: -7200 }), running("c", { aheadMs: 300 })],
      ["warning: the wall clock of b is 7.20 s behind"],
    ],
    [
      "a clock is too far off for PBFT",
      [0, 0, 60_000].map((aheadMs, at) => running("abc"[at]!, { aheadMs, status: { mechanism: "pbft" } })),
      [
        "warning: the wall clock of c is 1 min 0 s ahead",
        "problem: the wall clocks of c and b differ by 1 min 0 s, too much for PBFT",
      ],
    ],
    [
      "the clock of an agent on this machine is off",
      [running("a"), running("b", { aheadMs: 3_600_000 }), running("c", { aheadMs: 3_600_200 })],
      ["warning: the wall clock of a is 60 min 0 s behind"],
    ],
    [
      "this machine's clock is off, and no agent runs on it",
      ["a", "b", "c"].map((id) => running(id, { aheadMs: -3_600_000 })),
      ["warning: the wall clock of this machine is 60 min 0 s ahead"],
    ],
    [
      "one of two clocks is off, and it is unknown which",
      [running("a"), running("b", { aheadMs: 3_600_000 })],
      ["warning: the wall clock of b is 60 min 0 s ahead of this machine's"],
    ],
    [
      "an agent's own disk is slow",
      [running("a", { report: { syncs: slow } }), running("b"), running("c")],
      ["warning: a: a sync takes 2.0 ms, one in a hundred 30 ms (the newest 100 of its journal)"],
    ],
    [
      "one slow sync among few is no finding",
      [running("a", { report: { syncs: { ...slow, count: 10 } } }), running("b"), running("c")],
      [],
    ],
  ])("%s", (_name, views, expected) => {
    expect(issuesIn(clusterFindings(views))).toEqual(expected);
  });
});

test("slow syncs in an agent are not blamed on its disk alone", () => {
  const syncs = { count: 100, medianMs: 40, p99Ms: 55, maxMs: 60 };
  const advice = clusterFindings([running("a", { report: { syncs } })]).flatMap(({ toDo }) => toDo ?? []);
  expect(advice).toEqual([expect.stringContaining("CPU")]);
});

test("agents that hold their data folders and don't answer need not be started", () => {
  expect(clusterFindings([{ ...silent("a"), isHeld: true }])).toMatchObject([
    { level: "problem", toDo: expect.stringMatching(/^They run.*--timeout/) as string },
  ]);
});

test("an agent that was only waited for too briefly may be far away", () => {
  const late = { ...silent("b", false), why: silentAgent("127.0.0.1:7409", 1500).message };
  const advice = (...views: AgentView[]): string => JSON.stringify(clusterFindings(views));
  expect(advice(late)).toContain("longer --timeout");
  expect(advice(running("a"), late)).toContain("longer --timeout");
  expect(advice(running("a"), silent("b", false))).not.toContain("--timeout");
});

test.each([
  ["The agent refuses: this agent belongs to another cluster", "init --cluster"],
  [`The server ${closedBeforeTls}.`, "keys.pem"],
])("an agent is not taken for stopped if we hear: %s", (why, advice) => {
  const findings = clusterFindings([running("a"), { ...silent("b", false), why }]);
  expect(findings.flatMap(({ toDo }) => toDo ?? [])).toEqual([expect.stringContaining(advice)]);
});

test("a group whose members all wait for a repair is a problem", () => {
  const waiting = (id: string): AgentView => ({ ...running(id), groups: new Map() });
  expect(issuesIn(clusterFindings(["a", "b", "c"].map(waiting)))).toEqual([
    "problem: no agent tells the status of the group main",
  ]);
  expect(issuesIn(clusterFindings([running("a"), running("b"), waiting("c")]))).toEqual([]);
});

test("keys that end soon are reported for agents on other machines", () => {
  const issuesWith = (days: number): string[] => {
    const report = { wallMs: 1e12, keysEndAtMs: 1e12 + days * 86_400_000 };
    return issuesIn(clusterFindings([running("a", { report }), elsewhere("b", { report }), elsewhere("c")]));
  };
  expect(issuesWith(31)).toEqual([]);
  expect(issuesWith(5)).toEqual([expect.stringMatching(/^warning: the TLS keys of b end in /)]);
  expect(issuesWith(-1)).toEqual(["problem: the TLS keys of b have ended"]);
});

test("logged time is reported if it is ahead of every agent's clock", () => {
  const issuesWith = (loggedMs: number, wallMs: number): string[] =>
    issuesIn(
      clusterFindings([
        running("a", { report: { wallMs: 1e12 }, status: { loggedMs } }),
        running("b", { report: { wallMs }, status: { loggedMs } }),
      ]),
    );
  const later = 1e12 + 3_600_000;
  expect(issuesWith(later, 1e12)).toEqual([expect.stringContaining("logged time of the group main is")]);
  expect(issuesWith(1e12 + 5000, 1e12)).toEqual([]);
  expect(issuesWith(later, later)).toEqual([]);
});
