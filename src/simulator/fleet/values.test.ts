/** Goal: all agents eventually read every write, whatever fails. Method: simulated fleets, compared with a plain model. */
import { describe, expect, test } from "vitest";
import { limits, Prng, type Json } from "../../core/index.ts";
import { deltaBytes } from "../../gossip/codec.ts";
import { gossipProfiles, type GossipEvent } from "../../gossip/index.ts";
import { saidAfter, valueOf, type ValueChange } from "../../gossip/operations.ts";
import { keyFor } from "../../gossip/test-values.ts";
import { SimulatedFleet, type FleetAgent, type SimulatedFleetOptions } from "./fleet.ts";
import { seedsTo } from "../../../test/support/seeds.ts";

const { lan } = gossipProfiles;
const hourMs = 60 * 60 * 1000;

class SharingFleet extends SimulatedFleet {
  /** Sent messages by kind. */
  readonly sentByKind: Record<string, number> = {};
  /** Bytes of deltas outside rumours. */
  deltaBytesSent = 0;
  readonly events: { readonly agent: FleetAgent; readonly event: GossipEvent; readonly atMs: number }[] = [];

  constructor(
    options: Omit<SimulatedFleetOptions, "timings"> & { readonly timings?: SimulatedFleetOptions["timings"] },
  ) {
    super({
      timings: lan,
      ...options,
      onSend: (_, message) => {
        this.sentByKind[message.kind] = (this.sentByKind[message.kind] ?? 0) + 1;
        if (message.kind === "deltas")
          for (const delta of message.deltas) this.deltaBytesSent += deltaBytes(delta);
      },
      onEvent: (agent, event) => this.events.push({ agent, event, atMs: this.nowMs }),
    });
  }

  /** Returns the sequence of the write. */
  change(agent: FleetAgent, key: string, change: ValueChange): number {
    const sequence = this.act(agent, (core, now, out) => {
      const word = saidAfter(core.values, keyFor(key), change, now);
      return word === undefined ? 0 : core.write(keyFor(key), word, now, out);
    });
    if (typeof sequence !== "number") throw new Error(`it was not written: ${sequence}`);
    return sequence;
  }

  set(agent: FleetAgent, key: string, value: Json): number {
    return this.change(agent, `last/${key}`, { kind: "set", value });
  }

  /** The different values that the agents read. */
  read(key: string, among: readonly FleetAgent[] = this.agents): (Json | undefined)[] {
    const found = new Map(
      among.map(({ core }) => {
        const value = valueOf(core.values, keyFor(key));
        return [JSON.stringify(value), value];
      }),
    );
    return [...found.values()];
  }

  /** Whether all agents have the same ledgers, by the hash that pings carry. */
  get isSettled(): boolean {
    return new Set(this.agents.map(({ core }) => core.values.ledgers.tree.hash)).size === 1;
  }

  /** Returns how long it took until all agents had everything. */
  settle(withinMs: number): number {
    const begin = this.nowMs;
    while (!this.isSettled && this.nowMs < begin + withinMs) this.run(this.nowMs + 100);
    expect(this.isSettled).toBe(true);
    return this.nowMs - begin;
  }

  /** The messages of each kind during that time. */
  traffic(durationMs: number): Record<string, number> {
    const before = { ...this.sentByKind };
    this.run(this.nowMs + durationMs);
    const kinds = Object.entries(this.sentByKind).map(
      ([kind, count]) => [kind, count - (before[kind] ?? 0)] as const,
    );
    return Object.fromEntries(kinds.filter(([, count]) => count > 0));
  }

  /** Whether the agent can restart without losing data. */
  isSpare(agent: FleetAgent): boolean {
    const others = this.agents.filter((other) => other !== agent);
    return [...agent.core.values.ledgers.all()].every((ledger) =>
      others.some(({ core }) => core.values.has(ledger)),
    );
  }

  /** Cuts these agents off from the others, in both directions. */
  part(some: readonly FleetAgent[]): void {
    this.cut(
      some,
      this.agents.filter((agent) => !some.includes(agent)),
      "bothWays",
    );
  }
}

