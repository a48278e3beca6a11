/** Hibernating groups and their driver: watching peers, limits per turn, and what wakes a group. */
import { describe, expect, it } from "vitest";
import type { Hibernation } from "../core/boundary.ts";
import { concatBytes, emptyBytes } from "../core/bytes.ts";
import { agentId, groupName, logIndex, term, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { membersOf } from "../core/members.ts";
import { Prng } from "../core/prng.ts";
import { logCodec, logTimings, type LogRecord } from "../log/index.ts";
import { RaftCore } from "../raft/index.ts";
import { command, peer, runOf, self, World } from "./test-world.ts";

const stranger = agentId("z");
const hibernation: Hibernation = {
  present: [peer],
  pulseInterval: 50_000 as Micros,
  silence: 150_000 as Micros,
};
const far = 1e12 as Micros;

/** Makes the group's core hibernate, with `peer` as leader. */
function asleep(): World {
  const world = new World().host();
  world.advance(1000);
  world.core.onReceive = (_, out) => {
    world.core.hibernation = hibernation;
    world.core.deadline = far;
    out.events.push({ kind: "role", role: "follower", term: term(1), leader: peer });
  };
  world.say("sleep");
  world.settle();
  world.core.onReceive = () => {};
  world.core.heard.length = 0;
  world.sent.length = 0;
  return world;
}

const pulses = (world: World): number => world.sent.filter((line) => line === `${peer}: pulse`).length;

describe("a hibernating group", () => {
  it("D50: sends pulses to its peer at the interval that it asks for, without being woken", () => {
    const world = asleep();
    for (let time = 51_000; time <= 1_051_000; time += 50_000) {
      world.driver.heard(peer);
      world.advance(time);
    }
    expect(pulses(world)).toBe(21);
    expect(world.core.heard).toEqual([]);
  });

  it("D51: is told that its leader is gone after the silence that it allows", () => {
    const world = asleep();
    for (const time of [51_000, 101_000, 151_000]) world.advance(time);
    expect(world.core.heard).toEqual([`link ${peer} down`]);
  });

  it("D51: counts any message of that agent, also for a group that is not hosted here, but none of others", () => {
    const world = asleep();
    world.advance(51_000);
    world.advance(101_000);
    world.driver.receive(peer, groupName("other"), { kind: "hello", text: "?" });
    world.advance(151_000);
    expect(world.core.heard).toEqual([]);
    world.advance(201_000);
    world.driver.heard(stranger);
    world.advance(251_000);
    world.driver.heard(stranger);
    world.advance(301_000);
    expect(world.core.heard).toEqual([`link ${peer} down`]);
  });

  it("D51: after a pause of this agent, does not count the pause as its peer's silence", () => {
    const world = asleep();
    world.advance(51_000);
    world.advance(101_000);
    world.advance(9_000_000);
    expect(world.core.heard).toEqual([]);
    world.advance(9_050_000);
    expect(world.core.heard).toEqual([`link ${peer} down`]);
  });

  it("D51: is told of no silence in the turn in which it wakes", () => {
    const world = asleep();
    world.advance(51_000);
    world.advance(101_000);
    world.core.deadline = 151_000 as Micros;
    world.core.onWake = () => {
      world.core.hibernation = undefined;
    };
    world.group.campaign();
    world.settle();
    world.core.heard.length = 0;
    world.advance(151_000);
    expect(world.failures).toEqual([]);
    expect(world.core.heard).toEqual(["wake 151000"]);
  });

  it("D51: sends pulses while it hibernates, and none once it is awake or closed", () => {
    const world = asleep();
    world.advance(51_000);
    world.core.hibernation = undefined;
    world.say("wake");
    world.settle();
    world.advance(500_000);
    expect(pulses(world)).toBe(1);

    const other = asleep();
    other.group.close();
    other.advance(500_000);
    expect(pulses(other)).toBe(0);
  });

  it("reports no lag behind a leader that is idle", () => {
    const world = asleep();
    world.core.reported = { hibernating: true };
    for (let time = 51_000; time <= 951_000; time += 50_000) {
      world.driver.heard(peer);
      world.advance(time);
    }
    expect(world.group.status().lagMs).toBe(0);
  });
});

describe("many groups", () => {
  function hosted(count: number) {
    const world = new World();
    const cores = Array.from({ length: count }, (_, at) => {
      world.driver.host({ ...world.hosting, name: groupName(`group-${at}`) });
      return world.core;
    });
    const heard = (what: string): number =>
      cores.filter((core) => core.heard.some((line) => line.startsWith(what))).length;
    return { world, heard };
  }

  it("D52: are told of a link change in slices, to keep turns short", () => {
    const { world, heard } = hosted(limits.linkChangesPerTurnMax + 10);
    world.settle();
    world.driver.linkChanged(peer, true);
    world.turn();
    expect(heard("link")).toBe(limits.linkChangesPerTurnMax);
    world.turn();
    expect(heard("link")).toBe(limits.linkChangesPerTurnMax + 10);
  });

  it("D53: start a few at a time, and nothing wakes one that has not started", () => {
    const { world, heard } = hosted(20);
    world.driver.linkChanged(peer, true);
    world.settle();
    world.advance(1000);
    expect(heard("link")).toBe(20);
    expect(heard("wake")).toBe(8);
    // The cores' deadlines come every millisecond, and this agent is never late.
    for (let time = 2000; time <= (limits.searchMsMax + 60) * 1000; time += 1000) world.advance(time);
    expect(heard("wake")).toBe(20);
  });

  it("D53: start at once if they are used here, and next if they get a message", () => {
    const world = new World();
    const groups = Array.from({ length: 20 }, (_, at) => {
      const group = world.driver.host({ ...world.hosting, name: groupName(`group-${at}`) });
      return { group, core: world.core };
    });
    const woken = (): number[] =>
      groups.flatMap(({ core }, at) => (core.heard.some((line) => line.startsWith("wake")) ? [at] : []));
    const first = [0, 1, 2, 3, 4, 5, 6, 7];
    world.settle();
    groups[10]!.group.query(new Uint8Array(1), "linearizable", () => {});
    groups[12]!.group.campaign();
    groups[14]!.group.propose([command(1)], { onlyAsLeader: false });
    groups[16]!.group.order({ kind: "transfer", to: undefined }, () => {});
    world.driver.receive(peer, groupName("group-19"), { kind: "hello", text: "?" });
    world.settle();
    world.advance(1000);
    expect(woken()).toEqual([...first, 10, 12, 14, 16]);
    const [one] = groups;
    one!.core.hibernation = hibernation;
    one!.group.campaign();
    world.advance(60_000);
    expect(woken()).toEqual([...first, 10, 12, 14, 16, 19]);
  });

  it("D53: start if they take a snapshot, since a core writes no record before its first wake", () => {
    const world = new World({ snapshotLogBytes: 1 });
    for (let at = 0; at < 8; at++) world.driver.host({ ...world.hosting, name: groupName(`group-${at}`) });
    const members = membersOf([self, peer]);
    const records: LogRecord[] = [
      { kind: "base", index: logIndex(0), term: term(0), time: 0, members },
      { kind: "hardState", term: term(1) },
      { kind: "entries", run: runOf(1, 10) },
    ];
    for (const { head, tail } of records.map((record) => logCodec.encodeRecord(record)))
      world.journal.records.push(concatBytes([head, ...tail]));
    const remembers = { decided: { index: logIndex(10), term: term(1) } };
    const options = { self, members, remembers, prng: new Prng(1), ...logTimings };
    const group = world.driver.host({
      ...world.hosting,
      codec: logCodec,
      create: (recovered) => new RaftCore(options, recovered),
    });
    world.driver.linkChanged(peer, true);
    world.settle();
    expect(world.failures).toEqual([]);
    expect(group.status().base).toBe(10);
  });

  it("D53: that woke before they were told of a broken link are not told: it may work again", () => {
    const world = new World();
    const cores = Array.from({ length: 20 }, (_, at) => {
      const name = groupName(`group-${at}`);
      world.group = world.driver.host({ ...world.hosting, name });
      const { core } = world;
      core.onReceive = (text, out) => {
        core.hibernation = text === "sleep" ? hibernation : undefined;
        core.deadline = far;
        out.events.push({ kind: "role", role: "follower", term: term(1), leader: peer });
      };
      return { core, say: (text: string) => world.driver.receive(peer, name, { kind: "hello", text }) };
    });
    const told = (): number[] =>
      cores.flatMap(({ core }, at) => (core.heard.includes(`link ${peer} down`) ? [at] : []));
    let time = 0;
    const pass = (milliseconds: number): void => {
      for (const until = time + milliseconds * 1000; time < until; time += 40_000) {
        world.driver.heard(peer);
        world.advance(time);
      }
    };
    for (const { say } of cores) say("sleep");
    pass(4 * limits.searchMsMax);
    world.driver.linkChanged(peer, false);
    world.settle();
    expect(told()).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
    for (const { say } of cores.slice(0, 10)) say("wake");
    pass(4 * limits.searchMsMax);
    expect(told()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19]);
  });
});

