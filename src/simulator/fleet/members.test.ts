/**
 * Goal: all agents of a fleet agree on its members, whatever happens to links, clocks and processes, and every member
 * that can be heard comes back (G3). Method: simulated fleets with the production core. After each event, an agent's
 * view is checked against its earlier one (G1), and against what the members said of themselves (G2). `npm run sim --
 * --mechanism gossip` tries all faults at once with fresh seeds.
 */
import { describe, expect, test } from "vitest";
import { limits } from "../../core/index.ts";
import { gossipProfiles, type GossipEvent } from "../../gossip/index.ts";
import { SimulatedFleet, type FleetAgent, type SimulatedFleetOptions } from "./fleet.ts";
import { disagreements, MemberWatch } from "./member-watch.ts";

const timings = gossipProfiles.lan;
const { reconnectIntervalMs } = timings;

interface Told {
  readonly by: string;
  readonly about: string;
  readonly change: string;
}

class WatchedFleet extends SimulatedFleet {
  readonly told: Told[] = [];
  readonly events: GossipEvent[] = [];
  readonly watch: MemberWatch;

  constructor(options: Partial<SimulatedFleetOptions> & Pick<SimulatedFleetOptions, "count">) {
    const watch = new MemberWatch(timings, options.count);
    super({
      seed: 1,
      timings,
      onEvent: (agent, event) => this.#note(agent, event),
      onSend: (agent, message, now) => watch.send(agent, message, now),
      ...options,
    });
    this.watch = watch;
  }

  #note(agent: FleetAgent, event: GossipEvent): void {
    this.events.push(event);
    this.watch.event(agent, event, this);
    if (event.kind !== "members") return;
    for (const { change, card } of event.changes)
      this.told.push({ by: agent.id, about: card.member, change });
  }

  /** Members about which one of the agents reported that change since the last call. */
  newly(change: string, by: readonly FleetAgent[] = this.agents): string[] {
    const names = new Set<string>(by.map(({ id }) => id));
    const about = this.told
      .filter((one) => one.change === change && names.has(one.by))
      .map((one) => one.about);
    this.told.length = 0;
    return [...new Set(about)].toSorted();
  }

  begin(agent: FleetAgent, ...more: [Parameters<SimulatedFleet["restart"]>[2]?]): void {
    this.watch.recordOwnClaim(agent);
    this.restart(agent, this.agents[agent === this.agents[0] ? 1 : 0]!, ...more);
  }

  /** Runs until all agents agree on the members, for at most so long. */
  untilAgreed(ms: number): void {
    const end = this.nowMs + ms;
    while (disagreements(this).length > 0 && this.nowMs < end) this.run(this.nowMs + 500);
    expect(disagreements(this)).toEqual([]);
  }
}

describe("no live member is declared dead", () => {
  test("if datagrams are lost, repeated, delayed and reordered", () => {
    const fleet = new WatchedFleet({
      count: 40,
      loss: 0.25,
      repetition: 0.2,
      latencyMs: [1, 150],
      encoded: 1,
    });
    fleet.run(60_000);
    expect(fleet.newly("failed")).toEqual([]);
    fleet.untilAgreed(10_000);
  });

  test("if two members can't reach each other, in one or both directions", () => {
    const fleet = new WatchedFleet({ count: 10 });
    const [a, b, c, d] = fleet.agents as [FleetAgent, FleetAgent, FleetAgent, FleetAgent];
    fleet.cut([a], [b], "oneWay");
    fleet.cut([c], [d], "bothWays");
    fleet.run(120_000);
    expect(fleet.told).toEqual([]);
  });

  test("if some members are suspended for seconds, again and again", () => {
    const fleet = new WatchedFleet({ count: 40 });
    for (let round = 0; round < 15; round++) {
      for (const slow of fleet.agents.slice(0, 4)) fleet.stall(slow, fleet.random.between(500, 4000));
      fleet.run(fleet.nowMs + 5000);
    }
    expect(fleet.newly("failed")).toEqual([]);
  });
});

