import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { recut } from "../../test/support/state-log.ts";
import {
  AssertionError,
  concatBytes,
  encodeText,
  equalBytes,
  limits,
  MalformedError,
} from "../core/index.ts";
import { PieceReader, frameHead, inPieces } from "./pieces.ts";
import { type Slab, Slabs } from "./slabs.ts";
import { compareKeys, KeyOrder } from "./key-order.ts";

describe("the order of keys", () => {
  it("is that of JavaScript's strings, although it compares their UTF-8", () => {
    const edges = ["\0", "a", "\u007F", "\u0080", "\u07FF", "\u0800", "\uD7FF", "\uE000", "\uEFFF", "\uFFFF"];
    const characters = [...edges, "\u{10000}", "\u{10FFFF}"];
    const texts = ["", ...characters, ...characters.flatMap((one) => characters.map((other) => one + other))];
    const byBytes = texts.toReversed().toSorted((one, other) => {
      const [a, b] = [encodeText(one), encodeText(other)];
      return compareKeys(a, 0, a.length, b, 0, b.length);
    });
    expect(byBytes).toEqual(texts.toSorted());
  });

  it.each([
    ["rising", (at: number) => at],
    ["falling", (at: number) => 4999 - at],
    ["mixed", (at: number) => (at * 7919) % 5000],
  ])("S10: grows to thousands of keys and shrinks to none, keys %s", (_order, place) => {
    const keys = Array.from({ length: 5000 }, (_, slot) => encodeText(String(slot).padStart(5, "0")));
    const order = new KeyOrder((slot, bytes, from, to) => compareKeys(keys[slot]!, 0, 5, bytes, from, to));
    const slots = keys.map((_, at) => place(at));
    for (const slot of slots) order.add(slot, keys[slot]!, 0, 5);
    order.checkInvariants();
    expect([...order.slotsFrom(keys[700]!)]).toEqual([...keys.keys()].slice(700));
    const behind = keys.map((key) => order.firstFrom(Uint8Array.of(...key, 0)));
    expect(behind).toEqual([...[...keys.keys()].slice(1), undefined]);
    const view = order.freeze();
    for (const [at, slot] of slots.entries()) {
      order.delete(slot, keys[slot]!);
      if (at % 500 === 0) order.checkInvariants();
    }
    expect([...order.slotsFrom(keys[0]!)]).toEqual([]);
    expect([...view]).toEqual([...keys.keys()]);
  });
});

