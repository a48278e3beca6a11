/** Responses that wait for a change (long polling, server-sent events), and the options of their calls. */
import { QuorateError } from "../core/errors.ts";
import type { Call, ReadCall, WatchOptions } from "../faces/options.ts";
import { WatchStart } from "../faces/watch-start.ts";
import type { CallerGroup } from "./callers.ts";
import type { CallRequest, Event } from "./route.ts";

interface LongPollRequest extends CallRequest {
  readonly query: { readonly from?: number | undefined; readonly wait: number; readonly local: boolean };
  readonly group: () => CallerGroup;
  readonly within: (ms: number) => AbortSignal;
  readonly onProgress?: WatchOptions["onProgress"];
}

export function callOf({ timeoutMs, requestId, signal }: CallRequest): Call {
  // With the default timeout a call ends within seconds, so omit the signal: its listeners keep the garbage collector busy.
  return { timeoutMs, requestId, signal: timeoutMs === undefined ? undefined : signal };
}

/** The options of a read, for routes that take `?local`. */
export function readCallOf(request: CallRequest & { readonly query: { readonly local: boolean } }): ReadCall {
  const { signal, timeoutMs } = callOf(request);
  return { signal, timeoutMs, at: request.query.local ? "local" : "linearizable" };
}

/**
 * If the query has `from`, first waits for a change at or after that index, or until `wait` is over. Then reads. `next` is
 * where to resume: every later change has at least that index.
 */
export async function readWithNews<T extends object>(
  request: LongPollRequest,
  changes: (options: WatchOptions) => AsyncIterable<unknown>,
  read: (call: ReadCall) => Promise<T>,
): Promise<T & { readonly next: number }> {
  const { query, group, within } = request;
  const { from, wait } = query;
  if (from !== undefined) await firstOf(changes({ from, signal: within(wait) }));
  const { hub } = group();
  const before = hub.appliedIndex + 1;
  const found = await read(readCallOf(request));
  // This agent may have caught up only during the read. The client has seen every change before `from`.
  const isReached = from !== undefined && from <= hub.appliedIndex + 1;
  return Object.assign(found, { next: isReached ? Math.max(before, from) : before });
}

async function firstOf(changes: AsyncIterable<unknown>): Promise<void> {
  try {
    for await (const _ of changes) return;
  } catch (error) {
    // A compacted log means that much has changed, so read at once.
    if (!(error instanceof QuorateError) || error.code !== "COMPACTED") throw error;
  }
}

/** Changes as server-sent events. If several may share an index, a client that reconnects gets those of its last index again. */
export async function* eventsOf(
  changes: AsyncIterable<{ readonly index: number }>,
  perIndex: "one" | "several" = "several",
): AsyncIterable<Event> {
  for await (const change of changes) yield { id: change.index + Number(perIndex === "one"), data: change };
}

/** A stream that begins now unless the query has `from`. It first says where that is, for a client that reconnects before any change. */
export function fromNow(
  { query: { from }, group, signal, onProgress }: LongPollRequest,
  watch: (options: WatchOptions) => AsyncIterable<Event>,
): AsyncIterable<Event> {
  // This throws if the request is wrong, before the response has a status.
  const resumed = watch({ from: from ?? 0, signal, onProgress });
  if (from !== undefined) return resumed;
  const { client } = group();
  const start = new WatchStart(client, undefined, signal);
  return (async function* () {
    const forEver = { timeoutMs: Number.POSITIVE_INFINITY, signal };
    if (start.index === undefined)
      await client.questions.attempt<void>((attempt) => start.find(() => attempt.succeed()), forEver);
    yield { id: start.index };
    yield* watch({ from: start.index, signal, onProgress });
  })();
}
