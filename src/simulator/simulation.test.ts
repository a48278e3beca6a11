/** Whole runs: they replay, converge and report what happened, and a trace has all of it. */
import { describe, expect, it } from "vitest";
import { drawOptions } from "./draw-options.ts";
import { countLines, failureLines, optionLines, replayCommand } from "./tracing/report.ts";
import { Simulation, type RunCounts, type RunResult } from "./simulation.ts";
import { productionParts, type Parts } from "./agents/parts.ts";
import { replacing } from "./agents/watched.ts";

function run(seed: number): RunResult {
  return new Simulation(drawOptions(seed, { seconds: 4 })).run();
}

interface Line {
  readonly time: number;
  readonly name: string;
  readonly agent?: string;
  readonly term?: number;
  readonly role?: string;
  readonly message?: { readonly kind: string; readonly from: string; readonly to: string };
}

function traced(seed: number): { lines: Line[]; result: RunResult } {
  const lines: Line[] = [];
  const simulation = new Simulation(drawOptions(seed, { seconds: 3, agents: 3 }), {
    trace: (line) => lines.push(JSON.parse(line) as Line),
  });
  return { lines, result: simulation.run() };
}

const trace = traced(5);

describe("a run", { timeout: 100_000 }, () => {
  const runs = [21, 22, 23, 24, 25, 26, 27, 28].map((seed) => run(seed));
  const sum = (of: (one: RunCounts) => number): number =>
    runs.reduce((total, { counts }) => total + of(counts), 0);

  it("with the same seed has the same hash and counts, and with another seed differs", () => {
    for (const first of runs.slice(0, 3)) {
      const second = run(first.seed);
      expect(second.hash).toBe(first.hash);
      expect(second.counts).toEqual(first.counts);
    }
    expect(new Set(runs.map(({ hash }) => hash)).size).toBe(runs.length);
  });

  it("is the same in slices as at once, and with a trace as without", () => {
    const simulation = new Simulation(drawOptions(5, { seconds: 3, agents: 3 }));
    while (simulation.advance(7));
    expect(simulation.result().hash).toBe(trace.result.hash);
  });

  it("commits commands through elections and crashes", () => {
    expect(runs.flatMap(({ failure }) => failure ?? [])).toEqual([]);
    expect(sum((one) => one.commands)).toBeGreaterThan(100);
    expect(sum((one) => one.reads)).toBeGreaterThan(10);
    expect(sum((one) => one.elections)).toBeGreaterThan(runs.length);
    expect(sum((one) => one.crashes)).toBeGreaterThan(0);
    expect(sum((one) => one.lost)).toBeGreaterThan(0);
  });

  it("without faults has one election plus the final leadership transfer, and loses no message", () => {
    const { counts, failure } = new Simulation(drawOptions(1, { profile: "light", seconds: 5 })).run();
    expect(failure).toBeUndefined();
    expect(counts).toMatchObject({ elections: 2, lost: 0, crashes: 0 });
    expect(counts.commands).toBeGreaterThan(20);
  });

  it("fails if the map rejects valid commands", () => {
    const apply = (): never => {
      throw new Error("no");
    };
    const createState: Parts["createState"] = (machines, rules) =>
      productionParts.createState({ ...machines, map: replacing(machines["map"]!, { apply }) }, rules);
    const options = drawOptions(1, { profile: "light", agents: 1, seconds: 2 });
    const { failure } = new Simulation(options, { parts: { ...productionParts, createState } }).run();
    expect(failure?.invariant).toBe("plainMap");
  });

  it("fails if the second group has a leader but commits nothing", () => {
    let count = 0;
    const createCore: Parts["createCore"] = (...given) => {
      const core = productionParts.createCore(...given);
      const durable: typeof core.durable = (...news) => {
        if (core.role !== "leader") core.durable(...news);
      };
      // An agent hosts the second group first.
      return ++count === 1 ? replacing(core, { durable }) : core;
    };
    const drawn = drawOptions(1, { profile: "light", agents: 1, seconds: 1 });
    const options = { ...drawn, hasNeighbour: true, convergeSeconds: 1 };
    const { failure } = new Simulation(options, { parts: { ...productionParts, createCore } }).run();
    expect(failure?.detail).toMatch("the second group commits nothing");
  });

  it("of every size converges, from one agent to seven", () => {
    for (let agents = 1; agents <= 7; agents++) {
      const { failure, options } = new Simulation(drawOptions(30 + agents, { agents, seconds: 3 })).run();
      expect(options.agents).toBe(agents);
      expect(failure?.detail).toBeUndefined();
    }
  });

  it("takes snapshots, sends them to members that lag, and restores them", () => {
    const lagging = [1, 2, 3, 4, 5].map((seed) => {
      const drawn = drawOptions(seed, { agents: 3, seconds: 6 });
      const limits = { ...drawn.log.limits, logKeptBytesMax: 200, logHeldBytesMax: 1000 };
      return new Simulation({
        ...drawn,
        earlierAgents: 0,
        crashes: { everySeconds: 0.5, lastsSeconds: 0.5 },
        clients: { ...drawn.clients, count: 4, intervalMillis: 5, inFlightMax: 16, readShare: 0 },
        snapshots: { logBytes: 300, patienceMax: 1, pieceBytes: 200, extraSteps: 3 },
        log: { ...drawn.log, limits },
      }).run();
    });
    for (const { failure } of lagging) expect(failure?.detail).toBeUndefined();
    const count = (what: "snapshots" | "restores" | "arrivals"): number =>
      lagging.reduce((total, { counts }) => total + counts[what], 0);
    expect(count("snapshots")).toBeGreaterThan(50);
    expect(count("restores")).toBeGreaterThan(5);
    expect(count("arrivals")).toBeGreaterThan(0);
  });

  it("D30: takes more snapshots if it may take them early", () => {
    const [late, early] = [false, true].map((isEarly) => {
      const drawn = drawOptions(1, { profile: "light", agents: 3, seconds: 2 });
      const clients = { ...drawn.clients, count: 4, intervalMillis: 20, readShare: 0 };
      const snapshots = { ...drawn.snapshots, logBytes: 100, patienceMax: 1, early: isEarly };
      const { counts, failure } = new Simulation({ ...drawn, clients, snapshots }).run();
      expect(failure).toBeUndefined();
      return counts.snapshots;
    });
    expect(early).toBeGreaterThan(1.5 * late!);
  });

  it("adds and removes founders and other agents", () => {
    const deciders = new Set<string>();
    const note = (line: string): void => {
      if (!line.includes("commit")) return;
      const { name, role, members } = JSON.parse(line) as Line & { readonly members?: readonly string[] };
      if (name === "commit" && role === "leader") deciders.add((members ?? []).toSorted().join(" "));
    };
    for (const seed of [1, 10, 11, 12]) {
      const { diskFaults, ...drawn } = drawOptions(seed, { agents: 4, seconds: 4 });
      const memberChanges = { everySeconds: 0.2, lastsSeconds: 0 };
      // As drawOptions does it with changing members: a change may wait for a damaged member, and the second group's members are fixed.
      const damage = { ...diskFaults.damage, repaired: true };
      const options = {
        ...drawn,
        diskFaults: { ...diskFaults, damage },
        hasNeighbour: false,
        memberChanges,
        joiners: 2,
        earlierAgents: 0,
        healing: "everybody",
      } as const;
      const { failure, counts } = new Simulation(options, { trace: note }).run();
      expect(failure?.detail).toBeUndefined();
      expect(counts.memberChanges).toBeGreaterThan(0);
    }
    expect(deciders).toContain("agent-1 agent-2");
    expect(deciders.size).toBeGreaterThan(5);
    expect([...deciders].some((voters) => voters.includes("agent-4"))).toBe(true);
    expect([...deciders].some((voters) => !voters.includes("agent-1"))).toBe(true);
  });

  it("survives storms with every kind of fault", () => {
    const storms = [4, 5, 10, 16].map((seed) =>
      new Simulation(drawOptions(seed, { profile: "storm", seconds: 8 })).run(),
    );
    for (const { seed, failure } of storms)
      expect(failure?.detail, `seed ${seed}: ${failure?.invariant}`).toBeUndefined();
    const old = ["crashes", "pauses", "partitions", "diskHangs", "diskFailures", "memberChanges"] as const;
    const slow = ["clogs", "loopStalls", "clockFaults", "slowDisks", "fullDisks", "badMoments"] as const;
    const kinds = [...old, ...slow, "damages", "repairs"] as const;
    for (const what of [...kinds, "sleeps", "snapshots", "restores", "elections"] as const) {
      const total = storms.reduce((all, { counts }) => all + counts[what], 0);
      expect(total, `${what} in some storm`).toBeGreaterThan(0);
    }
  });
});

