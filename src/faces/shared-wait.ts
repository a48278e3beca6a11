/**
 * The callers of one host that wait for the same event, such as the end of a gate's action. They share one watch, and take turns
 * to poll. Between rare polls, they share the ticks by which the state machine notices the time. All ask again when the wait may be
 * over for all of them.
 */
import type { Cancel } from "../net/gateway.ts";
import type { FaceClock } from "../platform/face-clock.ts";
import { unansweredError } from "./call.ts";
import type { Claim } from "./claim.ts";
import { clockTickMs } from "./keep-alive.ts";
import { PollTimer } from "./poll-timer.ts";
import type { Attempt } from "./session/attempts.ts";
import type { IndexedAnswer, TableClient, TableNews } from "./table-client.ts";

/** Polls may be this rare because they can be costly: a look at a motion reads all of its ballots. */
const pollMsMax = 10_000;
const tickCall = { timeoutMs: clockTickMs, signal: undefined, requestId: "", isPoll: true };

/** Whether news, or a final answer, lets only one caller go on. If all asked again each time, n callers would send n²/2 commands. */
type IsForOne = (event: unknown) => boolean;

/**
 * Asks until the answer is final, or rejects at the claim's deadline. `dueMsOf`: undefined for a final answer, or else
 * when it may change without news. An answer that is not final must be the same for all callers.
 */
export async function askInTurns<Sent extends IndexedAnswer<unknown>>(
  claim: Claim,
  topic: string,
  ask: () => Promise<Sent>,
  dueMsOf: (answer: Sent["answer"]) => number | undefined,
  isForOne: IsForOne = () => false,
): Promise<Sent> {
  const { table, signal } = claim;
  const { clock, questions, siblings } = table.client;
  let othersToWake: SharedWait | undefined;
  try {
    for (;;) {
      const sent = await ask();
      const dueMs = dueMsOf(sent.answer);
      if (dueMs !== undefined || isForOne(sent.answer)) othersToWake = undefined;
      if (dueMs === undefined) return sent;
      const key = JSON.stringify([table.machine, topic]);
      const shared =
        siblings.waits.get(key) ??
        new SharedWait(clock, topic, sent.index, isForOne, () => siblings.waits.delete(key));
      // The watch began after our answer, and may have missed news in between.
      if (shared.after > sent.index) continue;
      const wait = (attempt: Turn): Cancel => {
        attempt.whenLate = () => unansweredError("TIMEOUT", "notDone");
        siblings.waits.set(key, shared);
        return shared.add(attempt, table, Math.min(dueMs, pollMsMax));
      };
      if ((await questions.attempt(wait, { timeoutMs: claim.leftMs, signal })) === "poll")
        othersToWake = shared;
    }
  } finally {
    othersToWake?.wakeAll();
  }
}

/** Resolves when its caller must ask again. `poll`: only this caller asks, on behalf of the others. `all`: everybody asks. */
type Turn = Attempt<"poll" | "all">;

export class SharedWait {
  /** The watch sees the news after this log index. */
  readonly after: number;
  readonly #clock: FaceClock;
  readonly #topic: string;
  readonly #isForOne: IsForOne;
  readonly #onEmpty: () => void;
  /** The callers with their handles, oldest first. */
  readonly #waiting = new Map<Turn, TableClient>();
  #stopWatching: Cancel | undefined;
  readonly #timer = new PollTimer(() => this.#poll());
  readonly #ticker = new PollTimer(() => this.#tick());
  #isPolling = false;

  constructor(clock: FaceClock, topic: string, after: number, isForOne: IsForOne, onEmpty: () => void) {
    this.after = after;
    this.#clock = clock;
    this.#topic = topic;
    this.#isForOne = isForOne;
    this.#onEmpty = onEmpty;
  }

  /** Some caller will poll within `pollMs`. */
  add(turn: Turn, table: TableClient, pollMs: number): Cancel {
    this.#waiting.set(turn, table);
    this.#stopWatching ??= this.#watch(table);
    if (pollMs > clockTickMs) {
      // The timer waited for the answer to a poll, and this is it.
      if (this.#isPolling) this.#timer.clear();
      this.#ticker.fireWithin(this.#clock, clockTickMs);
    }
    this.#isPolling = false;
    this.#timer.fireWithin(this.#clock, pollMs);
    return () => {
      this.#waiting.delete(turn);
      if (this.#waiting.size > 0) return;
      this.#timer.clear();
      this.#ticker.clear();
      this.#stopWatching?.();
      this.#onEmpty();
    };
  }

  wakeAll(): void {
    for (const turn of this.#waiting.keys()) turn.succeed("all");
  }

  #watch(table: TableClient): Cancel {
    const heard = (all: readonly TableNews<unknown>[]): void =>
      all.every(({ news }) => this.#isForOne(news)) ? this.#wakeFirst() : this.wakeAll();
    return table.follow(this.#topic, this.after, heard, (error) => {
      const newest = this.#newest();
      // If only that handle has closed, continue through another one.
      if (error.code === "CLOSED" && newest !== table) this.#stopWatching = this.#watch(newest);
      else if (error.code === "DENIED") for (const turn of this.#waiting.keys()) turn.fail(error);
      else this.wakeAll();
    });
  }

  /** The handle that likely stays open longest. */
  #newest(): TableClient {
    return [...this.#waiting.values()].at(-1)!;
  }

  #tick(): void {
    this.#ticker.fireWithin(this.#clock, clockTickMs);
    // The group may be down, and each caller must find that out.
    this.#newest()
      .command("tick", {}, tickCall)
      .catch(() => this.wakeAll());
  }

  #poll(): void {
    // The last poll has no answer yet.
    if (this.#isPolling) return this.wakeAll();
    this.#isPolling = true;
    this.#timer.fireWithin(this.#clock, clockTickMs);
    this.#wakeFirst();
  }

  #wakeFirst(): void {
    const [first] = this.#waiting.keys();
    first?.succeed("poll");
  }
}
