import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";

import type { HostedMechanism } from "../../driver/group-options.ts";
import { readClusterFolder } from "../cluster/cluster-folder.ts";
import { type ClusterOptions, runCluster } from "../cluster/running-cluster.ts";
import type { CommandContext } from "../context.ts";
import { entryHeaderBytes } from "../../core/entry.ts";
import { notDone } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { type FileDecision, readDecisions } from "../input/decisions.ts";
import { type ExitCode, exitCodes, refusal } from "../failure.ts";
import { untilInterrupted } from "../interrupts.ts";
import {
  fileName,
  firstPortOption,
  newCommand,
  upFolderOption,
  withCommands,
  withMechanism,
} from "../options.ts";
import { packageRoot } from "../package-root.ts";
import { dataHint, upFolder } from "../places.ts";
import { counted } from "../../platform/numbers.ts";
import { reportedFailure } from "../agents/await-leader.ts";
import { nextCommands } from "../agents/up.ts";
import { agentsCommand } from "./agents-tour.ts";
import { byzantineTour, liarOnTour } from "./byzantine-tour.ts";
import { crashTour } from "./crash-tour.ts";
import { liarCommand } from "./liar.ts";
import { agentsOnTour, TourRun } from "./tour-run.ts";

interface TourOptions {
  readonly mechanism?: HostedMechanism;
  readonly data?: string;
  readonly file?: string;
  readonly port?: number;
}

const fileOption = ["--file <decisions.jsonl>", "the decisions (default: examples/decisions.jsonl)"] as const;

export function tourCommand(context: CommandContext): Command {
  const command = newCommand("tour", "demo: four agents go on while their leader is killed", [
    "quorate tour",
    "quorate tour --mechanism paxos",
    "quorate tour byzantine",
    "quorate tour agents",
  ]);
  return withCommands(command, [
    crashCommand(context),
    byzantineCommand(context),
    agentsCommand(context),
    liarCommand(context),
  ]);
}

function crashCommand(context: CommandContext): Command {
  const command = newCommand("crash", "kill the leader half-way (the default)", [
    "quorate tour crash --mechanism paxos",
    "quorate tour crash --data /tmp/tour --json",
  ])
    .addOption(upFolderOption())
    .option(...fileOption)
    .option(...firstPortOption);
  return context.act(withMechanism(command), async (options: TourOptions) => {
    const folder = upFolder(options.data);
    const there = readClusterFolder(folder)?.length ?? agentsOnTour;
    if (there !== agentsOnTour) {
      const what = `${folder} holds ${counted(there, "agent")}, not the ${agentsOnTour} of the tour.`;
      throw refusal("DATA_EXISTS", what, "Use a separate folder: quorate tour --data tour.");
    }
    const { mechanism, port: firstPort, file } = options;
    const up = `quorate up${options.data === undefined ? "" : dataHint(folder)}`;
    const ending = `The data stays in ${folder}; ${up} continues from it.`;
    return runTour(context, file, { folder, firstPort, choice: { mechanism } }, crashTour, ending);
  });
}

function byzantineCommand(context: CommandContext): Command {
  const command = newCommand(
    "byzantine",
    "one of four agents lies and is found out, while the others go on (pbft)",
    ["quorate tour byzantine", "quorate tour byzantine --data /tmp/liars --json"],
  )
    .option(
      "--data <folder>",
      "new folder for their data, which is kept (default: a temporary one)",
      fileName,
    )
    .option(...fileOption);
  return context.act(command, async ({ data, file }: TourOptions) => {
    if (data !== undefined && existsSync(data)) {
      throw refusal("DATA_EXISTS", `${data} already exists.`, "Name a new folder, or leave out --data.");
    }
    // One of the agents lies, so they never use the nearest folder.
    const temporary = data === undefined ? mkdtempSync(join(tmpdir(), "quorate-liars-")) : undefined;
    const cluster = {
      folder: data ?? join(temporary ?? "", "agents"),
      choice: { mechanism: "pbft" },
      commandOf: (id: string) => (id === liarOnTour ? ["tour", "liar"] : undefined),
    } as const;
    const ending = data === undefined ? "Their data is deleted." : `The data stays in ${data}.`;
    // Finish even if the reader of our output has gone, so that we remove the temporary folder.
    process.stdout.on("error", () => {});
    let hasFailed = false;
    try {
      return await runTour(context, file, cluster, byzantineTour, ending);
    } catch (error) {
      // Keep the agents' data and logs, if there are any, for a bug report.
      hasFailed = !context.interrupts.aborted && existsSync(cluster.folder);
      if (hasFailed) context.remark(`The data stays in ${cluster.folder}.`);
      throw error;
    } finally {
      if (temporary !== undefined && !hasFailed) rmSync(temporary, { recursive: true });
    }
  });
}

/** A tour reads all decisions back from the agents' logs, so they must fit before the first snapshot. */
async function readForTour(path: string, signal: AbortSignal): Promise<FileDecision[]> {
  const decisions: FileDecision[] = [];
  let size = 0;
  for (const decision of await readDecisions(path, { signal })) {
    size += entryHeaderBytes + Buffer.byteLength(JSON.stringify(decision));
    if (size > limits.snapshotLogBytes)
      throw notDone(
        "TOO_LARGE",
        `${path} is too large for a tour, from line ${decision.line} on.`,
        "Use fewer lines, or `quorate propose --file`.",
      );
    decisions.push(decision);
  }
  return decisions;
}

/** Starts the agents and runs the tour. On a terminal they then keep running until Ctrl-C. `ending`: says what becomes of their data. */
async function runTour(
  context: CommandContext,
  file: string | undefined,
  cluster: Omit<ClusterOptions, "agents" | "needed">,
  tour: (run: TourRun) => Promise<void>,
  ending: string,
): Promise<ExitCode> {
  const path = file ?? decisionsPath();
  const decisions = await readForTour(path, context.interrupts);
  await using running = await runCluster(context, {
    ...cluster,
    agents: agentsOnTour,
    needed: "all",
  });
  const run = new TourRun(context, running, decisions, path);
  const { report } = run;
  try {
    await tour(run);
  } catch (error) {
    report.end();
    if (context.interrupts.aborted) return exitCodes.interrupted;
    throw (await reportedFailure(running)) ?? error;
  }
  if (!report.isWatched) return exitCodes.ok;
  const last = ["Agents are running.", `Try: ${nextCommands(running)}`];
  const oneLine = last.join(" ");
  for (const words of oneLine.length <= context.printers.out.columns ? [oneLine] : last) report.words(words);
  await untilInterrupted(context.interrupts);
  report.words(`Stopping. ${ending}`);
  return exitCodes.ok;
}

/** From the current folder, or from the package. */
function decisionsPath(): string {
  const name = "examples/decisions.jsonl";
  const path = [name, join(packageRoot, name)].find((candidate) => existsSync(candidate));
  if (path !== undefined) return path;
  const hint = "Run it in a copy of the repository, or name a file of decisions with --file.";
  throw refusal("NO_SUCH_FILE", `There is no ${name} here.`, hint);
}