describe("a trace", () => {
  const { lines, result } = trace;

  it("has a begin and an end, and time that never goes back", () => {
    expect(lines[0]).toMatchObject({
      name: "begin",
      version: 1,
      seed: 5,
      members: ["agent-1", "agent-2", "agent-3"],
    });
    expect(lines.at(-1)).toMatchObject({ name: "end", hash: result.hash });
    for (let at = 1; at < lines.length; at++)
      expect(lines[at]!.time).toBeGreaterThanOrEqual(lines[at - 1]!.time);
  });

  it("has every election, and one leader for each term", () => {
    const leaders = new Map<number, Set<string>>();
    for (const line of lines) {
      if (line.name !== "becomeLeader") continue;
      const of = leaders.get(line.term!) ?? new Set();
      leaders.set(line.term!, of.add(line.agent!));
    }
    expect(leaders.size).toBe(result.counts.elections);
    for (const of of leaders.values()) expect(of.size).toBe(1);
  });

  it("has every message when it is sent and when it is received, with sender and receiver", () => {
    const sent = lines.filter((line) => line.name === "send");
    const received = lines.filter((line) => line.name === "receive");
    expect(sent).toHaveLength(result.counts.sent);
    expect(received.length).toBeGreaterThan(0);
    expect(received.length).toBeLessThanOrEqual(result.counts.delivered);
    for (const line of sent) expect(line.message!.from).toBe(line.agent);
    for (const line of received) expect(line.message!.to).toBe(line.agent);
    const kinds = new Set(sent.map((line) => line.message!.kind));
    for (const kind of ["preVoteRequest", "voteRequest", "append", "appendMatched", "heartbeat"])
      expect(kinds).toContain(kind);
  });

  it("never has an agent's term decrease, except at a restart", () => {
    const terms = new Map<string, number>();
    for (const line of lines) {
      if (line.agent === undefined || line.term === undefined || line.role === undefined) continue;
      const floor = line.name === "start" ? 0 : (terms.get(line.agent) ?? 0);
      expect(line.term).toBeGreaterThanOrEqual(floor);
      terms.set(line.agent, line.term);
    }
  });
});

