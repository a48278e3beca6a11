import { describe, expect, onTestFinished, test, vi } from "vitest";

import { QuorateError } from "../../core/errors.ts";
import { DecisionSender } from "./decision-sender.ts";
import type { FileDecision } from "./decisions.ts";

const never = new AbortController().signal;

function decisionsOf(count: number): FileDecision[] {
  return Array.from({ length: count }, (_, at) => ({ line: at + 1, id: `d-${at + 1}`, value: at + 1 }));
}

/** A group that decides on request. */
class Desk {
  readonly handedIn: { value: unknown; requestId: string | undefined; settle: (error?: Error) => void }[] =
    [];

  async propose(value: unknown, requestId: string | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (error?: Error): void => (error === undefined ? resolve() : reject(error));
      this.handedIn.push({ value, requestId, settle });
    });
  }
}

async function turn(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

describe("sending decisions", () => {
  test("they are sent in order, with their ids and limited concurrency", async () => {
    const desk = new Desk();
    const sender = new DecisionSender({
      decisions: decisionsOf(5),
      concurrency: 2,
      propose: async (value, id) => desk.propose(value, id),
    });
    const done = sender.run(never);
    expect(desk.handedIn.map((call) => call.value)).toEqual([1, 2]);
    expect(sender.inFlight).toBe(2);
    for (let at = 0; at < 5; at++) {
      desk.handedIn[at]!.settle();
      await turn();
      expect(sender.inFlight).toBe(Math.min(2, 4 - at));
    }
    await done;
    expect(desk.handedIn.map((call) => call.requestId)).toEqual(["d-1", "d-2", "d-3", "d-4", "d-5"]);
    expect([sender.decided, sender.notSent, sender.latencies.count]).toEqual([5, 0, 5]);
  });

  test("after an unknown outcome no more are sent, and those in flight are counted by their outcome", async () => {
    const desk = new Desk();
    const sender = new DecisionSender({
      decisions: decisionsOf(10),
      concurrency: 3,
      propose: async (value, id) => desk.propose(value, id),
    });
    const done = sender.run(never);
    desk.handedIn[0]!.settle(
      new QuorateError("TIMEOUT", "late", { outcome: "unknown", hint: "", requestId: "d-1" }),
    );
    await turn();
    desk.handedIn[1]!.settle(new QuorateError("NO_QUORUM", "alone", { outcome: "notDone", hint: "" }));
    desk.handedIn[2]!.settle();
    await done;
    expect(sender.unknown.map(({ decision }) => decision.id)).toEqual(["d-1"]);
    expect(sender.failed.map(({ decision }) => decision.id)).toEqual(["d-2"]);
    expect([sender.decided, sender.notSent]).toEqual([1, 7]);
    expect(sender.firstOpenLine()).toBe(1);
  });

  test("an unexpected error leaves the outcome unknown", async () => {
    const sender = new DecisionSender({
      decisions: decisionsOf(1),
      concurrency: 1,
      propose: async () => Promise.reject(new TypeError("bug")),
    });
    await sender.run(never);
    expect(sender.unknown).toHaveLength(1);
  });

  test("an interrupt sends no more", async () => {
    const desk = new Desk();
    const controller = new AbortController();
    const sender = new DecisionSender({
      decisions: decisionsOf(4),
      concurrency: 1,
      propose: async (value, id) => desk.propose(value, id),
      onDecided: () => controller.abort(),
    });
    const done = sender.run(controller.signal);
    desk.handedIn[0]!.settle();
    await done;
    expect([sender.decided, sender.notSent]).toEqual([1, 3]);
    expect(sender.firstOpenLine()).toBe(2);
  });

  test("latencies are in milliseconds; one slow call in a hundred changes the maximum, not the median", async () => {
    let nowMs = 0;
    const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
    onTestFinished(() => clock.mockRestore());
    const propose = async (value: unknown): Promise<void> =>
      void (nowMs += value === 100 ? 300 : value === 99 ? 2 : 1);
    const sender = new DecisionSender({ decisions: decisionsOf(100), concurrency: 1, propose });
    expect(sender.latencies).toEqual({ count: 0, p50Ms: 0, p99Ms: 0, maxMs: 0 });
    await sender.run(never);
    const { maxMs, ...others } = sender.latencies;
    expect(others).toEqual({ count: 100, p50Ms: 1, p99Ms: 2 });
    expect(maxMs).toBeCloseTo(300, 0);
  });

  test("without decisions it ends at once", async () => {
    const sender = new DecisionSender({ decisions: [], concurrency: 64, propose: async () => undefined });
    await sender.run(never);
    expect([sender.decided, sender.total]).toEqual([0, 0]);
  });
});
