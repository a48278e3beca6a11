/**
 * What clients hold by HTTP: leases, gates and tasks. HTTP is stateless, so each request carries a claim, an id of the holder.
 * Any agent can answer the next request, and a retry does no harm.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import * as v from "valibot";

import { QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { hasUnknownOutcome } from "../faces/call.ts";
import { clockTickMs, ttlMsMin } from "../faces/keep-alive.ts";
import { ordinaryCall, undoingCall, type CheckedCall, type CheckedRead } from "../faces/options.ts";
import type { DuePacer } from "../faces/queues/due-pacer.ts";
import type { IndexedAnswer, Details, TableClient } from "../faces/table-client.ts";
import type { RenewAnswer } from "../state/index.ts";
import { optional, time, timeOrNone, withDefault, type QueryParameter } from "./query.ts";
import type { CallRequest, Event, Request } from "./route.ts";
import { claim } from "./shapes.ts";

export const claiming: {
  readonly claim: QueryParameter<string | undefined>;
  readonly ttl: QueryParameter<number>;
  readonly wait: QueryParameter<number | undefined>;
} = {
  claim: optional(
    claim,
    "An id that identifies you as the holder. Choose a random one if you want to retry. Default: one that the answer gives.",
  ),
  ttl: withDefault(
    v.pipe(
      time,
      v.minValue(ttlMsMin, `Give at least ${ttlMsMin}ms`),
      v.maxValue(limits.leaseMsMax, "Give at most 1d"),
    ),
    "30s",
    "Time to live, counted from the last renewal.",
  ),
  wait: optional(timeOrNone, "How long to wait if it can't be had at once. Default: not at all"),
};

/** How long the group keeps a place in line for a client that does not ask again. */
export const waiterTtlMs = 10_000;

export function keepPlaceHint(own: string): string {
  return `Ask again within ${waiterTtlMs / 1000} s with ?claim=${own} to keep your place in line, unless your turn comes before that.`;
}

export function newClaim(given: string | undefined): string {
  return given ?? randomUUID();
}

/** The error of a request that we undo. It has no request id: a retry under that id could get a task that we are about to decline. */
export function undoneError({ code, message }: QuorateError): QuorateError {
  const hint = "Ask again. If this request has acquired anything, the agent gives it back.";
  return new QuorateError(code, message, { outcome: "unknown", hint });
}

/** If the request fails, its client never learns a claim that we made up. So we release that, held or waiting. */
export async function releaseOnFailure<T>(
  table: TableClient,
  given: string | undefined,
  own: { readonly name?: string; readonly claim: string },
  asking: Promise<T>,
  command: "release" | "withdraw" = "release",
): Promise<T> {
  try {
    return await asking;
  } catch (error) {
    if (given !== undefined) throw error;
    const isUnknown = hasUnknownOutcome(error);
    table.commandWithClaim(command, own, isUnknown ? undoingCall : ordinaryCall).catch(() => {});
    throw isUnknown ? undoneError(error) : error;
  }
}

export function checkedCall(request: CallRequest): CheckedCall {
  const { timeoutMs = ordinaryCall.timeoutMs, requestId = "", signal } = request;
  return { timeoutMs, requestId, signal };
}

/**
 * Asks again on news of `topic`, and often enough to notice that time has passed, for up to `waitMs`. `dueMsOf`: undefined for a final
 * answer, or else when it may change without news. `ask` must not reuse a request id: it would get its first answer again.
 */
export async function askUntil<Answer>(
  table: TableClient,
  topic: string,
  ask: () => Promise<IndexedAnswer<Answer>>,
  dueMsOf: (answer: Answer) => number | undefined,
  waitMs: number,
  signal: AbortSignal,
  pacer?: DuePacer,
): Promise<Answer> {
  const deadlineMs = performance.now() + waitMs;
  for (let wasNotified = false; ;) {
    const { answer, index } = await ask();
    const [dueMs, leftMs] = [dueMsOf(answer), deadlineMs - performance.now()];
    if (dueMs === undefined || leftMs <= 0) return answer;
    const timeoutMs = Math.min(leftMs, clockTickMs, pacer?.pauseMs(dueMs, leftMs, wasNotified) ?? dueMs + 1);
    wasNotified = await table.waitForNews(topic, index, { timeoutMs, signal });
  }
}

