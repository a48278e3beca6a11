// One inference agent as a process. It tells its parent what it does, or prints that.
// All agents must run on one machine, because they forward requests to 127.0.0.1.
// node agent.mjs --init --id a --data ./a --cluster ID --members a,b,c --listen 127.0.0.1:7401 --join 127.0.0.1:7402 --port 8001
import { readFileSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { Agent } from "quorate";
import { upstream } from "./forward.mjs";
import { loadLibrary, loadLlama } from "./llama.mjs";
import { startServer, state } from "./server.mjs";

const { values } = parseArgs({
  options: {
    id: { type: "string", default: "a" },
    data: { type: "string", default: "serving-data" },
    cluster: { type: "string" },
    members: { type: "string" },
    listen: { type: "string", default: "127.0.0.1:0" },
    init: { type: "boolean", default: false },
    join: { type: "string", multiple: true, default: [] },
    port: { type: "string", default: "0" },
    bytes: { type: "string", default: "4000000" },
    models: { type: "string", default: fileURLToPath(new URL("models.json", import.meta.url)) },
  },
});
const { id, data: dataDir, cluster, members = id, listen } = values;

const listed = /** @type {import("./server.mjs").ModelFile[]} */ (
  JSON.parse(readFileSync(values.models, "utf8"))
);
const models = listed.map((model) => {
  if (model.file === undefined) return { ...model, bytes: model.bytes ?? 0 };
  const file = resolve(dirname(values.models), model.file);
  return { ...model, file, bytes: model.bytes ?? statSync(file).size };
});
if (models.some(({ file }) => file !== undefined)) await loadLibrary();

// Only at the first start: an agent that has lost its folder must not come back under its old name.
if (values.init) Agent.init({ id, dataDir, cluster });
const agent = await Agent.start({
  id,
  dataDir,
  listen,
  join: values.join,
  onFatal: (error) => {
    throw error;
  },
});
/** @param {object} news */
const tell = (news) => {
  if (process.send) process.send({ agent: id, ...news });
  else console.log(JSON.stringify({ agent: id, ...news }));
};
const server = await startServer({
  id,
  log: agent.group("serving", { mechanism: "raft", members: members.split(","), state }),
  fleet: agent.group("routing", { mechanism: "gossip" }),
  bytes: Number(values.bytes),
  port: Number(values.port),
  models,
  load: async (model) => (model.file === undefined ? upstream(model) : loadLlama(model)),
  tell,
});
tell({ kind: "listening", url: server.url, address: agent.address });

for (const name of ["SIGINT", "SIGTERM"])
  process.once(name, () => void server.close().then(async () => agent.close()));
// The process that started it has gone.
process.once("disconnect", () => process.exit());
process.channel?.unref();
