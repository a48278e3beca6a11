/** Holds a lease or task while a command runs. After the machine slept, we pause the command until the group confirms that we hold it. */
import { addAbortListener } from "node:events";
import type { Option } from "commander";

import { badOption } from "../core/arguments.ts";
import { ttlMsMin } from "../faces/keep-alive.ts";
import { endsWithin } from "../platform/ends-within.ts";
import { Suspender } from "./child.ts";
import type { CommandContext } from "./context.ts";
import { exitCodes } from "./failure.ts";
import { killers, repeatsIgnoredMs, untilInterrupted } from "./interrupts.ts";
import { timeMs, timeOption } from "./options.ts";

const confirmMsMax = 5000;
/** After this time, we say why the command is paused. */
const silentMs = 2000;

/** `--ttl`. We check its minimum here, because the library would answer in its own terms: `ttlMs`, and bare numbers. */
export function ttlOption(summary: string, byDefault: string): Option {
  return timeOption("--ttl <time>", summary, byDefault).argParser((text) => {
    const ttlMs = timeMs(text);
    if (ttlMs < ttlMsMin) throw badOption(`--ttl is ${text}.`, `Give at least ${ttlMsMin}ms.`);
    return ttlMs;
  });
}

/** Takes the lease or task again. Undefined if something other than a sleep ended it, or if it may have had another holder since. */
type Regain<Held> = (held: Held, signal: AbortSignal) => Promise<Held | undefined>;

export class Hold<Held extends { readonly signal: AbortSignal }> {
  readonly suspender: Suspender = new Suspender();
  /** After a sleep, a new grant may replace the first. */
  current: Held;
  readonly #name: string;
  readonly #regain: Regain<Held>;
  readonly #context: CommandContext;
  readonly #lost = new AbortController();
  readonly #ended = new AbortController();
  #asking: Promise<void> | undefined;
  /** Whether Ctrl-C or SIGTERM came while the command was paused. */
  #wasInterrupted = false;
  /** The command has ended by itself, so we can ask the group without pausing it. */
  #hasFinished = false;

  constructor(name: string, held: Held, regain: Regain<Held>, context: CommandContext) {
    this.#name = name;
    this.current = held;
    this.#regain = regain;
    this.#context = context;
    this.#watch();
  }

  /** Aborts when it is lost and the command must end. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /**
   * Call it once the command has ended. After that, `current` stays the same.
   *
   * The command may have ended while this process was paused. Then it counts as lost, unless the group confirms it soon. That
   * holds for a success even after an interrupt: on waking, Node may hand us the timer, the signal and the exit in any order.
   */
  async settle(exitCode: number): Promise<"held" | "lost" | "interrupted"> {
    const { interrupts } = this.#context;
    const isCutShort = interrupts.aborted && exitCode !== exitCodes.ok;
    this.#hasFinished = !isCutShort;
    // Reading the signal checks the clock, so it may abort here.
    const { signal } = this.current;
    if (signal.aborted && !isCutShort) {
      await Promise.race([this.#asking, untilInterrupted(endsWithin(interrupts, confirmMsMax))]);
      if (this.current.signal.aborted) this.#lost.abort(signal.reason);
    }
    this.#ended.abort();
    await this.#asking;
    if (isCutShort && this.#wasInterrupted) return "interrupted";
    return this.signal.aborted ? "lost" : "held";
  }

  #watch(): void {
    const { signal } = this.current;
    const lose = (): void => void (this.#asking = this.#ask(signal.reason));
    if (signal.aborted) lose();
    else signal.addEventListener("abort", lose, { once: true });
  }

  /** It has expired: suspends the command until we know whether another holder had it meanwhile. */
  async #ask(reason: unknown): Promise<void> {
    if (this.#ended.signal.aborted) return;
    const again = this.#hasFinished || this.suspender.suspend() ? await this.#regained() : undefined;
    if (this.#ended.signal.aborted) return;
    if (again === undefined) {
      this.#lost.abort(reason);
      return;
    }
    this.current = again;
    this.#watch();
    this.suspender.resume();
    this.#context.remark(
      `the machine slept; ${this.#name} had no other holder meanwhile, so the command goes on`,
    );
  }

  /** An interrupt continues the paused command, which may ignore it. So we stop asking then, and the command is ended. */
  async #regained(): Promise<Held | undefined> {
    const { interrupts } = this.#context;
    // After an earlier interrupt, the command is cleaning up. That may go on.
    const later = interrupts.aborted ? [] : [interrupts];
    const why = `the machine slept; the command is paused until the group confirms ${this.#name} …`;
    const telling = setTimeout(() => this.#context.remark(why), silentMs);
    const again = await this.#regain(this.current, AbortSignal.any([this.#ended.signal, ...later]));
    clearTimeout(telling);
    this.#wasInterrupted = again === undefined && later.some(({ aborted }) => aborted);
    return again;
  }
}

/**
 * After an interrupt we still report how the command ended, and a stalled agent makes that slow. Until the result is disposed, this
 * says so, once no command runs and a second interrupt counts. `what` completes "waits for the group to".
 */
export function explainSlowEnd(what: string, context: CommandContext): Disposable {
  let telling: NodeJS.Timeout | undefined;
  const tell = (): void => {
    if (killers.size > 0) telling?.refresh();
    else context.remark(`waits for the group to ${what}; a second Ctrl-C or signal ends quorate at once`);
  };
  const stack = new DisposableStack();
  stack.use(addAbortListener(context.interrupts, () => (telling = setTimeout(tell, repeatsIgnoredMs))));
  stack.defer(() => clearTimeout(telling));
  return stack;
}

/** The time between SIGTERM and SIGKILL. The `AbortSignal` of a lease or task fires with a tenth of the TTL left; we allow half of that. */
export function graceMsOf(ttlMs: number): number {
  return ttlMs / 20;
}
