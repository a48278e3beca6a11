import { expect, onTestFinished, test, vi } from "vitest";
import type { SessionId } from "../coding/session-name.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import { areaFace } from "../faces/leases/area-face.ts";
import { makeMachines } from "../faces/make-machines.ts";
import { queueFace } from "../faces/queues/queue-face.ts";
import { standardState } from "../faces/state-kinds.ts";
import { type Participant, SmallWorld } from "../faces/test-world.ts";
import { within } from "../platform/within.ts";
import { gateTools, voteTools } from "./decision-tools.ts";
import { hostGone, ToolRunner, type McpOptions } from "./server.ts";
import { type Open, ToolSession } from "./session.ts";
import type { Tool, ToolContext } from "./tool.ts";
import { workTools } from "./work-tools.ts";

test("a call that found no agent says to repeat it, once the agent runs again", async () => {
  const open = vi
    .fn<Open>()
    .mockRejectedValueOnce(notDone("CANNOT_CONNECT", "No agent runs.", "Start one."))
    .mockResolvedValueOnce({ [Symbol.asyncDispose]: async () => {} } as unknown as Awaited<ReturnType<Open>>);
  const caller = new ToolRunner({ open, kind: "agent", idleMs: 1, waitMs: 1 } as unknown as McpOptions);
  const answer = await caller.call({} as Tool, {}, new AbortController().signal);
  expect(answer).toEqual({ text: "Quorate had stopped, and runs again. Repeat the call.", isError: true });
});

async function answerTo(error: Error, tool = {} as Tool): Promise<string> {
  const open = vi.fn<Open>().mockRejectedValue(error);
  const caller = new ToolRunner({ open, kind: "agent", idleMs: 1, waitMs: 1 } as unknown as McpOptions);
  return (await caller.call(tool, {}, new AbortController().signal)).text;
}

test("if an agent can't start, the model hears what the user can do", async () => {
  const failure = { message: "The port is taken.", hint: "Choose another." };
  const error = Object.assign(new Error(failure.message), { failure });
  expect(await answerTo(error)).toBe("The port is taken. Tell the user: Choose another.");
});

test.each(gateTools)(
  "an unknown outcome of $name does not point to who, which shows no gates",
  async (tool) => {
    const error = new QuorateError("LEASE_LOST", "Another run was allowed.", {
      outcome: "unknown",
      hint: "",
    });
    expect(await answerTo(error, tool)).toMatch(/Ask the user .* quorate gates$/);
  },
);

test("take_area reports the areas that it took, even if the group fails right after", async () => {
  const list = vi
    .fn<() => Promise<unknown>>()
    .mockResolvedValueOnce([])
    .mockRejectedValue(notDone("TIMEOUT", "No answer.", ""));
  const areas = { list, tryAcquire: async () => ({ kind: "held", lease: { areas: ["db:"] } }) };
  const context = {
    session: { state: { areas }, areas: new Map(), areaLine: new Set() },
    tree: { cleanAmong: async () => new Set() },
    cancelled: new AbortController().signal,
  } as unknown as ToolContext;
  const take = workTools.find(({ name }) => name === "take_area")!;
  expect(await take.run({ areas: ["db:"], intent: "Migrate" }, context)).toMatch(/^You have db:.*there.$/);
  // A subagent may ask for what another one has.
  list.mockResolvedValueOnce([]);
  expect(await take.run({ areas: ["db:users"], intent: "Drop" }, context)).toContain("had some of this");
});

test.each(
  [[true], [true, true], [true, false], [false, true]].flatMap((cancels) =>
    [true, false].map((wait) => ({ cancels, wait })),
  ),
)("take_area keeps an area unless all calls are cancelled after the grant: %j", async ({ cancels, wait }) => {
  const unreleased = new Set<object>();
  const grant = (): object => {
    const lease = { areas: ["db:"], release: async () => void unreleased.delete(lease) };
    unreleased.add(lease);
    return lease;
  };
  const calls = cancels.map(() => new AbortController());
  const held = new Map<string, unknown>();
  const list = async (): Promise<unknown> => {
    await new Promise((resolve) => setImmediate(resolve));
    for (const [at, call] of calls.entries()) if (held.size > 0 && cancels[at] === true) call.abort();
    return [];
  };
  // Calls that wait together get the same lease. Others get one each.
  const shared = wait && grant();
  const areaLine = { has: () => false, wait: async () => shared };
  const tryAcquire = async () => ({ kind: "held", lease: grant() });
  const session = { state: { areas: { list, tryAcquire } }, areas: held, areaLine };
  const tree = { cleanAmong: async () => new Set() };
  const take = workTools.find(({ name }) => name === "take_area")!;
  const input = { areas: ["db:"], intent: "Migrate", wait };
  await Promise.all(
    calls.map(async ({ signal }) =>
      take.run(input, { session, tree, cancelled: signal } as unknown as ToolContext),
    ),
  );
  expect([...unreleased]).toEqual([...held.values()]);
  expect(held.size).toBe(cancels.includes(false) ? 1 : 0);
});

