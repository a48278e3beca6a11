// Starts inference agents as processes on this machine, in a folder that is removed at the end.
import { fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** @typedef {import("./server.mjs").News & { agent: string }} News */
/** @typedef {{ id: string, url: string, address: string, child: import("node:child_process").ChildProcess }} Started */

/** @param {readonly string[]} ids @param {(news: News) => void} tell @param {readonly string[]} flags */
export async function startFleet(ids, tell, flags = []) {
  const folder = mkdtempSync(join(tmpdir(), "quorate-serving-"));
  const common = ["--cluster", randomBytes(16).toString("hex"), "--members", ids.join(), ...flags];
  /** @type {Started["child"][]} */
  const children = [];
  process.once("exit", () => {
    for (const child of children) child.kill("SIGKILL");
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  });

  /** @param {string} id @param {readonly string[]} more @returns {Promise<Started>} */
  async function start(id, more) {
    const words = ["--init", "--id", id, "--data", join(folder, id), ...common, ...more];
    const child = fork(new URL("agent.mjs", import.meta.url), words, {
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    children.push(child);
    // llama.cpp writes much here, so we show it only if the agent fails.
    let errors = "";
    child.stderr?.on("data", (text) => (errors = (errors + String(text)).slice(-4000)));
    const ended = once(child, "close").then(([code, signal]) => {
      if (code || (signal && !child.killed)) throw new Error(`Agent ${id} has failed:\n${errors}`);
    });
    return new Promise((resolve, reject) => {
      ended.catch((/** @type {Error} */ error) => {
        reject(error);
        console.error(error.message);
      });
      child.once("message", (first) => {
        resolve({ .../** @type {{ url: string, address: string }} */ (first), id, child });
        child.on("message", (news) => tell(/** @type {News} */ (news)));
      });
    });
  }

  const first = await start(ids[0] ?? "", []);
  return [
    first,
    ...(await Promise.all(ids.slice(1).map(async (id) => start(id, ["--join", first.address])))),
  ];
}
