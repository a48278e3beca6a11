/** What the planner predicts, beside the production cores in the simulator, with the same delays. Seeds are fixed, so tests can check it. */
import { sign } from "../src/attestation/dsse.ts";
import { statementContent } from "../src/attestation/verdict.ts";
import type { Json } from "../src/core/json.ts";
import { Prng } from "../src/core/prng.ts";
import { gossipProfiles } from "../src/gossip/index.ts";
import { keyOf } from "../src/gossip/kinds.ts";
import { saidAfter } from "../src/gossip/operations.ts";
import { missesWrite } from "../src/planner/chances.ts";
import {
  gossipMessages,
  gossipSpread,
  latencyOf,
  type Measured,
  pbftMessages,
  pbftWrite,
} from "../src/planner/latency.ts";
import { type PlanChoice, type Stakes, usualMeasured } from "../src/planner/stakes.ts";
import { ByzantineGroup } from "../src/simulator/byzantine/group.ts";
import type { SimulatedClient } from "../src/simulator/clients/client.ts";
import { SimulatedFleet } from "../src/simulator/fleet/fleet.ts";
import { about, keyOf as signingKeyOf, verdictOf } from "../src/simulator/holders/certificates.ts";
import { plainWorld } from "../src/simulator/options.ts";
import { valueText } from "../src/simulator/scenarios/local-clients.ts";
import { pass, type ScenarioRun, type Wait, within } from "../src/simulator/scenarios/run.ts";
import { Simulation } from "../src/simulator/simulation.ts";
import { callBytes, decodeResult } from "../src/state/calls.ts";
import type { MotionState } from "../src/state/motions.ts";
import {
  type Compared,
  drawYeses,
  isOfDecision,
  judgement,
  type Opinions,
  planned,
  risksBeside,
  type Steps,
  timesBeside,
} from "./planner-figures.ts";

type Call = (done: () => void) => void;
type Script<Result = void> = Generator<Wait, Result, undefined>;

/** Makes decisions one after the other in a simulated log, as its clients see them. */
class Trial {
  messages = 0;
  isReading = false;
  run!: ScenarioRun;
  /** Signatures take no simulated time. */
  readonly measured: Measured;

  constructor(measured: Measured) {
    this.measured = { ...measured, verifyMs: 0 };
  }

  play({ mechanism, members, threshold }: PlanChoice, script: () => Script<Compared>): Compared {
    const { roundTripMs, syncMs } = this.measured;
    let compared: Compared = {};
    const options = {
      ...plainWorld,
      mechanism: mechanism as "raft" | "paxos",
      agents: members,
      ...(threshold !== undefined && {
        quorums: { replicationQuorum: threshold, electionQuorum: members + 1 - threshold },
      }),
      clients: { ...plainWorld.clients, count: 0, patienceMillis: 60_000 },
      network: {
        ...plainWorld.network,
        delayMinMicros: 250 * roundTripMs,
        delayMeanMicros: 250 * roundTripMs,
      },
      disk: { ...plainWorld.disk, syncMeanMicros: 1000 * syncMs },
    };
    function* whole(this: Trial, run: ScenarioRun): Script {
      this.run = run;
      yield within(5, "a leader", () => run.leader !== undefined);
      compared = yield* script();
    }
    const trace = (line: string): void => {
      const [, kind] = /"name":"send".*?"kind":"(\w+)"/.exec(line) ?? [];
      if (kind !== undefined && isOfDecision(kind, this.isReading)) this.messages += 1;
    };
    const scenario = { name: "planner", title: "", world: () => options, script: whole.bind(this) };
    const { failure } = new Simulation(options, { trace, scenario }).run();
    if (failure !== undefined) throw failure.error;
    return compared;
  }

  /** We time decisions with the calls of each step in parallel, and count messages with one call at a time. */
  *compare(choice: PlanChoice, count: number, decision: (number: number) => Steps<Call>): Script<Compared> {
    const [times, counted] = [[] as number[], Math.min(count, 100)];
    // Clients open their sessions.
    yield pass(1);
    for (let number = 0; number < count; number++) times.push(yield* this.time(decision(number)));
    this.messages = 0;
    for (let number = 0; number < counted; number++)
      for (const call of decision(count + number).flat()) yield* this.time([[call]]);
    return { ...timesBeside(choice, times), messages: [choice.messages, this.messages / counted] };
  }

  /** In milliseconds. Afterwards the slower members catch up. */
  *time(steps: Steps<Call>): Script<number> {
    const startedAt = this.run.now;
    let endedAt: number | undefined;
    const take = ([calls, ...rest]: Steps<Call>): void => {
      if (calls === undefined) endedAt = this.run.now;
      let left = calls?.length ?? 0;
      for (const call of calls ?? []) call(() => --left === 0 && take(rest));
    };
    take(steps);
    yield within(5, "a decision", () => endedAt !== undefined);
    yield pass(0.01 + this.measured.roundTripMs / 200);
    return 1000 * (endedAt! - startedAt);
  }
}

