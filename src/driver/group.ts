/**
 * One hosted group: its core and its waiting inputs. After every step of the core, the outbox is drained in the only safe
 * order: messages, records, promises that wait for these records, commits.
 */
import { assert, unreachable } from "../core/assert.ts";
import {
  clearOutbox,
  type Hibernation,
  type Load,
  type LogCore,
  type Now,
  type Outbox,
  type Recall,
  type Refusal,
  type Role,
} from "../core/boundary.ts";
import { QuorateError } from "../core/errors.ts";
import { entrySequence, entrySession } from "../core/entry.ts";
import {
  never,
  type Address,
  type AgentId,
  type GroupName,
  type LogIndex,
  type Micros,
  type RecordNumber,
} from "../core/ids.ts";
import type { Changes } from "../core/machine.ts";
import { limits } from "../core/limits.ts";
import { Queue } from "../core/queue.ts";
import type { SnapshotFound } from "../journal/snapshots.ts";
import { Applying } from "./applying.ts";
import type { DriverServices } from "./services.ts";
import type { Timed } from "./heap.ts";
import type {
  AppliedEntries,
  HeldRecord,
  HostedGroup,
  HostedStatus,
  HostOptions,
  LogEvent,
  LogProtocol,
  ProposeOptions,
  QueryAnswer,
  SnapshotTaken,
} from "./hosted.ts";
import { appliedEntries, currentRun, recalledRecords, recordHolding } from "./group-records.ts";
import { runOf } from "./journal-reader.ts";
import { giveOrder, type Order, type OrderResult } from "./orders.ts";
import { PromiseGate } from "./promise-gate.ts";
import { Proposals } from "./proposals.ts";
import { Queries } from "./queries.ts";
import { restoringState, type Restoring } from "./restoring.ts";
import { isRulesMessage } from "./rules-messages.ts";
import { type GroupRules, rulesOf } from "./rules.ts";
import { GroupSnapshots } from "./snapshots.ts";
import { Tracking } from "./tracking.ts";
import { isTransfer, type TransferMessage } from "./transfer-messages.ts";

export class GroupRunner implements HostedGroup, Timed {
  readonly name: GroupName;
  deadline: Micros = never;
  heapPosition = -1;
  isScheduled = false;
  isStepped = false;
  isClosed = false;
  role: Role;
  leader: AgentId | undefined;
  readonly host: DriverServices;
  readonly options: HostOptions<LogProtocol>;
  readonly core: LogCore<LogProtocol>;
  readonly applying: Applying;
  /** The last record pushed, and the last one on disk; 0: none. */
  pushed: number;
  durableThrough: number;

