/** The model of a queue, first in, first out. */
import { unreachable } from "../../core/assert.ts";
import type { Model, Operation, Interval } from "./operations.ts";

export type QueueItem = string | number;

export type QueueInput =
  | { readonly kind: "enqueue"; readonly item: QueueItem }
  /** Removes the oldest item. */
  | { readonly kind: "dequeue" };

export type QueueOutput =
  | { readonly kind: "enqueued" }
  | { readonly kind: "dequeued"; readonly item: QueueItem }
  | { readonly kind: "empty" };

/** Initially empty. */
export const queueModel: Model<readonly QueueItem[], QueueInput, QueueOutput> = {
  initial: [],
  step: (state, input, output) => {
    const correct = answer(state, input);
    if (output !== undefined && !isSame(output, correct)) return undefined;
    if (input.kind === "enqueue") return [...state, input.item];
    return correct.kind === "empty" ? state : state.slice(1);
  },
  keyOf: (state) => JSON.stringify(state),
  // Only a dequeue that found nothing can be placed at once. For an item, another client may need it, while this one takes the
  // next equal one.
  isEager: (_, __, output) => output.kind === "empty",
  places,
  answer,
};

/** Items are enqueued in the order of their dequeues. So a unique item's place is the time of its dequeue, or else the end. */
function places(
  operations: readonly Operation<QueueInput, QueueOutput>[],
): (operation: Operation<QueueInput, QueueOutput>) => Interval | undefined {
  const counts = new Map<QueueItem, number>();
  const taken = new Map<QueueItem, Interval>();
  for (const { input, output, called, returned } of operations) {
    if (input.kind === "enqueue") counts.set(input.item, (counts.get(input.item) ?? 0) + 1);
    if (output?.kind === "dequeued") taken.set(output.item, { from: called, to: returned });
  }
  // Without all answers, more items may have been removed than we know.
  const isComplete = operations.every(
    ({ input, output }) => input.kind === "enqueue" || output !== undefined,
  );
  const last = isComplete ? { from: Number.POSITIVE_INFINITY, to: Number.POSITIVE_INFINITY } : undefined;
  return ({ input }) =>
    input.kind === "enqueue" && counts.get(input.item) === 1 ? (taken.get(input.item) ?? last) : undefined;
}

function answer(state: readonly QueueItem[], input: QueueInput): QueueOutput {
  switch (input.kind) {
    case "enqueue":
      return { kind: "enqueued" };
    case "dequeue": {
      const [item] = state;
      return item === undefined ? { kind: "empty" } : { kind: "dequeued", item };
    }
    default:
      return unreachable(input);
  }
}

function isSame(output: QueueOutput, correct: QueueOutput): boolean {
  if (output.kind !== correct.kind) return false;
  return output.kind !== "dequeued" || (correct.kind === "dequeued" && output.item === correct.item);
}
