/**
 * Uses the queue: may enqueue a task, which may wait for others, claims the next one, works on it, and acknowledges it or gives it back. Once the faults are over,
 * it continues until no task is left.
 */
import type { Json } from "../../core/json.ts";
import type { ClaimAnswer, EnqueueAnswer, HeldAnswer, QueueState, RemoveAnswer } from "../../state/queues.ts";
import { queueTopic } from "../../state/task-queue.ts";
import type { ObservedGrant } from "./lease-ledger.ts";
import { type HolderProcess, type Instant, type Coroutine, Tenure } from "./holder-process.ts";
import type { TaskHandOut, TaskLedger } from "./task-ledger.ts";

type Task = Extract<ClaimAnswer, { readonly kind: "task" }>;

const queue = "errands";
/** Duration of a task as a share of the TTL: sometimes longer than a claim that is not extended. */
const workShare = 0.5;
/** Mean delay before it asks again, as a share of the TTL. */
const waitShare = 0.3;

/** `worker`: must be unique. `isEnding`: no more tasks are enqueued, and the worker stays until all have ended. */
export function* useQueue(
  process: HolderProcess,
  ledger: TaskLedger,
  worker: string,
  isEnding: boolean,
): Coroutine {
  const { ttlMs } = process;
  if (!isEnding && !process.chance(0.4)) yield* enqueue(process, ledger);
  for (;;) {
    process.doing = "waits for a task";
    const askedAt = process.now();
    ledger.asked();
    const [answer, index] = yield* ask<ClaimAnswer>(process, "claim", { worker, ttlMs, waitMs: ttlMs });
    ledger.heard();
    if (answer.kind === "task") {
      yield* take(process, ledger, answer, askedAt, index);
      if (!isEnding) return;
    } else if (isEnding) {
      if (yield* isEmpty(process, ledger)) return;
      yield* process.pause(waitShare);
    } else if (process.chance(0.3)) {
      yield* ask(process, "leave", { worker });
      return;
    } else {
      yield* process.listen(Math.min(answer.dueMs / ttlMs, waitShare), (tell) =>
        process.nextMessage("queues", queueTopic(queue, worker), index, tell),
      );
    }
  }
}

function* enqueue(process: HolderProcess, ledger: TaskLedger): Coroutine {
  const after = ledger.hasNewRules && process.chance(0.4) ? ledger.latest(process.chance(0.5) ? 1 : 3) : [];
  const [{ id }] = yield* ask<EnqueueAnswer>(process, after.length === 0 ? "enqueue" : "enqueueAfter", {
    // Its workers check that these are done.
    value: after,
    after,
    key: process.chance(0.4) ? "" : process.chance(0.5) ? "ann" : "bob",
    delayMs: process.chance(0.2) ? process.ttlMs : 0,
    attemptsMax: process.chance(0.3) ? 1 : 4,
  });
  ledger.enqueued(id);
}

function* take(
  process: HolderProcess,
  ledger: TaskLedger,
  { id, key, attempt, token, value }: Task,
  askedAt: Instant,
  index: number,
): Coroutine {
  const { holdings } = ledger;
  const claim = { id, key, attempt, index, after: value as readonly number[] };
  ledger.claimed(claim);
  const tenure = new Tenure(process, askedAt);
  // Decline after a late answer, as the real client does: another worker may have the task. Sometimes decline by chance.
  if (!tenure.isCertain || process.chance(0.1)) {
    const [{ kind }] = yield* ask<HeldAnswer>(process, "decline", { id, token });
    if (kind === "held") ledger.declined(claim);
    return;
  }
  const holding: ObservedGrant = {
    lease: key === "" ? `task ${id}` : `the turn of ${key}`,
    place: 0,
    token,
    holder: process.name,
    tenure,
    wantedAt: askedAt.micros,
    inLineSince: undefined,
  };
  process.doing = `has ${holding.lease}`;
  holdings.granted(holding);
  const extension = { id, token, ttlMs: process.ttlMs };
  process.run(process.keep(holding, holdings, () => ask(process, "extend", extension)));
  try {
    yield* process.work(workShare);
    // It finishes the task without a check of the clock, whatever happened meanwhile.
    holdings.write(holding);
  } finally {
    holdings.released(holding);
  }
  if ((yield* finish(process, ledger, claim, token)) === "lost") holdings.lost(holding);
}

/** Acknowledges the task or gives it back. */
function* finish(
  process: HolderProcess,
  ledger: TaskLedger,
  claim: TaskHandOut,
  token: number,
): Coroutine<HeldAnswer["kind"]> {
  const { id } = claim;
  if (process.chance(0.3)) {
    const workerEnds = ledger.hasNewRules && process.chance(0.5);
    const delayMs = process.chance(0.5) ? process.ttlMs : 0;
    const details = { id, token, delayMs, reason: "it went wrong", workerEnds };
    const [{ kind }] = yield* ask<HeldAnswer>(process, "giveBack", details);
    if (kind === "held" && workerEnds) ledger.declined(claim);
    return kind;
  }
  ledger.acknowledging(id);
  const [{ kind }, index] = yield* ask<HeldAnswer>(process, "acknowledge", { id, token });
  if (kind === "held") ledger.acknowledged(id, index);
  return kind;
}

/**
 * Whether no task is left. Then each task that was enqueued before must have been acknowledged, or be a dead letter.
 * We remove dead letters, so that no task waits for them any more.
 */
function* isEmpty(process: HolderProcess, ledger: TaskLedger): Coroutine<boolean> {
  const [{ ready, delayed, blocked, claimed }, index] = yield* ask<QueueState>(process, "look", {});
  if (ready + delayed + claimed > 0) return false;
  const open: number[] = [];
  for (let id = ledger.takeOpen(index); id !== undefined; id = ledger.takeOpen(index)) open.push(id);
  for (const id of open) {
    ledger.removing(id);
    const [{ kind }, at] = yield* ask<RemoveAnswer>(process, "remove", { id });
    ledger.removed(id, kind === "removed" ? at : undefined);
    if (kind === "absent" && blocked > 0) ledger.enqueued(id);
    else if (kind === "absent") ledger.missing(id);
  }
  if (blocked > 0) return false;
  ledger.checkAttempts();
  return true;
}

function ask<Answer>(
  process: HolderProcess,
  call: string,
  details: Readonly<Record<string, Json>>,
): Coroutine<readonly [answer: Answer, index: number]> {
  return process.ask("queues", call, { name: queue, ...details });
}