test("no write is lost when most agents leave, one right after the other", () => {
  const fleet = new SharingFleet({ seed: 1, count: 8 });
  const [stayer, ...leavers] = fleet.agents;
  for (const leaver of leavers) {
    for (let key = 0; key < 40; key++) fleet.change(leaver, `count/${key}`, { kind: "add", amount: 1 });
  }
  for (const leaver of leavers) {
    fleet.act(leaver, (core, now, out) => core.leave(now, out));
    expect(fleet.run(fleet.nowMs + 500, () => leaver.core.hasLeft)).toBe(true);
    fleet.crash(leaver);
  }
  expect(fleet.read("count/0", [stayer!])).toEqual([7]);
});

test("agents that leave at the same time hand over without waiting for rounds of gossip", () => {
  const fleet = new SharingFleet({ seed: 1, count: 6 });
  const [stayer, ...leavers] = fleet.agents;
  for (const leaver of leavers) {
    for (let key = 0; key < 40; key++) fleet.change(leaver, `count/${key}`, { kind: "add", amount: 1 });
    fleet.act(leaver, (core, now, out) => core.leave(now, out));
  }
  fleet.run(30);
  expect(fleet.read("count/0", [stayer!])).toEqual([5]);
});

describe("G7: all agents read the last write", () => {
  test.each(seedsTo(4))("after loss, repetition, partitions and restarts (seed %i)", (seed) => {
    const fleet = new SharingFleet({
      seed,
      count: 10,
      loss: 0.2,
      repetition: 0.2,
      latencyMs: [1, 40],
      encoded: 0.2,
    });
    const random = new Prng(seed);
    const written = new Map<string, Json | undefined>(["k", "l", "m"].map((key) => [key, undefined]));
    let count = 0;
    for (let step = 0; step < 150; step++) {
      const agent = random.pick(fleet.agents);
      const what = random.unit();
      if (what < 0.5) {
        const key = random.pick([...written.keys()]);
        const change: ValueChange = random.chance(0.3) ? { kind: "delete" } : { kind: "set", value: step };
        fleet.change(agent, `last/${key}`, change);
        written.set(key, change.kind === "set" ? step : undefined);
      } else if (what < 0.8) {
        const amount = random.between(-5, 5);
        fleet.change(agent, "count/n", { kind: "add", amount });
        count += amount;
      } else if (what < 0.85) {
        fleet.part(fleet.agents.filter(() => random.chance(0.3)));
      } else if (what < 0.92) {
        fleet.heal();
      } else if (fleet.isSpare(agent)) {
        fleet.restart(agent, random.pick(fleet.agents.filter((other) => other !== agent)));
      }
      fleet.run(fleet.nowMs + random.pick([1, 50, 1000, 5000]));
    }
    fleet.heal();
    fleet.run(fleet.nowMs + 120_000);
    expect([...written.keys()].map((key) => fleet.read(`last/${key}`))).toEqual(
      [...written.values()].map((value) => [value]),
    );
    expect(fleet.read("count/n")).toEqual([count]);
    expect(fleet.isSettled).toBe(true);
  });

  test("within seconds if 100 agents write at once, or if the data exceeds one message", () => {
    const many = new SharingFleet({ seed: 1, count: 100, encoded: 0 });
    many.run(1000);
    for (const agent of many.agents) many.set(agent, agent.id, agent.place);
    expect(many.settle(10_000)).toBeLessThan(5000);

    const large = new SharingFleet({ seed: 2, count: 8, encoded: 0 });
    large.run(1000);
    for (const agent of large.agents.slice(0, 3)) {
      for (let part = 0; part < 15; part++) large.set(agent, `${agent.id} ${part}`, "x".repeat(60_000));
    }
    expect(large.settle(20_000)).toBeLessThan(10_000);
    const bytes = [...large.agents[7]!.core.values.ledgers.all()].reduce(
      (sum, ledger) => sum + ledger.byteLength,
      0,
    );
    expect(bytes).toBeGreaterThan(2 * limits.deltasBytesMax);
  });
});

/** Simulates a day with a few thousand messages. */
const slow = { ...lan, probeIntervalMs: 240_000, exchangeIntervalMs: 600_000, reconnectIntervalMs: 600_000 };

