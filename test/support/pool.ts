/**
 * Which worker runs which test file. Vitest gives the next file to any free worker. Then V8 compiles and optimizes all our code in each
 * worker. We keep simulations in few workers, which saves a tenth of the CPU time; a third kind of file gains nothing. Vitest has no
 * option for that. So a worker takes each request to run a file as its turn, and picks the file itself. A file
 * can't have its own `@vitest-environment` or `@module-tag` then.
 */
import { relative } from "node:path";
import {
  BaseSequencer,
  ForksPoolWorker,
  type PoolOptions,
  type PoolRunnerInitializer,
  type TestProject,
  type TestSpecification,
  type WorkerRequest,
} from "vitest/node";

const simulations =
  /^(src\/(simulator|cli\/sim|planner|log|raft|paxos|pbft|gossip)\/|test\/(planner|many-groups|spec))/;

/** One worker in so many prefers simulations. Most other files wait for real timers, so they need more workers. */
const workersPerSimulator = 4;

/** Of each project in this run: the files that no worker has begun, longest first, and how many workers have started. */
let runs = new Map<TestProject, { readonly left: TestSpecification[]; workers: number }>();

/** Its tests take a few seconds, and each further worker would add two. */
const isForOneWorker = (project: TestProject): boolean => project.name === "paxos";

/** Tells the workers the files of a run. Without it, as with `--sequence.shuffle`, they run what Vitest gives them. */
export class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    // After a cancelled run, Vitest would forget the files whose turn went to another one, and not run them again.
    if (this.ctx.config.watch) return sorted;
    const byProject = Map.groupBy(sorted, ({ project }) => project);
    runs = new Map(byProject.entries().map(([project, left]) => [project, { left, workers: 0 }]));
    // First, so that the other workers need not wait for that one at the end.
    return sorted.toSorted((a, b) => Number(isForOneWorker(b.project)) - Number(isForOneWorker(a.project)));
  }
}

class PickingWorker extends ForksPoolWorker {
  override readonly name = pool.name;
  readonly #project: TestProject;
  #simulates: boolean | undefined;
  #picked: readonly TestSpecification[] = [];

  constructor(options: PoolOptions) {
    super(options);
    this.#project = options.project;
  }

  override async start(): Promise<void> {
    await super.start();
    this.on("exit", () => {
      const files = this.#picked.map(({ moduleId }) => moduleId).join(", ");
      const { logger } = this.#project.vitest;
      if (files !== "") logger.error(`A worker died in ${files}. Vitest may name another file below.`);
    });
  }

  /** A forced stop sends no `stop` message. After that message, a worker may exit before this call. */
  override async stop(): Promise<void> {
    this.#picked = [];
    await super.stop();
  }

  override send(message: WorkerRequest): void {
    const run = runs.get(this.#project);
    if (message.type === "stop") this.#picked = [];
    if (message.type !== "run" || run === undefined) return super.send(message);
    this.#simulates ??= run.workers++ % workersPerSimulator === 0;
    const picked = isForOneWorker(this.#project)
      ? run.left.splice(0)
      : message.context.files.flatMap(() => this.#pick(run.left));
    this.#picked = picked;
    const files = picked.map(
      ({ moduleId, testLines, testNamePattern, testIds, testNames, testTagsFilter }) => ({
        filepath: moduleId,
        testLocations: testLines,
        testNamePattern,
        testIds,
        testNames,
        testTagsFilter,
      }),
    );
    super.send({ ...message, context: { ...message.context, files } });
  }

  /** The longest file of our kind, or else the longest of all. */
  #pick(left: TestSpecification[]): TestSpecification[] {
    const { root } = this.#project.config;
    const own = left.findIndex(
      ({ moduleId }) => simulations.test(relative(root, moduleId)) === this.#simulates,
    );
    return left.splice(Math.max(own, 0), 1);
  }
}

export const pool: PoolRunnerInitializer = {
  name: "picking",
  createPoolWorker: (options) => new PickingWorker(options),
};
