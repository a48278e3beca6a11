/**
 * The gateway to a group that other processes host. It finds an agent that hosts the group, follows the leader (unless pinned),
 * and fails over if the agent is lost. After each move it tells its listeners that unanswered commands may be lost, and resends
 * open requests.
 */
import type { Refusal } from "../core/boundary.ts";
import { entrySequence, entrySession } from "../core/entry.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import type { GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { NumberTable } from "../core/number-table.ts";
import type { Order } from "../driver/orders.ts";
import { clusterIdText } from "../files/cluster-id.ts";
import { answerIndex } from "../state/index.ts";
import { ReconnectDelays } from "../net/reconnect-delays.ts";
import type { ClientLink, LinkFailure, LinkUser } from "./client-link.ts";
import type { ClientPool } from "./client-pool.ts";
import { AskingGateway, type Results } from "../net/asking-gateway.ts";
import type { StatusReport } from "../net/client-wire.ts";
import { problemOf } from "../net/contradiction.ts";
import { orderAt } from "./order-at.ts";
import { unreachableAgent } from "../net/dial.ts";
import {
  anyQuestion,
  deniedError,
  hasWorkingLeader,
  takesPart,
  type Cancel,
  type GroupStatus,
  type NowResult,
  type OrderOutcome,
  type ProposeOptions,
  type QueryResult,
  type StatusResult,
} from "../net/gateway.ts";
import {
  type HubRequest,
  requests,
  type Answers,
  type Questions,
  type ReadAt,
  type RequestKind,
} from "../net/requests.ts";
import { deniedStart } from "../state/access.ts";

/** Retry delay if the leader can't be reached. */
const leaderRetryMs = 1000;
/** If an agent is silent for this long, we try the next one. The timeout doubles with each round. */
const answerTimeoutMsMin = 300;
/** An election is usually over within this time. If not, this agent may be cut off from the others. */
const leaderlessMsMax = 1000;
/** The same for a leader that has stepped down. It may have lost its quorum, and then the others have elected already. */
const steppedDownMsMax = 300;
/** Leaves room for the header of a frame, with the group's name. */
const questionBytesMax = limits.clientFrameBytesMax - 512;

/** A request in flight, or waiting for an agent. */
interface Call {
  /** Its number among this gateway's calls. */
  readonly number: number;
  readonly kind: RequestKind;
  readonly question: Questions[RequestKind];
  readonly settle: (answer: Answers[RequestKind] | undefined, failure?: LinkFailure) => void;
  takeBack: Cancel | undefined;
}

/** An agent that this gateway uses or tries. */
interface Contact {
  readonly target: string;
  link: ClientLink | undefined;
  /** This gateway, as the link knows it. */
  readonly user: LinkUser;
  report: StatusReport | undefined;
  readonly leave: Cancel[];
}

export class RemoteGateway extends AskingGateway {
  readonly group: GroupName;
  cluster: string | undefined;
  readonly #pool: ClientPool;
  readonly #onClose: () => void;
  readonly #calls = new NumberTable<Call>();
  /** Connections to the leader, one for each order. */
  readonly #elsewhere = new Set<ClientPool>();
  #lastCall = 0;
  readonly #backOff: ReconnectDelays;
  /** The agent in use. It has answered. */
  #current: Contact | undefined;
  /** Being tried: the first agent, the next one after a loss, or the leader. */
  #candidate: Contact | undefined;
  #tried = 0;
  /** The address of the agent that we lost last, if it had stopped answering. */
  #silent: string | undefined;
  #retry: NodeJS.Timeout | undefined;
  #answerTimer: NodeJS.Timeout | undefined;
  #answerTimeoutMs = answerTimeoutMsMin;
  /** Set while the agent in use knows no leader: until when we wait for its election, on `performance.now()`. */
  #electionEndMs: number | undefined;
  #status: GroupStatus | undefined;
  #problem: QuorateError | undefined;
  #closed = false;
  #hasWarned = false;

