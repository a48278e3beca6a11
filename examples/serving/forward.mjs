// Passes a request on: to the agent that has the model, or to any server that speaks the OpenAI API.
import http from "node:http";
import https from "node:https";

/** @typedef {import("node:http").ServerResponse} Response */

/** A server that sends nothing for so long has failed. A large model may think for a minute before its first byte. */
const silenceMsMax = 120_000;

const agents = {
  "http:": new http.Agent({ keepAlive: true, timeout: 4000 }),
  "https:": new https.Agent({ keepAlive: true, timeout: 4000 }),
};

/**
 * Resolves to false if nothing was answered, so that another may be asked. An answer that breaks off later breaks off for the client, too.
 * @param {string} url @param {Buffer} bytes @param {Record<string, string>} headers @param {Response} response @param {AbortSignal} [signal]
 * @returns {Promise<boolean>}
 */
export async function forward(url, bytes, headers, response, signal) {
  const isSecure = url.startsWith("https:");
  const request = (isSecure ? https : http).request(url, {
    method: "POST",
    agent: agents[isSecure ? "https:" : "http:"],
    headers: { ...headers, "content-type": "application/json", "content-length": bytes.length },
  });
  const stop = () => void request.destroy();
  request.setTimeout(silenceMsMax, stop);
  signal?.addEventListener("abort", stop);
  response.once("close", stop);
  return new Promise((resolve) => {
    const end = () => {
      response.off("close", stop);
      resolve(response.headersSent);
    };
    request.on("error", () => void (response.headersSent || end()));
    request.on("response", (answer) => {
      answer.on("close", () => {
        if (!answer.complete && response.headersSent) response.destroy();
        end();
      });
      if (answer.statusCode === 421) return void answer.resume();
      const {
        "content-type": type,
        "content-length": length,
        "x-served-by": by,
        "retry-after": retry,
      } = answer.headers;
      const passed = Object.entries({
        "content-type": type,
        "content-length": length,
        "x-served-by": by,
        "retry-after": retry,
      });
      response.writeHead(
        answer.statusCode ?? 502,
        Object.fromEntries(passed.filter(([, value]) => value !== undefined)),
      );
      answer.pipe(response);
    });
    request.end(bytes);
  });
}

/** A server that takes none of our memory needs no placement: every agent calls it. @param {import("./server.mjs").ModelFile} model */
export function isShared({ url, bytes }) {
  return url !== undefined && bytes === 0;
}

/** A model that another server has loaded. @param {import("./server.mjs").ModelFile} model @returns {import("./loader.mjs").Backend} */
export function upstream({ name, url = "", keyVariable }) {
  if (keyVariable !== undefined && !process.env[keyVariable]) throw new Error(`${keyVariable} is not set`);
  const headers = keyVariable === undefined ? {} : { authorization: `Bearer ${process.env[keyVariable]}` };
  return {
    async answer({ path, bytes }, response) {
      if (await forward(url.replace(/\/$/, "") + path.slice("/v1".length), bytes, headers, response)) return;
      throw new Refusal(502, "upstream_failed", `The server of ${name} does not answer.`);
    },
    unload: async () => {},
  };
}

/** An error as the OpenAI API reports it. */
export class Refusal extends Error {
  /** @param {number} status @param {string} code @param {string} message */
  constructor(status, code, message) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

/** @param {Response} response @param {number} status @param {unknown} value */
export function sendJson(response, status, value) {
  const text = JSON.stringify(value);
  response
    .writeHead(status, { "content-type": "application/json", "content-length": Buffer.byteLength(text) })
    .end(text);
}
