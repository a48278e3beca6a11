/**
 * Goal: an agent's metrics are right, and match the docs and examples. Method: a running agent with tasks and leases.
 * `test/integration/monitoring.test.ts` tests with Prometheus itself.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";

import type { GroupHub } from "../agent/group-hub.ts";
import { notDone } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { GroupOptions } from "../driver/group-options.ts";
import type { GroupStatus } from "../net/gateway.ts";
import { stockMachines } from "../platform/stock-machines.ts";
import { ReplicatedState } from "../state/replicated.ts";
import { agentRoutes } from "./agent-routes.ts";
import { Exposition, metrics } from "./exposition.ts";
import { forEachGroup, hasLeader, metricsOf } from "./metrics.ts";
import { agentByHttp, type AgentByHttp } from "./test-agent-by-http.ts";

const read = (path: string): string =>
  readFileSync(fileURLToPath(new URL(`../../${path}`, import.meta.url)), "utf8");

let agent: AgentByHttp;
beforeAll(async () => {
  agent = await agentByHttp();
  return async () => agent.close();
});

const scrape = async (): Promise<string> => (await fetch(`${agent.url}/metrics`)).text();

/** Hosts a group until the test ends. */
function host(name: string, options: Partial<GroupOptions> = {}): GroupHub {
  const hub = agent.runtime.host({ name, mechanism: "raft", members: ["a"], machines: {}, ...options });
  onTestFinished(() => hub.close());
  return hub;
}

test("an agent counts what its groups hold, also where a name has quotes", async () => {
  await agent.ask("POST", "/v1/queues/say%20%22hi%22/tasks", { value: 1 });
  await agent.ask("PUT", "/v1/leases/one?claim=a&wait=1ms");
  await agent.ask("PUT", "/v1/leases/one?claim=b&wait=1ms");
  const text = await scrape();
  expect(text).toContain('quorate_queue_tasks{group="main",queue="say \\"hi\\"",state="ready"} 1\n');
  expect(text).toContain('quorate_group_info{group="main",mechanism="raft"} 1\n');
  expect(text).toMatch(/quorate_commit_seconds_bucket{group="main",le="\+Inf"} [3-9]\n/);
  for (const name of ["is_leader", "has_leader", "lease_holders", "lease_waiters", "leader_changes_total"])
    expect(text).toContain(`quorate_${name}{group="main"} 1\n`);
  expect(await Promise.all([scrape(), scrape()])).toEqual([
    expect.stringContaining('quorate_lease_holders{group="main"} 1\n'),
    expect.stringContaining('quorate_lease_holders{group="main"} 1\n'),
  ]);
});

test("tasks wait and leases expire in logged time, also if that is ahead of the agent's clock", async () => {
  const own = await agentByHttp();
  onTestFinished(async () => own.close());
  const ahead = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 3_600_000);
  await own.ask("POST", "/v1/queues/mail/tasks", { value: 1 });
  await own.ask("PUT", "/v1/leases/one?claim=a&ttl=20s");
  ahead.mockRestore();
  expect(await metricsOf(own.runtime)).toContain('quorate_lease_holders{group="main"} 1\n');
  // A mock of `performance.now` would move the clocks of the running agents, too.
  const text = await metricsOf(own.runtime, () => performance.now() + 30_000);
  expect(text).toContain('quorate_lease_holders{group="main"} 0\n');
  expect(Number(/queue_wait_seconds\{.*\} (.*)/.exec(text)?.[1])).toBeGreaterThanOrEqual(30);
});

test("a PBFT lease stays held while logged time waits for the agent's clock", async () => {
  const own = await agentByHttp();
  onTestFinished(async () => own.close());
  const ahead = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 3_600_000);
  await own.ask("PUT", "/v1/leases/one?group=signed&claim=a&ttl=20s");
  ahead.mockRestore();
  for (const laterMs of [0, 30_000]) {
    const text = await metricsOf(own.runtime, () => performance.now() + laterMs);
    expect(text).toContain('quorate_lease_holders{group="signed"} 1\n');
  }
});

