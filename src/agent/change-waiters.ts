/**
 * Calls that wait for changes of keys. Thousands may wait in line for a lock, and each applied entry concerns few of them. So we read
 * the new changes once, and look up who waits for them, by the start of the key.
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
  /** A machine and the start of its keys: see `encodeMapFilter`. */
  readonly filter: Uint8Array;
  readonly from: number;
  /** Told even without a change, once other keys have changed after this time. */
  readonly dueAt: number;
  readonly done: (changes: Changes) => void;
  /** Called when the call is taken back: there is no change up to this index. */
  readonly passed?: ((through: number) => void) | undefined;
}

/** Up to so many starts of keys are searched for one by one, which copies no other change. */
const fewStarts = 8;

interface Waiter extends ChangesWanted {
  readonly machine: Machine;
  /** The filter as a text of one character for each byte, to be found in a map. */
  readonly start: string;
  /** There was no news from `from` on when we last looked. Only later changes matter. */
  isCurrent: boolean;
}

/** The waiting calls for one state machine. */
class Machine {
  readonly name: string;
  readonly byStart = new Map<string, Set<Waiter>>();
  /** How many different starts have this length. */
  readonly lengths = new Map<number, number>();
  /** There is no news up to here for those who are current. Undefined before anybody is. */
  through: number | undefined;
  /** The same before the present look. */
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

  /** Answers those for whom there is news. `now`: in the unit of `dueAt`. */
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

/** Adds to `awake` who may wait for what has changed since the last time. */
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
