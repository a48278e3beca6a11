/** Compares the records of a map with a simple model, including frozen views. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { ByteWriter, encodeText, MalformedError, runToEnd } from "../core/index.ts";
import { emptyHash, HashSum, hashRange } from "./hash.ts";
import { KeyIndex } from "./key-index.ts";
import { fixedHashKey, keyedHash } from "./keyed-hash.ts";
import { readRecords, Records, type VersionedRecord } from "./records.ts";
import { recordOf } from "./test-map.ts";

type Model = Map<string, VersionedRecord>;

const inOrder = (model: Model): VersionedRecord[] =>
  [...model].toSorted(([one], [other]) => (one < other ? -1 : 1)).map(([, item]) => item);

const copies = (records: Iterable<VersionedRecord>): VersionedRecord[] =>
  Array.from(records, ({ version, record }) => ({ version, record: record.slice() }));

/** One by one: for two long lists that differ, Node's `deepEqual` takes all memory to describe the difference. */
function assertRecords(records: Iterable<VersionedRecord>, expected: readonly VersionedRecord[]): void {
  const found = copies(records);
  assert.equal(found.length, expected.length);
  for (const [at, record] of found.entries()) assert.deepEqual(record, expected[at]);
}

function sumOf(model: Model): HashSum {
  const sum = new HashSum();
  for (const { version, record } of model.values()) {
    const hash = emptyHash();
    hashRange(record, 0, record.length, hash, version | 0, Math.floor(version / 2 ** 32));
    sum.add(hash);
  }
  return sum;
}

describe("the records of a map", () => {
  const key = fc.oneof(
    fc.integer({ min: 0, max: 300 }).map(String),
    fc.string({ unit: "grapheme", maxLength: 2 }),
    fc.string({ unit: fc.constantFrom("\uFFFF", "\u{10000}"), maxLength: 2 }),
  );
  const step = fc.oneof(
    { weight: 12, arbitrary: fc.record({ kind: fc.constant("set"), key, byteLength: fc.nat(3000) }) },
    { weight: 6, arbitrary: fc.record({ kind: fc.constant("delete"), key, byteLength: fc.constant(0) }) },
    {
      weight: 1,
      arbitrary: fc.record({ kind: fc.constant("freeze"), key, byteLength: fc.constant(0) }),
    },
  );

  it("S10: match a sorted plain map, and frozen views do not change", async () => {
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 400 }),
        key,
        fc.constantFrom(1, 2 ** 32 - 3),
        (steps, from, first) => {
          const records = new Records(fixedHashKey);
          const model: Model = new Map();
          const deleted: (Uint8Array | undefined)[] = [];
          const expected: typeof deleted = [];
          const frozen: { view: Iterable<VersionedRecord>; held: VersionedRecord[] }[] = [];
          for (const [count, { kind, key: name, byteLength }] of steps.entries()) {
            if (kind === "set") {
              const version = first + count;
              const record = recordOf(name, new Uint8Array(byteLength).fill(count));
              records.set(record, version);
              model.set(name, { version, record });
            } else if (kind === "delete") {
              expected.push(model.get(name)?.record);
              if (!records.delete(encodeText(name), first + count, (record) => deleted.push(record.slice())))
                deleted.push(undefined);
              model.delete(name);
            } else {
              frozen.push({ view: records.freeze(), held: inOrder(model) });
            }
          }
          records.checkInvariants();
          expect(deleted).toEqual(expected);
          expect(records.size).toBe(model.size);
          expect(records.get(encodeText(from))).toEqual(model.get(from));
          expect(copies(records.from(""))).toEqual(inOrder(model));
          expect(Array.from(records.from(from), (item) => item.key)).toEqual(
            [...model.keys()].filter((name) => name >= from).toSorted((one, other) => (one < other ? -1 : 1)),
          );
          const [lowest] = [...model.keys()].filter((name) => name.startsWith(from)).toSorted();
          expect(records.firstWith(encodeText(from))).toEqual(
            lowest === undefined ? undefined : model.get(lowest)?.record,
          );
          expect(records.sum.toBytes()).toEqual(sumOf(model).toBytes());
          for (const { view, held } of frozen) expect(copies(view)).toEqual(held);
        },
      ),
      { numRuns: 50 },
    );
  });

  it("S10: stay in order while thousands come and go, also in frozen views and after a restore", () => {
    let records = new Records(fixedHashKey);
    const model: Model = new Map();
    const frozen: { view: Iterable<VersionedRecord>; held: VersionedRecord[] }[] = [];
    let version = 0;
    // Scattered keys split leaves, and deleting most of them joins leaves and empties slabs.
    for (const [round, keptOneIn] of [1, 9, 2, 50, 1].entries()) {
      for (let count = 0; count < 3000; count++) {
        const name = `${(count * 1237) % 3000}`;
        const record = recordOf(name, new Uint8Array(100).fill(round));
        version += 1;
        if (count % keptOneIn === 0) {
          records.set(record, version);
          model.set(name, { version, record });
        } else assert.equal(records.delete(encodeText(name), version), model.delete(name));
        if (count === 1500) frozen.push({ view: records.freeze(), held: inOrder(model) });
      }
      if (round % 2 === 0) records = runToEnd(readRecords(records.snapshot(), fixedHashKey));
      records.checkInvariants();
      assertRecords(records.from(""), inOrder(model));
    }
    for (const { view, held } of frozen) assertRecords(view, held);
  });

  it("allocate little for a snapshot that only claims to have many", () => {
    const head = new ByteWriter().uint53(1).uint53(2 ** 50);
    expect(() => runToEnd(readRecords([head.finish()], fixedHashKey))).toThrow(MalformedError);
  });

  it("tell keys with the same hash apart", () => {
    const [one, other] = [encodeText("132307"), encodeText("138584")];
    expect(keyedHash(one, 0, 6, fixedHashKey)).toBe(keyedHash(other, 0, 6, fixedHashKey));
    const records = new Records(fixedHashKey);
    records.set(recordOf("132307", new Uint8Array(1)), 1);
    expect([records.get(one)?.version, records.get(other)]).toEqual([1, undefined]);
  });

  it("reuse the slots of deleted keys", () => {
    using add = vi.spyOn(KeyIndex.prototype, "add");
    const records = new Records(fixedHashKey);
    const record = recordOf("k", new Uint8Array(10));
    for (let version = 1; version <= 1000; version++) {
      records.set(recordOf(`${version}`, new Uint8Array(10)), version);
      if (version > 5) records.delete(encodeText(`${version - 5}`), version);
    }
    records.set(record, 1001);
    records.checkInvariants();
    expect(records.size).toBe(6);
    expect(new Set(add.mock.calls.map(([slot]) => slot)).size).toBe(6);
    expect(records.heldBytes).toBeLessThanOrEqual(2 * 16 * 1024);
  });
});