test("a scrape reports a few hundred queues at a time, so that the agent can work in between", async () => {
  const own = await agentByHttp();
  onTestFinished(async () => own.close());
  for (let at = 0; at < 260; at += 20) {
    const paths = Array.from({ length: 20 }, (_, more) => `/v1/queues/q${at + more}/tasks`);
    await Promise.all(paths.map(async (path) => own.ask("POST", path, { value: 1 })));
  }
  const query = vi.spyOn(own.runtime.hub("main")!, "query");
  const pages: number[] = [];
  const add = vi.spyOn(Exposition.prototype, "add").mockImplementation((name) => {
    const page = query.mock.calls.length;
    if (name === "quorate_queue_wait_seconds") pages[page] = (pages[page] ?? 0) + 1;
  });
  onTestFinished(() => add.mockRestore());
  await metricsOf(own.runtime);
  expect(Object.values(pages)).toEqual([250, 10]);
});

test("an agent that is not a member does not report its copy of the state", async () => {
  host("other", { members: [], joining: true, machines: stockMachines() });
  const text = await scrape();
  expect(text).toContain('quorate_term{group="other"}');
  expect(text).not.toContain('quorate_gates_in_doubt{group="other"}');
});

test("voters without a link are counted", async () => {
  host("split", { members: ["a", "b", "c"] });
  const text = await scrape();
  expect(text).toContain('quorate_voters_unlinked{group="split"} 2\n');
  expect(text).toContain('quorate_voters_unlinked{group="main"} 0\n');
});

test("a group that an error has ended has no leader here, until it is opened again", async () => {
  host("closed").close();
  host("broken").failed(notDone("DATA_VERSION", "A state is missing.", "Add it."));
  expect((await scrape()).match(/^.*"(closed|broken)".*/gm)).toEqual([
    'quorate_has_leader{group="broken"} 0',
  ]);
  expect(await agent.ask("GET", "/readyz")).toMatchObject({ status: 503, code: "NOT_READY" });
  host("broken").close();
  expect(await agent.ask("GET", "/readyz")).toMatchObject({ status: 200 });
});

test("an agent is not ready while it replays its log, and stays ready if it lags later", async () => {
  const hub = agent.runtime.hub("main")!;
  const status = vi.spyOn(hub, "status").mockReturnValue({ ...hub.status()!, committed: 9, applied: 4 });
  const lastBefore = vi.spyOn(hub, "lastBefore", "get").mockReturnValue(5);
  onTestFinished(() => [status, lastBefore].forEach((spy) => spy.mockRestore()));
  expect(await agent.ask("GET", "/readyz")).toMatchObject({ status: 503, code: "NOT_READY" });
  lastBefore.mockReturnValue(4);
  expect(await agent.ask("GET", "/readyz")).toMatchObject({ status: 200 });
});

test.each(["/metrics", "/readyz"])("%s lets other work run between many groups", async (path) => {
  let hasYielded = false;
  setImmediate(() => (hasYielded = true));
  const seen = new Set<boolean>();
  const plain = host(`plain${path.length}`);
  const hub = (): GroupHub => {
    seen.add(hasYielded);
    return plain;
  };
  const { id, clients, syncTimes } = agent.runtime;
  const groups = Array.from({ length: 40 }, (_, at) => `g${at}`);
  const many = { id, clients, syncTimes, groups, failedGroups: [], hubs: [], links: [], hub };
  await agentRoutes
    .find((route) => route.path === path)!
    .run({ agent: many } as never)
    .catch(() => {});
  expect([...seen]).toEqual([false, true]);
});

test.each([
  [0, 32],
  [100, 9],
  [60_000, 3],
])("if other work takes %i ms a turn, a visit to 1,000 groups takes %i turns", async (otherMs, turns) => {
  let turn = 0;
  const now = vi.spyOn(performance, "now").mockImplementation(() => turn * otherMs);
  onTestFinished(() => now.mockRestore());
  const names = Array.from({ length: 1000 }, (_, at) => `g${at}`);
  const visits = new Map<string, number>();
  let next: NodeJS.Immediate | undefined;
  await forEachGroup(names, (name) => {
    visits.set(name, turn);
    clearImmediate(next);
    next = setImmediate(() => turn++);
  });
  expect([...visits.keys()]).toEqual(names);
  expect(new Set(visits.values()).size).toBe(turns);
});

