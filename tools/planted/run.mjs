/**
 * Plants each bug of docs/pitfalls.md, and checks that its test fails: `npm run planted`. `npm run planted -- 24 "page cache"` selects bugs by the
 * number of their pitfall or by words in their name. Files on disk don't change. Exits with 1 unless each test fails with its bug and passes without, or if the text of a bug no
 * longer occurs in the code.
 */
import { join } from "node:path";
import { createVitest } from "vitest/node";
import { called, plantedBugs } from "./bugs.mjs";
import { changedSource, root } from "./planting.mjs";

/** @typedef {import("./bugs.mjs").PlantedBug} PlantedBug */

const words = process.argv.slice(2).filter((word) => word !== "--list");
const asked = called(plantedBugs, words);
if (process.argv.includes("--list")) {
  for (const { pitfall, bug, test, title } of asked) console.log(`${pitfall}: ${bug}\n    ${test}: ${title}`);
  process.exit(0);
}
if (asked.length === 0) {
  console.error(`planted: there is no bug called ${words.join(", ")}`);
  process.exit(2);
}

/** The bug that is in the code now. @type {PlantedBug | undefined} */
let planted;
/** @type {import("vite").Plugin} */
const planting = {
  name: "planted-bug",
  enforce: "pre",
  load: (id) => (planted && id === join(root, planted.file) ? changedSource(planted) : undefined),
};
process.env["QUORATE_SEEDS"] = "all";
// One instance for all bugs, so that it compiles only the changed file again. Each run has a new worker.
const vitest = await createVitest(
  // The cache on disk must neither hide a bug nor keep one.
  { root, watch: false, fsModuleCache: false, project: "!paxos", reporters: [{}] },
  { plugins: [planting] },
);
await vitest.standalone();

/** Runs a bug's test, with `change` planted. @param {PlantedBug} bug @param {PlantedBug | undefined} change */
async function resultsOf({ file, test, title, mechanism = "raft" }, change) {
  planted = change;
  vitest.invalidateFile(join(root, file));
  // This selects the mechanism for tests that run with each.
  process.env["QUORATE_MECHANISM"] = mechanism;
  vitest.setGlobalTestNamePattern(RegExp.escape(title));
  const specifications = await vitest.globTestSpecifications([test]);
  await vitest.runTestSpecifications(specifications);
  const modules = specifications.flatMap(({ testModule }) => testModule ?? []);
  // If a file does not load or a hook fails, its tests are skipped, and have no error of their own.
  for (const suite of modules.flatMap((module) => [module, ...module.children.allSuites()]))
    for (const { message } of suite.errors()) console.error(`${test}: ${message}`);
  const tests = modules.flatMap((module) => [...module.children.allTests()]);
  return tests.filter(({ name }) => name === title).map((one) => one.result());
}

/** The result for a bug: `caught`, or why not. @param {PlantedBug} bug */
async function outcome(bug) {
  if (changedSource(bug) === undefined) return `its original text must occur exactly once in ${bug.file}`;
  const results = await resultsOf(bug, bug);
  const errors = results.flatMap((result) => result.errors ?? []);
  const without = (await resultsOf(bug, undefined)).map(({ state }) => state);
  if (without.includes("failed")) return "its test also fails without it";
  if (!without.includes("passed")) return "no test of that title ran";
  if (errors.some(({ name }) => name === "ReferenceError"))
    return "it uses a name that the code does not have";
  if (errors.length > 0) return "caught";
  const hasEnded = results.length > 0 && results.every(({ state }) => state === "passed");
  return hasEnded ? "survived" : "its test did not end: the file did not load, or the worker died";
}

let missed = 0;
for (const bug of asked) {
  // oxlint-disable-next-line no-await-in-loop -- one bug at a time
  const verdict = await outcome(bug);
  if (verdict !== "caught") missed += 1;
  console.log(`${verdict === "caught" ? "✔" : "✖"} ${bug.pitfall}: ${bug.bug}: ${verdict}`);
}
await vitest.close();
console.log(missed === 0 ? "planted: every bug was caught" : `planted: ${missed} were not caught`);
process.exit(missed === 0 ? 0 : 1);
