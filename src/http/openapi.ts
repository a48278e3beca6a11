/** Describes the table of routes as an OpenAPI 3.1 document. */
import { toJsonSchema } from "@valibot/to-json-schema";
import * as v from "valibot";

import { programVersion } from "../platform/program-version.ts";
import { problemSchema } from "./problem.ts";
import { common } from "./query.ts";
import type { Route } from "./route.ts";

function schemaOf(schema: v.GenericSchema): Record<string, unknown> {
  // Checks that JSON Schema can't express are in the descriptions.
  const { $schema: _, ...described } = toJsonSchema(schema, {
    typeMode: "input",
    errorMode: "ignore",
    target: "draft-2020-12",
    // Without a format, generators for Go choose 32 bits, which round a time to two minutes.
    overrideSchema: ({ jsonSchema }) =>
      jsonSchema.type === "number" ? { ...jsonSchema, format: "double" } : undefined,
  });
  return described;
}

const parameter = (
  place: "path" | "query" | "header",
  name: string,
  schema: Record<string, unknown>,
  required: boolean,
) => {
  const { description, ...rest } = schema;
  return { name, in: place, required, ...(description !== undefined && { description }), schema: rest };
};

/** OpenAPI 3.1 has no field for the items of a stream. */
function streamOf({ answer, event = answer }: Route): object {
  const description =
    "Server-sent events. `x-data` describes the JSON in `data`. An event `problem` has a Problem instead, and ends the stream.";
  return { type: "string", description, "x-data": schemaOf(event) };
}

function operationOf(route: Route): object {
  const { does, path, method, query, body, answer } = route;
  const { properties = {}, required = [] } = schemaOf(v.strictObject({ ...common, ...query })) as {
    properties?: Record<string, Record<string, unknown>>;
    required?: readonly string[];
  };
  const named = [...path.matchAll(/{(\w+)}/g)].map(([, name = ""]) =>
    parameter("path", name, { type: "string" }, true),
  );
  const asked = Object.entries(properties).map(([name, schema]) =>
    parameter("query", name, schema, required.includes(name)),
  );
  const key = parameter(
    "header",
    "Idempotency-Key",
    { type: "string", maxLength: 64, description: "Retries with the same key apply once, at any agent." },
    false,
  );
  const problem = (more?: object): object => ({
    description: "An error, with a hint on what to do next.",
    content: { "application/problem+json": { schema: { $ref: "#/components/schemas/Problem", ...more } } },
  });
  const problems = Object.entries(route.found ?? {}).map(
    ([status, found]) => [status, problem({ properties: { found: schemaOf(found) } })] as const,
  );
  return {
    operationId: `${method.toLowerCase()}${path.replace(/^\/v1/, "").replaceAll(/[^a-z]+(\w?)/gi, (_, letter: string) => letter.toUpperCase())}`,
    summary: does,
    parameters: [...named, ...asked, ...(method === "GET" || route.ignoresKey ? [] : [key])],
    ...(body !== undefined && {
      requestBody: { required: true, content: { "application/json": { schema: schemaOf(body) } } },
    }),
    responses: {
      200: {
        description: "Done.",
        content: {
          [route.type ?? "application/json"]: { schema: schemaOf(answer) },
          ...(route.stream !== undefined && { "text/event-stream": { schema: streamOf(route) } }),
        },
      },
      ...Object.fromEntries(problems),
      default: problem(),
    },
  };
}

export function openApi(routes: readonly Route[]): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) (paths[route.path] ??= {})[route.method.toLowerCase()] = operationOf(route);
  return {
    openapi: "3.1.0",
    info: {
      title: "Quorate",
      version: programVersion,
      description: "Locks, one-time actions, queues and shared data for agents.",
    },
    paths,
    security: [{}, { token: [] }, { certificate: [] }],
    components: {
      schemas: { Problem: schemaOf(problemSchema) },
      securitySchemes: { token: { type: "http", scheme: "bearer" }, certificate: { type: "mutualTLS" } },
    },
  };
}
