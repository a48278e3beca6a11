/**
 * Checks arguments against a Standard Schema (standardschema.dev; zod, valibot, arktype and others support it) when a
 * call is proposed. Never when it is applied, because agents may have different versions of a schema library.
 */
import { badOption, QuorateError, thrownMessage } from "../core/index.ts";

/** The part of the Standard Schema interface, version 1, that we use. */
interface StandardSchema {
  readonly "~standard": { readonly validate: (value: unknown) => unknown };
}

interface Issue {
  readonly message: string;
  readonly path?: readonly unknown[];
}

/**
 * The argument as the schema for `name` returns it, or unchanged if there is no schema. Throws `BAD_VALUE` if it is
 * invalid, and `BAD_OPTION` if the schema throws or is asynchronous.
 */
export function validateArgument(
  schemas: Readonly<Record<string, unknown>> | undefined,
  name: string,
  argument: unknown,
): unknown {
  const schema = schemas !== undefined && Object.hasOwn(schemas, name) ? schemas[name] : undefined;
  if (schema === undefined) return argument;
  let result: unknown;
  try {
    // `checkMachine` has checked that it is a Standard Schema.
    result = (schema as StandardSchema)["~standard"].validate(argument);
  } catch (cause) {
    throw badOption(
      `The schema for "${name}" threw: ${thrownMessage(cause)}.`,
      "A schema says what is wrong by its `issues`; correct the schema.",
      cause,
    );
  }
  if (typeof result !== "object" || result === null || "then" in result) {
    // zod returns a rejected promise if a transform throws. Unhandled, it would end the process.
    if (result instanceof Promise) result.catch(() => {});
    throw badOption(
      `The schema for "${name}" threw or is asynchronous.`,
      "Use one that returns its `issues` at once.",
    );
  }
  if ("issues" in result && Array.isArray(result.issues)) {
    const issues = result.issues as readonly Issue[];
    throw new QuorateError("BAD_VALUE", `The argument of "${name}" is not valid: ${describe(issues)}.`, {
      outcome: "notDone",
      hint: "Correct the argument; nothing was proposed.",
    });
  }
  return "value" in result ? result.value : undefined;
}

export function isStandardSchema(schema: unknown): schema is StandardSchema {
  // arktype's schemas are functions.
  if ((typeof schema !== "object" && typeof schema !== "function") || schema === null) return false;
  if (!("~standard" in schema)) return false;
  const standard: unknown = schema["~standard"];
  return typeof standard === "object" && standard !== null && "validate" in standard;
}

function describe(issues: readonly Issue[]): string {
  return issues
    .slice(0, 5)
    .map(({ message, path }) => {
      const where = (path ?? []).map((segment) => segmentOf(segment)).join(".");
      return where === "" ? message : `${where}: ${message}`;
    })
    .join("; ")
    .replace(/[.\s]+$/, "");
}

function segmentOf(segment: unknown): string {
  return typeof segment === "object" && segment !== null && "key" in segment
    ? String(segment.key)
    : String(segment);
}
