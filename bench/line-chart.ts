/** Curves as an SVG picture for a page that may be light or dark: no background, and colours that stand out from either. */

export interface Curve {
  readonly name: string;
  readonly color: string;
  readonly isDashed: boolean;
  /** From left to right. */
  readonly points: readonly (readonly [x: number, y: number])[];
}

export interface Chart {
  readonly title: string;
  readonly xLabel: string;
  /** The last one is the right edge. */
  readonly xTicks: readonly number[];
  /** Their y values are shares from 0 to 1, which we label as percentages. */
  readonly curves: readonly Curve[];
}

const [width, height] = [720, 380];
const plot = { left: 52, right: 700, top: 70, bottom: 330 };
/** A middle grey, readable on white and on black. */
const textColor = "#797c80";
const gridColor = "#797c8055";

export function lineChart({ title, xLabel, xTicks, curves }: Chart): string {
  const xMax = xTicks.at(-1) ?? 1;
  const across = (x: number): string => (plot.left + (x / xMax) * (plot.right - plot.left)).toFixed(1);
  const up = (share: number): string => (plot.bottom - share * (plot.bottom - plot.top)).toFixed(1);
  const rows = [0, 0.25, 0.5, 0.75, 1].map(
    (share) =>
      `<path class="grid" d="M${plot.left} ${up(share)}H${plot.right}"/>` +
      `<text x="${plot.left - 8}" y="${Number(up(share)) + 4}" text-anchor="end">${share * 100} %</text>`,
  );
  const columns = xTicks.map(
    (x) => `<text x="${across(x)}" y="${plot.bottom + 20}" text-anchor="middle">${x}</text>`,
  );
  const lines = curves.map(({ color, isDashed, points }) => {
    const path = points.map(([x, y]) => `${across(x)} ${up(y)}`).join("L");
    return `<path class="curve" stroke="${color}"${isDashed ? dashes : ""} d="M${path}"/>`;
  });
  return `${[
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">`,
    `<title>${title}</title>`,
    "<style>",
    `text { font: 13px system-ui, "DejaVu Sans", sans-serif; fill: ${textColor}; }`,
    `.grid { stroke: ${gridColor}; }`,
    ".title { font-weight: 600; }",
    ".curve { fill: none; stroke-width: 2.2; stroke-linejoin: round; }",
    "</style>",
    `<text x="${plot.left}" y="20" class="title">${title}</text>`,
    ...curves.map(key),
    ...rows,
    ...columns,
    `<text x="${(plot.left + plot.right) / 2}" y="${plot.bottom + 42}" text-anchor="middle">${xLabel}</text>`,
    ...lines,
    "</svg>",
  ].join("\n")}\n`;
}

const dashes = ' stroke-dasharray="6 4"';
const keysPerColumn = 2;

/** The curve's entry in the legend, above the plot. */
function key({ name, color, isDashed }: Curve, place: number): string {
  const x = plot.left + Math.floor(place / keysPerColumn) * 216;
  const y = 40 + (place % keysPerColumn) * 18;
  return (
    `<path class="curve" stroke="${color}"${isDashed ? dashes : ""} d="M${x} ${y - 4}h28"/>` +
    `<text x="${x + 36}" y="${y}">${name}</text>`
  );
}