interface InLine<Answer> {
  /** Of the command `acquire`. */
  readonly argument: Details;
  /** See `askUntil`. */
  readonly dueMsOf: (answer: Answer) => number | undefined;
  /** Tells the group to pass over the claim until it asks again. Resolves to whether the claim is still in line. */
  readonly markAway: () => Promise<boolean>;
}

/**
 * Acquires a lease or areas, or waits in line for as long as the request asks. Afterwards we mark the claim as away, because its client
 * may never ask again. It would then hold its grant unused until the next in line has given up too, and so on for ever.
 */
export async function askInLine<Answer>(
  request: CallRequest & Pick<Request<"", typeof claiming>, "query">,
  table: TableClient,
  topic: string,
  { argument, dueMsOf, markAway }: InLine<Answer>,
): Promise<Answer> {
  const { claim: given, wait } = request.query;
  const ask = async () => table.commandWithClaim<Answer>("acquire", argument, checkedCall(request));
  // A group under the first rules rejects the command.
  const isStillInLine = async (): Promise<boolean> => markAway().catch(() => true);
  try {
    const answer = await askUntil(table, topic, ask, dueMsOf, wait ?? 0, request.signal);
    // Its turn may have come just now.
    return dueMsOf(answer) === undefined || (await isStillInLine()) ? answer : (await ask()).answer;
  } catch (error) {
    // A claim that we made up is released instead.
    if (wait !== undefined && given !== undefined) void isStillInLine();
    throw error;
  }
}

/**
 * Renews the grant with this token, and resolves to its holder; to undefined if it is lost. The command knows only the claim, which
 * may hold a later grant. So we check the token twice: before, to spare a later grant, and after, to know which one was renewed.
 */
export async function renewGrant<Holder extends { readonly token: number }>(
  table: TableClient,
  renewal: Details,
  token: number,
  holders: (read: CheckedRead) => Promise<readonly Holder[]>,
  call: CheckedCall,
): Promise<Holder | undefined> {
  const read = { timeoutMs: call.timeoutMs, signal: call.signal, at: "linearizable" } as const;
  const find = async (): Promise<Holder | undefined> =>
    (await holders(read)).find((holder) => holder.token === token);
  if ((await find()) === undefined) return undefined;
  const { answer } = await table.commandWithClaim<RenewAnswer>("renew", renewal, {
    ...call,
    overtakes: true,
  });
  return answer.kind === "held" ? find() : undefined;
}

/**
 * Holds something for as long as the client reads: one event at the beginning, and one for each renewal, so that the client knows how long it is held.
 * When the client leaves, it is renewed no more, and free when its time is over. Ends with `LEASE_LOST` if its time is over, or `renew`
 * resolves to undefined.
 */
export async function* keep<Held extends { readonly ttlMs: number }>(
  acquire: () => Promise<Held>,
  signal: AbortSignal,
  renew: (held: Held, call: CheckedCall) => Promise<object | undefined>,
): AsyncIterable<Event> {
  let askedAtMs = performance.now();
  const held = await acquire();
  const { ttlMs } = held;
  let untilMs = performance.now() + ttlMs;
  let state: "held" | "unanswered" | "lost" = "held";
  while (state !== "lost") {
    // A client relies on an event for two thirds of the time. So after a wait in line, or a standstill of this agent, renew first.
    const isOld = state === "held" && performance.now() - askedAtMs > ttlMs / 3;
    if (state === "held" && !isOld) yield { data: held };
    const pauseMs = isOld ? 0 : Math.min(ttlMs / 3, untilMs - performance.now());
    await sleep(Math.max(1, pauseMs), undefined, { signal });
    askedAtMs = performance.now();
    // The group does not count a sleep of this machine, so it may still have the grant. Give it time to say so.
    if (state === "held") untilMs = Math.max(untilMs, askedAtMs + ttlMs / 3);
    const call = { timeoutMs: Math.max(1, untilMs - askedAtMs), requestId: "", signal };
    try {
      state = (await renew(held, call)) === undefined ? "lost" : "held";
    } catch {
      // Without an answer, it is still held until its time is over.
      state = askedAtMs < untilMs ? "unanswered" : "lost";
    }
    if (state === "held") untilMs = askedAtMs + ttlMs;
  }
  throw new QuorateError("LEASE_LOST", "It is no longer held under this claim and token.", {
    outcome: "unknown",
    hint: "Stop the work that needs it: another client may have it now.",
  });
}
