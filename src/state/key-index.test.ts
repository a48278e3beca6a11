import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { encodeText, equalBytes } from "../core/index.ts";
import { KeyIndex } from "./key-index.ts";
import { keyedHash, fixedHashKey } from "./keyed-hash.ts";

/** An index, and the keys that its slots have. */
class Subject {
  readonly keys: (Uint8Array | undefined)[] = [];
  readonly index: KeyIndex = new KeyIndex(fixedHashKey, (slot, bytes, from, to) =>
    equalBytes(this.keys[slot]!, bytes.subarray(from, to)),
  );

  find(text: string): number {
    // At an offset, like the keys in records.
    const bytes = encodeText(`--${text}`);
    return this.index.find(bytes, 2, bytes.length);
  }

  add(text: string): void {
    const key = encodeText(text);
    this.keys.push(key);
    this.index.add(this.keys.length - 1, key, 0, key.length);
  }

  delete(text: string): void {
    const slot = this.find(text);
    const key = this.keys[slot]!;
    this.index.delete(slot, key, 0, key.length);
    this.keys[slot] = undefined;
  }
}

describe("an index of keys", () => {
  it("finds the slots of exactly the present keys, after any additions and deletions", async () => {
    const steps = fc.array(fc.integer({ min: 0, max: 120 }).map(String), { maxLength: 400 });
    await fc.assert(
      fc.property(steps, (texts) => {
        const subject = new Subject();
        const model = new Map<string, number>();
        for (const text of texts) {
          if (model.delete(text)) subject.delete(text);
          else {
            model.set(text, subject.keys.length);
            subject.add(text);
          }
        }
        expect(subject.index.count).toBe(model.size);
        const keys = Array.from({ length: 121 }, (_, key) => `${key}`);
        expect(keys.map((key) => subject.find(key))).toEqual(keys.map((key) => model.get(key) ?? -1));
      }),
    );
  });

  it("distinguishes keys with equal hashes", () => {
    const [one, other] = ["2cq8", "34an"];
    const hashes = [one, other].map((text) => keyedHash(encodeText(text), 0, 4, fixedHashKey));
    expect(hashes[0]).toBe(hashes[1]);
    const subject = new Subject();
    subject.add(one);
    expect(subject.find(other)).toBe(-1);
    subject.add(other);
    expect([subject.find(one), subject.find(other)]).toEqual([0, 1]);
    subject.delete(one);
    expect([subject.find(one), subject.find(other)]).toEqual([-1, 1]);
  });
});
