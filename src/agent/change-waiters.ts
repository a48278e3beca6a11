/**
 * Calls that wait for keys to change. Thousands may wait for a lock, and each applied entry concerns few of them. So we read
 * the new changes once, and look up their waiters by key prefix.
 */
import type { Changes } from "../core/machine.ts";
import { limits } from "../core/limits.ts";
import type { Cancel } from "../net/gateway.ts";
import { changedKey } from "../state/index.ts";

/** The state whose changes are waited for. */
export interface Watched {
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
  readonly passed?: ((through: number) => void) | undefined;
}

/** Up to this many prefixes are searched one by one, which avoids copying unrelated changes. */
const fewStarts = 8;

interface Waiter extends ChangesWanted {
  readonly machine: Machine;
  /** The filter as a string of one character per byte, for use as a map key. */
  readonly start: string;
  /** The last check found no change at or after `from`, so only later changes matter. */
  isCurrent: boolean;
}

/** The waiting calls for one state machine. */
class Machine {
  readonly name: string;
  readonly byStart = new Map<string, Set<Waiter>>();
  /** The number of distinct prefixes of each length. */
  readonly lengths = new Map<number, number>();
  /** Current waiters have no change up to this index. Undefined before the first check. */
  through: number | undefined;
  /** The value of `through` before the current check. */
  before = 0;

  constructor(name: string) {
    this.name = name;
  }
}

export class ChangeWaiters {
  readonly #machines = new Map<string, Machine>();
  /** Oldest first. */
  readonly #waiters = new Set<Waiter>();
  readonly #newcomers = new Set<Waiter>();

  get count(): number {
    return this.#waiters.size;
  }

  add({ filter, from, dueAt, done, passed }: ChangesWanted): Cancel {
    const start = textOf(filter);
    const name = start.slice(0, 1 + (filter[0] ?? 0));
    const machine = this.#machines.get(name) ?? new Machine(name);
    this.#machines.set(name, machine);
    // No spread: V8 would give each of these objects a hidden class of its own.
    const waiter: Waiter = { filter, from, dueAt, done, passed, machine, start, isCurrent: false };
    const same = machine.byStart.get(start);
    if (same === undefined) {
      machine.byStart.set(start, new Set([waiter]));
      machine.lengths.set(start.length, (machine.lengths.get(start.length) ?? 0) + 1);
    } else same.add(waiter);
    this.#waiters.add(waiter);
    this.#newcomers.add(waiter);
    return () => {
      if (!this.#waiters.has(waiter)) return;
      this.#delete(waiter);
      if (waiter.isCurrent) waiter.passed?.(Math.max(waiter.from - 1, machine.through ?? 0));
    };
  }

  clear(): void {
    this.#machines.clear();
    this.#waiters.clear();
    this.#newcomers.clear();
  }

  /** Answers the waiters that have a change or are due. `now`: in the unit of `dueAt`. */
  look(state: Watched, now: number): void {
    const awake = new Set(this.#newcomers);
    this.#newcomers.clear();
    for (const machine of this.#machines.values()) {
      machine.before = machine.through ?? state.applied;
      wake(machine, state, awake);
      machine.through = state.applied;
    }
    for (const waiter of this.#waiters) {
      if (waiter.dueAt > now) break;
      awake.add(waiter);
    }
    for (const waiter of awake) {
      const { from, filter, isCurrent, machine } = waiter;
      waiter.isCurrent = true;
      if (state.applied < from || !this.#waiters.has(waiter)) continue;
      const first = isCurrent ? Math.max(from, machine.before + 1) : from;
      const found = state.changes(filter, first, limits.watchAnswerChangesMax);
      const isNews = found.kind === "compacted" || found.changes.length > 0;
      if (isNews || (waiter.dueAt <= now && found.through >= from)) {
        this.#delete(waiter);
        waiter.done(found);
      }
    }
  }

  #delete(waiter: Waiter): void {
    const { machine, start } = waiter;
    this.#waiters.delete(waiter);
    this.#newcomers.delete(waiter);
    const same = machine.byStart.get(start);
    same?.delete(waiter);
    if (same?.size !== 0) return;
    machine.byStart.delete(start);
    const count = machine.lengths.get(start.length)! - 1;
    if (count > 0) machine.lengths.set(start.length, count);
    else machine.lengths.delete(start.length);
    if (machine.byStart.size === 0) this.#machines.delete(machine.name);
  }
}

/** Adds to `awake` the waiters that the changes since the last check may concern. */
function wake({ name, byStart, lengths, through }: Machine, state: Watched, awake: Set<Waiter>): void {
  if (through === undefined || through >= state.applied) return;
  for (let from = through + 1; byStart.size > fewStarts;) {
    const found = state.changes(bytesOf(name), from, limits.watchAnswerChangesMax);
    if (found.kind === "compacted") break;
    if (found.changes.length === 0) return;
    for (const { bytes } of found.changes) {
      const key = name + textOf(changedKey(bytes));
      for (const length of lengths.keys())
        for (const waiter of byStart.get(key.slice(0, length)) ?? []) awake.add(waiter);
    }
    from = found.through + 1;
  }
  for (const waiters of byStart.values()) for (const waiter of waiters) awake.add(waiter);
}

function textOf(bytes: Uint8Array): string {
  return Reflect.apply(String.fromCharCode, undefined, bytes) as string;
}

function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}
