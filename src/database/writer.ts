/** The one writer of a folder: sends changes in order, in as many transactions as the engine needs, and keeps its lease (E1 to E4). */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { notDone, type QuorateError } from "../core/errors.ts";
import { Queue } from "../core/queue.ts";
import { nodeFaceClock } from "../platform/face-clock.ts";
import { answerTimer } from "../platform/timer.ts";
import type { Engine, Head, Part, PartKey, Transaction } from "./engine.ts";

/** How long others wait for a writer that has gone silent. */
export const leaseMs = 1500;
/** For work on the files that blocks the process. A replica that took over meanwhile would serve the old data. */
export const offlineLeaseMs = 60_000;
const renewMs = 400;
/** The clocks of two replicas may run at different rates. */
const leaseShare = 0.9;
/** How long we keep retrying after the lease has expired. If nobody has taken over, that saves reloading the files. */
const graceMs = 1500;
const retryMs = 50;
/** A head lists the first transaction numbers of this many recent epochs. */
const epochsNamed = 4;
/** For the key and the fields of a part. */
const partOverheadBytes = 200;
/** A transaction ends once it deletes this many parts. After a snapshot, deleting all old segments in one could outlast the lease. */
const deletedPartsMax = 20_000;

type Amendment = Partial<Pick<Head, "address" | "leaseMs" | "generation" | "stopped">>;

type PartWrite =
  | { readonly kind: "put"; readonly part: Part }
  | { readonly kind: "delete"; readonly first: PartKey; readonly last: PartKey; readonly count: number }
  | { readonly kind: "amend"; readonly fields: Amendment }
  | { readonly kind: "sync"; readonly done: (error?: Error) => void };

export class Writer {
  readonly engine: Engine;
  /** The head that it replaced when it took over. */
  readonly before: Head | undefined;
  /** Resolves once it writes no more: it was refused, or has lost the database. */
  readonly lost: Promise<QuorateError>;
  /** Bytes put so far, with overhead. */
  writtenBytes = 0;
  readonly #changes = new Queue<PartWrite>();
  readonly #renewal: NodeJS.Timeout;
  #head: Head;
  /** End of the lease, on a clock that runs on during suspend. */
  #holdsUntilMs = 0;
  #isSending = false;
  #syncsWaiting = 0;
  #failure: QuorateError | undefined;
  /** The last error of the transaction that is being retried. */
  #lastError: QuorateError | undefined;
  #tellLost: (error: QuorateError) => void = () => {};

