/** `quorate up --detach`: starts agents in the background and returns once they serve. */
import { QuorateError } from "../../core/errors.ts";
import { LockHolder, lockHolder } from "../../files/folder-lock.ts";
import { awaitLeader, servingLeader } from "./await-leader.ts";
import type { AgentProcess } from "../cluster/agent-process.ts";
import { readClusterFolder } from "../cluster/cluster-folder.ts";
import {
  type ClusterOptions,
  movedAside,
  namingOldData,
  noteUnmetOptions,
  runCluster,
} from "../cluster/running-cluster.ts";
import type { CommandContext } from "../context.ts";
import { dataHint } from "../places.ts";

/** How long to wait for a concurrent `up` to start the agents. */
const serveMsMax = 20_000;
/** Time limit for a probe while another process is starting the agents. */
const lookMsMax = 1000;
/** An `up --detach` exits within this time after its agents serve. One that does not is an `up` in the foreground. */
const letGoMsMax = 1000;

/** Suggested cluster size: it tolerates one failure. */
const threeAgents = ["agent_1", "agent_2", "agent_3"];

/**
 * Resolves once the folder's agents serve and no longer need this process. If several calls run at once, one starts the agents and the
 * others wait for it. Rejects as {@link runCluster} does, and with `NO_QUORUM`; then nothing that it started keeps running.
 */
export async function upDetached(context: CommandContext, options: ClusterOptions): Promise<void> {
  const { folder, fresh } = options;
  const endsAtMs = performance.now() + serveMsMax;
  for (;;) {
    try {
      // oxlint-disable-next-line no-await-in-loop -- retries while another process starts the agents
      await startDetached(context, options);
      return;
    } catch (error) {
      const isBusy = error instanceof QuorateError && error.code === "DATA_LOCKED";
      const isOver = context.interrupts.aborted || performance.now() > endsAtMs;
      if (!isBusy || fresh === true || isOver) throw error;
    }
    // oxlint-disable-next-line no-await-in-loop -- one probe after the other
    const found = await servingLeader(folder, lookMsMax, context).catch(() => undefined);
    // oxlint-disable-next-line no-await-in-loop -- the same
    const starter = await LockHolder.of(folder);
    // oxlint-disable-next-line no-await-in-loop -- the same
    if (starter === undefined || (await starter.endsWithin(letGoMsMax, context.interrupts))) continue;
    // It still runs, so it is a `quorate up` in the foreground.
    if (found === undefined) continue;
    noteUnmetOptions(context, options);
    return tellServed(context, folder, { leader: found.leader, started: [], movedTo: undefined });
  }
}

async function startDetached(context: CommandContext, options: ClusterOptions): Promise<void> {
  await using running = await runCluster(context, { ...options, outlives: true });
  const { agents } = running.cluster;
  const started = agents.filter(({ isOurs }) => isOurs);
  const found = await awaitLeader(running, context).catch((error: unknown) => ({
    error,
    waitsForRemoteMembers: false,
  }));
  if ("error" in found) {
    // Members on other machines may become reachable later, and need the agents here.
    if (found.waitsForRemoteMembers) await running.letGo();
    throw namingOldData(found.error, options.folder, running.movedTo);
  }
  await running.letGo();
  if (agents.some(({ state }) => state === "running"))
    for (const { leftOut } of agents) if (leftOut !== undefined) context.printers.err.line(leftOut);
  await tellServed(context, options.folder, { leader: found.leader, started, movedTo: running.movedTo });
}

interface StartResult {
  readonly leader: string;
  readonly started: readonly AgentProcess[];
  readonly movedTo: string | undefined;
}

async function tellServed(
  context: CommandContext,
  folder: string,
  { leader, started, movedTo }: StartResult,
): Promise<void> {
  const all = readClusterFolder(folder) ?? [];
  const places = all.filter(({ file }) => file !== undefined);
  const agents = await Promise.all(
    places.map(async ({ id, address, dataFolder }) => ({ id, address, pid: await lockHolder(dataFolder) })),
  );
  const running = agents.filter(({ pid }) => pid !== undefined);
  // They may have ended since they served.
  if (running.length === 0 && started[0] !== undefined)
    throw namingOldData(started[0].whyEnded, folder, movedTo);
  const foreground = await lockHolder(folder);
  const names = running.map(({ id, pid }) => `${id} (process ${pid ?? 0})`).join(", ");
  const runs = running.length === 1 ? "runs" : "run";
  const how =
    foreground === undefined
      ? `${runs} ${started.length === 0 ? "already" : "in the background"}`
      : `${runs} already, as long as process ${foreground} does`;
  const at = dataHint(folder);
  const ids = new Set(all.flatMap(({ id, file }) => [id, ...(file?.agents ?? []).map((agent) => agent.id)]));
  const mayGrow = ids.size < 3 && places[0]?.file?.mechanism !== "pbft";
  const more = mayGrow ? threeAgents.filter((id) => !ids.has(id)).slice(0, 3 - ids.size) : [];
  const result = { folder, leader, started: started.map(({ id }) => id), agents: running, movedTo };
  context.result(result, [
    `${context.printers.out.paint("green", "✔")} ${names} ${how}, data in ${folder}${movedAside(movedTo)}`,
    `  Try:  npx quorate status${at} · put k v · watch k`,
    ...(more.length === 0 ? [] : [`  Grow: npx quorate members add${at} ${more.join(" ")}`]),
    `  Stop: npx quorate down${at}`,
  ]);
}
