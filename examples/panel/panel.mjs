// Five small language models add two-digit numbers, each with errors of its own. What is their vote worth?
// npm install --omit=optional && node panel.mjs
import { fileURLToPath } from "node:url";
import { loadModel, toggleNativeLog } from "@fugood/llama.node";
import { createPanel, worthOfVotes } from "quorate";

const names = ["add1", "add2", "add3", "add4", "add5"];
const threeDigits = (number) => String(number).padStart(3, "0");
const choices = Array.from({ length: 199 }, (_, sum) => threeDigits(sum));

await toggleNativeLog(false);
const models = new Map();
for (const name of names) await load(name);

/** Every 29th of the 10,000 sums: 345 of them. */
const sums = Array.from({ length: 345 }, (_, at) => [Math.floor((at * 29) / 100), (at * 29) % 100]);
const past = [];
for (const [a, b] of sums) {
  const question = `${String(a).padStart(2, "0")}+${String(b).padStart(2, "0")}=`;
  const said = {};
  for (const name of names) said[name] = await answer(name, question);
  past.push({ question, right: threeDigits(a + b), said });
}

// The first 100 sums say how good each model is. The others are the test.
const [known, test] = [past.slice(0, 100), past.slice(100)];
const { voters } = worthOfVotes(known);
const weights = Object.fromEntries(voters.map(({ voter, votes, errors }) => [voter, logOdds(votes, errors)]));

const percent = (part, whole) => `${((100 * part) / whole).toFixed(1)} %`;
for (const name of names) {
  const right = test.filter(({ right, said }) => said[name] === right).length;
  console.log(`${name} alone`.padEnd(24), percent(right, test.length));
}
await show("majority", {});
await show("weighted majority", { weights });
await show("at least four of five", { rule: { atLeast: [4, 5] } });
const { independentVoters } = worthOfVotes(test);
console.log(`The five are worth ${independentVoters.toFixed(1)} independent voters.`);
// We release no model: if the library takes one for busy (see `answer`), `release` writes to freed memory.

async function show(title, options) {
  let [right, decided, asked] = [0, 0, 0];
  for (const vote of test) {
    const voters = Object.fromEntries(names.map((name) => [name, async () => vote.said[name]]));
    const outcome = await createPanel({ choices, voters, ...options }).ask(vote.question);
    asked += outcome.asked.length;
    if (outcome.kind === "chosen") decided += 1;
    if (outcome.kind === "chosen" && outcome.choice === vote.right) right += 1;
  }
  const calls = (asked / test.length).toFixed(1);
  console.log(
    title.padEnd(24),
    `${percent(right, decided)} right, ${percent(decided, test.length)} decided, ${calls} models asked`,
  );
}

/** The best weight of a voter with this share of errors, in whole numbers (Nitzan and Paroush, 1982). */
function logOdds(votes, errors) {
  const wrong = (errors + 1) / (votes + 2);
  return Math.max(1, Math.round(10 * Math.log((1 - wrong) / wrong)));
}

async function answer(name, prompt) {
  try {
    return (await models.get(name).completion({ prompt, n_predict: 3, temperature: 0, top_k: 1 })).text;
  } catch (error) {
    // The library may report a model as busy after it has answered. To load it again takes a few milliseconds.
    if (!/in progress/.test(error.message)) throw error;
    await load(name);
    return answer(name, prompt);
  }
}

async function load(name) {
  const model = fileURLToPath(new URL(`models/${name}.gguf`, import.meta.url));
  models.set(name, await loadModel({ model, n_ctx: 32, n_threads: 1 }));
}
