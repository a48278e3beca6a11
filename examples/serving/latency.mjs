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
writeFileSync(
  join(folder, "models.json"),
  JSON.stringify([
    { name: "shared", url: `${direct}/v1` },
    { name: "placed", url: `${direct}/v1`, bytes: 1 },
  ]),
);
let holder = "";
const agents = await startFleet(["a", "b", "c", "d"], ({ agent }) => void (holder ||= agent), [
  "--models",
  join(folder, "models.json"),
]);
rmSync(folder, { recursive: true });

/** @param {string | undefined} url @param {string} model */
async function time(url, model) {
  const body = JSON.stringify({ model, messages: [{ role: "user", content: "x".repeat(200) }] });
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

await time(agents[0]?.url, "placed");
const other = agents.find(({ id }) => id !== holder)?.url;
const ways = [
  { name: "directly", url: direct, model: "shared" },
  { name: "through one agent", url: other, model: "shared" },
  { name: "through two agents", url: other, model: "placed" },
].map((way) => ({ ...way, times: new Float64Array(count) }));
for (let turn = -warmUp; turn < count; turn++)
  for (const { url, model, times } of ways) times[Math.max(0, turn)] = await time(url, model);
const figures = ways.map(({ times }) =>
  [0.5, 0.99].map((share) => times.toSorted()[Math.floor(share * count)] ?? 0),
);
for (const [at, { name }] of ways.entries()) {
  const [p50, p99] = (figures[at] ?? []).map((ms, which) =>
    at === 0 ? ms.toFixed(2) : `+${(ms - (figures[0]?.[which] ?? 0)).toFixed(2)}`,
  );
  console.log(`${name.padEnd(20)} p50 ${p50} ms, p99 ${p99} ms`);
}
process.exit();
