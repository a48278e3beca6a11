// Passes a request on: to the agent that has the model, or to any server that speaks the OpenAI API.
import { Agent } from "undici";

/** @typedef {import("node:http").ServerResponse} Response */

/** A server that sends nothing for so long has failed. A large model may think for a minute before its first byte. */
const silenceMsMax = 120_000;

/** With Node's own client, the gateway adds a third more time to a request. */
const connections = new Agent({ headersTimeout: silenceMsMax, bodyTimeout: silenceMsMax });

const passedOn = ["content-type", "content-encoding", "content-length", "x-served-by", "retry-after"];

/**
 * Resolves to false if nothing was answered, so that another may be asked. An answer that breaks off later breaks off for the client, too.
 * @param {string} url @param {Buffer} bytes @param {Record<string, string>} headers @param {Response} response @param {AbortSignal} [signal]
 * @returns {Promise<boolean>}
 */
export async function forward(url, bytes, headers, response, signal) {
  const { origin, pathname, search } = new URL(url);
  return new Promise((resolve) => {
    /** Undefined until there is a connection. @type {import("undici").Dispatcher.DispatchController | undefined} */
    let request;
    let isOver = false;
    const end = () => {
      isOver = true;
      response.off("close", stop);
      resolve(response.headersSent);
    };
    const stop = () => {
      if (isOver) return;
      end();
      request?.abort(new Error("nobody waits for the answer"));
      if (response.headersSent) response.destroy();
    };
    signal?.addEventListener("abort", stop);
    response.once("close", stop);
    const all = { "content-type": "application/json", ...headers };
    connections.dispatch(
      { origin, path: pathname + search, method: "POST", headers: all, body: bytes },
      {
        onRequestStart(controller) {
          request = controller;
          if (isOver) controller.abort(new Error("nobody waits for the answer"));
        },
        onResponseStart(_controller, status, given) {
          if (status < 200 || status === 421) return;
          response.writeHead(
            status,
            passedOn.flatMap((name) => (name in given ? [name, String(given[name])] : [])),
          );
        },
        onResponseData(controller, piece) {
          if (!response.headersSent || response.write(piece)) return;
          controller.pause();
          response.once("drain", () => controller.resume());
        },
        onResponseEnd() {
          end();
          if (response.headersSent) response.end();
        },
        onResponseError: stop,
      },
    );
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
