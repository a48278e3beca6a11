/** For clients: where the active replica of a folder serves. */
import { notDone, type QuorateError } from "../core/errors.ts";
import type { Engine } from "./engine.ts";
import { openEngine } from "./url.ts";
import { HeadWatch } from "./watch.ts";

/** We also look while all is well, so that we notice if the database goes back in time. */
const lookMs = 5000;

export class Finder {
  /** Of the last replica that was active. */
  address = "";
  /** The database has gone back in time. */
  onDiverged: (error: QuorateError) => void = () => {};
  readonly #engine: Engine;
  readonly #watch: HeadWatch;
  readonly #timer = setInterval(() => this.refresh(), lookMs).unref();
  #isLooking = false;

  private constructor(engine: Engine) {
    this.#engine = engine;
    this.#watch = new HeadWatch(engine);
  }

  /** Rejects with `DATA_MISSING`, `CANNOT_CONNECT`, `DIVERGED`, `DENIED` or `BAD_OPTION`. */
  static async open(url: string): Promise<Finder> {
    const finder = new Finder(await openEngine(url));
    const { name } = finder.#engine;
    const hint = "Start one with `quorate up --data URL`, or with `Agent.start`.";
    try {
      const head = await finder.#watch.look();
      if (head === undefined) throw notDone("DATA_MISSING", `${name} has no data folder yet.`, hint);
      if (head.address === "") throw notDone("CANNOT_CONNECT", `No replica of ${name} is active.`, hint);
      finder.address = head.address;
      return finder;
    } catch (error) {
      await finder.close();
      throw error;
    }
  }

  /** Looks again, unless it is looking. */
  refresh(): void {
    if (this.#isLooking) return;
    this.#isLooking = true;
    void this.#watch
      .look()
      .then((head) => void (this.address = head?.address || this.address))
      .catch((error: QuorateError) => void (error.code === "DIVERGED" && this.onDiverged(error)))
      .finally(() => (this.#isLooking = false));
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    await this.#engine.close();
  }
}
