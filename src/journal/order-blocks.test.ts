import { describe, expect, it } from "vitest";
import { orderBlocks } from "./order-blocks.ts";
import type { SegmentScan } from "./scan.ts";

/** What a segment holds: numbers of valid blocks, and places without one. */
type Contents = readonly (number | "broken" | "blank")[];

/** Segments by number, with each entry at the offset of its position. */
function order(segments: Readonly<Record<number, Contents>>): {
  blocks: string;
  gaps: string;
  found: string;
} {
  const scans = Object.entries(segments).map(([segmentNumber, contents]) => {
    const segment = { number: Number(segmentNumber) };
    const entries = contents.map((entry, offset) =>
      typeof entry === "number"
        ? { kind: "block", segment, offset, header: { number: entry } }
        : { kind: "invalid", offset, isBlank: entry === "blank" },
    );
    return { segment, isLabelled: true, entries } as unknown as SegmentScan;
  });
  const { blocks, gaps, findings } = orderBlocks(scans);
  return {
    blocks: blocks.map(({ header }) => header.number).join(" "),
    gaps: gaps.join(" "),
    found: findings.map(({ segment, offset, decision }) => `${segment.number}:${offset} ${decision}`).join(),
  };
}

/** What follows the place at 1:1. Block 2 is the next one. */
const complete: readonly Readonly<Record<number, Contents>>[] = [
  {},
  { 2: [2] },
  { 2: ["blank"], 3: [2] },
  { 5: [2] },
];
const incomplete: readonly Readonly<Record<number, Contents>>[] = [{ 2: [3] }, { 2: ["blank"], 3: [4] }];

describe("the order of blocks", () => {
  it("J15: uses every valid block, and tells where numbers are missing before it", () => {
    expect(order({ 1: [1, 2], 2: [3, "blank"], 4: [4, 7], 5: [8] })).toMatchObject({
      blocks: "1 2 3 4 7 8",
      gaps: "4",
    });
  });

  it("J15: drops the blocks that an earlier recovery had cut, with the gaps before them", () => {
    expect(order({ 1: [1, 2, 4, 5], 2: [3, 4] })).toMatchObject({ blocks: "1 2 3 4", gaps: "" });
    expect(order({ 1: [1, 2, 3], 2: [3] })).toMatchObject({ blocks: "1 2 3", gaps: "" });
  });

  it("pitfall 24: J6, J15: a place is torn only if no block number is missing after it", () => {
    for (const later of complete) {
      expect(order({ 1: [1, "broken"], ...later }).found).toBe("1:1 torn");
      expect(order({ 1: [1, "blank"], ...later }).found).toBe("");
    }
    for (const later of incomplete) {
      expect(order({ 1: [1, "broken"], ...later }).found).not.toContain("torn");
    }
  });

  it("pitfall 24: J7, J15: a place is corrupt only if a later block shows that numbers are missing", () => {
    for (const later of incomplete) {
      expect(order({ 1: [1, "broken"], ...later }).found).toContain("1:1 corrupt");
      expect(order({ 1: [1, "blank"], ...later }).found).toContain("1:1 corrupt");
    }
    for (const later of complete) {
      expect(order({ 1: [1, "broken"], ...later }).found).not.toContain("corrupt");
    }
    expect(order({ 1: [1, "broken", 3] }).found).toBe("1:1 corrupt");
    expect(order({ 1: [1, "blank", 3] }).found).toBe("1:1 corrupt");
  });

  it("J15: accepts the end of a segment whose successors were recycled, but no damaged block there", () => {
    expect(order({ 1: [1, "blank"], 3: [4] }).found).toBe("");
    expect(order({ 1: [1, "broken"], 3: [4] }).found).toBe("1:1 corrupt");
  });
});
