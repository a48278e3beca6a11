/** Reads what the page shows of a group's state, as plain rows: what waits for people, and who does what. */
import { QuorateError } from "../core/errors.ts";
import { startOfText } from "../core/text.ts";
import { type MotionState, openMotions } from "../faces/votes/motion-face.ts";
import { checkRead, type ReadCall } from "../faces/options.ts";
import { activityIn, taskCounts } from "../faces/who.ts";
import { missingAt } from "../state/gate-rows.ts";
import { anyOverlap } from "../state/area-names.ts";
import type { AreaHolder } from "../state/areas.ts";
import type { DeadTask, GateState, Json, LeaseState, QueueState, TaskPlace } from "../state/index.ts";
import type { ClaimedTask } from "../state/queues.ts";
import type { StockKind } from "../platform/stock-machines.ts";
import { inBatches } from "../platform/turns.ts";
import { type CallerGroup, hasState } from "./callers.ts";

/** `missing`: the approvers that it waits for. */
export type ShownGate = GateState & { readonly missing: readonly string[] };
export type DeadLetter = Omit<DeadTask, "value"> & { readonly name: string; readonly value: string };

/** Something that a client holds or waits for, or a queue. Times are in milliseconds since 1970. */
export interface ActivityRow {
  readonly kind: "area" | "lock" | "task" | "queue";
  readonly name: string;
  /** Tasks only. */
  readonly id?: number;
  readonly client?: string;
  /** Absent unless it is held. */
  readonly token?: number;
  readonly sinceMs?: number;
  readonly heardAtMs?: number;
  /** An area's intent, a task's value, a queue's counts. */
  readonly note: string;
  /** Who waits, and why. */
  readonly waits: string;
}

export interface OverviewRows {
  readonly approvals: readonly ShownGate[];
  readonly motions: readonly MotionState[];
  readonly doubts: readonly ShownGate[];
  readonly dead: readonly DeadLetter[];
  readonly activity: readonly ActivityRow[];
  /** False: the group did not answer, so this is the agent's own copy. */
  readonly isCurrent: boolean;
  /** When the read began. A large state takes seconds, and is then read less often. */
  readonly readAtMs: number;
}

const groupAnswerMs = 1500;
/** We read the tasks of at most this many queues. */
const queuesMax = 100;
/** Queries are answered one after the other. The last of hundreds would time out, as if the group were down. */
const queuesAtOnce = 4;
const valueCharactersMax = 300;
const rowsAtOnce = 500;

export async function rowsIn(group: CallerGroup): Promise<OverviewRows> {
  try {
    if (group.hub.status("brief")?.leader !== undefined)
      return await read(group, { timeoutMs: groupAnswerMs });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
  }
  return read(group, { at: "local" });
}

async function read(
  { hub, client, log: { state }, gates, queues: tasks }: CallerGroup,
  call: ReadCall,
): Promise<OverviewRows> {
  const readAtMs = Date.now();
  const orNone = <Kind extends StockKind>(kind: Kind) =>
    hasState(hub, kind) ? state[kind] : { list: async () => [] };
  const [unfinished, motions, { areas, locks, queues }] = await Promise.all([
    hasState(hub, "gates") ? gates.list(checkRead(call), "unfinished") : [],
    hasState(hub, "motions") ? openMotions(client, "motions", checkRead(call)) : [],
    activityIn(
      { areas: orNone("areas"), leases: orNone("leases"), queues: orNone("queues") },
      undefined,
      call,
    ),
  ]);
  // This agent's state is current now. Asking the others again would cost each batch a round trip.
  const here = checkRead({ ...call, at: "local" });
  const tasksThatAre = async <Task, Row>(
    kind: "dead" | "claimed" | "blocked",
    rowOf: (task: Task, name: string) => Row,
  ) => {
    const names = queues.filter((queue) => queue[kind] > 0).map(({ name }) => name);
    const rowsOf = async (name: string): Promise<Row[]> => {
      const page = await tasks.ask<{ tasks: Task[] }>(kind, { name, after: 0 }, here);
      return page.tasks.map((task) => rowOf(task, name));
    };
    return inBatches(names.slice(0, queuesMax), queuesAtOnce, async (some) =>
      (await Promise.all(some.map(rowsOf))).flat(),
    );
  };
  const [dead, claimed, blocked] = await Promise.all([
    tasksThatAre("dead", deadLetter),
    tasksThatAre("claimed", claimedRow),
    tasksThatAre("blocked", blockedRow),
  ]);
  const gatesShown = await inSteps(unfinished, (some) => some.map(shownGate));
  const oldestFirst = gatesShown.toSorted((a, b) => a.since - b.since);
  return {
    approvals: oldestFirst.filter(({ missing }) => missing.length > 0),
    motions,
    doubts: oldestFirst.filter(({ kind }) => kind === "inDoubt"),
    dead,
    activity: [
      ...areas.map((holder) => areaRow(holder, areas)),
      ...(await inSteps(locks, (some) => some.flatMap(lockRows))),
      ...(await inSteps(queues, (some) => some.map(queueRow))),
      ...claimed,
      ...blocked,
    ],
    isCurrent: call.at !== "local",
    readAtMs,
  };
}

