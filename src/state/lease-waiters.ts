/**
 * Participants that wait for a lease, in order of arrival. Each has a row whose key ends with its turn, and a row that
 * maps its claim to the turn. The lease itself only counts them.
 */
import { sortableNumber, type Table, type TableClock } from "./table.ts";

export interface Holding {
  /** Chosen by the client for one request. Identifies repeats. */
  readonly claim: string;
  readonly holder: string;
  readonly token: number;
  readonly place: number;
  readonly since: number;
  /** The last renewal, in logged time. Absent before the first, and in version 1. */
  readonly heard?: number;
  /** By {@link TableClock.now}. */
  readonly until: number;
}

export interface Lease {
  readonly places: number;
  readonly holdings: readonly Holding[];
  readonly waiting: number;
  /** Turn of the last waiter that was checked for expiry. */
  readonly seen: number;
}

interface Turn {
  readonly claim: string;
  readonly turn: number;
}

export interface Waiter extends Turn {
  readonly holder: string;
  /** A waiter that is silent until then is removed. */
  readonly until: number;
  /** Nobody would hear of a grant. If its turn comes before it asks again, it is removed. */
  readonly away?: true;
}

/** Rows checked for expiry per command. More than one, so that expired ones are removed faster than they are created. */
export const checkedAtOnce = 2;

const namedMax = 3;

export function turnOf(table: Table, name: string, claim: string): number | undefined {
  return table.get<{ readonly turn: number }>(claimKey(name, claim))?.turn;
}

export function firstWaiter(table: Table, name: string): Waiter | undefined {
  return table.first<Waiter>(waitersKey(name));
}

/** The names of the first in line. */
export function firstInLine(table: Table, name: string, { now }: TableClock): readonly string[] {
  const rows = table.rows<Waiter>(waitersKey(name), namedMax);
  return rows.flatMap(({ value }) => (value.until > now ? [value.holder] : []));
}

/** Writes a waiter's row, new or replaced. */
export function storeWaiter(table: Table, name: string, waiter: Waiter): void {
  table.setLazily(waiterKey(name, waiter.turn), waiter);
}

/** Gives a waiter a new deadline. False: the claim is not in line. */
export function renewWaiter(
  table: Table,
  name: string,
  claim: string,
  renewal: Pick<Waiter, "until" | "away">,
): boolean {
  const turn = turnOf(table, name, claim);
  if (turn === undefined) return false;
  const key = waiterKey(name, turn);
  // Not lazily: a long line would flush the memtable again and again.
  table.set(key, { ...table.get<Waiter>(key), ...renewal });
  return true;
}

export function withWaiter(table: Table, name: string, lease: Lease, waiter: Waiter): Lease {
  storeWaiter(table, name, waiter);
  table.setLazily(claimKey(name, waiter.claim), { turn: waiter.turn });
  return { ...lease, waiting: lease.waiting + 1 };
}

export function withoutWaiter(table: Table, name: string, lease: Lease, { claim, turn }: Turn): Lease {
  table.delete(waiterKey(name, turn));
  table.delete(claimKey(name, claim));
  return { ...lease, waiting: lease.waiting - 1 };
}

/** Removes some expired waiters. Otherwise they would accumulate until their turn, while a lease is held for long. */
export function withoutExpired(
  table: Table,
  name: string,
  lease: Lease,
  { now }: TableClock,
  count: number = checkedAtOnce,
): Lease {
  const after = lease.seen === 0 ? undefined : waiterKey(name, lease.seen);
  const rows = table.rows<Waiter>(waitersKey(name), count, after);
  const seen = rows.length < count ? 0 : rows[rows.length - 1]!.value.turn;
  const gone = rows.filter(({ value }) => value.until <= now);
  return gone.reduce((left, { value }) => withoutWaiter(table, name, left, value), { ...lease, seen });
}

function claimKey(name: string, claim: string): string {
  return `claim ${name}\0${claim}`;
}

function waitersKey(name: string): string {
  return `waits ${name}\0`;
}

function waiterKey(name: string, turn: number): string {
  return waitersKey(name) + sortableNumber(turn);
}
