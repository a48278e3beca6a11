import { Socket } from "node:net";
import { type Command, Option } from "commander";

import { agentId, groupDefault } from "../../core/ids.ts";
import { serveHttp } from "../../http/entry.ts";
import { limits } from "../../core/limits.ts";
import { wireVersionMax, wireVersionMin } from "../../core/wire-version.ts";
import { checkTimings, type GroupOptions, type GroupTimings } from "../../driver/group-options.ts";
import { gossipProfiles, type GossipProfile } from "../../gossip/index.ts";
import { isEverywhere, parseAddress } from "../../platform/address.ts";
import { checkPlaces, type PlaceOptions } from "../../agent/agent-places.ts";
import { type AgentOptions as RuntimeOptions, AgentRuntime } from "../../agent/agent.ts";
import { type AgentAddress, type ClusterFile, keysIn } from "../../files/cluster-file.ts";
import { stockMachines } from "../../platform/stock-machines.ts";
import { type AgentReport, parentVariable, requestIn } from "../cluster/agent-process.ts";
import { readAgentFolder, requireSameFounders } from "../cluster/cluster-folder.ts";
import type { CommandContext } from "../context.ts";
import { failureFrom, showStack, type ExitCode, exitCodes, usageFailure } from "../failure.ts";
import { untilInterrupted } from "../interrupts.ts";
import { refuseWithPbft } from "../not-with-pbft.ts";
import { addressFrom, newCommand, repeatedOption, timeUpTo, wholeNumber } from "../options.ts";
import { type Logger, withoutErrors } from "../../platform/logger.ts";
import { withDatabaseDefault } from "./in-database.ts";
import { setAgentFlags } from "../start/engine-flags.ts";

type PassedOn =
  | "keys"
  | "wireVersionMax"
  | "lost"
  | "localAdmin"
  | "electionPriority"
  | "leaseReads"
  | "speaksThrough";

export interface AgentOptions extends Pick<RuntimeOptions, PassedOn> {
  readonly data: string;
  readonly database?: string;
  readonly listen?: string;
  readonly advertise?: string;
  readonly join?: readonly string[];
  readonly gossip?: GossipProfile | "off";
  readonly electionTimeout?: number;
  readonly polling?: boolean;
  readonly logLevel: string;
}

/** Characters of the log that wait for a slow reader. Further lines are dropped. */
const logBacklogMax = 1024 * 1024;

export function agentCommand(context: CommandContext): Command {
  const command = newCommand("agent", "run one agent in the foreground; its log goes to stderr", [
    "quorate agent --data .quorate/agent_1",
  ])
    .requiredOption(
      "--data <folder>",
      "its data folder, created by `quorate init` or `quorate up`; or a database's URL",
    )
    .option(
      "--listen <host:port>",
      "listen here, not at the address in its cluster.json; 0.0.0.0: everywhere",
      addressFrom,
    )
    .option(
      "--advertise <host:port>",
      "address at which others reach it, if it differs (default with 0.0.0.0: the one in its cluster.json)",
      addressFrom,
    )
    .option("--keys <file>", "its keys, needed for other machines (default: keys.pem in its folder)")
    .addOption(
      repeatedOption(
        "--join <host:port>",
        "an agent through which to find the others, besides those in cluster.json; may be repeated",
      ),
    )
    .addOption(
      new Option(
        "--gossip <profile>",
        "timing of failure detection, the same for all agents; off: don't gossip (default: local, or lan between machines)",
      ).choices([...Object.keys(gossipProfiles), "off"]),
    )
    .option(
      "--wire-version-max <number>",
      "highest version of the wire protocol to speak, for upgrades in two steps (default: the newest)",
      wholeNumber(wireVersionMin, wireVersionMax),
    )
    .option(
      "--lost <agents...>",
      "with pbft: members that are gone for good; the group adopts newer rules without them once all others run with this option",
    )
    .option(
      "--election-priority <number>",
      "0 to 100: the running agent with the highest should lead; 0: leads only if asked to (default: 50)",
      wholeNumber(0, limits.priorityMax),
    )
    .option(
      "--election-timeout <time>",
      "how long the leader may be silent before an election, the same for all agents; raise it if links are slow (default: 150ms)",
      timeUpTo("1min"),
    )
    .option(
      "--local-admin",
      "let clients without a token or certificate do everything here, if all admins' tokens are lost",
    )
    .option("--lease-reads", "as the leader, answer reads without asking the others; relies on the clocks")
    .addOption(
      // The variable also reaches the agents of `quorate up`.
      new Option("--no-polling", "never spend a whole core to answer one busy caller sooner").env(
        "QUORATE_NO_POLLING",
      ),
    )
    .addOption(
      new Option("--log-level <level>", "lowest level to log")
        .choices(["error", "warn", "info"])
        .default("info"),
    );
  return context.act(withDatabaseDefault(command), async (options: AgentOptions) =>
    runAgent(options, context),
  );
}

