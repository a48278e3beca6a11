/** Runs the suite on our own machines, and shows that each of its tests fails for a machine with the matching flaw. */
import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it, test } from "vitest";
import { encodeText, type Prng, type StateMachine } from "../core/index.ts";
import {
  defineMachine,
  encodeMapFilter,
  type Json,
  leaseParts,
  type Machine,
  machineFrom,
  type MachineCall,
  type MapCommand,
  mapCommandCodec,
  mapCommands,
  mapMachine,
  type MapQuestion,
  mapQuestionCodec,
  mapQuestions,
  queueParts,
  TableMachine,
  type TableMachineParts,
} from "../state/index.ts";
import { runStateMachineTests, type StateMachineSubject } from "./state-machines.ts";
import { failures, withFlaw } from "./test-failures.ts";

function mapCommand(prng: Prng): MapCommand {
  const key = `k${prng.between(1, 9)}`;
  const value = encodeText(JSON.stringify(prng.between(0, 3)));
  const bytes = prng.pick([
    mapCommands.put(key, value),
    mapCommands.delete(key),
    mapCommands.cas(key, prng.between(0, 20), value),
    mapCommands.transact(
      [],
      [
        { key, value },
        { key: "other", value },
        { key: "k0", value },
      ],
    ),
    mapCommands.transact([{ key, version: prng.between(0, 20) }], [{ key }, { key: "k0", value }]),
  ]);
  return mapCommandCodec.decode(bytes);
}

function mapQuestion(prng: Prng): MapQuestion {
  const key = `k${prng.between(1, 9)}`;
  const bytes = prng.pick([mapQuestions.get(key), mapQuestions.range({ kind: "prefix", prefix: "k" })]);
  return mapQuestionCodec.decode(bytes);
}

describe("the map", () => {
  runStateMachineTests(test, {
    create: mapMachine,
    command: mapCommand,
    question: mapQuestion,
    filter: encodeMapFilter("k"),
    seeds: 4,
  });
});

type Call = readonly [name: string, argument: (prng: Prng) => Json];

/** A test subject for a table machine with these commands and questions. */
function ofRows(
  parts: TableMachineParts,
  commands: readonly Call[],
  questions: readonly Call[],
): StateMachineSubject<MachineCall, Json | undefined, MachineCall, Json | undefined> {
  const callOf = (calls: readonly Call[], prng: Prng): MachineCall => {
    const [name, argument] = prng.pick(calls);
    return { name, argument: argument(prng) };
  };
  return {
    create: () => new TableMachine(parts),
    command: (prng) => callOf(commands, prng),
    question: (prng) => callOf(questions, prng),
    filter: encodeMapFilter(""),
    seeds: 4,
  };
}

const person = (prng: Prng): string => prng.pick(["ann", "bob", "cyd"]);
const anyName = (prng: Prng): string => prng.pick(["x", "y", ""]);
const someMs = (prng: Prng): number => prng.between(0, 9000);

describe("leases", () => {
  const claim = (prng: Prng): Json => ({
    name: anyName(prng),
    claim: person(prng),
    ttlMs: someMs(prng),
    turn: 0,
  });
  const acquire = (prng: Prng): Json => {
    const given = { name: anyName(prng), claim: person(prng), ttlMs: someMs(prng) };
    return { ...given, waitMs: someMs(prng), places: prng.between(0, 2), turn: prng.between(0, 200) };
  };
  runStateMachineTests(
    test,
    ofRows(
      leaseParts,
      [
        ["acquire", acquire],
        ["acquire", acquire],
        ["renew", claim],
        ["release", claim],
      ],
      [
        ["get", (prng) => ({ name: anyName(prng) })],
        ["list", () => ({})],
      ],
    ),
  );
});

describe("queues", () => {
  const task = (prng: Prng): Json => {
    const given = { name: anyName(prng), value: prng.between(0, 9), key: prng.pick(["", "a"]) };
    return { ...given, delayMs: someMs(prng), attemptsMax: prng.between(0, 2) };
  };
  const worker = (prng: Prng): Json => {
    return { name: anyName(prng), worker: person(prng), ttlMs: someMs(prng), waitMs: someMs(prng) };
  };
  const letter = (prng: Prng): Json => ({ name: anyName(prng), id: prng.between(1, 200) });
  runStateMachineTests(
    test,
    ofRows(
      queueParts,
      [
        ["enqueue", task],
        ["claim", worker],
        ["claim", worker],
        ["leave", worker],
        ["look", letter],
        ["retry", letter],
        ["remove", letter],
      ],
      [
        ["get", (prng) => ({ name: anyName(prng) })],
        ["list", () => ({})],
        ["dead", (prng) => ({ name: anyName(prng), after: prng.between(-1, 9) })],
      ],
    ),
  );
});

