/** Every problem of a group is found from its members' status, with the right level, and without false alarms. */
import { describe, expect, test } from "vitest";
import { silentAgent } from "../../client/client-pool.ts";
import { notDone } from "../../core/errors.ts";
import { agentId, type LogIndex, type Term } from "../../core/ids.ts";
import type { AgentView } from "../../client/diagnosis/query-agents.ts";
import { disagreementsIn, groupFindings, memberFindings } from "../../client/diagnosis/group-findings.ts";
import { isAboutQuorum } from "../../client/diagnosis/quorum-findings.ts";
import { clusterFindings } from "./cluster-checks.ts";
import { elsewhere, issuesIn, leaderless, running, silent, unreached } from "./test-views.ts";

const contradiction = {
  kind: "leaders",
  other: agentId("a"),
  from: agentId("b"),
  term: 3 as Term,
  decided: { term: 3 as Term, index: 700 as LogIndex },
} as const;

const all = [running("a"), running("b"), running("c")];
const joint = { members: ["a"], outgoing: ["a", "b"] };

test("a healthy group", () => {
  const findings = groupFindings("main", all);
  expect(issuesIn(findings)).toEqual([]);
  expect(findings.map(({ what }) => what)).toEqual([
    "a leads in term 3",
    "3 of 3 voters here, 2 needed: 1 may fail",
    "all have applied the decided entries, up to 10 or nearly",
    "3 of them are at the same entry, with the same state",
  ]);
});

test("without a leader, it does not say how many may fail", () => {
  const findings = groupFindings("main", [leaderless("a"), leaderless("b"), leaderless("c")]);
  expect(findings.map(({ what }) => what)).toContain("3 of 3 voters here, 2 needed");
});

test.each([silent, unreached])("a lost quorum can be told from the problems that it causes", (away) => {
  const findings = memberFindings("main", [leaderless("a"), away("b"), away("c")]);
  expect(findings.filter(({ level }) => level === "problem").map(isAboutQuorum)).toEqual([false, true]);
});

test("a leader that refuses our keys is known from the link of an agent here", () => {
  const denied = notDone("DENIED", "It is not trusted.", "Give other keys.");
  const refusing = ["a", "c"].map((id) => Object.assign(unreached(id), { denied }));
  const findings = memberFindings("main", [running("b"), ...refusing]);
  expect(issuesIn(findings)).toEqual([]);
  expect(findings[0]?.what).toContain("a leads in term 3 according to b");
});

test("a voter whose program is too old for the group's rules counts as missing", () => {
  const upgraded = { report: { wireVersionMax: 3 }, status: { rules: { number: 2, kinds: {} } } };
  const old = running("c", { status: { last: 9, committed: 9, applied: 9 } });
  const findings = groupFindings("main", [old, running("a", upgraded), running("b", upgraded)]);
  expect(issuesIn(findings)).toEqual(["warning: 2 of 3 voters here, 2 needed; missing: c"]);
  const withOldWire = running("c", { status: upgraded.status });
  expect(
    issuesIn(groupFindings("main", [withOldWire, running("a", upgraded), running("b", upgraded)])),
  ).toEqual([]);
});

test("an agent counts as removed only by its own word, or while there is a leader", () => {
  const status = { members: ["a", "b"], committed: 11, applied: 11 };
  const removed = "warning: c is not a member: it was removed, or is not added yet";
  const issues = (...views: AgentView[]): string[] => issuesIn(memberFindings("main", views));
  const deaf = leaderless("c", { lagMs: 9000 });
  expect(issues(running("a", { status }), running("b", { status }), deaf)).toEqual([removed]);
  expect(issues(silent("a"), leaderless("b", status), silent("c"))).not.toContain(removed);
  expect(issues(silent("a"), silent("b"), leaderless("c", status))).toEqual([
    removed,
    "problem: no member leads in term 3",
    "problem: 0 of 2 voters here, 2 needed; missing: a, b",
  ]);
});

test("an agent that knows no members yet is not taken for a group without a leader", () => {
  expect(issuesIn(memberFindings("main", [leaderless("c", { members: [] })]))).toEqual([
    "warning: c is not a member: it was removed, or is not added yet",
  ]);
});

