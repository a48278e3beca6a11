/**
 * The parts of a history, and the models that it is checked against. A history has the calls of all clients, with their times and answers. A
 * model is the simple sequential object that the system should behave like.
 */

/** One call of a client. Times are any numbers that order calls and returns. With equal times, either may have been first. */
export interface Operation<Input, Output> {
  readonly client: number;
  readonly input: Input;
  readonly called: number;
  /** Infinity: the outcome is unknown. The operation may take effect at any later time or never, and there is no output. */
  readonly returned: number;
  readonly output?: Output;
}

/** An operation took effect before another if its place ends before the other's begins. */
export interface Interval {
  readonly from: number;
  readonly to: number;
}

export type Value = string | number;

/** How calls use the single value of an object. This saves most of the search if few values are equal. */
export interface ValueUse<State, Input, Output> {
  readonly of: (state: State) => Value;
  /** The value that the call must find to give this output or, without one, to take effect. Null: any. Undefined: unknown. */
  readonly found: (input: Input, output: Output | undefined) => Value | null | undefined;
  /** The new value if the call has any effect. Null: it never changes the value. Undefined: unknown. */
  readonly left: (input: Input) => Value | null | undefined;
}

/** A sequential specification. States are immutable, and `step` only depends on its arguments. */
export interface Model<State, Input, Output> {
  readonly initial: State;
  /** The next state; undefined if a correct object can't return this output. Without an output any is allowed. */
  readonly step: (state: State, input: Input, output: Output | undefined) => State | undefined;
  /** Must be equal only for equal states. */
  readonly keyOf: (state: State) => string | number;
  /** Operations of different parts are independent, and are checked separately. */
  readonly partOf?: (input: Input) => string;
  /**
   * Whether the search may commit to an operation that fits this state, without backtracking: any valid order stays valid
   * with the operation moved here. True of reads. It saves most of the search with many concurrent reads.
   */
  readonly isEager?: (state: State, input: Input, output: Output) => boolean;
  /** The order that answers reveal, as by versions or log indexes. It saves most of the search with many concurrent writes. */
  readonly places?: (
    operations: readonly Operation<Input, Output>[],
  ) => (operation: Operation<Input, Output>) => Interval | undefined;
  readonly values?: ValueUse<State, Input, Output>;
  /** The answer of a correct object, for reports. */
  readonly answer?: (state: State, input: Input) => Output;
  /** The state as text, for reports. By default they show its key. */
  readonly told?: (state: State) => string;
}

/** An operation that should have been next in the order but does not fit, or one that is concurrent to it. */
export interface OpenOperation<Input, Output> {
  readonly operation: Operation<Input, Output>;
  /** The answer of a correct object in this state, if the model has `answer`. */
  readonly correct?: Output;
}

export interface NotLinearizable<Input, Output> {
  readonly kind: "notLinearizable";
  readonly part: string;
  /** The longest order of calls that explains their answers. */
  readonly order: readonly Operation<Input, Output>[];
  /** The state after this order, as text or as its key. */
  readonly state: string | number;
  /** The concurrent operations at that point. None of them fits, and the first must take effect before any later call. */
  readonly open: readonly OpenOperation<Input, Output>[];
}

export type Verdict<Input = unknown, Output = unknown> =
  | { readonly kind: "linearizable" }
  | NotLinearizable<Input, Output>
  /** The search reached its limit, so the history may be right or wrong. */
  | { readonly kind: "unknown"; readonly part: string };

export interface CheckOptions {
  /** Maximum number of operations that the search tries in each part. */
  readonly stepsMax?: number;
}

export const stepsMaxDefault = 5_000_000;