const tomorrow = Date.now() + 86_400_000;

const stock = defineMachine({
  version: 1,
  initial: () => ({ items: {} as Record<string, number>, taken: 0 }),
  commands: {
    add: (state, { item, count }: { item: string; count: number }) => {
      state.items[item] = (state.items[item] ?? 0) + count;
    },
    take: (state, { item, count }: { item: string; count: number }) => {
      const left = (state.items[item] ?? 0) - count;
      state.taken += 1;
      if (left < 0) throw new Error(`There are no ${count} of ${item}.`);
      state.items[item] = left;
      return left;
    },
    draw: (state, _argument: undefined, context) => {
      state.taken += Math.floor(context.random() * 10) + (context.time % 7);
      return state.taken;
    },
  },
  queries: { left: (state, item: string) => state.items[item] ?? 0 },
});

type PlainMachine = StateMachine<MachineCall, Json | undefined, MachineCall, Json | undefined>;

const ofStock: StateMachineSubject<MachineCall, Json | undefined, MachineCall, Json | undefined> = {
  create: () => machineFrom(stock),
  command: (prng) => {
    const name = prng.pick(["add", "take", "draw"]);
    const argument = { item: prng.pick(["bolts", "nuts"]), count: prng.between(1, 5) };
    return { name, argument: name === "draw" ? undefined : argument };
  },
  question: (prng) => ({ name: "left", argument: prng.pick(["bolts", "nuts", "screws"]) }),
};

describe("a machine over plain data", () => {
  runStateMachineTests(test, { ...ofStock, seeds: 4 });
});

describe("a machine with numbers that a changed bit only spells differently, a date and a timer", () => {
  const epoch = new Date(0);
  const unusual = defineMachine({
    version: 1,
    initial: () => ({ amounts: [1.1 * 1.1, ...Array<number>(30).fill(1e21)] }),
    commands: { check: () => epoch instanceof Date && typeof performance.mark === "function" },
    queries: { left: () => 0 },
  });
  const command = (): MachineCall => ({ name: "check", argument: undefined });
  runStateMachineTests(test, {
    ...ofStock,
    create: () => machineFrom(unusual),
    command,
    commands: 1,
    seeds: 4,
  });
});

describe("a machine in its third version, which deletes a key and then throws", () => {
  const sell = (state: { items: Record<string, number> }, { item }: { item: string }) => {
    delete state.items[item];
    throw new Error("The shop is closed.");
  };
  const commands = { ...stock.commands, take: sell };
  const third = { ...stock, version: 3, commands, earlier: { ...stock, version: 2, earlier: stock } };
  runStateMachineTests(test, { ...ofStock, create: () => machineFrom(third), commands: 10, seeds: 10 });
});

type Flaw = (machine: PlainMachine) => Partial<PlainMachine>;

const draw: MachineCall = { name: "draw", argument: undefined };
const anyContext = { index: 1, proposer: "ann", time: 0, random: () => 0.5 };

const versionsOf = (parts: Partial<Machine>): PlainMachine =>
  withFlaw(machineFrom({ ...stock, version: 2, earlier: stock, ...parts }), {});

