import { equal } from "node:assert/strict";
import { describe, expect, test, vi } from "vitest";
import { Queue } from "../../core/queue.ts";
import { PendingCommand } from "./pending-command.ts";
import { CommandQueue } from "./command-queue.ts";

describe("the command queue", () => {
  const owner = { expired: () => {}, aborted: () => {} };
  const pending = (): PendingCommand => {
    const command = { machine: "m", write: () => {}, decode: () => undefined };
    return new PendingCommand(owner, command, new Uint8Array(), "", undefined);
  };

  test("is FIFO; it skips commands whose callers left, and puts returned ones first", () => {
    const line = new CommandQueue();
    const [a, b, c, d] = [pending(), pending(), pending(), pending()];
    for (const one of [a, b, c]) line.push(one);
    b.resolve(undefined);
    line.callerLeft();
    expect(line.count).toBe(2);
    line.putBack([d]);
    expect([line.shift(), line.shift(), line.shift(), line.shift()]).toEqual([d, a, c, undefined]);
    expect(line.count).toBe(0);
  });

  test.each([
    ["an older command, but not for ever", 1, 256],
    ["every command that may be newer", 0, 300],
  ])("lets renewals go before %s", (_, calledAtMs, position) => {
    const [line, ordinary] = [new CommandQueue(), pending()];
    line.push(ordinary);
    for (let count = 0; count < 300; count++)
      line.push(Object.assign(pending(), { overtakes: true, calledAtMs }));
    expect(Array.from({ length: 301 }, () => line.shift()).indexOf(ordinary)).toBe(position);
  });

  test("does not hold a command again, if the next hold begins before it is sent", () => {
    const [line, one, holder] = [new CommandQueue(), Object.assign(pending(), { calledAtMs: 1 }), {}];
    line.push(one);
    line.hold(holder, 2);
    expect(line.peek()).toBeUndefined();
    line.release(holder, 3);
    line.hold(holder, 3);
    expect(line.peek()).toBe(one);
  });

  test("lets an older command pass a renewal that is held", () => {
    const [line, one, first] = [new CommandQueue(), Object.assign(pending(), { calledAtMs: 1 }), {}];
    line.hold(first, 0);
    line.push(one);
    line.hold({}, 2);
    line.push(Object.assign(pending(), { overtakes: true, calledAtMs: 3 }));
    line.release(first, 4);
    expect([line.shift(), line.shift()]).toEqual([one, undefined]);
  });

  test("keeps no command once the last caller has left", () => {
    const [line, one] = [new CommandQueue(), pending()];
    line.push(one);
    one.resolve(undefined);
    line.callerLeft();
    using take = vi.spyOn(Queue.prototype, "take");
    expect(line.peek()).toBeUndefined();
    expect(take).not.toHaveBeenCalled();
  });

  test("drops settled commands behind one that stays", () => {
    const line = new CommandQueue();
    const first = pending();
    line.push(first);
    for (let round = 0; round < 20_000; round++) {
      const one = pending();
      line.push(one);
      one.resolve(undefined);
      line.callerLeft();
    }
    expect(line.count).toBe(1);
    // `count` and `clear` hide settled commands, so look at what `clear` finds.
    using stored = vi.spyOn(Queue.prototype, "toArray");
    expect(line.clear()).toEqual([first]);
    const kept = stored.mock.results.flatMap(({ value }): unknown => value);
    expect(kept[0]).toBe(first);
    expect(kept.length).toBeLessThan(2000);
  });

  test("keeps ten thousand commands in order", () => {
    const line = new CommandQueue();
    const all = Array.from({ length: 10_000 }, () => pending());
    for (const one of all) line.push(one);
    for (const one of all) equal(line.shift(), one);
  });
});
