import { describe, expect, it } from "vitest";
import { hex } from "../../test/support/state-log.ts";
import { AssertionError, encodeText, limits, MalformedError } from "../core/index.ts";
import { decode, encode } from "../log/layout.ts";
import { encodeAnswer } from "./answers.ts";
import { RequestIds, requestLayout, type RequestRecord } from "./request-ids.ts";

const commandHash = { a: 1, b: -2, c: 3, d: -4 };

function record(id: string, index: number, body = ""): RequestRecord {
  return { id, machine: "map", commandHash, answer: encodeAnswer("answered", index, encodeText(body)) };
}

describe("answers by request id", () => {
  it("are found under their id", () => {
    const ids = new RequestIds();
    ids.remember(record("refund:1", 5));
    expect(ids.find("refund:1")).toEqual(record("refund:1", 5));
    expect(ids.find("refund:2")).toBeUndefined();
    expect(ids.count).toBe(1);
  });

  it("S5: are only the first ones", () => {
    const ids = new RequestIds();
    ids.remember(record("a", 1));
    expect(() => {
      ids.remember(record("a", 2));
    }).toThrow(AssertionError);
  });

  it("tell what happened to a request, and whether it was for plain values", () => {
    const ids = new RequestIds();
    ids.remember(record("call", 1));
    ids.remember({ ...record("values", 2), machine: "", command: Uint8Array.of(9) });
    expect(ids.learn("never")).toEqual({ kind: "unknown" });
    expect(ids.learn("call")).toEqual({ kind: "applied", machine: "map", answer: record("call", 1).answer });
    expect(ids.learn("values")).toEqual({ kind: "decided", index: 2, command: Uint8Array.of(9) });
  });

  it("S6: are limited in number, and the oldest in the log is dropped first", () => {
    const ids = new RequestIds();
    for (let index = 1; index <= limits.requestIdsMax + 2; index++) ids.remember(record(`r${index}`, index));
    expect(ids.count).toBe(limits.requestIdsMax);
    expect(ids.find("r2")).toBeUndefined();
    expect(ids.find("r3")).toBeDefined();
    expect(ids.freeze()[0]?.id).toBe("r3");
    expect(() => ids.restore(record("one more", 2 * limits.requestIdsMax))).toThrow("too many request ids");
  });

  it("S6: are limited in bytes, but the newest is always kept", () => {
    const ids = new RequestIds();
    const large = "x".repeat(limits.answersBytesMax / 4);
    for (let index = 1; index <= 5; index++) ids.remember(record(`r${index}`, index, large));
    expect(ids.count).toBe(3);
    ids.remember({ ...record("r6", 6), command: new Uint8Array(limits.answersBytesMax + 1) });
    expect(ids.freeze().map(({ id }) => id)).toEqual(["r6"]);
  });

  it("S9: have a digest of exactly what is kept", () => {
    const digestOf = (...records: readonly RequestRecord[]): string => {
      const ids = new RequestIds();
      for (const each of records) ids.remember(each);
      return hex(ids.digest());
    };
    const base = record("a", 1);
    const different = [
      digestOf(),
      digestOf(base),
      digestOf(record("b", 1)),
      digestOf(record("a", 2)),
      digestOf(record("a", 1, "x")),
      digestOf({ ...base, commandHash: { ...commandHash, d: 0 } }),
      digestOf({ ...base, command: new Uint8Array(0) }),
      digestOf({ ...base, command: Uint8Array.of(1) }),
      digestOf(base, record("b", 2)),
    ];
    expect(new Set(different).size).toBe(different.length);

    // Two of these fit, so the first one is dropped.
    const large = { command: new Uint8Array(limits.answersBytesMax / 3) };
    const [first, ...kept] = [1, 2, 3].map((index) => ({ ...record(`r${index}`, index), ...large }));
    expect(digestOf(first!, ...kept)).toBe(digestOf(...kept));
  });

  it("S10: do not change in a snapshot, and are restored unchanged", () => {
    const ids = new RequestIds();
    ids.remember(record("a", 1, "x"));
    ids.remember({ ...record("b", 2), machine: "", command: Uint8Array.of(1, 2) });
    const frozen = ids.freeze();
    const digest = hex(ids.digest());
    ids.remember(record("c", 3));
    const restored = new RequestIds();
    for (const each of frozen) restored.restore(decode(requestLayout, encode(requestLayout, each)));
    expect(hex(restored.digest())).toBe(digest);
    expect(restored.freeze()).toEqual(frozen);
  });

  it("S11: are rejected in a snapshot if ids are repeated or out of order", () => {
    const ids = new RequestIds();
    ids.restore(record("a", 5));
    for (const wrong of [record("a", 6), record("b", 5), record("b", 4)]) {
      expect(() => {
        ids.restore(wrong);
      }).toThrow(MalformedError);
    }
    expect(() => {
      ids.restore({ ...record("b", 6), command: new Uint8Array(limits.answersBytesMax) });
    }).toThrow("too many bytes");
  });

  it("S11: are rejected if bytes are missing or invalid", () => {
    const bytes = encode(requestLayout, record("a", 5));
    for (let length = 0; length < bytes.byteLength; length++) {
      expect(() => decode(requestLayout, bytes.subarray(0, length))).toThrow(MalformedError);
    }
    expect(() => decode(requestLayout, Uint8Array.from([...bytes, 0]))).toThrow("left over");
    expect(() => decode(requestLayout, Uint8Array.from([...bytes.subarray(0, -1), 2]))).toThrow("0 or 1");
  });
});
