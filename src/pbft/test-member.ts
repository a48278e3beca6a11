/**
 * A real member for tests that play its peers. The test provides every input, sees every message, and can sign as each
 * member. Disk, journal and state machine are simulated, and act only when told to.
 */
import {
  clearOutbox,
  concatBytes,
  createOutbox,
  decodeText,
  entryKind,
  entryLength,
  entryPayload,
  Prng,
  sliceRun,
  wireVersionMax,
  type AgentId,
  type LogIndex,
  type Micros,
  type Now,
  type Outbox,
  type RecordNumber,
  type Run,
  type Sequence,
  type Snapshot,
  type Term,
  type Ticket,
} from "../core/index.ts";
import type { LogEvent } from "../log/messages.ts";
import { pbftCodec } from "./codec.ts";
import type {
  Batch,
  LiedEvent,
  PbftMessage,
  PbftPromise,
  PbftProtocol,
  PbftRecord,
  ReplicaIndex,
  Request,
} from "./messages.ts";
import type { PbftLimits } from "./options.ts";
import { PbftCore } from "./pbft.ts";
import { cluster, group, MessageFactory } from "./test-messages.ts";

export type AnyMessage = PbftMessage | PbftPromise;
type MessageOf<K extends AnyMessage["kind"]> = Extract<AnyMessage, { kind: K }>;

export interface SentMessage {
  readonly to: AgentId;
  readonly message: AnyMessage;
}

export interface MemberOptions {
  readonly members?: number;
  /** Place of the real member. Place 0 is the primary of view 1. */
  readonly place?: ReplicaIndex;
  readonly limits?: Partial<PbftLimits>;
  readonly startsBehind?: LogIndex;
  /** Members of one group share this. */
  readonly messages?: MessageFactory;
}

export const forwardAfterMs = 100;
export const viewChangeTimeoutMs = 200;
export const statusMs = 30;

export class TestMember {
  messages: MessageFactory;
  readonly place: ReplicaIndex;
  readonly #options: MemberOptions;
  core: PbftCore;
  /** All records it wrote. The first `durable` are on disk. */
  records: PbftRecord[] = [];
  durable = 0;
  /** Messages sent since `clearSent`. */
  sent: SentMessage[] = [];
  #promises: { readonly after: number; readonly sent: SentMessage }[] = [];
  events: (LogEvent | LiedEvent)[] = [];
  transfers: { readonly to: AgentId; readonly index: LogIndex }[] = [];
  /** The applied entries, which are the state. */
  entries: Uint8Array[] = [];
  hasWrongState = false;
  readonly snapshots: Map<LogIndex, readonly Uint8Array[]> = new Map();
  timeMs = 1000;
  wallErrorMs = 0;
  slackMs = 0;
  readonly #out: Outbox<PbftProtocol> = createOutbox();
  #commits: { readonly run: Run; readonly digestAfter: boolean }[] = [];
  #answers: (() => void)[] = [];

  constructor(options: MemberOptions = {}) {
    this.#options = options;
    this.messages = options.messages ?? new MessageFactory(options.members ?? 4);
    this.place = options.place ?? 1;
    this.core = this.#begin([]);
  }

  /** A member after its first wake. */
  static woken(options: MemberOptions = {}): TestMember {
    const member = new TestMember(options);
    member.wake();
    member.settle();
    member.clearSent();
    return member;
  }

  #begin(records: readonly PbftRecord[]): PbftCore {
    const self = this.messages.names[this.place]!;
    return new PbftCore(
      {
        self,
        cluster,
        group,
        // The order must not matter.
        members: this.messages.secrets.members.toReversed(),
        cryptography: this.messages.secrets.of(self),
        startsBehind: this.#options.startsBehind,
        prng: new Prng(7),
        patienceMs: [forwardAfterMs, viewChangeTimeoutMs],
        statusMs,
        limits: { checkpointSequences: 4, snapshotLogBytes: 1, ...this.#options.limits },
      },
      { records, next: (this.durable + 1) as RecordNumber },
    );
  }

  /**
   * Power fails: records and messages that were not durable are lost. Restarts the member from its journal. `from`: the
   * first record that the journal still has.
   */
  restart(from: number = this.core.neededFrom): this {
    this.records.length = this.durable;
    const kept = this.records.slice(from - 1).map((record) => reread(record));
    this.#promises = [];
    this.#commits = [];
    this.#answers = [];
    this.core = this.#begin(kept);
    const { base } = this.core;
    this.entries = base === undefined ? [] : [...this.snapshots.get(base.index)!];
    this.wake();
    return this;
  }

  // ── inputs ──

  get now(): Now {
    const monotonic = Math.round(this.timeMs * 1000);
    const slack = (this.slackMs * 1000) as Micros;
    const wall = (monotonic + 1e15 + this.wallErrorMs * 1000) as Micros;
    return { monotonic: monotonic as Micros, wall, slack };
  }