test.each([
  [true, "No.", "Task 7 is done."],
  [false, undefined, "Task 7 is not done: another call"],
])(
  "task_done reports the outcome (%s) of another call that is ending the task",
  async (isDone, failed, words) => {
    const task = { isEnding: true, acknowledge: async () => isDone, giveBack: async () => {} };
    const session = { tasks: new Map([[7, { task }]]), lostTasks: new Map() };
    expect(await run("task_done", { id: 7, failed }, session)).toContain(words);
  },
);

async function run(name: string, input: Record<string, unknown>, session: object): Promise<string> {
  const context = { session, cancelled: new AbortController().signal } as unknown as ToolContext;
  return [...workTools, ...gateTools, ...voteTools].find((tool) => tool.name === name)!.run(input, context);
}

test("a model that still waits at a gate hears neither that it has begun, nor that nothing was done", async () => {
  const gates = { once: async () => new Promise(() => {}) };
  const session = { state: { gates }, gates: new Map(), beginning: new Set() };
  void run("once_begin", { name: "pay" }, session);
  expect(await run("once_begin", { name: "pay" }, session)).toMatch(/^DON'T RUN/);
  const late = notDone("TIMEOUT", "Another runs it.", "");
  expect(await answerTo(late, gateTools[0])).toMatch(/^Another runs it. Don't run the action now/);
});

test("under a policy, a model does not hear that people were asked to approve", async () => {
  const gates = { once: async () => ({ kind: "asked", missing: ["ann"], statements: "still needs ann" }) };
  const session = { state: { gates }, gates: new Map(), beginning: new Set() };
  expect(await run("once_begin", { name: "pay" }, session)).toMatch(/still needs ann. Nobody was asked/);
});

test("a lost lock that has yet to expire is not the model's turn", async () => {
  const leases = { get: async () => ({ holders: [{ holder: "claude-1" }] }) };
  const session = {
    name: "claude-1",
    state: { leases },
    locks: new Map(),
    lockLine: { wait: async () => {} },
  };
  expect(await run("lock", { name: "merge" }, session)).toMatch(/^Not yet. You are in line/);
});

test("a model that runs under quorate lock does not wait for that lock", async () => {
  vi.stubEnv("QUORATE_WITHIN", within("lease", "merge", 7)["QUORATE_WITHIN"]);
  onTestFinished(() => void vi.unstubAllEnvs());
  const lockLine = { wait: async () => {}, leave: vi.fn<() => void>() };
  const lockWhileHeldBy = async (token: number): Promise<string> => {
    const leases = { get: async () => ({ holders: [{ holder: "ann", token }] }) };
    return run("lock", { name: "merge" }, { state: { leases }, locks: new Map(), lockLine });
  };
  expect(await lockWhileHeldBy(8)).toMatch(/^Not yet: ann has merge/);
  expect(await lockWhileHeldBy(7)).toMatch(/^You can't get merge/);
  expect(lockLine.leave).toHaveBeenCalledOnce();
});

test("a model that waits for a task hears of those that its session has not finished", async () => {
  const queues = { claim: async () => {}, get: async () => ({ claimed: 1, blocked: 1, delayed: 0 }) };
  const next = async (tasks: Map<number, object>) => run("next_task", {}, { state: { queues }, tasks });
  expect(await next(new Map())).toContain("1 waiting. Call again");
  expect(await next(new Map([[7, {}]]))).toContain("Your session has not finished task 7");
});

test("a model does not hear that no task is open if one became ready just after its claim", async () => {
  const queues = {
    claim: async () => {},
    get: async () => ({ ready: 1, claimed: 0, blocked: 0, delayed: 0 }),
  };
  expect(await run("next_task", {}, { state: { queues }, tasks: new Map() })).toContain(
    "Call next_task again",
  );
});

test.each([
  ["arrived", /^Task \d+ is done/],
  ["was lost", /^Too late/],
])("a model whose report %s in an outage learns what became of its task", async (report, words) => {
  const world = new SmallWorld(makeMachines({ ...standardState }));
  const { client, connection } = world.join("ann");
  const queues = queueFace(client, "queues");
  const lease = { release: async () => {} };
  const areas = { list: async () => [], tryAcquire: async () => ({ kind: "held", lease }) };
  const open = async () => ({ log: { state: { areas, queues } } });
  const session = await ToolSession.open(open as unknown as Open, { kind: "agent" } as SessionId);
  const id = await world.during(100, queues.enqueue("tasks", "rename login"));
  await world.during(100, run("next_task", { queue: "tasks" }, session));
  const decide = world.decide.bind(world);
  vi.spyOn(world, "decide").mockImplementationOnce((command) => {
    connection.cut();
    return report === "arrived" ? decide(command) : new Uint8Array();
  });
  await expect(world.during(11_000, run("task_done", { id }, session))).rejects.toThrow("in time");
  expect(session.takeLost()).toEqual([`task ${id}`]);
  connection.mend();
  expect(await world.during(1000, run("task_done", { id }, session))).toMatch(words);
  await expect(run("task_done", { id }, session)).rejects.toThrow("not yours");
});

/** A model with a task, whose session has ended in an outage. The group's time leaves out that outage. */
async function afterLongOutage(callsAtMs: readonly number[]) {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const world = new SmallWorld(makeMachines({ ...standardState }));
  const joined: Participant[] = [];
  const open = async () => {
    if (joined.some(({ connection }) => connection.isCut)) throw notDone("CANNOT_CONNECT", "No agent.", "");
    const participant = world.join(`client-${joined.length}`);
    participant.catchUp();
    joined.push(participant);
    const { client } = participant;
    const state = { areas: areaFace(client, "areas"), queues: queueFace(client, "queues") };
    return { log: { state }, [Symbol.asyncDispose]: async () => client.closeGracefully() };
  };
  const runner = new ToolRunner({ open, kind: "agent", waitMs: 20_000 } as unknown as McpOptions);
  const pass = async (ms: number): Promise<void> => {
    for (let leftMs = ms; leftMs > 0; leftMs -= 50)
      await world.pass(50).then(() => vi.advanceTimersByTime(50));
  };
  const call = async (name: string, input: Record<string, unknown>, ms = 500): Promise<string> => {
    const tool = workTools.find((each) => each.name === name)!;
    const [{ text }] = await Promise.all([runner.call(tool, input, new AbortController().signal), pass(ms)]);
    return text;
  };
  await call("add_tasks", { tasks: ["rename login"], queue: "tasks" });
  const id = Number(/^Task (\d+) is yours/.exec(await call("next_task", { queue: "tasks" }))![1]);
  const startMs = world.nowMs;
  for (const { connection } of joined) connection.cut();
  for (const atMs of callsAtMs) {
    await pass(startMs + atMs - world.nowMs);
    await call("unlock", { name: "merge" }, 10_000);
  }
  world.changeLeader();
  for (const { connection } of joined) connection.mend();
  return { id, call, pass };
}

test.each([[[22_000]], [[11_000, 22_000]]])(
  "a task outlasts the session that an outage ends, with calls at %j ms",
  async (callsAtMs) => {
    const { id, call } = await afterLongOutage(callsAtMs);
    expect(await call("task_done", { id })).toBe(`Task ${id} is done.`);
    expect(await call("next_task", { queue: "tasks" })).toBe("tasks has no open tasks.");
  },
);

test("the task of an ended session expires unless the model reports it", async () => {
  const { id, call, pass } = await afterLongOutage([22_000]);
  await pass(11_000);
  expect(await call("task_done", { id })).toMatch(/^Too late/);
  expect(await call("next_task", { queue: "tasks" })).toContain("attempt 2");
});

test("a model that gets its lost task again can give it back", async () => {
  const { id, call, pass } = await afterLongOutage([22_000]);
  await pass(11_000);
  expect(await call("next_task", { queue: "tasks" })).toContain(`Task ${id} is yours`);
  expect(await call("task_done", { id, failed: "No." })).toContain("is given back");
});

test.each(["vote_cast", "vote_result"])(
  "%s does not act on another vote that took the name",
  async (name) => {
    let openedAt = 0;
    const motions = {
      open: async () => ({ kind: "open" }),
      get: async () => ({ name: "m", question: "Drop the table?", openedAt: (openedAt += 1) }),
    };
    const session = { state: { motions }, votes: new Map() };
    await run("vote_open", { name: "m", question: "Drop the table?" }, session);
    expect(await run(name, { name: "m", choice: "yes" }, session)).toMatch(/^No.* is gone.*Drop the table/);
  },
);

test("of subagents that ask for one lock, only the first hears that it has it", async () => {
  const session = { state: {}, locks: new Map(), lockLine: { wait: async () => ({ token: 7 }) } };
  const lock = async () => run("lock", { name: "merge" }, session);
  const answers = [...(await Promise.all([lock(), lock()])), await lock()];
  expect(answers.map((answer) => answer.split(" the lock")[0])).toEqual([
    "You have",
    "Your session already has",
    "Your session already has",
  ]);
});

test("a ballot without the name of its vote is said not to count", async () => {
  const motions = { list: async () => [] };
  expect(await run("vote_cast", { choice: "yes" }, { state: { motions } })).toMatch(/^Not counted/);
});

test.each([
  [{ kind: "running", token: 7 }, "Call once_finish again"],
  [{ kind: "running", token: 8, by: "bob" }, "bob has begun it again"],
  [{ kind: "ran", by: "bob", receipt: "r-2" }, 'done by bob. Receipt: "r-2"'],
  [{ kind: "open" }, "counts as not done"],
])("a late receipt that finds the gate %o is not said to be recorded", async (gate, words) => {
  const gates = { resolve: async () => false, get: async () => gate };
  const context = { session: { state: { gates }, gates: new Map() }, runs: new Map([["pay", 7]]) };
  const answer = gateTools[1]!.run({ name: "pay", outcome: "done" }, context as unknown as ToolContext);
  expect(await answer).toContain(words);
});

test.each([
  [{ kind: "inDoubt", token: 7 }, "nobody runs it again"],
  [{ kind: "running", token: 8 }, "it may run again"],
  [undefined, "it may run again"],
])("a model that is unsure, and finds the gate %o, hears that %s", async (gate, words) => {
  const session = { state: { gates: { get: async () => gate } }, gates: new Map() };
  const context = { session, runs: new Map([["pay", 7]]), cancelled: {} } as unknown as ToolContext;
  expect(await gateTools[1]!.run({ name: "pay", outcome: "unsure" }, context)).toContain(words);
});

test("a session that has lost its name stays connected until the group can hear that it left a gate", async () => {
  const lease = { remainingMs: 0 };
  const areas = { list: async () => [], tryAcquire: async () => ({ kind: "held", lease }) };
  let answer!: () => void;
  const gates = {
    once: async () => Promise.reject(notDone("TIMEOUT", "No answer.", "")),
    get: async () => new Promise<void>((resolve) => (answer = resolve)),
  };
  const disconnect = vi.fn<() => Promise<void>>();
  const open = async () => ({ log: { state: { areas, gates } }, [Symbol.asyncDispose]: disconnect });
  const session = await ToolSession.open(open as unknown as Open, {
    kind: "agent",
    id: "1",
    side: "server",
    pid: undefined,
  });
  await expect(run("once_begin", { name: "pay" }, session)).rejects.toThrow("No answer.");
  await session.close();
  expect(disconnect).not.toHaveBeenCalled();
  answer();
  await new Promise((resolve) => setImmediate(resolve));
  expect(disconnect).toHaveBeenCalled();
});

test("a call that hangs is answered five seconds after its wait, and takes nothing later", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const areas = { list: async () => [], tryAcquire: async () => ({ kind: "held", lease }) };
  const lease = { signal: new AbortController().signal };
  const open = async () => ({ log: { state: { areas } } });
  const caller = new ToolRunner({ open, kind: "agent", waitMs: 3000 } as unknown as McpOptions);
  const hangs = vi.fn<Tool["run"]>(async () => new Promise(() => {}));
  const answer = caller.call({ run: hangs } as unknown as Tool, {}, new AbortController().signal);
  vi.advanceTimersByTime(8000);
  await new Promise((resolve) => process.nextTick(resolve));
  expect((await answer).text).toMatch(/^Quorate has not answered within 8 s. It is unknown whether/);
  await new Promise((resolve) => process.nextTick(resolve));
  expect(hangs.mock.calls[0]![1].cancelled.aborted).toBe(true);
});

test("an answer names what was lost while its call waited", async () => {
  const lease = { signal: new AbortController().signal };
  const areas = { list: async () => [], tryAcquire: async () => ({ kind: "held", lease }) };
  const open = async () => ({ log: { state: { areas } } });
  const caller = new ToolRunner({ open, kind: "agent", waitMs: 3000 } as unknown as McpOptions);
  const waits: Tool["run"] = async (_input, { session }) => {
    session.areas.set("", { areas: ["src"], remainingMs: 0 } as never);
    // Another call has just finished this task.
    session.tasks.set(7, { task: { isOver: true, isEnding: true } } as never);
    return "You have the lock.";
  };
  const { text } = await caller.call({ run: waits } as Tool, {}, new AbortController().signal);
  expect(text).toMatch(/^You no longer hold src: .*\nYou have the lock.$/);
});

test("while another session starts the agents, the model is not told to stop them", async () => {
  const locked = Object.assign(new Error("They are running."), {
    failure: { code: "DATA_LOCKED", message: "They are running.", hint: "Stop them." },
  });
  expect(await answerTo(locked)).toMatch(/Repeat the call. If that fails too, tell the user: Stop them.$/);
});

/** A session with one area, in fake time. Reading `remainingMs` while it is unconfirmed would end it. */
async function holdingAnArea(idleMs: number) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const lease = {
    areas: ["src"],
    isUnconfirmed: false,
    get remainingMs() {
      return this.isUnconfirmed ? 0 : 1;
    },
  };
  const areas = { list: async () => [], tryAcquire: async () => ({ kind: "held", lease: {} }) };
  const open = async () => ({ log: { state: { areas } }, [Symbol.asyncDispose]: async () => {} });
  const runner = new ToolRunner({ open, kind: "agent", waitMs: 3000, idleMs } as unknown as McpOptions);
  const call = async (act: (session: ToolSession) => unknown = () => {}): Promise<string> => {
    const acts: Tool["run"] = async (_input, { session }) => (act(session), "Done.");
    const answer = runner.call({ run: acts } as Tool, {}, new AbortController().signal);
    await vi.advanceTimersByTimeAsync(5000);
    return (await answer).text;
  };
  await call((session) => session.areas.set("", lease as never));
  return { lease, areas, runner, call };
}

test("after a sleep before or during a call, a session waits a moment for its renewals", async () => {
  const { lease, call } = await holdingAnArea(60_000);
  const sleep = (): void => {
    lease.isUnconfirmed = true;
    setTimeout(() => (lease.isUnconfirmed = false), 1000);
  };
  sleep();
  expect([await call(), await call(sleep)]).toEqual(["Done.", "Done."]);
  expect(await call(() => (lease.isUnconfirmed = true))).toMatch(/^You no longer hold src/);
});

test("a sleep does not count as idle time", async () => {
  const { runner, call } = await holdingAnArea(60_000);
  const check = async (times: number, everyMs: number): Promise<string> => {
    for (let left = times; left > 0; left--)
      await vi.advanceTimersByTimeAsync(everyMs).then(async () => runner.check());
    return call();
  };
  expect(await check(2, 3_600_000)).toBe("Done.");
  expect(await check(60, 1000)).toMatch(/^You no longer hold src/);
});

test("a session is not idle because the group can't say when its last hook ran", async () => {
  const { areas, runner, call } = await holdingAnArea(6000);
  await vi.advanceTimersByTimeAsync(2000);
  vi.spyOn(areas, "list").mockRejectedValueOnce(notDone("TIMEOUT", "No answer.", ""));
  await runner.check();
  expect(await call()).toBe("Done.");
  await vi.advanceTimersByTimeAsync(2000);
  await runner.check();
  expect(await call()).toMatch(/^You no longer hold src/);
});

test("closing waits for an earlier close, so that the server does not exit before all is released", async () => {
  const { runner, call } = await holdingAnArea(60_000);
  const events: string[] = [];
  const close = async () => new Promise((end) => setTimeout(end, 100)).then(() => events.push("released"));
  await call((session) => Object.assign(session, { close }));
  void runner.close();
  void runner.close().then(() => events.push("exit"));
  await vi.advanceTimersByTimeAsync(100);
  expect(events).toEqual(["released", "exit"]);
});

test("a signal that came while the server was loading ends it", async () => {
  expect(await Promise.race([hostGone(AbortSignal.abort()), Promise.resolve("serves on")])).toBeUndefined();
});

test("a call that is under way when the host leaves opens no new session, which would keep what it takes", async () => {
  const host = new AbortController();
  const runner = new ToolRunner({ kind: "agent", idleMs: 1, waitMs: 1 } as unknown as McpOptions);
  const session = { isOver: false, takeLost: () => [], close: async () => {}, awaitRenewals: async () => {} };
  const leave = async (): Promise<void> => {
    host.abort();
    await runner.close();
  };
  using open = vi.spyOn(ToolSession, "open");
  open.mockResolvedValue(session as unknown as ToolSession);
  open.mockResolvedValueOnce({ ...session, isOver: true, awaitRenewals: leave } as unknown as ToolSession);
  await runner.call({ run: async () => "taken" } as unknown as Tool, {}, host.signal);
  expect(open).toHaveBeenCalledTimes(1);
});
