/** Agents as real processes on loopback, made as `quorate up` makes them. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { setTimeout as sleep } from "node:timers/promises";
import { agentNodeFlags } from "../src/cli/cluster/agent-process.ts";
import { type AgentFolder, createClusterFolder } from "../src/cli/cluster/cluster-folder.ts";
import { localAgents } from "../src/cli/cluster/free-ports.ts";
import { copyKeys, makeMissingKeys } from "../src/cli/keys/key-folder.ts";
import type { HostedMechanism } from "../src/runtime/index.ts";
import { agentCredentials } from "../src/net/tls/credentials.ts";
import { endProcess } from "./processes.ts";

/** The built `quorate` command. */
export const program = fileURLToPath(new URL("../dist/cli/quorate.cjs", import.meta.url));

export interface QuorateCluster extends AsyncDisposable {
  readonly ids: readonly string[];
  readonly addresses: readonly string[];
  /** The key file for clients; undefined without TLS. */
  readonly keys: string | undefined;
  /** The current ones: a restarted agent has a new pid. */
  readonly pids: readonly number[];
  /** Of each agent: where its data is, and its log. */
  readonly folders: readonly string[];
  readonly logs: readonly string[];
  /** Waits until all agents answer and one leads. Resolves to its position in `addresses`. */
  whole(): Promise<number>;
  kill(agent: number): void;
  /** Sends SIGTERM by default. Resolves once the agent has exited. */
  end(agent: number, signal?: NodeJS.Signals): Promise<void>;
  restart(agent: number): void;
  stop(): Promise<void>;
}

const attemptsMax = 50;

interface AgentLine {
  readonly id: string;
  readonly status?: { readonly role: string };
}

function spawnAgent(
  data: string,
  logFile: string,
  flags: readonly string[],
  nodeFlags: readonly string[],
): ChildProcess {
  const log = openSync(logFile, "a");
  const child = spawn(
    process.execPath,
    [...agentNodeFlags, ...nodeFlags, program, "agent", "--data", data, ...flags],
    {
      stdio: ["ignore", log, log],
    },
  );
  closeSync(log);
  return child;
}

async function makeFolders(
  folder: string,
  mechanism: HostedMechanism,
  count: number,
  keyFolder: string | undefined,
): Promise<readonly AgentFolder[]> {
  const agents = await localAgents(count, undefined);
  if (keyFolder !== undefined) {
    await makeMissingKeys(keyFolder, [...agents.map(({ id }) => id), "client"]);
  }
  return createClusterFolder(folder, agents, {
    choice: { mechanism },
    fill: async (dataFolder, _file, id) => {
      if (keyFolder !== undefined) copyKeys(agentCredentials(keyFolder, id), dataFolder);
    },
  });
}

export interface QuorateOptions {
  /** Of `quorate agent`, the same for all of them. */
  readonly flags?: readonly string[];
  /** Of Node, in each agent. */
  readonly nodeFlags?: readonly string[];
  readonly mechanism?: HostedMechanism;
  readonly count?: number;
  /** They talk to each other and to clients over TLS, as between machines. */
  readonly hasKeys?: boolean;
}

export async function startQuorate(
  parentFolder: string,
  { flags = [], nodeFlags = [], mechanism = "raft", count = 3, hasKeys = false }: QuorateOptions = {},
): Promise<QuorateCluster> {
  const folder = mkdtempSync(join(parentFolder, "quorate-"));
  const keyFolder = hasKeys ? join(parentFolder, "keys") : undefined;
  const places = await makeFolders(folder, mechanism, count, keyFolder);
  const keys = keyFolder && join(keyFolder, "client.pem");
  const ids = places.map(({ id }) => id);
  const addresses = places.map(({ address }) => address);
  const start = (position: number): ChildProcess => {
    const { dataFolder, logFile } = places[position]!;
    return spawnAgent(dataFolder, logFile, flags, nodeFlags);
  };
  const children = places.map((_, position) => start(position));
  const leader = (): number | undefined => {
    const named = addresses.flatMap((address) => ["--agent", address]);
    const known = keys === undefined ? [] : ["--keys", keys];
    const { agents: lines } = run(["status", "--json", ...known, ...named]) as {
      agents: readonly AgentLine[];
    };
    if (lines.filter(({ status }) => status !== undefined).length < ids.length) return undefined;
    const found = ids.indexOf(lines.find(({ status }) => status?.role === "leader")?.id ?? "");
    return found < 0 ? undefined : found;
  };
  const whole = async (): Promise<number> => {
    for (let attempt = 0; ; attempt++) {
      await sleep(200);
      try {
        const found = leader();
        if (found !== undefined) return found;
      } catch (error) {
        // Too few answer yet.
        if (attempt >= attemptsMax) throw error;
      }
      if (attempt >= attemptsMax) throw new Error("not all agents answer, or none leads");
    }
  };
  const stop = async (): Promise<void> => {
    await Promise.all(children.map(async (child) => endProcess(child, "SIGKILL")));
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    await whole();
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    ids,
    addresses,
    keys,
    get pids() {
      return children.map((child) => child.pid ?? 0);
    },
    folders: places.map(({ dataFolder }) => dataFolder),
    logs: places.map(({ logFile }) => logFile),
    whole,
    kill: (agent) => void children[agent]?.kill("SIGKILL"),
    end: async (agent, signal = "SIGTERM") => {
      const child = children[agent];
      if (child !== undefined) await endProcess(child, signal);
    },
    restart: (agent) => {
      children[agent] = start(agent);
    },
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

function run(args: readonly string[]): unknown {
  return JSON.parse(
    execFileSync(process.execPath, [program, ...args], {
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    }),
  );
}
