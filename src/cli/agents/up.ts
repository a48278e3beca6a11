import { join } from "node:path";
import type { Command } from "commander";

import { limits } from "../../core/limits.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import { awaitLeader } from "./await-leader.ts";
import type { AgentProcess } from "../cluster/agent-process.ts";
import { type RunningCluster, agentsDefault, movedAside, runCluster } from "../cluster/running-cluster.ts";
import { agentFoldersIn, contentsOf } from "../cluster/cluster-folder.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { watchAgents } from "../cluster/running-agents.ts";
import type { CommandContext } from "../context.ts";
import type { Failure } from "../failure.ts";
import {
  groupChoice,
  newCommand,
  wholeNumber,
  withGroupChoice,
  upFolderOption,
  firstPortOption,
} from "../options.ts";
import type { GroupChoice } from "../../files/cluster-file.ts";
import { unlessEnded } from "../../faces/call.ts";
import { confirm } from "../terminal/confirm.ts";
import { dataHint, upFolder } from "../places.ts";
import type { LiveRegion } from "../terminal/live-region.ts";
import { counted, duration } from "../../platform/numbers.ts";
import { upDetached } from "./up-detached.ts";
import { agentsTable, mechanismLines } from "../cluster/agents-table.ts";

interface UpOptions extends GroupChoice {
  readonly agents?: number;
  readonly data?: string;
  readonly database?: string;
  readonly port?: number;
  readonly detach?: true;
  readonly fresh?: boolean;
  readonly yes?: boolean;
}

export function upCommand(context: CommandContext): Command {
  const command = newCommand("up", "run agents here, until Ctrl-C or in the background", [
    "quorate up",
    "quorate up --detach",
    "quorate up --agents 3 --port 7400",
    "quorate up --agents 5 --mechanism paxos --replication-quorum 2",
    "quorate up --fresh --yes",
  ])
    .option("-d, --detach", "run them in the background and return once they serve; quorate down stops them")
    .option(
      "--agents <number>",
      `how many; 1 to ${limits.votersMax} (default: the existing ones, or ${agentsDefault})`,
      wholeNumber(1, limits.votersMax),
    )
    .addOption(upFolderOption("; or postgres://… or etcd://…"))
    .option(...firstPortOption)
    .option("--fresh", "start a new cluster, and move the existing data aside; asks first")
    .option("--yes", "don't ask");
  return context.act(withGroupChoice(command), async (options: UpOptions) => {
    if (options.database !== undefined) return upInDatabase(options.database, options, context);
    const folder = upFolder(options.data);
    const { agents, port: firstPort, fresh = false, yes = false, detach = false } = options;
    if (fresh && !yes) await confirmFresh(folder, context);
    const wanted = {
      folder,
      agents,
      firstPort,
      fresh,
      choice: groupChoice(options),
      needed: "quorum",
    } as const;
    if (detach) return upDetached(context, wanted);
    const startedAtMs = performance.now();
    await using running = await runCluster(context, wanted);
    return await show(running, startedAtMs, context);
  });
}

async function upInDatabase(url: string, options: UpOptions, context: CommandContext): Promise<void> {
  const { refuseForDatabase, runReplica } = await import("./database.ts");
  const { agents, detach, fresh, port = 0 } = options;
  refuseForDatabase({
    "--agents": agents,
    "--detach": detach,
    "--fresh": fresh,
    "--replication-quorum": options.replicationQuorum,
    "--election-quorum": options.electionQuorum,
    "A mechanism other than Raft": options.mechanism === "raft" ? undefined : options.mechanism,
  });
  const tell = (line: string): void => context.printers.err.line(line);
  const logger = {
    info: (line: string) => {
      if (line.startsWith("replica")) tell(line);
    },
    warn: tell,
    error: tell,
  };
  return runReplica({ dataDir: url, listen: `127.0.0.1:${port}`, logger }, context);
}

async function show(running: RunningCluster, startedAtMs: number, context: CommandContext): Promise<void> {
  const { cluster } = running;
  const print = new UpPrinter(running, context);
  print.started();
  cluster.onChange = () => print.changed();
  const stopChecking = watchAgents(cluster, running.folder);
  try {
    await Promise.all([
      waitForLeader(running, startedAtMs, print, context),
      running.until(context.interrupts),
    ]);
  } finally {
    stopChecking();
    cluster.onChange = () => {};
    print.ending();
  }
}

/** Rejects if all members are here and elect no leader. Members on other machines may start later, so we keep waiting for them. */
async function waitForLeader(
  running: RunningCluster,
  startedAtMs: number,
  print: UpPrinter,
  context: CommandContext,
): Promise<void> {
  for (let isReported = false; ; isReported = true) {
    // oxlint-disable-next-line no-await-in-loop -- one wait after the other
    const found = await unlessEnded(awaitLeader(running, context));
    if (found === undefined) return;
    if ("leader" in found) return print.led(found.leader, found.term, performance.now() - startedAtMs);
    if (!found.waitsForRemoteMembers) throw found.error;
    if (!isReported) print.waits(found.error.failure);
  }
}

/** Running agents that this process did not start, and that go on when it ends. */
function agentsThatStay({ agents }: Cluster): string {
  return agents
    .filter(({ state, isOurs }) => state === "running" && !isOurs)
    .map(({ id }) => id)
    .join(", ");
}

/** Commands to try while the agents run. */
export function nextCommands({ cluster, folder }: RunningCluster): string {
  const others = agentsThatStay(cluster);
  const end = others === "" ? "stops all" : `leaves ${others} running`;
  return `npx quorate status${dataHint(folder)} · put k v · watch k · Ctrl-C ${end}`;
}

