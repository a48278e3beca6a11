/** Goal: what the page shows is what happened, and a click changes nothing before its moment. Method: the page's own stories, in Node. */
import { describe, expect, test } from "vitest";
import { playFleet } from "../fleet/fleet-storm.ts";

import type { StoryMechanism } from "../scenarios/parser.ts";
import { Screening } from "./screening.ts";
import { seedsTo } from "../../../test/support/seeds.ts";

const { stories } = (await import(new URL("../../page/cluster-stories.js", import.meta.url).href)) as {
  stories: Record<string, { mechanism: StoryMechanism | "all"; story: string }>;
};
const mechanisms = ["raft", "paxos", "pbft", "gossip"] as const;
const sideBySide = stories["all"]!.story;

function played(story: string, mechanism: StoryMechanism, micros: number, seed = 1): Screening {
  const screening = new Screening({ seed, mechanism, story, ends: micros === Infinity });
  screening.playTo(micros);
  return screening;
}

const valuesAt = ({ film }: Screening, time: number): unknown[] =>
  film.agentsAt(time).map(({ value }) => value);

test("links that stay cut after the faults have ended are shown", () => {
  // With this seed, one agent stays cut off.
  const screening = new Screening({ seed: 7, mechanism: "raft", ends: true });
  screening.playTo(Infinity);
  expect(screening.film.cutAt(Infinity).size).toBeGreaterThan(0);
});

describe("a story's line counts", () => {
  const endOf = (mechanism: StoryMechanism, ...lines: string[]): unknown =>
    played(["title: a test", "agents: 4", "wait 1s", ...lines].join("\n"), mechanism, Infinity).end;

  test("if it is the last, and a write of gossip", () => {
    const screening = played("title: a test\nagents: 4\nwait 1s\nput k v at a1", "gossip", Infinity);
    expect(valuesAt(screening, Infinity)).toContain("v");
  });

  test("if it names the last member as a second liar", () => {
    const end = endOf("pbft", "let {a1,a4} lie", "put k v at a2", "put j v at a3", "wait 2s");
    expect(end).toHaveProperty("violated");
  });

  test.each(["raft", "pbft"] as const)("if a shorter hang of the disk follows it, with %s", (mechanism) => {
    const hangs = ["hang disk all for 10s", "hang disk all for 1ms"];
    expect(endOf(mechanism, ...hangs, "put k v at a2", "expect k = v at all within 1s")).toHaveProperty(
      "violated",
    );
  });

  test("if it names a voter twice, and leaves one out", () => {
    expect(endOf("raft", "expect voters {a1,a2,a3,a4}")).not.toHaveProperty("violated");
    expect(endOf("raft", "expect voters {a1,a1,a2,a3}")).toHaveProperty("violated");
  });
});

describe("the stories of the page", () => {
  test.each(Object.entries(stories))("%s meets its expectations", (_name, { mechanism, story }) => {
    for (const each of mechanism === "all" ? mechanisms : [mechanism])
      for (const seed of seedsTo(3))
        expect(played(story, each, Infinity, seed).end).not.toHaveProperty("violated");
  });

  test.each([
    ["voting", "yes"],
    ["attestation", "certified"],
  ])("%s ends with %s at all agents", (name, value) => {
    expect(new Set(valuesAt(played(stories[name]!.story, "raft", 2e6), 2e6))).toEqual(new Set([value]));
  });

  test.each(mechanisms)("%s blocks or diverges in an even partition, and agrees after it", (mechanism) => {
    const screening = played(sideBySide, mechanism, 4e6);
    const isGossip = mechanism === "gossip";
    expect(valuesAt(screening, 1.9e6)).toEqual(
      isGossip ? ["green", "green", "blue", "blue"] : ["red", "red", "red", "red"],
    );
    expect(screening.film.agentsAt(1.9e6)[0]!.asked).toEqual(isGossip ? [] : ["green"]);
    expect([1.9e6, 2e6].map((time) => screening.film.cutAt(time).size)).toEqual([8, 0]);
    expect(screening.film.disagreementMicros(4e6) > 900_000).toBe(isGossip);
    expect(screening.film.disagreementMicros(4e6) === 0).toBe(!isGossip);
    expect(new Set(valuesAt(screening, 4e6)).size).toBe(1);
  });
});

