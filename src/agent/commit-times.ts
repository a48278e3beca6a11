/** Measures how long commands take from their proposal at this agent until it applies them. One at a time, so that it costs next to nothing. */
import { entrySequence, entrySession } from "../core/entry.ts";
import type { Clock } from "../driver/world.ts";
import { Histogram } from "../platform/histogram.ts";

/** A command may be refused or lost, and never be repeated here. After this time we measure another. */
const lostAfterMs = 10_000;

export class CommitTimes extends Histogram {
  #sample: { readonly session: number; readonly sequence: number; readonly atMs: number } | undefined;

  proposed(command: Uint8Array, clock: Clock): void {
    const atMs = clock.monotonic() / 1000;
    if (this.#sample !== undefined && atMs - this.#sample.atMs < lostAfterMs) return;
    this.#sample = { session: entrySession(command, 0), sequence: entrySequence(command, 0), atMs };
  }

  applied(session: number, sequence: number, clock: Clock): void {
    if (this.#sample?.sequence !== sequence || this.#sample.session !== session) return;
    this.add(clock.monotonic() / 1000 - this.#sample.atMs);
    this.#sample = undefined;
  }
}
