/**
 * The process of a client that uses leases, gates and tasks. It has its own clock and session. It can stop, as by SIGSTOP or a long
 * garbage collection, and then runs its tasks later; and it can end.
 */
import { present } from "../../core/assert.ts";
import { callBytes, decodeResult } from "../../state/calls.ts";
import { encodeQuestion } from "../../state/envelope.ts";
import { decodeJson, type Json } from "../../core/json.ts";
import { certainUntil } from "../../state/leases.ts";
import { decodeMapChange, encodeMapFilter } from "../../state/map-record.ts";
import { AgentClock } from "../agents/agent-clock.ts";
import { happens } from "../faults/recurring.ts";
import type { TimeFaultOptions } from "../options.ts";
import type { SimulatedClient, SuccessAnswer } from "../clients/client.ts";
import type { Stage } from "../stage.ts";
import type { ObservedGrant, LeaseLedger } from "./lease-ledger.ts";

/** Time between renewals as a share of the TTL, as in the real clients. */
export const renewalShare: number = 1 / 3;

/** Starts a wait, and calls `resume` with its result if it ends. */
type Suspension = (resume: (result: unknown) => void) => void;

/** What a process does, as a coroutine. If the process ends, the script is abandoned at its current wait. */
export type Coroutine<Result = void> = Generator<Suspension, Result, unknown>;

/** The answer of a state machine, and the log index of the command. */
type AnswerAtIndex<Answer> = readonly [answer: Answer, index: number];

/** An instant by the clock of the process and in simulated time. */
export interface Instant {
  readonly byClock: number;
  readonly micros: number;
}

/** Whether the monotonic clocks of agents do nothing worse than drift. Only then do leases last as long as promised. */
export function areClocksReliable({ clockJumps, clockStalls }: TimeFaultOptions): boolean {
  return !happens(clockJumps) && !happens(clockStalls);
}

export class HolderProcess {
  readonly client: SimulatedClient;
  /** TTL of each grant. */
  readonly ttlMs: number;
  /** What it does, for reports; undefined: nothing. */
  doing: string | undefined;
  readonly #injectFault: () => void;
  readonly #stage: Stage;
  readonly #clock: AgentClock;
  readonly #areAgentClocksReliable: boolean;
  #script: Coroutine | undefined;
  #life = 1;
  #stoppedUntil = 0;
  /** End of the last time that its clock stood still. */
  #clockStalledUntil = 0;

