/**
 * The order of test files. Vitest starts the longest first. But many of those are long because they wait for real timers, so all
 * workers would wait at once. We mix them evenly with the files that only compute.
 *
 * A pool that keeps each folder in one worker, so that V8 optimizes its code only once, saves just 2 % of the CPU. To run the files
 * that compute first, with one worker a core, saves up to a tenth of the CPU but no time: the cores then idle while the others wait.
 */
import { statSync } from "node:fs";
import { relative } from "node:path";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** The folders whose tests use real sockets and timers. */
const waiting = /^src\/(agent|api|client|database|files|http|net|testing)\//;

export class MixingSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    // Projects stay apart, because each change of project starts a new worker.
    return [...new Set(sorted.map(({ project }) => project))].flatMap((project) => {
      const own = sorted.filter((file) => file.project === project);
      return [true, false]
        .flatMap((waits) => this.#spread(own.filter((file) => waiting.test(this.#path(file)) === waits)))
        .toSorted((a, b) => a.start - b.start)
        .map(({ file }) => file);
    });
  }

  /** `start`: the share of the work that comes before a file. Until all files have run once, we guess it from their sizes. */
  #spread(files: readonly TestSpecification[]): { file: TestSpecification; start: number }[] {
    const durations = files.flatMap(
      (file) => this.ctx.cache.getTestSpecificationResult(file)?.duration ?? [],
    );
    const costs =
      durations.length === files.length ? durations : files.map(({ moduleId }) => statSync(moduleId).size);
    let total = 0;
    const ends = costs.map((cost) => (total += cost));
    return files.map((file, at) => ({ file, start: (ends[at - 1] ?? 0) / (total + 1) }));
  }

  #path({ moduleId }: TestSpecification): string {
    return relative(this.ctx.config.root, moduleId);
  }
}
