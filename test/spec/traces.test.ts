/**
 * Goal: the models in `spec` describe these implementations. Method: we replay runs of a model on real cores,
 * message by message and crash by crash. After each step, both must match. The runs here were recorded;
 * `npm run spec` has new ones.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { test } from "vitest";
import { unpacked, type Step } from "../../tools/spec/traces.mjs";
import type { ClusterOptions } from "../../src/log/cluster/test-cluster.ts";
import { mechanism } from "../../src/log/cluster/test-mechanism.ts";
import { ModelledGroup } from "./cores.ts";
import { replay } from "./replay.ts";
import { someOf } from "../support/seeds.ts";

const folder = process.env["QUORATE_TRACES"] ?? fileURLToPath(new URL("../vectors", import.meta.url));

const models: Readonly<Record<typeof mechanism, readonly [string, ClusterOptions][]>> = {
  raft: [["raft", {}]],
  paxos: [
    ["paxos", {}],
    ["paxosFlexible", { quorums: { replicationQuorum: 1, electionQuorum: 3 } }],
  ],
};

test.each(models[mechanism])("real cores match the model %s, step by step", (model, options) => {
  const traces = unpacked(readFileSync(`${folder}/${model}-traces.jsonl.gz`)) as Step[][];
  for (const [at, steps] of someOf(traces).entries())
    replay(`run ${at + 1}`, steps, new ModelledGroup(options));
});
