/** Counts durations by their length. */

export const boundsMs: readonly number[] = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 1000];

export class Histogram {
  /** For each of `boundsMs`, how many took longer than the bound before and at most this one; then how many took longer than all. */
  readonly counts: number[] = [...boundsMs, 0].fill(0);
  sumMs = 0;

  add(ms: number): void {
    let at = 0;
    while (ms > (boundsMs[at] ?? Number.POSITIVE_INFINITY)) at += 1;
    this.counts[at]! += 1;
    this.sumMs += ms;
  }
}
