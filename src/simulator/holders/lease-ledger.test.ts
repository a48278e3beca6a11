/** The ledger finds each way in which a lease can fail its holders. We report grants that no correct lease would make. */
import { beforeEach, describe, expect, it } from "vitest";
import { EventQueue } from "../world/event-queue.ts";
import { violates } from "../../../test/support/violates.ts";
import { GatedActions } from "./gated-actions.ts";
import { LeaseLedger, type ObservedGrant } from "./lease-ledger.ts";

let events: EventQueue;
let ledger: LeaseLedger;
beforeEach(() => {
  events = new EventQueue();
  ledger = new LeaseLedger(events);
});

class FakeTenure {
  isReliable = true;

  get isCertain(): boolean {
    return this.isReliable;
  }

  renewed(): void {
    this.isReliable = true;
  }

  end(): void {
    this.isReliable = false;
  }
}

/** Reports a grant that was requested just before. */
function grant(holder: string, token: number, told: Partial<ObservedGrant> = {}): ObservedGrant {
  const wantedAt = events.now;
  events.after(10, () => {});
  events.step();
  const holding: ObservedGrant = {
    lease: "turns",
    place: 0,
    token,
    holder,
    tenure: new FakeTenure(),
    wantedAt,
    inLineSince: undefined,
    ...told,
  };
  ledger.granted(holding);
  return holding;
}

describe("the ledger of a lease", () => {
  it("accepts one holder after the other, and others with other places", () => {
    ledger.released(grant("ann", 5));
    grant("bob", 7);
    grant("cyd", 8, { place: 1 });
    grant("dan", 9, { lease: "lock" });
    expect(ledger.grants).toBe(4);
  });

  it("finds two holders that may rely on the same place, as with a lock of Hazelcast 3.8.3 after a partition (Jepsen, 2017)", () => {
    grant("ann", 5);
    violates("oneHolder", () => grant("bob", 7));
  });

  it("finds two holders when the second relies on a renewal", () => {
    const tenure = new FakeTenure();
    tenure.end();
    const first = grant("ann", 5, { tenure });
    grant("bob", 7);
    tenure.renewed();
    violates("oneHolder", () => ledger.confirmed(first));
  });

  it("rejects writes of a holder that stopped too long and continues, which no lock of etcd 3.4.3 could prevent (Jepsen, 2020)", () => {
    const first = grant("ann", 5);
    ledger.write(first);
    first.tenure.end();
    const second = grant("bob", 7);
    ledger.write(first);
    expect(ledger.fencedOff).toBe(0);
    ledger.write(second);
    ledger.write(first);
    expect(ledger.fencedOff).toBe(1);
  });

  it("finds a token that was used before or is lower than an earlier one", () => {
    ledger.released(grant("ann", 5));
    violates("tokensRise", () => grant("bob", 5, { place: 1 }));
    violates("tokensRise", () => grant("bob", 4));
  });

  it("finds a lease that ends too early", () => {
    const holding = grant("ann", 5);
    violates("leaseLasts", () => ledger.lost(holding));
    holding.tenure.end();
    ledger.lost(holding);
  });

  it("finds a waiting client that was passed over, in whatever order the answers arrive", () => {
    const inLineSince = events.now;
    events.after(10, () => {});
    events.step();
    ledger.released(grant("bob", 6));
    violates("lineIsKept", () => grant("ann", 7, { wantedAt: 0, inLineSince }));
    // It may have lost its place in line meanwhile.
    grant("cyd", 8, { wantedAt: 0 });
    grant("dan", 10, { lease: "lock", wantedAt: 0, inLineSince });
    violates("lineIsKept", () => grant("eve", 9, { lease: "lock", place: 1 }));
  });
});

describe("an action behind a gate", () => {
  it("runs once, and is reported correctly", () => {
    const actions = new GatedActions();
    const gate = actions.current;
    violates("runsOnce", () => actions.reportedDone(gate, "ann.1"));
    actions.run(gate, "ann.1");
    violates("runsOnce", () => actions.reportedDone(gate, "bob.1"));
    actions.reportedDone(gate, "ann.1");
    expect(actions.current).not.toBe(gate);
    violates("runsOnce", () => actions.run(gate, "bob.1"));
  });
});
