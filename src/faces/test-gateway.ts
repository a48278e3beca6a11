import type { Refusal } from "../core/boundary.ts";
import type { ProgressState } from "../core/decision.ts";
import { writeUint53 } from "../core/bytes.ts";
import { entryKind, entryPayload, entrySequence, entrySession, entryUnsettled } from "../core/entry.ts";
import type { QuorateError } from "../core/errors.ts";
import { groupName, type GroupName } from "../core/ids.ts";
import type { Order } from "../driver/orders.ts";
import { AskingGateway, type Results } from "../net/asking-gateway.ts";
import type {
  CampaignResult,
  ChangesResult,
  EntriesResult,
  GroupStatus,
  NowResult,
  OrderOutcome,
  ProposeOptions,
  QueryResult,
  StatusResult,
} from "../net/gateway.ts";
import type { HubRequest, Questions } from "../net/requests.ts";
import { decodeCommandEnvelope, encodeAnswer, type AnswerStatus } from "../state/index.ts";

/** The commands of one `propose` call that have not arrived yet. */
export interface Batch {
  readonly commands: readonly Uint8Array[];
  readonly onlyAsLeader: boolean;
  readonly tracked: boolean;
}

/** A command that was applied. */
export interface Applied {
  readonly session: number;
  readonly sequence: number;
  readonly machine: string;
  readonly requestId: string;
  readonly text: string;
  readonly unsettled: number;
}

interface SessionModel {
  last: number;
  readonly answers: Map<number, Uint8Array>;
}

interface Asked<R> {
  readonly question: Uint8Array;
  readonly at: string;
  readonly done: (result: R) => void;
}

/**
 * A gateway to a simulated group, controlled by the test. Each batch waits in `inFlight` until the test delivers,
 * loses, repeats or refuses it. The session table is a small model of its own, so that it can disagree with the real
 * one.
 */
export class FakeGateway extends AskingGateway {
  prefersParts = true;
  readonly group: GroupName = groupName("fake");
  inFlight: Batch[] = [];
  readonly applied: Applied[] = [];
  readonly queries: Asked<QueryResult>[] = [];
  readonly campaigns: ((result: CampaignResult) => void)[] = [];
  readonly orders: { order: Order; done: (result: OrderOutcome) => void }[] = [];
  readonly changePolls: { filter: Uint8Array; from: number; done: (result: ChangesResult) => void }[] = [];
  readonly entryPolls: { from: number; done: (result: EntriesResult) => void }[] = [];
  currentStatus: GroupStatus | undefined = fakeStatus();
  /** Pending `now` requests. */
  readonly nows: ((result: NowResult) => void)[] = [];
  currentProblem: QuorateError | undefined;
  /** While true, all answers are lost. */
  losesAnswers = false;
  proposals = 0;
  /** Commands that were repeated on the way: a refusal of one copy says nothing about the other. */
  readonly repeated = new Set<Uint8Array>();
  closed = false;
  #index = 0;
  readonly #sessions = new Map<number, SessionModel>();
  readonly #nonces = new Map<number, number>();
  readonly #requestIds = new Map<string, Uint8Array>();

  propose(commands: readonly Uint8Array[], options: ProposeOptions = {}): void {
    this.proposals += 1;
    const { onlyAsLeader = false, tracked = false } = options;
    this.inFlight.push({ commands, onlyAsLeader, tracked });
  }

  /** Requests wait until the test answers them. */
  ask<Kind extends HubRequest>(
    kind: Kind,
    question: Questions[Kind],
    done: (result: Results[Kind]) => void,
  ): () => void {
    const lists: Readonly<Record<string, unknown[]>> = {
      query: this.queries,
      changes: this.changePolls,
      entries: this.entryPolls,
      campaign: this.campaigns,
      order: this.orders,
    };
    const list = lists[kind];
    if (list === undefined) throw new Error("this group signs nothing");
    const entry =
      kind === "campaign" ? done : kind === "order" ? { order: question, done } : { ...question, done };
    list.push(entry);
    return () => remove(list, entry);
  }

  status(): GroupStatus | undefined {
    return this.currentStatus;
  }

  refreshStatus(done: (result: StatusResult) => void): () => void {
    const status = this.currentStatus;
    queueMicrotask(() => done(status === undefined ? { kind: "lost" } : { kind: "status", status }));
    return () => {};
  }

  now(done: (result: NowResult) => void): () => void {
    this.nows.push(done);
    return () => remove(this.nows, done);
  }

  problem(): QuorateError | undefined {
    return this.currentProblem;
  }

  close(): void {
    this.closed = true;
  }

  // ── controls for tests ──

  setStatus(change: Partial<GroupStatus> & { noLeader?: boolean }): void {
    const { noLeader, ...rest } = change;
    const { leader, ...others } = this.currentStatus ?? fakeStatus();
    const kept = noLeader === true || leader === undefined ? {} : { leader };
    this.currentStatus = { ...others, ...kept, ...rest };
    for (const listener of this.listeners) listener.statusChanged(this.currentStatus);
  }

