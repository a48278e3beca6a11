/** The kinds of values that agents share by gossip, and the handle of each kind. */
import { notDone } from "../../core/errors.ts";
import { checkedJson, type Json, type Plain } from "../../core/json.ts";
import {
  counterKind,
  dotsKind,
  keyOf,
  lastKind,
  maximumKind,
  type Kind as ValueKind,
} from "../../gossip/kinds.ts";
import { mergedKindName } from "../../gossip/operations.ts";
import type { FleetClient } from "./fleet-client.ts";
import { SharedSpace } from "./shared-space.ts";
import {
  checkSharedSet,
  type SharedCall,
  type SharedList,
  type SharedRead,
  type SharedSet,
  type SharedWatch,
} from "./shared-options.ts";

/** Values by key, where the last write wins. Made by {@link shared}. */
export interface SharedKind<V = Json> {
  readonly kind: "shared";
  /** Never set: carries the type of the values for the compiler. */
  readonly value?: V;
}

/** Counters by key. Made by {@link counters}. */
export interface CountersKind {
  readonly kind: "counters";
}

/** Numbers by key that only rise. Made by {@link highest}. */
export interface HighestKind {
  readonly kind: "highest";
}

/** Sets by key. Made by {@link sets}. */
export interface SetsKind<V = Json> {
  readonly kind: "sets";
  /** Never set: carries the type of the values for the compiler. */
  readonly value?: V;
}

/** Values by key that keep concurrent writes. Made by {@link versions}. */
export interface VersionsKind<V = Json> {
  readonly kind: "versions";
  /** Never set: carries the type of the values for the compiler. */
  readonly value?: V;
}

/** Values by key, merged by your own function. Made by {@link merged}. */
export interface MergedKind<V = Json> {
  readonly kind: "merged";
  readonly zero: V;
  // Declared as a method, so that `MergedKind<V>` is assignable to `MergedKind` for every `V`.
  join(a: V, b: V): V;
}

/** Does not mention the type of values: otherwise the compiler would infer it from here, not use its default. */
export type AnySharedKind =
  | { readonly kind: "shared" | "sets" | "versions" }
  | CountersKind
  | HighestKind
  | MergedKind<unknown>;

/**
 * Values by key. If two agents write the same key concurrently, the later write wins, and all agents agree on which one
 * that is.
 */
export function shared<V extends Plain<V> = Json>(): SharedKind<V> {
  return { kind: "shared" };
}

/** Counters by key that can go up and down. Concurrent additions on different agents all count. */
export function counters(): CountersKind {
  return { kind: "counters" };
}

/** Numbers by key that only rise. */
export function highest(): HighestKind {
  return { kind: "highest" };
}

/** Sets by key. If one agent adds a value while another removes it, the value stays in the set. */
export function sets<V extends Plain<V> = Json>(): SetsKind<V> {
  return { kind: "sets" };
}

/** Values by key. Concurrent writes are all kept, until an agent that has seen them writes again. */
export function versions<V extends Plain<V> = Json>(): VersionsKind<V> {
  return { kind: "versions" };
}

/**
 * Values by key, merged by your own `join` function. For all agents to reach the same value, `join` must be
 * commutative, associative and idempotent: `join(a, a)` is `a`. Give the function to every agent that reads or changes
 * the values; other agents only pass them on.
 */
export function merged<V extends Plain<V>>({
  zero,
  join,
}: {
  zero: V;
  join: (a: V, b: V) => V;
}): MergedKind<V> {
  return { kind: "merged", zero, join };
}

/** A key and its new value. `value` is absent if the key was deleted. */
export interface SharedValue<V> {
  readonly key: string;
  readonly value?: V;
}

interface Watched<V> {
  /** All values as this agent knows them, sorted by key. */
  list(options?: SharedList): Promise<readonly Required<SharedValue<V>>[]>;
  /**
   * Yields all values, then the newest value of each key that changes. Ends when the signal aborts or the
   * handle is closed.
   */
  watch(options?: SharedWatch): AsyncIterable<SharedValue<V>>;
}

/**
 * The handle of {@link shared} values. Each change resolves to a version: a read with `{ after: version }` on any agent
 * sees at least that change.
 */
export interface SharedFace<V = Json> extends Watched<V> {
  set(key: string, value: V, call?: SharedSet): Promise<string>;
  /** The value as this agent knows it; undefined if there is none. */
  get(key: string, read?: SharedRead): Promise<V | undefined>;
  delete(key: string, call?: SharedCall): Promise<string>;
}

/** The handle of {@link counters}. */
export interface CountersFace extends Watched<number> {
  /** Adds `amount` to the counter. Default 1; negative amounts subtract. */
  add(key: string, amount?: number, call?: SharedCall): Promise<string>;
  get(key: string, read?: SharedRead): Promise<number>;
}

/** The handle of {@link highest} numbers. */
export interface HighestFace extends Watched<number> {
  /** Raises the number to `to`. Does nothing if it is that high already. */
  raise(key: string, to: number, call?: SharedCall): Promise<string>;
  get(key: string, read?: SharedRead): Promise<number | undefined>;
}

/** The handle of {@link sets}. */
export interface SetsFace<V = Json> extends Watched<readonly V[]> {
  add(key: string, value: V, call?: SharedCall): Promise<string>;
  remove(key: string, value: V, call?: SharedCall): Promise<string>;
  get(key: string, read?: SharedRead): Promise<readonly V[]>;
}

/** The handle of {@link versions}. */
export interface VersionsFace<V = Json> extends Watched<readonly V[]> {
  /** Replaces all values of the key that this agent has seen. */
  set(key: string, value: V, call?: SharedCall): Promise<string>;
  /** All current values: more than one if agents wrote concurrently. */
  get(key: string, read?: SharedRead): Promise<readonly V[]>;
}

