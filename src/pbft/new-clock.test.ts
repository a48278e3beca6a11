/** Goal: deadlines go on after an idle group has lost or restarted its primary. Method: one real member; we count its requests. */
import { expect, test } from "vitest";
import { TestMember } from "./test-member.ts";
import { status } from "./test-messages.ts";

function hears(member: TestMember, ...places: readonly number[]): TestMember {
  for (const place of places) member.receive(place, status({ executed: member.core.executed }));
  return member;
}

function loses(member: TestMember, place: number): TestMember {
  member.step((core, now, out) => core.linkChanged(member.messages.names[place]!, false, now, out));
  return member;
}

test("B31: a restarted primary orders one empty request, once a quorum is there", () => {
  const primary = TestMember.woken({ place: 0 });
  primary.propose("one");
  primary.settle();
  primary.decide(1, primary.sentOf("prePrepare")[0]!.batch).settle();
  primary.restart().settle();
  expect(hears(primary.clearSent(), 1).sentOf("prePrepare")).toEqual([]);
  const [first] = hears(primary, 2).sentOf("prePrepare");
  expect(first?.batch).toMatchObject({ setsClock: true, requests: [{ commands: { length: 0 } }] });
  expect(hears(primary.decide(2, first!.batch), 3).sentOf("prePrepare")).toHaveLength(1);
});

test("B31: a backup that loses the primary sends one empty request, and complains if that is not executed", () => {
  const backup = hears(TestMember.woken().decideThrough(1), 0, 2, 3).clearSent();
  expect(loses(backup, 0).advance(1999).sentOf("request")).toEqual([]);
  expect(backup.advance(1).sentOf("request")).toHaveLength(1);
  expect(backup.advance(10_000).core.complains).toBe(true);
});

test("B31: if only its own link is broken, it sends no second one", () => {
  const backup = loses(hears(TestMember.woken().decideThrough(1), 0, 2, 3).clearSent(), 0).advance(2000);
  backup.decide(2, backup.batch([backup.sentOf("request")[0]!.request])).clearSent();
  expect(hears(backup, 2, 3).advance(10_000).sentOf("request")).toEqual([]);
});

test("B31: a restarted backup sends one if it hears all but the primary", () => {
  const backup = TestMember.woken().decideThrough(1);
  backup.settle();
  backup.restart().settle();
  expect(hears(backup.clearSent(), 2, 3).advance(2000).sentOf("request")).toHaveLength(1);
});

test("B31: an outage of all links causes no request, in whatever order they break and return", () => {
  const backup = hears(TestMember.woken().decideThrough(1), 0, 2, 3).clearSent();
  for (const place of [0, 2, 3]) loses(backup, place).advance(100);
  backup.advance(10_000);
  for (const place of [2, 3, 0]) {
    backup.step((core, now, out) => core.linkChanged(backup.messages.names[place]!, true, now, out));
    hears(backup, place).advance(1000);
  }
  expect(backup.advance(10_000).sentOf("request")).toEqual([]);
});
