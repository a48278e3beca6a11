/** The operations on shared values. */
import { canonicalJson, unreachable, type Json, type Micros, type Now } from "../core/index.ts";
import {
  counted,
  counterKind,
  dotsKind,
  lastKind,
  maximumKind,
  partsOf,
  replaced,
  type Kind,
} from "./kinds.ts";
import type { Values } from "./values.ts";

export type ValueChange =
  /** By default, the value stays until a later write. */
  | {
      readonly kind: "set";
      readonly value: Json;
      readonly ttlMs?: number | undefined;
      readonly endsWithAgent?: boolean | undefined;
    }
  | { readonly kind: "delete" }
  /** For `max`. No write if this agent has raised it as high already. */
  | { readonly kind: "raise"; readonly to: number }
  /** For `count`. Negative to subtract. */
  | { readonly kind: "add"; readonly amount: number }
  /** For `dots`, as are the next two. */
  | { readonly kind: "insert"; readonly value: Json }
  /** Removes the insertions that this agent has seen. */
  | { readonly kind: "remove"; readonly value: Json }
  /** Replaces all values that this agent has seen. */
  | { readonly kind: "replace"; readonly value: Json }
  /** For a program's own kind: joins the value with the current one. */
  | { readonly kind: "merge"; readonly value: Json };

/** Keys whose values a program's own function joins, one function for each space. */
export const mergedKindName = "merged";

const kindsOfChanges: Readonly<Record<ValueChange["kind"], string>> = {
  set: lastKind.name,
  delete: lastKind.name,
  raise: maximumKind.name,
  add: counterKind.name,
  insert: dotsKind.name,
  remove: dotsKind.name,
  replace: dotsKind.name,
  merge: mergedKindName,
};

/** Whether the change applies to keys of that kind. */
export function fits(key: string, change: ValueChange): boolean {
  return partsOf(key)?.kind === kindsOfChanges[change.kind];
}

/** The new state that this agent writes for the key; undefined if nothing changes. */
export function saidAfter(values: Values, key: string, change: ValueChange, now: Now): Json | undefined {
  const by = values.life;
  switch (change.kind) {
    case "set":
    case "delete": {
      const stamp = values.clock.next(now.wall, values.read(lastKind, key).stamp);
      if (change.kind === "delete") return { stamp, by };
      const { value, ttlMs, endsWithAgent } = change;
      return {
        stamp,
        by,
        value,
        ...(endsWithAgent === true && { during: values.generation }),
        ...(ttlMs !== undefined && { untilMs: Math.ceil(now.wall / 1000 + ttlMs) }),
      };
    }
    case "raise": {
      // Not the joined value: versions and receipts cover only this agent's own writes.
      const highest = values.ownPart(maximumKind, key);
      return highest === null || change.to > highest ? change.to : undefined;
    }
    case "add":
      return change.amount === 0 ? undefined : counted(values.ownPart(counterKind, key), by, change.amount);
    case "insert":
    case "remove": {
      const text = canonicalJson(change.value);
      const isThat = (value: Json): boolean => canonicalJson(value) === text;
      const value = change.kind === "insert" ? change.value : undefined;
      const set = values.read(dotsKind, key);
      // Sets can't be deleted, so a removal must not create one.
      if (value === undefined && Object.keys(set.seen).length === 0) return undefined;
      return replaced(set, by, isThat, value) as unknown as Json;
    }
    case "replace":
      return replaced(values.read(dotsKind, key), by, () => true, change.value) as unknown as Json;
    case "merge": {
      const kind = values.kindOf(key);
      return kind === undefined
        ? undefined
        : (kind.lattice.join(values.read(kind, key), change.value) as Json);
    }
    default:
      return unreachable(change);
  }
}

/** The value as programs read it; undefined if there is none. `wall`: the time of day, by which some values end. */
export function valueOf(values: Values, key: string, wall: Micros = 0 as Micros): Json | undefined {
  const kind = values.kindOf(key);
  if (kind === (lastKind as Kind) && values.hasEnded(values.read(lastKind, key), wall)) return undefined;
  return kind?.read === undefined
    ? (values.stateOf(key) as Json | undefined)
    : kind.read(values.read(kind, key));
}