test("G8: a deleted key stays deleted if its writer leaves just after the agent that deleted it", () => {
  const fleet = new SharingFleet({ seed: 1, count: 3, timings: { ...lan, forgetMs: 60_000 } });
  const [writer, deleter, reader] = fleet.agents;
  fleet.set(writer!, "k", "old");
  fleet.settle(5000);
  fleet.change(deleter!, "last/k", { kind: "delete" });
  fleet.settle(5000);
  for (const agent of [deleter!, writer!]) {
    fleet.act(agent, (core, now, out) => core.leave(now, out));
    fleet.crash(agent);
    fleet.run(fleet.nowMs + 2000);
  }
  expect(fleet.run(120_000, () => fleet.read("last/k", [reader!])[0] === "old")).toBe(false);
});

describe("G8: over days with maintenance, restarts and absences of up to 20 hours", () => {
  test.each(seedsTo(2))("no value changes (seed %i)", { timeout: 100_000 }, (seed) => {
    const fleet = new SharingFleet({ seed, count: 6, loss: 0.1, timings: slow, encoded: 0 });
    const random = new Prng(seed);
    const written = new Map<string, Json | undefined>(["k", "l", "m"].map((key) => [key, undefined]));
    let count = 0;
    for (let day = 0; day < 10; day++) {
      const away = random.pick(fleet.agents);
      const others = fleet.agents.filter((agent) => agent !== away);
      fleet.part([away]);
      for (let hour = 0; hour < 20; hour += 4) {
        for (const [key] of written) {
          if (random.chance(0.6)) continue;
          const value = random.chance(0.4) ? undefined : day;
          const change: ValueChange = value === undefined ? { kind: "delete" } : { kind: "set", value };
          fleet.change(random.pick(fleet.agents), `last/${key}`, change);
          written.set(key, value);
          fleet.run(fleet.nowMs + 10);
        }
        const amount = random.between(-5, 5);
        fleet.change(random.pick(fleet.agents), "count/n", { kind: "add", amount });
        count += amount;
        fleet.run(fleet.nowMs + 4 * hourMs);
        const agent = random.pick(others);
        if (fleet.isSpare(agent))
          fleet.restart(agent, random.pick(others.filter((other) => other !== agent)));
      }
      fleet.heal();
      fleet.run(fleet.nowMs + random.pick([1, 4]) * hourMs);
      expect([...written.keys()].map((key) => fleet.read(`last/${key}`))).toEqual(
        [...written.values()].map((value) => [value]),
      );
      expect(fleet.read("count/n")).toEqual([count]);
    }
  });
});

describe("G8: a deleted key", () => {
  test.each(["wrote", "only read"])(
    "does not return with an agent that was cut off for 20 hours and %s it",
    (did) => {
      const fleet = new SharingFleet({ seed: 3, count: 5, timings: slow });
      const [first, second, , , away] = fleet.agents;
      fleet.set(did === "wrote" ? away! : first!, "k", "old");
      fleet.settle(300_000);
      fleet.part([away!]);
      fleet.change(second!, "last/k", { kind: "delete" });
      fleet.run(fleet.nowMs + 20 * hourMs);
      const others = fleet.agents.filter((agent) => agent !== away);
      expect([fleet.read("last/k", others), fleet.read("last/k", [away!])]).toEqual([[undefined], ["old"]]);
      fleet.heal();
      const seen = new Set<unknown>();
      for (let minute = 0; minute < 3 * 24 * 60; minute += 10) {
        fleet.run(fleet.nowMs + 10 * 60_000);
        for (const value of fleet.read("last/k", minute < 60 ? others : fleet.agents)) seen.add(value);
      }
      expect([...seen]).toEqual([undefined]);
      // No trace of the key is left.
      expect(fleet.agents.flatMap(({ core }) => [...core.values.keys()])).toEqual([]);
    },
  );
});

