/** What the planner predicts, beside the production cores in the simulator, with the same delays. Seeds are fixed, so tests can check it. */
import { Prng } from "../src/core/prng.ts";
import { gossipProfiles } from "../src/gossip/index.ts";
import { keyOf } from "../src/gossip/kinds.ts";
import { saidAfter } from "../src/gossip/operations.ts";
import { missesWrite } from "../src/planner/chances.ts";
import { thresholdFor } from "../src/planner/judgement.ts";
import {
  delaysOf,
  gossipMessages,
  gossipSpread,
  latencyOf,
  logMessages,
  logWrite,
  pbftMessages,
  pbftWrite,
} from "../src/planner/latency.ts";
import { type Judgement, usualMeasured } from "../src/planner/stakes.ts";
import { ByzantineGroup } from "../src/simulator/byzantine/group.ts";
import { Fleet } from "../src/simulator/fleet/fleet.ts";
import { plainWorld } from "../src/simulator/options.ts";
import { Simulation } from "../src/simulator/simulation.ts";
import type { TraceLine } from "../src/simulator/tracing/trace-words.ts";
import { type Ballot, outcomeOf } from "../src/voting/index.ts";

/** By the name of a figure: what was predicted, and what was found. */
export type Compared = Record<string, readonly [predicted: number, found: number]>;

export function timesBeside(predicted: { p50Ms: number; p99Ms: number }, found: readonly number[]): Compared {
  const sorted = found.toSorted((a, b) => a - b);
  return {
    "p50 ms": [predicted.p50Ms, sorted[sorted.length >> 1]!],
    "p99 ms": [predicted.p99Ms, sorted[Math.floor(sorted.length * 0.99)]!],
  };
}

/** From the leader's log to its commit, for decisions that overlap with no other. A run fails if two agents ever disagree. */
export function simulatedLog(
  mechanism: "raft" | "paxos",
  members: number,
  quorum: number,
  count: number,
): Compared {
  const times: number[] = [];
  let [since, messages, entries] = [new Map<unknown, number>(), 0, 0];
  const trace = (text: string): void => {
    if (!/"name":"(replicate|commit|send)"/.test(text)) return;
    const { time, name, role, last, commit, message } = JSON.parse(text) as TraceLine;
    if (name === "send" && /^(append|appendMatched|commit)$/.test((message as { kind: string }).kind))
      messages += 1;
    if (name === "replicate")
      [since, entries] = [new Map(commit === Number(last) - 1 ? [[last, time]] : []), entries + 1];
    if (name === "commit" && role === "leader" && since.has(commit))
      times.push((time - since.get(commit)!) / 1000);
  };
  const { failure } = new Simulation(
    {
      ...plainWorld,
      mechanism,
      agents: members,
      quorums: { replicationQuorum: quorum, electionQuorum: members + 1 - quorum },
      faultSeconds: count / 10,
      network: { ...plainWorld.network, delayMinMicros: 250, delayMeanMicros: 250 },
      disk: { ...plainWorld.disk, syncMeanMicros: 2000 },
      log: { ...plainWorld.log, limits: { ...plainWorld.log.limits, appendBytesMax: 16_384 } },
    },
    { trace },
  ).run();
  if (failure !== undefined) throw failure.error;
  const delays = delaysOf(usualMeasured);
  return {
    ...timesBeside(
      latencyOf(() => logWrite(members, quorum, delays)),
      times,
    ),
    messages: [logMessages(members), messages / entries],
  };
}

