/**
 * Leases: exclusive for as long as they are renewed in time. Each grant has a fencing token that is higher than all
 * before, so a resource that refuses lower tokens is safe even from a holder that does not know that it lost its lease
 * (Gray and Cheriton, "Leases", 1989; Burrows, "The Chubby lock service", 2006, section 2.4). SPEC.md has the
 * invariants.
 *
 * There are no timers: the next command for a lease finds out what has expired, and waiting clients send one in time.
 */
import { ByteReader, type Codec, limits } from "../core/index.ts";
import type { Fields } from "./fields.ts";
import type { Json } from "../core/json.ts";
import {
  checkedAtOnce,
  firstInLine,
  firstWaiter,
  type Holding,
  type Lease,
  renewWaiter,
  storeWaiter,
  turnOf,
  type Waiter,
  withoutExpired,
  withoutWaiter,
  withWaiter,
} from "./lease-waiters.ts";
import { forEachLease, isForSeveral, leaseNames } from "./several-leases.ts";
import { type Table, type TableClock, type TableContext, type TableMachineParts } from "./table.ts";

/** A holder, as shown to users. */
export type LeaseHolder = {
  readonly holder: string;
  readonly token: number;
  /** The holder's place: the lowest that was free. */
  readonly place: number;
  /** When it was granted, in logged time, in milliseconds since 1970. */
  readonly sinceMs: number;
  /** When it expires unless it is renewed, in logged time. */
  readonly untilMs: number;
  /** When it was last renewed, in logged time. Absent before the first renewal. */
  readonly heardAtMs?: number;
};

export type LeaseState = {
  readonly name: string;
  readonly places: number;
  readonly holders: readonly LeaseHolder[];
  readonly waiting: number;
  /** The names of the first three that wait. Absent if none does. */
  readonly inLine?: readonly string[];
};

export type AcquireAnswer =
  | { readonly kind: "held"; readonly token: number; readonly place: number }
  /** In line. Ask again within `waitMs`, with the same claim, to keep the position. */
  | ({ readonly kind: "waiting" } & Busy)
  | ({ readonly kind: "busy" } & Busy)
  /** Current holders or waiters use the lease with this number of places. */
  | { readonly kind: "otherPlaces"; readonly places: number }
  /** The limit `leaseWaitersMax` or `leasesMax` is reached. */
  | { readonly kind: "crowded" };

/** The holder whose lease expires first, and when, unless it is renewed. */
export type Busy = { readonly holder: string; readonly untilMs: number; readonly remainingMs: number };

/** `gone`: the claims that are not in line. They hold the lease, or have lost their place. */
export type StayAnswer = { readonly gone: readonly string[] };
export type RenewAnswer = { readonly kind: "held" | "lost" };
export type ReleaseAnswer = { readonly kind: "released" | "lost" };
/** News for watchers of a lease. */
export type LeaseNews = {
  readonly kind: "held" | "ended";
  readonly holder: string;
  readonly token: number;
  readonly place: number;
};

const newsCodec: Codec<LeaseNews> = {
  write({ kind, holder, token, place }, writer) {
    writer
      .uint8(kind === "held" ? 1 : 0)
      .text(holder)
      .uint53(token)
      .uint32(place);
  },
  decode(bytes) {
    const reader = new ByteReader(bytes);
    const kind = reader.uint8() === 1 ? "held" : "ended";
    return { kind, holder: reader.text(), token: reader.uint53(), place: reader.uint32() };
  },
};

interface Terms {
  readonly ttlMs: number;
  readonly waitMs: number;
  readonly places: number;
}

interface SweepCursor {
  readonly key: string;
  /** When the last sweep of all leases ended. Absent under the first rules. */
  readonly at?: number;
}

const leasePrefix = "lease ";
const seenKey = "seen";
/** Pause between two sweeps for expired leases. */
const sweepPauseMs = 1000;

/** The share of the promised time that a holder may rely on: clocks drift, and stopping takes a moment. */
const certainShare = 0.9;

/**
 * Until when a lease or gate that was promised for `ttl` is certainly still held. `askedAt`: when the request was sent,
 * not when the answer came. All times are from the holder's monotonic clock, in any unit.
 */
