/** Goal: the placement of `examples/serving` keeps its invariants. Method: its commands in any order, with agents that come late or never. */
import { equal, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { placement, type State } from "../examples/serving/placement.mjs";

const { commands } = placement;

/** A placement of three models on agents with room for two, and its clock. */
function fleet() {
  const state: State = placement.initial();
  for (const name of ["x", "y", "z"]) commands.define(state, { name, bytes: 10 });
  let time = 1e12;
  const renewAs = (proposer: string, afterMs: number, life = "1") =>
    commands.renew(
      state,
      { life, bytes: 20 },
      { proposer, time: (time += afterMs), index: 0, random: () => 0 },
    );
  /** These agents do all that they are told, for some seconds. */
  const settle = (...ids: string[]): string => {
    for (let turn = 0; turn < 40; turn++) {
      for (const id of ids) renewAs(id, 50);
      for (const { token, state: step } of state.copies)
        if (step === "leaving") commands.release(state, { token, hasFailed: false });
        else commands.loaded(state, { token });
    }
    return state.copies
      .map(({ model }) => model)
      .toSorted()
      .join("");
  };
  const vote = (name: string, replicas: number) =>
    commands.scale(state, {
      name,
      replicas,
      round: state.models.find((model) => model.name === name)!.round,
    });
  return { state, renewAs, settle, vote };
}

test("never two loads of one model, never more than an agent's memory, and all models are served in the end", async () => {
  const steps = fc.array(fc.tuple(fc.nat(6), fc.nat(2), fc.nat(400)), { maxLength: 80 });
  await fc.assert(
    fc.property(steps, (drawn) => {
      const { state, renewAs, settle, vote } = fleet();
      for (const [kind, which, number] of drawn) {
        const token = state.token - (number % 4);
        if (kind <= 2) renewAs("abc"[which]!, number, String(number % 50 === 0));
        else if (kind <= 4) commands.loaded(state, { token });
        else if (kind === 5) commands.release(state, { token, hasFailed: false });
        else vote("xyz"[which]!, 1 + (number % 3));
        const loading = state.copies.filter((copy) => copy.state === "loading").map(({ model }) => model);
        equal(new Set(loading).size, loading.length);
        equal(new Set(state.copies.map(({ model, agent }) => model + agent)).size, state.copies.length);
        for (const id of "abc")
          ok(state.copies.filter(({ agent }) => agent === id).length <= 2, `${id} has too many copies`);
      }
      expect(settle("a", "b")).toMatch(/^x+y+z+$/);
    }),
  );
});

test("a model that no agent lists is not placed", () => {
  const { state, settle } = fleet();
  const context = { proposer: "a", time: 1e12, index: 0, random: () => 0 };
  commands.renew(state, { life: "1", bytes: 20, models: ["z"] }, context);
  expect(settle("a")).toBe("z");
});

test("a silent agent loses its tokens, unless the whole group was silent", () => {
  const { state, renewAs, settle } = fleet();
  settle("a", "b", "c");
  const before = structuredClone(state.copies);
  renewAs("a", 3_600_000);
  expect(state.copies).toEqual(before);
  expect(settle("a", "b")).toBe("xyz");
  expect(commands.loaded(state, { token: before.find(({ agent }) => agent === "c")!.token })).toBe(false);
});

test("one vote adds replicas, three in a row take one away, and a round counts once", () => {
  const { state, settle, vote } = fleet();
  vote("x", 3);
  expect(commands.scale(state, { name: "x", round: 1, replicas: 1 })).toBe(false);
  expect(settle("a", "b", "c")).toBe("xxxyz");
  for (const replicas of [1, 1, 3, 1, 1]) vote("x", replicas);
  expect(state.models[0]?.replicas).toBe(3);
  vote("x", 1);
  expect(settle("a", "b", "c")).toBe("xxyz");
});

test("a spare copy gives way to a model without one, but only if that makes enough room", () => {
  const { state, settle, vote } = fleet();
  settle("a", "b");
  vote("x", 2);
  vote("y", 2);
  const full = settle("a", "b");
  expect(full).toHaveLength(4);
  commands.define(state, { name: "large", bytes: 20 });
  expect(settle("a", "b")).toBe(full);
  commands.define(state, { name: "w", bytes: 10 });
  expect(settle("a", "b")).toBe("wxyz");
});

test("the page of the exercise names every command of the placement", () => {
  const page = readFileSync(new URL("../docs/serving.md", import.meta.url), "utf8");
  expect(
    [...page.matchAll(/^\| `(\w+)\(/gm)]
      .map(([, name]) => name)
      .filter((name) => !["open", "cast", "setValue"].includes(name!)),
  ).toEqual(Object.keys(placement.commands));
});
