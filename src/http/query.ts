/** Schemas of query parameters. Each parses its value from a string. */
import * as v from "valibot";

import { groupDefault } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { timeFrom } from "../core/time-text.ts";
import { clusterIdPattern } from "../files/cluster-id.ts";

/** A query parameter that parses to `T`. */
export type QueryParameter<T> = v.GenericSchema<string | undefined, T>;

export const whole: v.GenericSchema<string, number> = v.pipe(
  v.string(),
  v.regex(/^\d+$/, "Give a whole number"),
  v.transform(Number),
  v.maxValue(Number.MAX_SAFE_INTEGER, "Give a smaller number"),
);

/** The bare name is enough: `?local`. */
export const flag: v.GenericSchema<string, boolean> = v.pipe(
  v.picklist(["", "true", "1", "false", "0"]),
  v.transform((text) => text !== "false" && text !== "0"),
);

export const time: v.GenericSchema<string, number> = v.pipe(
  v.string(),
  v.check((text) => timeFrom(text) > 0, "Give a time like 500ms, 10s or 5m"),
  v.transform((text) => Math.max(1, Math.round(timeFrom(text)))),
  v.maxValue(Number.MAX_SAFE_INTEGER, "Give a shorter time"),
);

/** `0s` gives undefined. */
export const timeOrNone: v.GenericSchema<string, number | undefined> = v.pipe(
  v.string(),
  v.check((text) => timeFrom(text) >= 0, "Give a time like 500ms, 10s or 5m"),
  v.transform((text) => Math.ceil(timeFrom(text)) || undefined),
);

/** How long a request may take. */
const atMostADay = v.maxValue<number, number, string>(limits.callTimeoutMsMax, "Give at most 1d");
const waitTime = v.pipe(
  timeOrNone,
  v.transform((ms) => ms ?? 1),
  atMostADay,
);

export function optional<T>(
  schema: v.GenericSchema<string, T>,
  description: string,
): QueryParameter<T | undefined> {
  return v.pipe(v.optional(schema), v.description(description));
}

export function withDefault<T>(
  schema: v.GenericSchema<string, T>,
  byDefault: string,
  description: string,
): QueryParameter<T> {
  return v.pipe(v.optional(schema, byDefault), v.description(description));
}

/** What every route takes. */
export const common: {
  readonly group: QueryParameter<string>;
  readonly as: QueryParameter<string | undefined>;
  readonly timeout: QueryParameter<number | undefined>;
  readonly cluster: QueryParameter<string | undefined>;
} = {
  group: withDefault(v.string(), groupDefault, "The group."),
  as: optional(
    v.pipe(
      v.string(),
      v.minLength(1),
      v.check(
        (name) => Buffer.byteLength(name) <= limits.nameBytesMax,
        `Give at most ${limits.nameBytesMax} bytes`,
      ),
    ),
    "The name that the client acts under. Default: the name of its certificate or token, otherwise http",
  ),
  timeout: optional(v.pipe(time, atMostADay), "How long to wait for the group's answer. Default: 5s"),
  cluster: optional(
    v.pipe(v.string(), v.regex(clusterIdPattern, "Give the id that /v1/status shows")),
    "The id of your cluster, from /v1/status. An agent of another cluster, such as a restored one, refuses with 410.",
  ),
};

/** For routes that support long polling: `?from=INDEX&wait=30s`. */
export const waiting: {
  readonly from: QueryParameter<number | undefined>;
  readonly wait: QueryParameter<number>;
} = {
  from: v.pipe(
    optional(whole, "Continue from the response that had this `next`, and wait for a change."),
    // It also takes an event's id. `queryOf` checks and removes its mark.
    v.metadata({ pattern: "^\\d+(-[\\da-f]{8})?$" }),
  ),
  wait: withDefault(waitTime, "30s", "With `from`: how long to wait for a change."),
};

export const reading: { readonly local: QueryParameter<boolean> } = {
  local: withDefault(flag, "false", "Read this agent's own copy, which may be stale."),
};
