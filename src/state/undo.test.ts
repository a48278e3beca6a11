import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { limits } from "../core/index.ts";
import { type Json, NotPlainError } from "../core/json.ts";
import { changeAtomically, readOnly } from "./undo.ts";

interface Data {
  n: number;
  list: unknown[];
  inner: { deep: { x: number } };
  [key: string]: unknown;
}

const fresh = (): Data => ({ n: 1, list: [1, 2, { a: 3 }], inner: { deep: { x: 1 } } });

/** Runs the change on new data, then throws: the data must be unchanged. */
function undone(change: (data: Data) => void): Data {
  const data = fresh();
  expect(() =>
    changeAtomically(data, (view) => {
      change(view as Data);
      throw new Error("stop");
    }),
  ).toThrow("stop");
  return data;
}

function done(change: (data: Data) => unknown): Data {
  const data = fresh();
  changeAtomically(data, (view) => change(view as Data));
  return data;
}

type Change = (data: Data) => void;

const changes: readonly (readonly [string, Change])[] = [
  ["a number", (data) => (data.n += 1)],
  ["a deep number", (data) => (data.inner.deep.x = 5)],
  ["a new key", (data) => (data["added"] = { b: 1 })],
  [
    "a new key, then into it",
    (data) => ((data["added"] = { b: 1 }), ((data["added"] as { b: number }).b = 2)),
  ],
  ["a deleted key", (data) => delete (data as Partial<Data>).n],
  ["a length given as text", (data) => void Reflect.set(data.list, "length", "1")],
  ["push", (data) => data.list.push(4, { b: 5 })],
  ["pop", (data) => data.list.pop()],
  ["shift", (data) => data.list.shift()],
  ["unshift", (data) => data.list.unshift(0, { z: 1 })],
  ["splice", (data) => data.list.splice(1, 1, "x", "y", "z")],
  ["sort", (data) => data.list.sort((a, b) => String(b).localeCompare(String(a)))],
  ["reverse", (data) => data.list.reverse()],
  ["copyWithin", (data) => data.list.copyWithin(0, 1)],
  ["fill", (data) => data.list.fill(0)],
  ["a shorter length", (data) => (data.list.length = 1)],
  ["no length", (data) => (data.list.length = 0)],
  ["an element behind the end", (data) => (data.list[3] = "next")],
  ["an element of an element", (data) => ((data.list[2] as { a: number }).a = 9)],
  ["another list", (data) => (data.list = [...data.list, 7])],
  ["a moved object", (data) => ((data["moved"] = data.inner), delete (data as Partial<Data>).inner)],
  ["an object in two places", (data) => ((data["twice"] = data.inner), (data.inner.deep.x = 2))],
  ["assign", (data) => Object.assign(data, { n: 5, list: [], more: true })],
  ["__proto__", (data) => (data["__proto__"] = { evil: 1 })],
];

