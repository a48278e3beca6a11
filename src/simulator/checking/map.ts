/**
 * The model of our map from keys to texts. Each value has a higher version than all earlier ones of its key, and a compare-and-set names the
 * expected version. If answers have no versions, only values are compared.
 */
import { assert, unreachable } from "../../core/assert.ts";
import type { Model } from "./operations.ts";

export type MapInput =
  | { readonly kind: "get"; readonly key: string }
  | { readonly kind: "delete"; readonly key: string }
  | { readonly kind: "put"; readonly key: string; readonly value: string }
  /** Appends to the value, if there is one. */
  | { readonly kind: "append"; readonly key: string; readonly value: string }
  | {
      readonly kind: "cas";
      readonly key: string;
      readonly value: string;
      /** 0: the key must be absent. */
      readonly expectedVersion: number;
    };

export type MapOutput =
  | { readonly kind: "found"; readonly value: string; readonly version?: number | undefined }
  /** Answer to `get` and `delete`: the key is absent. */
  | { readonly kind: "absent" }
  /** Answer to `put`, `append` and a successful `cas`. */
  | { readonly kind: "written"; readonly version?: number | undefined }
  | { readonly kind: "deleted" }
  /** Answer to a `cas` that found another version; 0: the key is absent. */
  | { readonly kind: "conflict"; readonly version?: number | undefined };

/** The state of one key. */
export interface MapState {
  /** Undefined: the key is absent. */
  readonly value: string | undefined;
  readonly version: number;
  /** False: the version is unknown but above `version`, since the write was not answered. */
  readonly isExact: boolean;
}

export const mapModel: Model<MapState, MapInput, MapOutput> = {
  initial: { value: undefined, version: 0, isExact: false },
  step,
  keyOf: ({ value, version, isExact }) =>
    `${version}${isExact ? "=" : ">"}${value === undefined ? "" : `:${value}`}`,
  partOf: ({ key }) => key,
  // If the version is unknown, a read with a version may refer to a later write of the same value.
  isEager: ({ isExact, value }, _, output) =>
    output.kind === "absent" ||
    ((output.kind === "found" || output.kind === "conflict") &&
      (isExact || value === undefined || output.version === undefined)),
  places: () => (operation) => {
    const { output } = operation;
    const version = output !== undefined && "version" in output ? output.version : undefined;
    return version === undefined || version === 0 ? undefined : { from: version, to: version };
  },
  values: { of: ({ value }) => value ?? absent, found: valueFound, left: valueLeft },
  answer,
  told: ({ value }) => (value === undefined ? "nothing" : JSON.stringify(value)),
};

/** Represents the absence of a value. Values are texts. */
const absent = 0;

function valueFound(input: MapInput, output: MapOutput | undefined): string | number | null | undefined {
  if (output?.kind === "found") return output.value;
  if (output?.kind === "absent") return absent;
  if (input.kind === "cas")
    return output?.kind !== "conflict" && input.expectedVersion === 0 ? absent : undefined;
  return input.kind === "append" || output?.kind === "deleted" ? undefined : null;
}

function valueLeft(input: MapInput): string | number | null | undefined {
  switch (input.kind) {
    case "get":
      return null;
    case "delete":
      return absent;
    case "put":
    case "cas":
      return input.value;
    case "append":
      return undefined;
    default:
      return unreachable(input);
  }
}

function step(state: MapState, input: MapInput, output: MapOutput | undefined): MapState | undefined {
  // For JavaScript: the JSON of many stores has versions as texts, and "10" is less than "9".
  const version: unknown = output !== undefined && "version" in output && output.version;
  assert(typeof version !== "string", "versions are numbers, not texts");
  switch (input.kind) {
    case "get":
      return output === undefined ? state : found(state, output);
    case "delete":
      if (output !== undefined && output.kind !== (state.value === undefined ? "absent" : "deleted"))
        return undefined;
      return state.value === undefined ? state : { ...state, value: undefined, isExact: false };
    case "put":
      return written(state, input.value, output);
    case "append":
      return written(state, (state.value ?? "") + input.value, output);
    case "cas": {
      if (output?.kind === "conflict") return conflicting(state, input.expectedVersion, output.version);
      const expected = atVersion(state, input.expectedVersion);
      if (expected !== undefined) return written(expected, input.value, output);
      return output === undefined ? state : undefined;
    }
    default:
      return unreachable(input);
  }
}

function found(state: MapState, output: MapOutput): MapState | undefined {
  if (output.kind === "absent") return state.value === undefined ? state : undefined;
  if (output.kind !== "found" || output.value !== state.value) return undefined;
  return output.version === undefined ? state : atVersion(state, output.version);
}

function written(state: MapState, value: string, output: MapOutput | undefined): MapState | undefined {
  // For JavaScript: if a history has another name for the field, every read would fit.
  assert(value !== undefined, "a write of a map has a `value`");
  if (output !== undefined && output.kind !== "written") return undefined;
  if (output?.version === undefined) return { value, version: state.version, isExact: false };
  return output.version > state.version ? { value, version: output.version, isExact: true } : undefined;
}

function conflicting(state: MapState, expected: number, actual: number | undefined): MapState | undefined {
  if (actual === expected) return undefined;
  if (actual !== undefined) return atVersion(state, actual);
  if (state.value === undefined) return expected === 0 ? undefined : state;
  return state.isExact && state.version === expected ? undefined : state;
}

/** The state if the key has this version (0: is absent); undefined if that is impossible. */
function atVersion(state: MapState, version: number): MapState | undefined {
  if (state.value === undefined) return version === 0 ? state : undefined;
  if (state.isExact) return version === state.version ? state : undefined;
  return version > state.version ? { value: state.value, version, isExact: true } : undefined;
}

function answer(state: MapState, input: MapInput): MapOutput {
  const { value, isExact } = state;
  const version = isExact ? { version: state.version } : {};
  switch (input.kind) {
    case "get":
      return value === undefined ? { kind: "absent" } : { kind: "found", value, ...version };
    case "delete":
      return { kind: value === undefined ? "absent" : "deleted" };
    case "put":
    case "append":
      return { kind: "written" };
    case "cas":
      if (atVersion(state, input.expectedVersion) !== undefined) return { kind: "written" };
      return value === undefined ? { kind: "conflict", version: 0 } : { kind: "conflict", ...version };
    default:
      return unreachable(input);
  }
}
