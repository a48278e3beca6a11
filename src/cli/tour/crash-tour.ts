/**
 * The default tour, with real processes: it sends decisions through a follower, kills the leader half-way with SIGKILL, and checks that every
 * agent has each decision exactly once and in order. A claim that does not hold ends the tour with an error.
 */

import { present } from "../../core/assert.ts";
import type { AgentProcess } from "../cluster/agent-process.ts";
import { type OpenLog, connectTo } from "../connection.ts";
import type { DecisionSender } from "../input/decision-sender.ts";
import { failureFrom } from "../failure.ts";
import { counted, duration } from "../../platform/numbers.ts";
import { agentsOnTour, difference, claim, type TourRun } from "./tour-run.ts";

/** Long enough for a leader without followers to step down, short enough to watch. */
const refusedPutMs = 2000;

export async function crashTour(run: TourRun): Promise<void> {
  const { agents } = run.cluster;
  tellStart(run);
  const addresses = agents.map(({ address }) => address);
  await using any = await connectTo(addresses, { pin: true });
  const first = await run.nextLeader(any, 0);
  // A follower, so that every decision is forwarded: `agent_1` unless it leads.
  const follower = present(
    agents.find(({ id }) => id !== first),
    "there are several agents",
  );
  // The others are fallbacks.
  const others = addresses.filter((address) => address !== follower.address);
  await using log = await connectTo([follower.address, ...others], { pin: true });
  const from = (await run.newestIndex(log)) + 1;
  const killed = await run.decide(log, follower, async (sender) => killLeader(run, log, sender));
  await restart(run, log, killed);
  await run.checkAgents(agents, log, from);
  await retry(run, log, from);
  // Windows has no signal that suspends a process.
  if (process.platform !== "win32") await loseQuorum(run);
}

function tellStart(run: TourRun): void {
  const { report, name, folder, isContinued: continued } = run;
  run.tellStart(`${agentsOnTour} agents, ${agentsOnTour} processes, data in ${folder}/`, { continued });
  if (!continued) return;
  report.step({
    kind: "note",
    left: `${folder}/ is from an earlier run`,
    right: `request ids begin with ${name}`,
    data: { step: "continued", requestIdPrefix: name },
  });
}

interface Killed {
  readonly agent: AgentProcess;
  /** The decisions that were sent only after its end. */
  readonly missed: number;
}

/** Resolves once another agent leads. */
async function killLeader(run: TourRun, log: OpenLog, sender: DecisionSender): Promise<Killed> {
  run.tellHalf(sender);
  const { leader, term } = await run.statusWhen(log, (status) => status.leader !== undefined);
  const agent = present(run.cluster.agent(leader ?? ""), "the leader is one of the agents");
  const pid = agent.pid;
  const killedAtMs = performance.now();
  const gone = agent.kill();
  run.report.step({
    kind: "fault",
    left: `kill -9 ${pid}`,
    right: "the leader, mid-write",
    data: { step: "killed", agent: agent.id, pid },
  });
  await gone;
  const missed = sender.total - sender.decided - sender.inFlight;
  // The calls in flight have lost their leader: the client retries them.
  await run.nextLeader(log, term, killedAtMs, sender.inFlight);
  return { agent, missed };
}

async function restart(run: TourRun, log: OpenLog, { agent, missed }: Killed): Promise<void> {
  const newest = await run.newestIndex(log);
  await agent.start();
  const startedAtMs = performance.now();
  await using own = await connectTo([agent.address], { pin: true });
  const { last } = await run.statusWhen(own, ({ self }) => self === agent.id);
  // It answers once it has applied all that was decided.
  await own.log.ready(run.call);
  const ms = performance.now() - startedAtMs;
  // It may have caught up before we saw its status.
  const entries = Math.max(missed, newest - last);
  run.report.step({
    kind: "note",
    left: `${agent.id} restarts from its journal`,
    right: `caught up ${counted(entries, "entry", "entries")} in ${duration(ms)}`,
    data: { step: "restarted", agent: agent.id, entries, ms: Math.round(ms) },
  });
}

/** Repeats a request from another client, as after a crash of the first. It must get the first answer. */
async function retry(run: TourRun, log: OpenLog, from: number): Promise<void> {
  const { cluster, report, decisions, call } = run;
  const position = Math.min(731, decisions.length);
  const decision = present(decisions[position - 1], "there is a decision to ask for again");
  const agent = present(cluster.agents[1], "there are several agents");
  await using other = await connectTo([agent.address], { pin: true });
  const requestId = decision.id;
  // The group would refuse another value under the same request id.
  await other.log.propose(decision.value, { requestId, ...call });
  const learned = await other.log.learnDecision(requestId, call);
  claim(JSON.stringify(learned) === JSON.stringify(decision.value), "The retry got another answer.");
  const values = await run.valuesOf(agent, from, await run.mark(log, "second"));
  // The last value is the first mark.
  const wrong = difference(values.slice(0, -1), decisions);
  claim(wrong === undefined, `After the retry of request ${position}, ${wrong ?? ""}.`);
  report.step({
    kind: "note",
    left: `a retry of request ${position}`,
    right: "same answer, applied once",
    data: { step: "retried", request: position, requestId, appliedOnce: true },
  });
}

/** Half of the agents are not a majority: nothing is decided, and the caller gets a certain refusal. */
async function loseQuorum(run: TourRun): Promise<void> {
  const { cluster, report, name, call, interrupts } = run;
  const stopped = cluster.agents.slice(2);
  const asked = present(cluster.agents[0], "there are several agents");
  await using group = await connectTo([asked.address], { pin: true });
  await group.log.ready(call);
  const { map } = group.log.state;
  const key = `${name}/refused`;
  let error: unknown;
  for (const agent of stopped) agent.signal("SIGSTOP");
  try {
    // A leader without followers steps down; then a refusal is certain. With pbft it stays leader, but decides nothing.
    const stays = group.log.status().mechanism === "pbft";
    if (!stays) await run.statusWhen(group, ({ leader }) => leader === undefined);
    await map.put(key, "must not be there", { timeoutMs: refusedPutMs, signal: interrupts });
  } catch (caught) {
    error = caught;
  } finally {
    for (const agent of stopped) agent.signal("SIGCONT");
  }
  interrupts.throwIfAborted();
  claim(error !== undefined, "A put was answered although half of the agents were stopped.");
  const { code, outcome, message } = failureFrom(error);
  claim(code === "NO_QUORUM", `Instead of NO_QUORUM the put got: ${message}`);
  await run.statusWhen(group, ({ leader }) => leader !== undefined);
  claim((await map.get(key, call)) === undefined, "The put that was refused took effect later.");
  report.step({
    kind: "note",
    left: "two agents stopped: put refused",
    right: "NO_QUORUM, as it must be; resumed",
    data: { step: "refused", code, outcome },
  });
}
