// How many replicas: a vote on numbers. Each agent votes by what it has measured, and the median counts, so one agent with a wrong view
// changes nothing. The placement adds the hysteresis.

/** One replica should have about so many requests under way. */
const requestsPerReplica = 4;
/** We vote for fewer only if they would have at most this many each. Without that gap, a steady load near the limit would flap. */
const requestsPerReplicaLeft = 2.5;
/** The weight of each new sample in the moving average. */
const newShare = 0.2;

/** @typedef {import("./placement.mjs").State} State */

export class Scaling {
  /** By model: requests under way in the whole fleet, on average. @type {Map<string, number>} */
  #demand = new Map();
  #parts;

  /** @param {import("./server.mjs").Parts} parts */
  constructor(parts) {
    this.#parts = parts;
  }

  /** @param {string} model @param {number} requests */
  sample(model, requests) {
    this.#demand.set(model, (1 - newShare) * (this.#demand.get(model) ?? 0) + newShare * requests);
  }

  /** Opens a vote where this agent wants another number, and votes wherever one is open. @param {State} state */
  async vote({ agents, models }) {
    const { log, call, tell } = this.#parts;
    const { motions, placement } = log.state;
    const waiting = await motions.list({ ...call, mine: true });
    const voters = agents.map(({ id }) => id);
    await Promise.all(
      models.map(async ({ name, round, replicas }) => {
        const motion = `replicas:${name}:${round}`;
        const neededAt = (/** @type {number} */ each) => Math.ceil((this.#demand.get(name) ?? 0) / each);
        const needed = Math.max(
          neededAt(requestsPerReplica),
          Math.min(replicas, neededAt(requestsPerReplicaLeft)),
        );
        const number = Math.max(1, Math.min(needed, voters.length));
        if (!waiting.some((each) => each.name === motion)) {
          if (number === replicas) return;
          const question = `How many replicas of ${name}?`;
          await motions.open(
            motion,
            { question, number: { min: 1, max: 1000, step: 1 }, voters, closesInMs: 1500 },
            call,
          );
        }
        if ((await motions.cast(motion, { number }, call)).kind === "noMotion") return;
        const outcome = await motions.outcome(motion, { ...call, timeoutMs: 3000 });
        const wanted = outcome.kind === "measured" ? Math.ceil(outcome.value) : null;
        if (!(await placement.scale({ name, round, replicas: wanted }, call))) return;
        tell({ kind: "voted", model: name, replicas: wanted });
        // Not this round's: slower agents still read its outcome.
        await motions.forget(`replicas:${name}:${round - 1}`, call);
      }),
    );
  }
}