/** For each test of the suite, the flaw that must fail it. */
const flaws: Readonly<Record<string, Readonly<Record<string, Flaw>>>> = {
  "answers depend only on commands, not on clocks, random numbers or the machine": {
    "it uses Math.random": (machine) => ({
      apply: (command, context) => (Math.random() < 0.2 ? 1 : machine.apply(command, context)),
    }),
    "it reads a clock": (machine) => ({
      apply: (command, context) => [machine.apply(command, context) ?? null, new Date().getFullYear()],
    }),
    "it reads the time of day": () => ({ query: () => new Date().getUTCHours() }),
    "it reads the date as text": () => ({ query: () => Date().slice(0, 15) }),
    "it sorts by the local locale": (machine) => ({
      apply: (command, context) => {
        machine.apply(command, context);
        return ["i", "ı"].toSorted((one, other) => one.localeCompare(other));
      },
    }),
    "it formats numbers by the local locale": (machine) => ({
      query: (question) => new Intl.NumberFormat().format(Number(machine.query(question)) + 0.5),
    }),
    "it uses the local time zone": (machine) => ({
      apply: (command, context) => {
        machine.apply(command, context);
        return new Date(context.time).getHours();
      },
    }),
    "its digest sorts by the local locale": (machine) => ({
      digest: () => machine.digest().with(0, "i".localeCompare("ı")),
    }),
    "it draws random numbers until one fits": (machine) => ({
      apply: (command, context) => {
        let level = 0;
        while (Math.random() < 0.5) level += 1;
        return [machine.apply(command, context) ?? null, level];
      },
    }),
    "it reads a clock when the logged time jumps": (machine) => ({
      clockWasSet: () => {
        machine.apply(draw, { ...anyContext, time: new Date().getFullYear() });
      },
    }),
  },
  "older versions, and the change to the newest, give every agent the same state": {
    "its migration reads a clock": () =>
      versionsOf({ migrate: () => ({ items: {}, taken: new Date().getTime() }) }),
    "its migration drops what has expired by its clock": () =>
      versionsOf({ migrate: (old) => (Date.now() < tomorrow ? old : { items: {}, taken: 0 }) }),
    "its earlier version answers with Math.random": () =>
      versionsOf({ earlier: { ...stock, commands: { draw: () => Math.random() } } }),
    "its earlier version uses Math.random": () =>
      versionsOf({ earlier: { ...stock, initial: () => ({ items: {}, taken: Math.random() }) } }),
  },
  "a refused command changes nothing": {
    "it throws after it has changed the state": (machine) => ({
      apply: (command, context) => {
        const answer = machine.apply(command, context);
        if (context.index % 5 === 0) throw new Error("on second thoughts, no");
        return answer;
      },
    }),
  },
  "a question changes nothing": {
    "a query of defineMachine assigns": () =>
      withFlaw(
        machineFrom({ ...stock, queries: { left: (state: { taken: number }) => (state.taken = 0) } }),
        {},
      ),
    "a query applies a command": (machine) => ({
      query: (question) => {
        machine.apply(draw, anyContext);
        return machine.query(question);
      },
    }),
  },
  "the digest tells different states apart": {
    "it is always the same": () => ({ digest: () => new Uint8Array(16) }),
  },
  "a snapshot restores the state, however it is cut into pieces": {
    "install does nothing": (machine) => ({
      *restoring(pieces) {
        const { digest } = yield* machine.restoring(pieces);
        return { digest, install: () => {} };
      },
    }),
    "it can't restore its initial state": (machine) => {
      const initial = Buffer.concat([...machine.snapshot()]);
      return {
        restoring: (pieces) => {
          const whole = Buffer.concat([...pieces]);
          return machine.restoring(whole.equals(initial) ? [] : [whole]);
        },
      };
    },
    "restoring announces another digest": (machine) => ({
      *restoring(pieces) {
        return { ...(yield* machine.restoring(pieces)), digest: new Uint8Array(16) };
      },
    }),
    "it lacks what only queries read": (machine) => {
      let last = "";
      return {
        apply: (command, context) => {
          last = JSON.stringify(command);
          return machine.apply(command, context);
        },
        query: () => last,
      };
    },
    "it lacks what a jump of the logged time has changed": (machine) => {
      let jumpedAt = 0;
      return {
        clockWasSet: (time) => void (jumpedAt = time),
        apply: (command, context) => [machine.apply(command, context) ?? null, jumpedAt],
      };
    },
  },
  "a snapshot does not change after it was taken": {
    "it is created lazily": (machine) => ({
      *snapshot() {
        yield* machine.snapshot();
      },
    }),
  },
  "a damaged snapshot is rejected or has another digest, and does not change the state": {
    "it is installed before its digest is checked": (machine) => ({
      *restoring(pieces) {
        const restored = yield* machine.restoring(pieces);
        restored.install();
        return restored;
      },
    }),
    "its digest leaves out a part of the state": (machine) => ({
      digest: () => new Uint8Array(16),
      *restoring(pieces) {
        return { ...(yield* machine.restoring(pieces)), digest: new Uint8Array(16) };
      },
    }),
  },
  "every codec decodes what it has encoded": {
    "numbers are halved as they are read": ({ answers }) => ({
      answers: withFlaw(answers, { decode: (bytes) => Math.floor(Number(answers.decode(bytes)) / 2) }),
    }),
    "decodeAt ignores where a command ends": ({ commands }) => ({
      commands: withFlaw(commands, { decodeAt: (bytes, from) => commands.decode(bytes.subarray(from)) }),
    }),
  },
  "invalid bytes are rejected with a MalformedError": {
    "the decoder throws a RangeError": ({ commands }) => ({
      commands: withFlaw(commands, {
        decode: (bytes) => {
          try {
            return commands.decode(bytes);
          } catch {
            throw new RangeError("out of bounds");
          }
        },
      }),
    }),
  },
  "some commands are accepted": {
    "it refuses all": () => ({
      apply: () => {
        throw new Error("unknown command");
      },
    }),
  },
};

