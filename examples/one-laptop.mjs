// One agent in the background, five processes that share a lock, a queue and an action that must run once. While they work, the one agent
// becomes three, and the first is stopped: the five notice nothing, and their code (`worker`) knows nothing of it.
import { execFile, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { connect } from "quorate";

const tasks = 300;

// A file can't check a fencing token. So it has the lease's token in its name, and the highest counts.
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
    try {
      writeReport(`${await map.size()} squares`, lease.token);
    } finally {
      await lease.release();
    }
  });
}

if (process.argv[2] === "worker") {
  await worker(process.argv[3] ?? "");
} else {
  const folder = mkdtempSync(join(tmpdir(), "quorate-laptop-"));
  process.chdir(folder);
  // Otherwise the commands below could find agents of yours, and change and stop them.
  process.env["QUORATE_DATA"] = join(folder, ".quorate");
  delete process.env["QUORATE_ACCESS_TOKEN"];
  const program = fileURLToPath(new URL("../dist/cli/quorate.cjs", import.meta.url));
  /** @type {import("node:child_process").ChildProcess[]} */
  const children = [];
  /** @param {string[]} words */
  const quorate = async (...words) => {
    console.log(`$ quorate ${words.join(" ")}`);
    const running = promisify(execFile)(process.execPath, [program, ...words]);
    children.push(running.child);
    return running;
  };
  // Agents in the background outlive this program, so we stop them after an error or Ctrl-C, too.
  process.on("exit", () => {
    for (const child of children) child.kill();
    spawnSync(process.execPath, [program, "down"]);
    rmSync(folder, { recursive: true, maxRetries: 3 });
  });
  process.on("SIGINT", () => process.exit(130));
  process.on("SIGTERM", () => process.exit(143));

  await quorate("up", "--detach");
  const agents = await connect();
  const { queues } = agents.group().state;
  await Promise.all(Array.from({ length: tasks }, async (_, at) => queues.enqueue("squares", at + 1)));
  for (const name of ["ann", "bob", "cyd", "dan", "eve"]) {
    const child = spawn(process.execPath, [fileURLToPath(import.meta.url), "worker", name], {
      stdio: "inherit",
    });
    children.push(child.on("exit", (code) => code && process.exit(1)));
  }

  await quorate("members", "add", "agent_2", "agent_3");
  await quorate("down", "agent_1");
  for (let left = tasks; left > 0; await sleep(100)) {
    const { ready, claimed, delayed } = await queues.get("squares");
    left = ready + claimed + delayed;
  }
  console.log(`The newest report says: ${readFileSync(reports().sort().at(-1) ?? "", "utf8")}`);

  await agents.close();
  process.exit();
}
