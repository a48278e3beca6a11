/** Goal: `once` keeps its promise for tools of any shape. `test/integration/frameworks.test.ts` has the real frameworks. */
import { expect, onTestFinished, test, vi } from "vitest";

import { temporaryFolder } from "../../test/support/runtime.ts";
import { Agent } from "../api/agent-face.ts";
import { createConsensus } from "../api/create-consensus.ts";
import { ClientPool } from "../client/client-pool.ts";
import { gateFace } from "../faces/gates/gate-face.ts";
import { NothingDone } from "../faces/gates/gate-hold.ts";
import { gates } from "../faces/state-kinds.ts";
import { SmallWorld } from "../faces/test-world.ts";
import { deniedError } from "../net/gateway.ts";
import { gateParts, TableMachine } from "../state/index.ts";
import { once } from "./index.ts";

test("a tool runs again only after NothingDone or notRun from look; a streaming tool is drained", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const failures = [new NothingDone(), new Error("no answer")];
  let [runs, isKnown] = [0, false];
  const tool = {
    async *execute(_input: object) {
      runs += 1;
      yield "begun";
      if (failures.length > 0) throw failures.shift()!;
      yield new Date(0);
    },
  };
  const look = async () => (isKnown ? ("notRun" as const) : undefined);
  const wrapped = once(tool, { key: () => "mail", look, gates: group.state.gates });

  await expect(wrapped.execute({})).rejects.toThrow(NothingDone);
  await expect(wrapped.execute({})).rejects.toThrow("no answer");
  await expect(wrapped.execute({})).rejects.toThrow("may have taken effect");
  isKnown = true;
  await expect(wrapped.execute({})).resolves.toEqual(new Date(0));
  await expect(wrapped.execute({})).resolves.toBe("1970-01-01T00:00:00.000Z");
  expect(runs).toBe(3);
  expect(() => once({}, { key: () => "" })).toThrow("not a tool");
});

test("other arguments are refused, also if `bind` is asynchronous", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const options = { key: () => "pay", bind: async (cents: number) => cents, gates: group.state.gates };
  const pay = once({ execute: async (cents: number) => cents }, options);
  await pay.execute(1);
  await expect(pay.execute(999)).rejects.toThrow("other arguments, and that call may have taken effect");
});

test("a tool runs with its input as it was at the call", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const input = { orders: [{ id: 0 }], at: new Date(0) };
  const tool = { execute: async ({ orders, at }: typeof input) => [orders[0]!.id, at === input.at] };
  const key = ({ orders }: typeof input): string => `pay:${orders[0]!.id}`;
  const pay = once(tool, { key, gates: group.state.gates });
  const calls = [1, 2].map(async (id) => pay.execute(Object.assign(input.orders[0]!, { id }) && input));
  expect(await Promise.all(calls)).toEqual([
    [1, true],
    [2, true],
  ]);
});

test.each([{ approvers: ["ann"] }, { bind: ["cents"] }, { look: true }])("%j is refused at once", (more) => {
  const options = { key: () => "pay", ...more } as never;
  expect(() => once({ execute: () => {} }, options)).toThrow(Object.keys(more)[0]);
});

test("if `bind` finds none of its inner fields, all arguments count", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const bind = ({ amount }: { amount?: number }): object => ({ pay: { amount } });
  const pay = once(
    { execute: async (input: object) => input },
    { key: () => "pay", bind, gates: group.state.gates },
  );
  await pay.execute({ cents: 1 });
  await expect(pay.execute({ cents: 2 })).rejects.toThrow("other arguments");
});

test("if `bind` finds none of its fields, all arguments count", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  type Input = { readonly amount: number; readonly cents?: number };
  const bound = (key: string, bind: (input: Input) => unknown) =>
    once(
      { execute: async ({ amount }: Input) => amount },
      { key: () => key, bind, gates: group.state.gates },
    );
  for (const pay of [
    bound("value", ({ cents }) => cents),
    bound("object", ({ cents }) => ({ cents })),
    bound("list", ({ cents }) => [cents]),
  ]) {
    expect([await pay.execute({ amount: 900 }), await pay.execute({ amount: 900 })]).toEqual([900, 900]);
    await expect(pay.execute({ amount: 5 })).rejects.toThrow("other arguments");
  }
  // `bind` may leave out secrets.
  const sent = vi.spyOn(group.state.gates, "once");
  await bound("secret", ({ cents }) => cents).execute({ amount: 900 });
  expect(Object.keys(sent.mock.calls[0]![1] as object)).toEqual(["sha256"]);
  for (const [at, picked] of [null, {}, { order: 1, coupon: undefined }].entries()) {
    const pay = bound(`fixed ${at}`, () => picked);
    expect([await pay.execute({ amount: 900 }), await pay.execute({ amount: 5 })]).toEqual([900, 900]);
  }
});

