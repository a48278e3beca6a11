/**
 * Checks sequential consistency (Lamport, "How to Make a Multiprocessor Computer That Correctly Executes Multiprocess Programs", 1979): one order
 * explains all answers and keeps the order of each client's calls. Times don't matter, so clients may see old values. We can't check parts
 * separately or limit the concurrency, so this is only for small histories.
 */
import { stepsMaxDefault, type CheckOptions, type Model, type Operation } from "./operations.ts";

interface Point<State> {
  /** How many calls of each line are in the order, or were left out since they may never have taken effect. */
  readonly done: readonly number[];
  readonly states: ReadonlyMap<string, State>;
}

export function checkSequential<State, Input, Output>(
  model: Model<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  { stepsMax = stepsMaxDefault }: CheckOptions = {},
): "sequential" | "notSequential" | "unknown" {
  const lines = linesOf(operations);
  const seen = new Set<string>();
  const waiting: Point<State>[] = [{ done: lines.map(() => 0), states: new Map() }];
  let steps = 0;
  for (let point = waiting.pop(); point !== undefined; point = waiting.pop()) {
    const { done, states } = point;
    if (lines.every(({ calls }, at) => done[at] === calls.length)) return "sequential";
    const key = keyOfPoint(point, model.keyOf);
    if (seen.has(key)) continue;
    seen.add(key);
    for (const [at, { calls, after }] of lines.entries()) {
      const operation = calls[done[at]!];
      if (operation === undefined || done[after.line]! < after.count) continue;
      steps += 1;
      if (steps > stepsMax) return "unknown";
      const { input, output } = operation;
      const next = done.with(at, done[at]! + 1);
      if (isUnanswered(operation)) waiting.push({ done: next, states });
      const part = model.partOf?.(input) ?? "";
      // Not `??`: null may be a state.
      const state = model.step(states.has(part) ? states.get(part)! : model.initial, input, output);
      if (state !== undefined) waiting.push({ done: next, states: new Map(states).set(part, state) });
    }
  }
  return "notSequential";
}

/** Calls that take effect in this order, once `after.count` calls of another line have. */
interface Line<Input, Output> {
  readonly calls: Operation<Input, Output>[];
  readonly after: { readonly line: number; readonly count: number };
}

/** One line for each client. A call without an answer gets its own, because it may take effect after the client's later calls. */
function linesOf<Input, Output>(operations: readonly Operation<Input, Output>[]): Line<Input, Output>[] {
  const clients = [...new Set(operations.map(({ client }) => client))];
  const lines = clients.map((_, line): Line<Input, Output> => ({ calls: [], after: { line, count: 0 } }));
  for (const operation of operations.toSorted((a, b) => a.called - b.called)) {
    const line = clients.indexOf(operation.client);
    const { calls } = lines[line]!;
    if (!isUnanswered(operation)) calls.push(operation);
    else lines.push({ calls: [operation], after: { line, count: calls.length } });
  }
  return lines;
}

/** JSON turns Infinity into null. */
function isUnanswered({ returned, output }: Operation<unknown, unknown>): boolean {
  return returned === Number.POSITIVE_INFINITY || (returned === null && output === undefined);
}

function keyOfPoint<State>({ done, states }: Point<State>, keyOf: (state: State) => string | number): string {
  const parts = Array.from(states, ([part, state]) => [part, keyOf(state)] as const);
  return JSON.stringify([done, parts.toSorted(([a], [b]) => (a < b ? -1 : 1))]);
}
