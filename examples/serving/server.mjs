// One inference server: puts placement, scaling, routing and the API together.
import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { motions, QuorateError } from "quorate";
import { answer } from "./gateway.mjs";
import { drainMs, Loader } from "./loader.mjs";
import { placement, renewMs } from "./placement.mjs";
import { Routing } from "./routing.mjs";
import { Scaling } from "./scaling.mjs";

/** The state of the Raft group. */
export const state = { placement, motions: motions() };

/**
 * An entry of `models.json`: a GGUF `file`, or the `url` of a server, whose key is in the variable `keyVariable`. `bytes`: the memory that a
 * copy takes. `isPlain`: the model has no chat template, and continues the text of the messages.
 * @typedef {{ name: string, bytes: number, file?: string, isPlain?: boolean, embeds?: boolean, url?: string, keyVariable?: string }} ModelFile
 * @typedef {{ kind: "loading" | "loaded" | "unloaded" | "failed" | "voted", model: string, token?: number, why?: string, replicas?: number | null }} News
 * @typedef {object} Options
 * @property {string} id
 * @property {import("quorate").Log<typeof state>} log
 * @property {import("quorate").Gossip} fleet
 * @property {number} bytes The memory for models.
 * @property {number} port On 127.0.0.1; 0 takes a free one.
 * @property {readonly ModelFile[]} models
 * @property {(model: ModelFile) => Promise<import("./loader.mjs").Backend>} load
 * @property {(news: News) => void} tell
 * @typedef {Options & { call: { signal: AbortSignal, timeoutMs: number } }} Parts
 */

/** @param {Options} options */
export async function startServer(options) {
  const closing = new AbortController();
  const { signal } = closing;
  const parts = { ...options, call: { signal, timeoutMs: 1000 } };
  const [loader, routing, scaling] = [new Loader(parts), new Routing(parts), new Scaling(parts)];
  const all = { ...parts, loader, routing };
  let requestCount = 0;
  // Node closes an idle connection after 5 s. On a busy machine, a client may be about to use it just then.
  const http = createServer({ keepAliveTimeout: 60_000 }, (request, response) => {
    requestCount += 1;
    response.once("close", () => (requestCount -= 1));
    void answer(all, request, response);
  });
  await once(http.listen(options.port, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (http.address()).port}`;

  /** Repeats a call that the group refuses or does not answer, unless its value is bad. Other errors are bugs. @param {number} ms @param {() => Promise<void>} task */
  async function every(ms, task) {
    while (!signal.aborted) {
      await task().catch((/** @type {unknown} */ error) => {
        const mayPass = error instanceof QuorateError && error.code !== "BAD_VALUE";
        if (!mayPass && !signal.aborted) throw error;
      });
      await sleep(ms);
    }
  }

  const loops = Promise.all([
    every(100, async () => routing.listen()),
    every(renewMs, async () => {
      await loader.renew();
      routing.keepTo(loader.state?.agents.map(({ id }) => id) ?? []);
    }),
    every(20, async () => loader.step()),
    every(50, async () => {
      const serving = [...loader.loaded].filter(([, copy]) => copy.isServing);
      await routing.share({ url, requests: serving.map(([model, copy]) => [model, copy.requests.size]) });
    }),
    every(100, async () => {
      for (const { name } of options.models) scaling.sample(name, routing.requestsOf(name));
    }),
    every(500, async () => {
      if (loader.state !== undefined && loader.hasLease) await scaling.vote(loader.state);
    }),
  ]);

  return {
    url,
    async close() {
      closing.abort();
      http.close();
      const endsAtMs = performance.now() + drainMs;
      await loops;
      await loader.close();
      // The loader waits only for its own models, not for requests that we have passed on.
      const isDraining = () => requestCount > 0 && performance.now() < endsAtMs;
      while (isDraining()) await sleep(10);
      http.closeAllConnections();
    },
  };
}
