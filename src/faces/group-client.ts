/**
 * What a handle uses to talk to one group: a session for commands, `questions` for reads, and one list of waiting
 * calls. It listens to the gateway and passes its events on.
 */
import type { QuorateError } from "../core/errors.ts";
import { NumberTable } from "../core/number-table.ts";
import type { GatewayListener } from "../net/gateway.ts";
import type { AskingGateway } from "../net/asking-gateway.ts";
import { closedError } from "./call.ts";
import { nodeFaceClock, type FaceClock } from "../platform/face-clock.ts";
import { Checks } from "./checks.ts";
import { LastSeen } from "./session/last-seen.ts";
import { QuestionSender } from "./session/questions.ts";
import { SessionClient } from "./session/session-client.ts";
import { Siblings } from "./siblings.ts";
import { Waiters } from "./waiters.ts";
import { newSigner, type Signer } from "../platform/cryptography.ts";

/** How long closing a handle waits for the group. */
const closingMsMax = 1000;

export interface GroupClientOptions {
  readonly gateway: AskingGateway;
  readonly proposer: string;
  /** Signs statements and ballots. Default: a key that lasts as long as this client. */
  readonly signer?: Signer | undefined;
  /** Default: this client shares nothing. */
  readonly siblings?: Siblings;
  readonly clock?: FaceClock;
  /**
   * Keeps the process alive: called when the first call begins to wait. The function that it returns is called when the
   * last one has ended.
   */
  readonly hold?: () => () => void;
  readonly onClose?: () => void;
}

export class GroupClient {
  readonly weak: WeakRef<GroupClient> = new WeakRef(this);
  readonly gateway: AskingGateway;
  readonly proposer: string;
  readonly clock: FaceClock;
  readonly checks: Checks;
  readonly waiters: Waiters;
  readonly session: SessionClient;
  readonly questions: QuestionSender;
  readonly lastSeen: LastSeen = new LastSeen();
  readonly hasOwnKey: boolean;
  readonly siblings: Siblings;
  /** The number of the last statement or ballot that this client signed. */
  lastNumber = 0;
  /** How often another cluster has replaced the client's own. Leases and log positions belong to one cluster. */
  clusterChanges = 0;
  #signer: Signer | undefined;
  readonly #listeners = new Set<() => void>();
  readonly #stopListening: () => void;
  readonly #onClose: () => void;
  /** Not a `Set`, because each lock adds and cancels three tasks: see `NumberTable`. */
  readonly #closingTasks = new NumberTable<() => Promise<unknown>>();
  #closingTaskCount = 0;
  #closing: AbortController | undefined;
  #actions: Set<Promise<void>> | undefined;
  #refused: (() => void)[] | undefined;
  #isClosing = false;
  #closed: QuorateError | undefined;

  constructor(options: GroupClientOptions) {
    this.gateway = options.gateway;
    this.clock = options.clock ?? nodeFaceClock;
    this.checks = new Checks(this.clock);
    this.waiters = new Waiters(this.clock, options.hold, this.weak);
    this.proposer = options.proposer;
    this.#signer = options.signer;
    this.hasOwnKey = options.signer !== undefined;
    const { gateway, clock, waiters, lastSeen, proposer } = this;
    this.siblings = options.siblings ?? new Siblings(clock.unique());
    this.session = new SessionClient({
      gateway,
      clock,
      waiters,
      lastSeen,
      proposer,
      newRequestId: this.siblings.newRequestId.bind(this.siblings),
      budget: this.siblings.budget,
      pool: options.siblings?.sessions,
    });
    this.questions = new QuestionSender(gateway, clock, waiters, lastSeen);
    this.#onClose = options.onClose ?? (() => {});
    this.#stopListening = gateway.listen(listenerFor(this.weak, this.session, this.#listeners));
  }