/** Runs an agent until it is told to stop. */
export async function runAgent(options: AgentOptions, context: CommandContext): Promise<ExitCode> {
  const parent = new Parent(context.interrupts);
  try {
    return await runFor(parent, options, context);
  } catch (error) {
    const failure = failureFrom(error);
    await parent.tell({ kind: "failed", failure });
    if (!parent.isOurs) throw error;
    // The parent shows the error; the log gets one line.
    context.printers.err.line(`${failure.code}: ${failure.message} ${failure.hint}`);
    showStack(error, context.printers.err, context.io.environment);
    return failure.exitCode;
  }
}

async function runFor(parent: Parent, options: AgentOptions, context: CommandContext): Promise<ExitCode> {
  setAgentFlags();
  // An agent goes on if its output has no reader or no room.
  process.stdout.on("error", () => {});
  const tuned = runtimeOptionsOf(options);
  if (options.database !== undefined) {
    const logger = await loggerOf("agent_1", options);
    await (
      await import("./database.ts")
    ).runReplica({ ...tuned, dataDir: options.database, logger }, context);
    return exitCodes.ok;
  }
  const { id, file } = checkedAgent(options);
  const logger = await loggerOf(id, options);
  // Loading a large state takes a while, so log that it has begun.
  logger.info(`agent ${id} loads ${options.data}`);
  await parent.tell({ kind: "reading" });
  let fatal: Error | undefined;
  const ending = new AbortController();
  const agent = await AgentRuntime.start({
    ...tuned,
    id,
    http: serveHttp(),
    dataDir: options.data,
    cluster: file.cluster,
    ...placesOf(options, id, file.agents),
    groups: [mainGroup(file)],
    logger,
    onFatal: (error) => {
      fatal = error;
      ending.abort();
    },
  });
  await parent.tell({ kind: "listening", id, address: agent.address });
  if (!parent.isOurs) {
    context.result({ id, address: agent.address, pid: process.pid }, [
      `${id} listens on ${agent.address}. Ctrl-C stops it.`,
    ]);
  }
  // A terminal sends Ctrl-C to every process, but SIGTERM means this one: `quorate down agent_2`.
  process.once("SIGTERM", () => ending.abort());
  const untilAsked = async () => {
    // Our own parent decides when to stop: the terminal's Ctrl-C reaches both, and the parent stops its agents in order.
    if ((await parent.finalRequest) === "stop") return;
    await untilInterrupted(context.interrupts);
  };
  await Promise.race([untilInterrupted(ending.signal), untilAsked()]);
  // Without our parent, we stop at once: its user may start it again, and needs our folder.
  await agent.close(parent.lost);
  if (fatal !== undefined) throw fatal;
  logger.info(`agent ${id} has stopped`);
  return exitCodes.ok;
}

/** Reads the agent's folder, and throws for options with which it can never start. */
export function checkedAgent(options: AgentOptions): ReturnType<typeof readAgentFolder> {
  const { id, file } = readAgentFolder(options.data);
  requireSameFounders(options.data, id, file);
  if (options.electionPriority !== undefined) refuseWithPbft("electionPriority", file.mechanism);
  if (options.leaseReads === true) refuseWithPbft("leaseReads", file.mechanism);
  const { mechanism = "raft" } = file;
  if (options.wireVersionMax === 1 && file.agents.length > 1 && mechanism !== "raft") {
    throw usageFailure(
      `Version 1 of the wire protocol has no messages for ${mechanism}: this agent could not vote.`,
      "Leave out --wire-version-max, or give a higher one.",
    );
  }
  for (const lost of options.lost ?? []) agentId(lost);
  if (options.electionTimeout !== undefined) checkTimings(timingsFor(options.electionTimeout));
  // As if it had keys: they may be put there later, and the start checks again.
  checkPlaces(agentId(id), placesOf(options, id, file.agents), {});
  return { id, file };
}

