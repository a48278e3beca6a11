/**
 * One member of a simulated PBFT group: its core with a minimal driver, journal and state machine. Records become durable after a delay, and
 * promises are sent then. A crash keeps the durable records.
 */
import { assert, present } from "../../core/assert.ts";
import { clearOutbox, createOutbox, type Now, type Outbox, type Snapshot } from "../../core/boundary.ts";
import { concatBytes, equalBytes } from "../../core/bytes.ts";
import { wireVersionMax } from "../../core/wire-version.ts";
import { entryLength, type Run } from "../../core/entry.ts";
import {
  never,
  type AgentId,
  type LogIndex,
  type Micros,
  type RecordNumber,
  type Ticket,
} from "../../core/ids.ts";
import type { Prng } from "../../core/prng.ts";
import { PromiseGate } from "../../driver/promise-gate.ts";
import { readRun } from "../../driver/journal-reader.ts";
import { pbftCodec } from "../../pbft/codec.ts";
import type { PbftMessage, PbftPromise, PbftProtocol, PbftRecord } from "../../pbft/messages.ts";
import { PbftCore } from "../../pbft/pbft.ts";
import { digestOf } from "../../state/hash.ts";
import { SimulatedProcess, type ProcessCondition } from "../agents/agent-process.ts";
import type { Scheduled } from "../world/event-queue.ts";
import type { ByzantineGroup } from "./group.ts";
import { cheapHash } from "./simulated-keys.ts";
import { SimulatedJournal } from "./simulated-journal.ts";
import { nameOf, type Trace } from "../tracing/trace.ts";

export type GroupMessage = PbftMessage | PbftPromise;

export interface TakenSnapshot {
  readonly snapshot: Snapshot;
  readonly entries: readonly Uint8Array[];
  /** Simulates a collision: wrong entries pass the digest check, so only the hash reveals them. */
  readonly collides?: true;
}

/** Reading of wall clocks at the start. */
export const wallStart = 1_000_000_000;

/** Every n-th message is encoded and decoded. Doing it for all is slow, and a sample finds errors soon enough. */
const encodedEvery = 16;

export class Member {
  readonly id: AgentId;
  /** Error of its wall clock, in microseconds, and the most that it was ever ahead. */
  wallError = 0;
  wallErrorPeak = 0;
  starts = 0;
  /** No sync ends before this time. */
  diskHangsUntil = 0;
  /** It is down, and never starts again. */
  isLost = false;
  /** Gets each record that its core writes. */
  onRecord: ((record: PbftRecord) => void) | undefined;
  readonly #group: ByzantineGroup;
  readonly #prng: Prng;
  readonly #process: SimulatedProcess;
  readonly #out: Outbox<PbftProtocol> = createOutbox();
  /** Records and snapshots, which survive a crash. */
  #journal: SimulatedJournal;
  #snapshots = new Map<LogIndex, TakenSnapshot>();
  #core: PbftCore | undefined;
  #promises: PromiseGate<PbftPromise> | undefined;
  /** All applied entries, which are the state. */
  #entries: Uint8Array[] = [];
  #stateDigest: Uint8Array = new Uint8Array(16);
  #timer: Scheduled | undefined;
  #isSyncing = false;
  /** When the state machine will have applied everything. */
  #appliesUntil = 0;
  /** Rises each time that its state is replaced. */
  #stateNumber = 0;
  #takesSnapshot = false;
  #sentCount = 0;
  /** Its state in the last line of the trace. */
  #shown = { role: "", term: 0, commit: 0 };

  constructor(id: AgentId, group: ByzantineGroup) {
    this.id = id;
    this.#group = group;
    this.#prng = group.prng.fork();
    this.#process = new SimulatedProcess(group.events);
    this.#journal = this.#emptyJournal();
  }

  get core(): PbftCore | undefined {
    return this.#core;
  }

  /** Increases with each crash. */
  get life(): number {
    return this.#process.life;
  }

  get isSuspended(): boolean {
    return this.#process.condition === "paused";
  }

  get condition(): ProcessCondition {
    return this.#process.condition;
  }

