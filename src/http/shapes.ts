/** Schemas that several requests and responses share. */
import * as v from "valibot";

import type { Json } from "../core/json.ts";

/** A parsed body is always JSON, so there is nothing to check. */
export const json: v.GenericSchema<Json> = v.pipe(v.any(), v.description("Any JSON."));

/** Generated clients print a `number` like 1.8e+12, which no query or path takes. This only describes: the handles check. */
export const integer: v.GenericSchema<number> = v.pipe(
  v.number(),
  v.metadata({ type: "integer", format: "int64" }),
);

export const next: v.GenericSchema<number> = v.pipe(
  integer,
  v.description("Pass it as `from` to wait for changes after this response."),
);

export const token: v.GenericSchema<number> = v.pipe(
  integer,
  v.description(
    "Fencing token: higher than that of every earlier holder. The protected resource should reject tokens lower than one it has seen.",
  ),
);

export const claim: v.GenericSchema<string> = v.pipe(
  v.string(),
  v.minLength(1),
  v.description("Your id for what you hold. Needed to renew, finish or release it."),
);

export const index: v.GenericSchema<number> = v.pipe(integer, v.description("The log index."));
