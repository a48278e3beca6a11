/**
 * Areas: who works on what. An area is held like a lease, but areas can contain each other, several are granted at once, and
 * others see the holder's intent. SPEC.md has the invariants.
 *
 * Each command reads all requests, because any of them may overlap. Their number is limited, and we keep them decoded.
 */
import { limits, MalformedError } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { AreaLine, type AreaRequest } from "./area-line.ts";
import { plainArea } from "./area-names.ts";
import type { Fields } from "./fields.ts";
import {
  sortableNumber,
  type Table,
  type TableClock,
  type TableContext,
  type TableMachineParts,
} from "./table.ts";

/** A client that holds areas, or waits for them. */
export type AreaHolder = {
  readonly holder: string;
  readonly areas: readonly string[];
  readonly intent?: string;
  readonly shared: boolean;
  /** The fencing token; 0 while it waits. */
  readonly token: number;
  /** Since when it holds or waits, in logged time, in milliseconds since 1970. */
  readonly sinceMs: number;
  /** Time since its last renewal, as of the group's last command about areas. */
  readonly heardMs: number;
  /** Time until it expires, as of the same command. */
  readonly remainingMs: number;
};

/** Why a request is not granted: the holders in its way, and how many earlier requests go first. */
export type AreaBlock = { readonly inTheWay: readonly AreaHolder[]; readonly ahead: number };

export type AreaAnswer =
  | { readonly kind: "held"; readonly token: number }
  /** `waiting`: ask again within `waitMs`, with the same claim, to keep the place in line. */
  | ({ readonly kind: "waiting" | "busy" } & AreaBlock)
  /** Each client in `circle` waits for the next. The request has left the line. */
  | { readonly kind: "deadlock"; readonly circle: readonly string[] }
  /** The limit `areasMax` or `areaWaitersMax` is reached. */
  | { readonly kind: "crowded" };

export const areaParts: TableMachineParts = {
  version: 1,
  since: [2],
  commands: { acquire, away, renew, release, evict },
  declines: { acquire: ["busy", "crowded", "deadlock"], renew: ["lost"], release: ["lost"], evict: ["lost"] },
  queries: {
    list: (table, _fields, clock) => ({
      areas: requestsIn(table).flatMap((request) =>
        request.until > clock.now ? [holderOf(request, clock)] : [],
      ),
    }),
    withToken: (table, fields, clock) => {
      const wanted = fields.value("token");
      const found = requestsIn(table).filter(({ token, until }) => token === wanted && until > clock.now);
      return found.map((request) => holderOf(request, clock));
    },
  },
  // Answers name the areas of other clients.
  namesOf: () => undefined,
};

/** The topic with news of one claim: it is granted, or has ended. */
export function areaTopic(claim: string): string {
  return `${claim}\0`;
}

/** A repeat with the same claim renews what is held, or keeps the place in line. */
function acquire(table: Table, fields: Fields, context: TableContext): Json {
  const ttlMs = fields.integer("ttlMs", 1, limits.leaseMsMax);
  const waitMs = fields.integer("waitMs", 0, limits.leaseMsMax);
  const asked = readRequest(fields, context);
  const before = requestsIn(table).find(({ claim, until }) => claim === asked.claim && until > context.now);
  if (
    before !== undefined &&
    (before.areas.join("\0") !== asked.areas.join("\0") || before.shared !== asked.shared)
  )
    throw new MalformedError("this claim is for other areas");
  if (before?.away === true) {
    const { away: _, ...back } = before;
    table.setLazily(requestKey(back), back);
  }
  let requests = settle(table, context);
  let own = requests.find(({ claim }) => claim === asked.claim);
  if (own === undefined) {
    if (countAreas([...requests, asked]) > limits.areasMax) return { kind: "crowded" } satisfies AreaAnswer;
    own = asked;
    requests = [...requests, own];
  }
  const line = lineOf(table, requests);
  const blockers = line.blockersOf(own);
  if (blockers.length === 0) {
    const held = own.token > 0 ? own : grant(table, { ...own, until: context.now + ttlMs }, context);
    extend(table, held, ttlMs, context);
    if (own === asked) settle(table, context);
    return { kind: "held", token: held.token } satisfies AreaAnswer;
  }
  const turns = new Set(blockers.map(({ turn }) => turn));
  const inTheWay = requests
    .filter(({ turn, token }) => token > 0 && turns.has(turn))
    .map((blocker) => holderOf(blocker, context));
  const block = { inTheWay, ahead: blockers.length - inTheWay.length };
  if (waitMs === 0) return { kind: "busy", ...block } satisfies AreaAnswer;
  const circle = line.circleOf(own);
  if (circle !== undefined) {
    if (own !== asked) remove(table, own, context);
    return { kind: "deadlock", circle } satisfies AreaAnswer;
  }
  if (countAreas(requests.filter(({ token }) => token === 0)) > limits.areaWaitersMax)
    return { kind: "crowded" } satisfies AreaAnswer;
  extend(table, own, waitMs, context);
  // A new request changes who waits for whom, so another one may go ahead now (S41).
  if (own === asked) settle(table, context);
  return { kind: "waiting", ...block } satisfies AreaAnswer;
}

