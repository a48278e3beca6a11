/** Goal: OpenAPI tools accept our document. Method: a validator with the official JSON schema of OpenAPI 3.1. */
import { Validator } from "@seriousme/openapi-schema-validator";
import { expect, test } from "vitest";

import { openApi } from "./openapi.ts";
import { routes } from "./routes.ts";
import { readFileSync } from "node:fs";
// oxlint-disable-next-line no-restricted-imports -- these are the tools of the repository, not src/tools
import { referencePage } from "../../tools/http-reference.ts";

test("the description of the API is valid, and names each operation once", async () => {
  const described = openApi(routes) as {
    readonly paths: Readonly<Record<string, Readonly<Record<string, { readonly operationId: string }>>>>;
  };
  expect(await new Validator().validate(structuredClone(described))).toEqual({ valid: true });
  const ids = Object.values(described.paths).flatMap((path) =>
    Object.values(path).map(({ operationId }) => operationId),
  );
  expect(ids).toHaveLength(routes.length);
  expect(new Set(ids).size).toBe(ids.length);
});

test("a query parameter is marked as required only if the route needs it", () => {
  const parameters = (method: string, required: boolean): unknown => ({
    [method]: {
      parameters: expect.arrayContaining([
        expect.objectContaining({ name: "claim", required }),
        expect.objectContaining({ name: "group", required: false }),
        expect.objectContaining({ name: "timeout", required: false }),
      ]) as unknown,
    },
  });
  for (const lease of [parameters("put", false), parameters("delete", true)])
    expect(openApi(routes)).toMatchObject({ paths: { "/v1/leases/{name}": lease } });
});

test.each([
  ["/v1/gates/{name}/begin", "post.responses.409", "inDoubt"],
  ["/v1/map/{key}", "get.responses.404", "next"],
  ["/v1/motions/{name}/outcome", "get.responses.200", "leftOut"],
  ["/v1/keys", "get.responses.200", "clients"],
  ["/v1/keys", "get.responses.200", "mechanism"],
  ["/v1/leases/{name}", "get.responses.200", "inLine"],
  ["/v1/queues", "get.responses.200", "delayed"],
])("%s describes in %s what clients act on, such as %s", (path, place, word) => {
  const { paths } = openApi(routes) as { readonly paths: Readonly<Record<string, unknown>> };
  const response = place
    .split(".")
    .reduce((part, key) => (part as Record<string, unknown>)[key], paths[path]);
  expect(JSON.stringify(response)).toContain(`"${word}"`);
});

test("generated clients keep numbers exact, and those that they send back whole", () => {
  const text = JSON.stringify(openApi(routes));
  expect(text.match(/"type":"number"/g)?.length).toBe(text.match(/"format":"double"/g)?.length);
  expect(text.match(/"(?:token|next|version|index|id)":{"type":"number"/g)).toBeNull();
});

test("generated clients may give an event's id as `from`", () => {
  const [, pattern = '""'] = /"name":"from".*?"pattern":(".*?")/.exec(JSON.stringify(openApi(routes))) ?? [];
  const from = new RegExp(JSON.parse(pattern) as string);
  expect(["12", "12-5f3a09c1", "x"].map((text) => from.test(text))).toEqual([true, true, false]);
});

test("docs/http-api.md is what `npm run http-reference` writes from the routes", () => {
  expect(readFileSync(new URL("../../docs/http-api.md", import.meta.url), "utf8")).toBe(referencePage());
});
