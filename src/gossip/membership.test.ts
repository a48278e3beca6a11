/** Goal: an agent's view of its peers depends only on the claims it heard. Method: given claims, in random orders. */
import { equal } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, test, vi } from "vitest";
import { agentId, createOutbox, Prng, type Address } from "../core/index.ts";
import { cardOf, compareIncarnations, outranks, type Card, type Claim } from "./claims.ts";
import { LocalHealth } from "./health.ts";
import { Membership } from "./membership.ts";
import type { Exchange, GossipMessage, MemberChange } from "./messages.ts";
import { Sender } from "./sender.ts";
import { aCard, accuse, addressOf, at, cardsOf } from "./test-members.ts";
import { gossipProfiles } from "./timings.ts";

const timings = gossipProfiles.lan;
const secondsPerDay = 24 * 60 * 60;

/** The membership table of `me`, with what it tells others. */
class Table extends Sender {
  readonly told: Claim[] = [];
  readonly reminded: string[] = [];
  readonly changes: MemberChange[] = [];
  readonly health = new LocalHealth();
  readonly membership: Membership;
  seconds = 0;

  constructor(known: readonly Card[] = [], own: Card = aCard("me")) {
    super({ bytesOf: () => 0, sendsMax: () => 1 });
    this.useOutbox(createOutbox());
    this.membership = new Membership({ card: own, timings, health: this.health, sender: this });
    for (const card of known) this.membership.roster.set(card);
  }

  override addClaim(claim: Claim): void {
    this.told.push(claim);
  }

  override send(_to: Address, message: GossipMessage): void {
    const [rumour] = message.kind === "news" ? message.news : [];
    if (rumour?.kind === "suspect") this.reminded.push(`${rumour.member} after ${this.seconds} s`);
  }

  get conflicts(): Address[] {
    return this.out.events.toArray().flatMap((event) => (event.kind === "nameTaken" ? [event.address] : []));
  }

  get now() {
    return at(this.seconds * 1000);
  }

  hear(claim: Claim) {
    return this.membership.hear(claim, this.now, this.changes);
  }

  merge(from: Card, { cards = [], doubts = [] }: Partial<Exchange>) {
    return this.membership.merge(
      { kind: "exchange", from, wantsAnswer: false, cards, doubts },
      this.now,
      this.changes,
    );
  }

  /** Sweeps at each deadline until then. */
  runTo(seconds: number) {
    while (this.membership.deadline <= at(seconds * 1000)) {
      this.seconds = Math.max(this.seconds, this.membership.deadline / 1_000_000);
      this.membership.sweep(this.now, this.changes);
    }
    this.seconds = seconds;
  }

  statusOf(name: string) {
    return this.membership.roster.get(agentId(name))?.kind;
  }

  get said() {
    return this.changes.map(({ change, card }) => `${card.member} ${change}`);
  }
}