test("leaders without a common voter are two histories, whatever their terms", () => {
  const leading = (id: string, term: number, members: string[]): AgentView =>
    running(id, { status: { role: "leader", leader: id, term, members } });
  const issues = (...views: AgentView[]): string[] => issuesIn(memberFindings("main", views));
  expect(issues(leading("a", 3, ["a", "b"]), running("b"), leading("c", 4, ["c"]))).toEqual([
    "problem: it has two histories, whose members decide without each other: a leads a, b; c leads c",
  ]);
  expect(issues(leading("a", 3, ["a", "b"]), leading("c", 4, ["b", "c"])).join()).not.toContain("histories");
});

test("an agent that has left one group must keep its folder for the others", () => {
  const view = leaderless("c", { members: ["a", "b"] });
  const groups = new Map([...view.groups, ["solo", { ...view.groups.get("main")!, members: ["c"] }]]);
  const [finding] = memberFindings("main", [{ ...view, groups }]);
  expect(JSON.stringify(finding)).toContain("Keep its folder: it is a member of solo.");
});

test("a stopped agent must keep its folder, too, if others have it in a group", () => {
  const view = running("a", { status: { members: ["a"] } });
  const groups = new Map([...view.groups, ["jobs", running("a").groups.get("main")!]]);
  const [finding] = memberFindings("main", [{ ...view, groups }, silent("c")]);
  expect(finding?.toDo).toContain("Keep its folder: it is a member of jobs.");
});

test("an agent that runs is to be added by its address, so that no second one is created", () => {
  const [finding] = memberFindings("main", [running("a", { status: { members: ["a"] } }), elsewhere("c")]);
  expect(finding?.toDo).toContain("quorate members add c=10.0.0.3:7400.");
});

/** An agent whose link to c is down. */
function withoutC(id: string): AgentView {
  return running(id, { report: { links: [{ id: "c", up: false }] } });
}

test("a voter whose folder was made anew does not count, and the network is not blamed", () => {
  const empty = leaderless("c", { members: [], term: 0, committed: 0, applied: 0, lagMs: 9000 });
  const views = [withoutC("a"), withoutC("b"), empty];
  const anew = "problem: c is a voter whose data folder was made anew, so the others refuse it";
  expect(issuesIn([...clusterFindings(views), ...memberFindings("main", views)])).toEqual([
    anew,
    "warning: 2 of 3 voters here, 2 needed; missing: c",
  ]);
  expect(issuesIn(memberFindings("main", [running("a"), running("b"), empty]))).not.toContain(anew);
  expect(issuesIn(memberFindings("main", [empty, ...all]))).toEqual([anew]);
});

/** `keys`: the agent's own key, and those that it expects of the others. Its link to c is down. */
function keyed(view: AgentView, keys: Readonly<Record<string, string>>, ...added: string[]): AgentView {
  const links = Object.entries(keys).flatMap(([id, key]) =>
    id === view.id ? [] : [{ id, up: id !== "c", key }],
  );
  return { ...view, report: { ...view.report!, key: keys[view.id]!, links, added } };
}

