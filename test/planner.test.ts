/** Goal: the planner predicts what the production cores do. Method: the simulator, with fixed seeds and the same delays. */
import { expect, test } from "vitest";
import {
  type Compared,
  simulatedGossip,
  simulatedLog,
  simulatedPbft,
  simulatedVotes,
} from "../bench/planner-simulated.ts";

test.each<[string, () => Compared]>([
  ["Raft", () => simulatedLog("raft", 3, 2, 200)],
  ["Multi-Paxos", () => simulatedLog("paxos", 5, 2, 200)],
  ["PBFT", () => simulatedPbft(4, 100)],
  ["gossip", () => simulatedGossip(32, 30)],
  ["votes", () => simulatedVotes({ wrong: 3, missed: 1, voters: 5, errorRate: 0.2, together: 0.3 }, 5000)],
])("the planner predicts times, messages and risks of %s", (name, compare) => {
  for (const [figure, [predicted, found]] of Object.entries(compare())) {
    // These few runs say little of the slowest percent, and gossip also travels on pings, which the planner leaves out.
    const isRough = figure === "p99 ms" || (name === "gossip" && figure === "p50 ms");
    const isClose = Math.abs(found / predicted - 1) < (isRough ? 0.3 : 0.07);
    expect({ figure, predicted, found, isClose }).toMatchObject({ isClose: true });
  }
});
