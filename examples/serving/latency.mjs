// What the gateway adds to a request: a server that answers at once, called directly and through agents, in turns.
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startFleet } from "./fleet.mjs";

const [warmUp, count] = [5000, 5000];
const server = createServer((asked, response) => void asked.resume().on("end", () => response.end("{}")));
await once(server.listen(0, "127.0.0.1"), "listening");
const direct = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
const folder = mkdtempSync(join(tmpdir(), "quorate-latency-"));
writeFileSync(join(folder, "models.json"), JSON.stringify([{ name: "quick", url: `${direct}/v1` }]));
let holder = "";
const agents = await startFleet(["a", "b", "c", "d"], ({ agent }) => void (holder ||= agent), [
  "--models",
  join(folder, "models.json"),
]);
rmSync(folder, { recursive: true });

const body = JSON.stringify({ model: "quick", messages: [{ role: "user", content: "x".repeat(200) }] });
/** @param {string | undefined} url */
async function time(url) {
  const startedAt = performance.now();
  const sent = request(`${url}/v1/chat/completions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
  });
  const [answer] = /** @type {[import("node:http").IncomingMessage]} */ (
    await once(sent.end(body), "response")
  );
  if (answer.statusCode !== 200) throw new Error(`${url} answers ${answer.statusCode}`);
  await once(answer.resume(), "end");
  return performance.now() - startedAt;
}

await time(agents[0]?.url);
const ways = [
  { name: "directly", url: direct },
  { name: "through the agent that has the model", url: agents.find(({ id }) => id === holder)?.url },
  { name: "through another agent, and that one", url: agents.find(({ id }) => id !== holder)?.url },
].map((way) => ({ ...way, times: new Float64Array(count) }));
for (let turn = -warmUp; turn < count; turn++)
  for (const { url, times } of ways) times[Math.max(0, turn)] = await time(url);
const figures = ways.map(({ times }) =>
  [0.5, 0.99].map((share) => times.toSorted()[Math.floor(share * count)] ?? 0),
);
for (const [at, { name }] of ways.entries()) {
  const [p50, p99] = (figures[at] ?? []).map((ms, which) =>
    at === 0 ? ms.toFixed(2) : `+${(ms - (figures[0]?.[which] ?? 0)).toFixed(2)}`,
  );
  console.log(`${name.padEnd(38)} p50 ${p50} ms, p99 ${p99} ms`);
}
process.exit();