/** Marks a waiter as away. Returns false if the claim is not in line. */
function away(table: Table, fields: Fields): Json {
  const claim = fields.name("claim");
  const own = requestsIn(table).find((request) => request.claim === claim && request.token === 0);
  if (own !== undefined) table.setLazily(requestKey(own), { ...own, away: true });
  return own !== undefined;
}

function renew(table: Table, fields: Fields, context: TableContext): Json {
  const claim = fields.name("claim");
  const ttlMs = fields.integer("ttlMs", 1, limits.leaseMsMax);
  const own = settle(table, context).find((request) => request.claim === claim && request.token > 0);
  if (own !== undefined) extend(table, own, ttlMs, context);
  return { kind: own === undefined ? "lost" : "held" };
}

function release(table: Table, fields: Fields, context: TableContext): Json {
  const claim = fields.name("claim");
  return end(table, (request) => request.claim === claim, context);
}

function evict(table: Table, fields: Fields, context: TableContext): Json {
  const token = fields.integer("token", 1, Number.MAX_SAFE_INTEGER);
  return end(table, (request) => request.token === token, context);
}

function end(table: Table, isMeant: (request: AreaRequest) => boolean, context: TableContext): Json {
  const ended = requestsIn(table).find((request) => isMeant(request) && request.until > context.now);
  if (ended !== undefined) remove(table, ended, context);
  else settle(table, context);
  return { kind: ended === undefined ? "lost" : "released" };
}

/** Ends a request, and unblocks those that waited for it. */
function remove(table: Table, request: AreaRequest, context: TableContext): void {
  table.setLazily(requestKey(request), { ...request, until: context.now });
  settle(table, context);
}

/** Ends what has expired, and grants what nothing blocks any more (S40, S41). Returns the requests that are left. */
function settle(table: Table, context: TableContext): readonly AreaRequest[] {
  let requests = requestsIn(table).filter((request) => {
    if (request.until > context.now) return true;
    table.delete(requestKey(request));
    if (request.token > 0)
      table.notify(areaTopic(request.claim), { ...holderOf(request, context), ended: true });
    return false;
  });
  for (;;) {
    const line = lineOf(table, requests);
    const next = requests.find((request) => request.token === 0 && !line.isBlocked(request));
    if (next === undefined) return requests;
    if (next.away === true) {
      table.delete(requestKey(next));
      requests = requests.filter((request) => request !== next);
      continue;
    }
    // It keeps its deadline as a waiter. If it is alive, it is notified and renews before then.
    const granted = grant(table, next, context);
    requests = requests.map((request) => (request === next ? granted : request));
  }
}

const lines = new WeakMap<Table, AreaLine>();

/** The result holds until the next call. */
function lineOf(table: Table, requests: readonly AreaRequest[]): AreaLine {
  const line = lines.get(table) ?? new AreaLine();
  lines.set(table, line);
  line.update(requests);
  return line;
}

function grant(table: Table, request: AreaRequest, context: TableContext): AreaRequest {
  const granted = { ...request, token: context.nextToken(), since: context.time };
  table.setLazily(requestKey(granted), granted);
  table.notify(areaTopic(granted.claim), holderOf(granted, context));
  return granted;
}

/** Never shortens the time: the holder may know only the longer promise. */
function extend(table: Table, request: AreaRequest, ms: number, { now }: TableClock): void {
  table.setLazily(requestKey(request), { ...request, heard: now, until: Math.max(request.until, now + ms) });
}

function readRequest(fields: Fields, { index, proposer, time, now }: TableContext): AreaRequest {
  const given = fields.value("areas");
  const intent = fields.value("intent") ?? "";
  if (!Array.isArray(given) || given.length === 0 || given.length > limits.areasPerRequestMax)
    throw new MalformedError(`areas are not a list of 1 to ${limits.areasPerRequestMax} names`);
  if (typeof intent !== "string" || intent.length > limits.intentCharactersMax)
    throw new MalformedError(`intent is not a text of up to ${limits.intentCharactersMax} characters`);
  const areas = [...new Set(given.map((area) => plainArea(fields.checkedName("an area", area as Json))))];
  const claim = fields.name("claim");
  const asked = {
    claim,
    // Nameless clients share one proposer name, so tell them apart by their claims.
    holder: fields.value("nameless") === true ? `${proposer}/${claim}` : proposer,
    areas,
    shared: fields.value("shared") === true,
    intent,
  };
  return { turn: index, ...asked, token: 0, since: time, heard: now, until: now };
}

function holderOf(request: AreaRequest, { now }: TableClock): AreaHolder {
  const { holder, areas, intent, shared, token, since, heard, until } = request;
  const times = { sinceMs: since, heardMs: now - heard, remainingMs: Math.max(0, until - now) };
  return { holder, areas, ...(intent !== "" && { intent }), shared, token, ...times };
}

function countAreas(requests: readonly AreaRequest[]): number {
  return requests.reduce((count, { areas }) => count + areas.length, 0);
}

function requestsIn(table: Table): readonly AreaRequest[] {
  return table.rowsOften<AreaRequest>("request ", limits.areasMax).map(({ value }) => value);
}

function requestKey({ turn }: AreaRequest): string {
  return `request ${sortableNumber(turn)}`;
}
