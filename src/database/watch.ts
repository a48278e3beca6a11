/** Reads the head of a folder, and remembers it: for how long it has not changed, and whether the database has gone back in time (E5). */
import { notDone, type QuorateError } from "../core/errors.ts";
import type { Engine, Head } from "./engine.ts";

export class HeadWatch {
  readonly #engine: Engine;
  #known: Head | undefined;
  /** When we first saw that head. */
  #sinceMs = 0;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Whether the writer's lease is over, unless it has written since the last look (E3). */
  get isFree(): boolean {
    return performance.now() - this.#sinceMs >= (this.#known?.leaseMs ?? 0);
  }

  /** For a head that we wrote ourselves. */
  remember(head: Head): void {
    if (head.number !== this.#known?.number) this.#sinceMs = performance.now();
    this.#known = head;
  }

  /** One at a time. Rejects with `DIVERGED`, and as the engine does. */
  async look(): Promise<Head | undefined> {
    const known = this.#known;
    const head = await this.#engine.head();
    if (head !== undefined && head.stopped !== "") throw wentBack(this.#engine, head.stopped);
    if (known !== undefined && !follows(head, known)) {
      const stopped = `it had transaction ${known.number} of epoch ${known.epoch}, and then ${head === undefined ? "none" : `${head.number} of epoch ${head.epoch}`}`;
      // So those stop, too, that remember nothing. A client may lack the right to write.
      const marked = {
        ...(head ?? { ...known, generation: 0 }),
        leaseMs: known.leaseMs,
        writer: "",
        address: "",
        stopped,
      };
      await this.#engine.commit("any", { head: marked, puts: [], deletes: [] }).catch(() => {});
      throw wentBack(this.#engine, stopped);
    }
    if (head !== undefined) this.remember(head);
    return head;
  }
}

function follows(head: Head | undefined, known: Head): boolean {
  if (head === undefined || head.number < known.number) return false;
  return head.epoch > known.epoch || head.writer === known.writer;
}

function wentBack({ name }: Engine, how: string): QuorateError {
  return notDone(
    "DIVERGED",
    `${name} has gone back in time: ${how}.`,
    "Put the newer data back if you can. To go on from what is there, stop all replicas and run `quorate recover --data URL --force`.",
  );
}
