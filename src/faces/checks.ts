/** Runs the checks of all that a client holds on one timer. With a timer each, 50,000 idle leases took a third of a core. */
import type { FaceClock, FaceTimer } from "../platform/face-clock.ts";

/** How often we check the clock, and so how soon a holder's signal aborts after a sleep. */
export const checkIntervalMs = 500;

export interface Check {
  readonly run: () => void;
  place: number;
}

export class Checks {
  readonly #clock: FaceClock;
  /** A `Set` would cost each lock a quarter more CPU (`NumberTable` says why), and a `NumberTable` is slow to walk. */
  readonly #all: Check[] = [];
  #timer: FaceTimer | undefined;

  constructor(clock: FaceClock) {
    this.#clock = clock;
  }

  /** `run` may still be called once after `delete`, if another check has deleted it. */
  add(run: () => void): Check {
    if (this.#all.length === 0) this.#arm();
    const check = { run, place: this.#all.length };
    this.#all.push(check);
    return check;
  }

  /** Call it once for each check. */
  delete({ place }: Check): void {
    const last = this.#all.pop()!;
    if (place < this.#all.length) this.#all[place] = last;
    last.place = place;
    if (this.#all.length === 0) this.#timer?.clear();
  }

  #arm(): void {
    this.#timer = this.#clock.after(checkIntervalMs, () => {
      this.#arm();
      for (const { run } of this.#all.slice()) run();
    });
  }
}
