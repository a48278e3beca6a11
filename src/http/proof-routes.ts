/** Statements, and the certificates of statements, gates and motions. */
import * as v from "valibot";

import { decodeJson } from "../core/json.ts";
import { callOf, readCallOf } from "./news.ts";
import { HttpError } from "./problem.ts";
import { route, type Route } from "./route.ts";
import { json } from "./shapes.ts";
import { reading } from "./query.ts";

const envelope = v.pipe(
  v.looseObject({
    payloadType: v.string(),
    payload: v.string(),
    signatures: v.array(v.looseObject({ sig: v.string() })),
  }),
  v.description("DSSE over an in-toto statement: see docs/certificates.md in the repository."),
);

const question = v.strictObject({
  subject: v.strictObject({ name: v.string(), sha256: v.string() }),
  says: v.string(),
  policy: v.pipe(
    json,
    v.description('Like "2 of ann, bob, cyd", or { "atLeast": 2, "of": ["ann", "bob", "cyd"] }.'),
  ),
});

export const proofRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/v1/statements",
    state: "statements",
    does: "Stores a statement that this client has signed. `key` is its Ed25519 public key, in base64.",
    body: v.strictObject({ key: v.string(), envelope }),
    answer: v.object({ kind: v.picklist(["stored", "revoked", "contradicts"]), id: v.string() }),
    run: async (request) => {
      const answer = await request.group().log.state.statements.add(request.body, callOf(request));
      if (answer.kind !== "stale") return answer;
      throw new HttpError(
        "CONFLICT",
        "This name has signed a later statement.",
        "Sign it with a higher number.",
        answer,
      );
    },
  }),
  route({
    method: "POST",
    path: "/v1/statements/revoke",
    state: "statements",
    does: "Permanently revokes one of this client's statements.",
    body: v.strictObject({ id: v.string(), reason: v.string() }),
    answer: v.object({ revoked: v.boolean() }),
    run: async (request) => {
      const { id, reason } = request.body;
      return { revoked: await request.group().log.state.statements.revoke(id, reason, callOf(request)) };
    },
  }),
  route({
    method: "POST",
    path: "/v1/statements/certify",
    state: "statements",
    does: "Returns a certificate that the statements meet a policy. If they don't, the error's `found` says what is missing.",
    ignoresKey: true,
    query: reading,
    body: question,
    answer: envelope,
    run: async (request) => {
      const { policy, ...about } = request.body;
      const { statements } = request.group().log.state;
      const found = await statements.certify(about, policy as string, readCallOf(request));
      if (found.kind === "certified") return decodeJson(found.certificate) as object;
      throw new HttpError(
        "CONFLICT",
        `The policy ${found.because}.`,
        "Ask again once they have affirmed it.",
        found,
      );
    },
  }),
  route({
    method: "GET",
    path: "/v1/gates/{name}/receipt",
    state: "gates",
    does: "Returns a certificate of an approved action that has run: who approved which arguments, and the result.",
    query: reading,
    answer: envelope,
    run: async (request) => {
      const call = readCallOf(request);
      return decodeJson(await request.group().log.state.gates.receipt(request.path.name, call)) as object;
    },
  }),
  route({
    method: "GET",
    path: "/v1/motions/{name}/record",
    state: "motions",
    does: "Returns a certificate of a closed motion with signed ballots.",
    query: reading,
    answer: envelope,
    run: async (request) => {
      const call = readCallOf(request);
      return decodeJson(await request.group().log.state.motions.record(request.path.name, call)) as object;
    },
  }),
  route({
    method: "GET",
    path: "/v1/keys",
    state: "statements",
    does: "Returns the public keys that verify certificates.",
    answer: v.object({
      format: v.number(),
      cluster: v.string(),
      agents: v.array(v.object({ id: v.string(), publicKey: v.string() })),
      mechanism: v.string(),
      clients: v.record(v.string(), v.array(v.string())),
    }),
    run: async (request) =>
      decodeJson(await request.group().log.state.statements.keys(callOf(request))) as object,
  }),
];
