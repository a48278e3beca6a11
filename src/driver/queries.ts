/** Queries to the state. Local ones are answered in the next turn, linearizable ones once the core confirms them. */
import { assert } from "../core/assert.ts";
import type { Refusal } from "../core/boundary.ts";
import type { Ticket } from "../core/ids.ts";
import { NumberTable } from "../core/number-table.ts";
import { pushAll } from "../core/push-all.ts";
import type { AppliedState, QueryAnswer } from "./hosted.ts";

interface Query {
  readonly question: Uint8Array;
  readonly done: (answer: QueryAnswer) => void;
}

export class Queries {
  readonly #state: AppliedState;
  #local: Query[] = [];
  /** Not yet passed to the core. */
  #new: Query[] = [];
  readonly #ticketed = new NumberTable<Query[]>();

  constructor(state: AppliedState) {
    this.#state = state;
  }

  get hasLocal(): boolean {
    return this.#local.length > 0;
  }

  get hasNew(): boolean {
    return this.#new.length > 0;
  }

  add(question: Uint8Array, at: "linearizable" | "local", done: (answer: QueryAnswer) => void): void {
    (at === "local" ? this.#local : this.#new).push({ question, done });
  }

  answerLocal(): void {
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

  readable(ticket: Ticket): void {
    this.#answer(this.#settle(ticket));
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
    refuse(queries, refusal);
  }

  #settle(ticket: Ticket): Query[] {
    const queries = this.#ticketed.delete(ticket);
    assert(queries !== undefined, "a core settles only tickets that it gave, and each once");
    return queries;
  }

  #answer(queries: readonly Query[]): void {
    for (const { question, done } of queries) done({ kind: "reply", bytes: this.#state.query(question) });
  }
}

function refuse(queries: readonly Query[], refusal: Refusal): void {
  for (const { done } of queries) done({ kind: "refused", refusal });
}
