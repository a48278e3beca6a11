import { type Command, InvalidArgumentError } from "commander";

import { groupDefault } from "../../core/ids.ts";
import { timeFrom } from "../../core/time-text.ts";
import { decodeAnchor } from "../../log/fields.ts";
import { backUp } from "../../client/back-up.ts";
import type { BackupReport } from "../../files/backup/backup-file.ts";
import { clusterIdFrom, shortIdOf } from "../../files/cluster-id.ts";
import { stockMachines } from "../../platform/stock-machines.ts";
import { backUpInto, type Source } from "./backup-series.ts";
import type { CommandContext } from "../context.ts";
import { failureFrom } from "../failure.ts";
import { atActiveReplica } from "../agents/in-database.ts";
import { unlessInterrupted } from "../interrupts.ts";
import { refuseWithPbft } from "../not-with-pbft.ts";
import { type ConnectionOptions, fileName, newCommand, wholeNumber, withConnection } from "../options.ts";
import { agentPlaces, reachOf, runningPlaces } from "../places.ts";
import { withProgress, backupProgress } from "../terminal/progress.ts";
import type { AgentPlace } from "../../client/diagnosis/agent-place.ts";
import { answerMsMax, queryAgents, queryFirst } from "../../client/diagnosis/query-agents.ts";
import { byteSize, count } from "../../platform/numbers.ts";
import { standardKinds } from "../../state/machines.ts";
import { tokenOfEnvironment } from "../../net/token.ts";

interface BackupOptions extends ConnectionOptions {
  readonly group: string;
  readonly local?: boolean;
  readonly force?: boolean;
  readonly every?: number;
  readonly keep?: number;
}

export function backupCommand(context: CommandContext): Command {
  const command = newCommand("backup", "write a backup of a running group", [
    "quorate backup monday.snapshot",
    "quorate restore monday.snapshot --data restored",
    "quorate backup /backups --every 1d --keep 7   # until Ctrl-C",
  ])
    .argument("<file>", "the file to write; with --every or --keep: a folder for the files", fileName)
    .option("--group <name>", "the group", groupDefault)
    .option("--local", "take one agent's state, even without a leader; the latest decisions may be missing")
    .option("--force", "replace an existing file")
    .option("--every <time>", "keep taking backups at this interval: 1d, 6h, 30min", intervalMs)
    .option(
      "--keep <number>",
      "keep only so many, and remove older ones of this group (default: keep all)",
      wholeNumber(1),
    );
  return context.act(withConnection(command), async (path: string, options: BackupOptions) => {
    const tell = (file: string, report: BackupReport): void =>
      context.result({ file, ...factsOf(report) }, [`${file}: ${described(report)}`]);
    const { every: everyMs, keep } = options;
    if (everyMs === undefined && keep === undefined) {
      const take = async (): Promise<BackupReport> => (await sourceOf(options, context)).backUpTo(path);
      const report = await take().catch(async (error: unknown) => {
        // A standby may be taking over.
        if (options.database === undefined || failureFrom(error).code !== "CANNOT_CONNECT") throw error;
        return take();
      });
      tell(path, report);
    } else await backUpInto(path, { everyMs, keep }, context, async () => sourceOf(options, context), tell);
  });
}

/** Rejects if no agent answers, or if the group uses pbft. */
async function sourceOf(options: BackupOptions, context: CommandContext): Promise<Source> {
  const { group, timeout: timeoutMs } = options;
  const where = await atActiveReplica(options, context.interrupts);
  const places = runningPlaces(agentPlaces(where));
  const mayChoose = options.local === true && options.agent.length === 0 && places.length > 1;
  const reach = reachOf(
    where,
    mayChoose ? await unlessInterrupted(context.interrupts, newestFirst(places, group)) : places,
  );
  const { report, status } = await unlessInterrupted(context.interrupts, queryFirst(reach, group, timeoutMs));
  refuseWithPbft("backup", status?.mechanism);
  return {
    name: `${group}-${report.cluster && shortIdOf(clusterIdFrom(report.cluster))}`,
    backUpTo: async (path) =>
      withProgress(context, async (tell) => {
        tell("taking a snapshot");
        const taken = await backUp({
          path,
          existing: options.force === true ? "replace" : "keep",
          ...reach,
          token: tokenOfEnvironment(),
          group,
          at: options.local === true ? "local" : "linearizable",
          timeoutMs,
          machines: stockMachines(),
          ...backupProgress(tell, context),
        });
        // After a crash, an agent learns only from a leader how much of its log is decided.
        if (status !== undefined && status.leader === undefined && status.last > taken.snapshot.index)
          context.note(
            `The log of ${status.self} goes on to entry ${count(status.last)}, which may have been acknowledged. \`quorate recover\` keeps all of it.`,
          );
        return taken;
      }),
  };
}

/** The first agent may lag, or have been removed long ago. */
async function newestFirst(places: readonly AgentPlace[], group: string): Promise<readonly AgentPlace[]> {
  const views = await queryAgents(places, answerMsMax, { group });
  const appliedAt = ({ id }: AgentPlace): number =>
    views.find((view) => view.id === id)?.groups.get(group)?.applied ?? -1;
  return places.toSorted((a, b) => appliedAt(b) - appliedAt(a));
}

function intervalMs(text: string): number {
  const value = timeFrom(text);
  if (!(value >= 1000))
    throw new InvalidArgumentError("Write a time of at least 1s with its unit, like 1d, 6h or 30min.");
  return value;
}

/** Time of the backup's last entry, in milliseconds since 1970. */
export function lastEntryMs({ anchor }: BackupReport["snapshot"]): number {
  return Math.floor((decodeAnchor(anchor)?.time ?? 0) / 1000);
}

/** The JSON result. */
export function factsOf({ snapshot, byteLength, machines, proven }: BackupReport): object {
  return {
    group: snapshot.group,
    index: snapshot.index,
    lastEntryAt: new Date(lastEntryMs(snapshot)).toISOString(),
    digest: Buffer.from(snapshot.digest).toString("hex"),
    bytes: byteLength,
    machines,
    proven,
  };
}

/** The text result. */
export function described({ snapshot, byteLength, machines, proven }: BackupReport): string {
  const what = `the group ${snapshot.group} up to entry ${count(snapshot.index)}, ${byteSize(byteLength)}`;
  if (proven === "state") return `${what}; loaded, and its state has the right digest`;
  const own = machines.filter((name) => !standardKinds.has(name)).join(", ") || "its machines";
  return `${what}; its checksum is right (only the program that defines ${own} can check that state)`;
}
