/** Splits options into independent differences from others, and converts them to text. */
import { isRecord } from "../core/arguments.ts";
import type { SimulationOptions } from "./options.ts";

export interface Difference {
  /** For example `["disk", "hangs"]`. */
  readonly path: readonly string[];
  readonly value: unknown;
}

type OptionValues = Readonly<Record<string, unknown>>;

/** The fields in which `options` differ from `plain`. A `Recurring` counts as one field. */
export function differences(plain: SimulationOptions, options: SimulationOptions): readonly Difference[] {
  return [...fieldsThatDiffer(asFields(plain), asFields(options), [])];
}

export function withDifferences(
  plain: SimulationOptions,
  different: readonly Difference[],
): SimulationOptions {
  let fields = asFields(plain);
  for (const { path, value } of different) fields = withField(fields, path, value);
  return fields as unknown as SimulationOptions;
}

/** JSON, with "never" for infinity. */
export function worldText(value: unknown, indent = 0): string {
  return JSON.stringify(
    value,
    (_, field: unknown) => (field === Number.POSITIVE_INFINITY ? "never" : field),
    indent,
  );
}

export function worldOf(text: string): unknown {
  return JSON.parse(text, (_, field: unknown) => (field === "never" ? Number.POSITIVE_INFINITY : field));
}

function* fieldsThatDiffer(
  plain: OptionValues,
  other: OptionValues,
  path: readonly string[],
): Generator<Difference> {
  for (const name of new Set([...Object.keys(plain), ...Object.keys(other)])) {
    const [before, value] = [plain[name], other[name]];
    if (worldText(before) === worldText(value)) continue;
    const isWhole = !isRecord(before) || !isRecord(value) || "everySeconds" in value;
    if (isWhole) yield { path: [...path, name], value };
    else yield* fieldsThatDiffer(before, value, [...path, name]);
  }
}

function withField(
  fields: OptionValues,
  [name = "", ...rest]: readonly string[],
  value: unknown,
): OptionValues {
  return {
    ...fields,
    [name]: rest.length === 0 ? value : withField(fields[name] as OptionValues, rest, value),
  };
}

function asFields(options: SimulationOptions): OptionValues {
  return options as unknown as OptionValues;
}