describe("a founder that was created again", () => {
  const old = { a: "A", b: "B", c: "C" };
  const renewed = { ...old, c: "new C" };
  const empty = leaderless("c", { term: 0, last: 0, committed: 0, applied: 0 });
  const anew = "c is a voter whose data folder was made anew, so the others refuse it";

  test("is known by its key", () => {
    const views = [keyed(running("a"), old), keyed(running("b"), old), keyed(empty, renewed)];
    expect(issuesIn(memberFindings("main", views))).toContain(`problem: ${anew}`);
    expect(disagreementsIn("main", views)).toEqual([anew]);
  });

  test.each([
    ["has never been reached", [keyed(running("a"), { a: "A" }), keyed(empty, renewed)]],
    ["reports no key", [keyed(running("a"), old), empty]],
    ["has the expected key", [keyed(running("a"), old), keyed(empty, old)]],
    [
      "has that key, and knows no members yet",
      [keyed(running("a"), old), keyed(leaderless("c", { members: [], committed: 0 }), old)],
    ],
    [
      "replaced the old one while a member was away",
      [keyed(running("a"), renewed, "c"), keyed(leaderless("b"), old), keyed(empty, renewed)],
    ],
    [
      "is ahead of a member that knows an earlier one that was added",
      [keyed(leaderless("b", { last: 5, committed: 5 }), old, "c"), keyed(leaderless("c"), renewed, "c")],
    ],
    [
      "meets only the member that was away",
      [keyed(leaderless("b"), old), keyed(leaderless("c"), renewed, "c")],
    ],
  ])("is not mistaken for one that %s", (_, views) => {
    expect(disagreementsIn("main", views)).toEqual([]);
  });

  test("stays known if a member that never met the old one accepts it", () => {
    const views = [keyed(running("a"), old), keyed(running("b"), renewed), keyed(empty, renewed)];
    expect(disagreementsIn("main", views)).toEqual([anew]);
    const fed = [...views.slice(0, 2), keyed(running("c"), renewed)];
    expect(issuesIn(clusterFindings(fed))).toEqual([
      "problem: c has another key than before, so it is refused by a",
    ]);
    const young = { leader: "c", last: 1, committed: 1 };
    const forked = [
      views[0]!,
      keyed(running("b", { status: young }), renewed),
      keyed(running("c", { status: { ...young, role: "leader" } }), renewed),
    ];
    expect(disagreementsIn("main", forked)).toEqual([expect.stringContaining("two histories: c founded it")]);
  });

  test("is not suspected because of the key that a removed agent remembers", () => {
    const status = { members: ["a", "c"], committed: 11 };
    const views = [
      keyed(running("a", { status }), renewed, "c"),
      keyed(leaderless("b"), old),
      keyed(running("c", { status }), renewed, "c"),
    ];
    expect(issuesIn(clusterFindings(views)).join()).not.toContain("another key");
  });

  test("is to be stopped before a member starts that may never have met the old one", () => {
    const views = [keyed(leaderless("a"), old), silent("b"), keyed(empty, renewed)];
    expect(JSON.stringify(memberFindings("main", views))).toContain("stop c, then start the others");
  });

  test("is known as a learner too, and with the backup that it was founded from", () => {
    const status = { members: ["a", "b"], learners: ["c"] };
    const restored = leaderless("c", { term: 1, last: 5, committed: 5, base: { index: 5, bytes: 1 } });
    const [finding] = memberFindings("main", [
      keyed(running("a", { status }), old),
      keyed(restored, renewed),
    ]);
    expect(finding).toMatchObject({ what: anew.replace("voter", "learner"), toDo: / --learner\.$/ });
  });

  test.each([running("c"), leaderless("c")])("differs from the folder that was replaced (%#)", (view) => {
    const views = [keyed(running("a"), renewed, "c"), keyed(running("b"), renewed, "c"), keyed(view, old)];
    expect(disagreementsIn("main", views)).toEqual([
      "the c at 127.0.0.1:7402 was replaced by another agent of that name, so the others refuse it",
    ]);
  });

  test("has a second history also while it has no leader", () => {
    const views = [keyed(leaderless("a"), old), keyed(leaderless("c"), renewed)];
    expect(disagreementsIn("main", views)).toEqual([expect.stringContaining("two histories")]);
  });

  test("begins a second history together with another, and nobody is told to remove a member", () => {
    const keys = { ...renewed, b: "new B" };
    const second = { term: 1, leader: "b", last: 20, committed: 20 };
    const views = [
      keyed(leaderless("a"), old),
      keyed(running("b", { status: { ...second, role: "leader" } }), keys),
      keyed(running("c", { status: second }), keys),
    ];
    const what =
      "it has two histories: b, c founded it again with new data folders; the earlier history is at a";
    const findings = memberFindings("main", views);
    expect(issuesIn(findings)).toEqual([`problem: ${what}`]);
    expect(findings[0]?.toDo).toMatch(/^Remove nothing.* --local /);
    expect(disagreementsIn("main", views)).toEqual([what]);
  });
});

test("the commands that are advised for another group name it", () => {
  const empty = { members: [], committed: 0 };
  const views = [
    running("a", { status: { learners: ["lost"] }, report: { links: [] } }),
    running("b", { status: { contradiction }, report: { links: [] } }),
    leaderless("c", empty),
    leaderless("new", empty),
  ].map((view) => {
    const groups = new Map([["orders", { ...view.groups.get("main")!, group: "orders" }]]);
    return Object.assign(view, { groups });
  });
  const advice = memberFindings("orders", views).map(({ toDo }) => toDo);
  const commands = advice.join(" ").match(/quorate (members|backup) .*?[.,](?= |$)/g) ?? [];
  expect(commands.map((command) => command.includes("--group orders"))).toEqual(Array(5).fill(true));
});