describe("claims about peers", () => {
  test("G1: lead to the same result in every order, and if repeated", async () => {
    const claim = fc
      .record({
        generation: fc.integer({ min: 1, max: 2 }),
        incarnation: fc.nat(3),
        kind: fc.constantFrom("alive", "alive", "suspect", "dead", "left"),
        by: fc.constantFrom("b", "c", "d"),
      })
      .map(({ generation, incarnation, kind, by }): Claim => {
        // A member has one card per incarnation.
        const card = aCard("a", {
          generation,
          incarnation,
          address: addressOf(`a${generation}${incarnation}`),
        });
        return kind === "alive" ? card : accuse(card, kind, by);
      });
    await fc.assert(
      fc.property(fc.array(claim, { maxLength: 12 }), fc.nat(), (claims, seed) => {
        const random = new Prng(seed);
        const views = [claims, random.shuffled([...claims, ...claims])].map((heard) => {
          const table = new Table([aCard("a")]);
          for (const one of heard) {
            const before = table.membership.roster.get(agentId("a"))!;
            table.hear(one);
            const after = table.membership.roster.get(agentId("a"))!;
            equal(outranks(before, after), false);
          }
          const known = table.membership.roster.get(agentId("a"))!;
          return [known.kind, known.generation, known.incarnation, cardOf(known)];
        });
        expect(views[0]).toEqual(views[1]);
      }),
      { numRuns: 500 },
    );
  });

  test("pitfall 59: are passed on only once, so that rumours end", () => {
    const [a, b] = [aCard("a"), aCard("b")];
    const table = new Table([a, b]);
    const claims = [accuse(a, "suspect", "b"), accuse(a, "dead", "b"), aCard("a", { incarnation: 1 })];
    for (const claim of claims) expect(table.hear(claim)).toBe("news");
    for (const claim of claims) expect(table.hear(claim)).not.toBe("news");
    expect(table.told).toEqual(claims);
  });

  test("are reported as changes of the member", () => {
    const a = aCard("a");
    const table = new Table();
    table.hear(a);
    table.hear(accuse(a, "suspect", "b"));
    table.hear(aCard("a", { incarnation: 1 }));
    table.hear(aCard("a", { incarnation: 2, metadata: new Uint8Array([1]) }));
    table.hear(aCard("a", { generation: 2 }));
    table.hear(accuse(aCard("a", { generation: 2 }), "dead", "b"));
    table.hear(aCard("a", { generation: 3 }));
    table.hear(accuse(aCard("a", { generation: 3 }), "left", "a"));
    table.runTo(2 * secondsPerDay);
    expect(table.changes.map(({ change }) => change)).toEqual([
      "joined",
      "suspected",
      "cleared",
      "updated",
      "restarted",
      "failed",
      "joined",
      "left",
      "forgotten",
    ]);
  });

  test("report a return or a restart, even if a suspicion overtakes the member's card", () => {
    const table = new Table([aCard("a"), aCard("b")]);
    table.hear(accuse(aCard("a"), "dead", "c"));
    for (const card of [aCard("a", { incarnation: 1 }), aCard("b", { generation: 2 })]) {
      table.hear(accuse(card, "suspect", "c"));
      table.hear(card);
      table.hear({ ...card, incarnation: 2 });
    }
    expect(table.said.filter((line) => /joined|restarted/.test(line))).toEqual(["a joined", "b restarted"]);
  });

  test("clear a suspect that refutes in time, and otherwise declare it dead", () => {
    const [a, b] = [aCard("a"), aCard("b")];
    const table = new Table([a, b, aCard("c")]);
    table.hear(accuse(a, "suspect", "c"));
    table.hear(accuse(b, "suspect", "c"));
    expect(table.membership.suspectCount).toBe(2);
    table.runTo(3.9);
    table.hear(aCard("a", { incarnation: 1 }));
    table.runTo(24.1);
    expect([table.statusOf("a"), table.statusOf("b")]).toEqual(["alive", "dead"]);
  });

  test("make the agent remind a suspect, as long as no other member confirms the suspicion", () => {
    const [a, b] = [aCard("a"), aCard("b")];
    const table = new Table([a, b, aCard("c"), aCard("d"), aCard("e")]);
    table.hear(accuse(a, "suspect", "c"));
    for (const by of ["c", "d", "e"]) table.hear(accuse(b, "suspect", by));
    table.runTo(9);
    expect(table.reminded).toEqual(["a after 2 s", "a after 6 s"]);
    expect([table.statusOf("a"), table.statusOf("b")]).toEqual(["suspect", "dead"]);
    table.hear(aCard("a", { incarnation: 1 }));
    table.runTo(60);
    expect(table.reminded).toHaveLength(2);
  });

  test("make the agent remind a suspect before the timeout in a fleet of three, too", () => {
    const table = new Table([aCard("a"), aCard("b")]);
    table.hear(accuse(aCard("a"), "suspect", "b"));
    table.runTo(3.9);
    expect(table.reminded).toEqual(["a after 2 s"]);
    table.runTo(4);
    expect(table.statusOf("a")).toBe("dead");
  });

  test("give a suspect more time in a large fleet, where only live members count", () => {
    const living = cardsOf(9);
    const gone = Array.from({ length: 990 }, (_, place) => aCard(`gone${place}`));
    const secondsUntilDead = (table: Table) => {
      const [suspect] = living;
      for (const by of ["n1", "n2", "n3"]) table.hear(accuse(suspect!, "suspect", by));
      while (table.statusOf("n0") === "suspect") table.runTo(table.membership.deadline / 1_000_000);
      return table.seconds;
    };
    const full = new Table([...living, ...gone]);
    expect(secondsUntilDead(full)).toBe(12);
    const mostlyGone = new Table([...living, ...gone]);
    for (const card of gone) mostlyGone.hear(accuse(card, "dead", "n1"));
    expect(secondsUntilDead(mostlyGone)).toBe(4);
  });

  test("give a suspect more time after this agent was suspended", () => {
    const [a] = cardsOf(1);
    const table = new Table([a!]);
    table.hear(accuse(a!, "suspect", "b"));
    table.membership.postpone(10_000_000);
    table.runTo(13.9);
    expect(table.statusOf("n0")).toBe("suspect");
    table.runTo(14);
    expect(table.statusOf("n0")).toBe("dead");
  });
});

