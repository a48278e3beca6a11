/**
 * An `AsyncIterable` over a group's log, changes or status. It requests more only when its reader asks for more, so
 * nothing piles up.
 *
 * It ends when its signal aborts, its reader leaves the loop, or the handle is closed. It rejects if it can't continue,
 * for example with `COMPACTED` if the history is gone, and with `CLOSED` if the handle was closed before it began.
 */
import { QuorateError } from "../core/errors.ts";
import type { Cancel } from "../net/gateway.ts";
import type { Attempt, Attempts } from "./session/attempts.ts";
import { unlessEnded } from "./call.ts";
import { listenToAbort, stopListeningToAbort } from "../platform/signals.ts";

/** Requests the next items of a stream. After an empty list, the stream pulls again. */
export interface Pull<T> {
  (attempt: Attempt<readonly T[]>): Cancel;
  /** Called once the reader has handled a whole list. */
  readonly handled?: () => void;
}

/** Each loop over the stream starts again from its first item. */
export function stream<T>(
  attempts: Attempts,
  start: () => Pull<T>,
  signal: AbortSignal | undefined,
): AsyncIterable<T> {
  return { [Symbol.asyncIterator]: () => iterate(attempts, start(), signal) };
}

function iterate<T>(
  attempts: Attempts,
  pull: Pull<T>,
  signal: AbortSignal | undefined,
): AsyncIterator<T, undefined> {
  const wait = { timeoutMs: Number.POSITIVE_INFINITY, signal };
  let waiting: Attempt<readonly T[]> | undefined;
  let hasLeft = false;
  const request: Pull<T> = (attempt) => {
    waiting = attempt;
    return pull(attempt);
  };
  const read = async function* (): AsyncGenerator<T, undefined, undefined> {
    attempts.requireOpen();
    while (!hasLeft) {
      const items = await unlessEnded(attempts.attempt(request, wait));
      if (items === undefined) return undefined;
      let before: T | undefined;
      for (const item of items) {
        if (signal?.aborted === true && !isSameEntry(before, item)) return undefined;
        yield (before = item);
      }
      // Report no progress after the end: a stream that wraps this one may have dropped the last items.
      if (!hasLeft && signal?.aborted !== true && !attempts.isClosed) pull.handled?.();
    }
    return undefined;
  };
  const items = read();
  return {
    next: () => items.next(),
    return: () => {
      // End a call of `next` that still waits, or `return` would wait for it.
      hasLeft = true;
      waiting?.succeed([]);
      return items.return(undefined);
    },
  };
}

/** We end only between entries of the log, because readers resume after the index of their last item. */
function isSameEntry(a: unknown, b: unknown): boolean {
  const [first, second] = [a, b].map((item) => (item as { index?: number } | undefined)?.index);
  return first !== undefined && first === second;
}

/** Takes the caller's signal, and returns one that also aborts when the reader leaves. */
export type OrLeft = (signal: AbortSignal | undefined) => AbortSignal;

/** Makes a generator end at once when its signal aborts or its reader leaves, even while it waits or has more items. */
export function abortable<T>(read: (orLeft: OrLeft) => AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
  const end = new AbortController();
  const listener = { aborted: () => end.abort() };
  let given: AbortSignal | undefined;
  const orLeft: OrLeft = (signal) => {
    given = signal;
    if (signal?.aborted === true) end.abort();
    listenToAbort(signal, listener);
    return end.signal;
  };
  const items = (async function* () {
    try {
      for await (const item of read(orLeft)) {
        if (end.signal.aborted) return;
        yield item;
      }
    } finally {
      stopListeningToAbort(given, listener);
    }
  })();
  const leave = items.return.bind(items);
  items.return = () => {
    end.abort();
    return leave();
  };
  return items;
}

/** A generator that starts again for each loop after the first. Released programs may call its methods, which act on the first loop only. */
export function restartable<T>(
  start: () => AsyncGenerator<T, void, undefined>,
): AsyncGenerator<T, void, undefined> {
  const first = start();
  const unused = [first];
  return {
    next: () => first.next(),
    return: (value) => first.return(value),
    throw: (error) => first.throw(error),
    [Symbol.asyncDispose]: () => first[Symbol.asyncDispose](),
    [Symbol.asyncIterator]: () => unused.pop() ?? start(),
  };
}

/** Leaves `source` when the signal aborts, even while it waits. For a source that was made before the signal. */
export function leftOn<T>(signal: AbortSignal, source: AsyncIterable<T>): AsyncIterable<T> {
  const items = source[Symbol.asyncIterator]();
  signal.addEventListener("abort", () => void items.return?.());
  return { [Symbol.asyncIterator]: () => items };
}

/** Hands over the items that `read` decodes. An error that it throws ends the stream. */
export function give<T>(attempt: Attempt<readonly T[]>, read: () => readonly T[]): void {
  let items: readonly T[];
  try {
    items = read();
  } catch (error) {
    attempt.fail(error instanceof QuorateError ? error : unreadableError(error));
    return;
  }
  attempt.succeed(items);
}

function unreadableError(cause: unknown): QuorateError {
  return new QuorateError("PROTOCOL", "An item of the stream could not be read.", {
    outcome: "notDone",
    hint: "Give `state` the same kinds on every member and client, and run versions that fit together.",
    cause,
  });
}

/** Notices that another cluster has replaced the one that gave a reader its position. The reader would skip a part of the new log. */
export class PositionCheck {
  readonly #client: { readonly clusterChanges: number };
  #clusterChanges: number;

  /** `clusterChanges`: those of the client when the reader got its first position. */
  constructor(client: { readonly clusterChanges: number }, clusterChanges: number = client.clusterChanges) {
    this.#client = client;
    this.#clusterChanges = clusterChanges;
  }

  /** Call it when an answer gives the next position. */
  answered(): void {
    this.#clusterChanges = this.#client.clusterChanges;
  }

  /** Fails the attempt with `COMPACTED`, and returns true, if the position is of a former cluster. */
  fails(attempt: Pick<Attempt<unknown>, "fail">, from = 1): boolean {
    const isFormer = from > 1 && this.#clusterChanges !== this.#client.clusterChanges;
    if (isFormer) attempt.fail(compactedError(from, 1));
    return isFormer;
  }
}

export function compactedError(from: number, earliest: number): QuorateError {
  const [why, where] =
    earliest > from
      ? [`it begins at ${earliest}`, `an index of at least ${earliest}`]
      : ["another cluster has replaced the one that had it", "there"];
  return new QuorateError("COMPACTED", `The history at index ${from} is gone; ${why}.`, {
    outcome: "notDone",
    hint: `Read the present state, then resume from ${where}.`,
  });
}
