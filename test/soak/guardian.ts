/**
 * Cleans up after a run, even if that is ended with `kill -9`: otherwise stopped or hanging agents would stay. Its arguments are folders to remove.
 * `+123` and `-123` on its standard input tell which processes exist. When the input ends, it ends the remaining ones. It has its own session,
 * so Ctrl-C does not reach it.
 */
import { rm } from "node:fs/promises";
import { createInterface } from "node:readline";

const folders = process.argv.slice(2);
const left = new Set<number>();

createInterface(process.stdin)
  .on("line", (line) => {
    const pid = Number(line.slice(1));
    if (line.startsWith("+")) left.add(pid);
    else left.delete(pid);
  })
  .on("close", () => {
    for (const pid of left) {
      try {
        process.kill(pid, "SIGKILL");
      } catch {
        // It has already ended.
      }
    }
    // The processes need a moment to end, and may still create files.
    setTimeout(() => {
      for (const folder of folders) void rm(folder, { recursive: true, force: true, maxRetries: 10 });
    }, 100);
  });
