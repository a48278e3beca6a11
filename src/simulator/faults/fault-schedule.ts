/**
 * Schedules random faults. Each has a name, and recurring ones have their own random generators, so any of them can be left out
 * without changing the others: shrinking.ts needs that. Only faults that follow a state change (`atMoment`) depend on the course of the run.
 */
import type { Prng } from "../../core/prng.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import type { EventQueue } from "../world/event-queue.ts";
import { happens, type Recurring } from "./recurring.ts";

export interface InjectedFault {
  /** Kind and number, for example `crashes 3`. */
  readonly name: string;
  readonly atMicros: number;
}

export class FaultSchedule {
  /** The faults that were injected, in order. */
  readonly injected: InjectedFault[] = [];
  /** All faults have ended. */
  isOver = false;
  /** How often each fault has happened. `repairs`: agents that began anew after damage and vote again. */
  readonly counts = {
    crashes: 0,
    pauses: 0,
    memberChanges: 0,
    partitions: 0,
    clogs: 0,
    loopStalls: 0,
    clockFaults: 0,
    diskHangs: 0,
    diskFailures: 0,
    slowDisks: 0,
    fullDisks: 0,
    damages: 0,
    repairs: 0,
    badMoments: 0,
  };
  readonly #events: EventQueue;
  readonly #agents: readonly SimulatedAgent[];
  /** Only these are injected; undefined: all. */
  readonly #kept: ReadonlySet<string> | undefined;
  /** How many faults `atMoment` has scheduled. */
  #momentCount = 0;
  #prng: Prng;

  constructor(
    events: EventQueue,
    agents: readonly SimulatedAgent[],
    prng: Prng,
    kept: readonly string[] | undefined,
  ) {
    this.#events = events;
    this.#agents = agents;
    this.#prng = prng;
    this.#kept = kept === undefined ? undefined : new Set(kept);
  }

  /** The generator of the current fault. Don't cache it. */
  get prng(): Prng {
    return this.#prng;
  }

  anyone(): SimulatedAgent {
    return this.#prng.pick(this.#agents);
  }

  one(condition: SimulatedAgent["condition"]): SimulatedAgent | undefined {
    const agents = this.#agents.filter((agent) => agent.condition === condition);
    return agents.length === 0 ? undefined : this.#prng.pick(agents);
  }

  /** Injects a fault again and again until `isOver`. The order of the calls matters: each forks a generator, even for faults that never happen. */
  recur(kind: string, recurring: Recurring, happen: () => void): void {
    const schedule = this.#prng.fork();
    if (!happens(recurring)) return;
    const next = (number: number): void => {
      const own = schedule.fork();
      this.#events.after(schedule.exponential(recurring.everySeconds * 1_000_000), () => {
        if (this.isOver) return;
        this.#inject(`${kind} ${number}`, own, happen);
        next(number + 1);
      });
    };
    next(1);
  }

  /** Injects a fault soon, if `mayHappen` holds then. */
  atMoment(meanMicros: number, mayHappen: () => boolean, happen: () => void): void {
    this.#momentCount += 1;
    const name = `badMoments ${this.#momentCount}`;
    const own = this.#prng.fork();
    this.#events.after(own.exponential(meanMicros), () => {
      if (!this.isOver && mayHappen()) this.#inject(name, own, happen);
    });
  }

  /** Runs a consequence of the current fault after a random delay, even after `isOver`. */
  after(meanSeconds: number, task: () => void): void {
    const own = this.#prng.fork();
    this.#events.after(own.exponential(meanSeconds * 1_000_000), () => this.#with(own, task));
  }

  #inject(name: string, own: Prng, happen: () => void): void {
    if (this.#kept?.has(name) === false) return;
    this.injected.push({ name, atMicros: this.#events.now });
    this.#with(own, happen);
  }

  #with(own: Prng, task: () => void): void {
    const before = this.#prng;
    this.#prng = own;
    task();
    this.#prng = before;
  }
}

/** The running leader with the highest term. */
export function leaderOf(agents: readonly SimulatedAgent[]): SimulatedAgent | undefined {
  return leadersOf(agents).toSorted((a, b) => termOf(b) - termOf(a))[0];
}

/** The running leaders of all terms. */
export function leadersOf(agents: readonly SimulatedAgent[]): readonly SimulatedAgent[] {
  return agents.filter((agent) => agent.condition === "running" && agent.leads());
}

export function termOf({ core }: SimulatedAgent): number {
  return core?.term ?? 0;
}
