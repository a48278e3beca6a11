/** How V8 collects garbage in an agent's process. Less inlining, earlier optimization and `--always-sparkplug` gain nothing. */
import { createRequire } from "node:module";
import { setFlagsFromString } from "node:v8";

const engineFlags = {
  // Most of an agent's memory is outside the heap, so the heap is small. V8 would scan all of it whenever it has grown by a third, which
  // is several times a second under load. With 300, replaying a large log takes a sixth less CPU, but 90,000 gates and a load of request
  // ids take 40 % more memory. Writes gain nothing.
  "--heap-growing-percent": "=100",
  // V8 would also scan the heap after every 64 MB of buffers, however large the state is. With this it waits until they have grown by 30 %.
  // Writing or loading a million keys takes a tenth less CPU. Overwriting 1 GB takes two fifths less, and a quarter more memory.
  // Only for the V8 that we have tried: one that lacks a flag prints an error.
  ...(process.versions.v8.startsWith("14.") && { "--external-memory-accounted-in-global-limit": "" }),
  // Waking helper threads for young objects or dead arrays costs more than it saves.
  "--no-parallel-scavenge": "",
  "--no-concurrent-array-buffer-sweeping": "",
  // Collect the young generation when it is full, not at four fifths.
  "--no-minor-gc-task": "",
  // Once a few requests outlive a collection, pretenuring allocates parts of all later ones in the old generation. These keep the rest of
  // each request alive until a full collection, which costs a quarter of the time under HTTP load.
  "--no-allocation-site-pretenuring": "",
} as const;

/** Node ships the compiled code of its modules, but V8 rejects it unless all flags have their defaults. So we load those of an agent first. */
const builtinModules =
  "assert child_process cluster crypto dgram dns fs/promises os perf_hooks timers/promises tls worker_threads zlib";

/** Flags on Node's command line win. A second call changes nothing. */
export function setAgentFlags(): void {
  // Reset the flag that agents start with, or V8 rejects Node's compiled code. V8 has sized the heap by now, so the limit stays.
  setFlagsFromString("--max-semi-space-size=0");
  // Any absolute path will do. Without /proc, `process.execPath` is not one.
  const load = createRequire("/");
  for (const name of builtinModules.split(" ")) load(`node:${name}`);
  const chosen = new Set(process.execArgv.map(nameOf));
  for (const [flag, value] of Object.entries(engineFlags))
    if (!chosen.has(nameOf(flag))) setFlagsFromString(`${flag}${value}`);
}

/** V8 takes `_` for `-`, and `no` before a name turns that flag off. */
function nameOf(flag: string): string {
  return flag.replaceAll("_", "-").replace(/^--?(?:no-?)?|=.*/g, "");
}