  get signer(): Signer {
    return (this.#signer ??= newSigner());
  }

  /** The reason why it is closed; undefined while it is open. */
  get closedBecause(): QuorateError | undefined {
    return this.#closed;
  }

  /** It has begun to close gracefully, so it must not ask for a further lease, gate or task. */
  get isClosing(): boolean {
    return this.#isClosing;
  }

  /** Rejects with `CLOSED`, but only once the client has closed. Otherwise a caller's retry loop would starve the closing. */
  async refuse(): Promise<never> {
    if (this.#closed === undefined)
      await new Promise<void>((resolve) => (this.#refused ??= []).push(resolve));
    throw closedError();
  }

  /** Aborts when a closing client begins to give back its leases and tasks. */
  get closing(): AbortSignal {
    return (this.#closing ??= new AbortController()).signal;
  }

  newRequestId(): string {
    return this.siblings.newRequestId();
  }

  /** Calls back after each change of the status. Returns a function that unsubscribes. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Runs `task` when the client closes gracefully. Returns a function that cancels this. */
  beforeClosing(task: () => Promise<unknown>): () => void {
    this.#closingTaskCount += 1;
    const number = this.#closingTaskCount;
    this.#closingTasks.add(number, task);
    this.session.isPinned = true;
    return () => {
      this.#closingTasks.delete(number);
      this.session.isPinned = this.#closingTasks.count > 0;
    };
  }

  /** Waits for `work`, which must not reject. If the client closes in the meantime, it waits for it too. */
  finishBeforeClosing(work: Promise<unknown>): Promise<void> {
    return work.then(this.beforeClosing(() => work));
  }

  /** For the action of a gate. Until the result is disposed, a client that closes keeps its leases and tasks, which may guard the action. */
  delayClosing(): Disposable {
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const actions = (this.#actions ??= new Set()).add(ended);
    void ended.then(() => actions.delete(ended));
    return { [Symbol.dispose]: end };
  }

  /**
   * Like `finishBeforeClosing`, but waits for at most `closingMsMax`, and not at all if no agent can be reached. So if the
   * process ends right after this call, the group has usually received the command.
   */
  async waitBriefly(work: Promise<unknown>): Promise<void> {
    const finished = this.finishBeforeClosing(work);
    if (this.gateway.problem() === undefined) await this.#waitOrTimeOut(finished);
  }

  /** Waits for the actions of gates, then gives back leases and tasks, each for at most `closingMsMax`. Then closes. */
  async closeGracefully(): Promise<void> {
    this.#isClosing = true;
    const actions = [...(this.#actions ?? [])];
    if (actions.length > 0) await this.#waitOrTimeOut(Promise.all(actions));
    const tasks = this.#closingTasks.toArray();
    this.#closing?.abort();
    if (tasks.length > 0) await this.#waitOrTimeOut(Promise.all(tasks.map(async (task) => task())));
    this.close();
    // A lease that was granted in the meantime would keep its timer, and so this client, until it expires.
    void Promise.allSettled(this.#closingTasks.toArray().map(async (task) => task()));
  }

  async #waitOrTimeOut(work: Promise<unknown>): Promise<void> {
    const { promise: timeOut, resolve } = Promise.withResolvers<void>();
    const timer = this.clock.after(closingMsMax, resolve);
    timer.ref();
    await Promise.race([timeOut, work]);
    timer.clear();
  }

  /** Rejects all calls that wait. Idempotent. */
  close(): void {
    if (this.#closed !== undefined) return;
    this.#end(closedError());
    this.#stopListening();
    this.gateway.close();
    this.#onClose();
  }

  /** The gateway has closed. */
  closed(error?: QuorateError): void {
    if (this.#closed !== undefined) return;
    this.#end(error ?? closedError());
    this.#onClose();
  }

  #end(error: QuorateError): void {
    this.#closed = error;
    this.session.close(error);
    this.questions.close(error);
    this.#listeners.clear();
    for (const wake of this.#refused ?? []) wake();
  }
}

/** Closes the sessions of garbage-collected clients. No caller sees it, so one will do: each new error costs a stack trace. */
let droppedError: QuorateError | undefined;

/** Refers to the client weakly, so that an unused one is collected: applications may open a group for each request. */
function listenerFor(
  client: WeakRef<GroupClient>,
  session: SessionClient,
  listeners: Set<() => void>,
): GatewayListener {
  return {
    answered: (number, sequence, answer) => session.answered(number, sequence, answer),
    refused: (number, sequence, refusal) => session.refused(number, sequence, refusal),
    progressed: (number, sequence, state) => session.progressed(number, sequence, state),
    interrupted: () => {
      session.interrupted();
      client.deref()?.questions.interrupted();
    },
    clusterChanged: () => {
      session.clusterChanged();
      const alive = client.deref();
      if (alive !== undefined) alive.clusterChanges += 1;
    },
    statusChanged: () => {
      for (const listener of listeners) listener();
    },
    closed: (error) => {
      client.deref()?.closed(error);
      session.close(error ?? (droppedError ??= closedError()));
    },
  };
}