describe.each(mechanisms)("a line that is added to a story with %s", (mechanism) => {
  let first: Screening | undefined;
  test.each([
    ["crash a2", { condition: "down" }],
    ["pause a2", { condition: "paused" }],
    ["slow down a2", { isSlow: true }],
    ["put colour green at a2", { asked: ["green"] }],
  ])("%s leaves the past as it was, and acts at its moment", (command, after) => {
    const time = 800_000;
    first ??= played(sideBySide, mechanism, 1e6);
    const second = played(first.storyWith(time, command), mechanism, 1e6);
    const past = ({ film }: Screening): unknown =>
      film.between(-1, time - 1).filter(({ name }) => name !== "line");
    expect(past(second)).toEqual(past(first));
    expect(second.film.agentsAt(time - 1)[1]).not.toMatchObject(after);
    expect(second.film.agentsAt(time + 2000)[1]).toMatchObject(after);
  });
});

test("equal messages that are on their way together are not shown as lost", () => {
  const { film } = played(stories["voting"]!.story, "raft", 1e6);
  expect(film.flightsIn(0, 900_000).filter(({ arrives }) => arrives === undefined)).toEqual([]);
});

test("a line that needs Raft or Paxos is refused for other mechanisms, with its line number", () => {
  expect(() => played("title: x\nwait 1s\nelect a1", "pbft", 0)).toThrow(
    /story:3.*for raft and paxos, not for pbft/,
  );
});

test.each(mechanisms)("a run of %s without agents is refused", (mechanism) => {
  expect(() => new Screening({ seed: 1, mechanism, agents: 0 })).toThrow("at least one agent");
});

test.each(["", "null", "{}"])("the plan '%s' is refused in plain words", (plan) => {
  expect(() => new Screening({ seed: 1, mechanism: "raft", plan })).toThrow("no run that this version");
});

test("an unknown lie is refused by its name", () => {
  expect(() => new Screening({ seed: 1, mechanism: "pbft", lies: ["fib" as never] })).toThrow('no lie "fib"');
});

test("a failure says so if a story has more liars than PBFT tolerates", () => {
  const { end } = played("title: x\nlet a1 lie", "pbft", Infinity);
  expect(end?.["detail"]).toMatch("lets 1 of 3 members lie, but PBFT tolerates 0");
});

test("the film of a fleet leaves out its last hours, but has their result", () => {
  const { hash, counts } = playFleet({ seed: 4, agents: 2 });
  const screening = new Screening({ seed: 4, agents: 2, mechanism: "gossip" });
  expect(counts.simulatedSeconds).toBeGreaterThan(7200);
  expect(screening.time).toBeLessThan(600e6);
  expect(screening.end).toMatchObject({ hash });
});

test.each(["pbft", "gossip"] as const)("the loss of messages ends with a story for %s", (mechanism) => {
  const { end } = played("title: x\nloss: 100%\nput k v at a1\nwait 1s", mechanism, Infinity);
  expect(end).not.toHaveProperty("violated");
});

test.each(["raft", "pbft"] as const)("a paused leader of %s does not count as leader", (mechanism) => {
  const story = "title: x\nagents: 4\nwait 1s\npause leader\nexpect no leader within 10ms";
  expect(played(story, mechanism, Infinity).end).not.toHaveProperty("violated");
});

test("a slow PBFT member stays slow when another one speeds up", () => {
  const story = "title: Slow.\nagents: 4\nlatency: 1ms\nslow down {a1,a2}\nspeed up a2\nput k v at a1";
  const { flights } = played(story, "pbft", 30_000).film;
  const { time, arrives } = flights.find(({ kind, to }) => kind === "prePrepare" && to === "a2")!;
  expect(arrives! - time).toBeGreaterThanOrEqual(5000);
});
