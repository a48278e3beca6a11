/**
 * Goal: a transaction takes effect completely at one index, or not at all, and watchers get all of it. Method: random
 * histories compared with a plain JavaScript map, with occasional restores; and a watch that is interrupted at every
 * point and continues as `MapChange.more` says.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { restore, value } from "../../test/support/state-log.ts";
import { limits, MalformedError } from "../core/index.ts";
import { mapCommands } from "./map-codec.ts";
import { mapQuestions } from "./map-questions.ts";
import { decodeMapChange } from "./map-record.ts";
import { found, TestMap } from "./test-map.ts";

describe("a transaction", () => {
  it("S16: writes all keys at one index if all compared versions match", () => {
    const subject = new TestMap();
    subject.command(mapCommands.put("from", value("1")));
    subject.command(mapCommands.put("old", value("2")));
    const expected = [
      { key: "from", version: 1 },
      { key: "to", version: 0 },
    ];
    const changes = [{ key: "from" }, { key: "to", value: value("1") }, { key: "old", value: value("3") }];
    expect(subject.command(mapCommands.transact(expected, changes))).toEqual({ kind: "done", version: 3 });
    expect(subject.question(mapQuestions.get("from"))).toEqual({ kind: "absent" });
    expect(subject.question(mapQuestions.get("to"))).toEqual(found(3, "1"));
    expect(subject.question(mapQuestions.get("old"))).toEqual(found(3, "3"));
  });

  it("S16: writes nothing if a version differs, and returns the current state of each such key", () => {
    const subject = new TestMap();
    subject.command(mapCommands.put("a", value("x")));
    subject.command(mapCommands.put("b", value("y")));
    const digest = subject.digest();
    const expected = [
      { key: "a", version: 1 },
      { key: "b", version: 1 },
      { key: "none", version: 7 },
      { key: "nor this", version: 0 },
    ];
    expect(subject.command(mapCommands.transact(expected, [{ key: "a" }]))).toEqual({
      kind: "conflicts",
      found: [
        { key: "b", version: 2, value: value("y") },
        { key: "none", version: 0 },
      ],
    });
    expect(subject.digest()).toBe(digest);
    expect(subject.changes("", 3)).toMatchObject({ changes: [] });
  });

  it("may have no writes or no comparisons", () => {
    const subject = new TestMap();
    subject.command(mapCommands.put("a", value("x")));
    const digest = subject.digest();
    expect(subject.command(mapCommands.transact([{ key: "a", version: 1 }], []))).toMatchObject({
      kind: "done",
    });
    expect(subject.command(mapCommands.transact([], [{ key: "none" }]))).toMatchObject({ kind: "done" });
    expect(subject.digest()).toBe(digest);
  });

  it("returns all conflicting versions, and as many values as fit", () => {
    const subject = new TestMap();
    const sizes = {
      half: limits.mapConflictBytesMax / 2,
      more: limits.mapConflictBytesMax / 2 + 1,
      less: 10,
    };
    for (const [key, size] of Object.entries(sizes)) {
      subject.command(mapCommands.put(key, new Uint8Array(size)));
    }
    const expected = Object.keys(sizes).map((key) => ({ key, version: 9 }));
    const answer = subject.command(mapCommands.transact(expected, []));
    const told = answer.kind === "conflicts" ? answer.found : [];
    expect(told.map(({ key, version, value: bytes }) => [key, version, bytes?.length])).toEqual([
      ["half", 1, sizes.half],
      ["more", 2, undefined],
      ["less", 3, sizes.less],
    ]);
  });

  it("is rejected before it is sent if it is too large or writes a key twice", () => {
    const keys = Array.from({ length: limits.mapTransactionKeysMax + 1 }, (_, at) => ({
      key: `k${at}`,
      version: 0,
    }));
    const tooLarge = expect.objectContaining({ code: "TOO_LARGE" }) as unknown;
    expect(() => mapCommands.transact(keys, [])).toThrow(tooLarge);
    expect(() => mapCommands.transact([], keys)).toThrow(tooLarge);
    expect(() => mapCommands.transact(keys.slice(1), keys.slice(1))).not.toThrow();
    const twice = [{ key: "a", value: value("x") }, { key: "a" }];
    expect(() => mapCommands.transact([], twice)).toThrow(expect.objectContaining({ code: "BAD_OPTION" }));
    expect(() => mapCommands.transact([{ key: "\uD800", version: 0 }], [])).toThrow(
      expect.objectContaining({ code: "BAD_VALUE" }),
    );
  });

  const put = [4, 0, 0, 0, 0, 1, 0, 0x61];
  const tooManyPuts = Array.from({ length: limits.mapTransactionKeysMax + 1 }, (_, at) => put.with(-1, at));
  it.each([
    ["a key twice", [3, 0, 2, ...put, 2, 0, 0, 0, 1, 0x61]],
    ["a delete whose key is not text, after a valid put", [3, 0, 2, ...put, 2, 0, 0, 0, 1, 0xff]],
    ["a put whose key is not text", [3, 0, 2, ...put, 4, 0, 0, 0, 0, 1, 0, 0xff]],
    ["a comparison whose key is not text", [3, 1, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0xff, 1, ...put]],
    ["another transaction", [3, 0, 1, 3, 0, 0, 0, 3, 0, 0]],
    ["an empty command", [3, 0, 1, 0, 0, 0, 0]],
    ["more keys than the limit", [3, 0, tooManyPuts.length, ...tooManyPuts.flat()]],
    ["trailing bytes", [3, 0, 1, ...put, 0]],
  ])("S7: is rejected as a whole if it contains %s", (_what, bytes) => {
    const subject = new TestMap();
    subject.command(Uint8Array.from([3, 0, 1, ...put]));
    const digest = subject.digest();
    expect(() => subject.command(Uint8Array.from(bytes))).toThrow(MalformedError);
    expect(subject.digest()).toBe(digest);
  });
});

interface Entry {
  readonly version: number;
  readonly value: Uint8Array;
}

interface Write {
  readonly key: string;
  readonly value?: Uint8Array;
}

/** `guess`: difference between the expected and the actual version. */
interface Step {
  readonly kind: "put" | "delete" | "cas" | "transact" | "snapshot";
  readonly keys: readonly string[];
  readonly deletes: readonly string[];
  readonly compares: readonly { readonly key: string; readonly guess: number }[];
}

