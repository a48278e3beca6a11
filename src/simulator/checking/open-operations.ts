/**
 * Operations of unknown outcome. They may take effect at any time after their call or never, so trying all of them everywhere would take
 * forever. Of equal ones we only try the one that was called first, since it can replace any other.
 */
import type { Operation } from "./operations.ts";
import { equalityKey } from "./equality-key.ts";

/** How many of each kind are in the order. Immutable. */
export type CountsByKind = readonly number[];

export class OpenOperations<Input, Output> {
  /** Equal operations, by time of call. */
  readonly kinds: readonly (readonly Operation<Input, Output>[])[];
  readonly none: CountsByKind;

  constructor(operations: readonly Operation<Input, Output>[]) {
    const byCall = operations.toSorted((a, b) => a.called - b.called);
    this.kinds = [...Map.groupBy(byCall, ({ input }) => equalityKey(input)).values()];
    this.none = this.kinds.map(() => 0);
  }

  /** The next operation of this kind, if it was called by `latest`. */
  next(kind: number, used: CountsByKind, latest: number): Operation<Input, Output> | undefined {
    const next = this.kinds[kind]![used[kind]!];
    return next !== undefined && next.called <= latest ? next : undefined;
  }
}

export function withOneMore(used: CountsByKind, kind: number): CountsByKind {
  return used.with(kind, used[kind]! + 1);
}

/** Whether `some` has no more of any kind than `used`, so that it leaves at least the same choices. */
export function isWithin(some: CountsByKind, used: CountsByKind): boolean {
  return some === used || some.every((count, kind) => count <= used[kind]!);
}
