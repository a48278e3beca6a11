/** One gateway for all handles of a group. Programs may open a handle for each request, so a new one must not search for an agent again. */
import { entrySession } from "../core/entry.ts";
import type { QuorateError } from "../core/errors.ts";
import type { GroupName } from "../core/ids.ts";
import type { Order } from "../driver/orders.ts";
import { AskingGateway, type Results } from "../net/asking-gateway.ts";
import {
  statusKey,
  type Gateway,
  type Cancel,
  type GroupStatus,
  type NowResult,
  type OrderOutcome,
  type ProposeOptions,
  type QueryResult,
  type StatusForm,
  type StatusResult,
} from "../net/gateway.ts";
import type { HubRequest, Questions, ReadAt } from "../net/requests.ts";
import { SessionRoutes } from "./session-routes.ts";

/** A new handle asks for the status if it is older than this. Agents push only changes of leader and members. */
const statusAgeMsMax = 100;
/** In an outage, new handles begin at most one search in this time. */
const youngMsMax = 500;

export class SharedGateway {
  readonly #inner: AskingGateway;
  readonly #views = new SessionRoutes<GatewayView>();
  readonly #onClose: () => void;
  readonly #openedAtMs = performance.now();
  #statusAtMs = this.#openedAtMs;

  /** Closes `inner` with the last view. `onClose` is called then, or when `inner` closes by itself. */
  constructor(inner: AskingGateway, onClose: () => void) {
    this.#inner = inner;
    this.#onClose = onClose;
    const views = this.#views;
    let toldKey = "";
    inner.listen({
      answered(session, sequence, answer) {
        for (const view of views.of(session)) {
          // A session is opened under a nonce, which is of no use after that.
          if (sequence === 0) views.forget(view, session);
          view.answered(session, sequence, answer);
        }
      },
      refused(session, sequence, refusal) {
        for (const view of views.of(session)) view.refused(session, sequence, refusal);
      },
      progressed(session, sequence, state) {
        for (const view of views.of(session)) view.progressed(session, sequence, state);
      },
      interrupted() {
        for (const view of views) view.interrupted();
      },
      clusterChanged() {
        for (const view of views) view.clusterChanged();
      },
      statusChanged(status) {
        // Each refresh comes here, and there may be thousands of views.
        if (statusKey(status) === toldKey) return;
        toldKey = statusKey(status);
        for (const view of views) view.statusChanged(status);
      },
      closed(error) {
        for (const view of views) view.close(error);
      },
    });
  }

  /**
   * False once it has reached no agent for a while: a new gateway tries at once, and skips a silent agent sooner. A young one is
   * shared anyway, because a search for each of 190 handles a second takes a whole core.
   */
  get takesHandles(): boolean {
    return this.#inner.problem() === undefined || performance.now() - this.#openedAtMs < youngMsMax;
  }

  /** The gateway of one handle. The handle must cancel its own questions before it closes the view. */
  view(): AskingGateway {
    const nowMs = performance.now();
    if (nowMs - this.#statusAtMs > statusAgeMsMax) {
      this.#statusAtMs = nowMs;
      this.#inner.refreshStatus(() => {}, "brief");
    }
    const view = new GatewayView(this.#inner, this.#views, this.#onClose);
    this.#views.add(view);
    return view;
  }
}

class GatewayView extends AskingGateway {
  readonly group: GroupName;
  readonly #inner: AskingGateway & Gateway;
  readonly #views: SessionRoutes<GatewayView>;
  readonly #onLastClose: () => void;
  #isClosed = false;

  constructor(inner: AskingGateway, views: SessionRoutes<GatewayView>, onLastClose: () => void) {
    super();
    this.group = inner.group;
    this.#inner = inner;
    this.#views = views;
    this.#onLastClose = onLastClose;
  }

  get cluster(): string | undefined {
    return this.#inner.cluster;
  }

  get prefersParts(): boolean {
    return this.#inner.prefersParts === true;
  }

  propose(commands: readonly Uint8Array[], options?: ProposeOptions): void {
    if (this.#isClosed) return;
    let before: number | undefined;
    for (const command of commands) {
      const session = entrySession(command, 0);
      if (session !== before) this.#views.sends(this, session);
      before = session;
    }
    this.#inner.propose(commands, options);
  }

  flush(): void {
    this.#inner.flush?.();
  }

  forgetSession(session: number): void {
    this.#views.forget(this, session);
  }

  ask<Kind extends HubRequest>(
    kind: Kind,
    question: Questions[Kind],
    done: (result: Results[Kind]) => void,
  ): Cancel {
    return this.#inner.ask(kind, question, done);
  }

  override query(question: Uint8Array, at: ReadAt, done: (result: QueryResult) => void): Cancel {
    return this.#inner.query(question, at, done);
  }

  override order(order: Order, done: (result: OrderOutcome) => void): Cancel {
    return this.#inner.order(order, done);
  }

  status(form?: StatusForm): GroupStatus | undefined {
    return this.#inner.status(form);
  }

  refreshStatus(done: (result: StatusResult) => void, form?: StatusForm): Cancel {
    return this.#inner.refreshStatus(done, form);
  }

  isMember(): boolean | undefined {
    return this.#inner.isMember?.();
  }

  now(done: (result: NowResult) => void): Cancel {
    return this.#inner.now(done);
  }

  problem(): QuorateError | undefined {
    return this.#inner.problem();
  }

  statusChanged(status: GroupStatus): void {
    for (const listener of this.listeners) listener.statusChanged(status);
  }

  close(error?: QuorateError): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#views.delete(this);
    if (this.#views.size === 0) {
      this.#onLastClose();
      this.#inner.close();
    }
    for (const listener of this.listeners) listener.closed(error);
  }
}
