/**
 * Goal: the PBFT model in `spec` describes this implementation. Method: we replay runs of the model on real members,
 * including the liar's messages. After each step, states and sent messages must match. The runs here were
 * recorded; `npm run spec` has new ones.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import type { MemberStep } from "../../../tools/spec/pbft-traces.mjs";
import { unpacked } from "../../../tools/spec/traces.mjs";
import { textOf } from "./dictionary.ts";
import { ModelledMembers } from "./members.ts";
import { someOf } from "../../support/seeds.ts";

const folder = process.env["QUORATE_TRACES"] ?? fileURLToPath(new URL("../../vectors", import.meta.url));

test("real members of a PBFT group match the model, step by step", () => {
  const traces = unpacked(readFileSync(`${folder}/pbft-traces.jsonl.gz`)) as MemberStep[][];
  for (const [at, steps] of someOf(traces).entries()) replay(`run ${at + 1}`, steps);
});

function replay(name: string, steps: readonly MemberStep[]): void {
  const members = new ModelledMembers();
  for (const [at, step] of steps.entries()) {
    try {
      compare(step, members);
    } catch (error) {
      throw new Error(`${name}, step ${at + 1}, ${step.id}: ${textOf(step.step)}`, { cause: error });
    }
  }
}

function compare(step: MemberStep, members: ModelledMembers): void {
  const said = members.take(step);
  expect(members.view(step.id)).toEqual(step.after);
  expect(said.map(textOf).toSorted()).toEqual(step.said.map(textOf).toSorted());
}
