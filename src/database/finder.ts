/** Finds the address of a folder's active replica, for clients. */
import { setTimeout as sleep } from "node:timers/promises";
import { notDone, type QuorateError } from "../core/errors.ts";
import { controllerUnder } from "../platform/signals.ts";
import type { Engine, Head } from "./engine.ts";
import { openEngine } from "./url.ts";
import { HeadWatch } from "./watch.ts";

/** We also poll while all is well, to notice if the database is rolled back. */
const checkIntervalMs = 5000;
const takeoverCheckMs = 150;
const renewalCheckMs = 50;
const provenMs = 500;
/** Bounds of the first check's timeout: enough to connect, so that the real error shows, and no more than a timer allows. */
const firstCheckMs = { least: 1000, most: 2 ** 31 - 1 };

/**
 * The last writer that this process has seen at work, and until when that counts. A CLI command opens two finders, and only the first
 * waits for a renewal. They can't be one: a later client needs a new proof, and must forget a rollback after `recover`.
 */
let proven = { url: "", writer: "", untilMs: 0 };

export class Finder {
  /** The last known address of an active replica. */
  address = "";
  /** Why the last read has failed, if it has. `address` may be outdated then. */
  failure: QuorateError | undefined;
  /** Called if the database was rolled back. */
  onDiverged: (error: QuorateError) => void = () => {};
  readonly #engine: Engine;
  readonly #watch: HeadWatch;
  readonly #timer = setInterval(() => this.refresh(), checkIntervalMs).unref();
  #isChecking = false;
  #firstGeneration = 0;
  #generation = 0;

  private constructor(engine: Engine) {
    this.#engine = engine;
    this.#watch = new HeadWatch(engine);
  }

  /** Waits for a renewal while the lease runs, and up to `waitMs` for a takeover. Rejects with `DATA_MISSING`, `CANNOT_CONNECT`, `DIVERGED`, `DENIED` or `BAD_OPTION`. */
  static async open(url: string, waitMs: number, signal?: AbortSignal): Promise<Finder> {
    const endsAtMs = performance.now() + waitMs;
    const finder = new Finder(await openEngine(url));
    try {
      const first = await inTime(finder.#watch.look(), finder.#engine.name, waitMs, signal);
      const isProven = proven.url === url && performance.now() < proven.untilMs;
      const head = await finder.#activeHead(first, isProven ? proven.writer : undefined, endsAtMs, signal);
      if (finder.#watch.hasMoved)
        proven = { url, writer: head.writer, untilMs: performance.now() + provenMs };
      finder.#firstGeneration = head.generation;
      finder.#note(head);
      return finder;
    } catch (error) {
      await finder.close();
      throw error;
    }
  }

  async #activeHead(
    first: Head | undefined,
    provenWriter: string | undefined,
    endsAtMs: number,
    signal: AbortSignal | undefined,
  ): Promise<Head> {
    const { name } = this.#engine;
    const watch = this.#watch;
    const hint =
      "Start one with `quorate up --data URL`, or with `Agent.start`. If one runs, see its log: the database may refuse writes.";
    for (let head = first; head !== undefined;) {
      const isServed = head.address !== "";
      if (isServed && (watch.hasMoved || head.writer === provenWriter)) return head;
      const mayRenew = isServed && !watch.isFree;
      if (!mayRenew && performance.now() >= endsAtMs)
        throw notDone("CANNOT_CONNECT", `No replica of ${name} is active.`, hint);
      const pauseMs = mayRenew ? renewalCheckMs : takeoverCheckMs;
      try {
        // oxlint-disable-next-line no-await-in-loop -- polls
        head = await sleep(pauseMs, undefined, { signal }).then(async () => watch.look());
      } catch (error) {
        // An outage of the database is often the reason for a takeover.
        const isOutage = (error as QuorateError).code === "CANNOT_CONNECT";
        if (!isOutage || performance.now() + takeoverCheckMs >= endsAtMs) throw error;
      }
    }
    throw notDone("DATA_MISSING", `${name} has no data folder yet.`, hint);
  }

  /** Whether the folder may be a new cluster, served at this address. Only `recover` and `restore` make one, with a new generation. */
  hasNewClusterAt(address: string): boolean {
    return this.#generation !== this.#firstGeneration && address === this.address && !this.#watch.isFree;
  }

  /** Settles as `attempt` does, or rejects with `CANNOT_CONNECT` once another replica is active: a suspended one would keep us waiting. */
  async unlessMoved<T>(attempt: Promise<T>): Promise<T> {
    const { address } = this;
    const { promise: moved, reject } = Promise.withResolvers<never>();
    const timer = setInterval(() => {
      this.refresh();
      if (this.address !== address)
        reject(notDone("CANNOT_CONNECT", `${address} is no longer active.`, "Try again."));
    }, takeoverCheckMs).unref();
    return Promise.race([attempt, moved]).finally(() => clearInterval(timer));
  }

  /** Reads the head again, unless a read is in flight. */
  refresh(): void {
    if (this.#isChecking) return;
    this.#isChecking = true;
    void this.#watch
      .look()
      .then((head) => this.#note(head))
      .catch((error: QuorateError) => {
        this.failure = error;
        if (error.code === "DIVERGED") this.onDiverged(error);
      })
      .finally(() => (this.#isChecking = false));
  }

  #note(head: Head | undefined): void {
    this.failure = undefined;
    if (head === undefined || head.address === "") return;
    this.address = head.address;
    this.#generation = head.generation;
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    await this.#engine.close();
  }
}

/** Settles as `look` does. Rejects after `waitMs`, where 0 sets no limit, or when the signal aborts. */
async function inTime<T>(look: Promise<T>, name: string, waitMs: number, signal?: AbortSignal): Promise<T> {
  const { least, most } = firstCheckMs;
  const limitMs = waitMs > 0 ? Math.min(Math.max(waitMs, least), most) : most;
  const over = controllerUnder(signal);
  const late = sleep(limitMs, undefined, { ref: false, signal: over.signal }).then(() => {
    throw notDone(
      "CANNOT_CONNECT",
      `${name} does not answer.`,
      "Check the way to it. A longer timeout may show the cause.",
    );
  });
  return Promise.race([look, late]).finally(() => over.abort());
}
