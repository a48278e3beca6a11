/**
 * Renews the places of a host's callers in the line for one lease. Callers that are due together share one `stay` command, because
 * a command for each would keep the agents busy with a long line that does not even move.
 */
import { limits } from "../../core/limits.ts";
import type { Cancel } from "../../net/gateway.ts";
import type { FaceTimer } from "../../platform/face-clock.ts";
import type { StayAnswer } from "../../state/leases.ts";
import type { Claim } from "../claim.ts";

/** A caller's place in line. */
export interface LinePlace {
  readonly claim: Claim;
  /** How long the group keeps the place without a renewal. */
  readonly waitMs: number;
  /** Log index of the last command that confirmed it. */
  index: number;
  /** When that command was sent, by the clock's `passedMs`. */
  askedAtMs: number;
}

interface Renewal {
  readonly place: LinePlace;
  readonly wake: () => void;
  batch?: Batch;
}

/** Renewals with the same `waitMs` that are due at the same time. */
interface Batch {
  readonly key: string;
  readonly renewals: Set<Renewal>;
  readonly timer: FaceTimer;
}

/** Renewal times are rounded down to this step, so that more callers are due together. */
const stepMs = 100;

export class LineRenewals {
  /** The batches that take further renewals. */
  readonly #open = new Map<string, Batch>();

  /** Keeps the place up to date, or calls `wake` when the caller must ask the group itself. */
  keep(place: LinePlace, wake: () => void): Cancel {
    const renewal: Renewal = { place, wake };
    this.#schedule(renewal);
    return () => {
      const batch = renewal.batch!;
      batch.renewals.delete(renewal);
      if (batch.renewals.size > 0) return;
      batch.timer.clear();
      this.#close(batch);
    };
  }

  #schedule(renewal: Renewal): void {
    const { claim, waitMs } = renewal.place;
    const { clock } = claim.table.client;
    const nowMs = clock.nowMs();
    const dueAtMs = Math.floor((nowMs + waitMs / 3) / stepMs) * stepMs;
    const key = `${waitMs} ${dueAtMs}`;
    const batch: Batch = this.#open.get(key) ?? {
      key,
      renewals: new Set(),
      timer: clock.after(dueAtMs - nowMs, () => void this.#renew(batch)),
    };
    renewal.batch = batch;
    batch.renewals.add(renewal);
    if (batch.renewals.size < limits.leaseClaimsPerStayMax) this.#open.set(key, batch);
    else this.#close(batch);
  }

  #close(batch: Batch): void {
    if (this.#open.get(batch.key) === batch) this.#open.delete(batch.key);
  }

  async #renew(batch: Batch): Promise<void> {
    this.#close(batch);
    const places = Array.from(batch.renewals, ({ place }) => place);
    const { claim, waitMs } = places.at(-1)!;
    const argument = { name: claim.name, claims: places.map((place) => place.claim.id), waitMs };
    const call = { timeoutMs: waitMs / 3, signal: undefined, requestId: "", overtakes: true } as const;
    const askedAtMs = claim.table.client.clock.passedMs();
    // After any error, each caller asks itself and gets its own error. A group under the first rules rejects `stay`.
    const stayed = await claim.table.command<StayAnswer>("stay", argument, call).catch(() => undefined);
    const gone = new Set(stayed?.answer.gone);
    for (const renewal of batch.renewals) {
      if (stayed === undefined || gone.has(renewal.place.claim.id)) renewal.wake();
      else {
        renewal.place.index = stayed.index;
        renewal.place.askedAtMs = askedAtMs;
        this.#schedule(renewal);
      }
    }
  }
}
