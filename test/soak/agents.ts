/** Agents as real processes, with faulty proxies and disks, and functions that inject faults. */
import { spawn, type ChildProcess } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Prng } from "../../src/core/prng.ts";
import { newClusterId } from "../../src/files/cluster-id.ts";
import { createDataFolder } from "../../src/files/data-folder.ts";
import type { GroupOptions } from "../../src/driver/group-options.ts";
import { Authority } from "../../src/net/tls/authority.ts";
import { credentialsFileName } from "../../src/net/tls/credentials.ts";
import { compiled } from "../support/compiled.ts";
import type { DiskState } from "./faulty-disk.ts";
import type { Plan } from "./plan.ts";
import { FaultyProxy, type NetworkState } from "./proxy.ts";

export type AgentSettings = Partial<
  Pick<
    GroupOptions,
    "mechanism" | "electionTimeoutMs" | "heartbeatMs" | "leaseReads" | "snapshotLogBytes" | "logHeldBytes"
  >
>;

interface Member {
  readonly id: string;
  readonly port: number;
  readonly settings: AgentSettings;
}

export interface Agent {
  readonly id: string;
  readonly settings: AgentSettings;
  /** The address on which it listens. */
  readonly address: string;
  /** The address of its proxy for clients. */
  readonly faultyAddress: string;
  /** Kept until the process is gone, since a second one would find the data folder locked. */
  life: Life | undefined;
  /** Why a process ended without being told to, until the supervisor handles it. */
  endedByItself: "ofItsDisk" | "unexpectedly" | undefined;
}

interface Life {
  readonly child: ChildProcess;
  isEndExpected: boolean;
  hasMetBadDisk: boolean;
}

interface Parts {
  readonly folder: string;
  readonly script: string;
  readonly guardian: ChildProcess;
  readonly keys: string | undefined;
}

const logTailLengthMax = 2000;
const keysMs = 24 * 60 * 60 * 1000;

/** Writes the keys of all agents to their data folders. Returns the key file for clients. */
async function makeKeys(folder: string, members: readonly Member[]): Promise<string> {
  const authority = await Authority.make();
  const issue = async (path: string, name: string, isAgent: boolean): Promise<void> =>
    writeFileSync(path, await authority.issue({ name, isAgent }, Date.now() + keysMs));
  for (const { id } of members) await issue(join(folder, id, credentialsFileName), id, true);
  const client = join(folder, "client.pem");
  await issue(client, "client", false);
  return client;
}

export class Agents {
  readonly all: readonly Agent[];
  /** Key file for clients, if the agents use keys. */
  readonly keys: string | undefined;
  readonly #folder: string;
  readonly #script: string;
  readonly #guardian: ChildProcess;
  /** By the ids of the dialling and the listening agent. The proxies for clients have "" as the first one. */
  readonly #proxies: ReadonlyMap<string, FaultyProxy>;
  readonly #badDisks = new Set<Agent>();

  private constructor(parts: Parts, members: readonly Member[], proxies: ReadonlyMap<string, FaultyProxy>) {
    this.#folder = parts.folder;
    this.#script = parts.script;
    this.#guardian = parts.guardian;
    this.#proxies = proxies;
    this.keys = parts.keys;
    this.all = members.map(({ id, port, settings }) => ({
      id,
      settings,
      address: `127.0.0.1:${port}`,
      faultyAddress: this.#proxy("", id).address,
      life: undefined,
      endedByItself: undefined,
    }));
  }

  /** `script`: the program of the agents. `ports`: one for each. */
  static async start(
    script: string,
    { settings, hasKeys }: Pick<Plan, "settings" | "hasKeys">,
    ports: readonly number[],
    prng: Prng,
  ): Promise<Agents> {
    const folder = mkdtempSync(join(tmpdir(), "q-soak-"));
    const guardian = spawn(process.execPath, [compiled(new URL("guardian.ts", import.meta.url)), folder], {
      stdio: ["pipe", "ignore", "inherit"],
      detached: true,
    });
    const members = settings.map((own, at) => ({
      id: `agent_${at + 1}`,
      port: ports[at] ?? 0,
      settings: own,
    }));
    const proxies = new Map<string, FaultyProxy>();
    const cluster = newClusterId();
    for (const [at, { id, port }] of members.entries()) {
      createDataFolder(join(folder, id), { agent: id, cluster });
      // Of two agents, the one with the smaller id dials.
      for (const dialler of ["", ...members.slice(0, at).map((other) => other.id)]) {
        proxies.set(`${dialler} ${id}`, await FaultyProxy.listen(port, prng.fork()));
      }
    }
    const keys = hasKeys ? await makeKeys(folder, members) : undefined;
    const agents = new Agents({ folder, script, guardian, keys }, members, proxies);
    for (const agent of agents.all) agents.start(agent);
    return agents;
  }