  /** `injectFault`: may stop or end the process. */
  constructor(stage: Stage, client: SimulatedClient, injectFault: (process: HolderProcess) => void) {
    this.#stage = stage;
    this.client = client;
    this.#injectFault = () => injectFault(this);
    const { prng, options, events } = stage;
    this.ttlMs = options.holders.ttlMillis;
    this.#areAgentClocksReliable = areClocksReliable(options);
    const drift = options.clockDriftMillionths / 1_000_000;
    this.#clock = new AgentClock(events, {
      rate: 1 + (prng.unit() * 2 - 1) * drift,
      origin: prng.between(0, 1_000_000_000),
      wallOffset: 0,
    });
  }

  /** The client's name, as state machines get it. */
  get name(): string {
    return this.client.name;
  }

  /** Starts the main script of this life. */
  begin(script: Coroutine): void {
    this.#script = script;
    this.run(script);
  }

  /** Runs a script concurrently with any others. */
  run(script: Coroutine): void {
    const resume = (result?: unknown): void => {
      const step = script.next(result);
      if (step.done !== true) step.value(resume);
    };
    resume();
  }

  now(): Instant {
    return { byClock: this.#clock.monotonic(), micros: this.#stage.events.now };
  }

  chance(probability: number): boolean {
    return this.#stage.prng.chance(probability);
  }

  /** Runs `task` after a random delay, with a mean of this share of the TTL. */
  after(ttlShare: number, task: () => void): void {
    const delay = this.#stage.prng.exponential(this.ttlMs * 1000 * ttlShare);
    this.#stage.events.after(delay, this.#ofThisLife(task));
  }

  *pause(ttlShare: number): Coroutine {
    yield (resume) => this.after(ttlShare, () => resume(undefined));
  }

  /** Like `pause`, but may inject a fault that stops or ends the process right now. */
  *work(ttlShare: number): Coroutine {
    yield (resume) => {
      this.after(ttlShare, () => resume(undefined));
      this.#injectFault();
    };
  }

  /** Calls a state machine. The client repeats the call until it is answered. */
  ask<Answer>(machine: string, call: string, argument: Json): Coroutine<AnswerAtIndex<Answer>> {
    return this.send(machine, call, argument, (answer) => {
      const { bytes, index } = present(answer, "holders only make valid calls");
      return [decodeResult(bytes) as Answer, index];
    });
  }

  /** `read` gets the answer, or undefined for a rejection. */
  *send<Result>(
    machine: string,
    call: string,
    argument: Json,
    read: (answer: SuccessAnswer | undefined) => Result,
  ): Coroutine<Result> {
    const result = yield (resume) => {
      const heard = this.#ofThisLife(resume);
      const input = { kind: "machine", machine, command: callBytes(call, argument) } as const;
      this.client.run({ input, settled: (answer) => heard(read(answer)) });
    };
    return result as Result;
  }

  /** Waits for this long, or until `listen` passes on a message. Returns the message. */
  *listen<News>(ttlShare: number, listen: (tell: (news: News) => void) => void): Coroutine<News | undefined> {
    const told = yield (resume) => {
      let isWaiting = true;
      const end = (news?: News): void => {
        if (!isWaiting) return;
        isWaiting = false;
        resume(news);
      };
      this.after(ttlShare, end);
      listen(end);
    };
    return told as News | undefined;
  }

  /** Gets the first message of a topic after an index, if there is one and it does not get lost. */
  nextMessage<News>(machine: string, topic: string, after: number, told: (news: News) => void): void {
    const heard = this.#ofThisLife(told);
    this.client.changesSince(encodeQuestion(machine, encodeMapFilter(topic)), after + 1, ([first]) => {
      if (first === undefined) return;
      heard(decodeJson(present(decodeMapChange(first.bytes).value, "a message has a value")) as News);
    });
  }

  /** Renews a lease or task in time by `renew`, until the process has released or lost it. */
  *keep(
    holding: ObservedGrant,
    ledger: LeaseLedger,
    renew: () => Coroutine<AnswerAtIndex<{ readonly kind: "held" | "lost" }>>,
  ): Coroutine {
    for (;;) {
      yield* this.pause(renewalShare);
      if (!ledger.isHeld(holding)) return;
      const askedAt = this.now();
      const [{ kind }] = yield* renew();
      if (!ledger.isHeld(holding) || !holding.tenure.isCertain) return;
      if (kind === "lost") {
        ledger.lost(holding);
        return;
      }
      holding.tenure.renewed(askedAt);
      ledger.confirmed(holding);
    }
  }

  /** `machine`: its clock stops too. */
  stop(micros: number, what: "process" | "machine"): void {
    const until = this.#stage.events.now + micros;
    this.#stoppedUntil = Math.max(this.#stoppedUntil, until);
    if (what === "process") return;
    this.#clock.stall(micros);
    this.#clockStalledUntil = Math.max(this.#clockStalledUntil, until);
  }

  /** Ends the process. A new one without its memory takes its place. */
  end(): void {
    this.#script?.return();
    this.doing = undefined;
    this.#life += 1;
    this.#stoppedUntil = 0;
    this.client.restart();
  }

  /** Whether its clock has run as fast as the agents' clocks since then, except for drift. */
  hasReliableClockSince({ micros }: Instant): boolean {
    return this.#areAgentClocksReliable && this.#clockStalledUntil <= micros;
  }

  /** Wraps `task`: it runs later if the process is stopped, and never if it has ended. */
  #ofThisLife<Result extends readonly unknown[]>(
    task: (...result: Result) => void,
  ): (...result: Result) => void {
    const life = this.#life;
    const run = (...result: Result): void => {
      if (life !== this.#life) return;
      const left = this.#stoppedUntil - this.#stage.events.now;
      if (left > 0) this.#stage.events.after(left, () => run(...result));
      else task(...result);
    };
    return run;
  }
}

/** A lease, gate, task or place in line that a process holds for a limited time. */
export class Tenure {
  readonly #process: HolderProcess;
  #askedAt: Instant;
  #isOver = false;

  constructor(process: HolderProcess, askedAt: Instant) {
    this.#process = process;
    this.#askedAt = askedAt;
  }

  renewed(askedAt: Instant): void {
    this.#askedAt = askedAt;
  }

  /** The process learns that it has lost the grant. */
  end(): void {
    this.#isOver = true;
  }

  /** Whether the process may still rely on it, by its own clock. */
  get isCertain(): boolean {
    const { ttlMs } = this.#process;
    return !this.#isOver && this.#process.now().byClock < certainUntil(this.#askedAt.byClock, ttlMs * 1000);
  }

  /** The same, but only if its clock can be trusted. */
  get isReliable(): boolean {
    return this.isCertain && this.#process.hasReliableClockSince(this.#askedAt);
  }
}
