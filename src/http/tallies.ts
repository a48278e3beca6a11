/** Counts leases, gates and motions in this agent's copy of a group's state. */
import type { GroupHub } from "../agent/group-hub.ts";
import type { QueryAnswer } from "../driver/hosted.ts";
import {
  callBytes,
  decodeAnswer,
  decodeResult,
  encodeQuestion,
  type GateState,
  type Json,
  type LeaseState,
  type MotionState,
} from "../state/index.ts";
import type { MetricName } from "./exposition.ts";

/** Tables may be large, so one scrape reads at most this many pages per table. The next scrape continues from there. */
const pagesMax = 4;

/** The part of a `GroupHub` that we use. */
type TallySource = Pick<GroupHub, "query" | "kinds">;
type Count = readonly [MetricName, count: number, machine: string];
type Page<Row> = { readonly next?: string } & Readonly<Record<string, readonly Row[]>>;

/** The names of the group's states of this kind. */
export function statesOf({ kinds }: TallySource, kind: string): readonly string[] {
  return [...kinds.keys()].filter((name) => kinds.get(name) === kind);
}

/** Undefined if the group has no such state, or does not answer. */
export async function askTable<Reply>(
  hub: TallySource,
  machine: string,
  query: string,
  argument: Json,
): Promise<Reply | undefined> {
  const question = encodeQuestion(machine, callBytes(query, argument));
  const reply = await new Promise<QueryAnswer>((resolve) => hub.query(question, "local", resolve));
  const answer = reply.kind === "reply" ? decodeAnswer(reply.bytes) : undefined;
  return answer?.kind === "answered" ? (decodeResult(answer.bytes) as Reply) : undefined;
}

/** What one row adds to a metric. An expired row counts as expired even if no command has noticed it yet. */
type Measure<Row> = (row: Row, nowMs: number) => number;

/** The query that lists a table's rows, and the field of its pages that has them. */
interface Listing {
  readonly query: string;
  readonly filter?: Readonly<Record<string, Json>>;
  readonly rows: string;
}

class Tally<Row> {
  readonly #machine: string;
  readonly #listing: Listing;
  readonly #measures: readonly (readonly [MetricName, Measure<Row>])[];
  #after: string | undefined;
  #soFar: readonly number[];
  #whole: readonly number[] | undefined;

  constructor(machine: string, listing: Listing, measures: Partial<Record<MetricName, Measure<Row>>>) {
    this.#machine = machine;
    this.#listing = listing;
    this.#measures = Object.entries(measures) as [MetricName, Measure<Row>][];
    this.#soFar = this.#measures.map(() => 0);
  }

  /** The counts of the last complete pass. During the first pass, the counts so far. */
  async count(hub: TallySource, nowMs: number): Promise<readonly Count[]> {
    const { query, filter, rows } = this.#listing;
    for (let pages = 0; pages < pagesMax; pages++) {
      const argument = { ...filter, ...(this.#after !== undefined && { after: this.#after }) };
      const page = await askTable<Page<Row>>(hub, this.#machine, query, argument);
      if (page === undefined) return [];
      this.#add(page[rows]!, nowMs);
      this.#after = page.next;
      if (this.#after !== undefined) continue;
      this.#whole = this.#soFar;
      this.#soFar = this.#measures.map(() => 0);
      break;
    }
    const counts = this.#whole ?? this.#soFar;
    return this.#measures.map(([name], at) => [name, counts[at] ?? 0, this.#machine]);
  }

  #add(rows: readonly Row[], nowMs: number): void {
    this.#soFar = this.#measures.map(([, measure], at) =>
      rows.reduce((sum, row) => sum + measure(row, nowMs), this.#soFar[at] ?? 0),
    );
  }
}

const listings = {
  leases: { query: "list", rows: "leases" },
  // Finished gates count for nothing, and a million of them would delay an alert by hours.
  gates: { query: "unfinished", rows: "gates" },
  // Counting the ballots of 4,000 closed motions would hold up writes for 200 ms.
  motions: { query: "list", filter: { open: true }, rows: "motions" },
} satisfies Record<string, Listing>;

const tallyOf = {
  leases: (machine: string) =>
    new Tally<LeaseState>(machine, listings.leases, {
      quorate_lease_holders: ({ holders }, nowMs) => holders.filter(({ untilMs }) => untilMs > nowMs).length,
      quorate_lease_waiters: ({ waiting }) => waiting,
    }),
  gates: (machine: string) =>
    new Tally<GateState>(machine, listings.gates, {
      quorate_gates_in_doubt: (gate, nowMs) =>
        Number(gate.kind === "inDoubt" || (gate.kind === "running" && gate.untilMs <= nowMs)),
    }),
  motions: (machine: string) =>
    new Tally<MotionState>(machine, listings.motions, {
      quorate_motions_open: ({ outcome, closesAtMs }, nowMs) =>
        Number(outcome === undefined && closesAtMs > nowMs),
    }),
};

/** The tallies of one group. */
export class Tallies {
  readonly #hub: TallySource;
  readonly #tables: readonly Pick<Tally<unknown>, "count">[];
  #counting: Promise<readonly Count[]> | undefined;

  constructor(hub: TallySource) {
    this.#hub = hub;
    this.#tables = Object.entries(tallyOf).flatMap(([kind, make]) =>
      statesOf(hub, kind).map((machine) => make(machine)),
    );
  }

  /** Concurrent callers share one result, so no row is counted twice. `nowMs` is in logged time. */
  async count(nowMs: number): Promise<readonly Count[]> {
    this.#counting ??= this.#count(nowMs).finally(() => (this.#counting = undefined));
    return this.#counting;
  }

  async #count(nowMs: number): Promise<readonly Count[]> {
    return (await Promise.all(this.#tables.map(async (table) => table.count(this.#hub, nowMs)))).flat();
  }
}
