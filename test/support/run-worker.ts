/**
 * Runs one queue worker in its own process. The arguments are its name and the agents' addresses. It starts with the first line of its input,
 * reports the start and the acknowledgement of each task with its token, and ends with SIGTERM.
 */
import { setTimeout as pause } from "node:timers/promises";
import { textFromValue } from "../../src/cli/input/values.ts";
import { connect } from "../../src/index.ts";

const [name = "", agents = "[]"] = process.argv.slice(2);
const say = (line: string): void => void process.stdout.write(`${line}\n`);
const host = await connect({ name, agents: JSON.parse(agents) as string[] });
const ending = new AbortController();
process.once("SIGTERM", () => ending.abort());
say("up");
await new Promise((resolve) => {
  process.stdin.once("data", resolve);
});
// The input ends when the test process is gone.
process.stdin.on("end", () => process.exit(0));
await host.group().state.queues.work(
  "jobs",
  async (task) => {
    const what = `${textFromValue(task.value)} ${task.token}`;
    say(`begins ${what}`);
    await pause(Math.random() * 20);
    if (await task.acknowledge()) say(`ends ${what}`);
  },
  { ttlMs: 1000, signal: ending.signal },
);
await host.close();
process.stdin.destroy();
