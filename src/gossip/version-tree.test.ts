/** Goal: two agents find exactly the differences between their versions. Method: trees of random versions. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { agentId } from "../core/index.ts";
import type { Version } from "./ledger.ts";
import { childrenOf, isLeaf, leafOf, VersionTree } from "./version-tree.ts";

const version: fc.Arbitrary<Version> = fc
  .record({ name: fc.nat(400), generation: fc.nat(2), through: fc.nat(3), forgotten: fc.nat(3) })
  .map(({ name, generation, through, forgotten }) => ({
    writer: agentId(`agent_${name}`),
    generation,
    through,
    floor: Math.min(forgotten, through),
  }));
const versions = fc.uniqueArray(version, {
  selector: ({ writer, generation }) => `${writer} ${generation}`,
  maxLength: 40,
});

function treeOf(all: readonly Version[]): VersionTree {
  const tree = new VersionTree();
  for (const one of all) tree.toggle(one);
  return tree;
}

/** The leaves that a comparison from the root down finds. */
function differing(a: VersionTree, b: VersionTree, node = 0): number[] {
  if (a.hashOf(node) === b.hashOf(node)) return [];
  return isLeaf(node) ? [node] : childrenOf(node).flatMap((child) => differing(a, b, child));
}

test("comparing hashes from the root down finds every leaf with different versions, and no other", async () => {
  await fc.assert(
    fc.property(versions, versions, (a, b) => {
      const textOf = ({ writer, generation, through, floor }: Version): string =>
        [writer, generation, through, floor].join(" ");
      const [inA, inB] = [new Set(a.map(textOf)), new Set(b.map(textOf))];
      const others = [
        ...a.filter((one) => !inB.has(textOf(one))),
        ...b.filter((one) => !inA.has(textOf(one))),
      ];
      // An empty ledger counts as none.
      const leaves = others.filter(({ through }) => through > 0).map(({ writer }) => leafOf(writer));
      expect(differing(treeOf(a), treeOf(b))).toEqual([...new Set(leaves)].toSorted((x, y) => x - y));
    }),
    { numRuns: 300 },
  );
});

test("the order of additions does not matter, and removed versions leave no trace", async () => {
  await fc.assert(
    fc.property(versions, (all) => {
      const tree = treeOf(all);
      expect(tree.hash).toBe(treeOf(all.toReversed()).hash);
      for (const one of all) tree.toggle(one);
      expect(tree.hash).toBe(0);
    }),
  );
});

test("every leaf is below the root once, and other numbers have no children", () => {
  const below = childrenOf(0).flatMap(childrenOf);
  expect([below.length, new Set(below).size, below.every(isLeaf)]).toEqual([256, 256, true]);
  expect([-1, 17, 272, 273, 65_535].flatMap(childrenOf)).toEqual([]);
  expect([0, 16, 273].filter(isLeaf)).toEqual([]);
});