/** Work on all rows of a long list at once blocks the agent until the others elect a new leader. */
export async function inSteps<Row, Result>(
  rows: readonly Row[],
  work: (some: readonly Row[]) => readonly Result[],
): Promise<readonly Result[]> {
  return inBatches(rows, rowsAtOnce, work);
}

export function shownGate(gate: GateState): ShownGate {
  return Object.assign({}, gate, { missing: missingAt(gate) });
}

function areaRow(own: AreaHolder, all: readonly AreaHolder[]): ActivityRow {
  const { holder: client, areas, intent = "", shared, token, sinceMs, heardMs } = own;
  const row = {
    kind: "area",
    name: areas.join(", "),
    client,
    sinceMs,
    heardAtMs: Date.now() - heardMs,
  } as const;
  if (token > 0) return { ...row, token, note: shared ? `shared ${intent}`.trim() : intent, waits: "" };
  const inTheWay = all.filter(
    (other) =>
      other.token > 0 &&
      other.holder !== client &&
      !(shared && other.shared) &&
      anyOverlap(areas, other.areas),
  );
  const holders = [...new Set(inTheWay.map(({ holder }) => holder))].join(", ");
  return { ...row, note: intent, waits: `waits for ${holders || "earlier requests"}` };
}

function lockRows({ name, holders, waiting, inLine = [] }: LeaseState): readonly ActivityRow[] {
  const more = waiting > inLine.length ? [`${waiting - inLine.length} more`] : [];
  const waits = waiting === 0 ? "" : `in line: ${[...inLine, ...more].join(", ")}`;
  return holders.map(({ holder: client, token, sinceMs, heardAtMs = sinceMs }) => {
    return { kind: "lock", name, client, token, sinceMs, heardAtMs, note: "", waits };
  });
}

function queueRow(queue: QueueState): ActivityRow {
  const waits = queue.waiting === 0 ? "" : `idle workers: ${queue.waiting}`;
  return { kind: "queue", name: queue.name, note: taskCounts(queue), waits };
}

function deadLetter(task: DeadTask, name: string): DeadLetter {
  return Object.assign(task, { name, value: preview(task.value) });
}

function claimedRow({ holder, value, ...task }: ClaimedTask, name: string): ActivityRow {
  return { kind: "task", ...task, name, client: holder, note: preview(value), waits: "" };
}

function blockedRow({ id, waitsFor }: TaskPlace, name: string): ActivityRow {
  const others = waitsFor.map((other) => `task ${other.id} of ${other.queue} (${other.state})`);
  return { kind: "task", name, id, note: "", waits: `waits for ${others.join(", ")}` };
}

function preview(value: Json): string {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return text.length > valueCharactersMax ? `${startOfText(text, valueCharactersMax)}…` : text;
}
