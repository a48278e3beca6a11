/** Writes docs/http-api.md from the table of routes: `npm run http-reference`. A test compares both. */
import { writeFileSync } from "node:fs";
import { openApi } from "../src/http/openapi.ts";
import { common } from "../src/http/query.ts";
import { routes } from "../src/http/routes.ts";

interface Schema {
  readonly properties?: Readonly<Record<string, unknown>>;
  readonly required?: readonly string[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly default?: string;
  readonly "x-data"?: Schema;
}

type Content = Readonly<Record<string, { readonly schema: Schema }>>;

interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly description?: string;
  readonly schema: Schema;
}

interface Operation {
  readonly summary: string;
  readonly parameters: readonly Parameter[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: { readonly 200: { readonly content: Content } };
}

const head = `# HTTP API

<!-- Written by \`npm run http-reference\`. -->

Every request that an agent answers. [The guide](guides/http.md) shows how to begin; \`/v1/openapi.json\` has all types.

- Bodies are JSON, sent with \`Content-Type: application/json\`. A name at the end of a path may have slashes; elsewhere write \`%2F\`. Do that also if the name ends like another route, as \`pr/outcome\` does.
- \`Authorization: Bearer TOKEN\` proves [a name and a role](guides/access.md).
- \`Idempotency-Key\` makes a repeated request count once, at any agent. All clients share the keys, so make them random. Requests that acquire a lease, an area or a gate ignore it: repeat those with the same \`claim\`.
  Requests for shared values, members, transfers, new tokens, logins, hooks and gate renewals ignore it, too.
- Requests that stream do so with \`Accept: text/event-stream\`, and go on after \`Last-Event-ID\`. For leases, areas, gates and
  motions, the events with that id come again. So does a transaction or a batch of values that arrived in part. A stream that fails or is denied
  ends with an event \`problem\`. If its client loses a right, the connection is closed without one.
  Without \`from\`, a stream of the map, leases, areas or motions begins with an \`id\` that has no \`data\`. Such ids also follow while a stream is quiet.
  An id of the log is an index and a mark of its cluster, like \`12-5f3a09c1\`; \`from\` takes it, too. That of another cluster gets 410 (\`COMPACTED\`).
  A bare index can't be checked like that. An id beyond the log gets 400, or a \`problem\` once the group has a leader.
  Shared values that resume at another agent, or after its restart, begin with an event \`reset\`: drop the values that you have.
- Except for shared values, time alone wakes no stream and no request with \`from\`: an expiry shows when \`wait\` is over. That of a lease or an area also shows with the next command for it.
- Errors are \`application/problem+json\`, with a [\`code\`](errors.md), a \`hint\` and an \`outcome\`.
- For shared values, the default of \`?group\` is \`shared\`.
- A field with \`?\` may be absent. In a body, \`null\` does not stand for absent.

## Defaults of HTTP clients

- **Silent retries.** If a connection breaks before the answer, Java's \`HttpURLConnection\`, PHP's curl and wget send the request
  again, even a POST. Ruby and Perl repeat a PUT. Without an \`Idempotency-Key\`, a task is then added twice. Without a \`claim\`, you
  get 409 for a lock or gate that your first try holds. Go repeats any request that has an \`Idempotency-Key\`, so send none where
  it is ignored: a counter would add twice.
- **Locks by stream.** Ruby, Perl and wget also repeat a stream that breaks. That acquires a lost lock again, and the events go on
  under a new token. So acquire the lock first, and give the stream its \`claim\` and \`token\`. Status 200 does not mean that you hold
  it: wait for the first event.
- **Spaces.** In a path, \`+\` is a plus. Java's \`URLEncoder\`, PHP's \`urlencode\` and Ruby's \`encode_www_form_component\` write it for a
  space, so they name another lock than other clients do. Replace it with \`%20\`.
- **Requests without a body.** Ruby, PowerShell, PHP's curl and BusyBox's wget may send them with a form's content type, and get 415. Send
  \`Content-Type: application/json\` there, too.
- **\`Accept\`.** You get a stream if it names \`text/event-stream\` at all. If a generated client lists every type, set it to
  \`application/json\`. Otherwise the call never returns, and keeps its lock.
- **PHP's \`fopen\`** holds events back unless you set \`protocol_version\` to 1.0.

## Generated clients

- **Answers can have more fields** than the document names: gates, certificates and the status do. openapi-generator's Go and Java clients
  refuse those, unless you generate with \`disallowAdditionalPropertiesIfNotPresent=false\`.
- **openapi-fetch** types an answer that can be a stream as its object or a string. For the object alone, write
  \`\` createClient<paths, \`application/\${string}\`>() \`\`.
- **openapi-python-client** 0.29 fails on the outcome of a motion, whose field \`cast\` hides \`typing.cast\`. Rename that variable in the
  generated models. For the body \`None\` it sends nothing, and gets 400.

## Query parameters

All requests take these in their query:
`;

function parameterLine({ name, description = "", schema }: Parameter): string {
  const sentence = description.replace(/(?<!\.)$/, ".");
  return `- \`?${name}\`: ${sentence}${schema.default ? ` Default: ${schema.default}.` : ""}`;
}

function fieldsOf({ properties, required = [], anyOf, oneOf }: Schema): string {
  const forms = anyOf ?? oneOf;
  if (forms !== undefined) return [...new Set(forms.map(fieldsOf))].join(" or ");
  if (properties === undefined) return "any JSON";
  const names = Object.keys(properties).map((name) => (required.includes(name) ? name : `${name}?`));
  return `\`{ ${names.join(", ")} }\``;
}

function sectionOf(
  method: string,
  path: string,
  { summary, parameters, requestBody, responses }: Operation,
): string {
  const { content } = responses[200];
  const [body, answer] = [requestBody?.content, content].map((each) => each?.["application/json"]?.schema);
  const event = content["text/event-stream"]?.schema["x-data"];
  return [
    `## ${method.toUpperCase()} ${path}\n\n${summary}\n`,
    ...parameters.filter((each) => each.in === "query" && !(each.name in common)).map(parameterLine),
    ...(body === undefined ? [] : [`- Body: ${fieldsOf(body)}`]),
    `- Answer: ${answer === undefined ? "text" : fieldsOf(answer)}${event ? `, or a stream of ${fieldsOf(event)}` : ""}`,
  ].join("\n");
}

export function referencePage(): string {
  const { paths } = openApi(routes) as { readonly paths: Record<string, Record<string, Operation>> };
  const sections = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => sectionOf(method, path, operation)),
  );
  const shared = paths["/healthz"]!["get"]!.parameters.map(parameterLine).join("\n");
  return `${[head + "\n" + shared, ...sections].join("\n\n")}\n`;
}

if (import.meta.main) writeFileSync(new URL("../docs/http-api.md", import.meta.url), referencePage());
