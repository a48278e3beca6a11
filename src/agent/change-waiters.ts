/**
 * Calls that wait for keys to change. Thousands may wait for a lock, and each applied entry concerns few of them. So we read
 * the new changes once, and look up their waiters by key prefix.
 */
import type { Changes } from "../core/machine.ts";
import { limits } from "../core/limits.ts";
import type { Cancel } from "../net/gateway.ts";
import { changedKey } from "../state/index.ts";

/** The state whose changes are waited for. */
export interface WatchedState {
  readonly applied: number;
  changes(filter: Uint8Array, from: number, changesMax: number): Changes;
}

export interface ChangesWanted {
  /** A machine name and a key prefix: see `encodeMapFilter`. */
  readonly filter: Uint8Array;
  readonly from: number;
  /** After this time, the call is answered even without a matching change, provided that the log has reached `from`. */
  readonly dueAt: number;
  readonly done: (changes: Changes) => void;
  /** Called on cancellation, with the index up to which nothing matched. */
  readonly cancelled?: ((through: number) => void) | undefined;
  /** Called with that index whenever it rises. Such a waiter costs time at every `look`. */
  readonly passed?: ((through: number) => void) | undefined;
}

/** Up to this many prefixes are searched one by one, which avoids copying unrelated changes. */
const fewPrefixes = 8;

interface Waiter extends ChangesWanted {
  dueAt: number;
  readonly machine: Machine;
  /** The filter as a string of one character per byte, for use as a map key. */
  readonly prefix: string;
}

/** The waiting calls for one state machine. */
class Machine {
  readonly name: string;
  readonly byPrefix = new Map<string, Set<Waiter>>();
  /** The number of distinct prefixes of each length. */
  readonly lengths = new Map<number, number>();
  /** Waiters that are not pending have no change up to this index. Undefined before the first check. */
  through: number | undefined;

  constructor(name: string) {
    this.name = name;
  }
}

export class ChangeWaiters {
  readonly #machines = new Map<string, Machine>();
  /** Oldest first. */
  readonly #waiters = new Set<Waiter>();
  /** The waiters that are new or may have a change, each with the index to read from. */
  readonly #pending = new Map<Waiter, number>();
  /** The waiters with `passed`, each with the first index that it has not been told of. */
  readonly #following = new Map<Waiter, number>();

  /** As of the last `look`: a waiter is not due yet. */
  hasEarly = false;

  get count(): number {
    return this.#waiters.size;
  }

  add({ filter, from, dueAt, done, cancelled, passed }: ChangesWanted): Cancel {
    const prefix = textOf(filter);
    const name = prefix.slice(0, 1 + (filter[0] ?? 0));
    const machine = this.#machines.getOrInsertComputed(name, () => new Machine(name));
    const waiter: Waiter = { filter, from, dueAt, done, cancelled, passed, machine, prefix };
    const same = machine.byPrefix.get(prefix);
    if (same === undefined) {
      machine.byPrefix.set(prefix, new Set([waiter]));
      machine.lengths.set(prefix.length, (machine.lengths.get(prefix.length) ?? 0) + 1);
    } else same.add(waiter);
    this.#waiters.add(waiter);
    this.#pending.set(waiter, from);
    if (passed !== undefined) this.#following.set(waiter, from);
    return () => {
      if (!this.#waiters.has(waiter)) return;
      const next = this.#nextOf(waiter);
      this.#delete(waiter);
      if (next > from) cancelled?.(next - 1);
    };
  }

  makeAllDue(): void {
    for (const waiter of this.#waiters) waiter.dueAt = 0;
  }

  clear(): void {
    this.#machines.clear();
    this.#waiters.clear();
    this.#pending.clear();
    this.#following.clear();
  }

  /** Answers the waiters that have a change or are due, until `isOver`. `now`: in the unit of `dueAt`. True: some are left. */
  look(state: WatchedState, now: number, isOver: () => boolean): boolean {
    const { applied } = state;
    for (const machine of this.#machines.values()) {
      for (const waiters of concerned(machine, state))
        for (const waiter of waiters) this.#pending.set(waiter, this.#nextOf(waiter));
      machine.through = applied;
    }
    for (const [waiter, next] of this.#pending) {
      if (isOver()) return true;
      this.#pending.delete(waiter);
      // An answer in this loop may have added the waiter, and its machine.
      waiter.machine.through = applied;
      if (applied < next) continue;
      const found = state.changes(waiter.filter, next, limits.watchAnswerChangesMax);
      if (isNews(found)) this.#answer(waiter, found);
    }
    for (const [waiter, untold] of this.#following) {
      if (this.#nextOf(waiter) <= untold) continue;
      this.#following.set(waiter, applied + 1);
      waiter.passed?.(applied);
    }
    this.hasEarly = false;
    for (const waiter of this.#waiters) {
      this.hasEarly = waiter.dueAt > now;
      if (this.hasEarly) break;
      if (applied < waiter.from || this.#pending.has(waiter)) continue;
      if (isOver()) return true;
      this.#answer(waiter, { kind: "changes", changes: [], through: applied });
    }
    return false;
  }

  /** The first index at which the waiter may have a change. */
  #nextOf(waiter: Waiter): number {
    return this.#pending.get(waiter) ?? Math.max(waiter.from, (waiter.machine.through ?? 0) + 1);
  }

  #answer(waiter: Waiter, changes: Changes): void {
    this.#delete(waiter);
    waiter.done(changes);
  }

  #delete(waiter: Waiter): void {
    const { machine, prefix } = waiter;
    this.#waiters.delete(waiter);
    this.#pending.delete(waiter);
    this.#following.delete(waiter);
    const same = machine.byPrefix.get(prefix);
    same?.delete(waiter);
    if (same?.size !== 0) return;
    machine.byPrefix.delete(prefix);
    const count = machine.lengths.get(prefix.length)! - 1;
    if (count > 0) machine.lengths.set(prefix.length, count);
    else machine.lengths.delete(prefix.length);
    if (machine.byPrefix.size === 0) this.#machines.delete(machine.name);
  }
}

/** The waiters, grouped by prefix, that the changes since the last check may concern. */
function concerned(
  { name, byPrefix, lengths, through }: Machine,
  state: WatchedState,
): Iterable<Set<Waiter>> {
  if (through === undefined || through >= state.applied) return [];
  if (byPrefix.size <= fewPrefixes)
    return [...byPrefix.values()].filter(([first]) => isNews(state.changes(first!.filter, through + 1, 1)));
  const groups = new Set<Set<Waiter>>();
  for (let from = through + 1; ;) {
    const found = state.changes(bytesOf(name), from, limits.watchAnswerChangesMax);
    if (found.kind === "compacted") return byPrefix.values();
    if (found.changes.length === 0) return groups;
    for (const { bytes } of found.changes) {
      const key = name + textOf(changedKey(bytes));
      for (const length of lengths.keys()) {
        const waiters = byPrefix.get(key.slice(0, length));
        if (waiters !== undefined) groups.add(waiters);
      }
    }
    from = found.through + 1;
  }
}

function isNews(found: Changes): boolean {
  return found.kind === "compacted" || found.changes.length > 0;
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}