export function simulatedLog(stakes: Partial<Stakes>, count: number, roundTripMs = 1): Compared {
  const trial = new Trial({ ...usualMeasured, roundTripMs });
  const choice = planned(stakes, trial.measured);
  const put =
    (client: SimulatedClient, value: number): Call =>
    (settled) =>
      client.run({ input: { kind: "put", key: "model", value: String(value) }, settled });
  return trial.play(choice, function* () {
    const { run } = trial;
    const writer = run.newClient(run.leader);
    const readers = run.roles.all.map((agent) => run.newClient(agent));
    const compared = yield* trial.compare(choice, count, (value) => [[put(writer, value)]]);
    let stale = 0;
    for (let value = 0; value < 100; value++) {
      const reads = readers.map(
        (reader): Call =>
          (done) =>
            reader.read("model", (seen) => {
              if (valueText(seen) !== String(value)) stale += 1;
              done();
            }),
      );
      yield* trial.time([[put(readers[value % readers.length]!, value)], reads]);
    }
    return { ...compared, "disagreement %": [100 * choice.risks.disagreement, stale / readers.length] };
  });
}

/** In a Raft group of three. */
export function simulatedOpinions(mechanism: Opinions, count: number): Compared {
  const [trial, prng, passed] = [new Trial(usualMeasured), new Prng(1), [] as boolean[]];
  const choice = planned({ judgement, proof: mechanism === "attestation" }, trial.measured);
  const command =
    (client: SimulatedClient, machine: string, call: string, argument: Json): Call =>
    (settled) =>
      client.run({ input: { kind: "machine", machine, command: callBytes(call, argument) }, settled });
  return trial.play(planned({}, trial.measured), function* () {
    const leader = trial.run.leader!;
    const voters = Array.from({ length: judgement.voters }, () => trial.run.newClient(leader));
    const [first, names] = [voters[0]!, voters.map(({ name }) => name)];
    const vote = (number: number): Steps<Call> => {
      const name = `motion-${number}`;
      const motion = {
        name,
        question: "Go?",
        choices: ["yes", "no"],
        rule: { atLeast: [choice.threshold!, names.length] },
        voters: names.map((voter) => [voter, 1]),
        quorum: names.length,
        vetoes: [],
        sealed: true,
        closesInMs: 600_000,
      };
      const look: Call = (done) => {
        const { outcome } = decodeResult(
          leader.queryLocally("motions", callBytes("get", { name }))!,
        ) as MotionState;
        passed.push(outcome?.kind === "chosen" && outcome.choice === "yes");
        done();
      };
      const ballots = drawYeses(number, prng).map((isYes, at) =>
        command(voters[at]!, "motions", "cast", { name, ballot: { choice: isYes ? "yes" : "no" } }),
      );
      return [[command(first, "motions", "open", motion)], ballots, [look]];
    };
    const attest = (number: number): Steps<Call> => {
      const statements = drawYeses(number, prng).map((isYes, at) => {
        const said = { ...about, verdict: isYes ? "affirm" : "deny", evidence: [] } as const;
        const signed = sign(statementContent(said, names[at]!, number + 1), signingKeyOf(names[at]!));
        return command(voters[at]!, "statements", "attest", { name: about.says, signed });
      });
      const { name: subject, sha256 } = about.subject;
      const question = {
        name: about.says,
        subject,
        sha256,
        policy: { atLeast: choice.threshold!, of: names },
      };
      // Simulated clients read only the map, which takes the same way.
      const certify: Call = (done) => {
        trial.isReading = true;
        first.read("any", () => {
          trial.isReading = false;
          passed.push(verdictOf(leader, question, [])?.isCertified === true);
          done();
        });
      };
      return [statements, [command(first, "statements", "look", {})], [certify]];
    };
    const compared = yield* trial.compare(choice, count, mechanism === "voting" ? vote : attest);
    return { ...compared, ...risksBeside(choice, passed) };
  });
}

/** In the PBFT simulator, syncs are constant, delays exponential, and signatures free. */
export function simulatedPbft(members: number, count: number): Compared {
  const group = new ByzantineGroup({ seed: 1, members, delayMicros: 500 });
  for (const name of group.names) group.syncMicros.set(name, 2000);
  const send = group.send.bind(group);
  let messages = 0;
  group.send = (from, to, message) => {
    if (isOfDecision(message.kind, false)) messages += 1;
    send(from, to, message);
  };
  group.start();
  const primary = () => group.members.find(({ core }) => core?.role === "leader")!;
  const decide = (): number => {
    group.run(300_000);
    const [{ applied }, { now }] = [primary(), group.events];
    group.propose(primary());
    while (primary().applied === applied) group.events.step();
    return (group.events.now - now) / 1000;
  };
  const times = Array.from({ length: count }, decide);
  const sent = messages;
  const stale = Array.from({ length: 100 }, (_, at) => {
    decide();
    const [reader, written] = [group.members[at % members]!, primary().applied];
    const ticket = group.read(reader)!;
    while (!group.checker.isReadable(reader, ticket)) group.events.step();
    return reader.applied < written;
  }).filter(Boolean).length;
  const prng = new Prng(1);
  const delays = { hop: () => prng.exponential(0.5), sync: () => 2, sign: 0, verify: 0, statement: 0 };
  return {
    ...timesBeside(
      latencyOf(() => pbftWrite(members, delays)),
      times,
    ),
    messages: [pbftMessages(members), sent / count],
    "disagreement %": [0, stale],
  };
}

/** The times are those until all agents have a value. */
export function simulatedGossip(agents: number, count: number): Compared {
  const timings = gossipProfiles.lan;
  let [messages, stale] = [0, 0];
  const fleet = new SimulatedFleet({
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
