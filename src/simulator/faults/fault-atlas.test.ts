/**
 * The simulator damages disks only as far as the protocol can tolerate it, and the journal always notices. We damage blocks of real
 * journals with many seeds: each must then report the damage or have all its records.
 */
import { describe, expect, it } from "vitest";
import { JournalStage, journalId } from "../../../test/support/journal.ts";
import { agentId, groupName } from "../../core/ids.ts";
import { membersOf } from "../../core/members.ts";
import { Prng } from "../../core/prng.ts";
import { isTolerable, damageJournal, damageSnapshot, rotJournal } from "./fault-atlas.ts";

const ids = ["a", "b", "c", "d", "e"].map(agentId);
const [a, b, c, d, e] = ids as [
  (typeof ids)[0],
  (typeof ids)[0],
  (typeof ids)[0],
  (typeof ids)[0],
  (typeof ids)[0],
];

describe("the damage that a group can tolerate", () => {
  it("is a minority of its voters", () => {
    expect(isTolerable([membersOf([a])], [], a)).toBe(false);
    expect(isTolerable([membersOf([a, b])], [], a)).toBe(false);
    expect(isTolerable([membersOf([a, b, c])], [], a)).toBe(true);
    expect(isTolerable([membersOf([a, b, c])], [b], a)).toBe(false);
    expect(isTolerable([membersOf(ids)], [b], a)).toBe(true);
    expect(isTolerable([membersOf(ids)], [b, c], a)).toBe(false);
  });

  it("is a minority of the old, the new and the planned voters during a change", () => {
    const joint = { ...membersOf([a, b]), outgoing: [a, b, c] };
    expect(isTolerable([joint], [], a)).toBe(false);
    expect(isTolerable([joint], [], c)).toBe(true);
    expect(isTolerable([{ ...membersOf([a, b, c]), outgoing: [a, b] }], [], a)).toBe(false);
    expect(isTolerable([{ ...membersOf([a, b, c]), next: [a] }], [], a)).toBe(false);
    expect(isTolerable([membersOf([a, b, c]), membersOf([a, b])], [], a)).toBe(false);
  });

  it("is any number of learners", () => {
    expect(isTolerable([membersOf([a, b, c], [d, e])], [d, a], e)).toBe(true);
  });
});

/** A journal with many blocks in several segments, after a crash while it wrote the last. */
function written(seed: number): JournalStage {
  const stage = new JournalStage({ seed });
  stage.open();
  const prng = new Prng(seed);
  for (let block = 0; block < 40; block++) {
    const number = stage.store("main", `${block} ${"x".repeat(prng.between(1, 5000))}`);
    if (prng.chance(0.2)) stage.journal.release(groupName("main"), number as never);
  }
  stage.append("main", "never synced");
  stage.flush();
  stage.disk.crash();
  return stage;
}

describe("a damaged journal", () => {
  it("reports the damage or has all records", () => {
    const seen = { rot: 0, misdirectedWrite: 0, damaged: 0, whole: 0 };
    for (let seed = 1; seed <= 150; seed++) {
      const stage = written(seed);
      const damage = damageJournal(stage.disk, journalId, new Prng(seed));
      if (damage === undefined) throw new Error("one of these blocks may be damaged");
      seen[damage] += 1;
      stage.disk.evict();
      const found = stage.open().journal.recover(groupName("main"));
      seen[found.damaged ? "damaged" : "whole"] += 1;
      const hasAll = found.next > (stage.durable.get("main") ?? 0);
      expect(found.damaged || hasAll, `seed ${seed}`).toBe(true);
    }
    expect(Math.min(...Object.values(seen))).toBeGreaterThan(20);
  });

  it("always reports a damaged block before the newest", () => {
    for (let seed = 1; seed <= 20; seed++) {
      const stage = new JournalStage({ seed }).open();
      for (let block = 0; block < 5; block++) stage.store("main", `${block}`);
      stage.disk.crash();
      rotJournal(stage.disk, journalId);
      stage.disk.evict();
      expect(stage.open().journal.recover(groupName("main")).damaged).toBe(true);
    }
  });

  it("needs at least two blocks, and a damaged snapshot needs a snapshot", () => {
    const stage = new JournalStage().open();
    expect(damageJournal(stage.disk, journalId, new Prng(1))).toBeUndefined();
    expect(damageSnapshot(new JournalStage().disk, new Prng(1))).toBeUndefined();
  });
});
