/**
 * Goal: members with different program versions compute the same state, and each entry is applied by the rules of its
 * index, whenever it is read. Method: the same log is applied by states that simulate earlier and later programs, also
 * from its start and from snapshots.
 */
import { describe, expect, it } from "vitest";
import { hex, StateLog, type StateOptions } from "../../test/support/state-log.ts";
import { type AnyStateMachine, ByteWriter, limits, type Rules, writeRules } from "../core/index.ts";
import { noVersion } from "../core/rules.ts";
import { decodeAnswer } from "./answers.ts";
import { callBytes, decodeResult } from "./calls.ts";
import { type Machine, machineFrom } from "./define-machine.ts";
import { encodeQuestion } from "./envelope.ts";
import type { ReplicatedState } from "./replicated.ts";
import { type TableMachineParts, TableMachine } from "./table.ts";

/** Adds numbers; from version 2 on, it adds twice as much. */
const first: Machine = {
  version: 1,
  initial: () => ({ n: 0 }),
  commands: { add: (state: { n: number }, by: number) => (state.n += by) },
  queries: { get: (state: { n: number }) => state.n },
};
const second: Machine = {
  ...first,
  version: 2,
  commands: { add: (state: { n: number }, by: number) => (state.n += 2 * by) },
  earlier: first,
};
/** Answers with the version that it follows. Version 2 came with the second rules. */
const table: TableMachineParts = {
  version: 2,
  since: [1, 2],
  commands: {
    ask: (rows, _fields, { version }) => {
      rows.set("n", { version });
      return version;
    },
  },
  queries: {},
};

const machines = (counter: Machine = second): Record<string, AnyStateMachine> => ({
  counter: machineFrom(counter),
  table: new TableMachine(table),
});
const log = (options: StateOptions = {}, counter?: Machine): StateLog =>
  new StateLog(machines(counter), options);

function follow(to: StateLog, rules: Rules): Uint8Array {
  const payload = new ByteWriter();
  writeRules(payload, rules);
  return to.append("rules", 0, 0, payload.finish());
}

const kinds = (counter: number): Rules["kinds"] =>
  new Map([
    ["", 1],
    ["counter", counter],
    ["table", 2],
  ]);

function add(to: StateLog, sequence: number): unknown {
  const answer = to.command(1, sequence, callBytes("add", 5), { machine: "counter" });
  return answer.kind === "answered" ? decodeResult(answer.bytes) : answer.kind;
}

function ask(to: StateLog, sequence: number): unknown {
  const answer = to.command(1, sequence, callBytes("ask", {}), { machine: "table" });
  return answer.kind === "answered" ? decodeResult(answer.bytes) : answer.kind;
}

function total(state: ReplicatedState): unknown {
  const answer = decodeAnswer(state.query(encodeQuestion("counter", callBytes("get", undefined))));
  return answer.kind === "answered" ? decodeResult(answer.bytes) : answer.kind;
}

