/** Node's timers are limited to 31 bits: a longer delay would become 1 ms. */
const stretchMsMax = 2 ** 31 - 1;

/** Runs `task` once, after `delayMs` or a little later. Supports delays of any length, since users choose them. Starts unreferenced. */
export class Timer {
  readonly #stepMs: number;
  #timeout: NodeJS.Timeout;
  #isReferenced = false;

  /** It waits in steps of `stepMs`. However long this process is suspended, that counts as one step. */
  constructor(delayMs: number, task: () => void, stepMs: number = stretchMsMax) {
    this.#stepMs = stepMs;
    this.#timeout = this.#arm(delayMs, task);
  }

  /** Keeps the process alive until it fires. */
  ref(): this {
    this.#isReferenced = true;
    this.#timeout.ref();
    return this;
  }

  unref(): void {
    this.#isReferenced = false;
    this.#timeout.unref();
  }

  clear(): void {
    clearTimeout(this.#timeout);
  }

  #arm(delayMs: number, task: () => void): NodeJS.Timeout {
    const goOn = (): void => void (this.#timeout = this.#arm(delayMs - this.#stepMs, task));
    const isLong = delayMs > this.#stepMs;
    const timeout = setTimeout(isLong ? goOn : task, isLong ? this.#stepMs : delayMs);
    return this.#isReferenced ? timeout : timeout.unref();
  }
}

/** A time limit for an answer. After Ctrl-Z or `execSync`, a plain timer would fire before the waiting answer is read. */
export function answerTimer(delayMs: number, task: () => void): Timer {
  return new Timer(delayMs, task, 500).ref();
}