test("a LangChain tool that also has a method `execute` runs once, by either method", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  let runs = 0;
  const run = async () => (runs += 1);
  const pay = once({ _call: run, execute: run }, { key: () => "pay", gates: group.state.gates });
  expect([await pay["_call"](), await pay["_call"](), await pay.execute()]).toEqual([1, 1, 1]);
});

test("a LangChain runnable is refused, not taken for a tool of @openai/agents", () => {
  expect(() => once({ lc_runnable: true, invoke: () => {} }, { key: () => "pay" })).toThrow("not a tool");
});

test("a tool of Strands is refused: its agent does not call `invoke`, so it would run unguarded", () => {
  expect(() => once({ invoke: () => {}, stream: () => {} }, { key: () => "pay" })).toThrow("not a tool");
});

test("a tool whose result has no JSON is said to have run", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const response: Record<string, unknown> = {};
  response["request"] = { response };
  for (const [key, result] of Object.entries({ response, id: 1n })) {
    const pay = once({ execute: async () => result }, { key: () => key, gates: group.state.gates });
    await expect(pay.execute()).rejects.toThrow("has run");
  }
});

test.each(["abortSignal", "cancelSignal", "signal"])(
  "a call stops waiting for approval at the framework's %s",
  async (name) => {
    await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
    await group.state.gates.once("pay", 1, () => 1, { approvers: ["ann"], whenAsked: "return" });
    const tool = { execute: async (cents: number, _options: object) => cents };
    const pay = once(tool, { key: () => "pay", gates: group.state.gates });
    await expect(pay.execute(1, { [name]: AbortSignal.timeout(20) })).rejects.toMatchObject({
      code: "ABORTED",
    });
  },
);

test("an answer of `look` without `ran` leaves the gate in doubt", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const answers = [false, { error: "no such refund" }, { ran: undefined }];
  const options = { key: () => "pay", look: async () => answers.shift() as never, gates: group.state.gates };
  const pay = once({ execute: async () => Promise.reject(new Error("no answer")) }, options);
  await expect(pay.execute()).rejects.toThrow("no answer");
  await expect(pay.execute()).rejects.toThrow("may have taken effect");
  await expect(pay.execute()).rejects.toMatchObject({ cause: { code: "BAD_OPTION" } });
  await expect(pay.execute()).resolves.toBeNull();
});

test("the options of a tool of @openai/agents show the model a refusal, and no other error", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const options = { key: () => "pay", gates: group.state.gates };
  const tool = { parameters: {}, execute: async () => Promise.reject(new Error("secret")) };
  const pay = once<typeof tool & { errorFunction?: (context: null, error: unknown) => string }>(
    tool,
    options,
  );
  const answer = async () => pay.execute().catch((error: unknown) => pay.errorFunction?.(null, error));
  expect(await answer()).toBe("An error occurred while running the tool. Please try again.");
  expect(await answer()).toContain("ask the user to check");
  expect(once({ ...tool, errorFunction: null }, options).errorFunction).toBeNull();
});

test("with @openai/agents, the model hears why Quorate can't run the tool, but not the tool's own errors", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const tool = { parameters: {}, execute: async () => Promise.reject(deniedError("secret")) };
  const pay = once<typeof tool & { errorFunction?: (context: null, error: unknown) => string }>(tool, {
    key: () => "pay",
    gates: group.state.gates,
  });
  const answer = async () => pay.execute().catch((error: unknown) => pay.errorFunction?.(null, error));
  expect(await answer()).not.toContain("secret");
  await group.close();
  expect(await answer()).toMatch(/closed.* Tell the user: /);
});

test("with @openai/agents, a tool whose result can't be kept is not said to have failed", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const tool = { parameters: {}, execute: async () => 1n };
  const pay = once<typeof tool & { errorFunction?: (context: null, error: unknown) => string }>(tool, {
    key: () => "pay",
    gates: group.state.gates,
  });
  const answer = await pay.execute().catch((error: unknown) => pay.errorFunction?.(null, error));
  expect(answer).toMatch(/has run.*Don't try again/);
});

