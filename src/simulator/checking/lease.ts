/**
 * The model of leases with fencing tokens. There is at most one holder, and each grant has a higher token than all before, so that a resource
 * can reject earlier holders. A lease also expires without notice: `withExpiries` adds that to a history.
 */
import { assert, unreachable } from "../../core/assert.ts";
import type { Model, Operation } from "./operations.ts";

export type LeaseInput =
  | { readonly kind: "acquire"; readonly lease: string }
  | { readonly kind: "renew" | "release"; readonly lease: string; readonly token: number }
  /** The lease expires. Its outcome is always unknown, and `called` is the earliest possible time. */
  | { readonly kind: "expire"; readonly lease: string; readonly token: number };

export type LeaseOutput =
  | { readonly kind: "granted"; readonly token: number }
  /** Another client holds the lease. */
  | { readonly kind: "held" }
  /** Answers to `renew` and `release`: whether the token was still valid. */
  | { readonly kind: "done" }
  | { readonly kind: "lost" };

export interface LeaseState {
  /** The highest token that a client knows of. */
  readonly token: number;
  /** `unknown`: an unanswered acquire may hold the lease, which may expire at any time. */
  readonly held: "no" | "yes" | "unknown";
}

export const leaseModel: Model<LeaseState, LeaseInput, LeaseOutput> = {
  initial: { token: 0, held: "no" },
  step,
  keyOf: ({ token, held }) => `${token} ${held}`,
  partOf: ({ lease }) => lease,
  isEager: ({ held }, input, output) =>
    output.kind === "held" ||
    output.kind === "lost" ||
    (held === "yes" && input.kind === "renew" && output.kind === "done"),
  places: () => (operation) => {
    const { output } = operation;
    return output?.kind === "granted" ? { from: output.token, to: output.token } : undefined;
  },
  answer,
};

function step(state: LeaseState, input: LeaseInput, output: LeaseOutput | undefined): LeaseState | undefined {
  switch (input.kind) {
    case "acquire":
      return acquired(state, output);
    case "renew":
    case "release":
    case "expire": {
      // This answer reveals the token of an unanswered acquire.
      if (state.held === "unknown" && output?.kind === "done" && input.token > state.token)
        return { token: input.token, held: input.kind === "renew" ? "yes" : "no" };
      const counts = state.held === "yes" && state.token === input.token;
      if (output !== undefined && output.kind !== (counts ? "done" : "lost")) return undefined;
      return counts && input.kind !== "renew" ? { token: state.token, held: "no" } : state;
    }
    default:
      return unreachable(input);
  }
}

function acquired(state: LeaseState, output: LeaseOutput | undefined): LeaseState | undefined {
  if (output === undefined) return state.held === "no" ? { token: state.token, held: "unknown" } : state;
  if (output.kind === "held") return state.held === "no" ? undefined : state;
  if (output.kind !== "granted") return undefined;
  assert(typeof output.token !== "string", "tokens are numbers, not texts");
  return state.held !== "yes" && output.token > state.token
    ? { token: output.token, held: "yes" }
    : undefined;
}

function answer(state: LeaseState, input: LeaseInput): LeaseOutput {
  if (input.kind !== "acquire")
    return { kind: state.held === "yes" && state.token === input.token ? "done" : "lost" };
  return state.held === "yes" ? { kind: "held" } : { kind: "granted", token: state.token + 1 };
}

/** Adds the expiry of each granted lease to the history. It may happen at any time after `duration` has passed since the call that granted or last renewed the lease. */
export function withExpiries(
  operations: readonly Operation<LeaseInput, LeaseOutput>[],
  duration: number,
): readonly Operation<LeaseInput, LeaseOutput>[] {
  const ends = new Map<string, Operation<LeaseInput, LeaseOutput>>();
  for (const { client, input, called, output } of operations) {
    const token =
      output?.kind === "granted"
        ? output.token
        : input.kind === "renew" && output?.kind === "done"
          ? input.token
          : undefined;
    if (token === undefined) continue;
    const name = `${token} ${input.lease}`;
    const earliest = Math.max(called + duration, ends.get(name)?.called ?? Number.NEGATIVE_INFINITY);
    const expire = { kind: "expire", lease: input.lease, token } as const;
    ends.set(name, { client, input: expire, called: earliest, returned: Number.POSITIVE_INFINITY });
  }
  return [...operations, ...ends.values()];
}
