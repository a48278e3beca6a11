/** Runs one agent's gossip core: wakes it at its deadline, hands over what arrives, and sends its messages. */
import { type Channel, createOutbox, type Now, type Outbox } from "../../core/boundary.ts";
import type { Address, Micros } from "../../core/ids.ts";
import { Prng } from "../../core/prng.ts";
import type { Clock, Scheduler } from "../../driver/world.ts";
import {
  Gossip,
  type GossipEvent,
  type GossipMessage,
  type GossipOptions,
  type GossipProtocol,
} from "../../gossip/index.ts";

/** Any message may be lost. Sending never blocks. */
export interface GossipWire {
  /** `datagram`: fast, but short. `stream`: any length. */
  send(to: Address, message: GossipMessage, channel: Channel): void;
}

export interface GossipHostOptions extends Omit<GossipOptions, "random"> {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly wire: GossipWire;
  /** Called after the input that caused the event, so it may call the host again. */
  readonly onEvent: (event: GossipEvent) => void;
}

/** How often {@link GossipHost.until} checks its condition. */
const checkIntervalMicros = 10_000;
/** If its timer is this late, the process stood still. */
const stillMicros = 250_000;
/** After a standstill, we hold tasks this long, so that the process can first read what arrived meanwhile. */
const catchUpMicros = 10_000;
/** We also wait this many turns of the event loop: one reads a connection's requests, one its end, and one reports that. */
const catchUpTurns = 3;
/** An agent with peers wakes at least this often, so that it notices a standstill that made a client move to one. */
const sleepMicrosMax = 1_000_000;

export class GossipHost {
  readonly core: Gossip;
  readonly #options: GossipHostOptions;
  readonly #out: Outbox<GossipProtocol> = createOutbox<GossipProtocol>();
  #cancel: (() => void) | undefined;
  #armedFor: Micros = Number.POSITIVE_INFINITY as Micros;
  /** The checks of pending `until` calls. */
  readonly #checks = new Set<() => void>();
  /** Tasks that wait until the process has caught up. Undefined if it has. */
  #held: Set<() => void> | undefined;
  #isClosed = false;

  constructor(options: GossipHostOptions) {
    this.#options = options;
    const random = new Prng(Math.floor(Math.random() * Number.MAX_SAFE_INTEGER));
    this.core = new Gossip({ ...options, random }, options.clock.monotonic());
    this.#arm();
  }

  receive(from: Address, message: GossipMessage): void {
    this.act((core, now, out) => core.receive(from, message, now, out));
  }

  /** Runs one input of the core, and then sends what it asked for. */
  act<T>(input: (core: Gossip, now: Now, out: Outbox<GossipProtocol>) => T): T {
    const result = input(this.core, this.#now(), this.#out);
    this.#carryOut();
    return result;
  }

  /** The process stood still a moment ago, and may not have noticed yet which connections have ended. */
  get isCatchingUp(): boolean {
    this.#noticeStandstill();
    return this.#held !== undefined;
  }

  /** Only while {@link isCatchingUp}: runs the task after that, or at `close`. */
  hold(task: () => void): void {
    this.#held?.add(task);
  }

  /** Resolves to true once the condition holds, or to false after the timeout or at `close`. */
  async until(condition: (core: Gossip) => boolean, timeoutMs: number): Promise<boolean> {
    const { clock, scheduler } = this.#options;
    const endsAt = clock.monotonic() + timeoutMs * 1000;
    return new Promise((resolve) => {
      const look = (): void => {
        const now = clock.monotonic();
        const holds = condition(this.core);
        if (holds || now >= endsAt || this.#isClosed) {
          this.#checks.delete(look);
          resolve(holds);
        } else scheduler.at((now + checkIntervalMicros) as Micros, look);
      };
      this.#checks.add(look);
      look();
    });
  }

  /** Idempotent. Stops sending and waking. */
  close(): void {
    this.#isClosed = true;
    this.#release();
    for (const look of this.#checks) look();
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #noticeStandstill(): void {
    const { clock, scheduler } = this.#options;
    const now = clock.monotonic();
    if (this.#held !== undefined || this.#isClosed || now - this.#armedFor < stillMicros) return;
    this.#held = new Set();
    const wait = (turns: number): void =>
      scheduler.soon(() => (turns > 1 ? wait(turns - 1) : this.#release()));
    scheduler.at((now + catchUpMicros) as Micros, () => wait(catchUpTurns));
  }

  #release(): void {
    const held = this.#held;
    this.#held = undefined;
    for (const task of held ?? []) task();
  }

  #now(): Now {
    const { clock } = this.#options;
    return { monotonic: clock.monotonic(), wall: clock.wall() };
  }

  #carryOut(): void {
    const { sends, events } = this.#out;
    const { wire, onEvent } = this.#options;
    const told = events.toArray();
    events.clear();
    if (!this.#isClosed) {
      for (let at = 0; at < sends.count; at++) {
        const { to, message, channel } = sends.at(at);
        wire.send(to as Address, message, channel);
      }
    }
    sends.clear();
    this.#arm();
    for (const event of told) onEvent(event);
  }

  /** Leave an earlier timer as it is: it fires without effect, which is cheaper than a new timer for each message. */
  #arm(): void {
    const { deadline } = this.core;
    if (this.#isClosed || deadline >= this.#armedFor) return;
    this.#cancel?.();
    const { clock, scheduler } = this.#options;
    const latest = this.core.membership.roster.count > 0 ? clock.monotonic() + sleepMicrosMax : deadline;
    this.#armedFor = Math.min(deadline, latest) as Micros;
    this.#cancel = scheduler.at(this.#armedFor, () => {
      this.#noticeStandstill();
      this.#armedFor = Number.POSITIVE_INFINITY as Micros;
      this.act((core, now, out) => core.wake(now, out));
    });
  }
}