test("agents with other founders get the advice of the docs, not a restore", () => {
  const views = [running("a"), running("b", { status: { members: ["a", "b"] } }), running("c")];
  const advice = groupFindings("main", views).map(({ toDo }) => toDo);
  expect(advice.join(" ")).toContain('docs/operations.md, "Other founders"');
});

test("a group without any status gives no findings", () => {
  expect(groupFindings("other", all)).toEqual([]);
});

describe("problems:", () => {
  test.each<[name: string, views: AgentView[], ills: string[]]>([
    [
      "one voter is away",
      [running("a"), running("b"), silent("c")],
      ["warning: 2 of 3 voters here, 2 needed; missing: c"],
    ],
    [
      "one agent runs without hosting the group",
      [running("a"), running("b"), { ...running("c", { report: { groups: [] } }), groups: new Map() }],
      [
        "warning: 2 of 3 voters here, 2 needed; missing: c",
        "problem: members that run without this group: c",
      ],
    ],
    [
      "one voter answers us, but has no link to the leader",
      [withoutC("a"), running("b"), running("c")],
      ["warning: 2 of 3 voters here, 2 needed; missing: c"],
    ],
    [
      "one was created with another mechanism",
      [running("a"), running("b"), running("c", { status: { mechanism: "paxos" } })],
      ["problem: they use different mechanisms: a, b: raft; c: paxos"],
    ],
    [
      "a member without a known agent",
      [running("a"), running("b"), running("c")].map((view) =>
        running(view.id, { status: { members: ["a", "b", "c", "d", "e"] } }),
      ),
      ["warning: 3 of 5 voters here, 3 needed; missing: d, e"],
    ],
    [
      "too few of the old voters, during a membership change",
      [running("a"), running("b"), silent("c")].map((view) =>
        view.report === undefined
          ? view
          : running(view.id, { status: { members: ["a", "b"], outgoing: ["b", "c", "d"] } }),
      ),
      ["problem: 1 of 3 outgoing voters here, 2 needed; missing: c, d"],
    ],
    [
      "only the leader can't be reached: others name it",
      [leaderless("b", { lagMs: 9000 }), elsewhere("c"), unreached("a")],
      ["warning: b has heard nothing from a leader for 9.00 s"],
    ],
    [
      "one was cut off from the leader during its campaign: the others go on in their term",
      [leaderless("b", { term: 4, lagMs: 9000 }), elsewhere("c"), unreached("a")],
      ["warning: b has heard nothing from a leader for 9.00 s"],
    ],
    [
      "a leader has lost its quorum to a later term",
      [running("a"), leaderless("b", { term: 4 }), leaderless("c", { term: 4 })],
      ["problem: no member leads in term 4", "warning: not in term 4: a in 3"],
    ],
    [
      "a leader has lost its outgoing voters to a later term",
      [running("a", { status: joint }), leaderless("b", { ...joint, term: 4 })],
      ["problem: no member leads in term 4", "warning: not in term 4: a in 3"],
    ],
    [
      "this machine is cut off",
      [leaderless("b"), unreached("a"), unreached("c")],
      [
        "problem: no leader is known here in term 3",
        "problem: 1 of 3 voters here, 2 needed; not reached from here: a, c",
      ],
    ],
    [
      "no member leads",
      all.map(({ id }) => running(id, { status: { role: "follower" } })),
      ["problem: no member leads in term 3"],
    ],
    [
      "one is in an older term, and hears no other member",
      [running("a"), running("b"), running("c", { status: { term: 2, lagMs: 9000 } })],
      ["warning: not in term 3: c in 2", "warning: c has heard nothing from a leader for 9.00 s"],
    ],
    [
      "an idle pbft primary is silent",
      all.map(({ id }) => running(id, { status: { mechanism: "pbft", lagMs: 9000 } })),
      [],
    ],
    [
      "a stale leader does not count as a second leader",
      [running("a"), running("b", { status: { role: "leader", term: 2 } }), running("c")],
      ["warning: not in term 3: b in 2"],
    ],
    [
      "two lead in one term",
      [running("a"), running("b", { status: { role: "leader" } }), running("c")],
      ["problem: a, b all lead in term 3"],
    ],
    [
      "one is far behind",
      [
        running("a", { status: { committed: 5000, applied: 5000 } }),
        running("b", { status: { committed: 5000, applied: 5000 } }),
        running("c"),
      ],
      ["warning: c is 4,990 entries behind"],
    ],
    [
      "one has a contradicting log",
      [running("a"), running("b"), running("c", { status: { contradiction, committed: 700, applied: 700 } })],
      [
        "problem: c no longer takes part: a and b both led in term 3; c knows what was decided up to entry 700",
        "warning: 2 of 3 voters here, 2 needed; missing: c",
      ],
    ],
    [
      "one has another state",
      [running("a"), running("b"), running("c", { status: { divergedAt: 2048 } })],
      ["problem: the state of c is not that of the others, after the same entries up to 2048"],
    ],
    [
      "a missing member has told the leader about its contradicting log",
      [
        running("a", { status: { peers: [{ id: "c", matched: 0, mode: "probe", objectsAt: 700 }] } }),
        running("b"),
        silent("c"),
      ],
      [
        "problem: c has decided other entries than a up to 700, and does not count",
        "warning: 2 of 3 voters here, 2 needed; missing: c",
      ],
    ],
    [
      "only the leader knows that a member has another history",
      [
        running("a", { status: { peers: [{ id: "c", matched: 0, mode: "probe", objectsAt: 700 }] } }),
        running("b"),
        running("c"),
      ],
      [
        "problem: c has decided other entries than a up to 700, and does not count",
        "warning: 2 of 3 voters here, 2 needed; missing: c",
      ],
    ],
    [
      "snapshots fail",
      [running("a"), running("b", { status: { snapshotFailure: "no room" } }), running("c")],
      ["warning: a snapshot fails at b: no room"],
    ],
    [
      "two members disagree about the members",
      [
        running("a"),
        running("b"),
        running("c", { status: { members: ["a", "b"], learners: ["c"], last: 11 } }),
      ],
      ["warning: they disagree about the members: a, b: a, b, c; c: a, b, c (learner)"],
    ],
    [
      "the same log, and other founders",
      [running("a"), running("b", { status: { members: ["a", "b"] } }), running("c")],
      ["problem: they disagree about the members: a, c: a, b, c; b: a, b"],
    ],
    [
      "one was created with other quorums",
      [
        running("a"),
        running("b"),
        running("c", { status: { quorums: { replicationQuorum: 1, electionQuorum: 1 } } }),
      ],
      ["problem: they use different quorums: a, b: 2 to store, 2 to elect; c: 1 to store, 3 to elect"],
    ],
    [
      "the same entries, and another state",
      [running("a"), running("b"), running("c", { status: { digest: "d2" } })],
      ["problem: after entry 10 their states differ: a, b: d1; c: d2"],
    ],
    [
      "different entries and states can't be compared",
      [running("a"), running("b", { status: { applied: 9, digest: "d0" } }), silent("c")],
      ["warning: 2 of 3 voters here, 2 needed; missing: c"],
    ],
    [
      "a learner is missing",
      all.map(({ id }) => running(id, { status: { learners: ["d"] } })),
      ["warning: learners that do not answer: d"],
    ],
  ])("%s", (_name, views, expected) => {
    expect(issuesIn(groupFindings("main", views))).toEqual(expected);
  });
});