/** Titles of the tests that a machine with that flaw fails. */
async function failedBy(flaw: Flaw, only?: string): Promise<string[]> {
  const create = (): PlainMachine => {
    const machine = machineFrom(stock);
    return withFlaw(machine, flaw(machine));
  };
  return failures(
    (collect) => runStateMachineTests(collect, { ...ofStock, create, commands: 60, seeds: 2 }),
    only,
  );
}

describe("a machine with a flaw fails the test for that flaw", () => {
  it("none without a flaw", async () => {
    expect(await failedBy(() => ({}))).toEqual([]);
  });

  for (const [title, ofTest] of Object.entries(flaws)) {
    for (const [what, flaw] of Object.entries(ofTest)) {
      it(`${title}: ${what}`, async () => {
        expect(await failedBy(flaw, title)).toContain(title);
      });
    }
  }

  it("none with an earlier version and a sound migration", async () => {
    const title = Object.keys(flaws).find((each) => each.startsWith("older versions"));
    expect(await failedBy(() => versionsOf({ migrate: (old) => old }), title)).toEqual([]);
  });

  it("a map that keeps its history after `moveTo` fails", async () => {
    const create = () => withFlaw(mapMachine(), { moveTo: () => {} });
    const subject = {
      create,
      command: mapCommand,
      question: mapQuestion,
      filter: encodeMapFilter("k"),
      seeds: 1,
    };
    const title = "after `moveTo`, earlier changes are reported as compacted";
    expect(await failures((collect) => runStateMachineTests(collect, subject), title)).toEqual([title]);
  });

  it("a failure names the command and its likely cause", async () => {
    const create = () => machineFrom({ ...stock, commands: { draw: () => Date.now() } });
    const runs: (() => Promise<void>)[] = [];
    runStateMachineTests((_title, run) => runs.push(run), { ...ofStock, create });
    await expect(runs[0]!()).rejects.toThrow(/answer to command \d+, {"name":"draw".* a clock/);
  });

  it("a machine that compares a deadline of tomorrow with its clock fails", async () => {
    const create = () => machineFrom({ ...stock, commands: { draw: () => Date.now() < tomorrow } });
    const runs: (() => Promise<void>)[] = [];
    runStateMachineTests((_title, run) => runs.push(run), { ...ofStock, create });
    await expect(runs[0]!()).rejects.toThrow("two agents differ");
  });

  it("a restored state gets few questions, since each may read all of it", async () => {
    let count = 0;
    const title = Object.keys(flaws).find((each) => each.startsWith("a snapshot restores"));
    expect(
      await failedBy(
        () => ({
          query: () => {
            count++;
          },
        }),
        title,
      ),
    ).toEqual([]);
    expect(count).toBeLessThan(200);
  });

  it("each test of the suite has a flaw that fails it", () => {
    const titles: string[] = [];
    runStateMachineTests((title) => titles.push(title), ofStock);
    expect(Object.keys(flaws)).toEqual(titles);
  });
});

test("the suites import nothing of Node: the build puts them into one file with the simulator, which browsers load", () => {
  const folder = new URL(".", import.meta.url);
  const published = readdirSync(folder).filter((name) => !/^test-|\.test\.ts$/.test(name));
  const importsNode = (name: string): boolean =>
    /^(import|}).* "node:/m.test(readFileSync(new URL(name, folder), "utf8"));
  expect(published.filter(importsNode)).toEqual([]);
});
