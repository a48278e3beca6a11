/** Waits until the agents of a folder serve. If they elect no leader, says which members can't be reached from here. */
import { groupDefault } from "../../core/ids.ts";
import { LockHolder } from "../../files/folder-lock.ts";
import { rowsOf } from "../cluster/agents-table.ts";
import type { RunningCluster } from "../cluster/running-cluster.ts";
import { openLog } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { type CommandFailure, failureFrom, refusal } from "../failure.ts";
import { agentPlaces } from "../places.ts";
import { names } from "../../client/diagnosis/findings.ts";
import { answerMsMax, queryAgents } from "../../client/diagnosis/query-agents.ts";
import { duration } from "../../platform/numbers.ts";
import { controllerUnder } from "../../platform/signals.ts";

/** An election takes a fraction of this, even on a busy machine. */
const leaderlessMsMax = 20_000;

interface Leader {
  readonly leader: string;
  readonly term: number;
}

interface Leaderless {
  readonly error: CommandFailure;
  /** Missing members have their data on other machines, so they may still start. */
  readonly waitsForRemoteMembers: boolean;
}

/** Resolves with the leader, or with the reason why there is none: after a timeout, or once too many agents have ended. Rejects at Ctrl-C and other errors. */
export async function awaitLeader(
  running: RunningCluster,
  context: Pick<CommandContext, "interrupts">,
): Promise<Leader | Leaderless> {
  const sinceMs = performance.now();
  try {
    return await leaderInTime(running, context);
  } catch (error) {
    if (context.interrupts.aborted) throw error;
    const { code } = failureFrom(error);
    const isAnyUp = running.cluster.agents.some(({ state }) => state === "running");
    if (code === "CANNOT_CONNECT" || !isAnyUp)
      throw (await reportedFailure(running)) ?? (await outOfReach(running)) ?? error;
    if (!["NO_QUORUM", "TIMEOUT"].includes(code)) throw error;
    return explained(running, performance.now() - sinceMs);
  }
}

/** Waits for a leader until the timeout, or until too few agents are left. */
async function leaderInTime(
  { cluster, folder }: RunningCluster,
  context: Pick<CommandContext, "interrupts">,
): Promise<Leader> {
  const waiting = controllerUnder(context.interrupts);
  void cluster.untilTooFew().then(() => waiting.abort());
  try {
    return await servingLeader(folder, leaderlessMsMax, { interrupts: waiting.signal });
  } catch (first) {
    if (context.interrupts.aborted) throw first;
    // We look once more: if this process was suspended, its time ran out although the agents serve.
    return await servingLeader(folder, answerMsMax, context).catch((last: unknown) => {
      // Our own abort explains nothing, and callers would take it for Ctrl-C.
      throw waiting.signal.aborted ? last : first;
    });
  } finally {
    waiting.abort();
  }
}

/** Stops the agents. One that failed after its start has then said why, which tells more than our lost connection. */
export async function reportedFailure({ cluster }: RunningCluster): Promise<CommandFailure | undefined> {
  await cluster.stop();
  return cluster.agents.find(({ failure, listeningAtMs }) => failure !== undefined && listeningAtMs > 0)
    ?.whyEnded;
}

/** An agent under another kernel, like gVisor's, holds its folder, but its socket does not work here. */
async function outOfReach({ cluster }: RunningCluster): Promise<CommandFailure | undefined> {
  const agent = cluster.agents.find(({ state, isElsewhere }) => state === "running" && !isElsewhere);
  const holder = agent && (await LockHolder.of(agent.dataFolder).catch(() => undefined));
  if (agent === undefined || holder?.isInSight !== false) return undefined;
  return refusal(
    "CANNOT_CONNECT",
    `${agent.id} can't be reached from here: it is process ${holder.pid} in another container or on another machine.`,
    "Run your commands there, or stop it there.",
  );
}

/** The leader, once it has answered a linearizable read. */
export async function servingLeader(
  folder: string,
  timeout: number,
  context: Pick<CommandContext, "interrupts">,
): Promise<Leader> {
  await using connection = await openLog({ data: folder, agent: [], timeout }, context);
  await connection.log.ready(connection.call);
  const { leader = "", term } = connection.log.status();
  return { leader, term };
}

async function explained({ cluster, folder }: RunningCluster, waitedMs: number): Promise<Leaderless> {
  const places = agentPlaces({ data: folder, agent: [] });
  const views = await queryAgents(places, answerMsMax, { group: groupDefault });
  const rows = rowsOf(views, groupDefault);
  const here = cluster.agents.filter(({ isElsewhere }) => !isElsewhere);
  const there = rows.filter(({ status }) => status !== undefined).map(({ id }) => id);
  const away = rows.filter(({ status }) => status === undefined);
  const each = away.map(({ id, state, note }) =>
    `${id}: ${note || cluster.agent(id)?.note || state}`.replace(/\.?$/, "."),
  );
  const waitsForRemoteMembers = away.some(({ id }) => here.every((agent) => agent.id !== id));
  const found = `${there.join(", ") || "The agents"} found no leader in ${duration(waitedMs)}.`;
  const logs = `See the logs: ${here.map(({ logFile }) => logFile).join(", ")}`;
  const expired = views.filter(({ report }) => (report?.keysEndAtMs ?? Infinity) <= Date.now());
  if (expired.length > 0) each.push(`The TLS keys of ${names(expired)} have expired: run quorate doctor.`);
  const toDo = waitsForRemoteMembers
    ? "Check the network to the missing ones, and whether they run. The agents here keep looking for them. "
    : "";
  return { error: refusal("NO_QUORUM", [found, ...each].join(" "), `${toDo}${logs}`), waitsForRemoteMembers };
}