/** There, syncs are constant, delays exponential, and signatures free. */
export function simulatedPbft(members: number, count: number): Compared {
  const group = new ByzantineGroup({ seed: 1, members, delayMicros: 500 });
  for (const name of group.names) group.syncMicros.set(name, 2000);
  const send = group.send.bind(group);
  let messages = 0;
  group.send = (from, to, message) => {
    if (/^(prePrepare|prepare|commit)$/.test(message.kind)) messages += 1;
    send(from, to, message);
  };
  group.start();
  const times = Array.from({ length: count }, () => {
    group.run(300_000);
    const primary = group.members.find(({ core }) => core?.role === "leader")!;
    const [{ applied }, { now }] = [primary, group.events];
    group.propose(primary);
    while (primary.applied === applied) group.events.step();
    return (group.events.now - now) / 1000;
  });
  const prng = new Prng(1);
  const delays = { hop: () => prng.exponential(0.5), sync: () => 2, sign: 0, verify: 0 };
  return {
    ...timesBeside(
      latencyOf(() => pbftWrite(members, delays)),
      times,
    ),
    messages: [pbftMessages(members), messages / count],
  };
}

/** Until all agents have a value. */
export function simulatedGossip(agents: number, count: number): Compared {
  const timings = gossipProfiles.lan;
  let [messages, stale] = [0, 0];
  const fleet = new Fleet({
    seed: 1,
    count: agents,
    timings,
    latencyMs: [0.25, 0.75],
    onSend: (_agent, message) => {
      if ("news" in message && message.news.length > 0) messages += 1;
    },
  });
  const key = keyOf({ name: "last" }, "", "load");
  const times = Array.from({ length: count }, (_, value) => {
    fleet.run(fleet.nowMs + 2500 + 200 * fleet.random.unit());
    const [writer, startedAtMs] = [fleet.random.pick(fleet.agents), fleet.nowMs];
    const through = fleet.act(writer, (core, now, out) =>
      core.write(key, saidAfter(core.values, key, { kind: "set", value }, now)!, now, out),
    );
    const written = {
      writer: writer.id,
      generation: writer.core.values.own!.generation,
      through: Number(through),
    };
    let lacking = fleet.agents.filter(({ core }) => !core.values.has(written));
    stale += lacking.length / agents;
    while (lacking.length > 0) {
      fleet.run(fleet.nowMs + 2);
      lacking = lacking.filter(({ core }) => !core.values.has(written));
    }
    return fleet.nowMs - startedAtMs;
  });
  return {
    ...timesBeside(gossipSpread(agents, timings, 0.5), times),
    messages: [gossipMessages(agents, timings), messages / count],
    "disagreement %": [100 * missesWrite(agents, 1, 1), (100 * stale) / count],
  };
}

/** Whether each voter errs. One who errs makes the next more likely to (Pólya's urn), which gives the correlation. */
export function drawErrors({ voters, errorRate, together }: Judgement, prng: Prng): readonly boolean[] {
  const errors: boolean[] = [];
  for (let at = 0; at < voters; at++) {
    const weight = errorRate * (1 - together) + together * errors.filter(Boolean).length;
    errors.push(prng.chance(weight / (1 - together + together * at)));
  }
  return errors;
}

/** Ballots on good and bad proposals, counted as motions are. */
export function simulatedVotes(judgement: Judgement, count: number): Compared {
  const { yeses, wrong, missed } = thresholdFor({ ...judgement, liars: 0 })!;
  const names = Array.from({ length: judgement.voters }, (_, at) => `v${at}`);
  const electorate = {
    weights: new Map(names.map((name) => [name, 1])),
    quorum: names.length,
    vetoes: new Set<string>(),
  };
  const question = { choices: ["yes", "no"], rule: { atLeast: [yeses, names.length] } } as const;
  const prng = new Prng(1);
  const passed = (isGood: boolean): number =>
    Array.from({ length: count }, () => {
      const ballots = drawErrors(judgement, prng).map((errs, at): [string, Ballot] => [
        names[at]!,
        { choice: errs === isGood ? "no" : "yes" },
      ]);
      return outcomeOf(question, electorate, new Map(ballots));
    }).filter((outcome) => outcome.kind === "chosen" && outcome.choice === "yes").length / count;
  return {
    "wrong %": [100 * wrong, 100 * passed(false)],
    "missed %": [100 * missed, 100 * (1 - passed(true))],
  };
}
