/** Queries to the state. Local ones are answered in the next turn, linearizable ones once the core confirms them. */
import { assert } from "../core/assert.ts";
import type { Refusal } from "../core/boundary.ts";
import { emptyBytes } from "../core/bytes.ts";
import type { Ticket } from "../core/ids.ts";
import { NumberTable } from "../core/number-table.ts";
import { pushAll } from "../core/push-all.ts";
import { Queue } from "../core/queue.ts";
import type { AppliedState, QueryAnswer } from "./hosted.ts";
import { stepSlice } from "./time-slice.ts";
import type { Clock } from "./world.ts";

interface Query {
  question: Uint8Array;
  /** Undefined once it is cancelled. */
  done: ((answer: QueryAnswer) => void) | undefined;
}

/** A thousand large or slow replies in one turn would hold up the heartbeats for seconds. */
const batchBytesMax = 512 * 1024;

export class Queries {
  readonly #state: AppliedState;
  readonly #clock: Clock;
  #local: Query[] = [];
  /** Not yet passed to the core. */
  #new: Query[] = [];
  readonly #ticketed = new NumberTable<Query[]>();
  /** Those that did not fit into their batch. A later state has all that they must see. Newer batches don't wait for them. */
  readonly #deferred = new Queue<Query>();

  constructor(state: AppliedState, clock: Clock) {
    this.#clock = clock;
    this.#state = state;
  }

  /** Some can be answered without the core. */
  get hasReady(): boolean {
    return this.#local.length + this.#deferred.count > 0;
  }

  get hasNew(): boolean {
    return this.#new.length > 0;
  }

  /** Returns a function that cancels it. */
  add(question: Uint8Array, at: "linearizable" | "local", done: (answer: QueryAnswer) => void): () => void {
    const query: Query = { question, done };
    (at === "local" ? this.#local : this.#new).push(query);
    return () => {
      query.question = emptyBytes;
      query.done = undefined;
    };
  }

  answerReady(): void {
    const hasRoomAfter = batchBudget(this.#clock);
    for (let hasRoom = true; hasRoom && this.#deferred.count > 0;)
      hasRoom = hasRoomAfter(this.#reply(this.#deferred.take()));
    const queries = this.#local;
    this.#local = [];
    this.#answer(queries);
  }

  /** One ticket covers all new queries. The core may return the same one in several turns. */
  ticketed(ticket: Ticket): void {
    const before = this.#ticketed.get(ticket);
    if (before === undefined) this.#ticketed.add(ticket, this.#new);
    else pushAll(before, this.#new);
    this.#new = [];
  }

  refuseNew(refusal: Refusal): void {
    const queries = this.#new;
    this.#new = [];
    refuse(queries, refusal);
  }

  readable(ticket: Ticket, isTurnLong: boolean): void {
    const queries = this.#settle(ticket);
    if (isTurnLong) for (const query of queries) this.#deferred.push(query);
    else this.#answer(queries);
  }

  readRefused(ticket: Ticket, refusal: Refusal): void {
    refuse(this.#settle(ticket), refusal);
  }

  /** Refuses every waiting query. */
  refuseAll(refusal: Refusal): void {
    const queries = [...this.#local, ...this.#new, ...this.#ticketed.toArray().flat()];
    this.#local = [];
    this.#new = [];
    this.#ticketed.clear();
    while (this.#deferred.count > 0) queries.push(this.#deferred.take());
    refuse(queries, refusal);
  }

  #settle(ticket: Ticket): Query[] {
    const queries = this.#ticketed.delete(ticket);
    assert(queries !== undefined, "a core settles only tickets that it gave, and each once");
    return queries;
  }

  #answer(queries: readonly Query[]): void {
    const hasRoomAfter = batchBudget(this.#clock);
    let hasRoom = true;
    for (const query of queries) {
      if (hasRoom) hasRoom = hasRoomAfter(this.#reply(query));
      else this.#deferred.push(query);
    }
  }

  /** Returns the size of the reply. */
  #reply({ question, done }: Query): number {
    if (done === undefined) return 0;
    const bytes = this.#state.query(question);
    done({ kind: "reply", bytes });
    return bytes.length;
  }
}

/** The returned function counts a reply, and says whether the batch has bytes and time for another. */
function batchBudget(clock: Clock): (replyBytes: number) => boolean {
  const isTimeOver = stepSlice(clock);
  let bytes = 0;
  return (replyBytes) => (bytes += replyBytes) < batchBytesMax && !isTimeOver();
}

function refuse(queries: readonly Query[], refusal: Refusal): void {
  for (const { done } of queries) done?.({ kind: "refused", refusal });
}
