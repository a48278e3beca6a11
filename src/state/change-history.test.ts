/** Compares the ring of changes with a plain list. */
import { deepEqual, equal, ok } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { encodeText, Prng } from "../core/index.ts";
import { ChangeHistory } from "./change-history.ts";
import { decodeMapChange } from "./map-record.ts";
import { recordOf } from "./test-map.ts";

interface Known {
  readonly version: number;
  readonly key: string;
  readonly value: Uint8Array | undefined;
}

/** Head (4), code (1), key length (2), key (up to 3), and the value. */
const largestBytes = 10 + 400;

const value = (length: number, version: number): Uint8Array => new Uint8Array(length).fill(version % 251);

function read(history: ChangeHistory, prefix: string, from: number): Known[] | number {
  const answer = history.read(encodeText(prefix), from, 1000);
  if (answer.kind === "compacted") return answer.earliest;
  return answer.changes.map(({ index, bytes }) => {
    const change = decodeMapChange(bytes);
    return { version: index, key: change.key, value: change.value };
  });
}

/** Whether a transaction may exceed the ring, depending on its position. */
function isLarge(changes: readonly Known[], changesMax: number, bytesMax: number): boolean {
  return changes.length > changesMax || (changes.length > 1 && changes.length * largestBytes * 2 > bytesMax);
}

describe("a history of changes", () => {
  it("S14, S17: equals a list of the latest changes, while the ring grows and wraps around", async () => {
    const change = fc.record({
      key: fc.constantFrom("a", "a/b", "b", "ä"),
      length: fc.oneof(fc.nat(40), fc.nat(400)),
      deleted: fc.boolean(),
      // 0: same transaction as the one before.
      skipped: fc.nat(2),
    });
    const windows = fc.record({
      changesMax: fc.integer({ min: 1, max: 40 }),
      bytesMax: fc.integer({ min: 500, max: 200_000 }),
    });
    await fc.assert(
      fc.property(windows, fc.array(change, { maxLength: 120 }), ({ changesMax, bytesMax }, changes) => {
        const history = new ChangeHistory(changesMax, bytesMax);
        const all: Known[] = [];
        let version = 0;
        for (const { key, length, deleted, skipped } of changes) {
          version += all.length === 0 ? 1 : skipped;
          const bytes = deleted ? new Uint8Array(0) : value(length, version);
          history.push(deleted ? "deleted" : "written", version, recordOf(key, bytes));
          all.push({ version, key, value: deleted ? undefined : bytes });

          const gone = read(history, "", 1);
          const earliest = typeof gone === "number" ? gone : 1;
          const kept = all.filter((known) => known.version >= earliest);
          ok(kept.length <= changesMax, `it keeps ${kept.length} changes`);
          const newest = all.filter((known) => known.version === version);
          equal(earliest <= version || isLarge(newest, changesMax, bytesMax), true);
          for (const prefix of ["", "a", "ä"]) {
            const expected = kept.filter((known) => known.key.startsWith(prefix));
            deepEqual(read(history, prefix, earliest), expected);
            deepEqual(
              read(history, prefix, version),
              earliest > version ? earliest : expected.filter((known) => known.version === version),
            );
          }
          const before = earliest > 1 ? read(history, "", earliest - 1) : earliest;
          equal(before, earliest);
        }
      }),
      { numRuns: 40 },
    );
  });

  it("drops no more than it must: the ring is full except for less than the largest change", () => {
    const history = new ChangeHistory(1_000_000, 10_000);
    // Head (4), code (1), key length (2), key (1), and the value.
    const bytesMax = 8 + 106;
    for (let version = 1; version <= 500; version++) {
      history.push("written", version, recordOf("k", value(100 + (version % 7), version)));
      const gone = read(history, "", 1);
      const kept = typeof gone === "number" ? version - gone + 1 : version;
      expect(kept * bytesMax).toBeGreaterThan(Math.min(version * bytesMax - 1, 10_000 - 3 * bytesMax));
    }
  });

  it("S14: restarts at the given index", () => {
    const history = new ChangeHistory();
    history.push("written", 3, recordOf("k", value(1, 3)));
    history.reset(10);
    expect(read(history, "", 3)).toBe(10);
    expect(read(history, "", 10)).toEqual([]);
    history.push("deleted", 12, recordOf("k", new Uint8Array(0)));
    expect(read(history, "", 10)).toEqual([{ version: 12, key: "k", value: undefined }]);
  });
});

describe("a history that many watchers read", () => {
  it("pitfall 70: S14: skips no change of theirs, while it wraps around and is reset", () => {
    const prng = new Prng(1);
    const letters = ["a", "b", "ä", "\0", "\uE000", "😀"];
    const text = (): string =>
      Array.from({ length: prng.between(3, 5) }, () => letters[prng.between(0, 5)]).join("");
    const history = new ChangeHistory(1700);
    let all: Known[] = [];
    for (let version = 1; version <= 8000; version++) {
      // The value looks like more of the key.
      const change = { version, key: text(), value: encodeText("aa") };
      history.push("written", version, recordOf(change.key, change.value));
      all.push(change);
      for (let count = 0; count < 100 && version % 400 === 0; count++) {
        const wanted = all.slice(-prng.between(1000, 1700));
        const prefix = text();
        deepEqual(
          read(history, prefix, wanted[0]!.version),
          wanted.filter(({ key }) => key.startsWith(prefix)),
        );
      }
      if (version !== 4000) continue;
      history.reset(version + 1);
      all = [];
    }
  });

  it("compares each prefix with few of the keys", () => {
    const history = new ChangeHistory();
    for (let version = 1; version <= 10_300; version++)
      history.push("written", version, recordOf(`${version}`, value(1, 1)));
    for (let count = 0; count < 20; count++) read(history, "other", 1);
    let comparisons = 0;
    const prefix = new Proxy(encodeText("5/"), {
      get: (bytes, name): unknown => {
        if (name === "0") comparisons += 1;
        return Reflect.get(bytes, name);
      },
    });
    expect(history.read(prefix, 1, 1000)).toEqual({ kind: "changes", changes: [], through: 10_300 });
    expect(comparisons).toBeLessThan(400);
  });
});
