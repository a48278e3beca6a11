// The OpenAI API. Every agent takes every request, and answers it or passes it on.
import { unescape } from "node:querystring";
import { setTimeout as sleep } from "node:timers/promises";
import { forward, isShared, Refusal, sendJson, upstream } from "./forward.mjs";

const paths = new Set(["/v1/chat/completions", "/v1/completions", "/v1/embeddings"]);
const bodyBytesMax = 4 * 2 ** 20;
/** How long a request waits for a model that nobody serves just now. */
const waitMs = 10_000;
/** A request that has this header is not passed on again. */
const forwarded = "x-forwarded-by";

/**
 * @typedef {import("node:http").IncomingMessage} Incoming
 * @typedef {import("node:http").ServerResponse} Response
 * @typedef {import("./server.mjs").Parts & { loader: import("./loader.mjs").Loader, routing: import("./routing.mjs").Routing }} Parts
 */

/** Never rejects. @param {Parts} parts @param {Incoming} request @param {Response} response */
export async function answer(parts, request, response) {
  try {
    const [path = ""] = (request.url ?? "").split("?");
    if (request.method === "GET") return sendJson(response, 200, look(parts, path));
    if (request.method !== "POST" || !paths.has(path))
      throw new Refusal(404, "unknown_url", `There is no ${request.method} ${path}.`);
    const bytes = await readBody(request);
    const body = parsed(bytes);
    const model = modelNamed(parts, body["model"]);
    const { name } = model;
    if (isShared(model)) await upstream(model).answer({ path, bytes, body }, response);
    else if (request.headers[forwarded] === undefined)
      await route(parts, name, { path, bytes, body }, response);
    else if (!(await serve(parts, name, { path, bytes, body }, response)))
      throw new Refusal(421, "not_here", `${parts.id} does not serve ${name}.`);
  } catch (error) {
    const { status, code, message } =
      error instanceof Refusal ? error : new Refusal(500, "failed", String(error));
    const type = status < 500 ? "invalid_request_error" : "server_error";
    if (response.headersSent) response.destroy();
    else sendJson(response, status, { error: { message, type, param: null, code } });
  }
}

/** @param {Parts} parts @param {string} path */
function look(parts, path) {
  const entry = (/** @type {{ name: string }} */ { name }) => ({
    id: name,
    object: "model",
    created: 0,
    owned_by: "quorate",
  });
  if (path === "/v1/models") return { object: "list", data: parts.models.map(entry) };
  if (path.startsWith("/v1/models/"))
    return entry(modelNamed(parts, unescape(path.slice("/v1/models/".length))));
  if (path === "/placement") return { ...parts.loader.state, isCurrent: parts.loader.hasLease };
  throw new Refusal(404, "unknown_url", `There is no GET ${path}.`);
}

/** @param {Parts} parts @param {unknown} name */
function modelNamed({ models }, name) {
  const model = models.find((each) => each.name === name);
  if (model !== undefined) return model;
  if (typeof name !== "string") throw new Refusal(400, "invalid_value", "The request names no model.");
  throw new Refusal(
    404,
    "model_not_found",
    `There is no model ${JSON.stringify(name)}. There are: ${models.map((each) => each.name).join(", ")}.`,
  );
}

/** Inference changes nothing, so we may ask another agent as long as the client has heard nothing. @param {Parts} parts @param {string} model @param {import("./loader.mjs").Request} request @param {Response} response */
async function route(parts, model, request, response) {
  const { id, routing } = parts;
  // The wait begins after the first try: a holder may work for longer than that before it fails.
  for (
    let endsAtMs = Infinity;
    performance.now() < endsAtMs && !response.destroyed;
    endsAtMs = Math.min(endsAtMs, performance.now() + waitMs)
  ) {
    const target = routing.pick(model);
    if (target === undefined) {
      await sleep(10);
      continue;
    }
    const sent = new AbortController();
    target.sent.add(sent);
    const answering =
      target.id === id
        ? serve(parts, model, request, response)
        : forward(target.url + request.path, request.bytes, { [forwarded]: id }, response, sent.signal);
    if ((await answering.finally(() => target.sent.delete(sent))) || response.destroyed) return;
    routing.avoid(target);
  }
  throw new Refusal(
    503,
    "model_not_loaded",
    `No agent serves ${model}: none has room for it, its load fails, or there is no quorum.`,
  );
}

/** False: this agent does not serve the model. @param {Parts} parts @param {string} model @param {import("./loader.mjs").Request} request @param {Response} response */
async function serve({ id, loader }, model, request, response) {
  const copy = loader.loaded.get(model);
  if (copy?.isServing !== true) return false;
  response.setHeader("x-served-by", id);
  const answering = copy.backend.answer(request, response);
  copy.requests.set(response, answering);
  await answering.finally(() => copy.requests.delete(response));
  return true;
}

/** @param {Incoming} request @returns {Promise<Buffer>} */
async function readBody(request) {
  // A web page of another origin needs a CORS preflight to send this type.
  if (!/^application\/json\b/i.test(request.headers["content-type"] ?? ""))
    throw new Refusal(415, "not_json", "Send Content-Type: application/json.");
  /** @type {Buffer[]} */
  const pieces = [];
  let length = 0;
  return new Promise((resolve, reject) => {
    request.on("error", reject).on("end", () => resolve(Buffer.concat(pieces)));
    request.on("data", (/** @type {Buffer} */ piece) => {
      length += piece.length;
      if (length <= bodyBytesMax) pieces.push(piece);
      else reject(new Refusal(413, "too_large", `A request has at most ${bodyBytesMax} bytes.`));
    });
  });
}

/** @param {Buffer} bytes @returns {Record<string, unknown>} */
function parsed(bytes) {
  try {
    return { .../** @type {object} */ (JSON.parse(bytes.toString())) };
  } catch (error) {
    throw new Refusal(400, "not_json", `The body is not JSON: ${String(error)}`);
  }
}