describe("the state of a peer", () => {
  test("pitfall 57: G4: turns its dead members into suspects here, which have time to refute", () => {
    const [a, b] = [aCard("a"), aCard("b")];
    const table = new Table([a, b]);
    table.merge(b, { doubts: [{ doubt: { ...accuse(a, "dead", "c"), card: a }, ageMs: 5000 }] });
    expect(table.statusOf("a")).toBe("suspect");
    table.hear(aCard("a", { incarnation: 1 }));
    table.runTo(100);
    expect(table.statusOf("a")).toBe("alive");
  });

  test("shows at once that a member has left, but adds none that is due to be forgotten", () => {
    const [a, b, c] = [aCard("a"), aCard("b"), aCard("c")];
    const table = new Table([a, b]);
    const doubts = [a, c].map((card) => ({
      doubt: { ...accuse(card, "left", card.member), card },
      ageMs: timings.forgetMs,
    }));
    table.merge(b, { doubts });
    expect([table.statusOf("a"), table.statusOf("c")]).toEqual(["left", undefined]);
  });

  test("G3: makes this agent refute that it is dead", () => {
    const [table, me] = [new Table([aCard("b")]), aCard("me")];
    table.merge(aCard("b"), { doubts: [{ doubt: { ...accuse(me, "dead", "b"), card: me }, ageMs: 0 }] });
    expect([table.membership.card.incarnation, table.statusOf("me")]).toEqual([1, undefined]);
  });

  test("does not count as a further accuser when it repeats a suspicion", () => {
    const cards = cardsOf(9);
    const [a, ...others] = cards;
    const table = new Table(cards);
    const doubt = { ...accuse(a!, "suspect", "n8"), card: a! };
    for (const other of others) table.merge(other, { doubts: [{ doubt, ageMs: 0 }] });
    table.runTo(23.9);
    expect(table.statusOf("n0")).toBe("suspect");
  });

  test("includes members that died before this agent came, which all agents forget at the same time", () => {
    const [a, b] = [aCard("a"), aCard("b")];
    const table = new Table();
    const hourMs = 60 * 60 * 1000;
    table.merge(b, { doubts: [{ doubt: { ...accuse(a, "dead", "c"), card: a }, ageMs: 23 * hourMs }] });
    expect(table.statusOf("a")).toBe("dead");
    table.runTo(3599);
    // The age is passed on to agents that hear of it even later.
    expect(table.membership.share(table.now).doubts).toMatchObject([{ ageMs: 24 * hourMs - 1000 }]);
    table.runTo(3600);
    expect(table.statusOf("a")).toBeUndefined();
    expect(table.membership.share(table.now).doubts).toEqual([]);
  });

  test("pitfall 57: G5: brings back a forgotten member only with a newer incarnation", () => {
    const [a, b] = [aCard("a", { incarnation: 4 }), aCard("b")];
    const table = new Table([a, b]);
    table.hear(accuse(a, "dead", "b"));
    table.runTo(secondsPerDay + 1);
    expect(table.said).toEqual(["a failed", "a forgotten"]);
    const doubt = { ...accuse(a, "dead", "b"), card: a };
    for (const card of [a, aCard("a")]) expect(table.hear(card)).toBe("stale");
    expect(table.merge(b, { cards: [a, b], doubts: [{ doubt, ageMs: 0 }] })).toEqual([a]);
    expect(table.statusOf("a")).toBeUndefined();
    // The member is told this incarnation, so that it can exceed it.
    expect(table.membership.accusationOf(a.member)).toMatchObject({ kind: "dead", incarnation: 4 });
    expect(table.hear(aCard("a", { incarnation: 5 }))).toBe("news");
    expect(table.statusOf("a")).toBe("alive");
  });

  test("G5: brings back a forgotten member that has come and gone again, so that its values count here too", () => {
    const [a, b, later] = [aCard("a"), aCard("b"), aCard("a", { generation: 2 })];
    const table = new Table([a, b]);
    table.hear(accuse(a, "left", "a"));
    table.runTo(secondsPerDay + 1);
    table.merge(b, { doubts: [{ doubt: { ...accuse(later, "left", "a"), card: later }, ageMs: 5000 }] });
    expect(table.statusOf("a")).toBe("left");
  });

  test("does not revive a member that is dead on both sides, even with a life that was missed here", () => {
    const [a, b] = [aCard("a"), aCard("b")];
    const later = aCard("a", { generation: 2 });
    const table = new Table([a, b]);
    table.hear(accuse(a, "dead", "b"));
    table.merge(b, { doubts: [{ doubt: { ...accuse(later, "dead", "b"), card: later }, ageMs: 5000 }] });
    table.merge(b, { doubts: [{ doubt: { ...accuse(a, "dead", "b"), card: a }, ageMs: 9000 }] });
    expect(table.said).toEqual(["a failed"]);
    expect(table.hear(later)).toBe("stale");
    table.merge(b, { doubts: [{ doubt: { ...accuse(later, "left", "a"), card: later }, ageMs: 6000 }] });
    expect(table.said).toEqual(["a failed", "a left"]);
  });

  test("agrees with ours about live members after a merge in both directions", () => {
    const cards = cardsOf(20);
    const [left, right] = [new Table(cards.slice(0, 12), aCard("l")), new Table(cards.slice(8), aCard("r"))];
    left.hear(accuse(cards[9]!, "suspect", "n1"));
    right.hear(aCard("n10", { incarnation: 3 }));
    right.merge(left.membership.card, left.membership.share(left.now));
    left.merge(right.membership.card, right.membership.share(right.now));
    const viewOf = ({ membership: { roster, card } }: Table) =>
      [card, ...roster.all()]
        .map(({ member, kind, incarnation }) => `${member} ${kind} ${incarnation}`)
        .toSorted();
    expect(viewOf(left)).toEqual(viewOf(right));
    expect(viewOf(left)).toHaveLength(22);
  });
});

