/** A stopping agent first hands over its leadership, and stops even if that fails. The test controls time. */
import { describe, expect, test } from "vitest";
import { FakeGroup } from "../../test/support/fake-group.ts";
import { ManualTime } from "../../test/support/manual-time.ts";
import type { AgentId, GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { GroupHub } from "./group-hub.ts";
import { handOver } from "./hand-over.ts";

function leading(): { time: ManualTime; group: FakeGroup; ended: () => number; begin: () => void } {
  const time = new ManualTime();
  const group = new FakeGroup();
  const hub = new GroupHub("main" as GroupName, time, time);
  group.observer = hub;
  hub.attach(group);
  group.lead("leader", "agent_1");
  let count = 0;
  const begin = (): void => handOver(hub, time, time, () => (count += 1));
  return { time, group, ended: () => count, begin };
}

const answer = (group: FakeGroup, result: Parameters<FakeGroup["orders"][number]["done"]>[0]): void => {
  expect(group.orders.map(({ order }) => order)).toEqual([{ kind: "transfer", to: undefined }]);
  if (result.kind === "accepted") group.successor = "agent_2" as AgentId;
  group.orders[0]!.done(result);
};

describe("the hand-over of a stopping agent", () => {
  test("ends at once if it does not lead, but never synchronously", () => {
    const { time, group, ended, begin } = leading();
    group.lead("follower", "agent_2");
    begin();
    expect(ended()).toBe(0);
    time.pass(0);
    expect([ended(), group.orders]).toEqual([1, []]);
  });

  test("ends when the new leader is known, not when the old one steps down", () => {
    const { time, group, ended, begin } = leading();
    begin();
    answer(group, { kind: "accepted" });
    time.pass(100);
    group.lead("follower", undefined, 2);
    expect(ended()).toBe(0);
    group.lead("follower", "agent_2", 2);
    expect([ended(), time.timers]).toEqual([1, 0]);
    time.pass(limits.handOverMsMax);
    expect(ended()).toBe(1);
  });

  test("waits for a transfer that is already in progress", () => {
    const { group, ended, begin } = leading();
    begin();
    group.successor = "agent_3" as AgentId;
    group.orders[0]!.done({ kind: "busy", because: "transfer" });
    expect(ended()).toBe(0);
    group.lead("follower", "agent_3", 2);
    expect(ended()).toBe(1);
  });

  test("ends at once if no successor is ready, members are changing, or the group is closed", () => {
    for (const refusal of [
      { kind: "notReady", agents: [] },
      { kind: "busy", because: "memberChange" },
      { kind: "closed" },
    ] as const) {
      const { time, group, ended, begin } = leading();
      begin();
      answer(group, refusal);
      expect([ended(), time.timers]).toEqual([1, 0]);
    }
  });

  test("ends soon after the leader abandons the transfer", () => {
    const { time, group, ended, begin } = leading();
    begin();
    answer(group, { kind: "accepted" });
    time.pass(100);
    expect(ended()).toBe(0);
    group.successor = undefined;
    time.pass(20);
    expect(ended()).toBe(1);
  });

  test("times out, whether or not the order is answered", () => {
    for (const isAnswered of [true, false]) {
      const { time, group, ended, begin } = leading();
      begin();
      if (isAnswered) answer(group, { kind: "accepted" });
      time.pass(limits.handOverMsMax - 1);
      expect(ended()).toBe(0);
      time.pass(1);
      expect([ended(), time.timers]).toEqual([1, 0]);
      group.orders[0]!.done({ kind: "accepted" });
      expect([ended(), time.timers]).toEqual([1, 0]);
    }
  });
});