export function certainUntil(askedAt: number, ttl: number): number {
  return askedAt + ttl * certainShare;
}

export const leaseParts: TableMachineParts = {
  version: 2,
  // 2: pauses between sweeps for expired leases; the time of the last renewal is kept; commands for several leases.
  since: [1, 2],
  commands: { acquire, stay, renew, release, evict },
  commandsSince: { stay: 2 },
  declines: {
    acquire: ["busy", "crowded", "otherPlaces"],
    renew: ["lost"],
    release: ["lost"],
    evict: ["lost"],
  },
  namesOf: (_table, fields) => leaseNames(fields),
  queries: {
    fill: (table) => table.size / limits.leasesMax,
    get: (table, fields, clock) => {
      const name = fields.name("name");
      return stateOf(table, name, table.get<Lease>(leaseKey(name)) ?? free(1), clock);
    },
    list: (table, fields, clock) => {
      const { rows, next } = table.page<Lease>(leasePrefix, fields);
      const leases = rows.map(({ key, value }) => stateOf(table, key, value, clock));
      return { leases: leases.filter(({ holders, waiting }) => holders.length > 0 || waiting > 0), ...next };
    },
  },
};

/**
 * The topic with news of a lease, or of one claim on it. Names end with a zero character, because one may be the start
 * of another.
 */
export function leaseTopic(name: string, claim?: string): string {
  return claim === undefined ? `${name}\0` : `${name}\0${claim}\0`;
}

/** A repeat with the same claim renews the lease, or keeps the position in line. */
function acquire(table: Table, fields: Fields, context: TableContext): Json {
  if (context.version === 1 || !isForSeveral(fields))
    return acquireOne(table, fields.name("name"), fields.name("claim"), termsIn(fields), context);
  const terms = termsIn(fields);
  return forEachLease(fields, (name, claim) => acquireOne(table, name, claim, terms, context));
}

function termsIn(fields: Fields): Terms {
  return {
    ttlMs: fields.integer("ttlMs", 1, limits.leaseMsMax),
    waitMs: fields.integer("waitMs", 0, limits.leaseMsMax),
    places: fields.integer("places", 1, limits.leasePlacesMax),
  };
}

function acquireOne(
  table: Table,
  name: string,
  claim: string,
  { ttlMs, waitMs, places }: Terms,
  context: TableContext,
): AcquireAnswer {
  const found = table.get<Lease>(leaseKey(name));
  if (found === undefined) {
    expireSome(table, context);
    if (table.size >= limits.leasesMax) return { kind: "crowded" } satisfies AcquireAnswer;
  }
  let lease = expireAndGrant(table, name, found ?? free(places), context);
  if (isFree(lease)) lease = free(places);
  if (lease.places !== places) {
    store(table, name, lease);
    return { kind: "otherPlaces", places: lease.places } satisfies AcquireAnswer;
  }

  const until = context.now + ttlMs;
  const own = lease.holdings.find((holding) => holding.claim === claim);
  if (own !== undefined) {
    store(table, name, extended(lease, own, until, context));
    return { kind: "held", token: own.token, place: own.place } satisfies AcquireAnswer;
  }
  if (lease.holdings.length < lease.places) {
    const holding = grant(table, name, lease, { claim, holder: context.proposer, until }, context);
    store(table, name, withHoldings(lease, [...lease.holdings, holding]));
    return { kind: "held", token: holding.token, place: holding.place } satisfies AcquireAnswer;
  }
  const busy = busyWith(lease, context);
  if (waitMs === 0) {
    store(table, name, lease);
    return { kind: "busy", ...busy } satisfies AcquireAnswer;
  }
  lease = withoutExpired(table, name, lease, context);
  const turn = turnOf(table, name, claim);
  const isCrowded =
    turn === undefined && (lease.waiting >= limits.leaseWaitersMax || table.size >= limits.leasesMax);
  if (!isCrowded) {
    const waiter = {
      claim,
      holder: context.proposer,
      turn: turn ?? context.index,
      until: context.now + waitMs,
    };
    if (turn === undefined) lease = withWaiter(table, name, lease, waiter);
    else storeWaiter(table, name, waiter);
  }
  store(table, name, lease);
  return (isCrowded ? { kind: "crowded" } : { kind: "waiting", ...busy }) satisfies AcquireAnswer;
}