describe("an agent", () => {
  test("pitfall 55: G3: refutes an accusation once, however many peers repeat it", () => {
    const table = new Table([], aCard("me", { incarnation: 3 }));
    const mine = table.membership.card;
    for (const by of ["a", "b", "c"]) table.hear(accuse(mine, "dead", by));
    table.hear(accuse(aCard("me", { incarnation: 1 }), "dead", "d"));
    expect(table.told).toEqual([aCard("me", { incarnation: 4 })]);
    expect(table.health.score).toBe(1);
  });

  test("that restarts with its clock set back continues above its earlier life", () => {
    const before = aCard("me", { generation: 9, incarnation: 5 });
    for (const claim of [before, accuse(before, "dead", "a"), accuse(before, "left", "me")]) {
      const table = new Table([], aCard("me", { generation: 2 }));
      table.hear(claim);
      expect(table.told).toEqual([{ ...before, generation: 10, incarnation: 0 }]);
      expect(compareIncarnations(table.membership.card, before)).toBeGreaterThan(0);
    }
  });

  test("that restarts within one tick of its clock outranks what its earlier life said", () => {
    const table = new Table();
    table.hear(aCard("me", { metadata: new Uint8Array([1]) }));
    expect(table.told).toEqual([aCard("me", { incarnation: 1 })]);
    expect(table.hear(aCard("me", { incarnation: 1 }))).toBe("known");
  });

  test("that has announced that it leaves does not take it back", () => {
    const table = new Table([aCard("a")]);
    const mine = table.membership.card;
    table.membership.leave();
    table.hear(accuse(mine, "dead", "a"));
    table.membership.describe(new Uint8Array([1]));
    table.membership.leave();
    expect(table.told).toEqual([accuse(mine, "left", "me")]);
  });

  test("reports another agent that uses its name and its address", () => {
    const table = new Table([], aCard("me", { generation: 2 }));
    const copy = (incarnation: number) => aCard("me", { generation: 2, incarnation });
    // Each outranks the other.
    const outranked = (): void => void table.hear(copy(table.membership.card.incarnation + 1));
    for (let round = 0; round < 2; round++) outranked();
    expect(table.conflicts).toEqual([]);
    for (let round = 0; round < 10; round++) outranked();
    expect(table.conflicts).toEqual([addressOf("me")]);
    table.runTo(20);
    outranked();
    expect(table.conflicts).toHaveLength(2);
    expect(table.membership.card).toEqual(copy(26));
  });

  test("reports another agent that uses its name, and does not refute it forever", () => {
    const table = new Table();
    const twin = (incarnation: number) => aCard("me", { incarnation, address: addressOf("elsewhere") });
    for (let round = 0; round < 100; round++) {
      table.hear(twin(table.membership.card.incarnation));
      table.runTo(table.seconds + 0.1);
    }
    expect(table.told.length).toBeLessThanOrEqual(3);
    table.runTo(60);
    table.hear(twin(table.membership.card.incarnation));
    expect(table.conflicts.at(-1)).toBe(addressOf("elsewhere"));
  });
});

test("pitfall 55: a member is told if a peer's state has another card of its incarnation", () => {
  const card = aCard("a");
  const table = new Table([card]);
  const send = vi.spyOn(table, "send");
  const others = [
    { ...card, address: addressOf("b") },
    { ...card, metadata: Uint8Array.of(1) },
  ];
  for (const other of others) table.hear(other);
  const cards = [{ ...card }, ...others];
  table.membership.merge(
    { kind: "exchange", from: aCard("c"), wantsAnswer: false, cards, doubts: [] },
    table.now,
    [],
  );
  expect(send.mock.calls).toEqual(others.map((other) => [card.address, { kind: "news", news: [other] }]));
});
