/** The limit on groups that search for a leader at the same time: the order in which they start, and that none waits for ever. */
import { describe, expect, it } from "vitest";
import type { Hibernation } from "../core/boundary.ts";
import { agentId, microsFromMs, never, type AgentId, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { LeaderSearches, type LeaderSearch } from "./leader-searches.ts";

const asleep: Hibernation = { present: [], pulseInterval: 1 as Micros, silence: 1 as Micros };
const [a, b] = [agentId("a"), agentId("b")];
const atFirst = 8;

class Group {
  leader: AgentId | undefined;
  hibernation: Hibernation | undefined;
}

function crowd(count: number, lost?: AgentId) {
  const searches = new LeaderSearches();
  const groups = Array.from({ length: count }, () => new Group());
  const at = (milliseconds: number): Micros => microsFromMs(milliseconds);
  const order: Group[] = [];
  const all = groups.map((group) => {
    if (lost !== undefined) {
      group.leader = lost;
      group.hibernation = asleep;
    }
    const begin = (): boolean => {
      if (order.includes(group)) return false;
      order.push(group);
      return true;
    };
    const search: LeaderSearch = { group, lost, begin };
    searches.add(search, at(0));
    return search;
  });
  /** In the order of their start. */
  const begun = (): Group[] => [...order];
  return { searches, groups, all, begun, at };
}

function rest(groups: readonly Group[]): void {
  for (const group of groups) {
    group.leader = b;
    group.hibernation = { ...asleep };
  }
}

describe("D53: leader searches", () => {
  it("start a few at a time, in order, and more as earlier ones finish", () => {
    const { searches, begun, groups, at } = crowd(1000);
    const counts: number[] = [];
    for (let round = 1; round <= 6; round++) {
      counts.push(begun().length);
      expect(begun()).toEqual(groups.slice(0, begun().length));
      rest(begun());
      searches.update(at(round * 10));
    }
    const steps = counts.map((count, place) => count - (counts[place - 1] ?? 0));
    expect(steps).toEqual([atFirst, 16, 32, 64, 64, 64]);
    expect(Math.max(...steps)).toBe(limits.searchingGroupsMax);
  });

  it("finish only when the group hibernates again: before that it has not yet heard that its leader is gone", () => {
    const { searches, begun, at } = crowd(20, a);
    searches.update(at(10));
    expect(begun()).toHaveLength(atFirst);
    for (const group of begun()) group.hibernation = undefined;
    searches.update(at(20));
    expect(begun()).toHaveLength(atFirst);
    rest(begun());
    searches.update(at(30));
    expect(begun()).toHaveLength(20);
  });

  it("finish when the group has had a leader for a while: then it is in use", () => {
    const { searches, begun, at } = crowd(20);
    for (const group of begun()) group.leader = a;
    searches.update(at(10));
    searches.update(at(100));
    expect(begun()).toHaveLength(atFirst);
    searches.update(at(250));
    expect(begun()).toHaveLength(20);
  });

  it("do not finish while the group still believes in the leader that it lost", () => {
    const { searches, begun, at } = crowd(20, a);
    for (const group of begun()) group.hibernation = undefined;
    searches.update(at(10));
    searches.update(at(500));
    expect(begun()).toHaveLength(atFirst);
  });

  it("give up their slot after a timeout, which is longer on a busy agent", () => {
    const { searches, begun, at } = crowd(1000);
    expect(searches.deadline).toBe(at(50));
    searches.update(at(limits.searchMsMax - 1));
    expect(begun()).toHaveLength(atFirst);
    searches.update(at(limits.searchMsMax));
    expect(begun()).toHaveLength(3 * atFirst);

    const before = begun().length;
    const busyUntil = (end: number): void => {
      for (let now = limits.searchMsMax; now <= end; now += 100) {
        searches.wasLate(at(20), at(now));
        searches.update(at(now));
      }
    };
    busyUntil(5 * limits.searchMsMax);
    expect(begun()).toHaveLength(before);
    busyUntil(6 * limits.searchMsMax);
    expect(begun().length).toBeGreaterThan(before);
  });

  it("are halved when the agent is late", () => {
    const { searches, begun, at } = crowd(1000);
    for (let round = 1; round <= 4; round++) {
      rest(begun());
      searches.update(at(round * 10));
    }
    const before = begun().length;
    expect(before).toBe(atFirst + 16 + 32 + 64 + 64);
    searches.wasLate(at(16), at(50));
    rest(begun());
    searches.update(at(60));
    expect(begun().length - before).toBe(32);
  });

  it("start earlier if the group is needed, in the order of these requests", () => {
    const { searches, groups, all, begun, at } = crowd(40);
    for (const place of [39, 30, 39]) searches.prioritize(all[place]!, at(0));
    rest(begun());
    searches.update(at(10));
    const next = begun().slice(atFirst, atFirst + 3);
    expect(next.map((group) => groups.indexOf(group))).toEqual([39, 30, 8]);
    for (let round = 2; round < 5; round++) {
      rest(begun());
      searches.update(at(round * 10));
    }
    expect(begun()).toHaveLength(40);

    expect(searches.deadline).toBe(never);
  });

  it("need no slot if a peer keeps asking for the group", () => {
    const { searches, groups, all, begun, at } = crowd(40);
    const askAt = (now: number, places: number[]): number[] => {
      searches.wasLate(at(20), at(now));
      for (const place of places) searches.prioritize(all[place]!, at(now));
      searches.update(at(now));
      return begun()
        .slice(atFirst)
        .map((group) => groups.indexOf(group));
    };
    expect(askAt(0, [20, 30])).toEqual([]);
    expect(askAt(limits.searchMsMax - 1, [20, 30])).toEqual([]);
    expect(askAt(limits.searchMsMax, [30, 39])).toEqual([30]);
  });

  it("are dropped without using a slot if they are no longer necessary", () => {
    const searches = new LeaderSearches();
    let asked = 0;
    for (let count = 0; count < 100; count++) {
      const begin = (): boolean => {
        asked += 1;
        return false;
      };
      searches.add({ group: new Group(), lost: undefined, begin }, 0 as Micros);
    }
    expect(asked).toBe(100);
    expect(searches.deadline).toBe(never);
  });
});
