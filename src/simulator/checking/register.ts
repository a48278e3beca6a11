/** The model of a single value that is read, written, and compared and set. */
import { unreachable } from "../../core/assert.ts";
import type { Model } from "./operations.ts";

/** `null`: nothing was written yet. */
export type RegisterValue = string | number | null;

export type RegisterInput =
  | { readonly kind: "read" }
  | { readonly kind: "write"; readonly value: RegisterValue }
  | { readonly kind: "cas"; readonly from: RegisterValue; readonly to: RegisterValue };

export type RegisterOutput =
  | { readonly kind: "read"; readonly value: RegisterValue }
  | { readonly kind: "written" }
  | { readonly kind: "cas"; readonly swapped: boolean };

export function registerModel(
  initial: RegisterValue = null,
): Model<RegisterValue, RegisterInput, RegisterOutput> {
  return {
    initial,
    step: (state, input, output) => {
      const correct = answer(state, input);
      if (output !== undefined && !isSame(output, correct)) return undefined;
      if (input.kind === "write") return input.value;
      return input.kind === "cas" && state === input.from ? input.to : state;
    },
    keyOf,
    isEager: (_, __, output) => output.kind === "read" || (output.kind === "cas" && !output.swapped),
    values: {
      of: keyOf,
      found: (input, output) => {
        if (input.kind === "cas")
          return output?.kind === "cas" && !output.swapped ? undefined : keyOf(input.from);
        return output?.kind === "read" ? keyOf(output.value) : null;
      },
      left: (input) => {
        if (input.kind === "read") return null;
        return keyOf(input.kind === "write" ? input.value : input.to);
      },
    },
    answer,
  };
}

function keyOf(state: RegisterValue): string | number {
  return typeof state === "string" ? JSON.stringify(state) : (state ?? "nothing");
}

function answer(state: RegisterValue, input: RegisterInput): RegisterOutput {
  switch (input.kind) {
    case "read":
      return { kind: "read", value: state };
    case "write":
      return { kind: "written" };
    case "cas":
      return { kind: "cas", swapped: state === input.from };
    default:
      return unreachable(input);
  }
}

function isSame(output: RegisterOutput, correct: RegisterOutput): boolean {
  if (output.kind === "read") return correct.kind === "read" && output.value === correct.value;
  if (output.kind === "cas") return correct.kind === "cas" && output.swapped === correct.swapped;
  return output.kind === correct.kind;
}
