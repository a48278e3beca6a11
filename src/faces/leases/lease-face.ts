/** The handle of leases: locks, semaphores and leader election. */
import { badOption, shown } from "../../core/arguments.ts";
import { unreachable } from "../../core/assert.ts";
import { notDone, QuorateError, type ErrorOutcome } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import {
  type AcquireAnswer,
  type LeaseNews,
  type LeaseState,
  leaseTopic,
  type ReleaseAnswer,
} from "../../state/index.ts";
import { hasUnknownOutcome, rejection } from "../call.ts";
import { Claim, claimChecks } from "../claim.ts";
import type { GroupClient } from "../group-client.ts";
import { clockTickMs } from "../keep-alive.ts";
import { HeldLease, type Lease } from "./held-lease.ts";
import {
  checkCall,
  checker,
  checkFrom,
  checkToken,
  checkRead,
  checkWhole,
  type Call,
  type Checks,
  type WatchOptions,
  type ReadCall,
} from "../options.ts";
import { type IndexedAnswer, mayHaveExpired, type TableClient } from "../table-client.ts";
import { LeaseLine } from "./lease-line.ts";
import { LeaseTable } from "./lease-table.ts";

/**
 * Options of `acquire` and `tryAcquire`. There is no `requestId`: two calls with the same id would both hold the lease.
 */
export interface LeaseOptions extends Omit<Call, "requestId"> {
  /**
   * The lease expires this long after its last renewal, in milliseconds. It is renewed automatically. After a wait in
   * line, the first period may be longer. Default 10,000.
   */
  readonly ttlMs?: number | undefined;
  /**
   * How many clients may hold the lease at the same time: above 1 it is a semaphore. All clients must give the same
   * number. Default 1.
   */
  readonly places?: number | undefined;
}

/** The lease is held by another client. */
export interface BusyLease {
  readonly kind: "busy";
  readonly holder: string;
  /** When the lease expires unless it is renewed, in milliseconds since 1970. */
  readonly untilMs: number;
  /** Time until then, in milliseconds. */
  readonly remainingMs: number;
}

/** Leases by name, made by `leases()`. */
export interface LeaseFace {
  /**
   * Waits in line until it holds the lease. Without `timeoutMs` it waits as long as needed, but rejects if no agent
   * answers for a minute. With `timeoutMs` it rejects with `TIMEOUT` after that time, and leaves the line. It waits up to a
   * second more for the group to confirm that.
   */
  acquire(name: string, options?: LeaseOptions): Promise<Lease>;
  /** Takes the lease if it is free. Does not wait for other holders. */
  tryAcquire(
    name: string,
    options?: LeaseOptions,
  ): Promise<{ readonly kind: "held"; readonly lease: Lease } | BusyLease>;
  /** The lease's holders, and how many clients wait for it. */
  get(name: string, call?: ReadCall): Promise<LeaseState>;
  /** All leases that are held or waited for, sorted by name. */
  list(call?: ReadCall): Promise<readonly LeaseState[]>;
  /**
   * Takes the lease from its holder before it expires. Use it for a holder that is known to be gone. Resolves to false
   * if no client holds the lease with this token any more.
   */
  evict(name: string, token: number, call?: Call): Promise<boolean>;
  /**
   * Yields an item whenever a client gets or loses the lease. An expiry shows only with a later command,
   * so a dead holder may be reported only when its successor comes.
   */
  watch(name: string, options?: WatchOptions): AsyncIterable<LeaseNews & { readonly index: number }>;
}

/** The group drops a waiting client from the line if it hears nothing from it for this long. */
const waitMsMax = 10_000;
/**
 * The lower bound of that timeout. Short leases use less than `waitMsMax`: if a client dies in line, the lease is
 * blocked for that long when its turn comes.
 */
const waitMsMin = 3000;

const checkLeaseOptions = checker("a lease", "{ ttlMs: 10_000, timeoutMs: 30_000 }", {
  ...claimChecks,
  places: (places = 1) => checkWhole("places", places, 1, limits.leasePlacesMax),
} satisfies Checks<LeaseOptions>);

type Reply = { readonly kind: "held"; readonly lease: Lease } | BusyLease | InLine;
type InLine = Omit<BusyLease, "kind"> & {
  readonly kind: "waiting";
  readonly index: number;
  readonly askedAtMs: number;
};

export function leaseFace(client: GroupClient, machine: string): LeaseFace {
  const table = new LeaseTable(client, machine, { of: "lease", mayBeStale });
  const lines = client.siblings.linesOf(machine);
  return {
    acquire: (name, options) => {
      // Not `async`, which would add a promise and three ticks to each lock.
      try {
        return new Acquisition(table, name, options).wait(lines);
      } catch (error) {
        return rejection(error);
      }
    },
    tryAcquire: async (name, options) => new Acquisition(table, name, options).try(),
    get: async (name, call) => (await table.get(name, checkRead(call))) as LeaseState,
    list: async (call) => table.list(checkRead(call)),
    evict: async (name, token, call) => {
      const details = { token: checkToken(token) };
      const { kind } = await table.change<ReleaseAnswer>("evict", name, details, checkCall(call));
      return kind === "released";
    },
    watch: (name, options) => table.news(leaseTopic(table.named(name)), checkFrom("watch", options)),
  };
}

export function tooManyLeases(): QuorateError {
  return notDone(
    "OVERLOADED",
    `At most ${limits.leasesMax} leases can be held, and ${limits.leaseWaitersMax} callers can wait for one.`,
    "Release some, or try again later.",
  );
}

type AcquireResult = IndexedAnswer<AcquireAnswer> & { readonly askedAtMs: number };

