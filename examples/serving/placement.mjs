// Which models are loaded where: a state machine in a Raft log. It reserves memory before an agent loads anything, so all agents agree on
// who loads what, and no agent is given more bytes than it has.
import { defineMachine } from "quorate";

/** An agent that has not renewed for so long loses its copies. */
export const leaseMs = 700;
export const renewMs = 150;
/** An agent whose load has failed is not asked again for so long. */
const retryMs = 10_000;
/** So many votes in a row have to want fewer replicas before one goes. One vote for more is enough. */
const lowVotesMin = 3;
/** A vote for fewer replicas is forgotten after this time. */
const lowVoteMs = 5000;

/**
 * @typedef {{ id: string, life: string, bytes: number, models: string[] | null, untilMs: number }} Server
 * @typedef {{ name: string, bytes: number, replicas: number, round: number, lowVotes: number, votedAtMs: number }} Model
 * @typedef {{ model: string, agent: string, bytes: number, token: number, state: "loading" | "loaded" | "leaving" }} Copy
 * @typedef {{ model: string, agent: string, untilMs: number }} Failure
 * @typedef {{ agents: Server[], models: Model[], copies: Copy[], failures: Failure[], token: number, nowMs: number, loggedMs: number }} State
 * @typedef {import("quorate").Context} Context
 */

export const placement = defineMachine({
  version: 1,
  /** @returns {State} */
  initial: () => ({ agents: [], models: [], copies: [], failures: [], token: 0, nowMs: 0, loggedMs: 0 }),
  commands: {
    /** Adds a model, or changes its size. @param {State} state @param {{ name: string, bytes: number }} model */
    define(state, { name, bytes }) {
      const known = state.models.find((model) => model.name === name);
      if (known === undefined)
        state.models.push({ name, bytes, replicas: 1, round: 1, lowVotes: 0, votedAtMs: 0 });
      else known.bytes = bytes;
    },

    /** Keeps the sender's lease, and answers with the whole state. `models`: those that it can load; default: all. @param {State} state @param {{ life: string, bytes: number, models?: string[] | null }} agent @param {Context} context */
    renew(state, { life, bytes, models = null }, { proposer: id, time }) {
      // Only time in which the group worked counts. Otherwise all agents would lose their models when a lost quorum comes back.
      state.nowMs += Math.min(time - state.loggedMs, renewMs + 50);
      state.loggedMs = time;
      // A new life is a new process, which has loaded nothing.
      keepAgents(state, (agent) => (agent.id === id ? agent.life === life : agent.untilMs > state.nowMs));
      const untilMs = state.nowMs + leaseMs;
      const own = state.agents.find((agent) => agent.id === id);
      if (own === undefined) state.agents.push({ id, life, bytes, models, untilMs });
      else own.untilMs = untilMs;
      state.failures = state.failures.filter((failure) => failure.untilMs > state.nowMs);
      // At first we wait for the other agents, or the quickest would get all models.
      if (state.nowMs > 3 * renewMs) for (const model of state.models) place(state, model);
      return state;
    },

    /** The copy serves. False: its token is no longer valid. @param {State} state @param {{ token: number }} copy */
    loaded(state, { token }) {
      const copy = state.copies.find((each) => each.token === token);
      if (copy?.state === "loading") copy.state = "loaded";
      return copy !== undefined;
    },

    /** The copy's memory is free again. @param {State} state @param {{ token: number, hasFailed: boolean }} copy */
    release(state, { token, hasFailed }) {
      const copy = state.copies.find((each) => each.token === token);
      if (copy === undefined) return;
      if (hasFailed)
        state.failures.push({ model: copy.model, agent: copy.agent, untilMs: state.nowMs + retryMs });
      state.copies = state.copies.filter((each) => each.token !== token);
    },

    /** Counts the outcome of a vote, once for each round. @param {State} state @param {{ name: string, round: number, replicas: number | null }} vote */
    scale(state, { name, round, replicas }) {
      const model = state.models.find((each) => each.name === name);
      if (model?.round !== round) return false;
      const wanted = replicas ?? model.replicas;
      const earlier = state.nowMs - model.votedAtMs < lowVoteMs ? model.lowVotes : 0;
      model.round += 1;
      model.votedAtMs = state.nowMs;
      model.lowVotes = wanted < model.replicas ? earlier + 1 : 0;
      if (wanted > model.replicas) model.replicas = wanted;
      if (model.lowVotes >= lowVotesMin) [model.replicas, model.lowVotes] = [model.replicas - 1, 0];
      return true;
    },
  },
  queries: { all: (state) => state },
});

/** @param {State} state @param {(agent: Server) => boolean} stays */
function keepAgents(state, stays) {
  state.agents = state.agents.filter(stays);
  state.copies = state.copies.filter((copy) => state.agents.some(({ id }) => id === copy.agent));
}

/** One step towards the wanted number of copies. We assign one load of a model at a time. @param {State} state @param {Model} model */
function place(state, { name, bytes, replicas }) {
  const copies = state.copies.filter(({ model }) => model === name);
  if (copies.some((copy) => copy.state !== "loaded")) return;
  const newest = copies.at(-1);
  if (newest !== undefined && copies.length > replicas) newest.state = "leaving";
  if (copies.length >= replicas) return;
  const taken = [...copies, ...state.failures.filter(({ model }) => model === name)].map(
    ({ agent }) => agent,
  );
  const open = state.agents.filter(
    (agent) => !taken.includes(agent.id) && agent.bytes >= bytes && agent.models?.includes(name) !== false,
  );
  const [roomiest] = open.toSorted((a, b) => freeBytes(state, b) - freeBytes(state, a));
  if (roomiest !== undefined && freeBytes(state, roomiest) >= bytes)
    state.copies.push({ model: name, agent: roomiest.id, bytes, token: ++state.token, state: "loading" });
  else if (copies.length === 0) makeRoom(state, open, bytes);
}

/** Evict a spare replica for a model that has none. @param {State} state @param {Server[]} open @param {number} bytes */
function makeRoom(state, open, bytes) {
  if (state.copies.some((copy) => copy.state === "leaving")) return;
  const loaded = state.copies.filter((copy) => copy.state === "loaded");
  const spares = loaded.filter((copy) => loaded.filter(({ model }) => model === copy.model).length > 1);
  // Only where that makes enough room: otherwise the next vote would bring the copy back, for ever.
  const roomAt = (/** @type {Server} */ agent) =>
    spares.reduce(
      (room, copy) => (copy.agent === agent.id ? room + copy.bytes : room),
      freeBytes(state, agent),
    );
  const spare = spares.findLast((copy) =>
    open.some((agent) => agent.id === copy.agent && roomAt(agent) >= bytes),
  );
  if (spare === undefined) return;
  spare.state = "leaving";
  for (const model of state.models)
    if (model.name === spare.model)
      model.replicas = loaded.filter((copy) => copy.model === model.name).length - 1;
}

/** @param {State} state @param {Server} agent */
function freeBytes({ copies }, { id, bytes }) {
  return copies.reduce((free, copy) => (copy.agent === id ? free - copy.bytes : free), bytes);
}
