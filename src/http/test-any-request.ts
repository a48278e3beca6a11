/** Random requests, made from the table of routes: some fit it, some nearly, some not at all. */
import * as fc from "fast-check";
import type { GenericSchema } from "valibot";

import type { Json } from "../core/json.ts";
import { common } from "./query.ts";
import type { Route } from "./route.ts";

const odd = fc.oneof(
  fc.constantFrom(
    "",
    "0",
    "-1",
    "7",
    "1e999",
    "NaN",
    "null",
    "true",
    "..",
    "a/b",
    "\0",
    "%",
    "%C3",
    "\u{1F600}",
  ),
  fc.constantFrom("__proto__", "constructor", "signed", "99999999999999999999", "x".repeat(3000), "@1.1"),
  fc.string({ unit: "binary", maxLength: 20 }),
);
const name = fc.oneof({ weight: 3, arbitrary: fc.constantFrom("a", "b", "c") }, odd);
const number = fc.oneof(fc.integer({ min: 0, max: 9 }), fc.double({ noNaN: true, noDefaultInfinity: true }));
const anyJson = fc.oneof(name, number, fc.jsonValue()) as fc.Arbitrary<Json>;

/** The parts of valibot's schemas that the table has. */
interface Parts {
  readonly type: string;
  readonly entries?: Readonly<Record<string, Parts>>;
  readonly item?: Parts;
  readonly value?: Parts;
  readonly wrapped?: Parts;
  readonly options?: readonly (Parts | string)[];
}

/** Mostly a value that fits. */
function fitting(schema: Parts): fc.Arbitrary<unknown> {
  return fc.oneof({ weight: 9, arbitrary: exactly(schema) }, { weight: 1, arbitrary: anyJson });
}

function exactly({ type, entries = {}, item, value, wrapped, options = [] }: Parts): fc.Arbitrary<unknown> {
  switch (type) {
    case "string":
      return name;
    case "number":
      return number;
    case "boolean":
      return fc.boolean();
    case "array":
      return fc.array(fitting(item!), { maxLength: 4 });
    case "record":
      return fc.dictionary(name, fitting(value!), { maxKeys: 3 });
    case "optional":
      return fc.option(fitting(wrapped!), { nil: undefined });
    case "picklist":
      return fc.constantFrom(...options);
    case "union":
      return fc.oneof(...(options as readonly Parts[]).map(fitting));
    case "strict_object": {
      // An agent would dial these addresses.
      const { addresses: _, ...known } = entries;
      return fc.record(Object.fromEntries(Object.entries(known).map(([key, one]) => [key, fitting(one)])));
    }
    default:
      return anyJson;
  }
}

const encoded = (text: string): string => encodeURIComponent(Buffer.from(text).toString());

function queryOf(schema: Readonly<Record<string, GenericSchema>>): fc.Arbitrary<string> {
  const names = Object.keys(schema).filter((key) => key !== "wait" && key !== "timeout");
  const value = fc.oneof(fc.constantFrom("1ms", "5", "0", "a", "true"), odd);
  const pair = fc.tuple(fc.oneof({ weight: 9, arbitrary: fc.constantFrom(...names) }, odd), value);
  const waits = "wait" in schema ? ["wait=5ms"] : [];
  return fc
    .array(pair, { maxLength: 3 })
    .map((pairs) =>
      [...waits, "timeout=100ms", ...pairs.map((both) => both.map(encoded).join("="))].join("&"),
    );
}

const header = fc.constantFrom(
  "Idempotency-Key: one",
  "Idempotency-Key: @1.1",
  `Idempotency-Key: ${"k".repeat(70)}`,
  "Idempotency-Key: \u00e4",
  "Last-Event-ID: x",
  "Origin: null",
  "Host: evil.example",
  "Host: ",
  "Expect: 100-continue",
  "Expect: something",
  "Upgrade: websocket\r\nConnection: upgrade",
  "Content-Length: 5",
  "Transfer-Encoding: chunked",
  "X: \u0001",
  "no colon",
  "Host",
  `Long: ${"x".repeat(20_000)}`,
);

/** The bytes of a request to one of the routes. The connection ends after the answer. */
export function anyRequest(routes: readonly Route[]): fc.Arbitrary<string> {
  const one = (route: Route): fc.Arbitrary<string> => {
    const path = fc
      .array(name, { minLength: 3, maxLength: 3 })
      .map((names) => route.path.replaceAll(/{\w+}/g, () => encoded(names.pop() ?? "")));
    const body = route.body === undefined ? fc.constant("") : bodyOf(route.body);
    const method = fc.oneof(
      { weight: 9, arbitrary: fc.constant<string>(route.method) },
      fc.constantFrom("GET", "HEAD", "OPTIONS", "POST", "PUT", "DELETE", "PATCH"),
    );
    const headers = fc.oneof({ weight: 4, arbitrary: fc.constant([]) }, fc.array(header, { maxLength: 2 }));
    return fc
      .tuple(method, path, queryOf({ ...common, ...route.query }), headers, body)
      .map(([verb, at, query, lines, content]) => {
        const type = content === "" ? [] : ["Content-Type: application/json"];
        const length = `Content-Length: ${Buffer.byteLength(content)}`;
        const head = [`${verb} ${at}?${query} HTTP/1.1`, "Connection: close", ...type, length, ...lines];
        if (!lines.some((line) => line.startsWith("Host"))) head.push("Host: localhost");
        return `${head.filter((line) => line !== "Host").join("\r\n")}\r\n\r\n${content}`;
      });
  };
  return fc.oneof(...routes.map(one));
}

function bodyOf(schema: Parts): fc.Arbitrary<string> {
  const text = fitting(schema).map((value) => JSON.stringify(value) ?? "");
  const deep = "[".repeat(5000) + "]".repeat(5000);
  return fc.oneof({ weight: 9, arbitrary: text }, fc.constantFrom("{", "\0", "1e400", deep), odd);
}
