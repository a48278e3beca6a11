/** One row of the table of tools. */
import * as v from "valibot";

import type { ToolSession } from "./session.ts";
import type { Worktree } from "../coding/worktree.ts";

export interface ToolContext {
  readonly session: ToolSession;
  readonly tree: Worktree;
  /** The tokens of the actions that the model has begun and not reported, by name. They outlive a session. */
  readonly runs: Map<string, number>;
  /** How long a call may wait: hosts cut calls off after a minute or less. */
  readonly waitMs: number;
  /**
   * Aborts if the host cancels the call, or it takes too long. The model then never sees the answer, so the tool must not acquire
   * anything for it.
   */
  readonly cancelled: AbortSignal;
}

export interface Tool<Input extends v.ObjectEntries = v.ObjectEntries> {
  readonly name: string;
  /** The description for the model. Keep it short: it costs tokens in every request. */
  readonly does: string;
  readonly input: Input;
  readonly changesNothing?: true;
  /** Resolves to what the model reads: what happened, and what to do next. */
  run(input: v.InferOutput<v.StrictObjectSchema<Input, undefined>>, context: ToolContext): Promise<string>;
}

/** Has the compiler check that a tool's function fits its input. */
export function tool<Input extends v.ObjectEntries>(definition: Tool<Input>): Tool {
  return definition;
}

export function text(description: string, charactersMax = 255): v.GenericSchema<string> {
  return v.pipe(v.string(), v.minLength(1), v.maxLength(charactersMax), v.description(description));
}

/**
 * For an argument whose absence means something that no value does. In strict mode a model must give every argument, so the
 * schema offers null. The server removes it before the tool runs.
 */
export function omittable<Options extends readonly v.GenericSchema[]>(
  ...options: Options
): v.OptionalSchema<Options[number], undefined> {
  return v.optional(v.union([...options, v.null()]));
}
