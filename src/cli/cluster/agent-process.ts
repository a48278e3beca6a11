/** An agent in its own process, as seen by the process that started it. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, openSync, readdirSync, readFileSync } from "node:fs";

import { limits } from "../../core/limits.ts";
import type { GroupStatus } from "../../net/gateway.ts";
import { answerTimer, type Timer } from "../../platform/timer.ts";
import { CommandFailure, type Failure, failureFrom, isDataLoss, refusal } from "../failure.ts";
import { mainFile } from "../package-root.ts";
import type { AgentFolder } from "./cluster-folder.ts";
import { otherPortFor } from "./free-ports.ts";

export type AgentState = "down" | "starting" | "running";

export interface AgentProcessOptions extends AgentFolder {
  /** The agent may outlive this process. It gets its own session, so that closing the terminal does not end it. */
  readonly outlives?: boolean | undefined;
  /** Replaces this program in tests. */
  readonly program?: string;
  /** The command that runs the agent; another one for an agent that is to misbehave. */
  readonly command?: readonly string[] | undefined;
  /** Called when its state or status changes. */
  readonly onChange: () => void;
}

/** A running agent, started by this process or by another. */
export interface SeenAgent {
  /** Undefined if it has not reported its status yet. */
  readonly status: GroupStatus | undefined;
  readonly pid: number | undefined;
}

/** An agent's messages to its parent. If the channel closes, the agent stops, unless it has received `letGo`. */
export type AgentReport =
  /** It is loading its data, which may take long. */
  | { readonly kind: "reading" }
  | { readonly kind: "listening"; readonly id: string; readonly address: string }
  /** The answer to `letGo`. */
  | { readonly kind: "stays" }
  /** It can't start, or can't continue. */
  | { readonly kind: "failed"; readonly failure: Failure };

/** `stop`: shut down cleanly. `letGo`: run on without a parent until a signal comes. `lie`: the tour's liar starts lying. */
type ParentRequest = "stop" | "letGo" | "lie";

/** Set in the environment of the agents that we start. */
export const parentVariable = "QUORATE_PARENT";

/** Another program may have started this one, so the message can be anything. Callers ignore kinds that they don't know. */
export function requestIn(message: unknown): ParentRequest | undefined {
  const { kind } = Object(message) as { readonly kind?: ParentRequest };
  return kind;
}

/**
 * V8 lets young objects grow to 48 MB before it collects most of them. A quarter of that is as fast for an agent, whose objects are
 * short-lived, and saves over 20 MB under load. With less, HTTP gets slower: each request allocates 14 KB.
 *
 * More inlining, larger memory pages, `--turbolev` and fewer helper threads gain nothing. A heap that grows threefold gives 9 % more writes at 1,000 callers for
 * 13 MB. `MALLOC_ARENA_MAX=1` in the environment saves 13 MB.
 */
export const agentNodeFlags: readonly string[] = ["--max-semi-space-size=4"];
/** After this time, an agent that was asked to stop is killed. It may take a snapshot first. `quorate down` kills us after 8 s. */
const stopMsMax = limits.lastSnapshotMsMax + 3000;
/** An agent that does not report within this time is killed. Node starts in a fraction of it, even on a busy machine. */
const silentMsMax = 30_000;
/** Only Linux has it. */
const descriptors = "/proc/self/fdinfo";
const closeOnExec = 0o2_000_000;

export class AgentProcess {
  readonly id: string;
  readonly logFile: string;
  readonly dataFolder: string;
  /** Its data is not here, and it was not reached at its address. */
  readonly isElsewhere: boolean;
  address: string;
  /** Its latest status; undefined while it is down or has not reported one yet. */
  status: GroupStatus | undefined;
  /** It runs but no longer answers: it is suspended or hangs. */
  isSilent = false;
  /** When it began to listen, on `performance.now()`. */
  listeningAtMs = 0;
  /** The error that it reported, or how it ended if it had no time for that. */
  failure: Failure | undefined;
  readonly #options: AgentProcessOptions;
  #child: ChildProcess | undefined;
  #exited: Promise<void> = Promise.resolve();
  #state: AgentState = "down";
  #isReading = false;
  #reportTimer: Timer | undefined;
  #ending = "";
  /** Set while another process runs it. */
  #startedByOther: Pick<SeenAgent, "pid"> | undefined;

  constructor(options: AgentProcessOptions) {
    this.id = options.id;
    this.logFile = options.logFile;
    this.dataFolder = options.dataFolder;
    this.isElsewhere = options.isElsewhere === true;
    this.address = options.address;
    this.#options = options;
  }

