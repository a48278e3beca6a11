/**
 * Checks that the simulator finds bugs: plants those of `bugs.mjs` one by one, and runs random seeds as `npm run sim` does until a check fails
 * (`npm run mutants`). No bug has special options. Exits with 1 if a bug is not found, unless that is expected.
 */
import { Command, InvalidArgumentError, Option } from "commander";
import { randomInt } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { called, mutants } from "./bugs.mjs";
import { changedSource, root, swarmProgram } from "./planting.mjs";
import { playSeeds } from "./swarm.mjs";
import { median, seenBefore, trackRecord, withResults } from "./track-record.mjs";

/** @typedef {import("./bugs.mjs").PlantedBug} PlantedBug */
/** @typedef {import("./track-record.mjs").Result} Result */

/** @param {number} least @returns {(text: string) => number} */
function wholeNumber(least) {
  return (text) => {
    const value = Number(text);
    if (/^\d+$/.test(text) && Number.isSafeInteger(value) && value >= least) return value;
    throw new InvalidArgumentError(`Give a whole number from ${least}.`);
  };
}

const program = new Command("npm run mutants --")
  .description(
    "Plants known bugs one by one, and plays fresh seeds of the usual swarm until a check sees something.",
  )
  .argument("[bugs...]", "only those of a pitfall, by its number, or with these words in their name")
  .option("--seeds <number>", "give up after so many seeds", wholeNumber(1), 10_000)
  .option("--seed <number>", "seeds from this one on, instead of fresh ones", wholeNumber(0))
  .option("--workers <number>", "processes that play", wholeNumber(1), availableParallelism())
  .addOption(
    new Option("--mechanism <name>", "the mechanism to simulate, for bugs that both have")
      .choices(["raft", "paxos"])
      .default("raft"),
  )
  .option("--write", "put what was found into docs/track-record.md")
  .option("--missing", "only bugs for which docs/track-record.md has no seed yet")
  .option("--json", "the same as one JSON text, and nothing else, on standard output")
  .addHelpText(
    "after",
    '\nExamples:\n  npm run mutants -- 14 "a repeat runs again"\n  npm run mutants -- --missing --write',
  )
  .parse();
/** @type {{ seeds: number, seed?: number, workers: number, mechanism: "raft" | "paxos", write?: true, missing?: true, json?: true }} */
const options = program.opts();

const recordPath = join(root, trackRecord);
const seen = seenBefore(readFileSync(recordPath, "utf8"));

const interrupted = new AbortController();
for (const signal of /** @type {const} */ (["SIGINT", "SIGTERM"])) {
  process.on(signal, () => {
    process.exitCode = signal === "SIGINT" ? 130 : 143;
    interrupted.abort();
  });
}

/** A progress line that is overwritten, only in a terminal. @param {string} text */
function showProgress(text) {
  if (process.stderr.isTTY)
    process.stderr.write(`\r\u001B[K${text.slice(0, (process.stderr.columns ?? 80) - 1)}`);
}

/** @param {string} line */
function say(line) {
  showProgress("");
  if (!options.json) console.log(line);
}

const original = await swarmProgram(undefined);

/** Whether the seed also fails without the planted bug, which means that we have found a real one. @param {number} seed @param {"raft" | "paxos" | "pbft" | "gossip"} mechanism */
async function failsAnyway(seed, mechanism) {
  const { signal } = interrupted;
  const found = await playSeeds(original, { first: seed, seedsMax: 1, workers: 1, mechanism, signal });
  if (found === undefined) return false;
  say(
    `✖ nothing is planted, and ${found.invariant} is violated: npm run sim -- --seed ${seed} --mechanism ${mechanism}`,
  );
  process.exitCode = 1;
  return true;
}

/** @param {PlantedBug} mutant @param {string} place @returns {Promise<Result>} */
async function play(mutant, place) {
  const { bug, pitfall, mechanism = options.mechanism } = mutant;
  if (changedSource(mutant) === undefined)
    throw new Error(`The original text of "${bug}" must occur exactly once in ${mutant.file}.`);
  const first = options.seed ?? randomInt(2 ** 47);
  const mutated = await swarmProgram(mutant);
  /** @param {number} from @returns {ReturnType<typeof playSeeds>} */
  const playOn = async (from) => {
    const before = from - first;
    const found = await playSeeds(mutated, {
      first: from,
      seedsMax: options.seeds - before,
      workers: options.workers,
      mechanism,
      signal: interrupted.signal,
      progress: (seeds) => showProgress(`${place} ${bug}: ${before + seeds} seeds`),
    });
    return found !== undefined && (await failsAnyway(found.seed, mechanism)) ? playOn(found.seed + 1) : found;
  };
  const found = await playOn(first);
  return {
    bug,
    pitfall,
    played: found === undefined ? options.seeds : found.seed - first + 1,
    ...(found && { check: found.invariant, seed: found.seed, detail: found.detail }),
  };
}

/** @param {Result} result */
function lineOf({ pitfall, bug, played, check, seed, unseen }) {
  const name = `${pitfall}: ${bug}`;
  if (unseen !== undefined) return `– ${name}: not in a simulation: ${unseen}`;
  if (check === undefined) return `✖ ${name}: survived ${played} seeds`;
  return `✔ ${name}: ${check}, after ${played} seeds (${seed})`;
}

const named = called(mutants, program.args);
if (named.length === 0) program.error(`error: there is no bug called ${program.args.join(", ")}`);
const asked = options.missing ? named.filter(({ bug }) => !seen.has(bug)) : named;
/** @type {Result[]} */
const results = [];
for (const [position, mutant] of asked.entries()) {
  const { bug, pitfall, unseen } = mutant;
  // oxlint-disable-next-line no-await-in-loop -- each bug uses all processors
  const result =
    unseen === undefined ? await play(mutant, `${position + 1}/${asked.length}`) : { bug, pitfall, unseen };
  if (interrupted.signal.aborted) break;
  results.push(result);
  say(lineOf(result));
}
showProgress("");

const caught = results.flatMap(({ check, played = 0 }) => (check === undefined ? [] : [played]));
const survivors = results.filter(({ check, unseen }) => check === undefined && unseen === undefined);
if (options.write) writeFileSync(recordPath, withResults(readFileSync(recordPath, "utf8"), mutants, results));
if (options.json) console.log(JSON.stringify({ median: median(caught), results }, undefined, 2));
const after = caught.length === 0 ? "" : `, after ${median(caught)} seeds in the median`;
say(`mutants: ${caught.length} caught${after}; ${survivors.length} survived`);
if (survivors.length > 0) process.exitCode ??= 1;
