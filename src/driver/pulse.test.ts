/** One pulse per pair of agents: when it is sent, and which groups hear of a silent peer. */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { Hibernation } from "../core/boundary.ts";
import { agentId, never, type AgentId, type Micros } from "../core/ids.ts";
import { Pulse } from "./pulse.ts";

const [a, b, c] = ["a", "b", "c"].map(agentId) as [AgentId, AgentId, AgentId];

function sleepWith(...present: AgentId[]): Hibernation {
  return { present, pulseInterval: 50 as Micros, silence: 150 as Micros };
}

/** Groups are plain names here. */
function watch() {
  const log: string[] = [];
  const pulse = new Pulse<string>({
    send: (peer) => log.push(`to ${peer}`),
    fellSilent: (group, peer) => log.push(`${group}: ${peer} is silent`),
  });
  return {
    pulse,
    sleep: (group: string, hibernation: Hibernation, now = 0) =>
      pulse.replace(group, undefined, hibernation, now as Micros),
    wake: (group: string, hibernation: Hibernation, now = 0) =>
      pulse.replace(group, hibernation, undefined, now as Micros),
    /** Returns the effects of a pulse at `now`. */
    beat: (now: number) => {
      log.length = 0;
      pulse.beat(now as Micros);
      return [...log];
    },
  };
}

describe("D50: pulses", () => {
  it("are sent to each peer once, however many groups rely on it, and to no other", () => {
    const { pulse, sleep, beat } = watch();
    expect(pulse.deadline).toBe(never);
    sleep("g", sleepWith(a, b));
    sleep("h", sleepWith(b));
    expect(pulse.deadline).toBe(50);
    expect(beat(50).toSorted()).toEqual(["to a", "to b"]);
    expect(pulse.deadline).toBe(100);
  });

  it("synchronise: agents that start at any time send together after two intervals", async () => {
    const interval = 50;
    const random = fc.array(fc.integer({ min: 0, max: interval - 1 }), { minLength: 2, maxLength: 7 });
    await fc.assert(
      fc.property(random, (starts) => {
        const agents = starts.map((start) => {
          const { pulse, sleep } = watch();
          sleep("g", sleepWith(a), start);
          return pulse;
        });
        const beats: number[] = [];
        for (let now = 0; now <= 4 * interval; now++) {
          const due = agents.filter(({ deadline }) => deadline <= now);
          const joining = due.length === 0 ? [] : agents.filter((pulse) => pulse.synchronise(now as Micros));
          for (const pulse of new Set([...due, ...joining])) {
            pulse.beat(now as Micros);
            if (now > 3 * interval) beats.push(now);
          }
        }
        expect(beats).toHaveLength(agents.length);
        expect(new Set(beats).size).toBe(1);
      }),
    );
  });

  it("stop when no hibernating group relies on a peer", () => {
    const { pulse, sleep, wake, beat } = watch();
    const [first, second, alone] = [sleepWith(a), sleepWith(a), sleepWith()];
    sleep("g", first);
    sleep("h", second);
    sleep("one member", alone);
    wake("g", first);
    expect(beat(50)).toEqual(["to a"]);
    wake("h", second, 60);
    expect(pulse.deadline).toBe(never);
    wake("one member", alone, 60);
    expect(pulse.deadline).toBe(never);
  });

  it("use the shortest interval of all groups, while that group hibernates", () => {
    const { pulse, sleep, wake } = watch();
    const impatient: Hibernation = { ...sleepWith(a), pulseInterval: 10 as Micros };
    sleep("g", sleepWith(a));
    sleep("h", impatient, 20);
    expect(pulse.deadline).toBe(30);
    pulse.beat(30 as Micros);
    expect(pulse.deadline).toBe(40);
    wake("h", impatient, 31);
    pulse.beat(40 as Micros);
    expect(pulse.deadline).toBe(90);
  });
});

describe("D51: silence", () => {
  it("is reported to each group that relies on the peer, once, after the time that the group allows", () => {
    const { sleep, beat, pulse } = watch();
    sleep("g", sleepWith(a));
    sleep("patient", { ...sleepWith(a), silence: 200 as Micros });
    sleep("other", sleepWith(b));
    const said: string[][] = [];
    for (let now = 50; now <= 300; now += 50) {
      pulse.heard(b);
      said.push(beat(now).filter((line) => line.includes("silent")));
    }
    expect(said).toEqual([[], [], ["g: a is silent"], ["patient: a is silent"], [], []]);
  });

  it("continues if the group begins to rely on other peers", () => {
    const { pulse, sleep, beat } = watch();
    const [both, alone] = [sleepWith(a, b), sleepWith(a)];
    sleep("g", both);
    const said: string[][] = [];
    for (let now = 50; now <= 150; now += 50) {
      pulse.heard(b);
      said.push(beat(now).filter((line) => line.includes("silent")));
      // The group wakes up and hibernates again.
      pulse.replace("g", both, alone, now as Micros);
      pulse.replace("g", alone, both, now as Micros);
    }
    expect(said).toEqual([[], [], ["g: a is silent"]]);
  });

  it("ends with any message of that peer, and of no other", () => {
    const { sleep, beat, pulse } = watch();
    sleep("g", sleepWith(a));
    beat(50);
    beat(100);
    pulse.heard(a);
    pulse.heard(c);
    beat(150);
    beat(200);
    beat(250);
    expect(beat(300)).toContain("g: a is silent");
    expect(pulse.isSilent(a, 150 as Micros)).toBe(true);
    pulse.heard(b);
    expect(pulse.isSilent(a, 150 as Micros)).toBe(true);
    pulse.heard(a);
    expect(pulse.isSilent(a, 150 as Micros)).toBe(false);
    expect(beat(350)).toEqual(["to a"]);
  });

  it("is reported again after the peer was heard, and to groups that fall asleep during it", () => {
    const { sleep, beat, pulse } = watch();
    sleep("g", sleepWith(a));
    for (const now of [50, 100, 150]) beat(now);
    sleep("late", sleepWith(a), 160);
    expect(beat(200)).toEqual(["late: a is silent", "to a"]);
    pulse.heard(a);
    for (const now of [250, 300, 350]) expect(beat(now)).toEqual(["to a"]);
    expect(beat(400).toSorted()).toEqual(["g: a is silent", "late: a is silent", "to a"]);
  });

  it("is not counted while this agent itself is late", () => {
    const { sleep, beat } = watch();
    sleep("g", sleepWith(a));
    beat(50);
    beat(100);
    expect(beat(100_000)).toEqual(["to a"]);
    expect(beat(100_050)).toContain("g: a is silent");
  });

  it("of a peer is not reported to groups that no longer rely on it", () => {
    const { sleep, beat, pulse } = watch();
    const both = sleepWith(a, b);
    sleep("g", both);
    pulse.replace("g", both, sleepWith(b), 10 as Micros);
    for (const now of [50, 100, 150, 200]) {
      pulse.heard(b);
      expect(beat(now)).toEqual(["to b"]);
    }
  });
});