  get state(): AgentState {
    return this.#startedByOther === undefined ? this.#state : "running";
  }

  /** Whether this process runs it, so that it ends with this one. */
  get isOurs(): boolean {
    return this.#child !== undefined;
  }

  get pid(): number | undefined {
    return this.#child?.pid ?? this.#startedByOther?.pid;
  }

  /** It is starting, and still loading its data: the larger its state, the longer this takes. */
  get isReading(): boolean {
    return this.#state === "starting" && this.#isReading;
  }

  /** Why it is down, or that another process runs it. */
  get note(): string {
    return this.#startedByOther === undefined
      ? this.#ending
      : "started separately; Ctrl-C here does not stop it";
  }

  /** Ended by Ctrl-C: a terminal signals every process, so an agent may get it before the process that started it. */
  get wasInterrupted(): boolean {
    return this.#ending === endedBy("SIGINT");
  }

  /** Its data is here, but missing or damaged in part, so starting it again does not help. */
  get hasLostData(): boolean {
    return !this.isElsewhere && this.failure !== undefined && isDataLoss(this.failure);
  }

  /** Why the others run without it, and what to do; undefined if it did not fail. */
  get leftOut(): string | undefined {
    if (this.failure === undefined || this.state !== "down") return undefined;
    const { message, code } = this.failure;
    const hint = code === "ADDRESS_IN_USE" ? otherPortFor(this.id) : this.failure.hint;
    return `${this.id} is not started: ${message} ${hint}`;
  }

  /** Why the process that we started has ended, as the failure of our command. */
  get whyEnded(): CommandFailure {
    return failureOf(this.id, this.failure ?? this.#unexplained("It stopped"));
  }

  /** Resolves once it listens, however long it loads; at once if it runs already. Rejects with its error. */
  async start(): Promise<void> {
    if (this.#child !== undefined || this.#startedByOther !== undefined) return;
    const { lost, program = mainFile, command = ["agent"], outlives: detached = false } = this.#options;
    if (lost !== undefined) this.#refuse(failureFrom(lost));
    const log = this.#openLog();
    const child = spawn(
      process.execPath,
      [...agentNodeFlags, ...process.execArgv, program, ...command, "--data", this.dataFolder],
      {
        stdio: ["ignore", log, log, "ipc", ...(detached ? stdioOverInherited(log) : [])],
        env: { ...process.env, [parentVariable]: "1" },
        windowsHide: true,
        detached,
      },
    );
    closeSync(log);
    this.#child = child;
    this.failure = undefined;
    this.#ending = "";
    this.#isReading = false;
    this.#setState("starting");
    this.#exited = new Promise((resolve) => {
      // `exit` may come before its last message, which says why it failed.
      child.once("close", (code, signal) => {
        const hasCrashed = this.#state === "running" && code !== 0 && !child.killed;
        this.#ended(signal === null ? `ended with code ${code ?? 0}` : endedBy(signal));
        if (hasCrashed) this.failure ??= this.#unexplained("It stopped");
        resolve();
      });
      child.once("error", (error) => {
        const { code = "INTERNAL" } = error as NodeJS.ErrnoException;
        const hint = "Check the limits on processes and open files (ulimit -u, ulimit -n).";
        if (child.pid === undefined)
          this.failure = refusal(code, `Its process can't be started: ${error.message}.`, hint).failure;
        this.#ended(error.message);
        resolve();
      });
    });
    await this.#listening(child);
  }

  /** Kills it with SIGKILL. Resolves once the process has ended. */
  async kill(): Promise<void> {
    this.signal("SIGKILL");
    await this.#exited;
  }

  signal(how: NodeJS.Signals): void {
    this.#child?.kill(how);
  }

