/**
 * All that one model holds. This process renews it, because a model can't while it thinks or runs a long command.
 *
 * We never read a lease's or task's `signal`: that would end its renewals after a sleep, while the model works on.
 */
import { nameLeases, type SessionId, sessionKey, takeName } from "../coding/session-name.ts";
import { limits } from "../core/limits.ts";
import { type AreaFace, type AreaLease, crowdedError, reserveArea } from "../faces/leases/area-face.ts";
import type { HeldLease, Lease } from "../faces/leases/held-lease.ts";
import type { HeldTask, Task } from "../faces/queues/held-task.ts";
import { moveLostTask } from "../faces/queues/queue-face.ts";
import type { Faces, BuiltInState } from "../faces/state-kinds.ts";
import type { Log } from "../faces/types.ts";
import { sessionAreas } from "../faces/who.ts";
import type { Json } from "../state/index.ts";
import { Line } from "./line.ts";

/** Opens the group under a name. It starts agents if none runs. */
export type Open = (name: string) => Promise<{ readonly log: Log<BuiltInState> } & AsyncDisposable>;

/** If the server is killed, what it held is free after this time. */
export const ttlMs = 10_000;

/** How long we wait for late renewals. It covers an election, or a start of the agents. */
const renewalMsMax = 4000;
const renewalCheckMs = 50;
const lostTasksMax = 100;

/** An action that the model runs behind a gate. */
export interface OpenGate {
  readonly token: number;
  /** With an error, the gate is in doubt, unless it is `NothingDone`. */
  end(outcome: { readonly receipt: Json } | Error): Promise<void>;
}

/** The lease on a session's name, and the client that holds it. */
interface HeldName {
  readonly lease: Lease;
  readonly key: string;
  readonly areas: AreaFace;
}

export class ToolSession {
  readonly name: string;
  readonly state: Faces<BuiltInState>;
  /** By the request that took them. */
  readonly areas: Map<string, AreaLease> = new Map();
  readonly locks: Map<string, Lease> = new Map();
  readonly tasks: Map<number, { readonly task: Task; readonly area: AreaLease | undefined }> = new Map();
  /** The model may still report them: the group knows whether another worker has had them since. */
  readonly lostTasks: Map<number, Task>;
  readonly gates: Map<string, OpenGate> = new Map();
  /** By a vote's name: `openedAt` of the vote that the model has seen. Another may take the name between its calls. */
  readonly votes: Map<string, number> = new Map();
  readonly beginning: Set<string> = new Set();
  /** The last gate at which `once_begin` failed. The client resends its withdrawal until the group gets it. */
  failedGate: string | undefined;
  readonly areaLine: Line<AreaLease> = new Line();
  readonly lockLine: Line<Lease> = new Line();
  /** The lease on this name. Once it is lost, another session may get the same name. */
  readonly #held: HeldName;
  readonly #connections: readonly AsyncDisposable[];

  private constructor(
    name: string,
    log: Log<BuiltInState>,
    held: HeldName,
    connections: readonly AsyncDisposable[],
    lostTasks: Map<number, Task>,
  ) {
    this.name = name;
    this.state = log.state;
    this.#held = held;
    this.#connections = connections;
    this.lostTasks = lostTasks;
    for (const task of lostTasks.values()) moveLostTask(task, log.state.queues);
  }

  /** `lostTasks`: those of the same model's earlier sessions. This one takes them over, and adds its own. */
  static async open(
    open: Open,
    id: SessionId,
    lostTasks: Map<number, Task> = new Map(),
  ): Promise<ToolSession> {
    const logs = new Map<string, Awaited<ReturnType<Open>>>();
    const logOf = async (name: string): Promise<Log<BuiltInState>> => {
      if (!logs.has(name)) logs.set(name, await open(name));
      return logs.get(name)!.log;
    };
    try {
      const { name, held } = await takeName(id, {
        list: async () => (await logOf(sessionKey(id))).state.areas.list(),
        take: async (key, area, intent) => {
          // The name outlives a killed session's other leases, so that the next session does not inherit them.
          const { areas } = (await logOf(key)).state;
          const tried = await areas.tryAcquire(area, { intent, ttlMs: 2 * ttlMs });
          return tried.kind === "held" ? { lease: tried.lease, key, areas } : undefined;
        },
      });
      return new ToolSession(name, await logOf(name), held, [...logs.values()].toReversed(), lostTasks);
    } catch (error) {
      await Promise.all(Array.from(logs.values(), async (each) => each[Symbol.asyncDispose]()));
      throw error;
    }
  }

