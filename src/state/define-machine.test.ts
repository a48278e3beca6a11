import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { hex, recut, restore, StateLog } from "../../test/support/state-log.ts";
import { type ApplyContext, limits, MalformedError, runToEnd } from "../core/index.ts";
import { NotPlainError } from "../core/json.ts";
import { decodeAnswer } from "./answers.ts";
import { decodeResult } from "./calls.ts";
import { defineMachine, encodeCall, machineFrom } from "./define-machine.ts";
import { encodeQuestion } from "./envelope.ts";

interface Account {
  owner: string;
  cents: number;
  notes: string[];
}

interface Bank {
  accounts: Record<string, Account>;
  order: string[];
  total: number;
}

const bank = defineMachine({
  version: 1,
  initial: (): Bank => ({ accounts: {}, order: [], total: 0 }),
  commands: {
    open(state, { id, owner }: { id: string; owner: string }) {
      if (state.accounts[id] !== undefined) throw new Error("that account exists");
      state.accounts[id] = { owner, cents: 0, notes: [] };
      state.order.push(id);
      return state.accounts[id];
    },
    move(state, { from, to, cents }: { from: string; to: string; cents: number }) {
      // Writes before it checks, so the write must be undone.
      const source = state.accounts[from]!;
      source.cents -= cents;
      source.notes.push(`out ${cents}`);
      state.accounts[to]!.cents += cents;
      if (source.cents < 0) throw new Error("not enough");
      return source.cents;
    },
    put(state, { id, cents }: { id: string; cents: number }) {
      state.accounts[id]!.cents += cents;
      state.total += cents;
      return state.total;
    },
    close(state, id: string) {
      delete state.accounts[id];
      state.order.splice(state.order.indexOf(id), 1);
    },
    stamp: (_state, _nothing: undefined, context: ApplyContext) => [
      context.index,
      context.proposer,
      context.time,
    ],
  },
  queries: {
    cents: (state, id: string) => state.accounts[id]?.cents ?? null,
    all: (state) => state,
    when: (_state, _nothing: undefined, context: ApplyContext) => [context.index, context.time],
    meddle(state) {
      state.total = 1_000_000;
    },
  },
});

/** A machine in a log, with its commands called by name. */
class Subject {
  readonly log: StateLog;
  readonly #session: number;
  #sequence = 0;
  readonly #definition: Parameters<typeof machineFrom>[0];

  constructor(definition: Parameters<typeof machineFrom>[0]) {
    this.#definition = definition;
    this.log = new StateLog({ m: machineFrom(definition) });
    this.#session = this.log.open(1);
  }