  get entries(): readonly Uint8Array[] {
    return this.#entries;
  }

  get applied(): number {
    return this.#entries.length;
  }

  // ── lifecycle ──

  start(): void {
    if (this.isLost) return;
    this.#process.start();
    this.#group.trace?.write("start", this.id);
    this.starts += 1;
    this.#stateNumber += 1;
    this.#takesSnapshot = false;
    this.#appliesUntil = this.#group.events.now;
    const next = this.#journal.durable + 1;
    this.#core = new PbftCore(this.#group.optionsOf(this.id, this.#prng), {
      records: this.#journal.recover(),
      next: next as RecordNumber,
    });
    this.#promises = new PromiseGate(next - 1, ({ to, message }) => this.#send(to as AgentId, message));
    this.#isSyncing = false;
    const { base } = this.#core;
    const taken = base && present(this.#snapshots.get(base.index), "a base has its snapshot");
    this.#setState(taken?.entries ?? []);
    this.#step((core, now, out) => core.wake(now, out));
  }

  /** `surviving`: the share of the unsynced records that survives, from the first on. */
  crash(surviving = 0): void {
    this.#group.trace?.write("crash", this.id);
    this.#process.end();
    this.#journal.crash(surviving);
    this.#core = undefined;
    clearOutbox(this.#out);
    if (this.#timer !== undefined) this.#group.events.cancel(this.#timer);
  }

  /** Crashes it and deletes all that it wrote, without its knowledge. The caller must count it as a liar. */
  loseDisk(): void {
    this.crash();
    this.#journal = this.#emptyJournal();
    this.#snapshots = new Map();
  }

  #emptyJournal(): SimulatedJournal {
    const { options, records } = this.#group;
    return new SimulatedJournal(options.segmentRecords, (record) => records.durable(this.id, record));
  }

  setClock(wallError: number): void {
    this.wallError = wallError;
    this.wallErrorPeak = Math.max(this.wallErrorPeak, wallError);
  }

  /** Suspends the process. Its inputs and timers wait. */
  suspend(): void {
    this.#group.trace?.write("pause", this.id);
    this.#process.pause();
  }

  /** As in a real driver, expired timers come first, so the core notices the suspension. */
  resume(): void {
    this.#group.trace?.write("resume", this.id);
    this.#process.resume();
    if ((this.#core?.deadline ?? never) <= this.#group.events.now) this.#wake();
  }

  // ── inputs ──

  receive(from: AgentId, message: GroupMessage): void {
    this.#step((core, now, out) => {
      this.#group.trace?.passed("receive", from, this.id, message);
      core.receive(from, message, now, out);
    });
  }

  linkChanged(peer: AgentId, isUp: boolean): void {
    this.#step((core, now, out) => core.linkChanged(peer, isUp, now, out));
  }

  /** Returns whether the commands were accepted. */
  propose(commands: readonly Uint8Array[]): boolean {
    let isTaken = false;
    this.#step((core, now, out) => {
      isTaken = core.propose(commands, now, out).kind === "accepted";
    });
    return isTaken;
  }

  read(): Ticket | undefined {
    let ticket: Ticket | undefined;
    this.#step((core, now, out) => {
      const result = core.read(now, out);
      if (result.kind === "ticket") ({ ticket } = result);
    });
    return ticket;
  }

  resign(): void {
    this.#step((core, now, out) => void core.transferLeadership(undefined, now, out));
  }

  /** Receives a peer's snapshot; undefined: the peer no longer has it. */
  offer(from: AgentId, taken: TakenSnapshot | undefined): void {
    if (this.#core === undefined || this.isSuspended || taken === undefined) return;
    const { snapshot } = taken;
    // Receivers compare a snapshot with its digest.
    const isWhole = taken.entries.length === snapshot.index - this.#group.options.startsBehind;
    if (!isWhole || (!taken.collides && !equalBytes(stateOf(taken.entries), snapshot.digest))) return;
    if (!this.#core.wantsSnapshot(snapshot)) return;
    this.#snapshots.set(snapshot.index, taken);
    const hash = cheapHash(taken.entries);
    this.#step((core, now, out) => core.snapshotArrived(from, { ...snapshot, hash }, now, out));
  }

  /** Undefined: the snapshot is deleted. Only those that the core still needs are kept. */
  #snapshotAt(index: LogIndex): TakenSnapshot | undefined {
    const isKept = index === this.#core?.base?.index || index === this.#core?.offered;
    return isKept ? this.#snapshots.get(index) : undefined;
  }

  // ── driver ──

  get #now(): Now {
    const now = this.#group.events.now as Micros;
    return { monotonic: now, wall: (now + wallStart + this.wallError) as Micros };
  }

  #step(input: (core: PbftCore, now: Now, out: Outbox<PbftProtocol>) => void): void {
    this.#process.input(() => this.#stepNow(input));
  }

  #stepNow(input: (core: PbftCore, now: Now, out: Outbox<PbftProtocol>) => void): void {
    const core = this.#core;
    if (core === undefined) return;
    const { view, role } = core;
    try {
      input(core, this.#now, this.#out);
      core.checkInvariants();
    } catch (error) {
      this.#group.failed(this, error);
      return;
    }
    if (this.#group.trace !== undefined) this.#show(core, this.#group.trace);
    this.#carryOut();
    if (core.view !== view) this.#group.views.moved(this.id, core.view, role !== "candidate");
    this.#journal.release(core.neededFrom);
    this.#arm(core);
  }

  /** A view counts as a term, and a batch as an entry. */
  #show({ role, view: term, executed: commit }: PbftCore, trace: Trace): void {
    const [before, now] = [this.#shown, { role, term, commit }];
    if (role !== before.role || term !== before.term) trace.write(nameOf(role), this.id, now);
    if (commit !== before.commit) trace.write("commit", this.id, now);
    this.#shown = now;
  }

  #wake(): void {
    this.#step((core, now, out) => {
      core.wake(now, out);
      assert(core.deadline > now.monotonic, "after a wake-up the deadline is later");
    });
  }

  #arm(core: PbftCore): void {
    const { events } = this.#group;
    if (this.#timer?.time === core.deadline && this.#timer.task !== undefined) return;
    if (this.#timer !== undefined) events.cancel(this.#timer);
    this.#timer = undefined;
    if (core.deadline === never) return;
    this.#timer = this.#process.later(Math.max(0, core.deadline - events.now), () => {
      this.#timer = undefined;
      this.#wake();
    });
  }

  #carryOut(): void {
    const out = this.#out;
    for (const { to, message } of out.sends.toArray()) this.#send(to as AgentId, message);
    for (const record of out.records.toArray()) {
      this.#group.records.written(this.id, record);
      this.#journal.push(record);
      this.onRecord?.(record);
    }
    const promises = present(this.#promises, "a running member has a promise gate");
    for (const promise of out.sendsOnceDurable.toArray()) promises.add(promise, this.#journal.last);
    for (const { run, digestAfter } of out.commits.toArray())
      this.#work(this.#group.options.applyMicros, () => this.#apply(run, digestAfter));
    const later: (() => void)[] = [];
    for (const { ticket, first, bytesMax } of out.loads.toArray())
      later.push(() => this.#load(ticket, first, bytesMax));
    for (const { ticket, from } of out.recalls.toArray()) {
      const records = this.#journal.from(from);
      later.push(() => this.#step((core, now, next) => core.recalled(ticket, records, now, next)));
    }
    for (const { to, index } of out.transfers.toArray())
      this.#group.transfer(this, to, this.#snapshotAt(index));
    for (const event of out.events.toArray()) {
      if (event.kind === "restore") this.#replace(event.snapshot);
      else this.#group.reported(this, event);
    }
    clearOutbox(out);
    this.#sync();
    for (const task of later) this.#process.later(1, task);
  }

  #send(to: AgentId, message: GroupMessage): void {
    this.#sentCount += 1;
    const isEncoded = this.#sentCount % encodedEvery === 0;
    this.#group.send(this, to, isEncoded ? asOnWire(message) : message);
  }

  #sync(): void {
    const through = this.#journal.last;
    if (this.#isSyncing || this.#journal.durable === through) return;
    this.#isSyncing = true;
    const micros = this.#group.syncMicros.get(this.id) ?? this.#prng.between(100, 400);
    this.#process.later(Math.max(micros, this.diskHangsUntil - this.#group.events.now), () => {
      this.#isSyncing = false;
      this.#journal.synced(through);
      this.#promises?.durable(through as RecordNumber);
      this.#step((core, now, out) => core.durable(through as RecordNumber, now, out));
    });
  }

  #load(ticket: Ticket, first: LogIndex, bytesMax: number): void {
    const records = (from: RecordNumber): { number: RecordNumber; record: object }[] =>
      this.#journal.from(from).map((record, at) => ({ number: (from + at) as RecordNumber, record }));
    this.#step((core, now, out) => core.loaded(ticket, readRun(core, records, first, bytesMax), now, out));
  }

  // ── state machine ──

  /** Runs tasks one after the other, each for a random time. Those for a state that was replaced are dropped. */
  #work(microsMax: number, task: () => void): void {
    const { now } = this.#group.events;
    const stateNumber = this.#stateNumber;
    this.#appliesUntil = Math.max(this.#appliesUntil, now) + this.#prng.between(1, microsMax);
    this.#process.later(this.#appliesUntil - now, () => {
      if (stateNumber === this.#stateNumber) task();
    });
  }

  #replace(snapshot: Snapshot): void {
    this.#stateNumber += 1;
    this.#appliesUntil = this.#group.events.now;
    this.#work(this.#group.options.snapshotMicros, () => this.#restore(snapshot));
  }

  #apply(run: Run, digestAfter: boolean): void {
    for (let offset = 0; offset < run.bytes.length; offset += entryLength(run.bytes, offset)) {
      const entry = run.bytes.subarray(offset, offset + entryLength(run.bytes, offset));
      this.#entries.push(entry);
      this.#stateDigest = digestOf(concatBytes([this.#stateDigest, entry]));
      this.#group.checker.applied(this, this.#entries.length as LogIndex, entry);
    }
    const digest = digestAfter ? this.#stateDigest : undefined;
    this.#step((core, now, out) => core.applied(run.last, digest, now, out));
    if (!this.#takesSnapshot && this.#core?.snapshotDue === true) this.#takeSnapshot();
  }

  #takeSnapshot(): void {
    const anchor = this.#core?.anchor();
    if (anchor === undefined) return;
    const { length } = this.#entries;
    const index = (this.#group.options.startsBehind + length) as LogIndex;
    const hash = cheapHash(this.#entries);
    const snapshot = { index, digest: this.#stateDigest, byteLength: length, anchor, hash };
    this.#snapshots.set(index, { snapshot, entries: [...this.#entries] });
    this.#takesSnapshot = true;
    this.#process.later(this.#prng.between(1, this.#group.options.snapshotMicros), () => {
      this.#takesSnapshot = false;
      this.#step((core, now, out) => core.snapshotTaken(snapshot, now, out));
    });
  }

  #restore({ index }: Snapshot): void {
    this.#setState(present(this.#snapshots.get(index), "a received snapshot is stored").entries);
    this.#step((core, now, out) => core.applied(index, undefined, now, out));
  }

  #setState(entries: readonly Uint8Array[]): void {
    this.#entries = [...entries];
    this.#stateDigest = stateOf(entries);
    for (const [at, entry] of entries.entries())
      this.#group.checker.applied(this, (at + 1) as LogIndex, entry);
  }
}

/** The digest of the state after these entries. */
export function stateOf(entries: readonly Uint8Array[]): Uint8Array {
  let digest: Uint8Array = new Uint8Array(16);
  for (const entry of entries) digest = digestOf(concatBytes([digest, entry]));
  return digest;
}

/** The message as its receiver decodes it. */
export function asOnWire(message: GroupMessage): GroupMessage {
  const { head, tail } = present(
    pbftCodec.encodeMessage(message, wireVersionMax),
    "the newest version has every message",
  );
  return pbftCodec.decodeMessage(head, concatBytes(tail), wireVersionMax);
}