/** Keeps the positions of several waiters, as a repeated `acquire` of each would. It adds nobody to the line. */
function stay(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const until = context.now + fields.integer("waitMs", 1, limits.leaseMsMax);
  const claims = fields.names("claims", limits.leaseClaimsPerStayMax);
  const renewal = { until, ...(fields.value("away") === true && { away: true as const }) };
  const gone = claims.filter((claim) => !renewWaiter(table, name, claim, renewal));
  const lease = table.get<Lease>(leaseKey(name));
  if (lease !== undefined) store(table, name, withoutExpired(table, name, lease, context, claims.length));
  return { gone } satisfies StayAnswer;
}

function renew(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const claim = fields.name("claim");
  const ttlMs = fields.integer("ttlMs", 1, limits.leaseMsMax);
  const found = table.get<Lease>(leaseKey(name));
  if (found === undefined) return { kind: "lost" } satisfies RenewAnswer;
  const lease = expireAndGrant(table, name, found, context);
  const own = lease.holdings.find((holding) => holding.claim === claim);
  store(table, name, own === undefined ? lease : extended(lease, own, context.now + ttlMs, context));
  return { kind: own === undefined ? "lost" : "held" } satisfies RenewAnswer;
}

/** Ends a claim that holds the lease or waits for it. */
function release(table: Table, fields: Fields, context: TableContext): Json {
  if (context.version === 1 || !isForSeveral(fields))
    return releaseOne(table, fields.name("name"), fields.name("claim"), context);
  return forEachLease(fields, (name, claim) => releaseOne(table, name, claim, context));
}

function releaseOne(table: Table, name: string, claim: string, context: TableContext): ReleaseAnswer {
  const found = table.get<Lease>(leaseKey(name));
  const turn = found === undefined || found.waiting === 0 ? undefined : turnOf(table, name, claim);
  if (found === undefined || turn === undefined)
    return endHolding(table, name, found, (holding) => holding.claim === claim, context);
  const lease = withoutWaiter(table, name, found, { claim, turn });
  store(table, name, expireAndGrant(table, name, lease, context));
  return { kind: "released" } satisfies ReleaseAnswer;
}

/**
 * Another participant ends the lease of a holder that it knows to be gone. The token ensures that no later holder is
 * affected.
 */
function evict(table: Table, fields: Fields, context: TableContext): Json {
  const token = fields.integer("token", 1, Number.MAX_SAFE_INTEGER);
  const name = fields.name("name");
  return endHolding(
    table,
    name,
    table.get<Lease>(leaseKey(name)),
    (holding) => holding.token === token,
    context,
  );
}

function endHolding(
  table: Table,
  name: string,
  found: Lease | undefined,
  isMeant: (holding: Holding) => boolean,
  context: TableContext,
): ReleaseAnswer {
  if (found === undefined) return { kind: "lost" } satisfies ReleaseAnswer;
  const ended = found.holdings.find((holding) => isMeant(holding) && holding.until > context.now);
  const left = found.holdings.filter((holding) => holding !== ended);
  if (ended !== undefined) notify(table, name, "ended", ended);
  store(table, name, expireAndGrant(table, name, withHoldings(found, left), context));
  return { kind: ended === undefined ? "lost" : "released" } satisfies ReleaseAnswer;
}

/** Ends expired holdings, and grants their places to the next waiters (S19, S20). */
function expireAndGrant(table: Table, name: string, lease: Lease, context: TableContext): Lease {
  const { now } = context;
  const holdings: Holding[] = [];
  for (const holding of lease.holdings) {
    if (holding.until > now) holdings.push(holding);
    else notify(table, name, "ended", holding);
  }
  let left = lease;
  while (holdings.length < lease.places && left.waiting > 0) {
    const next = firstWaiter(table, name);
    if (next === undefined) break;
    left = withoutWaiter(table, name, left, next);
    // The new holder keeps its deadline as a waiter. If it is alive, it is notified and renews before then.
    if (next.until > now && next.away !== true)
      holdings.push(grant(table, name, withHoldings(lease, holdings), next, context));
  }
  return withHoldings(left, holdings);
}

