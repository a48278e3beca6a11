/** An agent's monotonic and wall clock. Both drift, jump and stall; only the wall clock can go back. */
import { assert } from "../../core/assert.ts";
import type { Now } from "../../core/boundary.ts";
import type { Micros } from "../../core/ids.ts";
import type { Clock } from "../../driver/world.ts";
import type { EventQueue } from "../world/event-queue.ts";

/** Wall clocks start near 1 January 2026. */
const wallOrigin = 1_767_225_600_000_000;

export class AgentClock implements Clock {
  readonly #events: EventQueue;
  readonly #process: { readonly busyUntil: number };
  /** Microseconds of this clock per simulated microsecond. */
  readonly #rate: number;
  /** Reading at time 0: the monotonic clock counts from the machine's boot, not from the start of the process. */
  readonly #origin: number;
  #wallOffset: number;
  /** Total time for which the machine was suspended, with only the wall clock running. */
  #suspendedMicros = 0;
  /** While suspended: `#running` at the start of the suspension. */
  #suspendedFrom: number | undefined;
  #jumpedMicros = 0;
  /** Total length of the stalls before `#lastStall`. */
  #stalledMicros = 0;
  /** The latest stall of both clocks, in simulated time. */
  #lastStall = { from: 0, until: 0 };

  constructor(
    events: EventQueue,
    options: { readonly rate: number; readonly origin: number; readonly wallOffset: number },
    process: { readonly busyUntil: number } = { busyUntil: 0 },
  ) {
    this.#process = process;
    this.#events = events;
    this.#rate = options.rate;
    this.#origin = options.origin;
    this.#wallOffset = options.wallOffset;
  }

  monotonic(): Micros {
    const running = (this.#suspendedFrom ?? this.#running) - this.#suspendedMicros;
    return Math.floor(this.#origin + this.#jumpedMicros + running * this.#rate) as Micros;
  }

  wall(): Micros {
    return Math.max(0, Math.floor(wallOrigin + this.#wallOffset + this.#running * this.#rate)) as Micros;
  }

  /** The reading of both clocks `micros` later, if neither jumps or stalls. */
  after(micros: number): Now {
    const byClock = micros * this.#rate;
    return {
      monotonic: Math.floor(this.monotonic() + byClock) as Micros,
      wall: Math.floor(this.wall() + byClock) as Micros,
    };
  }

  /** Simulated microseconds until the monotonic clock shows `instant`; at least 1. */
  delayUntil(instant: Micros): number {
    if (this.monotonic() >= instant) return 1;
    const { from, until } = this.#lastStall;
    const lost = this.#suspendedMicros + this.#stalledMicros + until - from;
    const due = Math.ceil((instant - this.#origin - this.#jumpedMicros) / this.#rate) + lost;
    return Math.max(1, due - this.#events.now);
  }

  /** How far the clock has moved since the current turn began, at most. */
  get turnMicros(): number {
    return Math.ceil((this.#now - this.#events.now) * this.#rate);
  }

  /** A turn is one event, so after a slow step the agent is ahead of the simulation. */
  get #now(): number {
    return Math.max(this.#events.now, this.#process.busyUntil);
  }

  /** How long both clocks have run, in simulated microseconds. */
  get #running(): number {
    const now = this.#now;
    const { from, until } = this.#lastStall;
    return now - this.#stalledMicros - (Math.min(now, until) - from);
  }

  /** Stalls both clocks for `micros`, or until the end of the current stall if that is later. Returns the added time. */
  stall(micros: number): number {
    const now = this.#now;
    const { from, until } = this.#lastStall;
    this.#stalledMicros += Math.min(now, until) - from;
    const ends = Math.max(until, now + micros);
    this.#lastStall = { from: now, until: ends };
    return ends - Math.max(until, now);
  }

  get isStalled(): boolean {
    return this.#events.now < this.#lastStall.until;
  }

  jumpAhead(byMicros: number): void {
    assert(byMicros >= 0, "a monotonic clock never goes back");
    this.#jumpedMicros += byMicros;
  }

  suspend(): void {
    this.#suspendedFrom ??= this.#running;
  }

  /** Resumes the machine. `#running` leaves out stalls, so those during the suspension don't count twice. */
  resume(): void {
    if (this.#suspendedFrom !== undefined) this.#suspendedMicros += this.#running - this.#suspendedFrom;
    this.#suspendedFrom = undefined;
  }

  jumpWall(byMicros: number): void {
    this.#wallOffset += byMicros;
  }
}