  step<T>(input: (core: PbftCore, now: Now, out: Outbox<PbftProtocol>) => T): T {
    const result = input(this.core, this.now, this.#out);
    this.#collect();
    this.core.checkInvariants();
    return result;
  }

  wake(): void {
    this.step((core, now, out) => core.wake(now, out));
  }

  /** Advances the time, and wakes the member at its deadlines. */
  advance(ms: number): this {
    const end = this.timeMs + ms;
    while (this.core.deadline <= end * 1000) {
      this.timeMs = Math.max(this.timeMs, this.core.deadline / 1000);
      this.wake();
      this.settle();
      if (this.core.deadline <= this.timeMs * 1000)
        throw new Error("after a wake, the next deadline must be later");
    }
    this.timeMs = Math.max(this.timeMs, end);
    return this;
  }

  /** Delivers an encoded message, without letting disk and state machine run. */
  deliver(from: ReplicaIndex, message: AnyMessage): void {
    const { head, tail } = pbftCodec.encodeMessage(message, wireVersionMax)!;
    const arrived = pbftCodec.decodeMessage(head, concatBytes(tail), wireVersionMax);
    this.step((core, now, out) => core.receive(this.messages.names[from]!, arrived, now, out));
  }

  /** Delivers messages of one peer, and lets disk and state machine run after each. */
  receive(from: ReplicaIndex, ...messages: readonly AnyMessage[]): this {
    for (const message of messages) {
      this.deliver(from, message);
      this.settle();
    }
    return this;
  }

  propose(...texts: readonly string[]): ReturnType<PbftCore["propose"]> {
    const commands = texts.map((text) => this.messages.request(this.place, text, 1).commands);
    return this.step((core, now, out) => core.propose(commands, now, out));
  }

  read(): Ticket {
    const result = this.step((core, now, out) => core.read(now, out));
    if (result.kind !== "ticket") throw new Error(`a read was refused: ${result.kind}`);
    return result.ticket;
  }

  // ── its disk, journal and state machine ──

  /** Puts records up to that number on disk; by default all. */
  sync(through = this.records.length): void {
    if (through <= this.durable) return;
    this.durable = through;
    this.step((core, now, out) => core.durable(through as RecordNumber, now, out));
    this.#release();
  }

  /** Runs disk, journal and state machine until nothing is left to do. */
  settle(): void {
    this.#settleNow();
    // Deferred records are written a moment later.
    while (this.#recordedThrough < this.core.executed) {
      this.timeMs = Math.max(this.timeMs, this.core.deadline / 1000);
      this.wake();
      this.#settleNow();
    }
  }

  get #recordedThrough(): number {
    const last = this.records.findLast(({ kind }) => kind === "executed" || kind === "base");
    if (last?.kind === "executed") return last.decision.sequence;
    return last?.kind === "base" ? last.latest.sequence : 0;
  }

  #settleNow(): void {
    while (this.durable < this.records.length || this.#commits.length > 0 || this.#answers.length > 0) {
      this.sync();
      for (const answer of this.#answers.splice(0)) answer();
      this.applyNext();
    }
  }

