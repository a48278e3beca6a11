/**
 * Goal: many groups on few agents start, sleep, lose an agent and get it back without a message storm; asleep, they cost
 * only one pulse per pair of agents. Method: the real driver and cores in simulated time, where each message costs
 * its sender and its receiver time; once on an idle machine, once on an overloaded one.
 */
import { describe, expect, test } from "vitest";
import type { HostedGroup } from "../src/driver/hosted.ts";
import { BusyCluster } from "./support/busy-agents.ts";

const ids = ["a", "b", "c", "d"];
const groupCount = 250;
const pairsOfAgents = (ids.length * (ids.length - 1)) / 2;
/** One pulse per maximum election timeout. */
const pulsesPerSecond = 1000 / 300;

/** Every fifth group is on all agents. Each of the others leaves out one agent, in turn. */
const plans = Array.from({ length: groupCount }, (_, at) => ({
  name: `group-${at + 1}`,
  members: ids.filter((id) => id !== ids[at % (ids.length + 1)]),
}));

const leads = (group: HostedGroup): boolean => group.role === "leader";
const sleeps = (group: HostedGroup): boolean => group.status().hibernating;

function count(world: BusyCluster, fits: (group: HostedGroup) => boolean): number {
  return world.agents.reduce((sum, agent) => sum + agent.groups.filter(fits).length, 0);
}

/** Polled every 50 ms. Stops at the first group that is awake, since each check builds a whole status. */
const allSleep = (world: BusyCluster): boolean => world.agents.every((agent) => agent.groups.every(sleeps));
const allAreLed = (world: BusyCluster): boolean => count(world, leads) === groupCount;

/** The number of messages during `what`, without pulses. */
function messagesDuring(world: BusyCluster, what: () => void): number {
  const before = world.messages - world.pulses;
  what();
  return world.messages - world.pulses - before;
}

function started(messageMicros: number): BusyCluster {
  const world = new BusyCluster(ids, plans, { turnMicros: 50, messageMicros });
  for (const agent of world.agents) agent.start();
  return world;
}

/** All sleep, and then only the last agent is left. */
function leftAlone(): BusyCluster {
  const world = started(30);
  world.secondsUntil(3, () => allSleep(world));
  for (const id of ids.slice(0, -1)) world.agent(id).kill();
  return world;
}

describe.each([
  { machine: "an idle machine", messageMicros: 30, seconds: { start: 3, failover: 1.5, back: 3 } },
  {
    machine: "an overloaded machine",
    messageMicros: 300,
    seconds: { start: 6, failover: 3, back: 6 },
  },
])("on $machine", ({ messageMicros, seconds }) => {
  const world = started(messageMicros);

  test("D53: they start a few at a time, and fall asleep", () => {
    const messages = messagesDuring(world, () => world.secondsUntil(seconds.start, () => allSleep(world)));
    expect(count(world, leads)).toBe(groupCount);
    // A pre-vote, a vote, an entry and a request to hibernate, and some retries.
    expect(messages / groupCount).toBeLessThan(30);
  });

  test("D50: then one pulse per pair of agents, each way, is all the traffic", () => {
    const pulses = world.pulses;
    expect(messagesDuring(world, () => world.runFor(10))).toBe(0);
    const perSecond = (world.pulses - pulses) / 10;
    expect(perSecond).toBeGreaterThan(0);
    expect(perSecond).toBeLessThanOrEqual(Math.ceil(pairsOfAgents * 2 * pulsesPerSecond));
    expect(count(world, sleeps)).toBe(count(world, () => true));
  });

  test("D53: an agent is gone: its groups have other leaders soon, the others sleep on", () => {
    const gone = world.agent("a");
    const led = gone.groups.filter(leads).length;
    expect(led).toBeGreaterThan(groupCount / 10);
    gone.kill();
    const messages = messagesDuring(world, () =>
      world.secondsUntil(seconds.failover, () => allAreLed(world)),
    );
    expect(messages / led).toBeLessThan(40);
    world.secondsUntil(1, () => allSleep(world));
  });

  test("D53: it comes back: all its groups are there soon, and nobody is deposed", () => {
    const leaders = world.agents.map((agent) => agent.groups.filter(leads).length);
    world.agent("a").start();
    const messages = messagesDuring(world, () => world.secondsUntil(seconds.back, () => allSleep(world)));
    expect(messages / groupCount).toBeLessThan(30);
    expect(world.agents.map((agent) => agent.groups.filter(leads).length)).toEqual(leaders);
  });

  test("D51: an agent falls silent while its links stay up: its groups have other leaders soon", () => {
    world.agent("b").kill("silently");
    world.secondsUntil(seconds.failover + 2.5, () => allAreLed(world));
    expect(count(world, sleeps)).toBeGreaterThan(groupCount);
  });
});

test("pitfall 23: D62: overloaded agents keep their leaders, and answer, while all groups are in use", () => {
  const world = started(30);
  world.secondsUntil(3, () => allSleep(world));
  world.costs.messageMicros = 400;
  const leaders = world.agents.flatMap(({ groups }) => groups.filter(leads));
  const terms = (): number[] => leaders.map((group) => group.status().term);
  const before = terms();
  const answered = new Set<HostedGroup>();
  for (let round = 0; round < 12; round++) {
    for (const group of leaders)
      group.query(new Uint8Array(1), "linearizable", ({ kind }) => {
        if (kind === "reply" && round >= 6) answered.add(group);
      });
    world.runFor(0.25);
  }
  expect([answered.size, terms()]).toEqual([groupCount, before]);
});

test("D53: an agent that returns while all groups are in use soon takes part in all of them", () => {
  const world = started(30);
  world.secondsUntil(3, () => allSleep(world));
  const back = world.agent("d");
  back.kill();
  world.secondsUntil(3, () => allAreLed(world));
  world.costs.messageMicros = 400;
  const leaders = world.agents.flatMap(({ groups }) => groups.filter(leads));
  back.start();
  world.secondsUntil(5, () => {
    for (const group of leaders) group.query(new Uint8Array(1), "linearizable", () => {});
    return back.groups.every((group) => group.status().leader !== undefined);
  });
});

describe("when one of four agents is left", () => {
  test("R96: it backs off its pre-votes, yet elects leaders as fast as ever once the others are back", () => {
    const world = leftAlone();
    world.runFor(10);
    const messages = messagesDuring(world, () => world.runFor(10));
    const { groups } = world.agent("d");
    const pollsAsUsual = groups.length * 10 * (1000 / 225);
    expect(messages).toBeGreaterThan(0);
    expect(messages / 3).toBeLessThan(pollsAsUsual / 5);
    for (const id of ids.slice(0, -1)) world.agent(id).start();
    world.secondsUntil(3, () => allAreLed(world));
  });
});

describe("when only two of four agents are left", () => {
  test("D53: a group in use gets a leader soon, though most groups queued before it have no majority", () => {
    const world = leftAlone();
    world.runFor(2);
    world.agent("c").start();
    const name = "group-247";
    expect(plans.find((plan) => plan.name === name)?.members).toEqual(["a", "c", "d"]);
    const members = ["c", "d"].map((id) => world.agent(id).groups.find((group) => group.name === name)!);
    world.secondsUntil(3, () => {
      members[1]!.query(new Uint8Array(1), "linearizable", () => {});
      return members.some(leads);
    });
  });
});