describe("G12: a wait for receipts", () => {
  test.each(["majority", "all"] as const)("ends when %s have the write, and not before", (by) => {
    for (const loss of [0, 0.3]) {
      const fleet = new SharingFleet({ seed: 4, count: 21, loss });
      const [writer] = fleet.agents;
      fleet.run(1000);
      const sequence = fleet.set(writer!, "k", 1);
      fleet.act(writer!, (core, now, out) => core.awaitReceipts(sequence, by, now, out));
      const { writer: name, generation } = writer!.core.values.own!;
      const seenBy = (): number =>
        fleet.agents.filter(({ core }) => core.values.has({ writer: name, generation, through: sequence }))
          .length;
      const wanted = by === "all" ? 21 : 11;
      fleet.run(fleet.nowMs + 20_000, () => seenBy() >= wanted);
      const [trueAtMs, heard] = [
        fleet.nowMs,
        (): boolean => fleet.events.some(({ event }) => event.kind === "seen"),
      ];
      expect(heard()).toBe(false);
      expect(fleet.run(fleet.nowMs + 5000, heard)).toBe(true);
      expect(fleet.nowMs - trueAtMs).toBeLessThan(loss === 0 ? 10 : 2000);
    }
  });

  test("does not end while too few members can be reached, and ends once they can", () => {
    const fleet = new SharingFleet({ seed: 5, count: 9 });
    const [writer] = fleet.agents;
    fleet.run(1000);
    fleet.part(fleet.agents.slice(0, 4));
    const sequence = fleet.set(writer!, "k", 1);
    fleet.act(writer!, (core, now, out) => core.awaitReceipts(sequence, "majority", now, out));
    const hasHeard = (): boolean => fleet.events.some(({ event }) => event.kind === "seen");
    // Shorter than the time to declare the others dead.
    expect(fleet.run(5000, hasHeard)).toBe(false);
    fleet.heal();
    expect(fleet.run(10_000, hasHeard)).toBe(true);
  });

  test("sends little if the ledger is large and a member can't be reached", () => {
    const fleet = new SharingFleet({ seed: 6, count: 5 });
    const [writer, deaf] = fleet.agents;
    for (let part = 0; part < 10; part++) fleet.set(writer!, `k${part}`, "x".repeat(60_000));
    fleet.settle(20_000);
    const before = fleet.deltaBytesSent;
    fleet.part([deaf!]);
    const sequence = fleet.set(writer!, "k", 1);
    fleet.act(writer!, (core, now, out) => core.awaitReceipts(sequence, "all", now, out));
    fleet.run(fleet.nowMs + 4000);
    expect(fleet.deltaBytesSent - before).toBeLessThan(10_000);
  });
});

describe("G10: a fleet without new values", () => {
  const idleAfter = (prepare: (fleet: SharingFleet) => void): Record<string, number> => {
    const fleet = new SharingFleet({ seed: 7, count: 12 });
    fleet.run(1000);
    prepare(fleet);
    fleet.run(200_000);
    return fleet.traffic(300_000);
  };

  test("sends no more with many old values and earlier lives than with none", () => {
    const silent = idleAfter(() => {});
    expect(Object.keys(silent).toSorted()).toEqual(["ack", "exchange", "ping"]);
    const said = idleAfter((fleet) => {
      for (const agent of fleet.agents)
        for (let key = 0; key < 30; key++) fleet.set(agent, `${agent.id} ${key}`, key);
      fleet.settle(10_000);
      fleet.restart(fleet.agents[0]!, fleet.agents[1]!);
      fleet.set(fleet.agents[0]!, "more", 1);
    });
    expect(Object.keys(said).toSorted()).toEqual(["ack", "exchange", "ping"]);
    for (const kind of ["ack", "ping"]) expect(Math.abs(said[kind]! / silent[kind]! - 1)).toBeLessThan(0.01);
  });

  test("keeps no values of forgotten members, though agents forget them at different times", () => {
    const fleet = new SharingFleet({ seed: 8, count: 40, timings: { ...lan, forgetMs: 60_000 } });
    const [gone, ...others] = fleet.agents;
    fleet.set(gone!, "k", 1);
    fleet.settle(10_000);
    fleet.crash(gone!);
    fleet.run(120_000);
    expect(new Set(others.map(({ core }) => core.values.ledgers.count))).toEqual(new Set([0]));
    expect(fleet.read("last/k", others)).toEqual([undefined]);
  });
});