describe("a command", () => {
  it("D58: shows that a kind is lacked, except under the first rules, and under rules that leave the kind out", () => {
    const logs = [new StateLog({}), new StateLog({}, { rules: 1 }), new StateLog({})];
    for (const each of logs) each.open(1);
    follow(logs[2]!, { number: 2, kinds: new Map([["", 1]]) });
    for (const each of logs) expect(add(each, 1)).toBe("unknownMachine");
    expect(logs.map(({ state }) => state.lackedKind)).toEqual(["counter", undefined, undefined]);
  });

  it("pitfall 72: S29: is applied by the rules of its index: at once, when the log is read again, and behind a snapshot", () => {
    const one = log({ rules: 1 });
    one.open(1);
    expect([add(one, 1), ask(one, 2)]).toEqual([5, 1]);
    const before = [...one.state.snapshot()];
    expect([add(one, 3), ask(one, 4)]).toEqual([10, 1]);
    follow(one, { number: 2, kinds: kinds(2) });
    expect([add(one, 5), ask(one, 6)]).toEqual([20, 2]);
    const again = log({ rules: 1 });
    for (const entry of one.entries) again.state.apply(entry, 0);
    const restored = log({ rules: 1 });
    restored.state.restore(before);
    for (const entry of one.entries.slice(restored.state.applied)) restored.state.apply(entry, 0);
    const latest = log({ rules: 1 });
    latest.state.restore(one.state.snapshot());
    for (const { state } of [again, restored, latest]) {
      expect(total(state)).toBe(20);
      expect(state.rules.inForce).toEqual(one.state.rules.inForce);
      expect(hex(state.digest())).toBe(hex(one.state.digest()));
    }
  });

  it.each([
    { rules: 1, first: "b" },
    { rules: 2, first: "a" },
  ])(
    "S29: that is a machine's first and is rejected reorders keys as rules $rules did",
    ({ rules, first: key }) => {
      const seats: Machine = {
        version: 1,
        initial: () => ({ a: 1, b: 1 }),
        commands: { add: (state: { a?: number }) => delete state.a && Number.NaN },
        queries: { get: (state: object) => Object.keys(state)[0] },
      };
      const one = log({ rules }, seats);
      one.open(1);
      expect(add(one, 1)).toBe("rejected");
      expect(total(one.state)).toBe(key);
    },
  );

  it("S29: that spreads its context gets the fields of the first release", () => {
    const commands = { add: (_state: object, _by: number, context: object) => Object.keys(context) };
    const one = log({ rules: 1 }, { ...first, commands });
    one.open(1);
    expect(add(one, 1)).toEqual(["index", "random"]);
  });

  it("S10: without effect leaves the same snapshot at a member that restored under the first rules", () => {
    const [one, restored] = [log({ rules: 1 }), log({ rules: 1 })];
    one.open(1);
    add(one, 9);
    restored.state.restore(one.state.snapshot());
    for (const member of [one, restored]) {
      follow(member, { number: 2, kinds: kinds(2) });
      add(member, 9);
    }
    expect([...restored.state.snapshot()].map(hex)).toEqual([...one.state.snapshot()].map(hex));
  });

  it("S30: a kind that a program gets after the first rules have ended does not change their end", () => {
    const one = log({ rules: 1 });
    one.open(1);
    add(one, 1);
    follow(one, { number: 2, kinds: kinds(2) });
    for (const snapshotAt of [0, 2, 3]) {
      const { state } = new StateLog({ ...machines(), later: machineFrom(second) }, { rules: 1 });
      for (const entry of one.entries) {
        state.apply(entry, 0);
        if (state.applied === snapshotAt) state.restore([...state.snapshot()]);
      }
      expect(hex(state.digest())).toBe(hex(one.state.digest()));
    }
  });

  it("S29: gives an earlier and a later program the same state while the group follows the earlier rules", () => {
    const [earlier, later] = [log({ rules: 1 }, first), log({ rules: 1 })];
    for (const member of [earlier, later]) {
      member.open(1);
      add(member, 1);
      member.command(1, 2, callBytes("nothing", 1), { machine: "counter" });
    }
    expect(hex(later.state.digest())).toBe(hex(earlier.state.digest()));
    expect([...later.state.snapshot()].map(hex)).toEqual([...earlier.state.snapshot()].map(hex));
  });

  it("S30: gets `unknownMachine` for a kind of state that the rules do not name, even if the program has it", () => {
    const named = { number: 2, kinds: new Map([["", 1]]) };
    const [without, having] = [new StateLog(), log()];
    for (const member of [without, having]) {
      member.open(1);
      follow(member, named);
    }
    expect([ask(without, 1), ask(having, 1)]).toEqual(["unknownMachine", "unknownMachine"]);
    expect(hex(having.state.digest())).toBe(hex(without.state.digest()));
    expect(having.state.rules.all.map(({ name, version }) => [name, version])).toEqual([
      ["", 1],
      ["@access", noVersion],
      ["counter", noVersion],
      ["table", noVersion],
    ]);
  });
});