describe("the slack of a late agent", () => {
  /** The slack in milliseconds that a core sees in a turn that is `lateMs` late, and then once a second. */
  function slacksMs(awake: number, hibernating: number, lateMs: number, used = 0): number[] {
    const world = new World();
    const slacks: number[] = [];
    for (let at = 0; at < awake + hibernating; at++) {
      const name = groupName(`group-${at}`);
      const state = Object.assign(new World().state, { apply: () => Uint8Array.of(1) });
      const group = world.driver.host({ ...world.hosting, name, state });
      const { core } = world;
      let hasCommand = at < used;
      core.onWake = (out, { monotonic, slack }) => {
        if (hasCommand) out.commits.push({ run: runOf(1, 1), digestAfter: false });
        hasCommand = false;
        core.hibernation = at < awake ? undefined : { ...hibernation, present: [] };
        core.deadline = at < awake ? ((monotonic + 1e6) as Micros) : far;
        if (at === 0) slacks.push(slack! / 1000);
      };
      // A group in use starts at once.
      group.query(new Uint8Array(1), "local", () => {});
    }
    world.advance(1000);
    for (const second of [1, 2, 3]) world.advance(1000 + second * 1e6 + lateMs * 1000);
    return slacks;
  }

  it.each([
    ["follows the lateness, and ends by itself", 208, 0, 100, [0, 600, 100, 0]],
    ["is limited by the number of groups", 84, 0, 100, [0, 100, 0, 0]],
    ["is none for a few awake groups", 64, 100, 100, [0, 0, 0, 0]],
  ])("D62: %s", (_, awake, hibernating, lateMs, expected) => {
    expect(slacksMs(awake, hibernating, lateMs)).toEqual(expected);
  });

  it.each([
    ["is none for one group with commands", 8, 1, 0],
    ["grows with each further group with commands", 8, 3, 400],
    ["ignores groups that hibernate since their commands", 2, 8, 200],
  ])("pitfall 23: D62: %s", (_, awake, used, expected) => {
    expect(slacksMs(awake, 8 - awake, 100, used)[1]).toBe(expected);
  });

  it.each([
    ["follows late pulses while the only group hibernates", true, 600_000],
    ["ends when a link breaks", false, 0],
  ])("pitfall 23: D63: %s", (_title, up, expected) => {
    const world = asleep();
    for (let stall = 0; stall < 2; stall++) world.advance(world.time + hibernation.pulseInterval + 150_000);
    world.driver.linkChanged(peer, up);
    let slack: number | undefined;
    world.core.onWake = (_, now) => {
      slack = now.slack;
      world.core.deadline = far;
    };
    world.core.onReceive = () => void (world.core.deadline = world.time as Micros);
    world.say("wake");
    world.settle();
    world.advance(world.time);
    expect(slack).toBe(expected);
  });

  it("D63: is none after one pause, although groups waited for a leader search before", () => {
    const world = new World();
    let slack: number | undefined;
    for (let at = 0; at < 9; at++) {
      const name = groupName(`group-${at}`);
      world.group = world.driver.host({ ...world.hosting, name });
      const { core } = world;
      core.onWake = (_, now) => {
        slack = now.slack;
        core.deadline = far;
      };
      core.onReceive = (_, out) => {
        core.hibernation = { ...hibernation, present: [] };
        core.deadline = 9e6 as Micros;
        out.events.push({ kind: "role", role: "follower", term: term(1), leader: peer });
      };
      world.driver.receive(peer, name, { kind: "hello", text: "sleep" });
    }
    world.advance(1000);
    // This turn ends the searches of the start.
    world.driver.linkChanged(peer, true);
    world.advance(5e6);
    world.advance(6e6);
    world.driver.linkChanged(peer, false);
    world.settle();
    slack = undefined;
    world.advance(10e6);
    expect(slack).toBe(0);
  });

  it.each([
    ["as long as it took for its messages", 200, 11],
    ["no longer than the slack", 74, 3],
    ["only briefly without slack", 64, 1],
  ])("D61: a turn applies entries %s", (_, groupCount, expected) => {
    const world = new World();
    let applied = 0;
    const apply = (): Uint8Array => {
      world.time += 20_000;
      applied += 1;
      return emptyBytes;
    };
    const names = Array.from({ length: groupCount }, (__, at) => groupName(`group-${at}`));
    for (const name of names) {
      const state = Object.assign(new World().state, { apply });
      const group = world.driver.host({ ...world.hosting, name, state });
      const { core } = world;
      core.onWake = (__, { monotonic }) => void (core.deadline = (monotonic + 1e6) as Micros);
      core.onReceive = (__, out) => {
        world.time += 1000;
        out.commits.push({ run: runOf(1, 1), digestAfter: false });
      };
      group.query(emptyBytes, "local", () => {});
    }
    world.advance(1000);
    world.time += 1_100_000;
    for (const name of names) world.driver.receive(peer, name, { kind: "hello" });
    world.turn();
    expect(applied).toBe(expected);
  });
});

it("D64: an idle agent tells a pause from idle time, and reports one a minute", () => {
  const world = new World().host();
  let paused: number | undefined;
  world.core.onWake = (_, now) => {
    paused = now.paused;
    world.core.deadline = far;
  };
  world.core.onReceive = () => void (world.core.deadline = world.time as Micros);
  const after = (steps: number, stepMicros: number): number | undefined => {
    for (let step = 0; step < steps; step++) world.advance(world.time + stepMicros);
    world.say("wake");
    world.settle();
    world.advance(world.time);
    return paused;
  };
  world.advance(1e6);
  expect(after(20, 1e6)).toBe(0);
  expect([after(1, 5e6), after(11, 5e6), after(1, 5e6)]).toEqual([5e6, 5e6, 10e6]);
});