describe("an atomic change", () => {
  it.each(changes)("is undone completely: %s", (_what, change) => {
    const data = undone(change);
    expect(data).toEqual(fresh());
    expect(Object.keys(data).toSorted()).toEqual(["inner", "list", "n"]);
    expect(data.list).toHaveLength(3);
  });

  it.each(changes)("has the same effect as on the data itself: %s", (_what, change) => {
    const plain = fresh();
    change(plain);
    // Here `__proto__` is a normal key; a plain assignment would set the prototype.
    const expected = JSON.parse(JSON.stringify(plain)) as Record<string, unknown>;
    const { ["__proto__"]: own, ...rest } = done(change);
    expect(rest).toEqual(expected);
    expect(Object.getPrototypeOf(done(change))).toBe(Object.prototype);
    expect(own).toEqual(_what === "__proto__" ? { evil: 1 } : Object.prototype);
  });

  it("is undone after any sequence of changes", async () => {
    const some = fc.array(fc.constantFrom(...changes), { maxLength: 6 });
    await fc.assert(
      fc.property(some, (list) => {
        const data = undone((view) => {
          try {
            for (const [, change] of list) change(view);
          } catch {
            // One change may make the next one fail. What was done before still counts.
          }
        });
        expect(data).toEqual(fresh());
      }),
      { numRuns: 300 },
    );
  });

  it("is undone if it writes to a frozen object, or sets a negative length", () => {
    const failing: Change[] = [
      (data) => ((data.inner.deep = Object.freeze({ x: 0 })), (data.inner.deep.x += 1)),
      (data) => (data.list.length = Number.NEGATIVE_INFINITY),
    ];
    for (const change of failing) {
      const data = fresh();
      const run = (view: Data): void => ((view.n += 1), change(view));
      expect(() => changeAtomically(data, (view) => run(view as Data))).toThrow(/read only|array length/);
      expect(data).toEqual(fresh());
    }
  });

  it("takes `__proto__` for a missing key like any other", () => {
    const data = done((view) => (view["__proto__"] ??= { admin: true }));
    expect(JSON.stringify(data)).toContain('"__proto__":{"admin":true}');
  });

  it("stores no object in two places, because a restored state could not share it", () => {
    const data = done((view) => {
      view["one"] = view.inner;
      view["two"] = view.inner;
      const own = { a: 1 };
      view.list = [own, own];
    });
    expect(data["one"]).toEqual(data.inner);
    expect(data["one"]).not.toBe(data.inner);
    expect(data["one"]).not.toBe(data["two"]);
    expect(data.list[0]).not.toBe(data.list[1]);
  });

  it("copies what is stored, so that the command can't change the state later", () => {
    const mine = { a: 1 };
    const data = done((view) => (view["added"] = mine));
    mine.a = 2;
    expect(data["added"]).toEqual({ a: 1 });
  });

  it("shows writes at once, and the same object each time", () => {
    done((view) => {
      expect(view.inner).toBe(view.inner);
      const added = { a: 1 };
      view["added"] = added;
      added.a = 2;
      expect((view["added"] as { a: number }).a).toBe(2);
      view["alias"] = view.inner;
      view.inner.deep.x = 7;
      expect((view["alias"] as Data["inner"]).deep.x).toBe(7);
      expect(JSON.stringify(view.list)).toBe('[1,2,{"a":3}]');
      expect(Array.isArray(view.list)).toBe(true);
      expect({ ...view.inner.deep }).toEqual({ x: 7 });
      expect(Object.getOwnPropertyDescriptor(view, "inner")?.value).toBe(view.inner);
      expect(structuredClone(JSON.parse(JSON.stringify(view)))).toMatchObject({ n: 1 });
    });
  });

  it("tracks an object that is moved and then changed", () => {
    const data = done((view) => {
      const last = view.list[2] as { a: number };
      view.list.unshift("new");
      last.a = 10;
    });
    expect(data.list).toEqual(["new", 1, 2, { a: 10 }]);
  });

  it("omits properties that are set to undefined, like JSON", () => {
    expect(
      Object.hasOwn(
        done((view) => (view["n"] = undefined as unknown as number)),
        "n",
      ),
    ).toBe(false);
  });

  it.each<[string, Change]>([
    ["a Map", (data) => (data["x"] = new Map())],
    ["NaN", (data) => (data.n = Number.NaN)],
    ["a function", (data) => (data["x"] = () => 1)],
    ["undefined in a list", (data) => data.list.push(undefined)],
    ["a hole by deleting", (data) => Reflect.deleteProperty(data.list, 0)],
    ["a hole by leaving out", (data) => (data.list[9] = 1)],
    ["a hole by a longer length", (data) => (data.list.length = 9)],
    ["a name on a list", (data) => ((data.list as unknown as Record<string, unknown>)["x"] = 1)],
    ["a symbol", (data) => ((data as unknown as Record<symbol, unknown>)[Symbol("s")] = 1)],
    ["a getter", (data) => Object.defineProperty(data, "x", { get: () => 1 })],
    ["a prototype", (data) => void Object.setPrototypeOf(data, null)],
    ["a frozen state", (data) => Object.freeze(data)],
    ["a cycle", (data) => (data["self"] = data)],
  ])("is rejected and undone if it would leave %s", (_what, change) => {
    const data = fresh();
    expect(() => changeAtomically(data, (view) => change(view as Data))).toThrow(NotPlainError);
    expect(data).toEqual(fresh());
  });

  it("is rejected if the state would become too deep over several commands", () => {
    const data: { top: Json } = { top: {} };
    const deepen = (): void => {
      changeAtomically(data, (view) => {
        let at = (view as { top: Record<string, never> }).top as Record<string, Record<string, never>>;
        while (at["next"] !== undefined) at = at["next"];
        at["next"] = {};
      });
    };
    for (let depth = 1; depth < limits.jsonDepthMax - 1; depth++) deepen();
    expect(() => {
      for (let more = 0; more < 10; more++) deepen();
    }).toThrow("deep");
    expect(() => JSON.stringify(data)).not.toThrow();
  });

  it("is rejected if a deep value is stored in a deep place", () => {
    const nest = (levels: number): Json => (levels === 0 ? 1 : { in: nest(levels - 1) });
    const put = (levels: number): void => {
      const data = { top: nest(100) };
      changeAtomically(data, (view) => {
        let at = (view as { top: Record<string, unknown> }).top;
        for (let level = 1; level < 100; level++) at = at["in"] as Record<string, unknown>;
        at["in"] = nest(levels);
      });
    };
    expect(() => {
      put(20);
    }).not.toThrow();
    expect(() => {
      put(60);
    }).toThrow("deep");
  });

  it("disables its views afterwards", () => {
    let kept: Data | undefined;
    const data = done((view) => (kept = view));
    expect(() => {
      if (kept !== undefined) kept.n = 99;
    }).toThrow("only while its command runs");
    expect(data).toEqual(fresh());
  });
});