describe("a report", () => {
  const broken = new Simulation(drawOptions(1, { seconds: 2, agents: 3 }), {
    parts: {
      ...productionParts,
      createState: (machines, rules) =>
        Object.assign(productionParts.createState(machines, rules), {
          apply: () => {
            throw new Error("planted");
          },
        }),
    },
  }).run();

  it("of a failure has the seed, the commit, the violation, the agents' states and a command to replay it", () => {
    expect(broken.failure).toBeDefined();
    const lines = failureLines(broken, broken.failure!, {
      commit: "abc123",
      replay: replayCommand(1, { seconds: 2, agents: 3 }),
    });
    const text = lines.join("\n");
    expect(text).toContain("seed       1");
    expect(text).toContain("abc123");
    expect(text).toContain(`step ${broken.counts.steps}, hash ${broken.hash}`);
    expect(text).toContain("noCrash: No agent fails by itself");
    expect(text).toContain("planted");
    expect(text).toMatch(/agent-2: running, \w+ in term \d+/);
    expect(text).toContain("npm run sim -- --seed 1 --agents 3 --seconds 2");
  });

  it("names the choices that a replay needs, and no others", () => {
    expect(replayCommand(9, {})).toBe("npm run sim -- --seed 9");
    expect(replayCommand(9, { profile: "light" })).toBe("npm run sim -- --seed 9 --light");
    expect(replayCommand(9, { mechanism: "raft" })).toBe("npm run sim -- --seed 9");
    expect(replayCommand(9, { mechanism: "paxos" })).toBe("npm run sim -- --seed 9 --mechanism paxos");
    expect(replayCommand(9, { profile: "storm", seconds: 3 })).toBe(
      "npm run sim -- --seed 9 --seconds 3 --storm",
    );
  });

  it("has the options of the run and counts of what happened", () => {
    const text = optionLines(broken.options).join("\n");
    for (const word of ["agents", "network", "partitions", "disk", "clock", "clients"])
      expect(text).toContain(word);
    expect(countLines({ ...broken.counts, sent: 9, delivered: 6, lost: 3, repeated: 1 })).toContain(
      "9 messages: 6 delivered, 3 lost, 1 repeated",
    );
  });
});