  /** The result, or `rejected: why`. */
  call(name: string, argument?: unknown): unknown {
    const command = encodeCall(this.#definition, name, argument);
    this.#sequence += 1;
    const answer = this.log.command(this.#session, this.#sequence, command, { machine: "m" });
    if (answer.kind === "answered") return decodeResult(answer.bytes);
    return answer.kind === "rejected" ? `rejected: ${answer.message}` : answer.kind;
  }

  ask(name: string, argument?: unknown): unknown {
    const question = encodeQuestion("m", encodeCall(this.#definition, name, argument));
    const answer = decodeAnswer(this.log.state.query(question));
    if (answer.kind === "answered") return decodeResult(answer.bytes);
    return answer.kind === "rejected" ? `rejected: ${answer.message}` : answer.kind;
  }
}

function opened(): Subject {
  const subject = new Subject(bank);
  subject.call("open", { id: "a", owner: "ann" });
  subject.call("open", { id: "b", owner: "bob" });
  subject.call("put", { id: "a", cents: 100 });
  return subject;
}

describe("a custom machine", () => {
  it("runs its commands and queries, with plain data in and out", () => {
    const subject = opened();
    expect(subject.call("move", { from: "a", to: "b", cents: 30 })).toBe(70);
    expect(subject.ask("cents", "b")).toBe(30);
    expect(subject.ask("cents", "nobody")).toBeNull();
    expect(subject.call("close", "b")).toBeUndefined();
    expect(subject.ask("all")).toEqual({
      accounts: { a: { owner: "ann", cents: 70, notes: ["out 30"] } },
      order: ["a"],
      total: 100,
    });
  });

  it("S7: undoes everything that a command wrote before it threw", () => {
    const subject = opened();
    const before = subject.ask("all");
    expect(subject.call("move", { from: "b", to: "a", cents: 1 })).toBe("rejected: not enough");
    expect(subject.call("move", { from: "a", to: "nobody", cents: 1 })).toBe(
      "rejected: The machine threw a TypeError.",
    );
    expect(subject.call("open", { id: "a", owner: "eve" })).toBe("rejected: that account exists");
    expect(subject.ask("all")).toEqual(before);
  });

  it("gets the context of its entry; queries get that of the last command that took effect", () => {
    const subject = opened();
    const stamp = subject.call("stamp") as [number, string, number];
    expect(stamp[1]).toBe("ann");
    expect(subject.ask("when")).toEqual([stamp[0], stamp[2]]);
    subject.call("open", { id: "a", owner: "eve" });
    expect(subject.ask("when")).toEqual([stamp[0], stamp[2]]);
  });

  it("can't be changed by a query", () => {
    const subject = opened();
    expect(subject.ask("meddle")).toBe("rejected: A query can't change the state.");
    expect(subject.ask("all")).toMatchObject({ total: 100 });
  });

  it("has only the commands that it defines, not inherited properties", () => {
    const subject = opened();
    for (const name of ["constructor", "toString", "__proto__", "hasOwnProperty", "nothing"]) {
      expect(() => subject.call(name)).toThrow(expect.objectContaining({ code: "BAD_OPTION" }));
    }
    const unchecked = encodeCall({ ...bank, commands: { constructor: () => 1 } }, "constructor", undefined);
    const answer = subject.log.command(1, 4, unchecked, { machine: "m" });
    expect(answer).toMatchObject({
      kind: "rejected",
      message: "the machine has no command or query of that name",
    });
    const asCommand = subject.log.command(1, 5, encodeCall(bank, "cents", "a"), { machine: "m" });
    expect(asCommand.kind).toBe("rejected");
  });

  it("rejects duplicate names and invalid versions", () => {
    const both = { version: 1, initial: () => ({}), commands: { x: () => 1 }, queries: { x: () => 2 } };
    expect(() => defineMachine(both)).toThrow('"x" is both a command and a query');
    for (const version of [-1, 1.5, 2 ** 32, Number.NaN]) {
      expect(() => defineMachine({ ...both, queries: {}, version })).toThrow(
        expect.objectContaining({ code: "BAD_OPTION" }),
      );
    }
  });

  it("infers its types from the definition", () => {
    const counter = defineMachine({
      version: 1,
      initial: () => ({ n: 0 }),
      commands: { add: (state, by: number) => (state.n += by) },
      queries: { value: (state) => state.n },
    });
    const added: number = counter.commands.add({ n: 1 }, 2);
    expect(added).toBe(3);
    // @ts-expect-error -- a text can't be added
    const wrong = (): number => counter.commands.add({ n: 1 }, "2");
    expect(wrong).toBeTypeOf("function");
  });

  it("rejects an answer that is too large or not plain data, and undoes the command", () => {
    const strange = defineMachine({
      version: 1,
      initial: () => ({ n: 0 }),
      commands: {
        large: (state) => "x".repeat(limits.entryBytesMax + (state.n += 1)),
        later: (state) => {
          state.n += 1;
          return Promise.resolve(1);
        },
        fine: (state) => (state.n += 1),
      },
      queries: {},
    });
    const subject = new Subject(strange);
    expect(subject.call("large")).toBe("rejected: the answer is larger than an entry may be");
    expect(subject.call("later")).toMatch(/^rejected: An object has a class/);
    expect(subject.call("fine")).toBe(1);
  });

  it("may have a number as its state, which then never changes", () => {
    const seven = defineMachine({
      version: 1,
      initial: () => 7,
      commands: { nothing: () => null },
      queries: { get: (n) => n },
    });
    const subject = new Subject(seven);
    expect(subject.call("nothing")).toBeNull();
    expect(subject.ask("get")).toBe(7);
  });

  it("must have plain data as its initial state", () => {
    const dated = { version: 1, initial: () => ({ at: new Map() }), commands: {}, queries: {} };
    expect(() => machineFrom(dated)).toThrow("An object has a class");
  });
});

describe("snapshots and digests of a custom machine", () => {
  const act = fc.record({
    name: fc.constantFrom("open", "put", "move", "close"),
    id: fc.constantFrom("a", "b", "c"),
    to: fc.constantFrom("a", "b", "c"),
    cents: fc.integer({ min: -5, max: 20 }),
  });
  const play = (
    subject: Subject,
    { name, id, to, cents }: { name: string; id: string; to: string; cents: number },
  ): void => {
    const argument = {
      open: { id, owner: "o" },
      put: { id, cents },
      move: { from: id, to, cents },
      close: id,
    }[name];
    subject.call(name, argument);
  };

  it("S9, S10: a restored machine equals the original, and continues alike", async () => {
    await fc.assert(
      fc.property(fc.array(act, { maxLength: 25 }), fc.array(act, { maxLength: 10 }), (before, after) => {
        const subject = new Subject(bank);
        for (const each of before) play(subject, each);
        const restored = new Subject(bank);
        restored.log.state.restore(recut(subject.log.state.snapshot(), 17));
        expect(hex(restored.log.state.digest())).toBe(hex(subject.log.state.digest()));
        const at = subject.log.entries.length;
        for (const each of after) play(subject, each);
        for (const entry of subject.log.entries.slice(at)) restored.log.state.apply(entry, 0);
        expect(hex(restored.log.state.digest())).toBe(hex(subject.log.state.digest()));
        expect(JSON.stringify(restored.ask("all")), "the order of keys too").toBe(
          JSON.stringify(subject.ask("all")),
        );
      }),
      { numRuns: 60 },
    );
  });

  it("S10: a state is restored even if it has more values than one command may write", () => {
    const heap = defineMachine({
      version: 1,
      initial: () => ({ lists: [] as number[][] }),
      commands: { add: ({ lists }) => lists.push([...new Uint8Array(limits.jsonValuesMax / 2)]) },
      queries: { count: ({ lists }) => lists.length },
    });
    const [large, restored] = [machineFrom(heap), machineFrom(heap)];
    for (const index of [1, 2])
      large.apply({ name: "add", argument: undefined }, { index, time: 1, proposer: "a", random: () => 0 });
    restore(restored, large.snapshot());
    expect(restored.query({ name: "count", argument: undefined })).toBe(2);
  });

  it("S10: later commands do not change a snapshot", () => {
    const subject = opened();
    const digest = hex(subject.log.state.digest());
    const snapshot = subject.log.state.snapshot();
    subject.call("put", { id: "b", cents: 1 });
    const restored = new Subject(bank);
    restored.log.state.restore(snapshot);
    expect(hex(restored.log.state.digest())).toBe(digest);
  });

  it("S9: the digest follows the state, even if it was computed before", () => {
    const [asking, other] = [opened(), opened()];
    const before = hex(asking.log.state.digest());
    for (const subject of [asking, other]) subject.call("put", { id: "b", cents: 1 });
    expect(hex(asking.log.state.digest())).not.toBe(before);
    expect(hex(asking.log.state.digest())).toBe(hex(other.log.state.digest()));
  });

  it("S9: equal states have equal digests, whatever the order of their keys", () => {
    const flags = defineMachine({
      version: 1,
      initial: (): Record<string, number> => ({}),
      commands: { set: (state, name: string) => (state[name] = 1) },
      queries: {},
    });
    const keys = (order: readonly string[]): string => {
      const machine = machineFrom(flags);
      const context = { index: 5, proposer: "", time: 7, random: () => 0 };
      for (const name of order) machine.apply({ name: "set", argument: name }, context);
      return hex(machine.digest());
    };
    expect(keys(["a", "b"])).toBe(keys(["b", "a"]));
    expect(keys(["a"])).not.toBe(keys(["b"]));
  });

  it("S9: a rejected first command keeps the order of keys, since snapshots leave out an unused machine", () => {
    const machine = machineFrom({
      version: 1,
      initial: () => ({ a: 1, b: 1 }),
      commands: { take: (state: { a?: number }) => delete state.a && Number.NaN },
      queries: { keys: (state: object) => Object.keys(state) },
    });
    const context = { index: 5, proposer: "", time: 7, random: () => 0 };
    expect(() => machine.apply({ name: "take", argument: undefined }, context)).toThrow("not finite");
    expect(machine.query({ name: "keys", argument: undefined })).toEqual(["a", "b"]);
  });

  it("S11: invalid snapshots are rejected, and leave the state unchanged", () => {
    const machine = machineFrom(bank);
    machine.apply(
      { name: "open", argument: { id: "a", owner: "ann" } },
      { index: 1, time: 1, proposer: "ann", random: () => 0 },
    );
    const before = hex(machine.digest());
    const whole = recut(machineFrom(bank).snapshot(), 1 << 16)[0]!;
    for (let length = 0; length < whole.byteLength; length++) {
      expect(() => {
        restore(machine, [whole.subarray(0, length)]);
      }).toThrow(MalformedError);
    }
    expect(() => {
      restore(machine, [whole, Uint8Array.of(0)]);
    }).toThrow("left over");
    expect(hex(machine.digest())).toBe(before);
  });

  it("an older version is migrated, or rejected without `migrate`; a newer one is rejected", () => {
    const of = (
      version: number,
      migrate?: (old: unknown, from: number) => { n: number },
    ): ReturnType<typeof machineFrom> =>
      machineFrom({
        version,
        initial: () => ({ n: version }),
        commands: {},
        queries: { get: (s: { n: number }) => s.n },
        ...(migrate && { migrate }),
      });
    const migrating = of(3, (old, from) => ({ n: (old as { n: number }).n * 10 + from }));
    restore(migrating, of(2).snapshot());
    expect(migrating.query({ name: "get", argument: undefined })).toBe(22);
    expect(() => {
      restore(of(3), of(2).snapshot());
    }).toThrow("can't migrate");
    expect(() => {
      restore(of(1), of(2).snapshot());
    }).toThrow("a newer version");
  });
});

describe("arguments", () => {
  /** A minimal Standard Schema. */
  const schema = (validate: (value: unknown) => unknown): object => ({
    "~standard": { version: 1, vendor: "test", validate },
  });
  const withSchema = (add: unknown): Parameters<typeof encodeCall>[0] => ({
    version: 1,
    initial: () => ({ n: 0 }),
    commands: { add: (state: { n: number }, by: number) => (state.n += by) },
    queries: {},
    schemas: { add },
  });
  const positive = schema((value) =>
    typeof value === "number" && value > 0
      ? { value: value * 2 }
      : { issues: [{ message: "must be positive", path: ["by", { key: "amount" }] }, { message: "sorry" }] },
  );

  it("are validated when a call is proposed, and proposed as the schema returns them", () => {
    const subject = new Subject(withSchema(positive));
    expect(subject.call("add", 4)).toBe(8);
    expect(() => subject.call("add", -1)).toThrow(
      expect.objectContaining({
        code: "BAD_VALUE",
        outcome: "notDone",
        message: 'The argument of "add" is not valid: by.amount: must be positive; sorry.',
      }),
    );
  });

  it("S12: are not validated when a call is applied, because agents may have different schema versions", () => {
    const never = schema(() => {
      throw new Error("asked where it must not be");
    });
    const log = new StateLog({ m: machineFrom(withSchema(never)) });
    const call = encodeCall({ ...withSchema(positive), schemas: {} }, "add", -5);
    expect(log.command(log.open(1), 1, call, { machine: "m" }).kind).toBe("answered");
  });

  it.each<[string, unknown]>([
    ["an asynchronous schema", schema(() => Promise.resolve({ value: 1 }))],
    ["a schema that rejects", schema(() => Promise.reject(new Error("no URL")))],
    ["a schema that returns nothing", schema(() => undefined)],
  ])("with %s can't be checked", (_what, wrong) => {
    expect(() => encodeCall(withSchema(wrong), "add", 1)).toThrow(
      expect.objectContaining({ code: "BAD_OPTION" }),
    );
  });

  it.each<[string, unknown]>([
    ["a number", 7],
    ["an object without `~standard`", {}],
    ["an object without a validator", { "~standard": {} }],
  ])("can't have a schema that is %s", (_what, wrong) => {
    expect(() => defineMachine(withSchema(wrong))).toThrow(expect.objectContaining({ code: "BAD_OPTION" }));
  });

  it("may have a schema that is a function, like those of arktype", () => {
    const callable = Object.assign(
      () => 0,
      schema((value) => ({ value })),
    );
    expect(new Subject(withSchema(callable)).call("add", 3)).toBe(3);
  });

  it("that are not plain data are rejected before anything is proposed", () => {
    expect(() => encodeCall(bank, "close", new Map())).toThrow(
      expect.objectContaining({ code: "BAD_VALUE" }),
    );
    expect(() => encodeCall(bank, "put", { id: "a", cents: Number.NaN })).toThrow("not finite");
  });
});

it("handles the failure of a promise that a command returns", () => {
  const promise = Promise.reject(new Error("declined"));
  const handle = vi.spyOn(promise, "catch");
  const commands = { pay: () => promise as never };
  const machine = machineFrom(defineMachine({ version: 1, initial: () => 0, commands, queries: {} }));
  const context = { index: 1, time: 1, proposer: "ann", random: () => 0 };
  expect(() => machine.apply({ name: "pay", argument: null }, context)).toThrow(NotPlainError);
  expect(handle).toHaveBeenCalledOnce();
});

it("has the digest of its snapshot after a write that the rollback has missed", () => {
  type State = { user: { n: number }; last?: Partial<State> };
  const order = (state: State, n: number): void => {
    const own: Partial<State> = (state.last = {});
    state.last.user = state.user;
    own.user!.n = n;
    if (n < 0) throw new Error("too poor");
  };
  const machine = machineFrom({
    version: 1,
    initial: () => ({ user: { n: 0 } }),
    commands: { order },
    queries: {},
  });
  const context = { index: 1, time: 1, proposer: "ann", random: () => 0 };
  machine.apply({ name: "order", argument: 1 }, context);
  machine.digest();
  expect(() => machine.apply({ name: "order", argument: -1 }, context)).toThrow("too poor");
  expect(runToEnd(machine.restoring(machine.snapshot())).digest).toEqual(machine.digest());
});