  readonly #promises: PromiseGate<object>;
  readonly #orders: { readonly order: Order; readonly done: (result: OrderResult) => void }[] = [];
  readonly #proposals: Proposals = new Proposals(this, (command, refusal) =>
    this.#refused(entrySession(command, 0), entrySequence(command, 0), refusal),
  );
  readonly #queries: Queries;
  readonly #tracking: Tracking;
  readonly #snapshots: GroupSnapshots;
  /** Absent if the state knows only one set of rules. */
  readonly #rules: GroupRules | undefined;
  /** The state is being replaced by a snapshot. */
  #restoring: Restoring | undefined;
  readonly #loads = new Queue<Load>();
  readonly #recalls = new Queue<Recall>();
  #divergedAt: LogIndex | undefined;
  /** New rules that the core should put into the log. */
  #newRules: Uint8Array | undefined;
  #durableReported: number;
  #released = 0;
  #leaderHeardAt: number;
  /** The hibernation state last reported to the driver. */
  #hibernated: Hibernation | undefined;
  #campaigns = false;
  #complained = false;

  constructor(
    host: DriverServices,
    options: HostOptions<LogProtocol>,
    core: LogCore<LogProtocol>,
    next: RecordNumber,
  ) {
    this.name = options.name;
    this.host = host;
    this.options = options;
    this.core = core;
    this.pushed = next - 1;
    this.durableThrough = next - 1;
    this.#durableReported = next - 1;
    this.#promises = new PromiseGate(next - 1, ({ to, channel, message }) =>
      host.network.send(to, options.name, channel, message),
    );
    const status = core.status();
    this.role = status.role;
    this.leader = status.leader;
    this.#divergedAt = status.divergedAt;
    this.#leaderHeardAt = host.now.monotonic;
    this.applying = new Applying(options.state, options.observer, status.applied, status.last);
    this.applying.appliedBytes = options.appliedBytes ?? 0;
    this.#queries = new Queries(options.state, host.clock);
    this.#tracking = new Tracking(options.observer);
    this.#snapshots = new GroupSnapshots(this);
    this.#rules = rulesOf(this, {
      change: (payload) => {
        this.#newRules = payload;
        host.schedule(this);
      },
      failed: (error) => host.soon(() => this.isClosed || this.#stopWith(error)),
    });
    if (core.base !== undefined) this.#tellRestoredRules();
  }

  // ── for users ──

  get applied(): LogIndex {
    return this.applying.applied;
  }

  get isBehind(): boolean {
    return this.core.status().last > this.applied;
  }

  status(): HostedStatus {
    const status = this.core.status();
    const silentMicros = this.host.clock.monotonic() - this.#leaderHeardAt;
    return {
      mechanism: this.options.mechanism,
      ...status,
      applied: this.applied,
      self: this.host.self,
      // For a hibernating group the driver watches the leader.
      lagMs: status.role === "leader" || status.hibernating ? 0 : Math.max(0, silentMicros / 1000),
      holdsLease: this.core.holdsLease(this.host.now),
      diskFull: this.host.journal.diskFull,
      snapshotFailure: this.#snapshots.failure,
      baseBytes: this.core.base?.byteLength ?? 0,
      ...(this.#rules !== undefined && { rules: this.#rules.status }),
      ...(this.#divergedAt !== undefined && { divergedAt: this.#divergedAt }),
    };
  }

  propose(commands: readonly Uint8Array[], options: ProposeOptions): void {
    if (this.isClosed) return;
    if (options.tracked === true) this.#tracking.add(commands);
    this.#proposals.add(commands, options.onlyAsLeader);
    if (options.isWholeBatch === true) this.host.requestEarlyTurn();
    this.host.activate(this);
  }

  untrack(session: number): void {
    this.#tracking.dropSession(session);
  }

  query(question: Uint8Array, at: "linearizable" | "local", done: (answer: QueryAnswer) => void): () => void {
    const cancel = this.#queries.add(question, at, done);
    if (this.isClosed) this.host.soon(() => this.#queries.refuseAll({ kind: "closed" }));
    else this.host.activate(this);
    return cancel;
  }

  entries(from: LogIndex, bytesMax: number): AppliedEntries | undefined {
    return this.isClosed ? undefined : appliedEntries(this, from, bytesMax);
  }

  recordAt(index: LogIndex): HeldRecord | undefined {
    return this.isClosed ? undefined : recordHolding(this, index);
  }

  changes(filter: Uint8Array, from: number, changesMax: number): Changes {
    return this.options.state.changes(filter, from, changesMax);
  }

  campaign(): void {
    this.#campaigns = true;
    this.host.activate(this);
  }

  order(order: Order, done: (result: OrderResult) => void): void {
    this.#orders.push({ order, done });
    if (this.isClosed) this.host.soon(() => this.#refuseOrders());
    else this.host.activate(this);
  }

  takeSnapshot(done: (taken: SnapshotTaken) => void): void {
    if (this.isClosed) this.host.soon(() => done({ kind: "closed" }));
    else this.#snapshots.take(done);
  }

  hurrySnapshot(done: () => void): boolean {
    return !this.isClosed && this.#snapshots.hurry(done);
  }

  readSnapshot(index: LogIndex): SnapshotFound {
    return this.isClosed ? { kind: "missing" } : this.#snapshots.read(index);
  }

  replaceSnapshot(index: LogIndex): void {
    if (!this.isClosed) this.#snapshots.noteDamaged(index);
  }

  digest(): Uint8Array {
    return this.options.state.digest();
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#noteHibernation(undefined);
    this.host.outsideTurn(() => {
      this.stop();
      this.host.removed(this);
    });
  }

  // ── for the driver ──

  get nextDeadline(): Micros {
    return Math.min(this.core.deadline, this.#snapshots.deadline, this.#rules?.deadline ?? never) as Micros;
  }

  get hibernation(): Hibernation | undefined {
    return this.core.hibernation;
  }

  get isRestoring(): boolean {
    return this.#restoring !== undefined;
  }

  wake(): void {
    const now = this.host.now.monotonic;
    if (this.core.deadline <= now) {
      this.core.wake(this.host.now, this.#out);
      this.#drain();
    }
    this.#snapshots.wake();
    this.#rules?.wake();
    assert(this.nextDeadline > now, "a core that was woken has a later deadline");
  }

  receive(from: AgentId | Address, message: object): void {
    if (from === this.leader) this.#leaderHeardAt = this.host.now.monotonic;
    if (isTransfer(message)) {
      this.#snapshots.receive(from as AgentId, message);
      return;
    }
    if (isRulesMessage(message)) {
      this.#rules?.receive(from as AgentId, message);
      return;
    }
    this.core.receive(from, message, this.host.now, this.#out);
    this.#drain();
  }

  linkChanged(peer: AgentId, up: boolean): void {
    this.core.linkChanged(peer, up, this.host.now, this.#out);
    this.#drain();
    if (up) this.#snapshots.receiving.linkUp(peer);
    this.#rules?.linkChanged(peer, up);
  }

  durable(through: RecordNumber): void {
    assert(through <= this.pushed, "only what was pushed becomes durable");
    assert(through >= this.durableThrough, "what is durable stays durable");
    this.durableThrough = through;
    this.host.schedule(this);
  }

  /** Work that peers and disk wait for: newly durable records, orders, proposals, new reads. */
  step(): void {
    this.core.noteDisk?.(this.host.journal.diskFull ? "full" : "free");
    this.#reportDurable();
    if (this.#campaigns) {
      this.#campaigns = false;
      this.feed((now, out) => this.core.campaign(now, out));
    }
    if (this.#orders.length > 0) this.#giveOrders();
    if (this.#newRules !== undefined) this.#changeRules(this.#newRules);
    if (this.#proposals.areDue) this.#proposals.propose(this.#rules);
    if (this.#queries.hasNew) this.#read();
  }

  /** Work that can wait until the flush: loads, commits, snapshots. True: some is left. */
  work(): boolean {
    if (this.#restoring !== undefined && !this.#restore(this.#restoring)) return false;
    for (let count = 0; count < limits.loadsPerTurnMax && this.#loads.count > 0; count++)
      if (this.#load(this.#loads.take()) > limits.appendBytesMax) break;
    if (this.#recalls.count > 0) this.#recall(this.#recalls.take());
    if (!this.#apply()) return false;
    if (this.#queries.hasReady) this.#queries.answerReady();
    const sends = this.#snapshots.work();
    if (sends || this.#restoring !== undefined || this.#queries.hasReady) return true;
    return this.#loads.count + this.#recalls.count > 0 || this.applying.hasCommits || this.#proposals.areDue;
  }

  endTurn(): void {
    this.#noteHibernation(this.core.hibernation);
    const neededFrom = this.core.neededFrom;
    assert(neededFrom >= this.#released, "a core never needs released records again");
    if (neededFrom === this.#released) return;
    this.#released = neededFrom;
    this.host.journal.release(this.name, neededFrom);
  }

  #noteHibernation(hibernation: Hibernation | undefined): void {
    const before = this.#hibernated;
    if (hibernation === before) return;
    this.#hibernated = hibernation;
    this.#leaderHeardAt = this.host.now.monotonic;
    this.host.hibernated(this, before, hibernation);
  }

  stop(): void {
    this.isClosed = true;
    this.#noteHibernation(undefined);
    this.#cancelRestoring();
    this.#snapshots.close();
    this.host.soon(() => {
      this.#queries.refuseAll({ kind: "closed" });
      this.#refuseOrders();
    });
  }

  // ── for the group's parts ──

  /** Gives the core an input and carries out its effects. */
  feed<T>(input: (now: Now, out: Outbox<LogProtocol>) => T): T {
    const result = input(this.host.now, this.#out);
    this.#drain();
    return result;
  }

  touch(): void {
    this.host.schedule(this);
  }

  sendBulk(to: AgentId, message: TransferMessage): void {
    this.host.network.send(to, this.name, "bulk", message);
  }

  // ── the steps ──

  get #out(): Outbox<LogProtocol> {
    return this.host.out;
  }

  /** The core comes last: its response must follow the waiting promises, and it may commit what is still tracked. */
  #reportDurable(): void {
    const through = this.durableThrough;
    if (through === this.#durableReported) return;
    this.#durableReported = through;
    this.#promises.durable(through as RecordNumber);
    this.#tracking.durable(through);
    this.core.durable(through as RecordNumber, this.host.now, this.#out);
    this.#drain();
  }

  #giveOrders(): void {
    for (const { order, done } of this.#orders.splice(0)) {
      done(this.feed((now, out) => giveOrder(this, order, now, out)));
    }
  }

  #refuseOrders(): void {
    for (const { done } of this.#orders.splice(0)) done({ kind: "closed" });
  }

  #changeRules(payload: Uint8Array): void {
    this.#newRules = undefined;
    // The rest of the log may show that this program can't serve the group. Its rules could then lock out those that can.
    if (this.options.namesKinds === true && this.applying.isReplaying) return this.#rules?.changeRefused();
    const { kind } = this.feed((now, out) => this.core.changeRules!(payload, now, out));
    if (kind !== "accepted") this.#rules?.changeRefused();
  }

  /** Reads the clock again: some queries arrived after the turn began, and a core with a lease answers as of the given time (D19). */
  #read(): void {
    this.host.readClock();
    const result = this.core.read(this.host.now, this.#out);
    // Register the ticket before the drain: with a single member the read may be confirmed at once.
    if (result.kind === "ticket") this.#queries.ticketed(result.ticket);
    this.#drain();
    if (result.kind !== "ticket") this.#queries.refuseNew(result);
  }

  /** Returns the size. One large load is enough for a turn: more would delay heartbeats. */
  #load({ ticket, first, bytesMax }: Load): number {
    const run = currentRun(this, first, bytesMax);
    this.core.loaded(ticket, run, this.host.now, this.#out);
    this.#drain();
    return run?.bytes.length ?? 0;
  }

  #recall({ ticket, from, bytesMax }: Recall): void {
    this.core.recalled(ticket, recalledRecords(this, from, bytesMax), this.host.now, this.#out);
    this.#drain();
  }

  /** False: the group can't continue, because an entry requires rules that this program does not know. */
  #apply(): boolean {
    const applying = this.applying;
    if (applying.hasCommits) applying.refill(this.host.clock);
    while (applying.hasCommits && applying.budgetLeft && this.options.observer.pausesApplying !== true) {
      let wantsDigest: boolean;
      try {
        wantsDigest = applying.applySome();
      } catch (error) {
        return this.#stopWith(error);
      }
      const digest = wantsDigest ? this.options.state.digest() : undefined;
      this.core.applied(applying.applied, digest, this.host.now, this.#out);
      this.#drain();
      // In some mechanisms a snapshot must be taken at exactly this checkpoint.
      if (wantsDigest) this.#snapshots.takeIfDue();
    }
    this.#rules?.afterApply();
    return true;
  }

  /** Stops only this group for a `QuorateError`; throws anything else. */
  #stopWith(error: unknown): false {
    if (!(error instanceof QuorateError)) throw error;
    this.close();
    this.options.observer.failed(error);
    return false;
  }

  /**
   * Restores the next part of the snapshot; the last step installs the state. False: the group can't continue. Its
   * record already names the snapshot as the base, so a restart would do the same.
   */
  #restore({ snapshot, steps }: Restoring): boolean {
    try {
      if (steps.next().done !== true) return true;
    } catch (error) {
      return this.#stopWith(error);
    }
    this.#restoring = undefined;
    this.#divergedAt = undefined;
    this.#tellRestoredRules();
    this.applying.restart(snapshot.index);
    this.#snapshots.restored();
    this.core.applied(snapshot.index, undefined, this.host.now, this.#out);
    this.#drain();
    this.options.observer.restored(snapshot.index);
    return true;
  }

  /** A snapshot may bring newer rules, whose entry this agent never writes. */
  #tellRestoredRules(): void {
    if ((this.options.state.rules?.inForce.number ?? 1) > 1) this.options.observer.rulesComing?.();
  }

  /** The state stays unchanged. */
  #cancelRestoring(): void {
    this.#restoring?.steps.return();
    this.#restoring = undefined;
  }

  // ── effects of the core ──

  #drain(): void {
    const out = this.#out;
    const { network } = this.host;
    for (let at = 0; at < out.sends.count; at++) {
      const { to, channel, message } = out.sends.at(at);
      network.send(to, this.name, channel, message);
    }
    for (let at = 0; at < out.records.count; at++) this.#push(out.records.at(at));
    for (let at = 0; at < out.sendsOnceDurable.count; at++) {
      this.#promises.add(out.sendsOnceDurable.at(at), this.pushed);
    }
    for (let at = 0; at < out.commits.count; at++) {
      const commit = out.commits.at(at);
      this.applying.add(commit);
      if (this.#tracking.isWatching) this.#tracking.committed(commit.run);
    }
    for (let at = 0; at < out.loads.count; at++) this.#loads.push(out.loads.at(at));
    for (let at = 0; at < out.recalls.count; at++) this.#recalls.push(out.recalls.at(at));
    for (let at = 0; at < out.transfers.count; at++) {
      const { to, index } = out.transfers.at(at);
      this.#snapshots.sending.offer(to, index);
    }
    for (let at = 0; at < out.events.count; at++) this.#handleEvent(out.events.at(at));
    clearOutbox(out);
    if (this.#complained === (this.core.complains === true)) return;
    this.#complained = !this.#complained;
    this.options.observer.statusChanged();
  }

  #push(record: object): void {
    const number = this.host.journal.append(this.name, this.options.codec.encodeRecord(record));
    assert(number === this.pushed + 1, "the journal numbers a group's records without a gap");
    this.pushed = number;
    if (!this.#tracking.isWatching) return;
    const run = runOf(record);
    if (run !== undefined) this.#tracking.pushed(run, number);
  }

  #handleEvent(event: LogEvent): void {
    switch (event.kind) {
      case "role":
        if (event.leader !== this.leader) this.#leaderHeardAt = this.host.now.monotonic;
        this.#proposals.roleChanged();
        this.role = event.role;
        this.leader = event.leader;
        this.#rules?.leaderChanged(event.leader);
        this.options.observer.statusChanged();
        return;
      case "refused":
        for (const { session, sequence } of event.commands) {
          this.#refused(session, sequence, event.refusal);
        }
        return;
      case "readable":
        this.#queries.readable(event.ticket, this.host.isTurnLong());
        return;
      case "readRefused":
        this.#queries.readRefused(event.ticket, event.refusal);
        return;
      case "diverged":
        this.#divergedAt = event.index;
        this.options.observer.diverged(event.index);
        return;
      case "converged":
        this.#divergedAt = undefined;
        this.options.observer.converged?.();
        return;
      case "contradicted":
        // An observer without that method must hear of it, too.
        if (this.options.observer.contradicted === undefined)
          this.options.observer.diverged(event.contradiction.decided.index);
        else this.options.observer.contradicted(event);
        return;
      case "objected":
      case "otherFounders":
        this.options.observer.contradicted?.(event);
        return;
      case "rules":
        this.options.observer.rulesComing?.();
        return;
      case "restore": {
        const { snapshot } = event;
        this.applying.dropCommits();
        this.#cancelRestoring();
        const steps = restoringState(this.host.snapshots, this.name, snapshot, this.options.state);
        this.#restoring = { snapshot, steps };
        this.host.schedule(this);
        return;
      }
      case "members":
        this.#rules?.membersChanged();
        this.options.observer.membersChanged(event.members);
        return;
      case "lied":
        this.options.observer.lied?.(event.accused, event.evidence);
        return;
      default:
        unreachable(event);
    }
  }

  #refused(session: number, sequence: number, refusal: Refusal): void {
    if (this.isClosed) return;
    this.#tracking.drop(session, sequence);
    this.options.observer.refused(session, sequence, refusal);
  }
}