test("each state that is used says how near it is to its limit", async () => {
  await agent.ask("PUT", "/v1/motions/first", { question: "Go?", choices: ["yes", "no"], voters: ["ann"] });
  const text = await scrape();
  // The motion, and the head of the table.
  expect(text).toContain(`quorate_state_fill_ratio{kind="motions",group="main"} ${2 / limits.motionsMax}\n`);
  expect(text).not.toContain('quorate_state_fill_ratio{kind="motions",group="signed"}');
});

test("an agent whose disk hangs is not ready", async () => {
  const syncingMs = vi.spyOn(agent.runtime.syncTimes, "syncingMs");
  onTestFinished(() => syncingMs.mockRestore());
  syncingMs.mockReturnValue(6000);
  expect(await agent.ask("GET", "/readyz")).toMatchObject({ status: 503, code: "NOT_READY" });
  syncingMs.mockReturnValue(1500);
  expect(await agent.ask("GET", "/readyz")).toMatchObject({ status: 200 });
});

test("a member without an election timeout has no leader after a long silence", () => {
  const voter = {
    mechanism: "raft",
    self: "b",
    leader: "a",
    members: ["a", "b"],
    electionPriority: 1,
    lagMs: 6000,
  };
  const changes = [{}, { members: ["a"], lagMs: 10 }, { members: ["a"] }, { electionPriority: 0 }];
  expect(changes.map((change) => hasLeader({ ...voter, ...change } as unknown as GroupStatus))).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

test("docs/monitoring.md has the same help text for each metric as the agent", () => {
  const rows = [...read("docs/monitoring.md").matchAll(/^\| `([a-z_]+)` +\| (.*?) +\|$/gm)];
  expect(rows.map(([, name, help]) => [name, help])).toEqual(
    Object.entries(metrics).map(([name, [, help]]) => [name, help]),
  );
});

test.each(["alerts.yml", "dashboard.json"])("examples/monitoring/%s uses only metrics that exist", (file) => {
  const names = read(`examples/monitoring/${file}`).match(/\b(?:quorate|process)_\w+/g) ?? [];
  expect(names.length).toBeGreaterThan(10);
  for (const name of names) expect(Object.keys(metrics)).toContain(name.replace(/_bucket$/, ""));
});

test("docs/monitoring.md covers each alert", () => {
  const alerts = [...read("examples/monitoring/alerts.yml").matchAll(/alert: (\w+)/g)].map(
    ([, name]) => name,
  );
  const told = read("docs/monitoring.md").match(/`Quorate\w+`/g) ?? [];
  expect(told.map((name) => name.replaceAll("`", ""))).toEqual(expect.arrayContaining(alerts));
  expect(told).toHaveLength(alerts.length);
});

test("a PBFT member that complains has no leader, even if it names itself", () => {
  const primary = { mechanism: "pbft", self: "a", leader: "a" };
  const having = (...complaining: readonly string[]): boolean => {
    const standings = ["a", "b"].map((id) => ({ id, complains: complaining.includes(id) }));
    return hasLeader({ ...primary, standings } as unknown as GroupStatus);
  };
  expect([having(), having("b"), having("a")]).toEqual([true, true, false]);
});

test("probes and scrapes take no digest, which may read a whole state", async () => {
  using digest = vi.spyOn(ReplicatedState.prototype, "digest");
  for (const path of ["/readyz", "/metrics"]) await (await fetch(agent.url + path)).text();
  expect(digest).not.toHaveBeenCalled();
  expect(await agent.ask("GET", "/v1/status")).toHaveProperty("groups.0.digest.length", 32);
  expect(digest).toHaveBeenCalled();
});