  /** Applies the next run, if there is one. */
  applyNext(): void {
    const next = this.#commits.shift();
    if (next === undefined) return;
    const { bytes, last } = next.run;
    for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
      this.entries.push(bytes.slice(offset, offset + entryLength(bytes, offset)));
    }
    const digest = next.digestAfter ? this.stateDigest : undefined;
    this.step((core, now, out) => core.applied(last, digest, now, out));
  }

  get stateDigest(): Uint8Array {
    return this.messages.hash(concatBytes([...this.entries, new Uint8Array(this.hasWrongState ? 1 : 0)]));
  }

  /** Takes a snapshot at the current checkpoint. `meanwhile` runs before it is finished. */
  takeSnapshot(meanwhile?: () => void): Snapshot {
    const anchor = this.core.anchor();
    if (anchor === undefined) throw new Error("a snapshot may only be taken at a checkpoint");
    const snapshot = this.snapshotNow(anchor);
    this.snapshots.set(snapshot.index, [...this.entries]);
    meanwhile?.();
    this.step((core, now, out) => core.snapshotTaken(snapshot, now, out));
    this.settle();
    return snapshot;
  }

  snapshotNow(anchor: Uint8Array): Snapshot {
    const index = this.entries.length as LogIndex;
    return {
      index,
      digest: this.stateDigest,
      byteLength: 100,
      anchor,
      hash: this.messages.hash(concatBytes(this.entries)),
    };
  }

  receiveSnapshot(snapshot: Snapshot, entries: readonly Uint8Array[]): void {
    this.snapshots.set(snapshot.index, [...entries]);
    this.step((core, now, out) => core.snapshotArrived(this.messages.names[0]!, snapshot, now, out));
    this.settle();
  }

  #collect(): void {
    const out = this.#out;
    for (const { to, message } of out.sends.toArray()) this.sent.push({ to: to as AgentId, message });
    this.records.push(...out.records.toArray());
    for (const { to, message } of out.sendsOnceDurable.toArray()) {
      this.#promises.push({ after: this.records.length, sent: { to: to as AgentId, message } });
    }
    this.#commits.push(...out.commits.toArray());
    for (const { ticket, first, bytesMax } of out.loads.toArray()) {
      this.#answers.push(() =>
        this.step((core, now, after) => core.loaded(ticket, this.#runFrom(first, bytesMax), now, after)),
      );
    }
    for (const { ticket, from } of out.recalls.toArray()) {
      const found = this.records.slice(from - 1, this.durable).map((record) => reread(record));
      this.#answers.push(() => this.step((core, now, after) => core.recalled(ticket, found, now, after)));
    }
    this.transfers.push(...(out.transfers.toArray() as { to: AgentId; index: LogIndex }[]));
    const events = out.events.toArray();
    clearOutbox(out);
    this.#release();
    for (const event of events) this.#handleEvent(event);
  }

  #handleEvent(event: LogEvent | LiedEvent): void {
    this.events.push(event);
    if (event.kind !== "restore") return;
    const { index } = event.snapshot;
    this.#commits = [];
    this.#answers.push(() => {
      this.entries = [...this.snapshots.get(index)!];
      this.step((core, now, out) => core.applied(index, undefined, now, out));
    });
  }

  #release(): void {
    while (this.#promises[0] !== undefined && this.#promises[0].after <= this.durable) {
      this.sent.push(this.#promises.shift()!.sent);
    }
  }

  #runFrom(first: LogIndex, bytesMax: number): Run | undefined {
    for (const record of this.records) {
      const run = record.kind === "executed" ? record.run : undefined;
      if (run !== undefined && run.first <= first && first <= run.last) return sliceRun(run, first, bytesMax);
    }
    return undefined;
  }

  // ── what a test looks at ──

  clearSent(): this {
    this.sent = [];
    this.events = [];
    this.transfers = [];
    return this;
  }

  /** Sent messages of that kind. A broadcast counts once. */
  sentOf<K extends AnyMessage["kind"]>(kind: K, to?: ReplicaIndex): MessageOf<K>[] {
    const messages = this.sent
      .filter((letter) => to === undefined || letter.to === this.messages.names[to])
      .map(({ message }) => message)
      .filter((message): message is MessageOf<K> => message.kind === kind);
    return [...new Set(messages)];
  }

  get texts(): string[] {
    return this.entries
      .filter((entry) => entryKind(entry, 0) === "command")
      .map((entry) => decodeText(entryPayload(entry, 0)));
  }

  recordsOf<K extends PbftRecord["kind"]>(kind: K): Extract<PbftRecord, { kind: K }>[] {
    return this.records.filter((record): record is Extract<PbftRecord, { kind: K }> => record.kind === kind);
  }

  // ── the others ──

  get others(): readonly ReplicaIndex[] {
    return this.messages.places.filter((place) => place !== this.place);
  }

  /** The batch that a primary would propose. */
  batch(of: string | readonly Request[], view = 1): Batch {
    const requests = typeof of === "string" ? [this.messages.request(this.messages.primaryOf(view), of)] : of;
    return { view: view as Term, time: this.now.wall, setsClock: false, requests };
  }

  /** All peers send the votes that decide this batch. */
  decide(sequence: number, batch: Batch, view = 1): this {
    const primary = this.messages.primaryOf(view);
    if (primary !== this.place) this.receive(primary, this.messages.prePrepare(sequence, batch, view));
    for (const place of this.others) {
      if (place !== primary) this.receive(place, this.messages.prepare(place, sequence, batch, view));
    }
    for (const place of this.others) this.receive(place, this.messages.commit(place, sequence, batch, view));
    return this;
  }

  /** Decides batches of one command each, up to that number. */
  decideThrough(last: number, view = 1): this {
    while (this.core.executed < last) {
      const next = this.core.executed + 1;
      this.decide(next, this.batch(`at ${next}`, view), view);
      if (this.core.executed < next) throw new Error(`batch ${next} was not executed`);
    }
    return this;
  }

  /** One peer signs the same snapshot, which proves it. */
  certifySnapshot(): this {
    const own = this.sentOf("snapshot").at(-1);
    if (own === undefined) throw new Error("it has sent no snapshot vote");
    const place = this.others[0]!;
    return this.receive(place, this.messages.snapshot(place, own.sequence, own.digest));
  }

  /** All peers sign the same checkpoint, which makes it stable. */
  stabilize(sequence: Sequence | number): this {
    const own = this.sentOf("checkpoint").findLast((vote) => vote.sequence === sequence);
    if (own === undefined) throw new Error("it has sent no vote for that checkpoint");
    for (const place of this.others)
      this.receive(place, this.messages.checkpoint(place, sequence, own.digest));
    return this;
  }
}

/** The record as read back from a journal. */
function reread(record: PbftRecord): PbftRecord {
  const { head, tail } = pbftCodec.encodeRecord(record);
  return pbftCodec.decodeRecord(concatBytes([head, ...tail]));
}