describe("a member that was declared dead comes back", () => {
  test("G3: after only its outgoing messages were lost", () => {
    const fleet = new WatchedFleet({ count: 20 });
    const [mute, ...others] = fleet.agents;
    fleet.cut([mute!], others, "oneWay");
    fleet.run(60_000);
    expect(fleet.newly("failed", others)).toEqual([mute!.id]);
    fleet.heal();
    fleet.untilAgreed(2 * reconnectIntervalMs);
  });

  test("pitfall 56: G3: with its half of the fleet, after both halves declared each other dead", () => {
    const fleet = new WatchedFleet({ count: 40 });
    fleet.cut(fleet.agents.slice(0, 20), fleet.agents.slice(20), "bothWays");
    fleet.run(5 * 60_000);
    expect(fleet.newly("failed")).toHaveLength(40);
    for (const { core } of fleet.agents) expect(core.membership.thereCount).toBe(20);
    fleet.heal();
    fleet.untilAgreed(2 * reconnectIntervalMs);
    fleet.run(fleet.nowMs + 60_000);
    fleet.untilAgreed(0);
  });

  test("pitfall 71: G3: within seconds if all use streams, and no delayed message accuses a member later", () => {
    for (let seed = 1; seed <= 20; seed++) {
      const fleet = new WatchedFleet({ count: 3, seed, streamSilenceMsMax: limits.linkSilenceMsMax });
      const [alone, ...others] = fleet.agents as [FleetAgent, FleetAgent, FleetAgent];
      fleet.run(10_000);
      fleet.cut([alone], others, "bothWays");
      fleet.run(55_000);
      expect(fleet.newly("failed")).toHaveLength(3);
      fleet.heal();
      // The links of their groups come up again.
      for (const other of others) {
        fleet.act(alone, (core, now, out) => core.linkChanged(other.id, true, now, out));
        fleet.act(other, (core, now, out) => core.linkChanged(alone.id, true, now, out));
      }
      fleet.untilAgreed(limits.linkSilenceMsMax);
      fleet.run(fleet.nowMs + 60_000);
      expect([seed, fleet.newly("failed")]).toEqual([seed, []]);
    }
  });

  test("G3: after a suspension in which all others forgot it", () => {
    const forgetMs = 60_000;
    const fleet = new WatchedFleet({ count: 20, timings: { ...timings, forgetMs } });
    const [, , sleeper, ...others] = fleet.agents;
    fleet.run(1000);
    fleet.stall(sleeper!, 3 * forgetMs);
    // Messages to a suspended agent are lost.
    fleet.cut(fleet.agents, [sleeper!], "oneWay");
    fleet.run(3 * forgetMs);
    expect(fleet.newly("forgotten", others)).toEqual([sleeper!.id]);
    fleet.heal();
    fleet.untilAgreed(2 * reconnectIntervalMs);
  });

  test("G3: with its half of the fleet, after both halves forgot each other, once one member finds another", () => {
    const forgetMs = 60_000;
    const fleet = new WatchedFleet({ count: 40, timings: { ...timings, forgetMs } });
    const [some, others] = [fleet.agents.slice(0, 20), fleet.agents.slice(20)];
    fleet.cut(some, others, "bothWays");
    fleet.run(4 * forgetMs);
    for (const { core } of fleet.agents) expect(core.membership.roster.count).toBe(19);
    fleet.heal();
    const seeds = [others[0]!.core.membership.card.address];
    fleet.act(some[0]!, (core, now, out) => core.join(seeds, now, out));
    fleet.untilAgreed(10_000);
  });

  test("if all members restart at once, and know only one address", () => {
    const fleet = new WatchedFleet({ count: 150 });
    fleet.run(2000);
    for (const agent of fleet.agents) fleet.begin(agent);
    fleet.untilAgreed(60_000);
  });
});

describe("a restart", () => {
  test("is noticed even if it is faster than any probe", () => {
    const fleet = new WatchedFleet({ count: 20 });
    const [, , restarted] = fleet.agents;
    fleet.run(5000);
    fleet.begin(restarted!);
    fleet.untilAgreed(3000);
    expect(fleet.newly("restarted")).toEqual([restarted!.id]);
  });

  test("is noticed even if the agent's clock was set back", () => {
    const fleet = new WatchedFleet({ count: 20 });
    const [, , restarted] = fleet.agents;
    fleet.crash(restarted!);
    fleet.run(30_000);
    expect(fleet.newly("failed")).toEqual([restarted!.id]);
    fleet.begin(restarted!, { generation: 0 });
    fleet.untilAgreed(5000);
    expect(fleet.newly("joined")).toContain(restarted!.id);
  });

  test("after an announcement to leave is reported as a member that left and joined, and never as a failure", () => {
    const fleet = new WatchedFleet({ count: 20 });
    const [, , leaving] = fleet.agents;
    fleet.act(leaving!, (core, now, out) => core.leave(now, out));
    expect(fleet.run(5000, () => leaving!.core.hasLeft)).toBe(true);
    fleet.crash(leaving!);
    fleet.run(120_000);
    expect(fleet.told.filter(({ change }) => change !== "left")).toEqual([]);
    expect(fleet.newly("left")).toEqual([leaving!.id]);
    fleet.begin(leaving!);
    fleet.untilAgreed(5000);
    expect(fleet.newly("joined")).toContain(leaving!.id);
  });
});

test("two agents with the same name do not flood the fleet, are reported, and the one that remains is known again", () => {
  const fleet = new WatchedFleet({ count: 20 });
  const [, , owner, twin] = fleet.agents;
  fleet.begin(twin!, { member: owner!.id });
  fleet.run(60_000);
  expect(fleet.events.some(({ kind }) => kind === "nameTaken")).toBe(true);
  const { sent } = fleet;
  fleet.run(120_000);
  // Each second a ping and its answer, and every ten seconds a refutation from both, which each agent sends eight
  // times.
  expect((fleet.sent - sent) / 60 / 20).toBeLessThan(5);
  fleet.crash(twin!);
  fleet.run(180_000);
  const [first] = fleet.agents;
  const known = first!.core.membership.roster.get(owner!.id);
  expect(known).toEqual(owner!.core.membership.card);
});
