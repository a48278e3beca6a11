import type { Refusal } from "../../core/boundary.ts";
import type { ByteWriter } from "../../core/bytes.ts";
import type { ProgressState } from "../../core/decision.ts";
import type { ErrorOutcome, QuorateError } from "../../core/errors.ts";
import { requestIdOf } from "../call.ts";
import type { CheckedCall } from "../options.ts";
import { Waiter } from "../waiters.ts";
import type { Burst } from "./backlog-timeout.ts";

/**
 * A kind of command: how to encode it, and how to decode its answer. It holds no per-call data. That keeps pending commands
 * small, which matters because the garbage collector copies them.
 */
export interface Command<T, Content> {
  readonly machine: string;
  /** Writes the command's bytes. Called once, during the call. Must not make another call meanwhile. */
  write(writer: ByteWriter, content: Content): void;
  /** `index` is the log index at which the command was first applied; `waitedMs` is that of `PendingCommand`. Throws `MalformedError`. */
  decode(answer: Uint8Array, index: number, waitedMs: number): T;
  /** If set, only the leader may append the command. If this agent does not lead, the call resolves to `value`. */
  readonly unlessLeader?: { readonly value: T };
  /** If set, called with each state that is observed until the call is over. A state may be reported twice. */
  readonly progressed?: ((state: ProgressState) => void) | undefined;
}

/** The `write` of a command whose content is its bytes. */
export function writeBytes(writer: ByteWriter, bytes: Uint8Array): void {
  writer.raw(bytes);
}

/** Receives time-outs and aborts of commands. */
export interface CommandOwner {
  expired(pending: PendingCommand): void;
  aborted(pending: PendingCommand): void;
}

type Resolve = (value: unknown) => void;
type Reject = (error: unknown) => void;

// One executor for all promises: a closure for each would double what a call allocates.
let newResolve: Resolve | undefined;
let newReject: Reject | undefined;
const capture = (resolve: Resolve, reject: Reject): void => {
  newResolve = resolve;
  newReject = reject;
};

/**
 * A command from its call until its answer. The caller may leave earlier (time-out, abort). The command then keeps its
 * place in the session, because later ones are applied only after it.
 */
export class PendingCommand extends Waiter {
  readonly promise: Promise<unknown> = new Promise(capture);
  readonly command: Command<unknown, never>;
  /** Chosen by the caller or generated. Empty: only (session, sequence) identifies the command. */
  readonly requestId: string;
  /** The whole log entry. Its header is zero until the command has a sequence. */
  entry: Uint8Array;
  /** Size of the original entry, even after a filler has replaced it. */
  readonly byteLength: number;
  /**
   * `queue`: waits for a place in the session's window. `window`: in it. `retrying`: waits for the answer to an earlier
   * command.
   */
  place: "queue" | "window" | "retrying" = "queue";
  session = 0;
  /** 0 until the command has one. */
  sequence = 0;
  /** By the clock's `nowMs`, rounded up: a fraction would cost an allocation. */
  calledAtMs = 0;
  /** It waited at least this long in the client before it was first sent. */
  waitedMs = 0;
  /** The entry's header must be written before it is sent. */
  needsHeader = true;
  /** Sent, and neither answered nor refused since. */
  outstanding = false;
  /** Sent again while outstanding, so that a refusal no longer proves that it was never appended. */
  mayBeAppended = false;
  /** It may have been applied before under its request id: by another call, or in a lost session. */
  isRepeat = false;
  /** See `CheckedCall`. */
  overtakes = false;
  endsClaim = false;
  isPoll = false;
  outlivesTimeout = false;
  /** Undefined if its deadline is fixed. */
  burst: Burst | undefined = undefined;
  refusal: Refusal | undefined = undefined;
  /** See `withdraw`. */
  withdrawnFor: QuorateError | undefined = undefined;
  /** The caller has its answer or has left. */
  settled = false;
  /** Its size counts in the `SendBudget`. */
  isCharged = false;
  #isFiller = false;
  readonly #owner: CommandOwner;
  #resolve: Resolve = newResolve!;
  #reject: Reject = newReject!;

