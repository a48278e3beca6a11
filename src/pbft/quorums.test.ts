/**
 * Goal: two batches are never decided for one number, however the faulty members split the others. Method: the
 * arithmetic for groups of up to 100; then real members of small groups, with a primary that sends each of them what it
 * likes.
 */
import { describe, expect, test } from "vitest";
import { byzantineQuorum } from "../core/index.ts";
import type { Batch, ReplicaIndex } from "./messages.ts";
import { TestMember } from "./test-member.ts";
import { MessageFactory } from "./test-messages.ts";

const sizes = Array.from({ length: 100 }, (_, position) => position + 1);

describe("a quorum", () => {
  test("pitfall 32: B10: shares a correct member with every other one, and needs no faulty member: in groups of 1 to 100", () => {
    for (const count of sizes) {
      const { faulty, quorum, weak } = byzantineQuorum(count);
      const shared = (size: number): number => 2 * size - count;
      expect(shared(quorum), `${count}: two quorums share more than f members`).toBeGreaterThan(faulty);
      expect(count - faulty, `${count}: the correct members are a quorum`).toBeGreaterThanOrEqual(quorum);
      expect(shared(quorum - 1), `${count}: one fewer is not enough`).toBeLessThanOrEqual(faulty);
      expect(weak, `${count}: at least one of them is correct`).toBe(faulty + 1);
    }
  });

  test("tolerates the maximum of faulty members: less than a third", () => {
    for (const count of sizes) {
      const { faulty } = byzantineQuorum(count);
      expect(3 * faulty, `${count}`).toBeLessThan(count);
      expect(3 * (faulty + 1), `${count}: and not one more`).toBeGreaterThanOrEqual(count);
    }
  });
});

/** Delivers all messages between correct members until there are no more. */
function exchange(members: readonly TestMember[]): void {
  for (let round = 0; members.some(({ sent }) => sent.length > 0); round++) {
    expect(round, "the exchange must end").toBeLessThan(100);
    for (const sender of members) {
      for (const { to, message } of sender.sent.splice(0)) {
        members.find(({ messages, place }) => messages.names[place] === to)?.receive(sender.place, message);
      }
    }
  }
}

describe("a primary that proposes two batches for one number", () => {
  /** The first members are faulty. `told`: which of the two batches each of the others gets. */
  function split(
    count: number,
    liars: readonly ReplicaIndex[],
    told: (place: ReplicaIndex) => 0 | 1,
  ): readonly TestMember[] {
    const messages = new MessageFactory(count);
    const members = messages.places
      .filter((place) => !liars.includes(place))
      .map((place) => TestMember.woken({ messages, place }));
    const batches = ["one", "other"].map((text) => members[0]!.batch(text)) as [Batch, Batch];
    for (const member of members) {
      const batch = batches[told(member.place)];
      member.receive(0, messages.prePrepare(1, batch));
      // Faulty members vote for both batches. Only their first vote counts, so that one is for the member's own.
      for (const voted of [batch, batches[1 - told(member.place)]!]) {
        for (const liar of liars) {
          if (liar !== 0) member.receive(liar, messages.prepare(liar, 1, voted));
          member.receive(liar, messages.commit(liar, 1, voted));
        }
      }
    }
    exchange(members);
    return members;
  }

  test.each([4, 5, 6, 7])(
    "pitfall 32: B1: has at most one of them decided, however it splits %s members",
    (count) => {
      const liars = Array.from({ length: byzantineQuorum(count).faulty }, (_, place) => place);
      const correct = count - liars.length;
      for (let mask = 0; mask < 2 ** correct; mask++) {
        const members = split(count, liars, (place) => ((mask >> (place - liars.length)) & 1) as 0 | 1);
        const decided = new Set(members.flatMap(({ texts }) => texts));
        expect(decided.size, `${mask.toString(2)} of ${count}`).toBeLessThanOrEqual(1);
      }
    },
  );

  test.each([4, 5, 6, 7])("gets its batch decided if all %s members receive the same one", (count) => {
    const members = split(count, [0], () => 0);
    expect(members.map(({ texts }) => texts)).toEqual(members.map(() => ["one"]));
  });
});
