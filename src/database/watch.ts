/** Watches a folder's head: how long it has been unchanged, and whether the database was rolled back (E5). */
import { notDone, type QuorateError } from "../core/errors.ts";
import type { Engine, Head } from "./engine.ts";

/** A head's `stopped` from the start of a restore until all its files are stored (E11). */
export const restoring = "a restore has not finished";

export class HeadWatch {
  readonly #engine: Engine;
  #known: Head | undefined;
  /** When we first saw that head. */
  #sinceMs = 0;
  /** We have seen the head change. Until then its address proves nothing: the folder may be a copy, or its writer long dead (E8). */
  hasMoved = false;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Whether the writer's lease is over, unless it has written since the last look (E3). */
  get isFree(): boolean {
    return this.leftMs <= 0;
  }

  get leftMs(): number {
    return (this.#known?.leaseMs ?? 0) - this.unchangedMs;
  }

  get unchangedMs(): number {
    return performance.now() - this.#sinceMs;
  }

  /** Records a head that we read or wrote. */
  remember(head: Head): void {
    if (head.number !== this.#known?.number) {
      this.#sinceMs = performance.now();
      this.hasMoved = this.#known !== undefined;
    }
    this.#known = head;
  }

  /** Reads the head. Calls must not overlap. Rejects with the engine's errors, or `DIVERGED`, whose cause says why we could not stop the folder. */
  async look(): Promise<Head | undefined> {
    const known = this.#known;
    const head = await (known === undefined ? wholeHead(this.#engine) : this.#engine.head());
    if (head !== undefined && head.stopped !== "" && head.stopped !== restoring)
      throw wentBack(this.#engine, head.stopped);
    if (known !== undefined && !follows(head, known)) {
      const stopped = `it had transaction ${known.number} of epoch ${known.epoch}, and then ${head === undefined ? "none" : `${head.number} of epoch ${head.epoch}, which does not follow from it`}`;
      // Mark the head, so that replicas that never saw the later one stop too. May fail: a client may lack write access.
      // Without a head we keep the known generation: a restore may be under way, and its files must not count as none.
      const marked = { ...(head ?? known), leaseMs: known.leaseMs, writer: "", address: "", stopped };
      await this.#engine.commit("any", { head: marked, puts: [], deletes: [] }).catch((error: Error) => {
        throw wentBack(this.#engine, stopped, error);
      });
      throw wentBack(this.#engine, stopped);
    }
    if (head !== undefined) this.remember(head);
    return head;
  }
}

/** Rejects with `DATA_CORRUPT` if there are files without a head, since a new folder would replace them. */
export async function wholeHead(engine: Engine): Promise<Head | undefined> {
  const first = await engine.head();
  if (first !== undefined || !(await hasParts(engine))) return first;
  // Another replica may have just created both.
  const head = await engine.head();
  if (head !== undefined) return head;
  throw notDone(
    "DATA_CORRUPT",
    `${engine.name} has files, but no head.`,
    "Put both back from the same moment, or remove both: see docs/database.md.",
  );
}

/** Whether the folder has a generation of files. After its tables were dropped, a head may name one that is gone. */
export async function hasFiles(engine: Engine, head: Head | undefined): Promise<boolean> {
  return head !== undefined && head.generation > 0 && head.stopped !== restoring && hasParts(engine);
}

async function hasParts(engine: Engine): Promise<boolean> {
  return (await engine.parts([[0, 0]], 1)).flat().length > 0;
}

function follows(head: Head | undefined, known: Head): boolean {
  if (head === undefined || head.number < known.number) return false;
  if (head.epoch <= known.epoch) return head.writer === known.writer;
  // A new writer soon passes the numbers that were lost. So check where the epoch after ours began.
  const first = head.writer.split("-")[head.epoch - known.epoch];
  return first === undefined || Number(first) > known.number;
}

function wentBack({ name }: Engine, how: string, cause?: Error): QuorateError {
  return notDone(
    "DIVERGED",
    `${name} has gone back in time: ${how}.`,
    "Put the newer data back if you can. To continue with the data that is there, stop all replicas and run `quorate recover --data URL --force`.",
    cause,
  );
}