  start(agent: Agent): void {
    const log = openSync(this.logOf(agent), "a");
    const disk = compiled(new URL("faulty-disk.ts", import.meta.url));
    const seen = this.all.map(({ id, address }) => {
      return { id, address: agent.id < id ? this.#proxy(agent.id, id).address : address };
    });
    const child = spawn(
      process.execPath,
      [
        "--import",
        pathToFileURL(disk).href,
        this.#script,
        agent.id,
        join(this.#folder, agent.id),
        JSON.stringify(seen),
        JSON.stringify({ ...agent.settings, tellsTime: true }),
      ],
      { stdio: ["pipe", log, log], env: { ...process.env, FAULTY_DISK: this.#diskStateFile(agent) } },
    );
    closeSync(log);
    this.#informGuardian(`+${child.pid}`);
    const life: Life = { child, isEndExpected: false, hasMetBadDisk: this.#badDisks.has(agent) };
    child.once("exit", (code) => {
      this.#informGuardian(`-${child.pid}`);
      agent.life = undefined;
      // After SIGTERM, too, only a bad disk excuses an error.
      if (life.isEndExpected && (code ?? 0) === 0) return;
      const isOfDisk = life.hasMetBadDisk && /EIO|ENOSPC/.test(this.logTail(agent));
      agent.endedByItself = isOfDisk ? "ofItsDisk" : "unexpectedly";
    });
    agent.life = life;
  }

  /** Resolves once the process is gone. `SIGKILL` counts as a power failure: see faulty-disk.ts. */
  async end(agent: Agent, signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    const { life } = agent;
    if (life === undefined) return;
    const { child } = life;
    life.isEndExpected = true;
    const gone = new Promise((resolve) => child.once("exit", resolve));
    child.kill(signal);
    // A process that is stopped or has a hanging disk can't end regularly.
    const timer = setTimeout(() => child.kill("SIGKILL"), 3000);
    await gone;
    clearTimeout(timer);
  }

  signal(agent: Agent, signal: "SIGSTOP" | "SIGCONT"): void {
    agent.life?.child.kill(signal);
  }

  setDisk(agent: Agent, state: Partial<DiskState>): void {
    const isBad = state.syncs === "fail" || state.isFull === true;
    if (isBad) this.#badDisks.add(agent);
    else this.#badDisks.delete(agent);
    if (isBad && agent.life !== undefined) agent.life.hasMetBadDisk = true;
    const path = this.#diskStateFile(agent);
    writeFileSync(`${path}.new`, JSON.stringify(state));
    renameSync(`${path}.new`, path);
  }

  /** Changes the network from one agent to another. */
  change(from: Agent, to: Agent, state: Partial<NetworkState>): void {
    if (from.id < to.id) this.#proxy(from.id, to.id).change("there", state);
    else this.#proxy(to.id, from.id).change("back", state);
  }

  /** Changes the network between an agent and its clients, in both directions. */
  changeForClients(agent: Agent, state: Partial<NetworkState>): void {
    const proxy = this.#proxy("", agent.id);
    proxy.change("there", state);
    proxy.change("back", state);
  }

  /** Affects all connections of an agent that use a proxy. */
  connections(agent: Agent, what: "cut" | "forget"): void {
    for (const [between, proxy] of this.#proxies) if (between.split(" ").includes(agent.id)) proxy[what]();
  }

  /** The log file of an agent, across restarts. */
  logOf(agent: Agent): string {
    return join(this.#folder, `${agent.id}.log`);
  }

  logTail(agent: Agent): string {
    return readFileSync(this.logOf(agent), "utf8").slice(-logTailLengthMax);
  }

  /** Ends all processes and removes all files. */
  async close(): Promise<void> {
    await Promise.all(this.all.map(async (agent) => this.end(agent, "SIGKILL")));
    await Promise.all([...this.#proxies.values()].map(async (proxy) => proxy.close()));
    const gone = new Promise((resolve) => this.#guardian.once("exit", resolve));
    this.#guardian.stdin?.end();
    await gone;
  }

  #proxy(dialler: string, listener: string): FaultyProxy {
    const proxy = this.#proxies.get(`${dialler} ${listener}`);
    if (proxy === undefined) throw new Error(`there is nothing between ${dialler} and ${listener}`);
    return proxy;
  }

  #diskStateFile(agent: Agent): string {
    return join(this.#folder, `${agent.id}.disk.json`);
  }

  #informGuardian(line: string): void {
    this.#guardian.stdin?.write(`${line}\n`);
  }
}
