/**
 * Reduces a history that is not linearizable to the contradiction. We first cut it after the first wrong answer. Then we remove each operation
 * that the contradiction does not need: the rest must fail even if the removed operation may still take effect, twice and at any time.
 * Otherwise a stale read would shrink to a read of a value that was never written.
 */
import { firstPosition } from "../../core/search.ts";
import { checkLinearizable, partsOf } from "./linearizable.ts";
import { stepsMaxDefault, type CheckOptions, type Model, type Operation } from "./operations.ts";
import { search } from "./search.ts";

/** The remaining operations, all of one part and ordered by their calls; undefined unless the history is certainly wrong. */
export function shrinkHistory<State, Input, Output>(
  model: Model<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  { stepsMax = stepsMaxDefault }: CheckOptions = {},
): readonly Operation<Input, Output>[] | undefined {
  const verdict = checkLinearizable(model, operations, { stepsMax });
  if (verdict.kind !== "notLinearizable") return undefined;
  const fails = (some: readonly Operation<Input, Output>[]): boolean =>
    search(model, some, stepsMax).kind === "none";
  const part = partsOf(model, operations).get(verdict.part) ?? [];
  return withoutUnneeded(shortestPrefix(part, fails), fails);
}

type Fails<Input, Output> = (some: readonly Operation<Input, Output>[]) => boolean;

/** The history up to the first moment at which it is wrong. Operations that return later have an unknown outcome. */
function shortestPrefix<Input, Output>(
  operations: readonly Operation<Input, Output>[],
  fails: Fails<Input, Output>,
): readonly Operation<Input, Output>[] {
  const ends = [...new Set(operations.map(({ returned }) => returned))].toSorted((a, b) => a - b);
  const until = (end: number): readonly Operation<Input, Output>[] =>
    operations.filter(({ called }) => called <= end).map((operation) => cutAt(operation, end));
  return until(ends[firstPosition(0, ends.length - 1, (at) => fails(until(ends[at]!)))]!);
}

function cutAt<Input, Output>(operation: Operation<Input, Output>, end: number): Operation<Input, Output> {
  if (operation.returned <= end) return operation;
  const { client, input, called } = operation;
  return { client, input, called, returned: Number.POSITIVE_INFINITY };
}

function withoutUnneeded<Input, Output>(
  operations: readonly Operation<Input, Output>[],
  fails: Fails<Input, Output>,
): readonly Operation<Input, Output>[] {
  let left = operations.toSorted((a, b) => a.called - b.called);
  // Removed operations may still take effect: otherwise reads would be wrong only because their writes are gone.
  const gone: Operation<Input, Output>[] = [];
  let before = Number.POSITIVE_INFINITY;
  while (left.length < before) {
    before = left.length;
    // We start from the end, so that reads are removed before the writes that they depend on.
    for (const operation of left.toReversed()) {
      const { client, input } = operation;
      const any = { client, input, called: Number.NEGATIVE_INFINITY, returned: Number.POSITIVE_INFINITY };
      const others = left.filter((other) => other !== operation);
      if (!fails([...others, ...gone, any, any])) continue;
      left = others;
      gone.push(any, any);
    }
  }
  return left;
}
