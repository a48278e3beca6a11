import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { MalformedError, type Json } from "../core/index.ts";
import { decodeLearned, decodeProposal, encodeProposal } from "./proposals.ts";

const json = fc.jsonValue({ maxDepth: 4 }) as fc.Arbitrary<Json>;

describe("proposals", () => {
  it("are lists of values, and keep their order", async () => {
    await fc.assert(
      fc.property(fc.array(json, { minLength: 1, maxLength: 5 }), (values) => {
        expect(decodeProposal(encodeProposal(values))).toEqual(JSON.parse(JSON.stringify(values)));
      }),
    );
  });

  it("reject values that are not plain data, and invalid bytes", () => {
    expect(() => encodeProposal([Number.NaN])).toThrow(expect.objectContaining({ code: "BAD_VALUE" }));
    expect(() => decodeProposal(new Uint8Array(0))).toThrow("at least one value");
    expect(() => decodeProposal(Uint8Array.of(1, 0, 0, 0))).toThrow(MalformedError);
    expect(() => decodeProposal(Uint8Array.of(1, 0, 0, 0, 0x7b))).toThrow("not JSON");
  });

  it("are decoded only from valid replies", () => {
    for (const bytes of [
      new Uint8Array(0),
      Uint8Array.of(3),
      Uint8Array.of(0, 0),
      Uint8Array.of(1, 0),
      Uint8Array.of(2, 9),
    ]) {
      expect(() => decodeLearned(bytes)).toThrow(MalformedError);
    }
  });
});