/** On a terminal, redraws a table in place; elsewhere prints a line per change. */
class UpPrinter {
  readonly #running: RunningCluster;
  readonly #context: CommandContext;
  readonly #region: LiveRegion;
  #reported = new Map<string, string>();

  constructor(running: RunningCluster, context: CommandContext) {
    this.#running = running;
    this.#context = context;
    this.#region = context.liveRegion("out");
  }

  started(): void {
    const { cluster, folder, isContinued, movedTo } = this.#running;
    const { paint } = this.#context.printers.out;
    const processes = cluster.agents.filter((agent) => agent.pid !== undefined).length;
    const others = agentsThatStay(cluster);
    const age =
      others !== "" ? `; ${others} ran already` : isContinued ? ", continued from an earlier run" : "";
    this.#tell(
      {
        event: "started",
        folder,
        continued: isContinued,
        movedTo,
        agents: cluster.agents.map(({ id, pid, address }) => ({ id, pid, address })),
      },
      `${paint("cyan", "▸")} ${counted(cluster.agents.length, "agent")}, ${counted(processes, "process", "processes")}, data in ${folder}${age}${movedAside(movedTo)}`,
    );
    // Agents that appear later joined or were started by hand: their start gets a line.
    for (const { id } of cluster.agents) this.#reported.set(id, "starting");
    for (const agent of cluster.agents) this.#leftOut(agent);
    this.changed();
  }

  led(leader: string, term: number, ms: number): void {
    const { paint } = this.#context.printers.out;
    this.#tell(
      { event: "ready", leader, term, ms: Math.round(ms) },
      `${paint("green", "✔")} ready after ${duration(ms)}: ${leader} leads, term ${term}`,
    );
    if (!this.#region.isLive && !this.#context.json)
      this.#context.printers.out.line(`Try: ${nextCommands(this.#running)}`);
  }

  /** No leader yet: members on other machines are missing. */
  waits({ code, message, hint }: Failure): void {
    this.#tell(
      { event: "waiting", code, note: message, hint },
      `${this.#context.printers.out.paint("yellow", "▸")} ${message} ${hint}`,
    );
  }

  /** Redraws the table. Without one, prints agents that stop or return, and new leaders. */
  changed(): void {
    const rows = this.#running.cluster.rows();
    if (this.#region.isLive) {
      const { paint } = this.#context.printers.out;
      const table = [...agentsTable(rows, paint), ...mechanismLines(rows, paint)];
      this.#region.draw(["", ...table, "", ...this.#remedy(), `Try: ${nextCommands(this.#running)}`]);
      return;
    }
    for (const { id, status, state, note, pid } of rows) {
      // Followers and candidates are not worth a line; leaders and stopped agents are.
      const shown =
        status === undefined ? state : status.role === "leader" ? `leader, term ${status.term}` : "up";
      if (shown === "starting") continue;
      const before = this.#reported.get(id);
      this.#reported.set(id, shown);
      if (before === shown || (before === "starting" && shown !== "down")) continue;
      const why = note === "" ? "" : `: ${note}`;
      this.#tell(
        { event: "changed", agent: id, state: shown, note, pid: pid ?? null },
        `  ${id} is ${shown}${why}`,
      );
    }
  }

  /** Reports an agent that could not start, and what to do. The others run without it. */
  #leftOut({ id, failure, leftOut }: AgentProcess): void {
    if (failure === undefined || leftOut === undefined) return;
    const { code, message, hint } = failure;
    this.#reported.set(id, "down");
    this.#tell(
      { event: "changed", agent: id, state: "down", note: message, pid: null, code, hint },
      `${this.#context.printers.out.paint("yellow", "▸")} ${leftOut}`,
    );
  }

  /** What to do about stopped agents: this process does not restart them. */
  #remedy(): string[] {
    const { cluster, folder } = this.#running;
    const down = cluster.agents.filter((agent) => agent.state === "down");
    const lost = down.find((agent) => agent.hasLostData);
    const other = down.find((agent) => !agent.hasLostData && !agent.isElsewhere);
    return [
      ...(lost === undefined
        ? []
        : [
            `${lost.id} has lost data. Leave it stopped, and see: npx quorate journal check${dataHint(folder)}`,
          ]),
      ...(other === undefined
        ? []
        : [
            `Restart ${other.id} in another terminal: npx quorate agent --data ${shellQuoted(join(folder, other.id))}`,
          ]),
    ];
  }

  ending(): void {
    this.#region.erase();
    if (this.#context.json || !this.#context.interrupts.aborted) return;
    const { cluster, folder } = this.#running;
    const others = agentsThatStay(cluster);
    const stopping = cluster.agents.some(({ isOurs }) => isOurs) ? "Stopping, except for" : "Still running:";
    this.#context.printers.out.line(
      others === ""
        ? `Stopping. The data stays in ${folder}; quorate up${dataHint(folder)} continues from it.`
        : `${stopping} ${others}. quorate down${dataHint(folder)} stops all.`,
    );
  }

  #tell(event: object, line: string): void {
    if (this.#context.json) this.#context.printers.out.line(JSON.stringify(event));
    else this.#region.print(line);
  }
}

/** `--fresh` needs a confirmation: `--yes`, or an answer at the terminal. */
async function confirmFresh(folder: string, context: CommandContext): Promise<void> {
  if (agentFoldersIn(folder).length === 0) return;
  const what = `move aside what is in ${folder}, ${contentsOf(folder)}`;
  await confirm(
    context,
    `--fresh would ${what}.`,
    `Start a new cluster, and ${what}?`,
    "Without --fresh the agents continue with their data.",
  );
}
