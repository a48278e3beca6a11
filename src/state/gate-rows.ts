/** How gates are stored, found and shown. */
import { limits } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { type Approvals, missingApprovers, type Person, underRule } from "./approvals.ts";
import type { Fields } from "./fields.ts";
import { ruleFor } from "./gate-rules.ts";
import type { Table, TableClock, TableContext } from "./table.ts";
import type { Policy } from "../attestation/policy.ts";
import type { StoredWord } from "../attestation/verdict.ts";
import type { AsOf } from "./statements.ts";

export type GatePhase =
  /** Not running: waits for approvals, or for the next request. */
  | { readonly kind: "open" }
  | { readonly kind: "running"; readonly token: number; readonly untilMs: number }
  /** The action may have run completely, partly or not at all. */
  | { readonly kind: "inDoubt"; readonly token: number; readonly because: string }
  | {
      readonly kind: "ran";
      readonly receipt: Json;
      /** The participant that resolved a doubt. */
      readonly resolvedBy?: string;
      /** A token or certificate has proven that name. */
      readonly isResolverProven?: true;
    };

export type GateState = GatePhase & {
  readonly name: string;
  /** Hash of the action's arguments. */
  readonly hash: string;
  /** The participant that runs the action, has run it, or asked for approvals. */
  readonly by: string;
  /** In logged time, in milliseconds since 1970. */
  readonly since: number;
  readonly approvals?: Approvals;
};

/** `asks`: the name of the gate, if it has just begun to wait for approvals. */
export type GateNews = { readonly kind: GatePhase["kind"] | "free"; readonly asks?: string };

/** The statements that allowed a run. */
export type Certified = {
  readonly args: Json;
  readonly says: string;
  readonly policy: Policy;
  readonly asOf: AsOf;
  readonly statements: readonly StoredWord[];
};

export interface GateRow {
  readonly hash: string;
  readonly by: string;
  readonly since: number;
  readonly approvals?: Approvals;
  /** The request as it was for the last run, if a later rule has changed it. That run may still report. */
  readonly ranUnder?: Approvals;
  readonly certified?: Certified;
  /** Who ran the action, if it needed approvals or statements. */
  readonly runner?: Person;
  readonly phase: RowPhase;
}

export type RowPhase =
  | { readonly kind: "open" }
  /** Resolved as "has not run". The previous holder may still report otherwise until another one starts. */
  | { readonly kind: "open"; readonly claim: string; readonly token: number }
  | { readonly kind: "running"; readonly claim: string; readonly token: number; readonly until: number }
  | { readonly kind: "inDoubt"; readonly claim: string; readonly token: number; readonly because: string }
  | (Extract<GatePhase, { readonly kind: "ran" }> & { readonly claim: string });

/** One page of the gates that wait, run or are in doubt. */
export function unfinished(table: Table, fields: Fields, clock: TableClock): Json {
  const isIndexed = table.get<IndexProgress>(indexedKey)?.isAll === true;
  const { rows, next } = table.page(isIndexed ? unfinishedKey("") : gateKey(""), fields);
  const gates: GateState[] = [];
  let characters = 0;
  for (const { key } of rows) {
    const row = find(table, key, clock)!;
    if (isFinished(row)) continue;
    // We count characters. In UTF-8, the reply may reach 1.5 times `mapRangeBytesMax`.
    characters += JSON.stringify(row).length;
    if (gates.length > 0 && characters > limits.mapRangeBytesMax / 2)
      return { gates, next: gates.at(-1)!.name };
    gates.push(stateOf(key, row, clock));
  }
  return { gates, ...next };
}

function isFinished({ phase, approvals }: GateRow): boolean {
  return phase.kind === "ran" || (phase.kind === "open" && approvals?.refused !== undefined);
}

export function find(table: Table, name: string, clock: TableClock): GateRow | undefined {
  const row = table.get<GateRow>(gateKey(name));
  return row === undefined ? undefined : current(table, name, row, clock);
}

/** The row as of the present time and rules. */
export function current(table: Table, name: string, row: GateRow, clock: TableClock): GateRow {
  if (row.phase.kind !== "open" || row.approvals === undefined) return withExpiry(row, clock);
  const rule = ruleFor(table, name);
  const { approvals, ...withoutApprovals } = row;
  if (rule !== undefined && "policy" in rule) return approvals.refused === undefined ? withoutApprovals : row;
  const asked = underRule(approvals, rule);
  const hasEarlierRun = asked !== approvals && "claim" in row.phase;
  return { ...(hasEarlierRun && { ranUnder: approvals }), ...row, approvals: asked };
}