  fail(error?: QuorateError): void {
    for (const listener of this.listeners) listener.closed(error);
  }

  /** Delivers the batch at this position and applies it. */
  deliver(place = 0): void {
    const [batch] = this.inFlight.splice(place, 1);
    for (const command of batch?.commands ?? []) this.apply(command);
  }

  deliverAll(): void {
    while (this.inFlight.length > 0) this.deliver();
  }

  lose(place = 0): void {
    this.inFlight.splice(place, 1);
  }

  repeat(place = 0): void {
    const batch = this.inFlight[place];
    if (batch === undefined) return;
    this.inFlight.push(batch);
    for (const command of batch.commands) this.repeated.add(command);
  }

  /** Splits the batch, so that its second half arrives first. */
  tear(place = 0): void {
    const [batch] = this.inFlight.splice(place, 1);
    if (batch === undefined) return;
    const middle = Math.floor(batch.commands.length / 2);
    this.inFlight.push({ ...batch, commands: batch.commands.slice(middle) });
    this.inFlight.push({ ...batch, commands: batch.commands.slice(0, middle) });
  }

  refuse(refusal: Refusal, place = 0, keep = 0): void {
    const [batch] = this.inFlight.splice(place, 1);
    for (const [position, command] of (batch?.commands ?? []).entries()) {
      if (position < keep) this.apply(command);
      else this.refused(entrySession(command, 0), entrySequence(command, 0), refusal);
    }
  }

  /** Reports this state for all tracked commands of the batch at this position. */
  progress(state: ProgressState, place = 0): void {
    const batch = this.inFlight[place];
    if (batch?.tracked !== true) return;
    for (const command of batch.commands)
      this.progressed(entrySession(command, 0), entrySequence(command, 0), state);
  }

  /** Closes all sessions, as a group does that has too many. */
  expireSessions(): void {
    this.#sessions.clear();
    this.#nonces.clear();
  }

  apply(command: Uint8Array): void {
    this.#index += 1;
    const session = entrySession(command, 0);
    const sequence = entrySequence(command, 0);
    const kind = entryKind(command, 0);
    if (kind === "openSession") this.#open(session);
    else if (kind === "closeSession") this.#sessions.delete(session);
    else this.#answer(session, sequence, this.#command(command, session, sequence));
  }

  #open(nonce: number): void {
    const number = this.#nonces.getOrInsertComputed(nonce, () => this.#index);
    if (!this.#sessions.has(number)) this.#sessions.set(number, { last: 0, answers: new Map() });
    const body = new Uint8Array(8);
    writeUint53(body, 0, number);
    this.#answer(nonce, 0, encodeAnswer("answered", this.#index, body));
  }

  #command(command: Uint8Array, session: number, sequence: number): Uint8Array {
    const table = this.#sessions.get(session);
    if (table === undefined) return encodeAnswer("sessionExpired", this.#index);
    if (sequence > table.last + 1) {
      const body = new Uint8Array(8);
      writeUint53(body, 0, table.last + 1);
      return encodeAnswer("outOfOrder", this.#index, body);
    }
    if (sequence <= table.last) {
      return table.answers.get(sequence) ?? encodeAnswer("forgotten", this.#index);
    }
    const { machine, requestId, command: bytes } = decodeCommandEnvelope(entryPayload(command, 0));
    const unsettled = entryUnsettled(command, 0);
    const first = requestId === "" ? undefined : this.#requestIds.get(requestId);
    const answer = first ?? this.#take(machine, bytes, { session, sequence, machine, requestId, unsettled });
    if (requestId !== "") this.#requestIds.set(requestId, answer);
    table.last = sequence;
    table.answers.set(sequence, answer);
    for (const old of table.answers.keys()) if (old <= sequence - unsettled) table.answers.delete(old);
    return answer;
  }

  #take(machine: string, bytes: Uint8Array, about: Omit<Applied, "text">): Uint8Array {
    const text = new TextDecoder().decode(bytes);
    let status: AnswerStatus = "answered";
    if (machine === "" && bytes.byteLength === 0) status = "rejected";
    else if (machine === "unknown") return encodeAnswer("unknownMachine", this.#index);
    else if (text.startsWith("throw")) status = "rejected";
    else this.applied.push({ ...about, text });
    return encodeAnswer(status, this.#index, bytes);
  }

  #answer(session: number, sequence: number, answer: Uint8Array): void {
    if (!this.losesAnswers) this.answered(session, sequence, answer);
  }
}

function fakeStatus(): GroupStatus {
  return {
    mechanism: "raft",
    group: "fake",
    self: "a",
    role: "leader",
    term: 1,
    leader: "a",
    members: ["a"],
    learners: [],
    last: 0,
    committed: 0,
    applied: 0,
    lagMs: 0,
    digest: "",
    peers: [],
  };
}

function remove<T>(items: T[], item: T): void {
  const place = items.indexOf(item);
  if (place >= 0) items.splice(place, 1);
}
