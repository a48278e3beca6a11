/** The gateway to a group that this process hosts. */
import type { QuorateError } from "../core/errors.ts";
import type { GroupName } from "../core/ids.ts";
import { NumberTable } from "../core/number-table.ts";
import type { Order } from "../driver/orders.ts";
import type { Scheduler } from "../driver/world.ts";
import { answerIndex } from "../state/index.ts";
import {
  anyQuestion,
  type Cancel,
  deniedError,
  type Lost,
  type GroupStatus,
  type NowResult,
  type OrderOutcome,
  type ProposeOptions,
  type StatusForm,
  type StatusResult,
} from "../net/gateway.ts";
import { AskingGateway, type Results } from "../net/asking-gateway.ts";
import type { HubRequest, Questions } from "../net/requests.ts";
import { answers, ifAllowed, type RequestHandler } from "./answers.ts";
import type { GroupHub } from "./group-hub.ts";
import type { Subscriber } from "./subscribers.ts";
import { type ClientId, clientIds } from "../state/access.ts";

export class LocalGateway extends AskingGateway implements Subscriber {
  readonly group: GroupName;
  readonly client: ClientId;
  #hub: GroupHub;
  readonly #scheduler: Scheduler;
  #leave: Cancel;
  /** Calls in progress, each with a function that ends it as lost. */
  readonly #calls = new NumberTable<() => void>();
  readonly #loseCalls = (): void => {
    const calls = this.#calls.toArray();
    this.#calls.clear();
    for (const lose of calls) lose();
  };
  #lastCall = 0;
  #closed = false;

  /** `client`: whose rights apply. Default: the program that hosts the agent, which may do everything. */
  constructor(hub: GroupHub, scheduler: Scheduler, client: ClientId = clientIds.agent) {
    super();
    this.client = client;
    this.group = hub.name;
    this.#hub = hub;
    this.#scheduler = scheduler;
    this.#leave = hub.subscribe(this);
    if (hub.problem !== undefined) scheduler.soon(() => this.closed(hub.problem));
  }

  /** Switches to the hub under which the group has started. Callers retry their open requests. */
  moveTo(hub: GroupHub): void {
    if (this.#closed) return;
    this.#leave();
    this.#hub = hub;
    this.#leave = hub.subscribe(this);
    this.#loseCalls();
    this.statusChanged();
    this.interrupted();
  }

  propose(commands: readonly Uint8Array[], options?: ProposeOptions): void {
    if (!this.#closed) this.#hub.propose(this, commands, options);
  }

  ask<Kind extends HubRequest>(
    kind: Kind,
    question: Questions[Kind],
    done: (result: Results[Kind]) => void,
  ): Cancel {
    const answer = answers[kind] as RequestHandler<Kind>;
    return this.#call<Results[Kind]>(done, (settle) => {
      const begin = (): Cancel | undefined => answer(this.#hub, question, settle, () => {}, this.client);
      return ifAllowed(this.#hub, this.client, kind, question, begin, (why) => settle(denial(why)));
    });
  }

  /** An order that is given here is passed on to the leader, wherever that is. */
  override order(order: Order, done: (result: OrderOutcome) => void): Cancel {
    return this.#call(done, (settle) => {
      const begin = (): undefined => {
        this.#hub.orderAnywhere(order, settle);
      };
      if (this.client === clientIds.agent) return begin();
      // The leader sees the order as this agent's own, so we must check it against current roles.
      return this.#hub.catchUp((isCurrent) => {
        if (isCurrent)
          return ifAllowed(this.#hub, this.client, "order", order, begin, (why) => settle(denial(why)));
        settle({ kind: "notLeader" });
        return undefined;
      });
    });
  }

  status(form?: StatusForm): GroupStatus | undefined {
    return this.#hub.status(form);
  }

  isMember(): boolean | undefined {
    return this.#hub.isMember;
  }

  refreshStatus(done: (result: StatusResult) => void, form?: StatusForm): Cancel {
    return this.#call(done, (settle) => {
      this.#scheduler.soon(() => {
        const status = this.status(form);
        settle(status === undefined ? { kind: "lost" } : { kind: "status", status });
      });
      return undefined;
    });
  }

  now(done: (result: NowResult) => void): Cancel {
    const { appliedIndex: applied, lastBefore } = this.#hub;
    if (applied < lastBefore) {
      // The tail of the recovered log may never commit, so ask the group.
      return this.query(anyQuestion, "linearizable", (result) => {
        // There may be no leader yet. Once there is one, this agent may have applied entries that were proposed after the call.
        if (result.kind !== "reply") done({ kind: "lost", indexMax: lastBefore });
        else done({ kind: "now", index: Math.min(answerIndex(result.bytes), lastBefore) });
      });
    }
    return this.#call(done, (settle) => {
      this.#scheduler.soon(() => settle({ kind: "now", index: applied }));
      return undefined;
    });
  }

  /** There is no connection that could fail, but the local member may have stopped. */
  problem(): QuorateError | undefined {
    return this.#hub.problem;
  }

  close(): void {
    this.closed();
  }

  // ── events from the hub ──

  statusChanged(): void {
    const { problem } = this.#hub;
    if (problem !== undefined) {
      this.closed(problem);
      return;
    }
    const status = this.status();
    if (status !== undefined) for (const listener of this.listeners) listener.statusChanged(status);
  }

  closed(error?: QuorateError): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#leave();
    const listeners = [...this.listeners];
    this.listeners.clear();
    this.#scheduler.soon(() => {
      // Settle the calls only now, so that callers can still cancel them after closing.
      this.#loseCalls();
      for (const listener of listeners) listener.closed(error);
    });
  }

  // ── inside ──

  /** `begin` returns a cancel function, if there is one. `done` is called at most once. */
  #call<R>(
    done: (result: R | Lost) => void,
    begin: (settle: (result: R | Lost) => void) => Cancel | undefined,
  ): Cancel {
    this.#lastCall += 1;
    const number = this.#lastCall;
    this.#calls.add(number, () => {
      takeBack?.();
      done({ kind: "lost" });
    });
    if (this.#closed) this.#scheduler.soon(this.#loseCalls);
    const settle = (result: R | Lost): void => {
      if (this.#calls.delete(number) !== undefined) done(result);
    };
    const takeBack = this.#closed ? undefined : begin(settle);
    return () => {
      if (this.#calls.delete(number) !== undefined) takeBack?.();
    };
  }
}

function denial(why: string): Lost {
  return { kind: "lost", denied: deniedError(why) };
}