  /** Keeps its name from other sessions until that time, for a day at most, even if this one ends or is idle. */
  async keepName(untilMs: number): Promise<void> {
    const { key, areas } = this.#held;
    const keptMs = Math.min(Math.max(0, untilMs - Date.now()) + ttlMs, limits.leaseMsMax);
    const wanted = { intent: "voted", ttlMs: Math.ceil(keptMs), claim: `${key} voted ${this.name}` };
    if ((await reserveArea(areas, sessionAreas + this.name, wanted)).kind !== "held") throw crowdedError();
  }

  /** How long ago its host last ran a hook. */
  async hookSilenceMs(): Promise<number> {
    const holders = await this.state.areas.list(sessionAreas + this.name);
    return Math.min(...nameLeases(holders, this.name, "hooks").map(({ heardMs }) => heardMs));
  }

  get isOver(): boolean {
    return this.#held.lease.remainingMs === 0;
  }

  /** What it holds, in words. */
  get held(): readonly string[] {
    return [
      ...[...this.areas.values()].flatMap(({ areas }) => areas),
      ...[...this.locks.keys()].map((name) => `the lock ${name}`),
      ...[...this.tasks.keys()].map((id) => `task ${id}`),
      ...[...this.gates.keys()].map((name) => `the action ${name}`),
    ];
  }

  /** Call this before `isOver` and `takeLost`: after a sleep or an outage, they end all that is not renewed yet. */
  async awaitRenewals(): Promise<void> {
    const leases = [this.#held.lease, ...this.areas.values(), ...this.locks.values()] as HeldLease[];
    const held = [...leases, ...Array.from(this.tasks.values(), ({ task }) => task as HeldTask<Json>)];
    for (let waitedMs = 0; waitedMs < renewalMsMax; waitedMs += renewalCheckMs) {
      if (!held.some((one) => one.isUnconfirmed)) return;
      // oxlint-disable-next-line no-await-in-loop -- it polls
      await new Promise((resolve) => setTimeout(resolve, renewalCheckMs));
    }
  }

  /** Drops what could not be renewed, and returns it in words. */
  takeLost(): readonly string[] {
    const before = this.held;
    for (const [key, lease] of this.areas) if (lease.remainingMs === 0) this.areas.delete(key);
    for (const [name, lease] of this.locks) if (lease.remainingMs === 0) this.locks.delete(name);
    for (const [id, { task, area }] of this.tasks) {
      const { isOver, isEnding } = task as HeldTask<Json>;
      // A task that is ending is left to `task_done`.
      if (!isOver || isEnding) continue;
      this.tasks.delete(id);
      this.lostTasks.set(id, task);
      if (this.lostTasks.size > lostTasksMax) this.lostTasks.delete(this.lostTasks.keys().next().value!);
      void area?.release();
    }
    const held = new Set(this.held);
    return before.filter((each) => !held.has(each));
  }

  /** Releases areas and locks, returns tasks, and leaves unfinished actions in doubt. */
  async close(): Promise<void> {
    this.areaLine.leave(() => true);
    this.lockLine.leave(() => true);
    const ended = new Error("its session ended before once_finish");
    await Promise.allSettled([
      ...[...this.gates.values()].map(async (gate) => gate.end(ended)),
      // It counts as an attempt, so that the next model is told to check what was done.
      ...[...this.tasks.values()].map(async ({ task }) =>
        task.giveBack({ reason: "its session ended", delayMs: 0 }),
      ),
    ]);
    if (!this.isOver || this.failedGate === undefined) return this.#disconnect();
    // An agent that hangs may still grant that gate. Stay until it answers, or an action that never ran would go into doubt.
    const disconnect = async (): Promise<void> => this.#disconnect();
    void this.state.gates
      .get(this.failedGate, { timeoutMs: limits.callTimeoutMsMax })
      .then(disconnect, disconnect);
  }

  async #disconnect(): Promise<void> {
    // oxlint-disable-next-line no-await-in-loop -- the name is free only after all else
    for (const connection of this.#connections) await connection[Symbol.asyncDispose]();
  }
}
