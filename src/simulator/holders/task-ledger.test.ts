/** The ledger finds each way in which a queue can fail its workers. We report answers that no correct queue would give. */
import { beforeEach, describe, expect, it } from "vitest";
import { EventQueue } from "../world/event-queue.ts";
import { type TaskHandOut, TaskLedger } from "./task-ledger.ts";

let ledger: TaskLedger;
beforeEach(() => {
  ledger = new TaskLedger(new EventQueue());
});

function claim(
  id: number,
  key: string,
  index: number,
  attempt = 1,
  after: readonly number[] = [],
): TaskHandOut {
  return { id, key, attempt, index, after };
}

describe("the ledger of a queue", () => {
  it("accepts tasks in any order, tasks of one key in theirs, and repeated attempts", () => {
    for (const id of [1, 2, 3]) ledger.enqueued(id);
    ledger.claimed(claim(3, "", 4));
    ledger.claimed(claim(1, "ann", 5));
    // A later claim may be reported first.
    ledger.claimed(claim(2, "ann", 9));
    ledger.claimed(claim(1, "ann", 7));
    ledger.acknowledged(1, 8);
    expect(ledger.done).toBe(1);
  });

  it("S25: finds a task that was handed out again after its acknowledgement, in whatever order both are reported", () => {
    ledger.claimed(claim(1, "", 2));
    ledger.acknowledged(1, 3);
    expect(() => ledger.claimed(claim(1, "", 4))).toThrow("handed out again at 4");
    ledger.claimed(claim(5, "", 9));
    expect(() => ledger.acknowledged(5, 8)).toThrow("handed out again at 9");
  });

  it("S26: finds a task that was handed out before an earlier one of its key", () => {
    ledger.claimed(claim(2, "ann", 5));
    expect(() => ledger.claimed(claim(1, "ann", 6))).toThrow("behind task 2");
  });

  it("S35: accepts a task that was enqueued after the removal of the one that it waits for", () => {
    ledger.removing(1);
    ledger.claimed(claim(5, "", 6, 1, [1]));
    expect(() => ledger.removed(1, 4)).not.toThrow();
  });

  it.each([
    ["only later", 6],
    ["not at all", undefined],
  ])(
    "S35: finds a task that was handed out although the one that it waits for was removed %s",
    (_when, index) => {
      ledger.removing(1);
      ledger.claimed(claim(5, "", 7, 1, [1]));
      expect(() => ledger.removed(1, index)).toThrow("task 1 was not done");
    },
  );

  it("S35: finds a task that was handed out before one that it waits for was done", () => {
    const waiting = claim(2, "ann", 7, 1, [1]);
    expect(() => ledger.claimed(waiting)).toThrow("task 1 was not done");
    // Others of its key may go first.
    ledger.claimed(claim(3, "ann", 4));
    ledger.acknowledging(1);
    ledger.claimed(waiting);
    expect(() => ledger.acknowledged(1, 8)).toThrow("task 1 was not done");
    ledger.acknowledged(1, 6);
  });

  it("S25: finds a task that disappeared before it was acknowledged", () => {
    for (const id of [1, 2, 3, 8]) ledger.enqueued(id);
    ledger.acknowledged(1, 4);
    // Its worker has acknowledged it, but not heard the answer.
    ledger.acknowledging(2);
    expect([ledger.takeOpen(7), ledger.takeOpen(7), ledger.takeOpen(7)]).toEqual([2, 3, undefined]);
    ledger.missing(2);
    expect(() => ledger.missing(3)).toThrow("task 3 disappeared");
  });

  it("S25: finds an attempt that no worker can have begun", () => {
    const declined = claim(1, "", 2);
    ledger.claimed(declined);
    ledger.claimed(claim(1, "", 4, 2));
    ledger.checkAttempts();
    ledger.declined(declined);
    expect(() => ledger.checkAttempts()).toThrow("begun 0 times before");
    // A worker without an answer may have begun it.
    ledger.asked();
    ledger.checkAttempts();
    ledger.heard();
    expect(() => ledger.checkAttempts()).toThrow("begun 0 times before");
  });
});