/**
 * Expires some other leases. Without this, a lease would stay for ever if its holder failed and no client asked for it
 * again.
 */
function expireSome(table: Table, context: TableContext): void {
  const start = leasePrefix;
  const { key: seen = start, at = 0 } = table.getOften<SweepCursor>(seenKey) ?? {};
  const hasPauses = context.version > 1;
  if (hasPauses && seen === start && at > 0 && context.now < at + sweepPauseMs) return;
  const rows = table.rows<Lease>(start, checkedAtOnce, seen);
  for (const { key, value } of rows) {
    const name = key.slice(start.length);
    const isOver = value.holdings.some(({ until }) => until <= context.now);
    if (isOver) store(table, name, expireAndGrant(table, name, value, context));
  }
  const last = rows.length < checkedAtOnce ? start : rows[rows.length - 1]!.key;
  if (hasPauses && last === start)
    table.setLazily(seenKey, { key: last, at: context.now } satisfies SweepCursor);
  else if (last !== seen) table.setLazily(seenKey, { key: last } satisfies SweepCursor);
}

function grant(
  table: Table,
  name: string,
  lease: Lease,
  { claim, holder, until }: Omit<Waiter, "turn">,
  context: TableContext,
): Holding {
  let place = 0;
  while (lease.holdings.some((holding) => holding.place === place)) place += 1;
  const holding = { claim, holder, until, place, since: context.time, token: context.nextToken() };
  notify(table, name, "held", holding);
  return holding;
}

function notify(table: Table, name: string, kind: LeaseNews["kind"], holding: Holding): void {
  const { claim, holder, token, place } = holding;
  table.notifyInBinary([name, claim], { kind, holder, token, place }, newsCodec);
}

function store(table: Table, name: string, lease: Lease): void {
  if (isFree(lease)) table.delete(leaseKey(name));
  else table.setLazily(leaseKey(name), lease);
}

/** Faster than a spread. The order of the fields is part of the stored row. */
function withHoldings({ places, waiting, seen }: Lease, holdings: readonly Holding[]): Lease {
  return { places, holdings, waiting, seen };
}

function isFree({ holdings, waiting }: Lease): boolean {
  return holdings.length === 0 && waiting === 0;
}

/** Never shortens a lease: the holder may know only the longer promise. */
function extended(lease: Lease, own: Holding, until: number, { version, time }: TableContext): Lease {
  const longer = { ...own, until: Math.max(own.until, until), ...(version > 1 && { heard: time }) };
  const holdings = lease.holdings.map((holding) => (holding === own ? longer : holding));
  return withHoldings(lease, holdings);
}

function busyWith({ holdings }: Lease, { now, time }: TableClock): Busy {
  const first = holdings.reduce((soonest, holding) => (holding.until < soonest.until ? holding : soonest));
  const remainingMs = first.until - now;
  return { holder: first.holder, untilMs: time + remainingMs, remainingMs };
}

function free(places: number): Lease {
  return { places, holdings: [], waiting: 0, seen: 0 };
}

function stateOf(
  table: Table,
  name: string,
  { places, holdings, waiting }: Lease,
  clock: TableClock,
): LeaseState {
  const { now, time } = clock;
  const holders = holdings
    .filter(({ until }) => until > now)
    .map(({ holder, token, place, since, until, heard }) => {
      const renewed = heard !== undefined && { heardAtMs: heard };
      return { holder, token, place, sinceMs: since, untilMs: time + until - now, ...renewed };
    });
  return { name, places, holders, waiting, ...(waiting > 0 && { inLine: firstInLine(table, name, clock) }) };
}

const latest = { name: "", key: leasePrefix };

/** A command needs its key several times. We reuse the string, because the engine must flatten each new one before it can compare it. */
function leaseKey(name: string): string {
  if (name !== latest.name) {
    latest.name = name;
    latest.key = leasePrefix + name;
  }
  return latest.key;
}