  /** Made by `ClientPool.gateway`. */
  constructor(pool: ClientPool, group: GroupName, onClose: () => void) {
    super();
    this.group = group;
    this.#pool = pool;
    this.#backOff = new ReconnectDelays(pool.retryMsMax);
    this.#onClose = onClose;
    setImmediate(() => this.#seek());
  }

  /** The agent that it talks to at the moment. */
  get agent(): string | undefined {
    return this.#current?.report?.agent;
  }

  get prefersParts(): boolean {
    return this.#status?.members.length === 1;
  }

  propose(commands: readonly Uint8Array[], options?: ProposeOptions): void {
    const contact = this.#current;
    // Without an agent they are lost; the listeners hear `interrupted` once there is one.
    if (contact?.link === undefined || this.#closed) return;
    const { link } = contact;
    const taken = link.propose(this.group, commands, options);
    if (taken === commands.length) return;
    const refusal = overloaded(link);
    setImmediate(() => {
      for (const command of commands.slice(taken))
        this.refused(entrySession(command, 0), entrySequence(command, 0), refusal);
    });
  }

  ask<Kind extends HubRequest>(
    kind: Kind,
    question: Questions[Kind],
    done: (result: Results[Kind]) => void,
  ): Cancel {
    return this.#call(kind, question, (answer, failure) =>
      done((answer ?? unanswered(kind, failure)) as Results[Kind]),
    );
  }

  override query(question: Uint8Array, at: ReadAt, done: (result: QueryResult) => void): Cancel {
    if (question.length <= questionBytesMax) return super.query(question, at, done);
    const hint = `Keep its argument within ${questionBytesMax} bytes, or ask in parts.`;
    const denied = notDone("TOO_LARGE", `A query of ${question.length} bytes is too large.`, hint);
    const immediate = setImmediate(() => done({ kind: "lost", denied }));
    return () => clearImmediate(immediate);
  }

  /** Only the leader can carry out an order. A pinned client connects to it just for that. */
  override order(order: Order, done: (result: OrderOutcome) => void): Cancel {
    let there: ClientPool | undefined;
    let isOver = false;
    const cancel = super.order(order, (result) => {
      const leader = result.kind === "notLeader" && this.#pool.pin ? result.leader : undefined;
      const address = leader === undefined ? undefined : this.#pool.addressOf(leader);
      if (address === undefined) {
        done(result);
        return;
      }
      there = this.#pool.at(address);
      this.#elsewhere.add(there);
      orderAt(there, this.group, order, (answer) => {
        if (there !== undefined) this.#elsewhere.delete(there);
        if (!isOver) done(answer);
      });
    });
    return () => {
      isOver = true;
      cancel();
      there?.close();
    };
  }

  status(): GroupStatus | undefined {
    return this.#status;
  }

  refreshStatus(done: (result: StatusResult) => void): Cancel {
    return this.#call("status", true, (report) => {
      if (report !== undefined) this.#learn(report);
      done(report?.status === undefined ? { kind: "lost" } : { kind: "status", status: report.status });
    });
  }

  now(done: (result: NowResult) => void): Cancel {
    return this.query(anyQuestion, "linearizable", (result) => {
      done(result.kind === "reply" ? { kind: "now", index: answerIndex(result.bytes) } : { kind: "lost" });
    });
  }

  problem(): QuorateError | undefined {
    const current = this.#current;
    if (current === undefined) return this.#problem;
    return current.report?.status && problemOf(current.report.status);
  }

  close(error?: QuorateError): void {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#retry);
    this.#leaveCandidate();
    if (this.#current !== undefined) leave(this.#current);
    this.#current = undefined;
    for (const pool of this.#elsewhere) pool.close();
    this.#onClose();
    const listeners = [...this.listeners];
    this.listeners.clear();
    setImmediate(() => {
      // Settle them only now, so that the caller can still cancel them after `close`.
      for (const call of this.#calls.toArray()) this.#end(call);
      for (const listener of listeners) listener.closed(error);
    });
  }

  // ── questions ──

  #call<Kind extends RequestKind>(
    kind: Kind,
    question: Questions[Kind],
    settle: (answer: Answers[Kind] | undefined, failure?: LinkFailure) => void,
  ): Cancel {
    if (this.#closed) {
      const immediate = setImmediate(() => settle(undefined));
      return () => clearImmediate(immediate);
    }
    this.#lastCall += 1;
    const number = this.#lastCall;
    const call: Call = { number, kind, question, settle: settle as Call["settle"], takeBack: undefined };
    this.#calls.add(number, call);
    const link = this.#current?.link;
    if (link !== undefined) this.#ask(call, link);
    return () => {
      this.#calls.delete(number);
      call.takeBack?.();
    };
  }

  #ask(call: Call, link: ClientLink): void {
    call.takeBack = link.ask(call.kind, this.group, call.question, (answer, failure) => {
      call.takeBack = undefined;
      if (failure === "overloaded" && call.kind !== "query") this.#warnOfOverload();
      const isOver =
        answer !== undefined ||
        typeof failure === "object" ||
        failure === "overloaded" ||
        failure === "unreadable";
      if (isOver || !requests[call.kind].repeats) this.#end(call, answer, failure);
      // Otherwise keep the call, and retry it at the next agent.
      else if (failure !== undefined) this.#groupFailed(this.#current, failure);
    });
  }

  /** Settles a call once. Cancels its request too, since other gateways may keep the link open. */
  #end(call: Call, answer?: Answers[RequestKind], failure?: LinkFailure): void {
    call.takeBack?.();
    this.#calls.delete(call.number)?.settle(answer, failure);
  }

  /** A watch has no deadline, so its caller would never learn why it hears nothing. */
  #warnOfOverload(): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const what = `A connection has ${limits.clientRequestsMax} open watches and reads, so further ones wait.`;
    process.emitWarning(`${what} Watch a common prefix, or call connect() once more.`, "QuorateWarning");
  }

  // ── finding an agent ──

  /** Tries the next agent that may be better, unless an attempt is in progress. Pauses after a round without success. */
  #seek(): void {
    clearTimeout(this.#retry);
    const targets = this.#closed || this.#candidate !== undefined ? undefined : this.#better();
    if (targets === undefined) return;
    const target = targets[this.#tried];
    this.#tried = target === undefined ? 0 : this.#tried + 1;
    if (target === undefined) this.#retry = setTimeout(() => this.#seek(), this.#pauseMs());
    else this.#try(target);
  }

  /** Addresses that may be better than the agent in use. Undefined if there is no reason to search. */
  #better(): readonly string[] | undefined {
    const targets = this.#pool.targets();
    const current = this.#current;
    if (current === undefined) return targets.toSorted((a, b) => this.#rankOf(a) - this.#rankOf(b));
    if (this.#pool.pin) return undefined;
    const others = targets.filter((target) => target !== current.target);
    // Don't wait for the link's timeout: the others replace a leader that hangs much sooner.
    if (this.#mayHang) return others;
    if (this.#electionEndMs !== undefined) return this.#electionEndMs > performance.now() ? [] : others;
    const { leader, self } = current.report?.status ?? {};
    const target = leader === undefined || leader === self ? undefined : this.#pool.addressOf(leader);
    return target === undefined || target === current.target ? undefined : [target];
  }

  /** Each agent that hangs costs us a timeout. So we begin with one that has just answered, and end with one that fell silent. */
  #rankOf(target: string): number {
    if (target === this.#silent) return 1;
    return this.cluster === undefined && target === this.#pool.found ? -1 : 0;
  }

  /** Whether to leave the agent in use for a candidate with this status. A move has its price: commands are sent again. */
  #isBetter({ target, link }: Contact, status: GroupStatus | undefined): boolean {
    if (this.#current === undefined) return true;
    if (!hasWorkingLeader(status)) return false;
    if (this.#mayHang) return clusterIdText(link!.cluster) === this.cluster;
    return this.#needsAgent || this.#better()?.includes(target) === true;
  }

  #pauseMs(): number {
    const leftMs = (this.#electionEndMs ?? 0) - performance.now();
    if (this.#current !== undefined && leftMs > 0) return leftMs;
    if (this.#needsAgent && !this.#mayHang)
      this.#answerTimeoutMs = Math.min(this.#answerTimeoutMs * 2, limits.handshakeMsMax);
    return this.#current === undefined ? this.#backOff.next() : leaderRetryMs;
  }

  /** We have no agent, or only one that knows no leader or may hang. */
  get #needsAgent(): boolean {
    return this.#current === undefined || this.#electionEndMs !== undefined || this.#mayHang;
  }

  get #mayHang(): boolean {
    return this.#current?.link?.isOverdue === true;
  }

  #try(target: string): void {
    const user: LinkUser = {
      group: this.group,
      answered: (session, sequence, answer) => this.answered(session, sequence, answer),
      refused: (session, sequence, refusal) => this.refused(session, sequence, refusal),
      progressed: (session, sequence, state) => this.progressed(session, sequence, state),
      reported: (report) => this.#reported(contact, report),
      groupFailed: (failure) => this.#groupFailed(contact, failure),
      overdue: () => this.#seek(),
    };
    const contact: Contact = { target, user, link: undefined, report: undefined, leave: [] };
    this.#candidate = contact;
    this.#startAnswerTimer(contact);
    contact.leave.push(
      this.#pool.watch(target, {
        opened: (link) => this.#opened(contact, link),
        // The group decides on roles, so other agents would deny us too.
        lost: (error) =>
          error.message.startsWith(deniedStart) ? this.close(error) : this.#drop(contact, error),
      }),
    );
  }

  /** A suspended process accepts connections but never answers. Keep waiting only if there is no other agent, or we need none. */
  #startAnswerTimer(contact: Contact): void {
    this.#answerTimer = setTimeout(() => {
      if (!this.#needsAgent || this.#pool.targets().length < 2) this.#startAnswerTimer(contact);
      else
        this.#drop(
          contact,
          unreachableAgent(contact.target, `nothing came back within ${this.#answerTimeoutMs} ms`),
        );
    }, this.#answerTimeoutMs);
  }

  #leaveCandidate(): void {
    clearTimeout(this.#answerTimer);
    if (this.#candidate !== undefined) leave(this.#candidate);
    this.#candidate = undefined;
  }

  #opened(contact: Contact, link: ClientLink): void {
    contact.link = link;
    contact.leave.push(link.use(contact.user), link.subscribe(contact.user));
  }

  #reported(contact: Contact, report: StatusReport): void {
    if (this.#closed) return;
    const { status } = report;
    const stopped = status && problemOf(status);
    if (!this.#pool.pin && (status === undefined || !takesPart(status) || stopped !== undefined)) {
      this.#pool.learn(report);
      this.#drop(contact, stopped ?? noMember(this.group, report.agent));
      return;
    }
    if (contact === this.#candidate && !this.#isBetter(contact, status)) {
      this.#pool.learn(report);
      this.#drop(contact);
      return;
    }
    const first = contact.report === undefined;
    const before = contact.report?.status;
    contact.report = report;
    if (contact === this.#candidate && first) this.#settle(contact);
    if (contact !== this.#current) return;
    this.#learn(report);
    const now = leadership(report.status);
    // Commands that this agent forwarded to the last leader may be lost.
    if (!first && now !== "" && now !== leadership(before)) this.interrupted();
    this.#follow(hasWorkingLeader(status), before?.role === "leader" ? steppedDownMsMax : leaderlessMsMax);
  }

  /** Continues or stops the search for a better agent, depending on the current agent's report. */
  #follow(knowsLeader: boolean, electionMs: number): void {
    if (knowsLeader) {
      this.#tried = 0;
      this.#answerTimeoutMs = answerTimeoutMsMin;
    }
    this.#electionEndMs = knowsLeader ? undefined : (this.#electionEndMs ?? performance.now() + electionMs);
    const candidate = this.#candidate?.target;
    if (candidate !== undefined && this.#better()?.includes(candidate) !== true) this.#leaveCandidate();
    this.#seek();
  }

  /** The candidate has answered: it is used from now on. */
  #settle(contact: Contact): void {
    const link = contact.link;
    if (link === undefined) return;
    this.#noteCluster(clusterIdText(link.cluster), contact.report?.status?.last ?? 0);
    const before = this.#current;
    this.#candidate = undefined;
    this.#current = contact;
    this.#tried = 0;
    clearTimeout(this.#answerTimer);
    this.#answerTimeoutMs = answerTimeoutMsMin;
    this.#problem = undefined;
    this.#backOff.reset();
    for (const call of this.#calls.toArray()) {
      if (!requests[call.kind].repeats && call.takeBack !== undefined) continue;
      call.takeBack?.();
      this.#ask(call, link);
    }
    if (before !== undefined) leave(before);
    setImmediate(() => this.interrupted());
  }

  /** `last`: the end of that cluster's log. */
  #noteCluster(cluster: string, last: number): void {
    if (this.cluster !== undefined && this.cluster !== cluster) {
      this.clusterChanged();
      // A watch would silently skip all changes until the new log has reached its index.
      for (const call of this.#calls.toArray()) {
        if (call.kind !== "changes" || (call.question as Questions["changes"]).from <= last + 1) continue;
        this.#end(call, { kind: "compacted", earliest: 1 });
      }
    }
    this.cluster = cluster;
  }

  #groupFailed(contact: Contact | undefined, failure: LinkFailure): void {
    if (contact !== undefined) this.#drop(contact, withoutGroup(this.group, contact.target, failure));
  }

  /** Stops using or trying this agent. `because` is the error that callers get while there is no other. */
  #drop(contact: Contact, because: QuorateError | undefined = this.#problem): void {
    if (this.#closed) return;
    this.#problem = because;
    if (contact === this.#current) this.#silent = this.#mayHang ? contact.target : undefined;
    leave(contact);
    if (contact === this.#candidate) this.#leaveCandidate();
    if (contact === this.#current) {
      this.#current = undefined;
      // We start again with the first address, not with the lost agent: the others know sooner who leads now.
      this.#tried = 0;
      for (const call of this.#calls.toArray()) if (!requests[call.kind].repeats) this.#end(call);
    }
    setImmediate(() => this.#seek());
  }

  // ── notifying listeners ──

  #learn(report: StatusReport): void {
    this.#pool.learn(report);
    const { status } = report;
    if (status === undefined) return;
    this.#status = status;
    for (const listener of this.listeners) listener.statusChanged(status);
  }
}

/** The result for a request that got no answer. */
function unanswered(kind: HubRequest, failure: LinkFailure | undefined): Results[HubRequest] {
  if (typeof failure === "object") return { kind: "lost", denied: deniedError(failure.denied) };
  if (failure === "notInVersion") return { kind: "tooOld" };
  if (failure === "overloaded" && kind === "query") return { kind: "refused", refusal: tooManyRequests };
  return { kind: "lost" };
}

function noMember(group: GroupName, agent: string): QuorateError {
  return new QuorateError("GROUP_MISMATCH", `Agent ${agent} is not a member of the group ${group}.`, {
    outcome: "notDone",
    hint: "It was removed, or waits to be taken in (`quorate members add`): connect to one of the members.",
  });
}

function withoutGroup(group: GroupName, target: string, failure: LinkFailure): QuorateError {
  if (failure === "notInVersion") {
    return new QuorateError("PROTOCOL", `The agent at ${target} is too old to be asked that.`, {
      outcome: "notDone",
      hint: "Upgrade it; docs/operations.md says how, one agent at a time.",
    });
  }
  const what = failure === "closed" ? "no longer hosts" : "does not host";
  return new QuorateError("GROUP_MISMATCH", `The agent at ${target} ${what} a group ${group}.`, {
    outcome: "notDone",
    hint: "Check the group's name, and with which groups the agents were started.",
  });
}

function leave(contact: Contact): void {
  for (const step of contact.leave.splice(0).reverse()) step();
  contact.link = undefined;
}

/** The leader and its term; empty if no leader is known. */
function leadership(status: GroupStatus | undefined): string {
  return status?.leader === undefined ? "" : `${status.term} ${status.leader}`;
}

const tooManyRequests: Refusal = {
  kind: "overloaded",
  inFlight: limits.clientRequestsMax + limits.clientExtraRequestsMax,
  inFlightMax: limits.clientRequestsMax + limits.clientExtraRequestsMax,
};

function overloaded(link: ClientLink): Refusal {
  return { kind: "overloaded", inFlight: link.queuedBytes, inFlightMax: limits.linkQueueBytesMax };
}
