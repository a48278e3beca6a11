/** Goal: an agent polls only while that pays, and always stops. Method: a clock and an event loop that the test drives. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { Micros } from "../../core/ids.ts";
import { BusyPoll } from "./busy-poll.ts";

class Loop {
  micros = 0;
  hasIdleCore = true;
  readonly poll: BusyPoll;
  readonly #immediates: (() => void)[] = [];

  constructor() {
    const now = (): Micros => this.micros as Micros;
    this.poll = new BusyPoll({ monotonic: now, wall: now }, () => this.hasIdleCore);
    vi.stubGlobal("setImmediate", (task: () => void) => this.#immediates.push(task));
    onTestFinished(() => void vi.unstubAllGlobals());
  }

  /** Runs one turn. Returns whether the loop stays awake. */
  turn(): boolean {
    for (const task of this.#immediates.splice(0)) task();
    expect(this.#immediates.length).toBeLessThanOrEqual(1);
    return this.#immediates.length > 0;
  }

  /** Returns after how many of the commands the loop stayed awake. */
  send(count: number, gapMicros = 500): number {
    let polled = 0;
    for (let left = count; left > 0; left--) {
      this.micros += gapMicros;
      this.poll.extend();
      if (this.turn()) polled += 1;
    }
    return polled;
  }
}

test("polling begins with the 16th command in a row, and ends a millisecond after the last", () => {
  const loop = new Loop();
  expect([loop.send(15), loop.send(200)]).toEqual([0, 200]);
  loop.micros += 999;
  expect(loop.turn()).toBe(true);
  loop.micros += 1;
  expect(loop.turn()).toBe(false);
  expect(loop.send(15)).toBe(0);
});

test("a slow caller or disk causes no polling", () => {
  expect(new Loop().send(200, 1000)).toBe(0);
});

test("polling needs an idle core, and ends soon after the last one is taken", () => {
  const loop = new Loop();
  loop.hasIdleCore = false;
  expect(loop.send(160)).toBe(0);
  loop.hasIdleCore = true;
  expect(loop.send(16)).toBe(1);
  loop.hasIdleCore = false;
  expect(loop.send(200)).toBe(64);
});

test("a stop ends the polling and the streak", () => {
  const loop = new Loop();
  expect(loop.send(16)).toBe(1);
  loop.poll.stop();
  expect([loop.turn(), loop.send(15, 1)]).toEqual([false, 0]);
});
