/**
 * Checks that each planted bug names a test that exists: `node tools/planted/titles.mjs REPORT...`, with vitest's JSON reports of all tests.
 * Many titles come from tables, so the sources can't tell. `npm run planted` finds a renamed test too, but takes a quarter of an hour.
 */
import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { plantedBugs } from "./bugs.mjs";
import { root } from "./planting.mjs";

const known = new Set();
for (const file of process.argv.slice(2)) {
  const { testResults } = /** @type {import("vitest/node").JsonTestResults} */ (
    JSON.parse(readFileSync(file, "utf8"))
  );
  for (const { name, assertionResults } of testResults)
    for (const { title } of assertionResults) known.add(`${relative(root, name)}: ${title}`);
}
const lost = plantedBugs.filter(({ test, title }) => !known.has(`${test}: ${title}`));
for (const { bug, test, title } of lost) console.error(`"${bug}" names a test that ${test} lacks: ${title}`);
process.exitCode = lost.length === 0 ? 0 : 1;
