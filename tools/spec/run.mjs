/**
 * Checks the models in `spec`: `npm run spec`. Random runs must not violate an invariant, runs of models with errors must, and the real cores must do
 * the same as the models. `-- --runs 5000` uses more runs, `-- --seed 123` repeats earlier ones. `-- --record` only writes the few runs that are
 * replayed with the other tests. `-- --changed` skips the errors if `spec/flaws.sha256` says that they were found in these very models.
 * `-- --one` makes new runs of only one model, which the seed picks: Quint takes a quarter of a minute to load each on a slow machine.
 */
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { flaws } from "./flaws.mjs";
import { memberStepsOf } from "./pbft-traces.mjs";
import { packed, stepsOf } from "./traces.mjs";

/** @typedef {{ readonly isFine: boolean, readonly output: string }} Outcome */

const root = fileURLToPath(new URL("../..", import.meta.url));
const spec = join(root, "spec");
const scratch = join(root, ".cache/spec");
const flawsFound = join(spec, "flaws.sha256");
const quint = join(spec, "node_modules/@informalsystems/quint/dist/src/cli.js");
/** File, steps per run, and the function that extracts the steps to replay. @typedef {[string, number, (text: string) => readonly unknown[]]} Model */
/** @type {Readonly<Record<string, Model>>} */
const models = {
  raft: ["raft.qnt", 30, stepsOf],
  paxos: ["paxos.qnt", 30, stepsOf],
  paxosFlexible: ["paxos.qnt", 30, stepsOf],
  pbft: ["pbft.qnt", 20, memberStepsOf],
};
/** With this seed the errors show within seconds. Others may need more than a thousand runs. */
const seedOfFlaws = 424_242;
/** From this many runs on, an observation that no run reached is a failure. */
const runsToCover = 120;
let failures = 0;

/** @param {string} name @param {Outcome} outcome */
function report(name, { isFine, output }) {
  console.log(`${isFine ? "✔" : "✖"} ${name}`);
  if (isFine) return;
  failures += 1;
  console.log(output);
}

/** @param {readonly string[]} args @param {string} cwd @param {Record<string, string>} env @returns {Promise<Outcome>} */
function run(args, cwd, env = {}) {
  const options = { cwd, env: { ...process.env, ...env }, maxBuffer: 1 << 28 };
  return new Promise((resolve) => {
    execFile(process.execPath, args, options, (error, stdout, stderr) => {
      resolve({ isFine: error === null, output: `${stdout}${stderr}` });
    });
  });
}

/**
 * Runs a model. We only print the result: Quint exits without waiting for its output, so the end of a long one may get lost.
 * @param {string} folder @param {string} model @param {Record<string, string | number>} options
 */
function simulate(folder, model, options) {
  const [file] = /** @type {Model} */ (models[model]);
  const asked = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
  return run(
    [
      "--min-semi-space-size=32",
      "--max-semi-space-size=32",
      quint,
      "run",
      file,
      `--main=${model}`,
      "--backend=typescript",
      "--verbosity=1",
      ...asked,
    ],
    folder,
  );
}

/**
 * Saves some hundred runs to `target` for the replay; more are not useful. A warning of Quint means that the runs covered too
 * little. A few runs do so by chance, so we double them, and fail if the warning stays.
 * @param {string} model @param {number} seed @param {number} runs @param {string} target @returns {Promise<void>}
 */
async function checkModel(model, seed, runs, target) {
  const folder = join(scratch, model);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  const [, stepsMax, replayed] = /** @type {Model} */ (models[model]);
  const traces = { "n-traces": Math.min(runs, 300), "out-itf": join(folder, "{seq}.itf.json") };
  const { output } = await simulate(spec, model, {
    seed,
    "max-samples": runs,
    "max-steps": stepsMax,
    ...traces,
  });
  if (output.includes("[warning]") && runs < runsToCover) return checkModel(model, seed, 2 * runs, target);
  const isFine = output.includes("[ok]");
  report(`${model}: the invariants hold`, { isFine, output });
  if (!isFine) return;
  const recorded = readdirSync(folder).map((path) => replayed(readFileSync(join(folder, path), "utf8")));
  writeFileSync(tracesFile(target, model), packed(recorded));
}

