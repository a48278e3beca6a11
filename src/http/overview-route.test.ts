/** Goal: the page's data is fresh, can be searched, and blocks no agent. Method: requests to a real agent, and the parts alone. */
import { expect, onTestFinished, test, vi } from "vitest";

import type { ReadCall } from "../faces/options.ts";
import type { CallerGroup } from "./callers.ts";
import { CachedWork } from "./overview-route.ts";
import { inSteps, rowsIn } from "./overview.ts";
import { agentByHttp } from "./test-agent-by-http.ts";

test("a search looks at names and at arguments as they are shown, and not at times", async () => {
  const agent = await agentByHttp();
  onTestFinished(async () => agent.close());
  const digits = String(Date.now()).slice(0, 2);
  for (const [name, args] of [
    [`refund:${digits}`, null],
    ["pay", { cents: 555 }],
  ] as const)
    await agent.ask("POST", `/v1/gates/${name}/begin`, { args, approvers: ["ann"] });
  for (const [search, name] of [
    [digits, `refund:${digits}`],
    ["555", "pay"],
    ["Cents", "pay"],
  ])
    expect(await agent.ask("GET", `/v1/overview?search=${search}`)).toMatchObject({
      approvals: { rows: [{ name }] },
    });
});

test("the agent works between the steps of a long list", async () => {
  const rows = Array.from({ length: 1001 }, (_, at) => at);
  const events: string[] = [];
  setImmediate(() => events.push("other work"));
  const results = await inSteps(rows, (some) => {
    events.push("step");
    return some;
  });
  expect(results).toEqual(rows);
  expect(events).toEqual(["step", "other work", "step", "step"]);
});

test("the agent works between the locks, and between the tasks of many queues", async () => {
  const inOneTurn = { lock: 0, queue: 0 };
  const most = { ...inOneTurn };
  const count = (kind: keyof typeof most): readonly never[] => {
    if (inOneTurn[kind] === 0) setImmediate(() => (inOneTurn[kind] = 0));
    most[kind] = Math.max(most[kind], ++inOneTurn[kind]);
    return [];
  };
  const lock = Object.defineProperty({ waiting: 0 }, "holders", { get: () => count("lock") });
  const listOf = (length: number, row: object) => ({ list: async () => Array.from({ length }, () => row) });
  const state = { leases: listOf(2000, lock), queues: listOf(100, { name: "mail", dead: 1 }) };
  const hub = {
    status: () => ({ leader: "a" }),
    kinds: new Map(Object.keys(state).map((kind) => [kind, kind])),
  };
  const queues = {
    ask: async (_query: string, _argument: object, { at }: ReadCall) => {
      expect(at, "a round trip for each step would take seconds between regions").toBe("local");
      return { tasks: count("queue") };
    },
  };
  await rowsIn({ hub, log: { state }, queues } as unknown as CallerGroup);
  expect(most).toEqual({ lock: 500, queue: 4 });
});

test("an agent that stood still during a read does not keep its result for long", async () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const cache = new CachedWork<string>();
  const interrupted = cache.get(async () => "old", 1);
  now.mockReturnValue(60_000);
  await interrupted;
  expect(await cache.get(async () => "new", 1)).toBe("old");
  now.mockReturnValue(70_000);
  expect(await cache.get(async () => "new", 2)).toBe("new");
});
