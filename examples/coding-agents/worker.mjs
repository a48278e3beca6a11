// Stands in for a coding agent: it takes the steps that a model takes with the tools of `quorate mcp`.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "quorate";

const [name = "", address = ""] = process.argv.slice(2);
const agents = await connect({ name, agents: [address] });
const { areas, leases, queues } = agents.group().state;
const ttlMs = 3000;
/** @param {string} text */
const say = (text) => process.send?.(text);
process.on("disconnect", () => process.exit());

// All agents were asked to rename login. The first one gets the area, and thinks until it is killed.
const first = await areas.tryAcquire("src/auth", { intent: "renaming login", ttlMs });
const task = first.kind === "held" ? await queues.claim("tasks", { ttlMs }) : undefined;
if (task !== undefined) {
  say("I take src/auth, and rename login.");
  await new Promise(() => {});
}
for (const { holder, intent, areas: where, sinceMs } of first.kind === "busy" ? first.inTheWay : [])
  say(
    `${holder} is ${intent} in ${where.join(", ")} since ${Math.round((Date.now() - sinceMs) / 1000)} s; I go on with the queue.`,
  );

await queues.work(
  "tasks",
  async ({ value, attempt }) => {
    const { file, what } = /** @type {{ file: string, what: string }} */ (value);
    const area = await areas.acquire(file, { intent: what, ttlMs });
    try {
      // Without the area, another agent would write in between, and its line would be lost.
      const before = readFileSync(file, "utf8");
      await sleep(100);
      // A file can't check a fencing token. This check only narrows the window for a paused process.
      area.signal.throwIfAborted();
      // A task may run twice, so each step does nothing if it is already done.
      if (!before.includes(`// ${what}\n`)) writeFileSync(file, `${before}// ${what}\n`);
      const lock = await leases.acquire("commit", { ttlMs });
      try {
        lock.signal.throwIfAborted();
        if (execFileSync("git", ["status", "--short", file]).length > 0)
          execFileSync("git", ["commit", "-q", "-m", what, file]);
      } finally {
        // A lease renews itself while its process lives, also after an error.
        await lock.release();
      }
    } finally {
      await area.release();
    }
    say(`${what}: committed${attempt > 1 ? ` at attempt ${attempt}` : ""}.`);
  },
  { ttlMs },
);