test("status shows what members have not noticed themselves, but no lag", () => {
  const leader = running("a", { status: { peers: [{ id: "b", matched: 0, mode: "probe", objectsAt: 99 }] } });
  expect(disagreementsIn("main", [leader, running("c", { status: { digest: "d2" } })])).toEqual([
    "b has decided other entries than a up to 99, and does not count",
    "after entry 10 their states differ: a: d1; c: d2",
  ]);
  const behind = running("b", { status: { members: ["a", "b"], last: 9, committed: 9, applied: 9 } });
  const joining = running("d", { status: { members: [] } });
  expect(disagreementsIn("main", [running("a"), behind, joining, silent("c")])).toEqual([]);
});

test("quorate recover is suggested only if the data of too many is here and damaged", () => {
  const survivor = running("a", { status: { role: "candidate" } });
  const damaged = (id: string): AgentView => ({ ...silent(id), note: "a file is missing" });
  const isNamed = (...views: AgentView[]): boolean =>
    groupFindings("main", [survivor, ...views]).some(({ toDo = "" }) => toDo.includes("quorate recover"));
  expect(isNamed(damaged("b"), damaged("c"))).toBe(true);
  expect(isNamed(damaged("b"), silent("c"))).toBe(false);
  expect(isNamed(damaged("b"), unreached("c"))).toBe(false);
  expect(isNamed(unreached("b"), unreached("c"))).toBe(false);
});