/** @param {string} folder @param {string} model */
function tracesFile(folder, model) {
  return join(folder, `${model}-traces.jsonl.gz`);
}

async function replay() {
  const vitest = [join(root, "node_modules/vitest/vitest.mjs"), "run", "test/spec"];
  report(
    "the real cores do what the models did",
    await run(vitest, root, { QUORATE_TRACES: scratch, QUORATE_SEEDS: "all" }),
  );
}

/** @param {import("./flaws.mjs").Flaw} flaw @param {number} at */
async function breakRule({ model, flaw, file, text, becomes }, at) {
  const name = `${model}: an invariant is violated if ${flaw}`;
  const pieces = readFileSync(join(spec, file), "utf8").split(text);
  if (pieces.length !== 2) {
    report(name, { isFine: false, output: `The rule is not once in ${file}.` });
    return;
  }
  const folder = join(scratch, `flaw-${at}`);
  mkdirSync(folder);
  for (const path of readdirSync(spec))
    if (path.endsWith(".qnt")) cpSync(join(spec, path), join(folder, path));
  writeFileSync(join(folder, file), pieces.join(becomes));
  const options = { seed: seedOfFlaws, "max-samples": 3000, "max-steps": 12, step: "stride" };
  const { output } = await simulate(folder, model, options);
  report(name, { isFine: output.includes("[violation]"), output });
}

/** Runs with errors have a fixed seed, so they depend only on the models, on Quint's version, and on the scripts here. */
function hashOfFlawRuns() {
  const inSpec = readdirSync(spec).filter((name) => name.endsWith(".qnt") || name === "package-lock.json");
  const paths = [
    ...inSpec.toSorted().map((name) => `spec/${name}`),
    "tools/spec/flaws.mjs",
    "tools/spec/run.mjs",
  ];
  const hash = createHash("sha256");
  for (const path of paths) hash.update(readFileSync(join(root, path)));
  return `${hash.digest("hex")}\n`;
}

/** Runs as many checks at a time as there are processors. @param {readonly (() => Promise<void>)[]} checks */
async function all(checks) {
  const waiting = checks.values();
  const work = async () => {
    // oxlint-disable-next-line no-await-in-loop -- other workers run at the same time
    for (const check of waiting) await check();
  };
  await Promise.all(Array.from({ length: availableParallelism() }, work));
}

const { values } = parseArgs({
  options: {
    seed: { type: "string" },
    runs: { type: "string" },
    record: { type: "boolean" },
    changed: { type: "boolean" },
    one: { type: "boolean" },
  },
});
// `npm ls` fails if Quint is missing, or has another version than `package.json` names.
if (spawnSync("npm", ["ls"], { cwd: spec }).status !== 0)
  execFileSync("npm", ["ci"], { cwd: spec, stdio: "inherit" });
rmSync(scratch, { recursive: true, force: true });
mkdirSync(scratch, { recursive: true });
const names = Object.keys(models);
const vectors = join(root, "test/vectors");
if (values.record === true) {
  await all(names.map((model) => () => checkModel(model, 1, 60, vectors)));
} else {
  const seed = Number(values.seed ?? Date.now());
  const runs = Number(values.runs ?? 60);
  const hash = hashOfFlawRuns();
  const isKnown = values.changed === true && readFileSync(flawsFound, "utf8") === hash;
  if (isKnown) console.log(`– ${flaws.length} errors: found before, and nothing has changed`);
  const picked = values.one === true ? names.filter((_, at) => at === seed % names.length) : names;
  for (const model of names.filter((name) => !picked.includes(name)))
    cpSync(tracesFile(vectors, model), tracesFile(scratch, model));
  await all([
    ...picked.map((model) => () => checkModel(model, seed, runs, scratch)),
    ...(isKnown ? [] : flaws.map((flaw, at) => () => breakRule(flaw, at))),
  ]);
  if (failures === 0) writeFileSync(flawsFound, hash);
  await replay();
  console.log(`spec: ${failures === 0 ? "all is well" : `${failures} failed`}, with seed ${seed}`);
}
process.exitCode = failures === 0 ? 0 : 1;
