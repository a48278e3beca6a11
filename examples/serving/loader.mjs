// Loads and unloads this agent's models as the placement says.
import { randomUUID } from "node:crypto";
import { isShared } from "./forward.mjs";
import { leaseMs } from "./placement.mjs";

/**
 * @typedef {import("./placement.mjs").State} State
 * @typedef {import("./server.mjs").Parts} Parts
 * @typedef {{ path: string, bytes: Buffer, body: Record<string, unknown> }} Request
 * @typedef {{ answer(request: Request, response: import("node:http").ServerResponse): Promise<void>, unload(): Promise<void> }} Backend
 * @typedef {{ token: number, backend: Backend, isServing: boolean, requests: Map<import("node:http").ServerResponse, Promise<void>> }} Loaded
 */

/** While an agent unloads, it loads nothing. So requests that hang must not keep it from that for long. */
export const drainMs = 5000;

export class Loader {
  /** By model. @type {Map<string, Loaded>} */
  loaded = new Map();
  /** The placement as of the last renewal. @type {State | undefined} */
  state;
  #parts;
  #life = randomUUID();
  #askedAtMs = -Infinity;

  /** @param {Parts} parts */
  constructor(parts) {
    this.#parts = parts;
  }

  /** Whether this agent's lease is certainly still valid. */
  get hasLease() {
    return performance.now() - this.#askedAtMs < leaseMs;
  }

  async renew() {
    const { log, bytes, models, call } = this.#parts;
    const { placement } = log.state;
    if (this.state === undefined)
      await Promise.all(
        models
          .filter((model) => !isShared(model))
          .map(async (model) => placement.define({ name: model.name, bytes: model.bytes }, call)),
      );
    const askedAtMs = performance.now();
    this.state = await placement.renew(
      { life: this.#life, bytes, models: models.map(({ name }) => name) },
      call,
    );
    this.#askedAtMs = askedAtMs;
  }

  /** Does one step at a time, and unloads before it loads: the placement may already have given that memory to another model. */
  async step() {
    const { id, log, call } = this.#parts;
    const own = this.state?.copies.filter(({ agent }) => agent === id) ?? [];
    for (const [name, { token }] of this.loaded) {
      if (!own.some((copy) => copy.token === token && copy.state !== "leaving")) return this.#unload(name);
    }
    const next = own.find(({ state }) => state !== "loaded");
    // An agent that was paused must not begin a load that another has been given meanwhile.
    if (next === undefined || !this.hasLease) return;
    const { model, token } = next;
    const isLoaded = next.state === "loading" && (this.loaded.has(model) || (await this.#load(model, token)));
    if (isLoaded) await log.state.placement.loaded({ token }, call);
    else await log.state.placement.release({ token, hasFailed: next.state === "loading" }, call);
    await this.renew();
  }

  async close() {
    await Promise.all([...this.loaded.keys()].map(async (name) => this.#unload(name)));
  }

  /** @param {string} name @param {number} token */
  async #load(name, token) {
    const { models, load, tell } = this.#parts;
    try {
      const model = models.find((each) => each.name === name);
      if (model === undefined) throw new Error("it is not in this agent's list of models");
      tell({ kind: "loading", model: name, token });
      this.loaded.set(name, { token, backend: await load(model), isServing: true, requests: new Map() });
      tell({ kind: "loaded", model: name, token });
      return true;
    } catch (error) {
      tell({ kind: "failed", model: name, token, why: String(error) });
      return false;
    }
  }

  /** Takes no more requests, and lets those under way end. @param {string} name */
  async #unload(name) {
    const copy = this.loaded.get(name);
    if (copy === undefined) return;
    copy.isServing = false;
    const timer = setTimeout(() => {
      for (const response of copy.requests.keys()) response.destroy();
    }, drainMs);
    await Promise.allSettled(copy.requests.values());
    clearTimeout(timer);
    await copy.backend.unload();
    this.loaded.delete(name);
    this.#parts.tell({ kind: "unloaded", model: name, token: copy.token });
  }
}
