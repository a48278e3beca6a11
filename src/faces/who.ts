/** Who does what in a group: its areas, locks and queues at a glance, for people and for models. */
import type { AreaHolder } from "../state/areas.ts";
import type { LeaseState, QueueState } from "../state/index.ts";
import type { ReadCall } from "./options.ts";
import type { Faces, BuiltInState } from "./state-kinds.ts";

/** Areas with this prefix only reserve a name for each session of a coding agent. */
export const sessionAreas = "session:";
/** A session holds an area with this prefix while it works on a task. */
export const taskAreas = "task:";

export interface Activity {
  /** Held and waited for, oldest first. */
  readonly areas: readonly AreaHolder[];
  readonly locks: readonly LeaseState[];
  readonly queues: readonly QueueState[];
}

export async function activityIn(
  state: { readonly [Kind in "areas" | "leases" | "queues"]: Pick<Faces<BuiltInState>[Kind], "list"> },
  area: string | undefined,
  call: ReadCall,
): Promise<Activity> {
  if (area !== undefined) return { areas: await state.areas.list(area, call), locks: [], queues: [] };
  const [areas, locks, queues] = await Promise.all([
    state.areas.list(undefined, call),
    state.leases.list(call),
    state.queues.list(call),
  ]);
  return { areas: areas.filter((holder) => !holder.areas[0]!.startsWith(sessionAreas)), locks, queues };
}

/** One sentence for each. `shown` makes the texts of clients safe to print. `only`: the area that was asked about. */
export function activityLines(
  { areas, locks, queues }: Activity,
  shown: (text: string) => string,
  only: string | undefined,
): readonly string[] {
  const lines = [
    ...areas.map((holder) => holderLine(holder, shown)),
    ...locks.flatMap(({ name, holders, waiting, inLine = [] }) =>
      holders.map(({ holder, sinceMs }) => {
        const first = inLine.length === 0 ? "" : `, first ${inLine.map((each) => shown(each)).join(", ")}`;
        const others = waiting === 0 ? "" : `; ${waiting} waiting${first}`;
        return `${shown(holder)} has the lock ${shown(name)} for ${span(Date.now() - sinceMs)}${others}`;
      }),
    ),
    ...queues.map((queue) => `queue ${shown(queue.name)}: ${taskCounts(queue)}`),
  ];
  if (lines.length > 0) return lines;
  return [only === undefined ? "Nobody works on anything." : `Nobody holds the area ${shown(only)}.`];
}

export function taskCounts(queue: QueueState): string {
  const states = (["ready", "claimed", "blocked", "delayed", "dead"] as const).filter(
    (state) => queue[state] > 0,
  );
  return states.map((state) => `${queue[state]} ${state}`).join(", ") || "empty";
}

export function holderLine(
  { holder, areas, intent, shared, token, sinceMs, heardMs }: AreaHolder,
  shown: (text: string) => string,
): string {
  const verb = token === 0 ? "waits for" : shared ? "shares" : "has";
  const why = intent === undefined ? "" : `: ${shown(intent)}`;
  return `${shown(holder)} ${verb} ${areas.map((area) => shown(area)).join(", ")} for ${span(Date.now() - sinceMs)}${why} (last heard ${span(heardMs)} ago)`;
}

function span(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  return seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
}
