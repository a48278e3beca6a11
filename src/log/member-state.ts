import {
  assert,
  crc32Range,
  Queue,
  type AgentId,
  type LogIndex,
  type Micros,
  type Now,
  type Outbox,
  type Prng,
  type Protocol,
  type RangeChecksum,
  type RecordNumber,
  type Role,
  type Run,
  type Snapshot,
  type Term,
  type Ticket,
} from "../core/index.ts";
import { Delivery } from "./delivery.ts";
import { Log } from "./log.ts";

/** A confirmed read. It is answered once the state has reached `index`. */
export interface ConfirmedRead {
  readonly ticket: Ticket;
  readonly index: LogIndex;
}

interface Leadership {
  readonly role: Role;
  readonly term: Term;
  readonly leader: AgentId | undefined;
}

interface MemberOptions {
  readonly self: AgentId;
  readonly prng: Prng;
  readonly checksum?: RangeChecksum | undefined;
}

/** The part of a member's state that does not depend on how the group agrees. */
export abstract class MemberState<P extends Protocol = Protocol> {
  readonly self: AgentId;
  readonly checksum: RangeChecksum;
  readonly log: Log;
  readonly delivery: Delivery;
  /** Oldest first. */
  readonly confirmedReads: ConfirmedRead[] = [];

  // ── the current input: its time, and where its effects go ──
  now!: Now;
  out!: Outbox<P>;

  /** Before the first wake, nothing may be sent or written. */
  woken = false;
  /** When to wake this member next. */
  deadline = 0 as Micros;
  /** Add this to a local record number (from 1) to get the journal's. Known only at the end of recovery. */
  recordsBefore = 0;
  nextRecord = 1 as RecordNumber;
  /** The first record that recovery needs. Never falls. */
  neededFrom = 1 as RecordNumber;
  /** The snapshot of the newest base record. */
  baseSnapshot: Snapshot | undefined;
  /** What the last `role` event said. */
  reported: Leadership = { role: "follower", term: 0 as Term, leader: undefined };
  /** Records, in ascending order, and what happens once they are durable. */
  readonly #awaited = new Queue<{ readonly record: RecordNumber; readonly action: () => void }>();
  /** The open journal reads. */
  readonly #loads = new Map<Ticket, (run: Run | undefined) => void>();
  /** Starts at a random number, so that answers to tickets from before a restart match nothing. */
  #nextTicket: number;

  constructor(
    { self, prng, checksum }: MemberOptions,
    { applyBytesMax, logKeptBytesMax }: { readonly applyBytesMax: number; readonly logKeptBytesMax: number },
  ) {
    this.self = self;
    this.checksum = checksum ?? crc32Range;
    this.log = new Log(logKeptBytesMax);
    this.delivery = new Delivery(this, applyBytesMax);
    this.#nextTicket = prng.uint32() * 2 ** 20 + 1;
  }

  /** Every input starts here: stores its time and outbox for the handlers. */
  begin(now: Now, out: Outbox<P>): this {
    this.now = now;
    this.out = out;
    return this;
  }

  /** For journal reads and for reads of the state. */
  newTicket(): Ticket {
    const ticket = this.#nextTicket as Ticket;
    this.#nextTicket += 1;
    return ticket;
  }

  /** Reads entries back from the journal: at most `bytesMax`, but at least one. `then` gets them, or undefined if they are gone. */
  load(first: LogIndex, bytesMax: number, then: (run: Run | undefined) => void): Ticket {
    const ticket = this.newTicket();
    this.#loads.set(ticket, then);
    this.out.loads.push({ ticket, first, bytesMax });
    return ticket;
  }

  /** Runs `action` at the next `durable` input that covers this record. Actions run in the order in which they were added. */
  onceDurable(record: RecordNumber, action: () => void): void {
    this.#awaited.push({ record, action });
  }

  recordsDurable(through: RecordNumber): void {
    while (this.#awaited.count > 0 && this.#awaited.peek().record <= through) this.#awaited.take().action();
  }

  loaded(ticket: Ticket, run: Run | undefined): void {
    const then = this.#loads.get(ticket);
    this.#loads.delete(ticket);
    then?.(run);
  }

  /** The number that a record has in the journal. */
  inJournal(record: number): RecordNumber {
    return (record + this.recordsBefore) as RecordNumber;
  }

  /** The first checkpoint at or after `index`. Undefined: none is known yet. */
  abstract checkpointFrom(index: LogIndex): LogIndex | undefined;
}

/** Reports a new role, term or leader. */
export function reportLeadership(state: MemberState, { role, term, leader }: Leadership): void {
  const { reported, out } = state;
  if (role === reported.role && term === reported.term && leader === reported.leader) return;
  assert(term >= reported.term, "R2: terms only rise");
  state.reported = { role, term, leader };
  out.events.push({ kind: "role", role, term, ...(leader !== undefined && { leader }) });
}

/** Answers the reads whose index has been applied. */
export function releaseReads({ confirmedReads, delivery, out }: MemberState): void {
  let released = 0;
  while (released < confirmedReads.length && confirmedReads[released]!.index <= delivery.applied) {
    out.events.push({ kind: "readable", ticket: confirmedReads[released]!.ticket });
    released += 1;
  }
  if (released > 0) confirmedReads.splice(0, released);
}
