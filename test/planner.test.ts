/** Goal: the planner predicts what the production cores do. Method: the simulator, with fixed seeds and the same delays. */
import { expect, test } from "vitest";
import { type Compared, drawYeses, judgement, planned, risksBeside } from "../bench/planner-figures.ts";
import {
  simulatedGossip,
  simulatedLog,
  simulatedOpinions,
  simulatedPbft,
} from "../bench/planner-simulated.ts";
import { agentId } from "../src/core/ids.ts";
import { Prng } from "../src/core/prng.ts";
import { foundersOf } from "../src/driver/group-options.ts";
import { usualMeasured } from "../src/planner/stakes.ts";

/** The risks measured on `count` random proposals, each of which passes at the planned threshold. */
function drawnRisks(count: number): Compared {
  const [choice, prng] = [planned({ judgement }, usualMeasured), new Prng(1)];
  const passes = (_: unknown, number: number): boolean =>
    drawYeses(number, prng).filter(Boolean).length >= choice.threshold!;
  return risksBeside(choice, Array.from({ length: count }, passes));
}

/** A few decisions can't measure a risk. So we check that a group passes the right proposals, and draw many more without it. */
function opinions(mechanism: "voting" | "attestation"): Compared {
  const compared = simulatedOpinions(mechanism, 40);
  expect(compared).toMatchObject(drawnRisks(80));
  return { ...compared, ...drawnRisks(50_000) };
}

test.each<[string, () => Compared]>([
  ["Raft", () => simulatedLog({}, 200)],
  ["Multi-Paxos", () => simulatedLog({ deadlineMs: 61 }, 200, 20)],
  ["PBFT", () => simulatedPbft(4, 100)],
  ["gossip", () => simulatedGossip(32, 30)],
  ["gossip among three", () => simulatedGossip(3, 60)],
  ["votes", () => opinions("voting")],
  ["attestations", () => opinions("attestation")],
])("the planner predicts times, messages and risks of %s", (name, compare) => {
  for (const [figure, [predicted, found]] of Object.entries(compare())) {
    // So few runs give only a rough p99. The planner ignores that gossip also travels on pings, and that the two writes of
    // answers overlap a little.
    const isRough = figure === "p99 ms" || (/gossip|votes|attestations/.test(name) && figure === "p50 ms");
    const isClose = Math.abs(found - predicted) <= predicted * (isRough ? 0.3 : 0.07);
    expect({ figure, predicted, found, isClose }).toMatchObject({ isClose: true });
  }
});

test("agents found a group with the write quorum that the planner has chosen", () => {
  const { mechanism, members, threshold } = planned(
    { deadlineMs: 61 },
    { ...usualMeasured, roundTripMs: 20 },
  );
  const voters = Array.from({ length: members }, (_, at) => agentId(`agent_${at}`));
  const { quorums } = foundersOf(mechanism, voters, { replicationQuorum: threshold });
  expect(quorums).toMatchObject({ replicationQuorum: threshold });
});
