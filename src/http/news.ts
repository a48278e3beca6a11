/** Long polls: answers that wait until there is something new. */
import { QuorateError } from "../core/errors.ts";
import type { Call, ReadAt, ReadCall, WatchOptions } from "../faces/options.ts";
import type { CallerGroup } from "./callers.ts";
import type { Event } from "./route.ts";

interface Asked {
  readonly timeoutMs: number | undefined;
  readonly requestId: string | undefined;
  readonly signal: AbortSignal;
}

interface Waiting extends Asked {
  readonly query: { readonly from?: number | undefined; readonly wait: number; readonly local: boolean };
  readonly group: () => CallerGroup;
  readonly within: (ms: number) => AbortSignal;
}

export function callOf({ timeoutMs, requestId, signal }: Asked): Call {
  // By default a call ends within seconds, so we spare it the signal: its listeners keep the garbage collector busy.
  return { timeoutMs, requestId, signal: timeoutMs === undefined ? undefined : signal };
}

export function atOf({ query }: { readonly query: { readonly local: boolean } }): ReadAt {
  return query.local ? "local" : "linearizable";
}

/**
 * Reads once `changes` has one from the index that the client gave, or its time is over. `next` is where to go on: everything that changed after this
 * answer has at least that index.
 */
export async function readWithNews<T extends object>(
  request: Waiting,
  changes: (options: WatchOptions) => AsyncIterable<unknown>,
  read: (call: ReadCall) => Promise<T>,
): Promise<T & { readonly next: number }> {
  const { query, group, within } = request;
  const { from, wait } = query;
  if (from !== undefined) await firstOf(changes({ from, signal: within(wait) }));
  const next = group().hub.appliedIndex + 1;
  const { signal, timeoutMs } = callOf(request);
  return Object.assign(await read({ signal, timeoutMs, at: atOf({ query }) }), { next });
}

async function firstOf(changes: AsyncIterable<unknown>): Promise<void> {
  try {
    for await (const _ of changes) return;
  } catch (error) {
    // So much has changed since then that the log has forgotten it.
    if (!(error instanceof QuorateError) || error.code !== "COMPACTED") throw error;
  }
}

/** As server-sent events. There may be several of one index, so a client that comes back gets those of the last one again. */
export async function* eventsOf(changes: AsyncIterable<{ readonly index: number }>): AsyncIterable<Event> {
  for await (const change of changes) yield { id: String(change.index), data: change };
}
