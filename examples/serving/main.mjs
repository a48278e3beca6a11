// Four inference agents, and the `openai` client while they are killed. With --stay they serve until Ctrl-C instead.
import { setTimeout as sleep } from "node:timers/promises";
import OpenAI from "openai";
import { startFleet } from "./fleet.mjs";

for (const [name, number] of Object.entries({ SIGHUP: 1, SIGINT: 2, SIGTERM: 15 }))
  process.once(name, () => process.exit(128 + number));
const step = (/** @type {string} */ text) => console.log(`\n▸ ${text}`);
/** @type {Map<string, Set<string>>} */
const copies = new Map();

step("Four agents start. Each has 4 MB for models; the log says who loads which.");
const agents = await startFleet(["a", "b", "c", "d"], ({ agent, kind, model, token, replicas, why }) => {
  const holders = copies.get(model) ?? new Set();
  copies.set(model, holders);
  if (kind === "loaded") holders.add(agent);
  if (kind === "unloaded") holders.delete(agent);
  if (kind === "voted")
    console.log(`  the agents vote for ${replicas ?? "the present"} replicas of ${model}`);
  else if (kind !== "loading")
    console.log(`  ${agent} has ${kind} ${model} (token ${token})${why === undefined ? "" : `: ${why}`}`);
});
const living = () => agents.filter(({ child }) => !child.killed);
const client = (at = 0) =>
  new OpenAI({ baseURL: `${living()[at % living().length]?.url}/v1`, apiKey: "unused", maxRetries: 0 });
/** @type {(at?: number) => Promise<string>} */
const add = async (at) => {
  const { data, response } = await client(at)
    .chat.completions.create({
      model: "adder",
      messages: [{ role: "user", content: "07+35=" }],
      max_tokens: 3,
      temperature: 0,
    })
    .withResponse();
  return `07+35=${data.choices[0]?.message.content}, by ${response.headers.get("x-served-by")}`;
};
const verse = { model: "kjv", messages: [{ role: /** @type {const} */ ("user"), content: "And God said" }] };
await Promise.all([
  add(),
  client().chat.completions.create({ ...verse, max_tokens: 1 }),
  client().embeddings.create({ model: "kjv-embeddings", input: "x" }),
]);

if (process.argv.includes("--stay"))
  console.log(`\nThe OpenAI API is at ${agents.map(({ url }) => `${url}/v1`).join(", ")}. Ctrl-C ends it.`);
else {
  await ask();
  await scale();
  await kill();
  process.exit();
}

async function ask() {
  step("The openai client asks any of them.");
  console.log(`  models: ${(await client().models.list()).data.map(({ id }) => id).join(", ")}`);
  console.log(`  ${await add()}`);
  process.stdout.write("  And God said");
  for await (const chunk of await client().chat.completions.create({
    ...verse,
    max_tokens: 20,
    temperature: 0,
    stream: true,
  }))
    process.stdout.write(chunk.choices[0]?.delta.content?.replaceAll("\n", " ") ?? "");
  const { data } = await client().embeddings.create({ model: "kjv-embeddings", input: "In the beginning" });
  console.log(`\n  an embedding of ${data[0]?.embedding.length} numbers`);
}

async function scale() {
  step("Twelve callers want verses at once, until there is a second replica.");
  const endsAtMs = performance.now() + 30_000;
  const callers = Array.from({ length: 12 }, async (_, at) => {
    while (copies.get("kjv")?.size === 1 && performance.now() < endsAtMs)
      await client(at).chat.completions.create({ ...verse, max_tokens: 40 });
  });
  await Promise.all(callers);
  if (copies.get("kjv")?.size === 1) throw new Error("There is no second replica after 30 s.");
}

async function kill() {
  const holder = () => living().find(({ id }) => copies.get("adder")?.has(id));
  step(`kill -9 of ${holder()?.id}, the only agent that has the adder.`);
  holder()?.child.kill("SIGKILL");
  const killedAtMs = performance.now();
  console.log(`  ${await add()}, after ${((performance.now() - killedAtMs) / 1000).toFixed(1)} s`);
  await sleep(500);
  const other = living().find((agent) => agent !== holder());
  step(
    `kill -9 of ${other?.id}, too. Two of four are no quorum: nothing is placed, but requests are still routed.`,
  );
  other?.child.kill("SIGKILL");
  await sleep(1000);
  for (const [at, { id }] of living().entries()) console.log(`  through ${id}: ${await add(at)}`);
}