/** The handle of {@link merged} values. */
export interface MergedFace<V = Json> extends Watched<V> {
  /** Merges `value` into the key's current value. */
  merge(key: string, value: V, call?: SharedCall): Promise<string>;
  /** The merged value, or the kind's `zero` if there is none. */
  get(key: string, read?: SharedRead): Promise<V>;
}

export type SharedFaceOf<Kind> =
  Kind extends SharedKind<infer Value>
    ? SharedFace<Value>
    : Kind extends CountersKind
      ? CountersFace
      : Kind extends HighestKind
        ? HighestFace
        : Kind extends SetsKind<infer Value>
          ? SetsFace<Value>
          : Kind extends VersionsKind<infer Value>
            ? VersionsFace<Value>
            : Kind extends MergedKind<infer Value>
              ? MergedFace<Value>
              : never;

/** What a face has besides the calls that all faces share. */
type Calls<Face> = Omit<Face, keyof Watched<unknown>>;

interface Maker<Kind> {
  /** The kind of value that the agents store. Its name is part of each key. */
  readonly values: { readonly name: string };
  readonly make: (space: SharedSpace, kind: Kind) => object;
}

const makers: {
  readonly [Name in AnySharedKind["kind"]]: Maker<Extract<AnySharedKind, { readonly kind: Name }>>;
} = {
  shared: {
    values: lastKind,
    make: (space): Calls<SharedFace> => ({
      set: async (key, value, options) => {
        const { ttlMs, endsWithAgent, ...call } = checkSharedSet(options);
        return space.change(key, { kind: "set", value, ttlMs, endsWithAgent }, call);
      },
      get: (key, read) => space.read(key, read),
      delete: (key, call) => space.change(key, { kind: "delete" }, call),
    }),
  },
  counters: {
    values: counterKind,
    make: (space): Calls<CountersFace> => ({
      add: (key, amount = 1, call) => space.change(key, { kind: "add", amount }, call),
      get: async (key, read) => ((await space.read(key, read)) ?? 0) as number,
    }),
  },
  highest: {
    values: maximumKind,
    make: (space): Calls<HighestFace> => ({
      raise: (key, to, call) => space.change(key, { kind: "raise", to }, call),
      get: async (key, read) => (await space.read(key, read)) as number | undefined,
    }),
  },
  sets: {
    values: dotsKind,
    make: (space): Calls<SetsFace> => ({
      add: (key, value, call) => space.change(key, { kind: "insert", value }, call),
      remove: (key, value, call) => space.change(key, { kind: "remove", value }, call),
      get: async (key, read) => ((await space.read(key, read)) ?? []) as readonly Json[],
    }),
  },
  versions: {
    values: dotsKind,
    make: (space): Calls<VersionsFace> => ({
      set: (key, value, call) => space.change(key, { kind: "replace", value }, call),
      get: async (key, read) => ((await space.read(key, read)) ?? []) as readonly Json[],
    }),
  },
  merged: {
    values: { name: mergedKindName },
    make: (space, kind): Calls<MergedFace> => ({
      merge: async (key, value, call) =>
        space.change(key, { kind: "merge", value: joinable(kind, value) }, call),
      get: async (key, read) => {
        const value = await space.read(key, read);
        return value === undefined ? structuredClone(kind.zero as Json) : value;
      },
    }),
  },
};

/** If `join` throws later, the agents must keep one of its two arguments, and that may be the bad one. Throws `BAD_VALUE`. */
function joinable(kind: MergedKind<unknown>, value: Json): Json {
  const copy = checkedJson(value);
  try {
    checkedJson(kind.join(structuredClone(kind.zero), copy));
    return value;
  } catch (cause) {
    throw notDone(
      "BAD_VALUE",
      "The state's join throws for this value, or returns something that is not JSON.",
      "Merge values of the same type as zero.",
      cause,
    );
  }
}

/** We can't tell which values a user's `join` accepts, so `isState` accepts all. */
function ownKind(space: string, kind: MergedKind<unknown>): ValueKind {
  // Copies, because a join may change its arguments, and all keys share `zero`.
  const join = (a: unknown, b: unknown): unknown => kind.join(structuredClone(a), structuredClone(b));
  return { name: `${mergedKindName}:${space}`, lattice: { zero: kind.zero, join }, isState: () => true };
}

/** The space of a group's named state, or of its plain values. Group names have no "+", so no other group can use it. */
export function spaceOf(group: string, state: string | undefined): string {
  return state === undefined ? group : `${group}+${state}`;
}

/** What all keys of the space `name` begin with. */
export function prefixOf(kind: AnySharedKind["kind"], name: string): string {
  return keyOf(makers[kind].values, name, "");
}

export function isSharedKind(kind: object): kind is AnySharedKind {
  return "kind" in kind && typeof kind.kind === "string" && Object.hasOwn(makers, kind.kind);
}

/**
 * Makes the handle of a kind. `name` is the space that holds its keys. Throws `BAD_OPTION` for a `merged` kind if
 * the agent is in another process.
 */
export function sharedFace(client: FleetClient, kind: AnySharedKind, name: string): object {
  if (kind.kind === "merged") client.learn(ownKind(name, kind));
  const { make } = makers[kind.kind] as Maker<AnySharedKind>;
  const space = new SharedSpace(client, prefixOf(kind.kind, name));
  return Object.freeze({
    ...make(space, kind),
    list: (options: SharedList | undefined) => space.list(options),
    watch: (options: SharedWatch | undefined) => space.watch(options),
  });
}
