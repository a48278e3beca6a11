/**
 * Checks whether a history is linearizable: it could come from one object that handles one operation at a time (Herlihy and Wing,
 * "Linearizability", 1990). As shown there, independent parts can be checked separately.
 */
import { assert } from "../../core/assert.ts";
import {
  stepsMaxDefault,
  type CheckOptions,
  type Model,
  type NotLinearizable,
  type OpenOperation,
  type Operation,
  type Verdict,
} from "./operations.ts";
import { search, type DeadEnd } from "./search.ts";

/** Limit for the search that explains a wrong history. */
const explainStepsMax = 500_000;

/** Throws if an operation returns before its call, if its times are no numbers, or if the model does not know its input. */
export function checkLinearizable<State, Input, Output>(
  model: Model<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  { stepsMax = stepsMaxDefault }: CheckOptions = {},
): Verdict<Input, Output> {
  let verdict: Verdict<Input, Output> = { kind: "linearizable" };
  for (const [part, ofPart] of partsOf(model, operations)) {
    const found = search(model, ofPart, stepsMax);
    if (found.kind === "none") return explained(model, part, ofPart, found.longest);
    // Another part may still be certainly wrong.
    if (found.kind === "givenUp" && verdict.kind === "linearizable") verdict = { kind: "unknown", part };
  }
  return verdict;
}

/** The operations of each part, in the given order. */
export function partsOf<State, Input, Output>(
  { partOf }: Model<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
): ReadonlyMap<string, readonly Operation<Input, Output>[]> {
  return Map.groupBy(operations, ({ input }) => partOf?.(input) ?? "");
}

function explained<State, Input, Output>(
  model: Model<State, Input, Output>,
  part: string,
  operations: readonly Operation<Input, Output>[],
  prunedEnd: DeadEnd<State, Input, Output>,
): NotLinearizable<Input, Output> {
  // Search again without `values`: its pruning stops before the contradiction shows, which makes reports confusing.
  const { values: _, ...withoutValues } = model;
  const found = search(withoutValues, operations, explainStepsMax);
  assert(found.kind !== "order", "`values` of a model don't change the verdict");
  const { order, state } = found.longest.order.length < prunedEnd.order.length ? prunedEnd : found.longest;
  const ordered = new Set(order);
  const left = operations
    .filter((operation) => operation.returned !== Number.POSITIVE_INFINITY && !ordered.has(operation))
    .toSorted((a, b) => a.returned - b.returned);
  const latest = left[0]?.returned ?? 0;
  const open = left
    .filter(({ called }) => called <= latest)
    .map((operation): OpenOperation<Input, Output> =>
      model.answer === undefined
        ? { operation }
        : { operation, correct: model.answer(state, operation.input) },
    );
  return { kind: "notLinearizable", part, order, state: (model.told ?? model.keyOf)(state), open };
}
