/**
 * Runs `quorate` as its users do: with real agents, processes and sockets, and a folder per test. At the end of a test it stops exactly the
 * processes that the test started, by process id. Commands that only query agents or read files run in the test's own process, through the
 * same `run` as `main.ts`, because starting a process takes longer than most of them.
 */
import { type ChildProcess, fork, spawn, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  rmdirSync,
  statSync,
} from "node:fs";
import { type Server, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { AgentRuntime } from "../../src/agent/agent.ts";
import { mainGroup } from "../../src/cli/agents/agent.ts";
import {
  agentFoldersIn,
  createClusterFolder,
  readAgentFolder,
} from "../../src/cli/cluster/cluster-folder.ts";
import { localAgents } from "../../src/cli/cluster/free-ports.ts";
import { run } from "../../src/cli/program.ts";
import { limits } from "../../src/core/limits.ts";
import type { GroupChoice } from "../../src/files/cluster-file.ts";
import { LockHolder } from "../../src/files/folder-lock.ts";
import { serveHttp } from "../../src/http/entry.ts";
import { freePort, removeInUse, until } from "../support/runtime.ts";

export const root: string = fileURLToPath(new URL("../..", import.meta.url));
const todaysProgram = join(root, "dist/cli/quorate.cjs");

const commandMsMax = 60_000;
const stopMsMax = 10_000;
const buildMsMax = 120_000;

export interface Finished {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** A command that is still running. */
export class Running {
  readonly child: ChildProcess;
  readonly exited: Promise<number | null>;
  stdout = "";
  stderr = "";

  constructor(child: ChildProcess) {
    this.child = child;
    child.stdout?.setEncoding("utf8").on("data", (text: string) => (this.stdout += text));
    child.stderr?.setEncoding("utf8").on("data", (text: string) => (this.stderr += text));
    this.exited = new Promise((resolve) => {
      child.once("close", (code) => resolve(code));
    });
  }

  get pid(): number {
    return this.child.pid ?? 0;
  }

  /** Resolves with the match once the output contains it. Rejects if the command ends before, or after a time-out. */
  async shows(pattern: RegExp, withinMs: number = commandMsMax): Promise<RegExpExecArray> {
    const deadline = Date.now() + withinMs;
    while (Date.now() < deadline) {
      const match = pattern.exec(this.stdout) ?? pattern.exec(this.stderr);
      if (match !== null) return match;
      if (this.child.exitCode !== null || this.child.signalCode !== null) break;
      await sleep(10);
    }
    throw new Error(`never showed ${String(pattern)}; stdout:\n${this.stdout}\nstderr:\n${this.stderr}`);
  }

  /** Sends a signal and waits for the exit code. */
  async end(signal: NodeJS.Signals = "SIGINT"): Promise<number | null> {
    this.child.kill(signal);
    const timer = setTimeout(() => this.child.kill("SIGKILL"), stopMsMax);
    const code = await this.exited;
    clearTimeout(timer);
    return code;
  }
}

/** Commands that start no agent, and use neither standard input nor signals. */
const asks: ReadonlySet<string | undefined> = new Set([
  "access",
  "attest",
  "backup",
  "cas",
  "cert",
  "delete",
  "doctor",
  "down",
  "evidence",
  "gates",
  "get",
  "gossip",
  "init",
  "journal",
  "keys",
  "leases",
  "list",
  "login",
  "members",
  "propose",
  "put",
  "queue",
  "recover",
  "restore",
  "service",
  "status",
  "transact",
  "transfer",
  "vote",
  "who",
]);

/** The exceptions among their subcommands: these start programs, or use the process's own streams or signals. */
const needProcess: ReadonlySet<string> = new Set([
  "gossip watch",
  "queue import",
  "queue take",
  "queue work",
]);

/** Whether the command can run in this process. `members add` without an address starts a new agent, so it can't. */
function onlyAsks(args: readonly string[]): boolean {
  const [name, what, ...more] = args;
  if (args.at(-1) === "--help") return true;
  const isNewAgent = what === "add" && !more.some((text) => text.includes("=") || text === "--agent");
  return asks.has(name) && !isNewAgent && !needProcess.has(`${name} ${what}`);
}

/** As the options of `quorate up`. An existing folder keeps its agents and their mechanism. */
interface ServeOptions extends GroupChoice {
  readonly agents?: number;
  readonly data?: string;
}

async function startAgentIn(dataDir: string): Promise<AgentRuntime> {
  const { id, file } = readAgentFolder(dataDir);
  const { cluster, agents: peers } = file;
  const listen = peers.find((peer) => peer.id === id)!.address;
  return AgentRuntime.start({
    id,
    dataDir,
    cluster,
    listen,
    peers,
    groups: [mainGroup(file)],
    http: serveHttp(),
  });
}

let newestFolder = "";

/** A temporary folder, and commands that run in it. */
export class Workplace implements AsyncDisposable {
  readonly folder: string = mkdtempSync(join(tmpdir(), "quorate-cli-"));
  readonly #running: Running[] = [];
  readonly #program: string;
  readonly #served: AgentRuntime[] = [];
  #lastWithToken: Promise<unknown> = Promise.resolve();

  /** `program`: an earlier release's `quorate`, instead of the current one. */
  constructor(program: string = todaysProgram) {
    this.#program = program;
    ensureBuilt();
    process.chdir(this.folder);
    newestFolder = this.folder;
  }

  /** Starts a command in this process's current folder. `within`: a wrapper command, for example to run on another machine. */
  start(
    args: readonly string[],
    environment: Record<string, string> = {},
    within: readonly string[] = [],
  ): Running {
    const [command = "", ...given] = [...within, process.execPath, this.#program, ...args];
    const child = spawn(command, given, {
      cwd: process.cwd(),
      env: { ...process.env, ...environment },
      stdio: ["pipe", "pipe", "pipe"],
    });
    const running = new Running(child);
    this.#running.push(running);
    return running;
  }

  /** Starts a command with a channel to this process, as pm2 does. */
  fork(args: readonly string[]): Running {
    const running = new Running(fork(this.#program, args, { execArgv: [], silent: true }));
    this.#running.push(running);
    return running;
  }

  /** Runs a command to its end. `interrupts` stands for Ctrl-C. */
  async run(args: readonly string[], interrupts?: AbortSignal): Promise<Finished> {
    if (this.#program !== todaysProgram || !onlyAsks(args)) return this.runProcess(args);
    let stdout = "";
    let stderr = "";
    const signal = interrupts ?? AbortSignal.timeout(commandMsMax);
    setMaxListeners(0, signal);
    const world = {
      out: { write: (text: string) => (stdout += text) },
      err: { write: (text: string) => (stderr += text) },
      environment: { ...process.env },
    };
    const code = await run(args, world, signal);
    return { code, stdout, stderr };
  }

  /** Like `run`, with a token and a signing key. Such commands take turns, because they read those from this process's environment. */
  async runAs(token: string, args: readonly string[], signingKey = ""): Promise<Finished> {
    const environment = { QUORATE_ACCESS_TOKEN: token, QUORATE_SIGNING_KEY: signingKey };
    const finished = this.#lastWithToken.then(async () => {
      Object.assign(process.env, environment);
      return this.run(args).finally(() => {
        for (const name of Object.keys(environment)) delete process.env[name];
      });
    });
    this.#lastWithToken = finished;
    return finished;
  }

  /** Runs a command to its end in its own process. */
  async runProcess(
    args: readonly string[],
    stdin = "",
    environment: Record<string, string> = {},
    within: readonly string[] = [],
  ): Promise<Finished> {
    const running = this.start(args, environment, within);
    running.child.stdin?.on("error", () => {}).end(stdin);
    const timer = setTimeout(() => running.child.kill("SIGKILL"), commandMsMax);
    const code = await running.exited;
    clearTimeout(timer);
    return { code, stdout: running.stdout, stderr: running.stderr };
  }

  async json(args: readonly string[]): Promise<Record<string, unknown>> {
    const { code, stdout, stderr } = await this.run([...args, "--json"]);
    if (code !== 0) throw new Error(`${args.join(" ")} ended with ${code}: ${stderr}`);
    return JSON.parse(stdout) as Record<string, unknown>;
  }

  /** Starts `quorate up`, and resolves once the agents are ready. In a new folder they get fixed ports. */
  async up(...args: readonly string[]): Promise<{ up: Running; pids: number[] }> {
    const isNew = !existsSync(join(this.folder, ".quorate")) && !args.includes("--data");
    const ports =
      isNew && !args.includes("--port") ? ["--port", String(await freePort(limits.votersMax))] : [];
    const up = this.start(["up", "--json", ...args, ...ports]);
    await up.shows(/"event":"ready"/);
    const [line = ""] = up.stdout.split("\n");
    const { agents } = JSON.parse(line) as { agents: { pid: number }[] };
    return { up, pids: agents.map((agent) => agent.pid) };
  }

  /**
   * Like `up`, but the agents run in this process, which saves half a second of CPU for `up` and for each of them. Not for tests that signal
   * them, as `down` does, or that block this process while a command needs them.
   */
  async serve({ agents = 1, data = ".quorate", ...choice }: ServeOptions = {}): Promise<void> {
    const folder = join(this.folder, data);
    if (!existsSync(folder))
      await createClusterFolder(folder, await localAgents(agents, await freePort(agents)), { choice });
    for (const dataDir of agentFoldersIn(folder)) this.#served.push(await startAgentIn(dataDir));
    await until(
      () => this.#served.every(({ links }) => links.every(({ up }) => up)),
      "all have met",
      commandMsMax,
    );
    await this.statusWithLeader("--data", folder);
  }

  /** Like `serve`, for one existing agent. It need not find the others. */
  async serveOne(dataFolder: string): Promise<void> {
    this.#served.push(await startAgentIn(join(this.folder, dataFolder)));
  }

  /** Stops the agents of `serve`. Their data stays. */
  async stopServing(): Promise<void> {
    await Promise.all(this.#served.splice(0).map(async (agent) => agent.close()));
  }

  /** The status, once it names a leader. On a busy machine, an election can happen at any time. */
  async statusWithLeader(...args: readonly string[]): Promise<Record<string, unknown>> {
    for (;;) {
      const status = await this.json(["status", ...args]);
      if (status["leader"] !== null) return status;
      await sleep(20);
    }
  }

  /** Resolves once more entries than this are decided. */
  async committed(moreThan: number): Promise<void> {
    for (;;) {
      const { agents } = (await this.json(["status"])) as { agents: { status?: { committed: number } }[] };
      if (agents.some(({ status }) => (status?.committed ?? 0) > moreThan)) return;
      await sleep(20);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Last first: a client that outlives its agents waits for them before it ends.
    for (const running of this.#running.toReversed()) {
      if (running.child.exitCode === null && running.child.signalCode === null) await running.end("SIGTERM");
    }
    await this.stopServing();
    // Agents in the background are not our children.
    for (const path of agentFoldersIn(join(this.folder, ".quorate"))) {
      const holder = await LockHolder.of(path);
      await holder?.signal("SIGKILL");
      await holder?.endsWithin(stopMsMax, new AbortController().signal);
    }
    // After a timeout, the next test runs already. Its commands must not find the user's agents above the repository.
    if (newestFolder === this.folder) process.chdir(root);
    await removeInUse(this.folder);
  }
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // An ended process is a zombie until its parent has read its exit code; in a container, that may take a while for background agents.
    // While another thread still syncs a file, a zombie's sockets go on listening.
    const ended = /^State:\s+Z.*^Threads:\s+1$/ms;
    return !existsSync("/proc/self") || !ended.test(readFileSync(`/proc/${pid}/status`, "utf8"));
  } catch {
    return false;
  }
}

/** Resolves once all of these processes have ended. Rejects after a time-out. */
export async function allGone(pids: readonly number[]): Promise<void> {
  const deadline = Date.now() + stopMsMax;
  while (pids.some((pid) => isAlive(pid))) {
    if (Date.now() > deadline)
      throw new Error(`still running: ${pids.filter((pid) => isAlive(pid)).join(" ")}`);
    await sleep(20);
  }
}

/** All files below a folder, by relative path. */
function filesBelow(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" });
}

/** Sockets, and locks that were not released. */
export function leftBehind(folder: string): string[] {
  return filesBelow(folder).filter((name) => {
    const path = join(folder, name);
    if (statSync(path).isSocket() || /\.sock\.path$|lock/.test(name)) return true;
    return /owner\.\d+$/.test(name) && !readFileSync(path, "utf8").includes('"released":true');
  });
}

/** Listens on a free port until closed. */
export async function takePort(wanted = 0): Promise<{ port: number; server: Server }> {
  const server = createServer();
  await new Promise<void>((resolve) => {
    server.listen(wanted, "127.0.0.1", resolve);
  });
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("a TCP server has a port");
  return { port: address.port, server };
}

/** Whether a small file system can be mounted; containers often forbid it. */
export function canMount(): boolean {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return false;
  const probe = spawnSync("unshare", ["-m", "mount", "-t", "tmpfs", "tmpfs", "/mnt"]);
  return probe.status === 0;
}

let isBuilt = false;

/** Compiles the program if a source is newer. One test file does this while the others wait. */
export function ensureBuilt(): void {
  if (isBuilt) return;
  const lock = join(root, "dist/.test-build");
  mkdirSync(join(root, "dist"), { recursive: true });
  const deadline = Date.now() + buildMsMax;
  while (!tookLock(lock)) {
    if (Date.now() > deadline) rmSync(lock, { recursive: true, force: true });
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  }
  try {
    const { status, stdout } = spawnSync(process.execPath, [join(root, "tools/build.mjs")], {
      encoding: "utf8",
    });
    if (status !== 0) throw new Error(`the sources do not compile:\n${stdout}`);
    isBuilt = true;
  } finally {
    rmdirSync(lock);
  }
}

function tookLock(lock: string): boolean {
  try {
    mkdirSync(lock);
    return true;
  } catch {
    return false;
  }
}

/** For `Workplace.start`: runs the command at a terminal. Needs Linux's `script`, which runs `$SHELL`: `%q` quotes for bash only. */
export const atTerminal: readonly string[] = [
  "bash",
  "-c",
  'SHELL=$BASH exec script -qefc "$(printf "%q " "$@")" /dev/null',
  "bash",
];

/** Flags for agents that must keep their leader. With the default, a busy machine causes elections. */
export const steady = ["--election-timeout", "3s"] as const;
