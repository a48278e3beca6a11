import { setImmediate as nextTurn } from "node:timers/promises";

import type { Steps } from "../core/steps.ts";

/** Runs all steps, with a turn of the event loop after each, so that timers and signals are handled in between. */
export async function inTurns<T>(steps: Steps<T>): Promise<T> {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    // oxlint-disable-next-line no-await-in-loop -- to wait in between is what it is for
    await nextTurn();
  }
}

/**
 * Works on `size` items at a time, with a turn of the event loop in between. Returns all results in order. As a function, `size` gets
 * the time that other work took since the last batch.
 */
export async function inBatches<Item, Result>(
  items: readonly Item[],
  size: number | ((otherWorkMs: number) => number),
  work: (some: readonly Item[]) => Promise<readonly Result[]> | readonly Result[],
): Promise<readonly Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length;) {
    const pausedAtMs = performance.now();
    // oxlint-disable-next-line no-await-in-loop -- to wait in between is what it is for
    if (at > 0) await nextTurn();
    const count = typeof size === "number" ? size : size(performance.now() - pausedAtMs);
    // oxlint-disable-next-line no-await-in-loop -- one batch at a time
    results.push(...(await work(items.slice(at, at + count))));
    at += count;
  }
  return results;
}