/** The command's options in the runtime's terms. */
export function runtimeOptionsOf(options: AgentOptions): Partial<RuntimeOptions> {
  const { gossip, electionTimeout, polling = true, ...given } = options;
  return {
    ...given,
    ownsProcess: polling,
    ...(electionTimeout !== undefined && timingsFor(electionTimeout)),
    ...(gossip !== undefined && { gossip: gossip === "off" ? false : { profile: gossip } }),
  };
}

/** The default timings, scaled to this shortest election timeout. */
function timingsFor(shortestMs: number): GroupTimings {
  return { electionTimeoutMs: [shortestMs, shortestMs * 2], heartbeatMs: Math.floor(shortestMs / 3) };
}

async function loggerOf(id: string, options: AgentOptions): Promise<Logger> {
  // Imported here because no other command needs it.
  const { pino } = await import("pino");
  const logger: Logger = pino(
    {
      level: options.logLevel,
      base: { pid: process.pid, agent: id },
      timestamp: pino.stdTimeFunctions.isoTime,
    },
    // Synchronously, so that the last lines before a crash are not lost.
    process.stderr instanceof Socket
      ? { write: writeUnlessBehind }
      : pino.destination({ dest: 2, sync: true }),
  );
  // The disk of the log may be full.
  return withoutErrors(logger);
}

/** Node writes at once if the pipe has room, and else keeps the line. Pino would stop the agent until the reader goes on. */
function writeUnlessBehind(line: string): void {
  if (process.stderr.writableLength < logBacklogMax) process.stderr.write(line);
}

/** The one group that `quorate agent` hosts. */
export function mainGroup(file: ClusterFile): GroupOptions {
  const { agents, mechanism = "raft", replicationQuorum, electionQuorum } = file;
  const members = agents.map(({ id }) => id);
  return {
    name: groupDefault,
    mechanism,
    keys: keysIn(file),
    machines: stockMachines(),
    ...(file.joining === true
      ? { members: [], joining: true }
      : { members, replicationQuorum, electionQuorum }),
  };
}

/** Where the agent listens, where others reach it, and which others it knows. */
function placesOf(
  { listen, advertise, join = [] }: AgentOptions,
  id: string,
  peers: readonly AgentAddress[],
): PlaceOptions {
  const known = peers.find((agent) => agent.id === id)?.address ?? "127.0.0.1:0";
  const isReachedThere = listen === undefined || !isEverywhere(parseAddress(listen));
  const own = advertise ?? listen ?? known;
  return {
    listen: listen ?? known,
    advertise: advertise ?? (isReachedThere ? undefined : known),
    // If addresses are reassigned, this agent may get one that cluster.json gives to another: that one has moved.
    peers: own === known ? peers : peers.filter(({ address }) => address !== own),
    join,
  };
}

/** The process that started this one. */
class Parent {
  /** Whether it is an `AgentProcess`. Others open a channel, too: pm2 does, and stops us with SIGINT. */
  readonly isOurs: boolean = process.connected === true && process.env[parentVariable] !== undefined;
  /** `stop` also if its channel closes, or at an interrupt if it is not ours. */
  readonly finalRequest: Promise<"stop" | "letGo">;
  /** Resolves if its channel closes before it has let us go. */
  readonly lost: Promise<void>;
  #hasLetGo = false;

  constructor(interrupts: AbortSignal) {
    this.lost = new Promise((resolve) => process.once("disconnect", () => this.#hasLetGo || resolve()));
    this.finalRequest = new Promise((resolve) => {
      if (!this.isOurs) void untilInterrupted(interrupts).then(() => resolve("stop"));
      void this.lost.then(() => resolve("stop"));
      process.on("message", (message: unknown) => {
        const request = requestIn(message);
        if (request !== "stop" && request !== "letGo") return;
        resolve(request);
        this.#hasLetGo ||= request === "letGo";
        // The channel stays open: while the parent runs, it still hears of a failure.
        if (request === "letGo") void this.tell({ kind: "stays" });
      });
    });
  }

  async tell(message: AgentReport): Promise<void> {
    if (!process.connected) return;
    await new Promise<void>((resolve) => {
      // An error means that the parent is ending; `disconnect` handles that.
      process.send?.(message, () => resolve());
    });
  }
}
