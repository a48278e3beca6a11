/**
 * Base class of all gateways: keeps the listeners, and sends every request through the subclass's `ask`.
 */
import type { Refusal } from "../core/boundary.ts";
import type { ProgressState } from "../core/decision.ts";
import type { QuorateError } from "../core/errors.ts";
import type { GroupName } from "../core/ids.ts";
import type { Order } from "../driver/orders.ts";
import type {
  CampaignResult,
  Cancel,
  CertificateResult,
  ChangesResult,
  EntriesResult,
  Gateway,
  GatewayListener,
  GroupStatus,
  Lost,
  NowResult,
  OrderOutcome,
  ProposeOptions,
  QueryResult,
  StatusForm,
  StatusResult,
} from "./gateway.ts";
import type { Answers, HubRequest, Questions } from "./requests.ts";

/** Every agent knows these questions. For the others, its program may be too old. */
type RequestKnownToAll = "query" | "changes" | "entries" | "campaign";

/** What a caller is told: the agent's answer, or that none came. */
export type Results = {
  readonly [Kind in HubRequest]:
    | Answers[Kind]
    | Lost
    | (Kind extends RequestKnownToAll ? never : { readonly kind: "tooOld" });
};

export abstract class AskingGateway implements Gateway {
  protected readonly listeners: Set<GatewayListener> = new Set();
  abstract readonly group: GroupName;
  abstract propose(commands: readonly Uint8Array[], options?: ProposeOptions): void;
  abstract status(form?: StatusForm): GroupStatus | undefined;
  abstract refreshStatus(done: (result: StatusResult) => void, form?: StatusForm): Cancel;
  abstract now(done: (result: NowResult) => void): Cancel;
  abstract problem(): QuorateError | undefined;
  abstract close(): void;

  /** `done` is called at most once, later, and never after a cancel. */
  abstract ask<Kind extends HubRequest>(
    kind: Kind,
    question: Questions[Kind],
    done: (result: Results[Kind]) => void,
  ): Cancel;

  listen(listener: GatewayListener): Cancel {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  answered(session: number, sequence: number, answer: Uint8Array): void {
    for (const listener of this.listeners) listener.answered(session, sequence, answer);
  }

  refused(session: number, sequence: number, refusal: Refusal): void {
    for (const listener of this.listeners) listener.refused(session, sequence, refusal);
  }

  progressed(session: number, sequence: number, state: ProgressState): void {
    for (const listener of this.listeners) listener.progressed(session, sequence, state);
  }

  interrupted(): void {
    for (const listener of this.listeners) listener.interrupted();
  }

  clusterChanged(): void {
    for (const listener of this.listeners) listener.clusterChanged?.();
  }

  // ── shorthands for `ask`, kept for compatibility; a new question needs none ──

  query(question: Uint8Array, at: "linearizable" | "local", done: (result: QueryResult) => void): Cancel {
    return this.ask("query", { question, at }, done);
  }

  changes(filter: Uint8Array, from: number, done: (result: ChangesResult) => void): Cancel {
    return this.ask("changes", { filter, from }, done);
  }

  entries(from: number, done: (result: EntriesResult) => void): Cancel {
    return this.ask("entries", { from }, done);
  }

  certificate(index: number, done: (result: CertificateResult) => void): Cancel {
    return this.ask("certificate", { index }, done);
  }

  campaign(done: (result: CampaignResult) => void): Cancel {
    return this.ask("campaign", undefined, done);
  }

  order(order: Order, done: (result: OrderOutcome) => void): Cancel {
    return this.ask("order", order, done);
  }
}
