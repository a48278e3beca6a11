// Quorate's own tests, for a state machine of one's own: does it stay the same on every agent?
import { test } from "node:test";
import { defineMachine } from "quorate";
import { machineFrom } from "quorate/state";
import { runStateMachineTests } from "quorate/testing";

const tasks = defineMachine({
  version: 1,
  initial: () => ({ owners: /** @type {Record<string, string>} */ ({}) }),
  commands: {
    claim: (state, /** @type {{ task: string, agent: string }} */ { task, agent }) => {
      if (!Object.hasOwn(state.owners, task)) state.owners[task] = agent;
      return state.owners[task];
    },
  },
  queries: {
    ownerOf: (state, /** @type {string} */ task) =>
      Object.hasOwn(state.owners, task) ? state.owners[task] : null,
  },
});

runStateMachineTests(test, {
  create: () => machineFrom(tasks),
  command: (prng) => ({
    name: "claim",
    argument: { task: prng.pick(["summarise", "translate"]), agent: prng.pick(["scout", "writer"]) },
  }),
  question: () => ({ name: "ownerOf", argument: "summarise" }),
});
