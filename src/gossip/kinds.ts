/**
 * The kinds of shared values: how the states that several agents wrote for one key become one value. These are CRDTs
 * (Shapiro and others, "Conflict-free Replicated Data Types", 2011). States are plain JSON, so agents can pass on kinds
 * that they do not know. Keys name their kind, as in `last:/model`, so all agents join them the same way.
 */
import { canonicalJson, decodeJson, encodeJson, isList, isRecord, type Json } from "../core/index.ts";

export interface Lattice<State> {
  readonly zero: State;
  /** The least upper bound: commutative, associative and idempotent. */
  join(a: State, b: State): State;
}

export interface Kind<State = unknown> {
  readonly name: string;
  readonly lattice: Lattice<State>;
  /** Checks a state that another agent wrote. An invalid one is passed on, but ignored here. */
  readonly isState: (value: Json) => boolean;
  /** The value as programs read it; undefined if there is none. Absent: the state itself. */
  read?(state: State): Json | undefined;
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
/** With a `#`, a name can't clash with properties that every object has. */
const isWriterName = (name: string): boolean => name.includes("#");
const isAmount = (value: unknown): boolean => typeof value === "number" && value >= 0;

// ── the last write ──

/** `by` names the writer's life, and breaks ties between equal timestamps. Without a value the key is deleted. */
export interface LastWrite {
  readonly stamp: number;
  readonly by: string;
  readonly value?: Json;
  /** The writer's generation, if the value ends with it (G13). Earlier programs ignore this and the next field. */
  readonly during?: number;
  /** When the value ends, in milliseconds since 1970. */
  readonly untilMs?: number;
}

export const lastKind: Kind<LastWrite> = {
  name: "last",
  lattice: {
    zero: { stamp: 0, by: "" },
    join: (a, b) => {
      if (a.stamp !== b.stamp) return a.stamp > b.stamp ? a : b;
      if (a.by !== b.by) return a.by > b.by ? a : b;
      // Nearly always the same write. If one life gave a timestamp twice, all agents must still choose the same write.
      return textOf(a) >= textOf(b) ? a : b;
    },
  },
  isState: (value) => isRecord(value) && isCount(value["stamp"]) && typeof value["by"] === "string",
  read: ({ value }) => value,
};

function textOf({ value }: LastWrite): string {
  return value === undefined ? "" : canonicalJson(value);
}

// ── the highest number ──

export const maximumKind: Kind<number | null> = {
  name: "max",
  lattice: { zero: null, join: (a, b) => (a === null || (b !== null && b > a) ? b : a) },
  isState: (value) => typeof value === "number",
  read: (highest) => highest ?? undefined,
};

// ── a counter that goes up and down ──

/** By writer: the sums of what it added and of what it subtracted. Both only grow. */
export type CounterSums = Readonly<Record<string, readonly [added: number, taken: number]>>;

export const counterKind: Kind<CounterSums> = {
  name: "count",
  lattice: {
    zero: {},
    join: (a, b) => {
      const joined: Record<string, readonly [number, number]> = { ...a };
      for (const [writer, [added, taken]] of Object.entries(b)) {
        const [addedThere, takenThere] = joined[writer] ?? [0, 0];
        joined[writer] = [Math.max(added, addedThere), Math.max(taken, takenThere)];
      }
      return joined;
    },
  },
  isState: (value) =>
    isRecord(value) &&
    Object.keys(value).every(isWriterName) &&
    Object.values(value).every((tally) => isList(tally) && tally.length === 2 && tally.every(isAmount)),
  read: countOf,
};

export function countOf(tallies: CounterSums): number {
  let count = 0;
  // In the same order everywhere, because a sum of fractions depends on it (G7).
  for (const writer of Object.keys(tallies).toSorted()) count += tallies[writer]![0] - tallies[writer]![1];
  // Each writer's tally is finite, but their sum may overflow, and JSON has no infinity.
  return Math.max(-Number.MAX_VALUE, Math.min(count, Number.MAX_VALUE));
}

/** The writer's new state after it added `amount`, which may be negative. */
export function counted(tallies: CounterSums, writer: string, amount: number): CounterSums {
  const [added, taken] = tallies[writer] ?? [0, 0];
  const now = amount >= 0 ? ([added + amount, taken] as const) : ([added, taken - amount] as const);
  return { ...tallies, [writer]: now };
}

// ── sets, and values that keep all concurrent writes ──

/** A value with its unique insertion: the writer, and the number of the writer's insertion. */
export type Dot = readonly [writer: string, act: number, value: Json];

/**
 * An observed-remove set without tombstones (Bieniusa and others, "An Optimized Conflict-free Replicated Set", 2012).
 * An insertion that `seen` covers and `dots` lacks was removed.
 */
export interface DotSet {
  readonly dots: readonly Dot[];
  /** By writer: its last insertion that is covered. All earlier ones are, too. */
  readonly seen: Readonly<Record<string, number>>;
}

export const dotsKind: Kind<DotSet> = {
  name: "dots",
  lattice: {
    zero: { dots: [], seen: {} },
    join: (a, b) => {
      const there = new Set(b.dots.map(nameOf));
      const kept = a.dots.filter((dot) => !isSeen(dot, b.seen) || there.has(nameOf(dot)));
      const fresh = b.dots.filter((dot) => !isSeen(dot, a.seen));
      const seen: Record<string, number> = { ...a.seen };
      for (const [writer, act] of Object.entries(b.seen)) seen[writer] = Math.max(act, seen[writer] ?? 0);
      return { dots: [...kept, ...fresh].toSorted(byDot), seen };
    },
  },
  isState: (value) => {
    if (!isRecord(value)) return false;
    const { dots, seen } = value;
    if (!isList(dots) || !isRecord(seen)) return false;
    if (!Object.keys(seen).every(isWriterName) || !Object.values(seen).every(isCount)) return false;
    return dots.every((dot) => {
      if (!isList(dot) || dot.length !== 3) return false;
      const [writer, act] = dot;
      return (
        typeof writer === "string" && isWriterName(writer) && isCount(act) && act <= Number(seen[writer])
      );
    });
  },
  // Several agents may have inserted equal values.
  read: ({ dots }) => [...new Map(dots.map(([, , value]) => [canonicalJson(value), value])).values()],
};

/** Removes the values for which `goes` is true, and inserts `value`, if given. */
export function replaced(
  { dots, seen }: DotSet,
  writer: string,
  goes: (value: Json) => boolean,
  value?: Json,
): DotSet {
  const kept = dots.filter(([, , old]) => !goes(old));
  if (value === undefined) return { dots: kept, seen };
  const act = (seen[writer] ?? 0) + 1;
  return { dots: [...kept, [writer, act, value] as const].toSorted(byDot), seen: { ...seen, [writer]: act } };
}

function isSeen([writer, act]: Dot, seen: DotSet["seen"]): boolean {
  return act <= (seen[writer] ?? 0);
}

function nameOf([writer, act]: Dot): string {
  return `${writer} ${act}`;
}

/** The same order everywhere, so that equal states have equal JSON. */
function byDot([a, actOfA]: Dot, [b, actOfB]: Dot): number {
  if (a === b) return actOfA - actOfB;
  return a < b ? -1 : 1;
}

// ── all kinds ──

export const stockKinds: readonly Kind[] = [lastKind, maximumKind, counterKind, dotsKind] as readonly Kind[];

/**
 * Wraps a kind that a program defines, so that its errors stay here. If its join throws or gives an invalid state, we
 * keep one of the two states, the same one at all agents.
 */
export function guarded({ name, lattice, isState }: Kind): Kind {
  const isSound = (value: Json): boolean => {
    try {
      return isState(value);
    } catch {
      return false;
    }
  };
  const join = (a: unknown, b: unknown): unknown => {
    try {
      const joined = decodeJson(encodeJson(lattice.join(a, b)));
      if (isSound(joined)) return joined;
    } catch {
      // Handled like an invalid result.
    }
    return canonicalJson(a as Json) >= canonicalJson(b as Json) ? a : b;
  };
  return { name, lattice: { zero: lattice.zero, join }, isState: isSound };
}

/** `space` is the program's name for a group of keys; empty by default. */
export function keyOf(kind: Pick<Kind, "name">, space: string, key: string): string {
  return `${kind.name}:${space}/${key}`;
}

/** Undefined if the text is no such key. */
export function partsOf(whole: string): { kind: string; space: string; key: string } | undefined {
  const colon = whole.indexOf(":");
  const slash = whole.indexOf("/", colon);
  if (colon < 0 || slash < 0) return undefined;
  return { kind: whole.slice(0, colon), space: whole.slice(colon + 1, slash), key: whole.slice(slash + 1) };
}
