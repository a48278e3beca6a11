/** The table of planted bugs in docs/track-record.md, with the check and the seed that found each. */

/**
 * @typedef {object} Result The result for one planted bug.
 * @property {string} bug
 * @property {number} pitfall
 * @property {number} [played] Number of seeds, including the one that failed.
 * @property {string} [check] The check that found it; undefined: none.
 * @property {number} [seed] The seed that failed.
 * @property {string} [detail]
 * @property {string} [unseen] Why no simulation can find it. Then we run none.
 */

export const trackRecord = "docs/track-record.md";
const begin = "<!-- planted bugs: written by `npm run mutants -- --write` -->";
const end = "<!-- end of planted bugs -->";

/** The current rows, by name of the bug. @param {string} document */
export function plantedRows(document) {
  const table = document.split(begin)[1]?.split(end)[0] ?? "";
  return new Map([...table.matchAll(/^\| (.+?) \| .+ \|$/gm)].slice(1).map(([row, bug = ""]) => [bug, row]));
}

/** Undefined for an empty list. @param {readonly number[]} numbers */
export function median(numbers) {
  const rising = numbers.toSorted((a, b) => a - b);
  const [below, above] = [rising[(rising.length - 1) >> 1], rising[rising.length >> 1]];
  return below === undefined || above === undefined ? undefined : (below + above) / 2;
}

/** How many bugs were found, and how fast. @param {readonly string[]} rows */
function summary(rows) {
  const seeds = rows.flatMap((row) => /\| (\d+) \| \d+ \|$/.exec(row)?.[1] ?? []).map(Number);
  const worst = Math.max(...seeds).toLocaleString("en");
  return `${seeds.length} of these ${rows.length} bugs are seen: after ${median(seeds)} seeds in the median, and ${worst} at most.`;
}

/** The bugs that were already found. @param {string} document */
export function seenBefore(document) {
  const rows = [...plantedRows(document)].filter(([, row]) => /\| \d+ \|$/.test(row));
  return new Set(rows.map(([bug]) => bug));
}

/**
 * Returns the document with these results. Bugs without a new result keep their rows.
 * @param {string} document @param {readonly import("./bugs.mjs").PlantedBug[]} mutants @param {readonly Result[]} results
 */
export function withResults(document, mutants, results) {
  const before = plantedRows(document);
  const rows = mutants.map(({ bug, pitfall, unseen }) => {
    const result = results.find((one) => one.bug === bug);
    if (unseen !== undefined) return `| ${bug} | ${pitfall} | not in a simulation: ${unseen} | | |`;
    if (result === undefined) return before.get(bug) ?? `| ${bug} | ${pitfall} | not tried yet | | |`;
    const { played, check = "nothing yet", seed = "" } = result;
    return `| ${bug} | ${pitfall} | ${check} | ${played} | ${seed} |`;
  });
  const [head = "", rest = ""] = document.split(begin);
  const [, tail = ""] = rest.split(end);
  const table = ["| planted bug | pitfall | seen by | seeds | seed |", "|---|---|---|---|---|", ...rows];
  return `${head}${begin}\n\n${summary(rows)}\n\n${table.join("\n")}\n\n${end}${tail}`;
}