  constructor(
    owner: CommandOwner,
    command: Command<unknown, never>,
    entry: Uint8Array,
    requestId: string,
    signal: AbortSignal | undefined,
  ) {
    super();
    // They would keep this command's answer or error alive until the next command.
    newResolve = newReject = undefined;
    this.#owner = owner;
    this.command = command;
    this.entry = entry;
    this.byteLength = entry.length;
    this.requestId = requestId;
    this.signal = signal;
  }

  copyFlags({ overtakes, endsClaim, isPoll, outlivesTimeout, gathered }: CheckedCall): void {
    if (gathered !== undefined) [this.#resolve, this.#reject] = [gathered.resolve, gathered.reject];
    this.overtakes = overtakes === true;
    this.endsClaim = endsClaim === true;
    this.isPoll = isPoll === true;
    this.outlivesTimeout = outlivesTimeout === true;
  }

  /** Certainly never appended: it was refused each time it was sent. */
  get neverAppended(): boolean {
    return !this.outstanding && !this.mayBeAppended;
  }

  /** For a command in the window: whether we resend it until it is applied, whichever agent leads. */
  get willBeApplied(): boolean {
    return !this.isForLeaderOnly && !this.#isFiller;
  }

  /** What a caller that leaves now can know. */
  get outcome(): ErrorOutcome {
    return this.place !== "retrying" && this.neverAppended && !this.isRepeat ? "notDone" : "unknown";
  }

  /** The request id for an error with this outcome. */
  idFor(outcome: ErrorOutcome): string | undefined {
    if (this.requestId !== "") return this.requestId;
    return outcome === "unknown" ? requestIdOf(this.session, this.sequence) : undefined;
  }

  /** Only the leader may append it. Ignored once it may have been appended or its caller has left: later commands wait for it. */
  get isForLeaderOnly(): boolean {
    return this.command.unlessLeader !== undefined && !this.mayBeAppended && !this.settled;
  }

  /** A caller that still waits wants to observe its progress. */
  get isTracked(): boolean {
    return this.command.progressed !== undefined && !this.settled;
  }

  /** Replaces the entry by one without effect. */
  becomeFiller(entry: Uint8Array): void {
    this.entry = entry;
    this.needsHeader = true;
    this.#isFiller = true;
  }

  /**
   * The command may be refused until an upgrade, and all later ones would wait for it. But an earlier copy may be in the log. So we
   * send a filler under the same sequence, and the answer shows which of the two was applied.
   */
  withdraw(filler: Uint8Array, reason: QuorateError): void {
    this.becomeFiller(filler);
    this.withdrawnFor = reason;
    // A caller that has left may retry under this sequence, so we must not give it to another command.
    this.mayBeAppended = true;
  }

  /** It leaves the queue, and is about to be sent. */
  enterSession(session: number, sequence: number, nowMs: number): void {
    // If an earlier session has applied it, we get that answer.
    if (this.session === 0) this.waitedMs = Math.max(0, Math.floor(nowMs) - this.calledAtMs);
    this.place = "window";
    this.session = session;
    this.sequence = sequence;
  }

  /** Prepares it to be sent in another session. */
  leaveSession(): void {
    // Copy the entry: the one with the old session's header may still be in use by the network.
    this.entry = this.entry.slice();
    this.needsHeader = true;
    this.mayBeAppended = this.mayBeAppended || this.outstanding;
    this.isRepeat ||= this.mayBeAppended;
    this.outstanding = false;
    this.sequence = 0;
  }

  progressed(state: ProgressState): void {
    if (!this.settled) this.command.progressed?.(state);
  }

  override expire(): void {
    this.#owner.expired(this);
  }

  override aborted(): void {
    this.#owner.aborted(this);
  }

  resolve(value: unknown): void {
    this.settled = true;
    this.#resolve(value);
  }

  goOnWithoutCaller(error: QuorateError): void {
    this.deadlineMs = Number.POSITIVE_INFINITY;
    this.#reject(error);
  }

  reject(error: QuorateError): void {
    this.settled = true;
    this.#reject(error);
  }
}