test("too many voters made anew can't be removed, so quorate recover is suggested", () => {
  const survivor = running("a", { status: { role: "candidate" }, report: { links: [] } });
  const anew = (id: string): AgentView => leaderless(id, { members: [], term: 0, committed: 0, applied: 0 });
  const advice = (...views: AgentView[]): string =>
    JSON.stringify(memberFindings("main", [survivor, ...views]));
  expect(advice(anew("b"), anew("c"))).toContain("lost for good: stop b, c, then quorate recover");
  expect(advice(anew("b"), silent("c"))).not.toContain("quorate recover");
});

test("members that answer, but tell their status too late, need not be started", () => {
  const late = ["b", "c"].map((id): AgentView => ({ ...running(id), groups: new Map() }));
  expect(groupFindings("main", [running("a"), ...late]).flatMap(({ toDo }) => toDo ?? [])).toEqual([
    `They count as missing because they did not tell their status in time. If they are busy or far away, give --timeout 10s. If their logs say that they wait for a repair: docs/why-stuck.md, "Their data is damaged".`,
  ]);
  const far = ["b", "c"].map((id): AgentView => ({ ...elsewhere(id), groups: new Map() }));
  expect(groupFindings("main", [running("a"), ...far])).toEqual(
    groupFindings("main", [running("a"), ...late]),
  );
});

test.each<[string, AgentView]>([
  ["has a contradicting log", running("b", { status: { contradiction } })],
  ["is suspended", { ...silent("b"), isHeld: true }],
  ["greets too late", { ...silent("b", false), why: silentAgent("127.0.0.1:7409", 1500).message }],
  ["falls silent", { ...silent("b", false), why: "No agent answers there: it was silent for 1500 ms." }],
  ["has a hanging disk", running("b", { report: { diskHangsMs: 5000 } })],
  ["lacks the group", { ...running("b", { report: { groups: [] } }), groups: new Map() }],
])("a needed voter that %s is neither late nor to be started", (_, view) => {
  const findings = groupFindings("main", [running("a", { status: { members: ["a", "b"] } }), view]);
  expect(findings.find(({ what }) => what.endsWith("missing: b"))?.toDo).toBe(
    "They run, but don't answer or take part, so they count as missing. Find out why.",
  );
});

test("a stopped voter is not said to run because another one refuses our keys", () => {
  const denied = notDone("DENIED", "It is not trusted.", "Give other keys.");
  const views = [running("a", { report: { links: [] } }), { ...unreached("b"), denied }, silent("c")];
  expect(groupFindings("main", views).find(isAboutQuorum)).toMatchObject({
    what: "1 of 3 voters here, 2 needed; not reached from here: b; missing: c",
    toDo: expect.stringMatching(/^Check the network to them, and whether they run: /) as string,
  });
});

test.each([silent("b", false), unreached("b")])(
  "an agent at $address that refuses our keys is not taken for stopped or cut off",
  (view) => {
    const denied = notDone("DENIED", "Its certificate has expired.", "Renew the keys.");
    const unlinked = running("a", { status: { members: ["a", "b"] }, report: { links: [] } });
    const views = [unlinked, { ...view, denied }];
    const findings = [
      ...clusterFindings(views),
      ...groupFindings("main", views),
      ...clusterFindings(views.slice(1)),
    ];
    expect(findings.flatMap(({ toDo }) => toDo ?? [])).toEqual([
      denied.hint,
      expect.stringMatching(/^They run: /),
      denied.hint,
    ]);
  },
);

test("an agent of the first version is checked, too, although it does not report a full disk", () => {
  const { diskFull: _, ...early } = running("b").groups.get("main") ?? {};
  const views = [
    running("a"),
    { ...running("b"), groups: new Map([["main", early]]) } as AgentView,
    running("c"),
  ];
  expect(issuesIn(groupFindings("main", views))).toEqual([]);
});

test("a stopped member's history does not say who is a member", () => {
  const stopped = running("b", { status: { contradiction, members: ["b"], committed: 700 } });
  const issues = issuesIn(memberFindings("main", [running("a"), stopped, running("c")]));
  expect(issues.filter((issue) => issue.includes("not a member"))).toEqual([]);
});