/** One call of `acquire` or `tryAcquire`, until the lease is granted or the caller stops waiting. */
class Acquisition {
  readonly #claim: Claim;
  readonly #places: number;
  /** How long the group keeps its place in line without hearing from it. */
  readonly #waitMs: number;
  /** Its turn has come, so the holder that the line knows is gone. */
  #wasGranted = false;

  /** Throws `BAD_OPTION`. */
  constructor(table: TableClient, name: string, options: LeaseOptions | undefined) {
    const checked = checkLeaseOptions(options);
    this.#claim = new Claim(table, name, checked);
    this.#places = checked.places;
    this.#waitMs = Math.min(waitMsMax, Math.max(waitMsMin, checked.ttlMs));
  }

  /** `lines`: the waiting callers of all handles, by lease name. */
  wait(lines: Map<string, LeaseLine>): Promise<Lease> {
    this.#claim.hasLine = true;
    return this.#claim.giveUpUnlessAnswered("release", () => this.#wait(lines));
  }

  async #wait(lines: Map<string, LeaseLine>): Promise<Lease> {
    const claim = this.#claim;
    let line: LeaseLine | undefined;
    try {
      for (;;) {
        const reply = this.#replyIn(await this.#ask(this.#waitMs));
        if (reply?.kind === "held") return reply.lease;
        if (reply === undefined) await claim.backOff();
        if (reply?.kind !== "waiting") continue;
        line = lines.getOrInsertComputed(claim.name, (name) => new LeaseLine(name));
        const lease = await this.#waitIn(line, reply);
        if (lease !== undefined) return lease;
      }
    } catch (error) {
      if (line?.busy === undefined || this.#wasGranted || claim.leftMs > 0) throw error;
      // Keep the outcome: `giveUpUnlessAnswered` must know whether a request may still be applied.
      const { holder, endsAtMs } = line.busy;
      const remainingMs = endsAtMs - claim.table.client.clock.passedMs();
      throw stillBusy(claim.name, holder, remainingMs, hasUnknownOutcome(error) ? "unknown" : "notDone");
    } finally {
      line?.leave(claim);
      if (line?.isEmpty === true) lines.delete(claim.name);
    }
  }

  async try(): ReturnType<LeaseFace["tryAcquire"]> {
    const reply = await this.#claim.giveUpUnlessAnswered("release", async () => {
      for (;;) {
        const found = this.#replyIn(await this.#ask(0));
        if (found !== undefined) return found;
        await this.#claim.backOff();
      }
    });
    if (reply.kind === "held") return reply;
    const { holder, untilMs, remainingMs } = reply;
    return { kind: "busy", holder, untilMs, remainingMs };
  }

  #ask(waitMs: number): Promise<AcquireResult> {
    return this.#claim.ask("acquire", { ttlMs: this.#claim.ttlMs, places: this.#places, waitMs });
  }

  /** Undefined: the answer took so long that the lease may have expired. Throws for every answer but `held`, `busy` and `waiting`. */
  #replyIn({ answer, index, askedAtMs }: AcquireResult): Reply | undefined {
    const claim = this.#claim;
    const places = this.#places;
    switch (answer.kind) {
      case "held": {
        const { token, place } = answer;
        claim.noteFinalAnswer(index);
        const lease = new HeldLease(claim, places, { token, place, index, askedAtMs });
        return lease.isOver ? undefined : { kind: "held", lease };
      }
      case "busy":
        return answer;
      case "waiting":
        return { index, askedAtMs, ...answer };
      case "crowded":
        throw tooManyLeases();
      case "otherPlaces":
        throw badOption(
          `The lease ${shown(claim.name)} has places for ${answer.places}, not for ${places}.`,
          "While the lease is held, all clients must give the same `places`.",
        );
      default:
        return unreachable(answer);
    }
  }

  /**
   * Waits until the lease is granted, its holder expires, or we must ask again. A grant lasts `waitMs`, counted from the last renewal
   * of our place. If the caller wants longer, we ask again before we return: it may block the event loop, and with it the renewal.
   */
  async #waitIn(line: LeaseLine, waiting: InLine): Promise<Lease | undefined> {
    const claim = this.#claim;
    const waitMs = this.#waitMs;
    const inLine = { claim, waitMs, index: waiting.index, askedAtMs: waiting.askedAtMs };
    this.#wasGranted = false;
    const news = await line.wait(inLine, waiting);
    this.#wasGranted = news !== undefined;
    if (news === undefined || claim.ttlMs > waitMs) return undefined;
    const { index, askedAtMs } = inLine;
    const { token, place } = news;
    const lease = new HeldLease(claim, this.#places, { token, place, index, askedAtMs, firstTtlMs: waitMs });
    return lease.isOver ? undefined : lease;
  }
}

function mayBeStale({ holders }: LeaseState): boolean {
  return holders.some(({ sinceMs, heardAtMs = sinceMs, untilMs }) => mayHaveExpired(heardAtMs, untilMs));
}

function stillBusy(name: string, holder: string, remainingMs: number, outcome: ErrorOutcome): QuorateError {
  // We slept, or the group has not answered for a long time.
  if (remainingMs < -clockTickMs) {
    const message = `The lease ${shown(name)} was not granted in time. Its last known holder was ${holder}.`;
    return new QuorateError("TIMEOUT", message, { outcome, hint: "Try again." });
  }
  const message = `The lease ${shown(name)} is still held by ${holder}.`;
  const hint = `Its time is over in ${Math.max(1, Math.ceil(remainingMs / 1000))} s unless it is renewed: wait longer with timeoutMs, or try again.`;
  return new QuorateError("TIMEOUT", message, { outcome, hint });
}
