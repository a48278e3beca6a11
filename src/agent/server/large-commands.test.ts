/** Goal: connections take turns with large commands, and none waits for ever. Method: senders that always have more, and a fake clock. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { command } from "../../../test/support/raw-client.ts";
import { hosted } from "../test-hub.ts";
import type { ClientConnection } from "./client-connection.ts";
import { GroupUse } from "./group-use.ts";
import { LargeCommands } from "./large-commands.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Three connections, with the sessions 1 to 3. The first has taken all the room. */
function crowd(busy = new Set<LargeCommands>()) {
  const large = new LargeCommands(busy);
  const admitted: number[] = [];
  const senders = [1, 2, 3].map((session) => {
    let sequence = 1;
    const send = (): void => {
      for (; large.admits(command(session, sequence, 1_000_000), send); sequence++) admitted.push(session);
    };
    send();
    return send;
  });
  expect(admitted.splice(0)).toEqual(Array.from({ length: 9 }, () => 1));
  return { large, admitted, first: senders[0]! };
}

test("each answer admits a command of the next connection, and small ones don't wait", () => {
  const { large, admitted, first } = crowd();
  expect(large.admits(command(4, 1, 100), () => {})).toBe(true);
  for (const sequence of [1, 2, 3, 4]) {
    large.settled(1, sequence);
    first();
    vi.advanceTimersByTime(1);
  }
  expect(admitted).toEqual([1, 2, 3, 1]);
});

test("a connection skips the line with one modest command at a time", () => {
  const { large } = crowd();
  const owner = vi.fn<() => void>();
  const admits = (sequence: number): boolean => large.admits(command(4, sequence, 100_000), owner);
  expect([admits(1), admits(2)]).toEqual([true, false]);
  large.settled(4, 1);
  expect(admits(2)).toBe(true);
});

test("commands stop counting when they may be lost, or if nothing is answered", () => {
  const { large, admitted, first } = crowd();
  large.forget(first);
  vi.advanceTimersByTime(1);
  expect(admitted).toHaveLength(9);
  vi.advanceTimersByTime(3000);
  expect(admitted).toHaveLength(18);
});

test("busy groups share the room, and a stuck one can't take all of it", () => {
  const busy = new Set<LargeCommands>();
  const { large: stuck, first } = crowd(busy);
  const fill = (large: LargeCommands): number => {
    let count = 0;
    while (large.admits(command(1, count + 1, 1_000_000), first)) count++;
    return count;
  };
  const others = Array.from({ length: 10 }, () => new LargeCommands(busy));
  expect(others.map(fill)).toEqual([5, 3, 3, 2, 2, 2, 2, 1, 1, 1]);
  for (const large of [stuck, ...others]) large.forget(first);
  expect(fill(new LargeCommands(busy))).toBe(9);
});

test("a group that is closed with a command in flight gives its share back", () => {
  const busy = new Set<LargeCommands>();
  const { hub } = hosted();
  const connection = { groupClosed: () => {} } as unknown as ClientConnection;
  new GroupUse(connection, hub, new LargeCommands(busy)).admits(command(1, 1, 1_000_000));
  expect(busy.size).toBe(1);
  hub.close();
  expect(busy.size).toBe(0);
});

/** A connection has filled its half of the room in a group that answers nothing. Another group has one command in flight. */
function besideStuck() {
  const busy = new Set<LargeCommands>();
  const [other, stuck] = [new LargeCommands(busy), new LargeCommands(busy)];
  const occupy = (): boolean => other.admits(command(1, 1, 1_000_000), () => {});
  occupy();
  let count = 0;
  const send = (): void => {
    while (stuck.admits(command(2, count + 1, 1_000_000), send)) count++;
  };
  send();
  expect(count).toBe(5);
  return { other, occupy, admitted: () => count };
}

test("a connection that waits for a stuck group goes on once the other groups have finished", () => {
  const { other, admitted } = besideStuck();
  other.settled(1, 1);
  vi.advanceTimersByTime(1);
  expect(admitted()).toBe(9);
});

test("a group that finishes and starts again does not keep lost commands of another counting", () => {
  const { other, occupy, admitted } = besideStuck();
  for (let second = 0; second < 3; second++) {
    other.settled(1, 1);
    occupy();
    vi.advanceTimersByTime(1000);
  }
  expect(admitted()).toBe(10);
});