/** A holder that is silent for too long may have run the action or not. */
function withExpiry(row: GateRow, { now }: TableClock): GateRow {
  const { phase } = row;
  if (phase.kind !== "running" || phase.until > now) return row;
  const { claim, token } = phase;
  return { ...row, phase: { kind: "inDoubt", claim, token, because: "nothing was heard of it in time" } };
}

/** Stores without a notification: otherwise every renewal would make all waiting clients ask again. */
export function storeQuietly(table: Table, name: string, row: GateRow): void {
  table.set(gateKey(name), row);
}

export function store(
  table: Table,
  name: string,
  row: GateRow,
  { version }: TableContext,
  news?: object,
): void {
  storeQuietly(table, name, row);
  table.notify(gateTopic(name), { kind: row.phase.kind, ...news } satisfies GateNews);
  if (version < 2) return;
  index(table, name, row);
  indexOlderGates(table);
}

/** Like `store`, and tells watchers if the gate now waits for approvals. */
export function ask(table: Table, name: string, row: GateRow, context: TableContext): void {
  const { approvals, phase } = current(table, name, row, context);
  const isAsking = phase.kind === "open" && approvals !== undefined && missingApprovers(approvals).length > 0;
  store(table, name, row, context, isAsking && context.version >= 2 ? { asks: name } : undefined);
}

/** After a change of rules: clears voided approvals, so that they can't come back, and notifies watchers of the new requests. */
export function askAnew(table: Table, context: TableContext): void {
  for (const { key } of table.rows(unfinishedKey(""), Number.POSITIVE_INFINITY)) {
    const name = key.slice(unfinishedKey("").length);
    const stored = table.get<GateRow>(gateKey(name))!;
    const row = current(table, name, stored, context);
    if (stored.approvals === undefined || row.approvals === stored.approvals) continue;
    const earlier = "claim" in stored.phase && { ranUnder: stored.approvals };
    // A rule with a policy only hides the request. Its approvers and refusals must outlast that rule.
    ask(table, name, { approvals: { ...stored.approvals, given: [] }, ...earlier, ...row }, context);
  }
}

export function erase(table: Table, name: string): void {
  table.delete(gateKey(name));
  if (table.get(unfinishedKey(name)) !== undefined) table.delete(unfinishedKey(name));
  table.notify(gateTopic(name), { kind: "free" } satisfies GateNews);
}

/** A secondary index of unfinished gates, so that listing them does not scan up to a million rows. */
function index(table: Table, name: string, row: GateRow): void {
  if (isFinished(row)) table.delete(unfinishedKey(name));
  else table.set(unfinishedKey(name), {});
}

/** Progress of adding the gates of version 1 to the index. */
interface IndexProgress {
  readonly isAll: boolean;
  readonly after: string;
}

const indexedKey = "indexed";
const indexedAtOnce = 100;

function indexOlderGates(table: Table): void {
  const { isAll, after } = table.get<IndexProgress>(indexedKey) ?? { isAll: false, after: gateKey("") };
  if (isAll) return;
  const rows = table.rows<GateRow>(gateKey(""), indexedAtOnce, after);
  for (const { key, value } of rows) index(table, key.slice(gateKey("").length), value);
  table.set(indexedKey, {
    isAll: rows.length < indexedAtOnce,
    after: rows.at(-1)?.key ?? after,
  } satisfies IndexProgress);
}

export function stateOf(name: string, row: GateRow, { now, time }: TableClock): GateState {
  const { hash, by, since, approvals, phase } = row;
  const common = { name, hash, by, since, ...(approvals !== undefined && { approvals }) };
  switch (phase.kind) {
    case "running":
      return { ...common, kind: "running", token: phase.token, untilMs: time + phase.until - now };
    case "inDoubt":
      return { ...common, kind: "inDoubt", token: phase.token, because: phase.because };
    case "ran": {
      const { claim: _, ...ran } = phase;
      return { ...common, ...ran };
    }
    case "open":
      return { ...common, kind: "open" };
  }
}

/** The approvers that a gate waits for. */
export function missingAt({ kind, approvals }: GateState): readonly string[] {
  return kind === "open" && approvals !== undefined ? missingApprovers(approvals) : [];
}

/** The topic with news of a gate. */
export function gateTopic(name: string): string {
  return `${name}\0`;
}

export function gateKey(name: string): string {
  return `gate ${name}`;
}

function unfinishedKey(name: string): string {
  return `unfinished ${name}`;
}
