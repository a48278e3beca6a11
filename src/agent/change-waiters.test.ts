/** Goal: each waiter gets exactly the changes of its keys. Method: random changes, compared with a separate search per waiter. */
import { describe, expect, test, vi } from "vitest";
import type { Changes } from "../core/machine.ts";
import { Prng } from "../core/prng.ts";
import { ChangeHistory } from "../state/change-history.ts";
import { encodeQuestion } from "../state/envelope.ts";
import { mapCommands } from "../state/map-codec.ts";
import { encodeMapFilter } from "../state/map-record.ts";
import { ChangeWaiters, type WatchedState } from "./change-waiters.ts";

class State implements WatchedState {
  applied = 0;
  readonly histories: Record<string, ChangeHistory> = {
    map: new ChangeHistory(50),
    leases: new ChangeHistory(50),
  };

  write(machine: string, key: string): void {
    this.applied += 1;
    this.histories[machine]!.push(
      "written",
      this.applied,
      mapCommands.put(key, Uint8Array.of(1)).subarray(1),
    );
  }

  changes(filter: Uint8Array, from: number, changesMax: number): Changes {
    const start = 1 + filter[0]!;
    const machine = new TextDecoder().decode(filter.subarray(1, start));
    return this.histories[machine]!.read(filter.subarray(start), from, changesMax);
  }
}

/** Has time for 1,024 waiters. */
function slice(): () => boolean {
  let count = 0;
  return () => ++count > 1024;
}

const letters = ["a", "b", "ä", "\0"];

describe("calls that wait for changes", () => {
  test.each([1, 2, 3, 4])("get the same changes as a separate search for each: seed %i", (seed) => {
    const prng = new Prng(seed);
    const state = new State();
    const waiters = new ChangeWaiters();
    const key = (length: number): string =>
      Array.from({ length }, () => letters[prng.between(0, letters.length - 1)]).join("");
    let heard = 0;
    const open = new Set<{ filter: Uint8Array; from: number }>();
    const ask = (): void => {
      const filter = encodeQuestion(
        prng.chance(0.5) ? "map" : "leases",
        encodeMapFilter(key(prng.between(0, 4))),
      );
      const call = { filter, from: Math.max(1, state.applied + prng.between(-5, 5)) };
      open.add(call);
      const done = (changes: Changes): void => {
        const alone = state.changes(filter, call.from, 1000);
        // After a long wait, the history at `from` is compacted. The waiter missed nothing there.
        const expected = alone.kind === "changes" ? alone : state.changes(filter, alone.earliest, 1000);
        expect(changes).toEqual(expected);
        expect(open.delete(call)).toBe(true);
        heard += 1;
      };
      const cancel = waiters.add({ ...call, dueAt: Number.POSITIVE_INFINITY, done });
      if (!prng.chance(0.1)) return;
      cancel();
      open.delete(call);
    };
    for (let round = 0; round < 400; round++) {
      // Few waiters at first, so that both search strategies run.
      if (open.size < (round < 100 ? 5 : 60)) ask();
      for (let count = prng.between(0, 3); count > 0; count--)
        state.write(prng.chance(0.5) ? "map" : "leases", key(5));
      waiters.look(state, 0, slice());
      expect(waiters.count).toBe(open.size);
      const missed = [...open].flatMap(({ filter, from }) => {
        const alone = state.applied < from ? undefined : state.changes(filter, from, 1000);
        return alone?.kind === "changes" ? alone.changes : [];
      });
      expect(missed).toEqual([]);
    }
    expect(heard).toBeGreaterThan(100);
  });
});

describe("three thousand calls that wait for one key", () => {
  function crowd() {
    const state = new State();
    const waiters = new ChangeWaiters();
    const filter = encodeQuestion("map", encodeMapFilter("a"));
    const heard: Changes[] = [];
    const cancelled = vi.fn<(through: number) => void>();
    const cancels = Array.from({ length: 3000 }, () =>
      waiters.add({ filter, from: 1, dueAt: 1, done: (found) => void heard.push(found), cancelled }),
    );
    do state.write("map", "b");
    while (waiters.look(state, 0, slice()));
    return { state, waiters, heard, cancelled, cancels };
  }

  test("cost one search when another key changes", () => {
    const { state, waiters } = crowd();
    const changes = vi.spyOn(state, "changes");
    state.write("map", "b");
    waiters.look(state, 0, slice());
    expect(changes).toHaveBeenCalledOnce();
  });

  test("pitfall 70: S14: are answered in several turns, and none passes over the change meanwhile", () => {
    const { state, waiters, heard, cancelled, cancels } = crowd();
    state.write("map", "a");
    const index = state.applied;
    expect(waiters.look(state, 1, slice())).toBe(true);
    expect(heard).toHaveLength(1024);
    cancels.at(-1)!();
    expect(cancelled).toHaveBeenCalledExactlyOnceWith(index - 1);
    do state.write("map", "a");
    while (waiters.look(state, 1, slice()));
    expect(
      heard.filter((found) => found.kind === "changes" && found.changes[0]?.index === index),
    ).toHaveLength(2999);
  });

  test("learn in several turns how far the log has come, once they are due", () => {
    const { state, waiters, heard } = crowd();
    expect([1, 2, 3].map((now) => waiters.look(state, now, slice()))).toEqual([true, true, false]);
    expect(heard).toHaveLength(3000);
    expect(heard.at(-1)).toEqual({ kind: "changes", changes: [], through: state.applied });
  });
});
