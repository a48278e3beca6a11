import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { workersMax } from "./test/support/ports.ts";
import { playsAllSeeds } from "./test/support/seeds.ts";
import { MixingSequencer } from "./test/support/sequencer.ts";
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
 * again. These flags save a tenth of the CPU time. They are for Node 26 only, because a later one may refuse them. Less inlining and
 * Node's own loader instead of Vite's gain nothing.
 */
const engineFlags = process.versions.node.startsWith("26.")
  ? [
      // Leave more code to the cheaper of the two optimizers.
      "--invocation-count-for-turbofan=30000",
      // Keep compiled code for the next file.
      "--no-flush-bytecode",
      "--retain-maps-for-n-gc=100",
      "--no-allocation-site-pretenuring",
      // Collect less often, and leave the other cores to the other workers.
      "--initial-old-space-size=768",
      "--single-threaded-gc",
    ]
  : [];

const everywhere = {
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

/** `--sequence.shuffle` replaces the `sequence` of every project, so they all run in one group. A sequencer would override it. */
const isShuffled = process.argv.some((flag) => flag.includes("shuffle"));

/** What a group's log promises it promises with each mechanism: those tests run once more. So do those of the formal models. */
const withPaxos = {
  extends: false as const,
  ...sources,
  test: {
    ...everywhere,
    name: "paxos",
    // These only compute, and each worker loads and optimizes the sources anew.
    ...(!isShuffled && { maxWorkers: availableParallelism(), sequence: { groupOrder: 1 } }),
    include: ["src/log/cluster/*.test.ts", "test/spec/*.test.ts"],
    env: { QUORATE_MECHANISM: "paxos" },
  },
};

/** Many tests wait. Those outside of `npm test` start processes, which need the cores too. */
const workersPerCore =
  Number(process.env["QUORATE_WORKERS_PER_CORE"]) ||
  (process.env["npm_lifecycle_event"] === "test" ? 2 : 1.5);

export default defineConfig({
  ...sources,
  test: {
    ...everywhere,
    include: ["src/**/*.test.ts", "test/**/*.test.ts"],
    // This file itself stands for the tests above. Plugins that `tools/planted` adds reach only those.
    projects: ["vitest.config.ts", withPaxos],
    maxWorkers: Math.min(Math.ceil(availableParallelism() * workersPerCore), workersMax),
    sequence: isShuffled ? {} : { sequencer: MixingSequencer },
    coverage: {
      provider: "v8",
      include: ["src/**/*.ts"],
      exclude: ["src/**/*.test.ts", "src/**/test-*.ts"],
      reporter: ["text-summary", "html", "json-summary"],
    },
  },
});
