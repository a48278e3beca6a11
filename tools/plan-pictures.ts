/** Draws the two curves of `docs/which-mechanism.md` from the planner's formulas. `npm run pictures` calls it. */
import { writeFileSync } from "node:fs";
import { lineChart } from "../bench/line-chart.ts";
import { atLeastErr } from "../src/planner/chances.ts";
import { plan } from "../src/planner/index.ts";

const colors = ["#2b7bd6", "#d9730d", "#2e9e5b"];
const odd = [1, 3, 5, 7, 9, 11, 13, 15];
const roundTrips = [0, 10, 20, 30, 40, 50];

function draw(name: string, chart: Parameters<typeof lineChart>[0]): void {
  writeFileSync(new URL(`../docs/images/${name}.svg`, import.meta.url), lineChart(chart));
}

draw("plan-voters", {
  title: "How often a majority is wrong, as a share of one voter's errors (20 %)",
  xLabel: "voters",
  xTicks: odd,
  curves: [0, 0.1, 0.3].map((together, at) => ({
    name: together === 0 ? "independent errors" : `together by ${together}`,
    color: colors[at]!,
    isDashed: at === 1,
    points: odd.map((voters) => [
      voters,
      atLeastErr((voters + 1) / 2, { voters, errorRate: 0.2, together }) / 0.2,
    ]),
  })),
});

draw("plan-delay", {
  title: "What waiting costs, as a share of what disagreement costs with gossip (0.1; a second costs 0.5)",
  xLabel: "round trip, ms",
  xTicks: roundTrips,
  curves: (["crash", "lies"] as const).map((faults, at) => ({
    name: faults === "crash" ? "Raft, 3 members" : "PBFT, 4 members",
    color: colors[at]!,
    isDashed: at === 1,
    points: roundTrips.map((roundTripMs) => {
      const planned = plan(
        { disagreement: Infinity, delayPerSecond: 0.5, faults },
        { roundTripMs, syncMs: 2 },
      );
      return [roundTripMs, planned.kind === "plan" ? planned.cost / ((0.1 * 2) / 3) : 0];
    }),
  })),
});
