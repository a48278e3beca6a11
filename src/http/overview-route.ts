/** Everything that the agent's page shows, in one response. Pages poll once a second, so they share cached reads. */
import * as v from "valibot";

import { orderedFor } from "../faces/votes/choice-order.ts";
import type { OwnRights } from "../faces/access-face.ts";
import { deniedError } from "../net/gateway.ts";
import { allows, whyDenied } from "../state/access.ts";
import { type HealthReport, healthOf } from "./group-health.ts";
import { inSteps, type OverviewRows, rowsIn, shownGate, type ShownGate } from "./overview.ts";
import { optional, whole, withDefault } from "./query.ts";
import { route, type Route } from "./route.ts";

type Lists = Omit<OverviewRows, "isCurrent" | "readAtMs">;
/** The first rows of a list, and how many match the search. */
export type ListHead<Row> = { readonly rows: readonly Row[]; readonly total: number };

export type Overview = { readonly [List in keyof Lists]: ListHead<Lists[List][number]> } & {
  readonly agent: string;
  readonly timeMs: number;
  readonly me: OwnRights;
  readonly isCurrent: boolean;
  readonly readAtMs: number;
  /** The gate that the query names; null if there is none. */
  readonly gate: ShownGate | null;
  /** Null while the agent asks the members for the first time. */
  readonly health: HealthReport | null;
};

/** Caches the result of some work for all requests, and runs the work only once at a time. */
export class CachedWork<T> {
  #running: Promise<T> | undefined;
  #done: { value: T; index: number; atMs: number; costMs: number } | undefined;

  /** The last result, unless it is far out of date. */
  get last(): T | undefined {
    return this.#done && performance.now() - this.#done.atMs < 5 * freshMs ? this.#done.value : undefined;
  }

  /** `index`: the last applied entry. While it stays the same, a result is reused for `freshMs`. */
  async get(work: () => Promise<T>, index: number): Promise<T> {
    const startMs = performance.now();
    const done = this.#done;
    // However large the state is, we spend at most a third of a core on it.
    if (done && startMs - done.atMs < Math.max(2 * done.costMs, done.index === index ? freshMs : 0))
      return done.value;
    const before = process.cpuUsage();
    this.#running ??= work()
      .then((value) => {
        const atMs = performance.now();
        // Time in which the agent waited or stood still is no reason to keep an old result.
        const { user, system } = process.cpuUsage(before);
        this.#done = { value, index, atMs, costMs: Math.min(atMs - startMs, (user + system) / 1000) };
        return value;
      })
      .finally(() => (this.#running = undefined));
    return this.#running;
  }
}

const freshMs = 1500;
const rowsMax = 5000;
const partCharactersMax = 1_000_000;
const byHub = new WeakMap<
  object,
  { readonly rows: CachedWork<OverviewRows>; readonly health: CachedWork<HealthReport> }
>();

const part = v.object({ rows: v.array(v.looseObject({ name: v.string() })), total: v.number() });

export const overviewRoute: Route = route({
  method: "GET",
  path: "/v1/overview",
  does: "Returns what waits for people, who does what, and the group's health. Made for the agent's page, so its shape may change. Ignores ?timeout: after 1.5 s it reads this agent's copy.",
  query: {
    search: withDefault(v.string(), "", "Only rows that contain this text."),
    rows: withDefault(v.pipe(whole, v.maxValue(rowsMax)), "50", "The maximum number of rows in each list."),
    gate: optional(v.string(), "Also return this gate, whatever its state."),
  },
  answer: v.looseObject({ approvals: part, motions: part, doubts: part, dead: part, activity: part }),
  run: async ({ query, agent, group, groupOfAgent }): Promise<Overview> => {
    const { log, client, hub } = group();
    const me = await log.access.me({ at: "local" });
    const objection = whyDenied(me, { role: "read", names: [] });
    if (objection !== undefined) throw deniedError(objection);
    const shared = byHub.getOrInsertComputed(hub, () => ({
      rows: new CachedWork<OverviewRows>(),
      health: new CachedWork<HealthReport>(),
    }));
    // Not awaited: a member that hangs must not delay the response.
    shared.health.get(async () => healthOf(agent, log.name), 0).catch(() => {});
    const all = await shared.rows.get(async () => rowsIn(groupOfAgent()), hub.appliedIndex);
    const gate =
      query.gate === undefined ? undefined : await log.state.gates.get(query.gate, { at: "local" });
    const search = query.search.trim().toLowerCase();
    const shown = async <Row extends { readonly name: string; readonly kind?: string }>(
      rows: readonly Row[],
    ): Promise<ListHead<Row>> => {
      const found = await filtered(
        rows,
        (row) =>
          // A role with prefixes sees no areas, as everywhere.
          allows(me, { role: "read", names: row.kind === "area" ? undefined : [row.name] }) &&
          (search === "" || hasText(row, search)),
      );
      // A gate without an approval rule may have very long arguments, and the page asks once a second.
      let characters = 0;
      const fits = (row: Row, at: number): boolean =>
        (characters += JSON.stringify(row).length) <= partCharactersMax || at === 0;
      return { rows: found.slice(0, query.rows).filter(fits), total: found.length };
    };
    const isMine = ({ missing }: { readonly missing: readonly string[] }): boolean =>
      missing.includes(client.proposer);
    const own = await filtered(all.approvals, isMine);
    const approvals = await shown(own.concat(await filtered(all.approvals, (row) => !isMine(row))));
    const motions = await shown(await filtered(all.motions, isMine));
    const inOwnOrder = motions.rows.map((motion) => {
      const { name, choices } = motion;
      return Object.assign({}, motion, choices && { choices: orderedFor(client.proposer, name, choices) });
    });
    return {
      agent: agent.id,
      timeMs: Date.now(),
      me,
      isCurrent: all.isCurrent,
      readAtMs: all.readAtMs,
      gate: gate === undefined ? null : shownGate(gate),
      approvals,
      motions: { ...motions, rows: inOwnOrder },
      doubts: await shown(all.doubts),
      dead: await shown(all.dead),
      activity: await shown(all.activity),
      health: shared.health.last ?? null,
    };
  },
});

async function filtered<Row>(rows: readonly Row[], fits: (row: Row) => boolean): Promise<readonly Row[]> {
  return inSteps(rows, (some) => some.filter(fits));
}

/** `text` is in lower case. Numbers count only in arguments and ids: a time would fit "17" in every row. */
function hasText(value: unknown, text: string): boolean {
  if (typeof value === "string") return value.toLowerCase().includes(text);
  return Object.entries(value ?? {}).some(([key, inner]) =>
    hasText(key === "args" || key === "id" ? JSON.stringify(inner) : inner, text),
  );
}