describe("a read-only view", () => {
  it.each(changes)("rejects every change: %s", (_what, change) => {
    const data = fresh();
    expect(() => readOnly(data, (view) => change(view as Data))).toThrow("A query can't change the state.");
    expect(data).toEqual(fresh());
  });

  it("shows everything, and passes on the query's result or error", () => {
    expect(readOnly(fresh(), (view) => (view as Data).inner.deep.x)).toBe(1);
    expect(() =>
      readOnly(fresh(), () => {
        throw new Error("no such key");
      }),
    ).toThrow("no such key");
  });
});

it.each([
  ["constructor", "entries"],
  ["constructor", "count"],
  ["toString", "count"],
])("S7: the keys %s and %s can't change JavaScript's own objects", (key, field) => {
  const shared = fresh()[key] as Data;
  const before = shared[field];
  const write: Change = (data) => void (((data[key] ??= {}) as Data)[field] = 1);
  expect(done(write)).toEqual(fresh());
  undone(write);
  expect(shared[field]).toBe(before);
});

it.each([
  ["constructor", "of"],
  ["push", "count"],
])("S7: neither can %s and %s in place of the indexes of an array", (row, column) => {
  const shared = Reflect.get([], row) as Data;
  const before = shared[column];
  changeAtomically([[0]], (grid) => void ((grid as Record<string, Data>)[row]![column] = 1));
  expect(shared[column]).toBe(before);
});

it("a long `push` checks each element for holes once", () => {
  using checked = vi.spyOn(Object, "hasOwn");
  changeAtomically([], (view) => (view as number[]).push(...Array.from({ length: 200 }, () => 1)));
  expect(checked.mock.calls.length).toBeLessThan(10 * 200);
});

it("a loop that replaces a list logs only the first one, and is undone", () => {
  const data = { list: [1, 2, 3], n: 0 };
  using written = vi.spyOn(Array.prototype, "toReversed");
  const drain = (view: typeof data): never => {
    while (view.list.length > 0) view.list = view.list.slice(1);
    throw new Error("stop");
  };
  expect(() => changeAtomically(data, (view) => drain(view as typeof data))).toThrow("stop");
  expect(written.mock.contexts[0]).toHaveLength(1);
  expect(JSON.stringify(data)).toBe('{"list":[1,2,3],"n":0}');
});

it("a loop of `shift` logs each element once, and is undone", () => {
  const list = Array.from({ length: 100 }, (_, at) => at);
  const data = { list: [...list] };
  using written = vi.spyOn(Array.prototype, "toReversed");
  const drain = (view: object): never => {
    while ((view as typeof data).list.shift() !== undefined);
    throw new Error("stop");
  };
  expect(() => changeAtomically(data, drain)).toThrow("stop");
  expect((written.mock.contexts[0] as unknown[]).length).toBeLessThan(4 * list.length);
  expect(data).toEqual({ list });
});
