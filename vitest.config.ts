import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { pool, Sequencer } from "./test/support/pool.ts";
import { workersMax } from "./test/support/ports.ts";
import { playsAllSeeds } from "./test/support/seeds.ts";
import { bindImports } from "./tools/bind-imports.mjs";

const source = fileURLToPath(new URL("./src/", import.meta.url));

const sources = {
  oxc: { target: "node26" },
  plugins: [bindImports],
  resolve: {
    alias: [
      { find: /^quorate$/, replacement: `${source}index.ts` },
      { find: /^quorate\/(.+)$/, replacement: `${source}$1/index.ts` },
    ],
  },
};

/**
 * Each file makes other code hot for a moment. By default, V8 spends much time on compiling it, collecting it, and compiling it
 * again. These flags reduce that. They are for Node 26 only, because a later one may refuse them. Less inlining and
 * Node's own loader instead of Vite's gain nothing.
 */
const engineFlags = process.versions.node.startsWith("26.")
  ? [
      // Leave more code to the cheaper of the two optimizers.
      "--invocation-count-for-turbofan=30000",
      // The tests call nearly every function, so parse each only once.
      "--no-lazy",
      "--no-lazy-feedback-allocation",
      // Keep compiled code for the next file.
      "--no-flush-bytecode",
      "--retain-maps-for-n-gc=100",
      "--no-allocation-site-pretenuring",
      // Collect less often, and leave the other cores to the other workers.
      "--initial-old-space-size=256",
      // Without this, every 64 MB of buffers start a full collection.
      "--external-memory-accounted-in-global-limit",
      "--no-incremental-marking",
      "--single-threaded-gc",
    ]
  : [];

/** Many tests wait. Those outside of `npm test` start processes, which need the cores too. */
const workersPerCore =
  Number(process.env["QUORATE_WORKERS_PER_CORE"]) ||
  (process.env["npm_lifecycle_event"] === "test" ? 2 : 1.5);

/** Tests allocate and free many large buffers. With these, glibc keeps that memory and asks for huge pages, so it takes fewer page faults. */
const mallocTunables = [
  "hugetlb=1",
  "mmap_threshold=0x2000000",
  "trim_threshold=0x40000000",
  "top_pad=0x1000000",
];
const env = { GLIBC_TUNABLES: mallocTunables.map((tunable) => `glibc.malloc.${tunable}`).join(":") };

const everywhere = {
  env,
  pool,
  maxWorkers: Math.min(Math.ceil(availableParallelism() * workersPerCore), workersMax),
  // With all seeds, a test plays four times as many.
  testTimeout: playsAllSeeds ? 100_000 : 20_000,
  // Hooks start servers and remove their folders. On a slow disk, removing that of Postgres takes longer than the default of 10 s.
  hookTimeout: 120_000,
  // The default of one second is too short for a busy machine.
  expect: { poll: { timeout: 10_000 } },
  // To load the sources anew for each file takes as long as most of the tests in them.
  isolate: false,
  execArgv: [...engineFlags, "--min-semi-space-size=32", "--max-semi-space-size=32"],
  setupFiles: fileURLToPath(new URL("./test/support/every-test.ts", import.meta.url)),
};

/** Our sequencer would override `--sequence.shuffle`. */
const isShuffled = process.argv.some((flag) => flag.includes("shuffle"));

/** What a group's log promises it promises with each mechanism: those tests run once more. So do those of the formal models. */
const withPaxos = {
  extends: false as const,
  ...sources,
  test: {
    ...everywhere,
    name: "paxos",
    include: ["src/log/cluster/*.test.ts", "test/spec/*.test.ts"],
    env: { ...env, QUORATE_MECHANISM: "paxos" },
  },
};

export default defineConfig({
  ...sources,
  test: {
    ...everywhere,
    include: ["src/**/*.test.ts", "test/**/*.test.ts"],
    // This file itself stands for the tests above. Plugins that `tools/planted` adds reach only those.
    projects: ["vitest.config.ts", withPaxos],
    sequence: isShuffled ? {} : { sequencer: Sequencer },
    coverage: {
      provider: "v8",
      include: ["src/**/*.ts"],
      exclude: ["src/**/*.test.ts", "src/**/test-*.ts"],
      reporter: ["text-summary", "html", "json-summary"],
    },
  },
});
