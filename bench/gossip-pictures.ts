/** How news spread, as pictures for the guides. */
import { mkdirSync, writeFileSync } from "node:fs";
import type { CrashDetection, UpdateSpread } from "../src/simulator/fleet/test-measures.ts";
import type { Loss, Size } from "./gossip-reference.ts";
import { lineChart, type Chart, type Curve } from "./line-chart.ts";

/** All runs with one fleet size and loss rate. */
export interface Measured<Kind> {
  readonly size: Size;
  readonly loss: Loss;
  readonly all: readonly Kind[];
}

const folder = new URL("../docs/images/", import.meta.url);
const colors: Readonly<Record<Size, string>> = { 128: "#2f81f7", 1000: "#d9730d", 10000: "#1a9e6b" };

export function drawSpread(
  waves: readonly Measured<UpdateSpread>[],
  deaths: readonly Measured<CrashDetection>[],
): void {
  mkdirSync(folder, { recursive: true });
  draw("gossip-news.svg", {
    title: "Who has heard the news",
    xLabel: "seconds since one agent said it",
    xTicks: [0, 0.5, 1, 1.5, 2, 2.5],
    curves: waves.map((one) =>
      curveOf(
        one,
        one.all.map(({ heardMs }) => heardMs),
      ),
    ),
  });
  draw("gossip-crash.svg", {
    title: "Who knows that an agent has crashed",
    xLabel: "seconds since then",
    xTicks: [0, 5, 10, 15, 20, 25],
    curves: deaths.map((one) =>
      curveOf(
        one,
        one.all.map(({ failedMs }) => failedMs),
      ),
    ),
  });
}

function draw(name: string, chart: Chart): void {
  writeFileSync(new URL(name, folder), lineChart(chart));
}

/** The cumulative distribution of these times, pooled over all runs, with a point for each percentile. */
function curveOf({ size, loss }: Measured<unknown>, runs: readonly (readonly number[])[]): Curve {
  const heardMs = Float64Array.from(runs.flat()).sort();
  const points = Array.from({ length: 101 }, (_, percent) => {
    const ms = heardMs[Math.round((percent / 100) * (heardMs.length - 1))] ?? 0;
    return [ms / 1000, percent / 100] as const;
  });
  const name = `${size.toLocaleString("en")} agents${loss === 0 ? "" : `, ${loss * 100} % lost`}`;
  return { name, color: colors[size], isDashed: loss > 0, points };
}
