/** Records all grants of leases, and simulates the protected resources. It detects two holders that rely on the same place. */
import type { EventQueue } from "../world/event-queue.ts";
import { Violation } from "../violation.ts";
import type { Tenure } from "./holder-process.ts";

/** One grant of a lease, as its holder knows it. Times are simulated time. */
export interface ObservedGrant {
  readonly lease: string;
  readonly place: number;
  readonly token: number;
  readonly holder: string;
  readonly tenure: Pick<Tenure, keyof Tenure>;
  readonly wantedAt: number;
  /** Since when it has kept its place in line without interruption; undefined: it may have lost its place meanwhile. */
  readonly inLineSince: number | undefined;
}

interface Grant extends ObservedGrant {
  readonly toldAt: number;
}

export class LeaseLedger {
  /** Writes to protected resources that were rejected because the writer had lost its lease. */
  fencedOff = 0;
  /** Answered `stay` commands. */
  stays = 0;
  readonly #events: EventQueue;
  readonly #grants: Grant[] = [];
  readonly #holdings = new Set<ObservedGrant>();
  /** By lease and place: the highest token that has written. */
  readonly #written = new Map<string, number>();

  constructor(events: EventQueue) {
    this.#events = events;
  }

  get grants(): number {
    return this.#grants.length;
  }

  granted(holding: ObservedGrant): void {
    const grant = { ...holding, toldAt: this.#events.now };
    for (const other of this.#grants) {
      if (other.token === grant.token || (isBefore(other, grant) && other.token > grant.token))
        throw new Violation("tokensRise", `${describe(grant)}, after ${describe(other)}`);
      checkLine(other, grant);
      checkLine(grant, other);
    }
    this.#grants.push(grant);
    this.#holdings.add(holding);
    this.confirmed(holding);
  }

  /** The lease was granted or renewed, so no other holder may rely on the place. */
  confirmed(holding: ObservedGrant): void {
    for (const other of this.#holdings) {
      if (other === holding || other.lease !== holding.lease || other.place !== holding.place) continue;
      if (other.tenure.isReliable && holding.tenure.isReliable)
        throw new Violation(
          "oneHolder",
          `${describe(holding)}, but ${other.holder} may still rely on ${other.token}`,
        );
    }
  }

  /** Whether its holder has not released it yet. */
  isHeld(holding: ObservedGrant): boolean {
    return this.#holdings.has(holding);
  }

  /** The holder is told that it has lost the lease. */
  lost(holding: ObservedGrant): void {
    if (holding.tenure.isReliable)
      throw new Violation("leaseLasts", `${describe(holding)}, but is told too early that it has lost it`);
    holding.tenure.end();
  }

  /** The holder no longer relies on the lease. */
  released(holding: ObservedGrant): void {
    this.#holdings.delete(holding);
  }

  /** The resource accepts the write unless a higher token has written before. */
  write(holding: ObservedGrant): void {
    const place = `${holding.lease} ${holding.place}`;
    const highest = this.#written.get(place) ?? 0;
    if (holding.token >= highest) {
      this.#written.set(place, holding.token);
      return;
    }
    this.fencedOff += 1;
    if (holding.tenure.isReliable)
      throw new Violation(
        "oneHolder",
        `${describe(holding)} and may rely on it, but ${highest} has already written`,
      );
  }
}

function isBefore(one: Grant, other: Grant): boolean {
  return one.lease === other.lease && one.toldAt < other.wantedAt;
}

/** A client that was in line before another one came must not get a higher token. */
function checkLine(first: Grant, second: Grant): void {
  if (first.lease !== second.lease || first.inLineSince === undefined) return;
  if (first.inLineSince >= second.wantedAt || first.token < second.token) return;
  throw new Violation(
    "lineIsKept",
    `${describe(first)}, but ${second.holder} came later and got ${second.token}`,
  );
}

function describe({ holder, lease, place, token }: ObservedGrant): string {
  return `${holder} has place ${place} of ${lease} with token ${token}`;
}
