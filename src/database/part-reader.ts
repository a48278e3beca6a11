/** Reads the parts of a folder's files, page by page. It prefetches all pages, so a standby can load while a lease runs out (E7). */
import { snapshotOfFile } from "../journal/snapshot-format.ts";
import { type Engine, type Head, lastNumber, type Part, type PartKey } from "./engine.ts";

/** With parts of 64 KiB, a page has 16 MiB. */
const pageParts = 256;
/** The numbers of a generation's files begin at a multiple of this. */
export const filesPerGeneration = 1e10;

export class PartReader {
  readonly #engine: Engine;
  readonly #head: Head;
  readonly #pages: Promise<readonly Part[]>[] = [];
  #isStopped = false;

  /** Read `head` before you create the reader. */
  constructor(engine: Engine, head: Head) {
    this.#engine = engine;
    this.#head = head;
    this.#ask([head.generation * filesPerGeneration, 0]);
  }

  /** Whether the pages are still valid at this later head: any transaction in between would have replaced the head. */
  isOf(head: Head | undefined): boolean {
    return !this.#isStopped && head?.number === this.#head.number && head.writer === this.#head.writer;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Can be iterated only once. Passes on the engine's errors. */
  async *parts(): AsyncGenerator<Part> {
    try {
      // oxlint-disable-next-line no-await-in-loop -- a page begins where the last one ended
      while (this.#pages.length > 0) yield* await this.#pages.shift()!;
    } finally {
      this.stop();
    }
  }

  #ask(after: PartKey): void {
    const page = this.#engine.parts(after, pageParts).then((parts) => {
      // Throw, so that a partial read is not mistaken for a complete one.
      if (this.#isStopped) throw new Error("the reader was stopped");
      const last = parts.at(-1);
      if (last !== undefined) this.#ask([last.file, endsInDraft(parts) ? lastNumber : last.part]);
      return parts;
    });
    page.catch(() => this.stop());
    this.#pages.push(page);
  }
}

/** Whether the page ends in a snapshot that was never finished. The agent deletes that at its start, so we skip the rest of it. */
function endsInDraft(page: readonly Part[]): boolean {
  const path = Buffer.from(page.findLast(({ part }) => part === 0)?.bytes ?? []).toString();
  return snapshotOfFile(path.replace(/^snapshots\//, ""))?.kind === "temporary";
}
