/** Text tables. Columns of numbers are aligned to the right, and empty ones are left out. */
import { type Paint, plain } from "./colours.ts";
import { padded, paddedLeft, visibleLength } from "./width.ts";

/** A number, or several, with or without units: `1,003`, `0.84 s`, `3 entries, 12 ms`. */
const quantity = /^\d[\d,.]*( [\w ,.]+)?$/;

/** The titles, then the rows; nothing without rows. Columns are separated by two spaces. `paint`: for the titles. */
export function tableLines(
  titles: readonly string[],
  rows: readonly (readonly string[])[],
  paint: Paint = plain,
): string[] {
  const columns = titles.flatMap((title, at) => {
    const cells = rows.map((row) => row[at] ?? "");
    const filled = cells.filter((cell) => cell !== "");
    if (filled.length === 0) return [];
    const pad = filled.every((cell) => quantity.test(cell)) ? paddedLeft : padded;
    const width = cells.reduce((widest, cell) => Math.max(widest, visibleLength(cell)), visibleLength(title));
    return [[title, ...cells].map((cell) => pad(cell, width))];
  });
  const [head = "", ...lines] = ["", ...rows].map((_, at) =>
    columns
      .map((cells) => cells[at])
      .join("  ")
      .trimEnd(),
  );
  return rows.length === 0 ? [] : [paint("dim", head), ...lines];
}
