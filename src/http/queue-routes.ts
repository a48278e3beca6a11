/** Task queues. A worker takes a task, does it, and acknowledges it. */
import { createHash, randomUUID } from "node:crypto";
import * as v from "valibot";

import type { QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { abortedError, asUnknownOutcome, hasUnknownOutcome } from "../faces/call.ts";
import { type CheckedCall, decliningCall, ordinaryCall, undoingCall } from "../faces/options.ts";
import { DuePacer } from "../faces/queues/due-pacer.ts";
import { checkReason } from "../faces/queues/held-task.ts";
import type { Details, IndexedAnswer, TableClient } from "../faces/table-client.ts";
import { queueTopic, type ClaimAnswer, type HeldAnswer } from "../state/index.ts";
import { askUntil, checkedCall, claiming, undoneError, waiterTtlMs } from "./claims.ts";
import { callOf, readCallOf, readWithNews } from "./news.ts";
import { HttpError } from "./problem.ts";
import { reading, waiting, whole } from "./query.ts";
import { route, type Request, type Route } from "./route.ts";
import { integer, json, next, token } from "./shapes.ts";

const id = v.pipe(integer, v.description("The task's id, the same for every attempt."));

const queue = v.object({
  name: v.string(),
  ready: v.number(),
  blocked: v.number(),
  delayed: v.number(),
  claimed: v.number(),
  dead: v.number(),
  waiting: v.pipe(v.number(), v.description("The number of idle workers.")),
  dueAtMs: v.optional(v.number()),
});
const state = v.picklist(["ready", "blocked", "delayed", "claimed", "dead"]);
const place = v.object({
  id,
  state,
  waitsFor: v.array(v.object({ queue: v.string(), id, state })),
});
const deadTask = v.object({
  id,
  value: json,
  key: v.optional(v.string()),
  attempts: v.number(),
  reason: v.string(),
  sinceMs: v.number(),
});
const heldTask = v.strictObject({ id, token });

/** What a worker can report about a task that it holds. */
const reports = {
  done: ["acknowledge", "Marks a task as done."],
  renew: [
    "extend",
    "Renews the worker's claim on a task. It then ends after this request's ttl, even if that is sooner: repeat the ttl of take.",
  ],
  back: ["giveBack", "Gives a task back for another attempt."],
} as const;

const digestOf = (text: string): string => createHash("sha256").update(text).digest("base64url");

/** Awaits the answer even if the client leaves: a task that nobody has seen must not lose an attempt. */
async function claimOrDecline(
  queues: TableClient,
  argument: Details,
  call: CheckedCall,
): Promise<IndexedAnswer<ClaimAnswer>> {
  const unabortable = { ...call, signal: undefined };
  const decline = async ({ answer }: IndexedAnswer<ClaimAnswer>): Promise<void> => {
    if (answer.kind === "task")
      await queues.command("decline", { ...argument, id: answer.id, token: answer.token }, decliningCall);
  };
  // This declines the task, too, unless the group still follows version 1.
  const leave = async (): Promise<unknown> => queues.commandWithClaim("leave", argument, undoingCall);
  const undo = async ({ requestId }: QuorateError): Promise<unknown> => {
    if (requestId === undefined) return leave();
    // The claim may be applied after an outage of any length. A retry with its request id gets that answer (S25).
    const again: CheckedCall = { ...unabortable, requestId, isInBackground: true };
    return queues.command<ClaimAnswer>("claim", argument, again).then(decline, leave);
  };
  const asking = queues.commandWithClaim<ClaimAnswer>("claim", argument, unabortable);
  const claimed = await asking.catch((error: unknown) => {
    if (!hasUnknownOutcome(error)) throw error;
    undo(error).catch(() => {});
    throw undoneError(error);
  });
  if (claimed.answer.kind !== "task" || call.signal?.aborted !== true) return claimed;
  await decline(claimed);
  throw abortedError("notDone");
}

/**
 * A worker that waits asks again and again, and the group repeats its first answer to a request id. So each round has an id of its own,
 * made from the Idempotency-Key. A retry goes through the same rounds, and finds the task that one of them took.
 */
function claimInRounds(
  request: Pick<Request, "group" | "requestId" | "timeoutMs" | "signal">,
  argument: Details,
): () => Promise<IndexedAnswer<ClaimAnswer>> {
  const { queues, hub } = request.group();
  const { requestId: key, ...wait } = checkedCall(request);
  if (key === "") return async () => claimOrDecline(queues, argument, checkedCall(request));
  let round = 0;
  return async function nextRound(): Promise<IndexedAnswer<ClaimAnswer>> {
    const { appliedIndex } = hub;
    const requestId = round === 0 ? key : digestOf(`${round} ${key}`);
    round += 1;
    const { answer, index } = await queues.command<ClaimAnswer>("claim", argument, { ...wait, requestId });
    // An old index means that a retry got a repeated answer. The first request has waited already, so go on to the next round
    // at once.
    if (answer.kind === "empty")
      return { answer: index > appliedIndex ? answer : { ...answer, dueMs: 0 }, index };
    // The task of a repeated answer may have expired since, and an agent that lags can't tell a repeat. So we always renew.
    const held = { ...argument, id: answer.id, token: answer.token };
    const renewal = await queues
      .command<HeldAnswer>("extend", held, { ...wait, requestId: "", overtakes: true })
      .catch((error: unknown) => {
        throw asUnknownOutcome(error, "Repeat the request with the same Idempotency-Key to get its task.");
      });
    if (renewal.answer.kind === "held") return { answer, index };
    // The task of an earlier request is gone. Others may be ready, so we can't say that the queue is empty.
    return index > appliedIndex ? { answer: { kind: "empty", dueMs: 0 }, index } : nextRound();
  };
}

export const queueRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/queues",
    does: "Lists all queues, with how many tasks are in each state.",
    query: { ...reading, ...waiting },
    answer: v.object({ queues: v.array(queue), next }),
    run: async (request) => {
      const { log } = request.group();
      return readWithNews(
        request,
        // Queues have news only for workers that wait, so we follow the log. Reads send `look`, and must not wake us.
        async function* ({ from, signal }) {
          for await (const command of log.history({ from, signal, follow: true }))
            if (command.state === "queues" && command.command !== "look") yield command;
        },
        async (call) => ({ queues: await log.state.queues.list(call) }),
      );
    },
  }),
  route({
    method: "POST",
    path: "/v1/queues/{name}/tasks",
    does: "Adds a task.",
    body: v.strictObject({
      value: json,
      key: v.optional(
        v.pipe(v.string(), v.description("Tasks with the same key are done one at a time, in order.")),
      ),
      after: v.optional(v.pipe(v.array(integer), v.description("Ids of tasks that must be done first."))),
      delayMs: v.optional(v.number()),
      attemptsMax: v.optional(v.number()),
    }),
    answer: v.object({ name: v.string(), id }),
    run: async (request) => {
      const { name } = request.path;
      const { value, ...options } = request.body;
      const { queues } = request.group().log.state;
      return { name, id: await queues.enqueue(name, value, { ...options, ...callOf(request) }) };
    },
  }),
  route({
    method: "POST",
    path: "/v1/queues/{name}/take",
    does: "Claims the next task. `task` is `null` if there is none. A retry with the same query and Idempotency-Key gets the same task again, unless that is finished or has expired. Use a new key for each task.",
    query: {
      ...claiming,
      claim: v.pipe(claiming.claim, v.description("Not needed. To retry, send an Idempotency-Key.")),
    },
    answer: v.object({
      name: v.string(),
      task: v.nullable(
        v.object({ id, token, value: json, key: v.string(), attempt: v.number(), ttlMs: v.number() }),
      ),
    }),
    run: async (request) => {
      const { query, group, signal } = request;
      const table = group().queues;
      const name = table.named(request.path.name);
      // Requests with the same Idempotency-Key are one worker, and must not decline each other's task.
      const { requestId: key = "" } = request;
      const takesOne = key === "";
      const worker = takesOne ? randomUUID() : (query.claim ?? digestOf(key));
      const ttlMs = query.ttl;
      const waitMs = query.wait ?? 0;
      const argument = { name, worker, takesOne, ttlMs, waitMs: Math.min(waitMs, waiterTtlMs) };
      let answer: ClaimAnswer | undefined;
      try {
        answer = await askUntil(
          table,
          queueTopic(name, worker),
          claimInRounds(request, argument),
          (told) => (told.kind === "empty" ? told.dueMs : undefined),
          waitMs,
          signal,
          new DuePacer(table.client.clock),
        );
      } finally {
        // The group tells only one worker of a new task, so it must not tell one that is gone.
        if (answer?.kind !== "task" && waitMs > 0)
          table.command("leave", { name, worker }, ordinaryCall).catch(() => {});
      }
      if (answer.kind !== "task") return { name, task: null };
      const { kind: _, ...task } = answer;
      return { name, task: { ...task, ttlMs } };
    },
  }),
  ...Object.entries(reports).map(([word, [command, does]]) =>
    route({
      method: "POST",
      path: `/v1/queues/{name}/${word}`,
      does,
      query: { ttl: word === "renew" ? claiming.ttl : v.pipe(claiming.ttl, v.description("Ignored.")) },
      body:
        word === "back"
          ? v.strictObject({
              ...heldTask.entries,
              reason: v.optional(
                v.pipe(v.string(), v.description(`Cut to ${limits.rejectionCharactersMax} characters.`)),
                "It was given back.",
              ),
              delayMs: v.optional(
                v.pipe(v.number(), v.description("How long to wait before the next attempt.")),
                0,
              ),
              workerEnds: v.optional(
                v.pipe(v.boolean(), v.description("The worker stops: no failed attempt, and no delay.")),
              ),
            })
          : heldTask,
      answer:
        word === "renew"
          ? v.object({ name: v.string(), id, token, ttlMs: v.number() })
          : v.object({ name: v.string(), id, token }),
      run: async (request) => {
        const table = request.group().queues;
        const name = table.named(request.path.name);
        const details = command === "extend" ? { ttlMs: request.query.ttl } : {};
        const argument: { name: string; reason?: string } = { name, ...request.body, ...details };
        if (argument.reason) argument.reason = checkReason(argument.reason);
        const call = { ...checkedCall(request), overtakes: command === "extend" };
        const { answer } = await table.command<HeldAnswer>(command, argument, call);
        if (answer.kind === "held")
          return { name, id: request.body.id, token: request.body.token, ...details };
        const hint = "It is finished already, or took too long and went back to the queue. Take another one.";
        throw new HttpError(
          "CONFLICT",
          `The task ${request.body.id} is no longer held under this token.`,
          hint,
        );
      },
    }),
  ),
  route({
    method: "GET",
    path: "/v1/queues/{name}/dead",
    does: "Lists the dead tasks: those whose last attempt failed, or that waited for a task that was removed.",
    query: reading,
    answer: v.object({ name: v.string(), tasks: v.array(deadTask) }),
    run: async (request) => {
      const { name } = request.path;
      return { name, tasks: await request.group().log.state.queues.deadLetters(name, readCallOf(request)) };
    },
  }),
  route({
    method: "GET",
    path: "/v1/queues/{name}/tasks/{id}",
    does: "Returns a task's state, and the tasks that it waits for.",
    query: reading,
    answer: place,
    run: async (request) => {
      const { name, id: text } = request.path;
      if (!v.safeParse(whole, text).success)
        throw new HttpError("BAD_REQUEST", `${text} is not a task's id.`, "Give a whole number.");
      const found = await request.group().log.state.queues.find(name, Number(text), readCallOf(request));
      if (found !== undefined) return found;
      throw new HttpError(
        "NOT_FOUND",
        `The queue ${name} has no task ${text}.`,
        "It is done, or was removed.",
      );
    },
  }),
  route({
    method: "POST",
    path: "/v1/queues/{name}/retry",
    does: "Enqueues a dead task again. Use the id in the answer: it is new, unless `after` links the task to others.",
    body: v.strictObject({ id }),
    answer: v.object({ name: v.string(), id }),
    run: async (request) => {
      const { path, body, group } = request;
      const again = await group().log.state.queues.retry(path.name, body.id, callOf(request));
      if (again !== undefined) return { name: path.name, id: again };
      throw new HttpError(
        "NOT_FOUND",
        `${path.name} has no dead task ${body.id}.`,
        "GET its /dead lists them.",
      );
    },
  }),
  route({
    method: "POST",
    path: "/v1/queues/{name}/remove",
    does: "Deletes a dead task.",
    body: v.strictObject({ id }),
    answer: v.object({ name: v.string(), removed: v.boolean() }),
    run: async (request) => {
      const { path, body, group } = request;
      const { queues } = group().log.state;
      return { name: path.name, removed: await queues.remove(path.name, body.id, callOf(request)) };
    },
  }),
];
