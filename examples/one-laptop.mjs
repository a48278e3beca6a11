// One agent in the background, five processes that share a lock, a queue and an action that must run once. While they work, the one agent
// becomes three, and the first is stopped: the five notice nothing, and their code (`worker`) knows nothing of it.
import { execFile, spawn } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { connect } from "quorate";

const tasks = 300;

// A file can't refuse a writer that was stopped and comes late. So it has the lease's token in its name, and the highest counts.
const reports = () => readdirSync(".").filter((name) => name.startsWith("report-"));
/** @type {(text: string, token: number) => void} */
const writeReport = (text, token) => writeFileSync(`report-${String(token).padStart(16, "0")}`, text);

/** @param {string} name */
async function worker(name) {
  const agents = await connect({ name });
  const { leases, gates, queues, map } = agents.group().state;

  await gates.once("say hello", {}, () => console.log(`  hello from ${name}, and from nobody else`));

  await queues.work("squares", async (task) => {
    // A task whose worker dies is done again: that does no harm here.
    const number = Number(task.value);
    await map.put(`square/${number}`, number ** 2);
    const lease = await leases.acquire("report");
    writeReport(`${await map.size()} squares`, lease.token);
    await lease.release();
  });
}

if (process.argv[2] === "worker") {
  await worker(process.argv[3] ?? "");
} else {
  const folder = mkdtempSync(join(tmpdir(), "quorate-laptop-"));
  process.chdir(folder);
  const program = fileURLToPath(new URL("../dist/cli/quorate.cjs", import.meta.url));
  /** @param {string[]} words */
  const quorate = async (...words) => {
    console.log(`$ quorate ${words.join(" ")}`);
    return promisify(execFile)(process.execPath, [program, ...words]);
  };

  await quorate("up", "--detach");
  const agents = await connect();
  const { queues } = agents.group().state;
  for (let number = 1; number <= tasks; number++) void queues.enqueue("squares", number);
  const workers = ["ann", "bob", "cyd", "dan", "eve"].map((name) =>
    spawn(process.execPath, [fileURLToPath(import.meta.url), "worker", name], { stdio: "inherit" }),
  );

  await quorate("members", "add", "agent_2", "agent_3");
  await quorate("down", "agent_1");
  for (let left = tasks; left > 0; await sleep(100)) {
    const { ready, claimed, delayed } = await queues.get("squares");
    left = ready + claimed + delayed;
  }
  console.log(`The newest report says: ${readFileSync(reports().sort().at(-1) ?? "", "utf8")}`);

  for (const process of workers) process.kill();
  await agents.close();
  await quorate("down");
  rmSync(folder, { recursive: true });
}
