/** Goal: every rumour is sent, none forever. Method: small examples, and random queues checked against the rules. */
import { equal, ok } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { emptyBytes } from "../core/index.ts";
import type { Rumour } from "./messages.ts";
import { RetransmitQueue } from "./retransmit-queue.ts";

const about = (topic: string): Rumour => ({ kind: "note", topic, bytes: emptyBytes });
const topicsOf = (news: readonly Rumour[]): string[] =>
  news.map((rumour) => (rumour.kind === "note" ? rumour.topic : rumour.kind));

/** Rumours of ten bytes each. */
function waiting(...subjects: readonly string[]): RetransmitQueue {
  const rumours = new RetransmitQueue();
  for (const subject of subjects) rumours.add(subject, about(subject), 10, 1000);
  return rumours;
}

describe("the retransmit queue", () => {
  test("pitfall 59: gives the rumours that were sent least, and of those the newest first", () => {
    const rumours = waiting("a", "b", "c");
    expect(topicsOf(rumours.take(20, 3))).toEqual(["c", "b"]);
    rumours.add("d", about("d"), 10, 1000);
    expect(topicsOf(rumours.take(20, 3))).toEqual(["d", "a"]);
  });

  test("replaces a rumour by a newer one on the same subject, which gets all of its sends", () => {
    const rumours = waiting("a");
    rumours.take(10, 2);
    rumours.add("a", about("a again"), 10, 1000);
    const told = [1, 2, 3].map(() => topicsOf(rumours.take(100, 2)));
    expect(told).toEqual([["a again"], ["a again"], []]);
    expect(rumours.count).toBe(0);
  });

  test("keeps a rumour that does not fit, and gives the ones behind it", () => {
    const rumours = waiting("small");
    rumours.add("large", about("large"), 90, 1000);
    expect(topicsOf(rumours.take(50, 5))).toEqual(["small"]);
    expect(topicsOf(rumours.take(100, 5))).toEqual(["large", "small"]);
  });

  test("drops the rumour that was sent most often when it is full", () => {
    const rumours = waiting("a", "b", "c");
    rumours.take(10, 5);
    rumours.add("d", about("d"), 10, 3);
    expect(rumours.get("c")).toBeUndefined();
    expect(topicsOf(rumours.take(100, 5))).toEqual(["d", "b", "a"]);
  });

  test("G10: gives each rumour exactly the allowed number of times", async () => {
    const step = fc.record({
      subject: fc.nat(9),
      byteLength: fc.integer({ min: 1, max: 60 }),
      takes: fc.nat(3),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), fc.integer({ min: 1, max: 6 }), (steps, sendsMax) => {
        const rumours = new RetransmitQueue();
        const told = new Map<Rumour, number>();
        const sizes = new Map<Rumour, number>();
        const newest = new Map<string, Rumour>();
        const take = (room: number): number => {
          const news = rumours.take(room, sendsMax);
          for (const one of news) told.set(one, (told.get(one) ?? 0) + 1);
          ok(news.reduce((bytes, one) => bytes + sizes.get(one)!, 0) <= room, "the news fit");
          return news.length;
        };
        for (const { subject, byteLength, takes } of steps) {
          const rumour = about(String(subject));
          sizes.set(rumour, byteLength);
          newest.set(String(subject), rumour);
          rumours.add(String(subject), rumour, byteLength, 1000);
          for (let count = 0; count < takes; count++) take(100);
        }
        for (let calls = 0; take(100) > 0; calls++) expect(calls).toBeLessThan(1000);
        expect(rumours.count).toBe(0);
        for (const one of newest.values()) equal(told.get(one), sendsMax);
        expect(Math.max(0, ...told.values())).toBeLessThanOrEqual(sendsMax);
      }),
      { numRuns: 200 },
    );
  });

  test("stays within its limit if nothing is taken", () => {
    const rumours = new RetransmitQueue();
    for (let count = 0; count < 20_000; count++) rumours.add(`${count}`, about(`${count}`), 10, 50);
    expect(rumours.count).toBe(50);
    expect(topicsOf(rumours.take(30, 1))).toEqual(["19999", "19998", "19997"]);
  });
});
