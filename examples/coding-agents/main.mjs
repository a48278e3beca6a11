// Four processes work on one git repository, and one of them is killed. Each task is done once, and no edit is lost.
// node examples/coding-agents/main.mjs [TASKS]
import { execFileSync, fork } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { devNull, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Agent, areas, leases, queues as taskQueues } from "quorate";

const files = ["src/auth/login.ts", "test/login.test.ts", "test/login.test.ts", "src/billing.ts"];
const tasks = Array.from({ length: Number(process.argv[2] ?? 40) }, (_, at) => {
  const file = files[at % files.length] ?? "";
  return { file, what: at === 0 ? "rename login" : `change ${at} in ${file}` };
});

const folder = mkdtempSync(join(tmpdir(), "quorate-repository-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
for (const [signal, code] of Object.entries({ SIGHUP: 129, SIGINT: 130, SIGTERM: 143 }))
  process.on(signal, () => process.exit(code));
process.chdir(folder);
// Your own settings might sign commits, name another repository, or hold a token for other agents.
for (const name of Object.keys(process.env)) if (/^(GIT|QUORATE)_/.test(name)) delete process.env[name];
process.env["GIT_CONFIG_GLOBAL"] = devNull;
/** @param {string[]} words */
const git = (...words) => execFileSync("git", words, { encoding: "utf8" });
for (const file of files) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, "");
}
git("init", "-q");
git("config", "user.name", "agent");
git("config", "user.email", "agent@example.com");
git("add", ".");
git("commit", "-q", "-m", "begin");

Agent.init({ id: "agent_1", dataDir: ".quorate" });
const agent = await Agent.start({ id: "agent_1", dataDir: ".quorate", listen: "127.0.0.1:0" });
const state = { areas: areas(), leases: leases(), queues: taskQueues() };
const { queues } = agent.group("main", { mechanism: "raft", members: ["agent_1"], state }).state;
for (const task of tasks) await queues.enqueue("tasks", task);
console.log(
  `▸ a git repository, ${tasks.length} tasks, and 4 scripted agents that are all asked to rename login`,
);

/** Resolves once it has said something. @param {string} name */
async function start(name) {
  const worker = fork(new URL("worker.mjs", import.meta.url), [name, agent.address]);
  worker.on("message", (text) => console.log(`  ${name}: ${/** @type {string} */ (text)}`));
  worker.on("exit", (code) => code && process.exit(1));
  await once(worker, "message");
  return worker;
}
const first = await start("claude-1");
await sleep(1000);
const others = await Promise.all(["claude-2", "claude-3", "codex-1"].map(start));
first.kill("SIGKILL");
console.log(`✖ kill -9 ${first.pid}: claude-1, after it has claimed its task`);

for (let left = tasks.length; left > 0; await sleep(100)) {
  const { ready, claimed, delayed } = await queues.get("tasks");
  left = ready + claimed + delayed;
}
for (const worker of others) worker.kill();
await agent.close();

const commits = git("log", "--format=%s").split("\n");
const checks = {
  [`each of the ${tasks.length} tasks has one commit`]: tasks.every(
    ({ what }) => commits.filter((line) => line === what).length === 1,
  ),
  "no edit was lost, or made twice": tasks.every(
    ({ file, what }) => readFileSync(file, "utf8").split(`// ${what}\n`).length === 2,
  ),
};
for (const [claim, holds] of Object.entries(checks))
  console.log(holds ? `✔ ${claim}` : `✖ not true: ${claim}`);
process.exitCode = Object.values(checks).includes(false) ? 1 : 0;