describe("other rules", () => {
  it("S30: that this program does not know stop it at that entry, with its state unchanged", () => {
    for (const rules of [
      { number: 99, kinds: kinds(1) },
      { number: 2, kinds: kinds(3) },
      { number: 2, kinds: new Map([["other", 1]]) },
    ]) {
      const one = log();
      one.open(1);
      add(one, 1);
      expect(() => follow(one, rules)).toThrow(expect.objectContaining({ code: "DATA_VERSION" }));
      expect(total(one.state)).toBe(5);
    }
  });

  it("S30: that are invalid, or would be a downgrade, have no effect", () => {
    const one = log();
    one.open(1);
    follow(one, { number: 2, kinds: kinds(2) });
    expect(add(one, 1)).toBe(10);
    const { inForce } = one.state.rules;
    one.append("rules", 0, 0, Uint8Array.of(1, 2, 3));
    follow(one, { number: 1, kinds: kinds(2) });
    follow(one, { number: 2 });
    expect(one.state.rules.inForce).toBe(inForce);
    // Machines in use stay, at their current version.
    follow(one, { number: 2, kinds: new Map([["", 1]]) });
    expect(add(one, 2)).toBe(20);
    follow(one, { number: 2, kinds: kinds(1) });
    expect(add(one, 3)).toBe(30);
  });

  it("S30: with the number of the first rules have no effect, since a snapshot would lose them", () => {
    const [one, restored] = [log({ rules: 1 }), log({ rules: 1 })];
    one.open(1);
    follow(one, { number: 1, kinds: kinds(2) });
    restored.state.restore(one.state.snapshot());
    expect([ask(one, 1), ask(restored, 1)]).toEqual([1, 1]);
  });

  it("don't migrate a state again that a program without `earlier` has migrated", () => {
    const migrating = {
      ...first,
      version: 2,
      migrate: (old: unknown) => ({ n: 100 * (old as { n: number }).n }),
    };
    const [one, two, three] = [log({}, first), log({}, migrating), log({}, { ...migrating, earlier: first })];
    one.open(1);
    add(one, 1);
    two.state.restore(one.state.snapshot());
    three.state.restore(two.state.snapshot());
    follow(three, { number: 2, kinds: kinds(2) });
    expect(total(three.state)).toBe(500);
  });

  it("S30: stop an agent that lacks a machine only if its log or snapshot has used it", () => {
    const lacking = (): StateLog => new StateLog({}, { rules: 1, needs: "used" });
    const [unused, used, whole] = [lacking(), lacking(), log()];
    for (const each of [used, whole]) {
      each.open(1);
      add(each, 1);
    }
    for (const each of [unused, whole]) follow(each, { number: 2, kinds: kinds(2) });
    const refusal: unknown = expect.objectContaining({ code: "DATA_VERSION" });
    expect(() => follow(used, { number: 2, kinds: kinds(2) })).toThrow(refusal);
    expect(() => unused.state.restore(whole.state.snapshot())).toThrow(refusal);
  });

  it("S30: stop an agent that lacks a machine if its log has more unknown ones than it remembers", () => {
    const lacking = new StateLog({}, { rules: 1, needs: "used" });
    lacking.open(1);
    for (let count = 1; count <= limits.kindsOfStateMax; count++)
      lacking.command(1, count, callBytes("add", 5), { machine: `other ${count}` });
    const refusal: unknown = expect.objectContaining({ code: "DATA_VERSION" });
    expect(() => follow(lacking, { number: 2, kinds: kinds(2) })).toThrow(refusal);
  });

  it("need not name an added machine before it can be read", () => {
    const one = log();
    follow(one, { number: 2, kinds: new Map([["", 1]]) });
    expect(total(one.state)).toBe(0);
  });

  it("S29: make a custom machine migrate its state at the entry that introduces them", () => {
    const renamed: Machine = {
      version: 3,
      initial: () => ({ total: 0 }),
      commands: { add: (state: { total: number }, by: number) => (state.total += by) },
      queries: { get: (state: { total: number }) => state.total },
      earlier: second,
      migrate: (old, from) => ({ total: (old as { n: number }).n * 100 + from }),
    };
    const one = log({}, renamed);
    one.open(1);
    expect(add(one, 1)).toBe(5);
    follow(one, { number: 2, kinds: kinds(3) });
    expect(total(one.state)).toBe(502);
    expect(add(one, 2)).toBe(507);
    const restored = log({}, renamed);
    restored.state.restore(one.state.snapshot());
    expect(total(restored.state)).toBe(507);
  });

  it("S29: run each migration once, and none that is still to come", () => {
    const after = (earlier: Machine): Machine => {
      const version = earlier.version + 1;
      return {
        ...first,
        version,
        earlier,
        migrate: (old) => ({ n: 10 * (old as { n: number }).n + version }),
      };
    };
    const one = log({}, after(after(after(first))));
    one.open(1);
    add(one, 1);
    const totals = [2, 4].map((version) => {
      follow(one, { number: 2, kinds: kinds(version) });
      return total(one.state);
    });
    expect(totals).toEqual([52, 5234]);
  });

  it.each([0, 1])(
    "S30: that end the first ones keep an unnamed kind only if it has data: %i commands",
    (count) => {
      const one = log({ rules: 1 });
      one.open(1);
      if (count > 0) add(one, 1);
      one.state.restore([...one.state.snapshot()]);
      follow(one, { number: 2, kinds: new Map([["", 1]]) });
      expect(add(one, count + 1)).toBe(count > 0 ? 10 : "unknownMachine");
    },
  );

  it("stop an agent whose `migrate` fails, and name the machine and the cause", () => {
    const broken = { ...first, version: 3, migrate: () => JSON.parse("{") as unknown };
    const one = log({}, { ...broken, earlier: second });
    one.open(1);
    add(one, 1);
    expect(() => log({}, broken).state.restore(one.state.snapshot())).toThrow(/"counter".*JSON/);
    const message: unknown = expect.stringMatching(/"counter".*version 3.*JSON/);
    expect(() => follow(one, { number: 2, kinds: kinds(3) })).toThrow(
      expect.objectContaining({ code: "DATA_VERSION", message }),
    );
  });
});

describe("a machine that migrates without `earlier`", () => {
  const alone: Machine = { ...first, version: 2, migrate: (old) => old as { n: number } };
  const written = (counter: Machine, named = kinds(1)): StateLog => {
    const to = log({}, counter);
    to.open(1);
    add(to, 1);
    follow(to, { number: 2, kinds: named });
    return to;
  };
  const restored = (from: Machine, by: Machine, named = kinds(1)): ReplicatedState => {
    const { state } = log({}, by);
    state.restore(written(from, named).state.snapshot());
    return state;
  };

  it("has the same digest from the log as from an older snapshot", () => {
    for (const named of [kinds(1), new Map([["", 1]])])
      expect(hex(restored(first, alone, named).digest())).toBe(hex(written(alone, named).state.digest()));
  });

  it("still asks for new rules once it has `earlier`", () => {
    const counter = restored(alone, second).rules.all.find(({ name }) => name === "counter");
    expect(counter).toMatchObject({ version: 2, versionByRules: 1 });
  });
});