test("the function keeps its name, after which @openai/agents names the tool", () => {
  expect(once({ execute: Math.abs }, { key: () => "pay" }).execute.name).toBe("abs");
});

test("an approver's refusal tells the model not to try again, also with @openai/agents", async () => {
  const world = new SmallWorld({ gates: new TableMachine(gateParts) });
  const join = (name: string) => gateFace(world.join(name).client, "gates");
  const [bot, ann] = [join("bot"), join("ann")];
  const execute = async (_cents: number) => "paid";
  await world.during(50, bot.once("pay", 5, execute, { approvers: ["ann"], whenAsked: "return" }));
  const tool: { execute: typeof execute; errorFunction?: (context: null, error: unknown) => string } =
    Object.assign({ execute }, { parameters: {} });
  const pay = once(tool, { key: () => "pay", gates: bot });
  const answer = pay.execute(5).catch((error: unknown) => pay.errorFunction?.(null, error));
  await world.during(50, ann.refuse("pay", "too much"));
  expect(await world.during(50, answer)).toContain("ann has refused pay (too much). Don't try again");
});

test("arguments that JSON would blur are refused, since no approver could see them", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const pay = once(
    { execute: async (_input: object) => "paid" },
    { key: () => "pay", gates: group.state.gates },
  );
  for (const lost of [new Set(["tv"]), new Map([["tv", 1]]), Number.NaN, 1n])
    await expect(pay.execute({ items: lost })).rejects.toThrow("Not run: the arguments of pay hold");
  class Price {
    readonly cents = 5;
  }
  const items = [null, new Price(), Uint8Array.of(1)];
  await expect(pay.execute({ at: new Date(0), note: undefined, items })).resolves.toBe("paid");
});

test("if `look` fails, the model still hears that the tool may have taken effect", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const cause = new Error("the bank is down");
  const fail = async () => Promise.reject(cause);
  const pay = once({ execute: fail }, { key: () => "pay", look: fail, gates: group.state.gates });
  await expect(pay.execute()).rejects.toBe(cause);
  await expect(pay.execute()).rejects.toThrow("may have taken effect");
  await expect(pay.execute()).rejects.toMatchObject({ cause });
});

test("a finished tool of @openai/agents gives the model the whole advice, however long the key", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const tool = { type: "function", invoke: async (_context: null, _text: string): Promise<unknown> => 1n };
  const pay = once(tool, { key: () => "k".repeat(200), gates: group.state.gates });
  expect(await pay.invoke(null, "{}")).toMatch(/has run.*Don't try again/);
  expect(await pay.invoke(null, "{}")).toMatch(/may have taken effect.*Don't try again/);
});

test("a finished tool of @openai/agents that throws still ends the run, and tells the model nothing", async () => {
  await using group = createConsensus("raft", "a", [], { state: { gates: gates() } });
  const error = new Error("401 for the key sk-secret");
  const tool = { type: "function", invoke: async (_context: null, _text: string) => Promise.reject(error) };
  const pay = once(tool, { key: () => "pay", gates: group.state.gates });
  await expect(pay.invoke(null, "{}")).rejects.toBe(error);
  expect(await pay.invoke(null, "{}")).toContain("may have taken effect");
});

test("calls without `gates` share a connection, until one of them gets an error of ours", async () => {
  const dataDir = temporaryFolder();
  Agent.init({ id: "a", dataDir });
  await using agent = await Agent.start({ id: "a", dataDir, listen: "127.0.0.1:0" });
  await agent.group("main", { mechanism: "raft", members: ["a"], state: { gates: gates() } }).ready();
  vi.stubEnv("QUORATE_DATA", dataDir);
  const close = vi.spyOn(ClientPool.prototype, "close");
  onTestFinished(() => {
    close.mockRestore();
    vi.unstubAllEnvs();
  });
  let finish = (): void => {};
  const long = once(
    { execute: async () => new Promise<void>((resolve) => (finish = resolve)) },
    { key: () => "long" },
  ).execute();
  const pay = once(
    { execute: async (order: number) => order },
    { key: (order: number) => "p".repeat(order) },
  );
  expect(await Promise.all([1, 2, 3].map(async (order) => pay.execute(order)))).toEqual([1, 2, 3]);
  await expect(pay.execute(0)).rejects.toMatchObject({ code: "BAD_OPTION" });
  expect(close).not.toHaveBeenCalled();
  await pay.execute(4);
  expect(close).toHaveBeenCalledOnce();
  finish();
  await long;
  expect(close).toHaveBeenCalledTimes(2);
});