  /** Makes it lie from now on, if it was started with a command that can. */
  lie(): void {
    if (this.#child !== undefined) tell(this.#child, "lie");
  }

  /** Asks it to stop, and kills it if it does not. */
  async stop(): Promise<void> {
    const child = this.#child;
    if (child === undefined) return;
    tell(child, "stop");
    const timer = answerTimer(stopMsMax, () => child.kill("SIGKILL"));
    await this.#exited;
    timer.clear();
  }

  /** Lets it run on without this process. */
  async letGo(): Promise<void> {
    const child = this.#child;
    if (child === undefined) return;
    const left = new Promise<void>((resolve) => {
      child.on("message", ({ kind }: AgentReport) => kind === "stays" && resolve());
    });
    tell(child, "letGo");
    await Promise.race([left, this.#exited]);
    if (this.#child === undefined) return;
    child.unref();
    child.channel?.unref();
    this.#child = undefined;
    this.#startedByOther = { pid: child.pid };
  }

  /** Resolves to the reason once the process that we started has ended, also after `letGo`. */
  async untilEnded(): Promise<CommandFailure> {
    await this.#exited;
    return this.whyEnded;
  }

  /** Records the result of a poll; undefined: it does not run. For our own child we ignore that, since we get its exit event. */
  seen(agent: SeenAgent | undefined): void {
    const isOurs = this.#child !== undefined;
    if (agent === undefined && (isOurs || this.#startedByOther === undefined)) return;
    if (!isOurs) this.#startedByOther = agent;
    this.isSilent = agent !== undefined && agent.status === undefined && this.status !== undefined;
    if (!this.isSilent) this.status = agent?.status;
    this.#options.onChange();
  }

  #unexplained(what: string, how = this.#ending): Failure {
    return refusal("INTERNAL", `${what}${how && `: ${how}`}.`, `See its log: ${this.logFile}`).failure;
  }

  #openLog(): number {
    try {
      return openSync(this.logFile, "a");
    } catch (error) {
      return this.#refuse(failureFrom(error));
    }
  }

  #refuse(given: Failure): never {
    const tried = this.isElsewhere ? ` It can't be reached at ${this.address} either.` : "";
    const failure = { ...given, message: `${given.message}${tried}` };
    this.failure = failure;
    this.#ending = failure.message;
    this.#setState("down");
    throw failureOf(this.id, failure);
  }

  async #listening(child: ChildProcess): Promise<void> {
    const listening = new Promise<void>((resolve) => {
      child.on("message", (message) => {
        this.#heard(message as AgentReport);
        if (this.#state === "running") resolve();
      });
    });
    const { promise: silent, resolve: giveUp } = Promise.withResolvers<void>();
    this.#reportTimer = answerTimer(silentMsMax, giveUp);
    await Promise.race([listening, this.#exited, silent]);
    this.#reportTimer?.clear();
    if (this.#state === "running") return;
    this.failure ??= this.#unexplained("It did not start", this.#ending || "it took too long");
    const failure = this.whyEnded;
    await this.kill();
    throw failure;
  }

  #heard(message: AgentReport): void {
    if (this.#child === undefined && message.kind !== "failed") return;
    switch (message.kind) {
      case "reading":
        this.#reportTimer?.clear();
        this.#isReading = true;
        this.#options.onChange();
        return;
      case "listening":
        this.address = message.address;
        this.listeningAtMs = performance.now();
        this.#setState("running");
        return;
      case "stays":
        return;
      case "failed":
        this.failure = message.failure;
        return;
    }
  }

  #ended(how: string): void {
    this.#child = undefined;
    this.status = undefined;
    this.#ending = this.failure?.message ?? how;
    this.#setState("down");
  }

  #setState(state: AgentState): void {
    this.#state = state;
    this.#options.onChange();
  }
}

/**
 * Entries of `stdio` from descriptor 4 on. Node passes on the high descriptors that it has inherited, like the 200 of `flock 200`, and
 * an agent in the background would hold that lock or pipe for good. `stdio` can't close them, so we put `log` in their place.
 */
function stdioOverInherited(log: number): readonly (number | "ignore")[] {
  const inherited = (existsSync(descriptors) ? readdirSync(descriptors) : []).map(Number).filter(isPassedOn);
  const length = Math.max(3, ...inherited) - 3;
  return Array.from({ length }, (_, at) => (inherited.includes(at + 4) ? log : "ignore"));
}

function isPassedOn(descriptor: number): boolean {
  try {
    const [, flags] = /flags:\s*(\d+)/.exec(readFileSync(`${descriptors}/${descriptor}`, "utf8"))!;
    return (Number(`0o${flags}`) & closeOnExec) === 0;
  } catch {
    // It has been closed since.
    return false;
  }
}

function tell(child: ChildProcess, kind: ParentRequest): void {
  // An error means that it is ending; its exit is handled anyway.
  if (child.connected) child.send({ kind }, () => {});
}

function endedBy(signal: NodeJS.Signals): string {
  return `killed by ${signal}`;
}

/** An agent's failure as that of our command. */
function failureOf(agent: string, failure: Failure): CommandFailure {
  return new CommandFailure({ ...failure, message: `${agent}: ${failure.message}` });
}
