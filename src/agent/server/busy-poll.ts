/**
 * Keeps the event loop awake while one caller sends commands back to back. Each of them would wake the loop twice, when it arrives and
 * when its sync ends, and to wake an idle core of a virtual machine takes up to 60 µs. We trade CPU time for that latency.
 *
 * Polling pays only while a core is idle anyway. Otherwise it delays the caller and the sync that we wait for: by a tenth with 64
 * callers or with three agents on one machine, and by a fifth beside another busy program. Our preemptions don't show that reliably.
 */
import type { Clock } from "../../driver/world.ts";
import { systemClock } from "../../platform/clock.ts";
import { hasIdleCore } from "../../platform/idle-core.ts";

/**
 * The longest time from one command to the next, and so the longest that we poll in vain. A slow disk or caller rules polling out.
 * On a slow machine, 4 ms gained less than a tenth of the locks, and cost a third of a core more.
 */
const gapMicrosMax = 1000;
/** We look for an idle core after so many commands in a row. A lock that is taken and released now and then stays below that. */
const commandsPerLook = 16;
/** Finding one holds for several looks, because the caller itself often runs while we look. */
const commandsPerFind = 4 * commandsPerLook;

export class BusyPoll {
  readonly #clock: Clock;
  readonly #hasIdleCore: () => boolean;
  /** Commands in a row, and the last of them for which we poll. */
  #streak = 0;
  #pollsThrough = 0;
  /** When the streak ends unless another command comes. */
  #untilMicros = 0;
  #immediate: NodeJS.Immediate | undefined;
  /** While an immediate waits, the event loop looks for I/O without blocking. */
  readonly #poll = (): void => {
    const goesOn = this.#streak <= this.#pollsThrough && this.#clock.monotonic() < this.#untilMicros;
    this.#immediate = goesOn ? setImmediate(this.#poll) : undefined;
  };

  constructor(clock: Clock = systemClock, looksIdle: () => boolean = hasIdleCore) {
    this.#clock = clock;
    this.#hasIdleCore = looksIdle;
  }

  /** The same caller has had its answer, and has sent another single command. */
  extend(): void {
    const now = this.#clock.monotonic();
    if (now >= this.#untilMicros) this.#streak = this.#pollsThrough = 0;
    this.#untilMicros = now + gapMicrosMax;
    this.#streak += 1;
    if (this.#streak % commandsPerLook === 0 && this.#hasIdleCore())
      this.#pollsThrough = this.#streak + commandsPerFind;
    if (this.#immediate === undefined) this.#poll();
  }

  /** Ends the streak. Polling ends in the next turn of the event loop. */
  stop(): void {
    this.#untilMicros = 0;
  }
}
