// Where a request goes: by gossip. Each agent shares what it serves and how busy it is. A request reads only this process's memory, so it
// waits for nobody, and goes on without a quorum.

/** An agent that has failed a request gets no other for so long. */
const avoidMs = 300;

/**
 * What each agent shares under `agent/ID`. `requests`: those under way, for each model that it serves.
 * @typedef {{ url: string, requests: [model: string, count: number][] }} Card
 * @typedef {{ id: string, url: string, requests: Map<string, number>, sent: Set<AbortController>, avoidedUntilMs: number }} Target
 */

export class Routing {
  /** @type {Map<string, Target>} */
  #targets = new Map();
  #shared = "";
  #parts;

  /** @param {import("./server.mjs").Parts} parts */
  constructor(parts) {
    this.#parts = parts;
  }

  /** Tells the others, if anything has changed. @param {Card} card */
  async share(card) {
    const { id, fleet } = this.#parts;
    this.#learn(id, card);
    const text = JSON.stringify(card);
    if (text !== this.#shared) await fleet.setValue(`agent/${id}`, card, { endsWithAgent: true });
    this.#shared = text;
  }

  /** Follows what the others share, until the server closes. */
  async listen() {
    const { fleet, call } = this.#parts;
    for await (const { key, value } of fleet.values({ prefix: "agent/", signal: call.signal })) {
      const id = key.slice("agent/".length);
      if (id !== this.#parts.id) this.#learn(id, /** @type {Card | undefined} */ (value));
    }
  }

  /** The less busy of two random agents. To take the least busy of all would send everybody to the same one, since the figures are old. @param {string} model */
  pick(model) {
    const now = performance.now();
    const open = [...this.#targets.values()].filter(
      ({ requests, avoidedUntilMs }) => requests.has(model) && avoidedUntilMs <= now,
    );
    const [one, other] = [0, 1].flatMap(() => open.splice(Math.floor(Math.random() * open.length), 1));
    const load = (/** @type {Target} */ { requests, sent }) => (requests.get(model) ?? 0) + sent.size;
    return one !== undefined && other !== undefined && load(other) < load(one) ? other : one;
  }

  /** @param {Target} target */
  avoid(target) {
    target.avoidedUntilMs = performance.now() + avoidMs;
  }

  /** A hung agent still accepts connections. Its lease ends sooner than gossip finds it dead, so we take that hint. @param {readonly string[]} living */
  keepTo(living) {
    for (const target of this.#targets.values()) if (!living.includes(target.id)) this.#giveUp(target);
  }

  /** Requests under way in the whole fleet, as far as this agent knows. @param {string} model */
  requestsOf(model) {
    const now = performance.now();
    return [...this.#targets.values()].reduce(
      (sum, { requests, avoidedUntilMs }) => sum + (avoidedUntilMs > now ? 0 : (requests.get(model) ?? 0)),
      0,
    );
  }

  /** @param {string} id @param {Card | undefined} card */
  #learn(id, card) {
    const target = this.#targets.get(id) ?? {
      id,
      url: "",
      requests: new Map(),
      sent: new Set(),
      avoidedUntilMs: 0,
    };
    this.#targets.set(id, Object.assign(target, { url: card?.url ?? "", requests: new Map(card?.requests) }));
    if (card === undefined) this.#giveUp(target);
  }

  /** @param {Target} target */
  #giveUp(target) {
    this.avoid(target);
    for (const request of target.sent) request.abort();
  }
}