  private constructor(engine: Engine, head: Head, before: Head | undefined) {
    this.before = before;
    this.engine = engine;
    this.#head = head;
    this.lost = new Promise((resolve) => (this.#tellLost = resolve));
    this.#renewal = setTimeout(() => this.sync(() => {}), renewMs).unref();
  }

  /** Takes over a folder if its head is still `seen`, whose lease must have expired. Undefined: another replica won. */
  static async take(
    engine: Engine,
    seen: Head | undefined,
    fields: Partial<Head>,
  ): Promise<Writer | undefined> {
    const { epoch = 0, number = 0, generation = 0, stopped = "" } = seen ?? {};
    const first = fields.number ?? number + 1;
    const earlier = seen?.writer.split("-").slice(1, epochsNamed) ?? [];
    const head = {
      epoch: epoch + 1,
      number: first,
      writer: [randomBytes(12).toString("hex"), first, ...earlier].join("-"),
      replica: "",
      address: "",
      leaseMs,
      generation,
      stopped,
      hasKeys: false,
      ...fields,
    };
    const taken = new Writer(engine, head, seen);
    try {
      taken.#isSending = true;
      if (await taken.#commit(seen ?? "none", { head, puts: [], deletes: [] })) {
        void taken.#send();
        return taken;
      }
    } catch (error) {
      taken.close();
      throw error;
    }
    taken.close();
    return undefined;
  }

  /** As of the last transaction that is confirmed. */
  get head(): Head {
    return this.#head;
  }

  /** Whether the lease is still valid, so that nobody else can have taken over (E3). */
  get holds(): boolean {
    return nodeFaceClock.passedMs() < this.#holdsUntilMs;
  }

  put(part: Part): void {
    this.writtenBytes += part.bytes.length + partOverheadBytes;
    this.#changes.push({ kind: "put", part });
  }

  /** `count`: how many parts that is, if they may be many. */
  delete(first: PartKey, last: PartKey, count = 1): void {
    this.#changes.push({ kind: "delete", first, last, count });
  }

  /** Calls `done` once all changes so far are stored; never synchronously. */
  sync(done: (error?: Error) => void): void {
    this.#changes.push({ kind: "sync", done });
    this.#syncsWaiting += 1;
    if (this.#failure !== undefined) setImmediate(() => this.#failAll([]));
    else if (!this.#isSending) void this.#send();
  }

  /** Stores all changes so far, and then these fields of the head. */
  async flush(fields: Amendment = {}): Promise<void> {
    this.#changes.push({ kind: "amend", fields });
    return new Promise((resolve, reject) => this.sync((error) => (error ? reject(error) : resolve())));
  }

  /** Flushes, and gives up the lease so that a standby takes over at once. Answer nothing after this call. Resolves to its error, if any. */
  async release(): Promise<Error | void> {
    const failure = await this.flush({ address: "", leaseMs: 0 }).catch((error: Error) => error);
    this.close();
    return failure;
  }

  /** Sends nothing more. */
  close(why: QuorateError = notDone("CLOSED", `${this.engine.name} is closed.`, "Open it again.")): void {
    this.#failure ??= why;
    this.#holdsUntilMs = 0;
    clearTimeout(this.#renewal);
    this.#tellLost(this.#failure);
  }

  async #send(): Promise<void> {
    this.#isSending = true;
    while (this.#syncsWaiting > 0 && this.#failure === undefined) {
      const { transaction, syncs } = this.#nextTransaction();
      try {
        // oxlint-disable-next-line no-await-in-loop -- each transaction names the one before
        if (!(await this.#commit(this.#head, transaction)))
          throw notDone(
            "DATA_LOCKED",
            `Another replica has taken over ${this.engine.name}, or it has gone back in time.`,
            "This one stands by.",
          );
      } catch (error) {
        this.close(error as QuorateError);
        this.#failAll(syncs);
        return;
      }
      for (const done of syncs) done();
    }
    this.#isSending = false;
    if (this.#failure === undefined) this.#renewal.refresh();
    else this.#failAll([]);
  }

  #failAll(syncs: ((error?: Error) => void)[]): void {
    while (this.#changes.count > 0) {
      const change = this.#changes.take();
      if (change.kind === "sync") syncs.push(change.done);
    }
    for (const done of syncs) done(this.#failure);
  }

  /** The oldest changes that fit. A later change of a part replaces an earlier one, since engines refuse two in one transaction. */
  #nextTransaction(): { transaction: Transaction; syncs: (() => void)[] } {
    const { limits } = this.engine;
    let head = { ...this.#head, number: this.#head.number + 1 };
    let [puts, bytes, deletedCount] = [[] as Part[], 0, 0];
    const [deletes, syncs] = [[] as [PartKey, PartKey][], [] as (() => void)[]];
    while (this.#changes.count > 0 && deletedCount < deletedPartsMax) {
      const change = this.#changes.peek();
      bytes += partOverheadBytes + (change.kind === "put" ? change.part.bytes.length : 0);
      if (bytes > limits.bytes || puts.length + deletes.length >= limits.operations) break;
      if (change.kind === "put") {
        const { part } = change;
        if (deletes.some(([first, last]) => isWithin(part, first, last))) break;
        if (part.part === 0) puts = puts.filter((put) => put.file !== part.file || put.part !== 0);
        puts.push(part);
      } else if (change.kind === "delete") {
        const { first, last } = change;
        puts = puts.filter((put) => !isWithin(put, first, last));
        deletes.push([first, last]);
        deletedCount += change.count;
      } else if (change.kind === "amend") head = { ...head, ...change.fields };
      else syncs.push(change.done);
      this.#changes.take();
    }
    this.#syncsWaiting -= syncs.length;
    return { transaction: { head, puts, deletes }, syncs };
  }

  /** Retries the transaction until its outcome is known. Retries are idempotent, since they compare the previous head (E4). */
  async #commit(expected: Head | "none", transaction: Transaction): Promise<boolean> {
    const { head } = transaction;
    const holdsUntilMs = nodeFaceClock.passedMs() + leaseShare * head.leaseMs;
    // Others may see a shorter lease before we hear that it is stored.
    this.#holdsUntilMs = Math.min(this.#holdsUntilMs, holdsUntilMs);
    this.#lastError = undefined;
    const { promise: late, reject } = Promise.withResolvers<never>();
    const fail = (): void =>
      reject(
        this.#lastError ??
          notDone(
            "CANNOT_CONNECT",
            `${this.engine.name} has not confirmed a write in time.`,
            "Check the way to it, and whether it waits for a lock or a synchronous standby.",
          ),
      );
    const timer = answerTimer(Math.max(head.leaseMs, leaseMs) + graceMs, () => setImmediate(fail));
    const isDone = await Promise.race([this.#attempt(expected, transaction, "first"), late]).finally(() =>
      timer.clear(),
    );
    if (isDone) this.#head = head;
    if (isDone && this.#failure === undefined) this.#holdsUntilMs = holdsUntilMs;
    return isDone;
  }

  async #attempt(
    expected: Head | "none",
    transaction: Transaction,
    turn: "first" | "again",
  ): Promise<boolean> {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      if (await this.engine.commit(expected, transaction)) return true;
      const { head } = transaction;
      if (turn === "first" || expected === head) return false;
      // An earlier attempt may be stored. A read could show that, but only a later commit shows that a synchronous standby has it.
      return await this.#attempt(head, { head, puts: [], deletes: [] }, "first");
    } catch (error) {
      if ((error as QuorateError).code !== "CANNOT_CONNECT" || this.#failure !== undefined) throw error;
      this.#lastError = error as QuorateError;
      await sleep(retryMs);
      return this.#attempt(expected, transaction, "again");
    }
  }
}

function isWithin({ file, part }: Part, first: PartKey, last: PartKey): boolean {
  const from = ([otherFile, otherPart]: PartKey): number => file - otherFile || part - otherPart;
  return from(first) >= 0 && from(last) <= 0;
}