const key = fc.constantFrom("a", "a/b", "b", "c", "ä", "");
const step: fc.Arbitrary<Step> = fc.record({
  kind: fc.constantFrom("put", "delete", "cas", "transact", "transact", "transact", "snapshot"),
  keys: fc.uniqueArray(key, { minLength: 1 }),
  deletes: fc.uniqueArray(key),
  compares: fc.array(fc.record({ key, guess: fc.constantFrom(0, 0, 0, 0, 1, -1) }), {
    minLength: 1,
    maxLength: 4,
  }),
});

/** The map, and a plain one with the same changes. */
class Pair {
  subject = new TestMap();
  readonly plain = new Map<string, Entry>();
  readonly changes: { index: number; key: string; value: Uint8Array | undefined }[] = [];

  run({ kind, keys, deletes, compares }: Step): void {
    const index = this.subject.index + 1;
    const expected = compares.map((each) => {
      return { key: each.key, version: Math.max(0, this.#version(each.key) + each.guess) };
    });
    const [first] = keys as [string];
    const [compare] = expected as [(typeof expected)[0]];
    const written = value(`${index}`);
    switch (kind) {
      case "put":
        this.subject.command(mapCommands.put(first, written));
        this.#write(index, [{ key: first, value: written }]);
        return;
      case "delete":
        this.subject.command(mapCommands.delete(first));
        this.#write(index, [{ key: first }]);
        return;
      case "cas": {
        const answer = this.subject.command(mapCommands.cas(compare.key, compare.version, written));
        const isRight = this.#version(compare.key) === compare.version;
        expect(answer.kind).toBe(isRight ? "swapped" : "conflict");
        if (isRight) this.#write(index, [{ key: compare.key, value: written }]);
        return;
      }
      case "transact": {
        const writes = keys.map((each): Write =>
          deletes.includes(each) ? { key: each } : { key: each, value: written },
        );
        const wrong = expected.filter((each) => this.#version(each.key) !== each.version);
        const answer = this.subject.command(mapCommands.transact(expected, writes));
        if (wrong.length === 0) {
          expect(answer).toEqual({ kind: "done", version: index });
          this.#write(index, writes);
        } else {
          const there = wrong.map((each) => ({ key: each.key, version: 0, ...this.plain.get(each.key) }));
          expect(answer).toEqual({ kind: "conflicts", found: there });
        }
        return;
      }
      case "snapshot": {
        const restored = new TestMap();
        restore(restored.map, this.subject.map.snapshot());
        restored.index = this.subject.index;
        expect(restored.digest()).toBe(this.subject.digest());
        this.subject = restored;
      }
    }
  }

  #version(of: string): number {
    return this.plain.get(of)?.version ?? 0;
  }

  #write(index: number, writes: readonly Write[]): void {
    for (const { key: each, value: bytes } of writes) {
      if (bytes === undefined && !this.plain.delete(each)) continue;
      if (bytes !== undefined) this.plain.set(each, { version: index, value: bytes });
      this.changes.push({ index, key: each, value: bytes });
    }
  }
}

describe("a history with transactions", () => {
  it("S7, S9, S13, S16: has the same effect as on a plain map, also across snapshots", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const pair = new Pair();
        for (const each of steps) pair.run(each);
        const expected = [...pair.plain].map(([name, entry]) => ({ key: name, ...entry }));
        expect(pair.subject.question(mapQuestions.range({ kind: "prefix", prefix: "" }))).toEqual({
          kind: "entries",
          entries: expected.toSorted((one, other) => (one.key < other.key ? -1 : 1)),
          more: false,
        });
      }),
      { numRuns: 100 },
    );
  });

  it("S17: is watched without gaps or repeats, wherever the watch stops and whatever its page size", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), fc.constantFrom("", "a", "ä"), (steps, prefix) => {
        const pair = new Pair();
        for (const each of steps) if (each.kind !== "snapshot") pair.run(each);
        const expected = pair.changes.filter((change) => change.key.startsWith(prefix));
        for (const changesMax of [1, 2, 5]) {
          const seen: unknown[] = [];
          for (let from = 1; from <= pair.subject.index;) {
            const answer = pair.subject.changes(prefix, from, changesMax);
            if (answer.kind === "compacted") throw new Error("nothing was forgotten");
            seen.push(
              ...answer.changes.map(({ index, bytes }) => {
                const change = decodeMapChange(bytes);
                return { index, key: change.key, value: change.value };
              }),
            );
            if (answer.through < from) break;
            from = answer.through + 1;
          }
          expect(seen).toEqual(expected);
        }
      }),
      { numRuns: 100 },
    );
  });
});
