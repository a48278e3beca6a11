/**
 * One client's session with one group. Every command is applied exactly once, in the order of the calls (unless it
 * `overtakes`), whatever is lost, repeated or interrupted on the way to the group's log.
 *
 * Each command carries (session, sequence) in its header and is sent again until its answer is known. The replicated
 * session table answers a repeat with the first answer, and applies n only after n−1 (Ongaro, "Consensus: Bridging
 * Theory and Practice", 2014, section 6.3). All calls of one tick are sent together.
 */
import { unreachable } from "../../core/assert.ts";
import type { Refusal } from "../../core/boundary.ts";
import type { ProgressState } from "../../core/decision.ts";
import { emptyBytes, readUint53 } from "../../core/bytes.ts";
import { encodeCommand } from "../../core/entry.ts";
import { QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type { Gateway } from "../../net/gateway.ts";
import { RetriedCommands } from "./retried-commands.ts";
import {
  abortedError,
  closedError,
  notYetError,
  parseRequestId,
  rejectedError,
  rejection,
  errorForCall,
  tooLargeError,
  unansweredError,
} from "../call.ts";
import type { FaceClock } from "../../platform/face-clock.ts";
import { CommandEncoder } from "./command-encoder.ts";
import { isOfAnotherCluster, noteIssued } from "./issued-ids.ts";
import type { LastSeen } from "./last-seen.ts";
import { ordinaryCall, type CheckedCall } from "../options.ts";
import { PendingCommand, type Command, type CommandOwner } from "./pending-command.ts";
import { proposeBatch, toAnyMember, tracked } from "./propose-batch.ts";
import { Retransmitter } from "./retransmitter.ts";
import { SessionPool } from "./session-pool.ts";
import { SessionWindow } from "./session-window.ts";
import { type AnswerRead, resultOf, timeoutError, tryDecode } from "./command-results.ts";
import { extendedDeadline } from "./backlog-timeout.ts";
import { SendBudget, unsettledBytesMax } from "./send-budget.ts";
import { CommandQueue } from "./command-queue.ts";
import { Tick } from "./tick.ts";
import type { Waiters } from "../waiters.ts";

/**
 * After this long without an answer the group may have closed the session. New commands then get a request id, which
 * stays valid in a new session.
 */
const quietMs = 10_000;
/** If more bytes are unanswered, we send a probe rather than a copy. */
const copyBytesMax = 16 * 1024;
/** The time that we leave for the answer to the last retry of a command that was only refused. */
const lastAnswerMs = 50;
/** Another handle takes over a session only this soon after its last answer. Later the group may have closed it. */
const handOverMsMax = 1000;
const ofFormerCluster: AnswerRead = { kind: "sessionExpired", index: 0 };

export interface SessionOptions {
  readonly gateway: Gateway;
  readonly proposer: string;
  readonly clock: FaceClock;
  readonly waiters: Waiters;
  readonly lastSeen: LastSeen;
  readonly newRequestId: () => string;
  /** The gateways of all its clients must lead to the same agent. */
  readonly pool?: SessionPool<SessionClient> | undefined;
  readonly budget?: SendBudget | undefined;
  /** Smaller limits, for tests. */
  readonly unsettledMax?: number;
  readonly queuedMax?: number;
}

export class SessionClient implements CommandOwner {
  /** Its handle holds a claim, so it keeps the session: a release that waits for a new one may never be sent. */
  isPinned = false;
  readonly tick: Tick = new Tick();
  readonly #gateway: Gateway;
  readonly #encoder: CommandEncoder;
  readonly #clock: FaceClock;
  readonly #waiters: Waiters;
  readonly #lastSeen: LastSeen;
  readonly #newRequestId: () => string;
  readonly #unsettledMax: number;
  readonly #queuedMax: number;
  readonly #queue: CommandQueue = new CommandQueue();
  #retried: RetriedCommands = new RetriedCommands();
  readonly #retransmitter: Retransmitter;
  #window: SessionWindow<PendingCommand>;
  /** The session's number; 0 if none is open. */
  #session = 0;
  /** Identifies the session that is being opened; 0 if none is. */
  #nonce = 0;
  /** See `#probe`. It falls with each batch, so that we ignore the answers to probes that were sent before it. */
  #probeSequence = Number.MAX_SAFE_INTEGER;
  #heardMs = 0;
  #closed: QuorateError | undefined;
  readonly #budget: SendBudget;
  readonly #flushNow = (): void => this.#flush();
  readonly #pool: SessionPool<SessionClient>;
  /** A caller may retry with a request id of this session, so its answers must stay: we neither lend nor close it. */
  #keepsSession = false;
  #wasInterrupted = false;
  /** The handle that lent us the session. We return the session to it when we close. */
  #lender: SessionClient | undefined;

  constructor(options: SessionOptions) {
    this.#gateway = options.gateway;
    this.#encoder = new CommandEncoder(options.proposer);
    this.#pool = options.pool ?? new SessionPool();
    this.#budget = options.budget ?? new SendBudget();
    this.#clock = options.clock;
    this.#waiters = options.waiters;
    this.#lastSeen = options.lastSeen;
    this.#newRequestId = options.newRequestId;
    this.#unsettledMax = options.unsettledMax ?? limits.sessionUnsettledMax;
    this.#queuedMax = options.queuedMax ?? limits.waitingCallsMax;
    this.#window = this.#newWindow();
    this.#retransmitter = new Retransmitter(
      options.clock,
      (from, isGuess) =>
        isGuess && this.#window.byteLength > copyBytesMax
          ? this.#probe()
          : this.#retransmit(from, lastAnswerMs),
      () => this.#isWaiting,
      () => this.#proposeRetried(this.#retried.overtaken(this.#window)),
    );
  }

  /** Applies the command exactly once. Resolves to the state machine's answer. */
  run<T, Content>(
    command: Command<T, Content>,
    content: Content,
    call: CheckedCall = ordinaryCall,
  ): Promise<T> {
    this.tick.runDeferred();
    try {
      return this.#accept(command, content, call).promise as Promise<T>;
    } catch (error) {
      return rejection(error);
    }
  }

  /** Whether we resend a command with this request id until it is applied, whichever agent leads. */
  isSending(requestId: string): boolean {
    return [...this.#window.from(0)].some((one) => one.requestId === requestId && one.willBeApplied);
  }

  /** Holds back commands that were not sent yet, until `release`. */
  hold(by: object): void {
    this.#queue.hold(by, this.#clock.nowMs());
  }

  release(by: object): void {
    this.#queue.release(by, this.#clock.nowMs());
    this.#flushSoon();
  }

  // ── events of the gateway ──

  answered(session: number, sequence: number, bytes: Uint8Array): void {
    if (sequence === 0) {
      if (this.#nonce !== 0 && session === this.#nonce) this.#opened(bytes);
      return;
    }
    const pending = session === this.#session ? this.#window.get(sequence) : undefined;
    if (sequence === this.#probeSequence && session === this.#session) this.#retransmit(0);
    if (pending === undefined && !this.#retried.isWaiting) return;
    const answer = tryDecode(bytes);
    if (pending !== undefined) this.#answerPending(pending, answer, bytes);
    if (!this.#retried.isWaiting || answer.kind === "outOfOrder") return;
    for (const one of this.#retried.take(session, sequence)) this.#deliver(one, answer);
  }

  refused(session: number, sequence: number, refusal: Refusal): void {
    if (sequence === 0) {
      if (this.#nonce === 0 || session !== this.#nonce) return;
      this.#pool.refusal = refusal;
      this.#retransmitter.rewind(0, "refused");
      return;
    }
    const pending = session === this.#session ? this.#window.get(sequence) : undefined;
    if (pending === undefined) return;
    pending.outstanding = false;
    pending.refusal = refusal;
    const { unlessLeader } = pending.command;
    // Nothing has happened, so a caller that still waits can have its answer now.
    const canEnd = pending.neverAppended && !pending.settled;
    const notYet = refusal.kind === "notReady" && refusal.agents.length > 0 && notYetError(refusal.agents);
    if (canEnd && refusal.kind === "notLeader" && unlessLeader !== undefined) {
      this.#waiters.remove(pending);
      pending.resolve(unlessLeader.value);
      this.#abandon(pending);
    } else if (canEnd && notYet) {
      this.#rejectAll([pending], notYet);
      this.#abandon(pending);
    } else {
      if (notYet) pending.withdraw(this.#encoder.filler(), notYet);
      this.#retransmitter.rewind(sequence, "refused");
    }
  }

  progressed(session: number, sequence: number, state: ProgressState): void {
    const pending = session === this.#session ? this.#window.get(sequence) : undefined;
    pending?.progressed(state);
    this.#retried.progressed(session, sequence, state);
  }

  interrupted(): void {
    if (this.#closed !== undefined) return;
    this.#wasInterrupted = true;
    // This refusal predates the new leader or agent, so a later timeout must not cite it.
    if (this.#pool.refusal?.kind === "notLeader") this.#pool.refusal = undefined;
    this.#retransmitter.cancelRewind();
    // One election interrupts us two or three times. A large copy for each would overload the new leader.
    if (this.#window.byteLength > limits.appendBytesMax) this.#clock.soon(() => this.#probe());
    else if (this.#isWaiting) this.#clock.soon(() => this.#retransmit(0));
    else if (this.#queue.count > 0) this.#flushSoon();
  }

  /** The new cluster may have an older copy of our session, or may have given its number to another client. */
  clusterChanged(): void {
    for (const pending of this.#retried.clear()) this.#deliver(pending, ofFormerCluster);
    this.#retried = new RetriedCommands();
    this.#lastSeen.forget();
    this.#sessionLost();
  }

  /** Rejects everything that waits, with `error` as the reason. Idempotent. */
  close(error: QuorateError = closedError()): void {
    if (this.#closed !== undefined) return;
    this.#closed = error;
    this.#retransmitter.close();
    this.#pool.leave(this.#flushNow, this.#clock);
    this.#pool.withdraw(this);
    if (this.#lender !== undefined && this.#passTo(this.#lender)) this.#lender.#offer();
    this.#rejectAll([...this.#window.from(0), ...this.#queue.clear(), ...this.#retried.clear()], error);
    if (this.#session !== 0 && this.#window.isEmpty && !this.#keepsSession) {
      const { next } = this.#window;
      const header = { kind: "closeSession", session: this.#session, sequence: next, unsettled: 1 } as const;
      this.#gateway.propose([encodeCommand(header, emptyBytes)], toAnyMember);
    }
    this.#session = 0;
    this.#nonce = 0;
  }

  // ── time-outs and aborts ──

  expired(pending: PendingCommand): void {
    const nowMs = this.#clock.nowMs();
    const answeredMs = Math.max(
      this.#heardMs,
      this.#budget.answeredMs,
      this.#session === 0 ? this.#pool.openedMs : 0,
    );
    if (pending.burst !== undefined) pending.deadlineMs = extendedDeadline(pending.burst, answeredMs);
    if (pending.deadlineMs > nowMs) return this.#waiters.add(pending, nowMs);
    const isSending = this.#session !== 0 && !this.#queue.isHeld;
    const ahead = pending.place === "queue" ? this.#window.get(this.#window.lowest)?.refusal : undefined;
    const refusal = this.#session === 0 ? this.#pool.refusal : ahead?.kind === "diskFull" ? ahead : undefined;
    const error = timeoutError(pending, this.#gateway, refusal, isSending);
    if (pending.outlivesTimeout) pending.goOnWithoutCaller(error);
    else this.#leave(pending, error);
  }

  aborted(pending: PendingCommand): void {
    const { outcome } = pending;
    this.#leave(pending, abortedError(outcome, pending.idFor(outcome)));
  }

  #leave(pending: PendingCommand, error: QuorateError): void {
    if (error.outcome === "unknown") this.#keepsSession = true;
    this.#reject(pending, error);
    switch (pending.place) {
      case "queue":
        this.#queue.callerLeft();
        // It may have held up smaller commands.
        if (this.#session !== 0) this.#flushSoon();
        else if (this.#queue.count === 0) this.#pool.leave(this.#flushNow, this.#clock);
        break;
      case "window":
        if (pending.neverAppended) this.#abandon(pending);
        break;
      case "retrying":
        this.#retried.callerLeft(pending);
        break;
    }
  }

  /**
   * The command was never appended, and its caller was told so: it must not be applied later. But the group applies
   * later sequences only after this one. So we take back the sequence if it is the last, and otherwise send a command
   * without effect under it.
   */
  #abandon(pending: PendingCommand): void {
    this.#budget.release(pending, this.#clock);
    pending.becomeFiller(this.#encoder.filler());
    for (;;) {
      const last = this.#window.get(this.#window.next - 1);
      if (last === undefined || !last.settled || !last.neverAppended || !last.needsHeader) break;
      this.#window.retract();
    }
    if (this.#window.get(pending.sequence) === pending)
      this.#retransmitter.rewind(pending.sequence, "refused");
    this.#flushSoon();
  }

  // ── answers ──

  #answerPending(pending: PendingCommand, answer: AnswerRead, bytes: Uint8Array): void {
    switch (answer.kind) {
      case "answered":
      case "rejected":
      case "unknownMachine":
        if (pending.settled && !pending.neverAppended)
          this.#retried.keepLate(pending.session, pending.sequence, bytes);
        this.#settle(pending, answer);
        return;
      case "forgotten":
      case "malformed":
        this.#settle(pending, answer);
        return;
      case "outOfOrder":
        this.#retransmitter.rewind(answer.expected, pending.mayBeAppended ? "guess" : "outOfOrder");
        return;
      case "sessionExpired":
        this.#sessionLost();
        return;
      default:
        unreachable(answer);
    }
  }

  /** The answer is known, so the window can move on. */
  #settle(pending: PendingCommand, answer: AnswerRead): void {
    this.#window.settle(pending.sequence);
    if (!pending.settled) this.#deliver(pending, answer);
    this.#heardMs = this.#clock.nowMs();
    if (pending.isCharged) this.#budget.answeredMs = this.#heardMs;
    this.#budget.release(pending, this.#clock);
    // The caller does not see renewals, polls and declines, so they must not move the start of its next watch.
    if (answer.kind === "answered" && !pending.overtakes && !pending.isPoll)
      this.#lastSeen.wrote(answer.index, this.#heardMs);
    if (this.#retransmitter.answered() || this.#queue.count > 0) this.#flushSoon();
    this.#wasInterrupted = false;
    if (this.#window.isEmpty) this.#offer();
    // The retransmitter waits for silence, which a busy client never has.
    const lost = this.#window.lostBefore(pending.sequence);
    if (lost !== undefined) proposeBatch(this.#gateway, this.#session, this.#window, lost);
  }

  #deliver(pending: PendingCommand, answer: AnswerRead): void {
    this.#waiters.remove(pending);
    const result = resultOf(pending, answer);
    if (result instanceof QuorateError) pending.reject(result);
    else pending.resolve(result.value);
  }

  #reject(pending: PendingCommand, error: QuorateError): void {
    this.#waiters.remove(pending);
    noteIssued(this.#gateway, error);
    pending.reject(error);
  }

  #rejectAll(all: readonly PendingCommand[], error: QuorateError): void {
    for (const pending of all) {
      this.#budget.release(pending, this.#clock);
      const { outcome, settled } = pending;
      if (!settled) this.#reject(pending, errorForCall(error, outcome, pending.idFor(outcome)));
    }
  }

  // ── new commands ──

  #accept<Content>(command: Command<unknown, Content>, content: Content, call: CheckedCall): PendingCommand {
    const { timeoutMs, requestId: chosenId, signal } = call;
    const askedFor = chosenId === "" ? undefined : chosenId;
    // An earlier call, or another process, may have used this id.
    const isRepeat = chosenId !== "" && call.isFirst !== true;
    const outcome = isRepeat ? "unknown" : "notDone";
    if (this.#closed !== undefined) throw errorForCall(this.#closed, outcome, askedFor);
    if (signal?.aborted === true) throw abortedError(outcome, askedFor);
    const nowMs = this.#clock.nowMs();
    const earlier = parseRequestId(chosenId);
    const isQuiet = this.#session !== 0 && nowMs - this.#heardMs > quietMs;
    const requestId = chosenId === "" && isQuiet ? this.#newRequestId() : chosenId;
    const entry = this.#encoder.encode(command, content, earlier === undefined ? requestId : "");
    if (entry.length > limits.entryBytesMax) throw tooLargeError(entry.length);
    const queuedMax = call.endsClaim === true ? 2 * this.#queuedMax : this.#queuedMax;
    if (this.#queue.count >= queuedMax && call.overtakes !== true)
      throw unansweredError("OVERLOADED", outcome, askedFor);
    const pending = new PendingCommand(this, command, entry, requestId, signal);
    pending.isRepeat = isRepeat;
    pending.copyFlags(call);
    pending.calledAtMs = Math.ceil(nowMs);
    if (call.isInBackground !== true) {
      pending.deadlineMs = nowMs + timeoutMs;
      this.#waiters.add(pending, nowMs);
    }
    if (earlier === undefined) this.#enqueue(pending, call, nowMs);
    else this.#retry(pending, earlier.session, earlier.sequence);
    return pending;
  }

  #enqueue(pending: PendingCommand, call: CheckedCall, nowMs: number): void {
    if (call.hasDefaultTimeout === true && call.timeoutMs === ordinaryCall.timeoutMs)
      pending.burst = this.tick.burstAt(nowMs);
    this.#queue.push(pending);
    this.#flushSoon();
    const isPart = this.tick.add(call.gathered?.count ?? 1) && this.#gateway.prefersParts === true;
    if (isPart && this.#session !== 0 && this.#send() > 0) this.#gateway.flush?.();
  }

  #newWindow(): SessionWindow<PendingCommand> {
    return new SessionWindow(this.#unsettledMax, unsettledBytesMax, ({ byteLength }) => byteLength);
  }

  #retry(pending: PendingCommand, session: number, sequence: number): void {
    pending.place = "retrying";
    if (isOfAnotherCluster(this.#gateway, pending.requestId)) return this.#deliver(pending, ofFormerCluster);
    const late = this.#retried.late(pending.requestId);
    if (late !== undefined) return this.#deliver(pending, tryDecode(late));
    const first = session === this.#session ? this.#window.get(sequence) : undefined;
    // A refusal of one copy says nothing about the other.
    if (first !== undefined) first.mayBeAppended = true;
    const entry = this.#retried.retry(pending, session, sequence, this.#window.next);
    this.#gateway.propose([entry], pending.isTracked ? tracked : toAnyMember);
    this.#retransmitter.watch();
  }

  #flushSoon(): void {
    if (this.tick.isOpen || this.#closed !== undefined) return;
    this.tick.isOpen = true;
    this.#clock.soon(this.#flushNow);
  }

  #flush(): void {
    this.tick.end(this.#clock);
    if (this.#closed !== undefined || this.#queue.count === 0) return;
    if (this.#session === 0 && this.#nonce === 0) this.#takeOver();
    if (this.#session !== 0) this.#send();
    else if (this.#nonce !== 0) {
      if (!this.#retransmitter.isWatching) this.#open();
    } else if (this.isPinned || this.#pool.mayOpen(this.#flushNow)) this.#open();
  }

  /** Sends as many queued commands as fit into the window. Returns their number. */
  #send(): number {
    if (this.#retransmitter.isBackingOff) return 0;
    const batch: PendingCommand[] = [];
    const nowMs = this.#clock.nowMs();
    while (!this.#window.isFull) {
      const pending = this.#queue.peek();
      if (pending === undefined || !this.#budget.admits(pending, this.#queue.isUrgent, this.#flushNow)) break;
      this.#queue.shift();
      pending.enterSession(this.#session, this.#window.add(pending), nowMs);
      batch.push(pending);
    }
    this.#propose(batch);
    return batch.length;
  }

  #propose(batch: readonly PendingCommand[]): void {
    if (batch.length === 0) return;
    this.#probeSequence -= 1;
    proposeBatch(this.#gateway, this.#session, this.#window, batch);
    this.#retransmitter.watch();
  }

  get #isWaiting(): boolean {
    const isOpening = this.#nonce !== 0 && this.#queue.count > 0;
    return isOpening || !this.#window.isEmpty || this.#retried.isWaiting;
  }

  /**
   * A large command may be unanswered only because a link is slow, and each copy would delay all later calls. So we send a small command
   * after it, under a sequence that the session never reaches. It has no effect. What is unanswered when its answer comes was lost.
   */
  #probe(): void {
    if (this.#session === 0) return;
    this.#gateway.propose([this.#encoder.probe(this.#session, this.#probeSequence)], toAnyMember);
  }

  /** Sends all unanswered commands again, in order, from this sequence on. */
  #retransmit(from: number, answerMs = 0): void {
    if (this.#closed !== undefined) return;
    if (from === 0) this.#retransmitter.cancelRewind();
    if (this.#nonce !== 0 && this.#queue.count > 0) this.#open();
    // Skip refused commands whose deadline is too near for an answer: their outcome would change from "not done" to "unknown".
    // Only the last ones can be skipped, because the group applies commands in order.
    const answeredAtMs = this.#clock.nowMs() + answerMs;
    const again = [...this.#window.from(from)];
    const last = again.findLastIndex(
      (one) => one.settled || !one.neverAppended || one.deadlineMs > answeredAtMs,
    );
    this.#propose(again.slice(0, last + 1));
    for (const one of this.#retried.takeWhere((id) => isOfAnotherCluster(this.#gateway, id)))
      this.#deliver(one, ofFormerCluster);
    this.#proposeRetried(this.#retried.entries());
    this.#flushSoon();
  }

  #proposeRetried(entries: readonly Uint8Array[]): void {
    if (entries.length === 0) return;
    this.#gateway.propose(entries, this.#retried.isTracked ? tracked : toAnyMember);
    this.#retransmitter.watch();
  }

  // ── the session ──

  /** Takes an idle session from another handle, if there is one. That saves a write, and a place in the group's session table. */
  #takeOver(): void {
    for (let other = this.#pool.take(); other !== undefined; other = this.#pool.take()) {
      if (other.isPinned || !other.#passTo(this)) continue;
      this.#lender = other.#lender ?? other;
      other.#lender = undefined;
      return;
    }
  }

  #offer(): void {
    if (!this.#keepsSession) this.#pool.offer(this);
  }

  /** Gives the session to a handle that has none, if it is idle and had an answer just now. */
  #passTo(next: SessionClient): boolean {
    if (next.#session !== 0 || next.#nonce !== 0 || next.#closed !== undefined) return false;
    if (this.#session === 0 || this.#isWaiting || this.#queue.count > 0) return false;
    // In an outage, a command without a session ends as not done. With one, its outcome would be unknown.
    if (this.#wasInterrupted || this.#gateway.problem() !== undefined) return false;
    if (this.#keepsSession || this.#clock.nowMs() - this.#heardMs > handOverMsMax) return false;
    this.#gateway.forgetSession?.(this.#session);
    [next.#session, this.#session] = [this.#session, 0];
    [next.#window, this.#window] = [this.#window, next.#window];
    next.#heardMs = this.#heardMs;
    next.#probeSequence = this.#probeSequence - 1;
    this.#pool.refusal = undefined;
    return true;
  }

  #open(): void {
    if (this.#nonce === 0) this.#nonce = this.#clock.nonce();
    const header = { kind: "openSession", session: this.#nonce, sequence: 0, unsettled: 0 } as const;
    this.#gateway.propose([encodeCommand(header, emptyBytes)], toAnyMember);
    this.#retransmitter.watch();
  }

  #opened(bytes: Uint8Array): void {
    const answer = tryDecode(bytes);
    this.#pool.leave(this.#flushNow, this.#clock);
    if (answer.kind === "rejected") {
      // This client's role allows no session.
      this.#rejectAll(this.#queue.clear(), rejectedError(answer.message));
      this.#nonce = 0;
    }
    if (answer.kind !== "answered" || answer.bytes.length !== 8) return;
    this.#session = readUint53(answer.bytes, 0);
    this.#nonce = 0;
    this.#pool.refusal = undefined;
    this.#window = this.#newWindow();
    this.#heardMs = this.#pool.openedMs = this.#clock.nowMs();
    this.#retransmitter.cancelRewind();
    this.#retransmitter.answered();
    this.#flushSoon();
  }

  /**
   * The group has closed the session and applies nothing more of it. Commands with a request id, and those that were
   * never appended, move to a new session. The outcome of the others can't be known.
   */
  #sessionLost(): void {
    const movable: PendingCommand[] = [];
    for (const pending of this.#window.from(0)) {
      this.#budget.release(pending, this.#clock);
      const goesOn = pending.requestId !== "" || pending.neverAppended;
      if (pending.settled) continue;
      if (!goesOn) {
        const id = pending.idFor("unknown");
        this.#reject(pending, unansweredError("SESSION_EXPIRED", "unknown", id));
        continue;
      }
      pending.leaveSession();
      movable.push(pending);
    }
    this.#session = 0;
    this.#window = this.#newWindow();
    this.#queue.putBack(movable);
    this.#retransmitter.cancelRewind();
    this.#flushSoon();
  }
}