describe("slabs", () => {
  it("keep strings intact, many in a slab and large ones alone", () => {
    const slabs = new Slabs();
    const put = Array.from({ length: 400 }, (_, at) => {
      const bytes = new Uint8Array((at * 37) % 3000).fill(at);
      const slab = slabs.roomFor(bytes.byteLength);
      return { bytes, slab, from: slab.add(at, bytes) };
    });
    for (const { bytes, slab, from } of put) {
      expect(equalBytes(slab.bytes.subarray(from, from + bytes.byteLength), bytes)).toBe(true);
    }
    expect(new Set(put.map(({ slab }) => slab)).size).toBeLessThan(put.length / 2);
  });

  /** One slab, filled with 1,000-byte strings. */
  const full = (): { slabs: Slabs; slab: Slab; used: number } => {
    const slabs = new Slabs();
    const slab = slabs.roomFor(1);
    let used = 0;
    for (; slab.hasRoomFor(1000); used += 1000) slab.add(0, new Uint8Array(1000));
    return { slabs, slab, used };
  };

  it("report sparse slabs only while more than half of all memory is wasted, and no empty ones", () => {
    const slabs = new Slabs();
    /** Slabs full of 1,000-byte strings. */
    const filled: Slab[] = [];
    for (let count = 0; count < 16 * 24; count++) {
      const slab = slabs.roomFor(1000);
      slab.add(0, new Uint8Array(1000));
      if (slab !== filled.at(-1)) filled.push(slab);
    }
    const [first, second, third, ...others] = filled as [Slab, Slab, Slab, ...Slab[]];
    const release = (slab: Slab, count: number): void => {
      for (let released = 0; released < count; released++) slabs.release(slab, 1000);
    };
    for (const slab of [first, second, third]) release(slab, 12);
    expect(slabs.takeSparse(), "only a quarter is wasted").toBeUndefined();
    for (const slab of others.slice(0, -1)) release(slab, 11);
    release(second, 4);
    const named = [slabs.takeSparse(), slabs.takeSparse()];
    expect(named).toContain(first);
    expect(named).toContain(third);
    expect(slabs.takeSparse(), "the others are not sparse").toBeUndefined();
    expect(() => slabs.release(second, 1)).toThrow(AssertionError);
  });

  it("reuse an empty slab, unless a snapshot shares it", () => {
    const { slabs, slab, used } = full();
    /** The next slab, with one 1,000-byte string; the previous one is full. */
    const next = (mark: number): Slab => {
      let current = slabs.roomFor(1000);
      const before = current;
      for (; current === before; current = slabs.roomFor(1000)) current.add(0, new Uint8Array(1000));
      current.add(0, new Uint8Array(1000).fill(mark));
      return current;
    };
    next(1);
    slabs.release(slab, used);
    const again = next(2);
    expect(again, "the empty slab is reused").toBe(slab);
    expect(again.slots).toEqual([0]);

    next(3);
    slabs.share();
    slabs.release(again, again.slots.length * 1000);
    const later = [next(4), next(5), next(6)];
    expect(later).not.toContain(again);
    expect(again.bytes[0], "a shared slab stays unchanged").toBe(2);
    slabs.release(later[0]!, later[0]!.slots.length * 1000);
    expect(next(7), "later slabs are not shared").toBe(later[0]);
  });

  it("count a slab until it is empty, even if it becomes empty while it is the current one", () => {
    const { slabs, slab, used } = full();
    const one = slabs.heldBytes;
    slabs.roomFor(1000).add(0, new Uint8Array(1));
    expect(slabs.heldBytes).toBe(2 * one);
    slabs.release(slab, used);
    expect(slabs.heldBytes).toBe(one);

    const other = full();
    other.slabs.release(other.slab, other.used);
    expect(other.slabs.heldBytes).toBe(one);
    other.slabs.roomFor(1000);
    expect(other.slabs.heldBytes).toBe(one);
    const large = other.slabs.roomFor(5000);
    large.add(0, new Uint8Array(5000));
    expect(other.slabs.heldBytes).toBe(one + 5000);
    other.slabs.release(large, 5000);
    expect(other.slabs.heldBytes).toBe(one);
  });

  it("start a new slab when a string does not fit", () => {
    const { slabs, slab } = full();
    expect(slabs.roomFor(1000)).not.toBe(slab);
    expect(() => slab.add(0, new Uint8Array(1000))).toThrow(AssertionError);
  });
});

describe("pieces", () => {
  const parts = fc.array(fc.uint8Array({ maxLength: 30 }), { maxLength: 12 });

  it("return the original frames, wherever the stream was cut", async () => {
    await fc.assert(
      fc.property(parts, fc.integer({ min: 1, max: 40 }), (frames, pieceBytes) => {
        const stream = frames.flatMap((bytes) => [frameHead(bytes.byteLength), bytes]);
        const reader = new PieceReader(recut(inPieces(concatBytes(stream)), pieceBytes));
        expect(frames.map(() => reader.frame())).toEqual(frames);
        reader.end();
      }),
    );
  });

  it("have exactly the maximum size, except for the last", () => {
    const { snapshotPieceBytesMax } = limits;
    const sizesOf = (bytes: Uint8Array): number[] => Array.from(inPieces(bytes), ({ length }) => length);
    expect(sizesOf(new Uint8Array(snapshotPieceBytesMax * 2 + 9))).toEqual([
      snapshotPieceBytesMax,
      snapshotPieceBytesMax,
      9,
    ]);
    expect(sizesOf(new Uint8Array(snapshotPieceBytesMax))).toEqual([snapshotPieceBytesMax]);
    expect(sizesOf(new Uint8Array(0))).toEqual([]);
  });

  it("that end too early are rejected, whatever length they claim", () => {
    expect(() => new PieceReader([]).frame()).toThrow(MalformedError);
    expect(() => new PieceReader([Uint8Array.of(4, 0, 0)]).frame()).toThrow("ends in the middle");
    expect(() => new PieceReader([frameHead(0xffff_ffff), Uint8Array.of(1)]).frame()).toThrow(
      "ends in the middle",
    );
  });

  it("with extra bytes are rejected, except for empty pieces", () => {
    const reader = new PieceReader([frameHead(1), Uint8Array.of(1), new Uint8Array(0), Uint8Array.of(2)]);
    reader.frame();
    expect(() => {
      reader.end();
    }).toThrow("left over");
    const clean = new PieceReader([frameHead(0), new Uint8Array(0)]);
    clean.frame();
    clean.end();
  });
});
