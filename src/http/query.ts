/** The parts of queries. A query is text, so each kind of value is read from one. */
import * as v from "valibot";

import { limits } from "../core/limits.ts";
import { timeFrom } from "../core/time-text.ts";

/** A part of a query. `T`: what it is read as. */
export type Part<T> = v.GenericSchema<string | undefined, T>;

export const whole: v.GenericSchema<string, number> = v.pipe(
  v.string(),
  v.regex(/^\d{1,15}$/, "Give a whole number"),
  v.transform(Number),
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
);

/** How long a request may take. */
const waitTime: v.GenericSchema<string, number> = v.pipe(
  time,
  v.check((ms) => ms <= limits.callTimeoutMsMax, "Give at most 1d"),
);

export function optional<T>(schema: v.GenericSchema<string, T>, description: string): Part<T | undefined> {
  return v.pipe(v.optional(schema), v.description(description));
}

export function withDefault<T>(
  schema: v.GenericSchema<string, T>,
  byDefault: string,
  description: string,
): Part<T> {
  return v.pipe(v.optional(schema, byDefault), v.description(description));
}

/** What every route takes. */
export const common: {
  readonly group: Part<string>;
  readonly as: Part<string | undefined>;
  readonly timeout: Part<number | undefined>;
} = {
  group: withDefault(v.string(), "main", "The group."),
  as: optional(
    v.pipe(v.string(), v.minLength(1)),
    "The name in which the client acts. Default: that of its certificate or token; without any, http",
  ),
  timeout: optional(waitTime, "How long to wait for the group. Default: 5s"),
};

/** For routes that can wait for news: `?from=INDEX&wait=30s`. */
export const waiting: { readonly from: Part<number | undefined>; readonly wait: Part<number> } = {
  from: optional(whole, "The `next` of an earlier answer: wait for changes since then."),
  wait: withDefault(waitTime, "30s", "How long to wait for changes."),
};

export const reading: { readonly local: Part<boolean> } = {
  local: withDefault(flag, "false", "Answer from this agent's own copy, which may be behind."),
};
