/**
 * The gateway to a group that other processes host. `AgentSearch` chooses the agent. After each move the gateway tells its listeners
 * that unanswered commands may be lost, and resends open requests.
 */
import type { Refusal } from "../core/boundary.ts";
import { entrySequence, entrySession } from "../core/entry.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import type { GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { NumberTable } from "../core/number-table.ts";
import type { Order } from "../driver/orders.ts";
import { clusterIdFrom, clusterIdText, unreachedIndexOf } from "../files/cluster-id.ts";
import { answerIndex } from "../state/index.ts";
import { AgentSearch } from "./agent-search.ts";
import type { ClientLink, LinkFailure } from "./client-link.ts";
import type { ClientPool } from "./client-pool.ts";
import { AskingGateway, type Results } from "../net/asking-gateway.ts";
import type { StatusReport } from "../net/client-wire.ts";
import { orderAt } from "./order-at.ts";
import {
  anyQuestion,
  deniedError,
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

export class RemoteGateway extends AskingGateway {
  readonly group: GroupName;
  cluster: string | undefined;
  readonly #pool: ClientPool;
  readonly #search: AgentSearch;
  readonly #onClose: () => void;
  readonly #calls = new NumberTable<Call>();
  /** Connections to the leader, one for each order. */
  readonly #elsewhere = new Set<ClientPool>();
  #lastCall = 0;
  #status: GroupStatus | undefined;
  #closed = false;
  #hasWarned = false;

  /** Made by `ClientPool.gateway`. */
  constructor(pool: ClientPool, group: GroupName, onClose: () => void) {
    super();
    this.group = group;
    this.#pool = pool;
    this.#onClose = onClose;
    this.#search = new AgentSearch(pool, group, {
      answered: (session, sequence, answer) => this.answered(session, sequence, answer),
      refused: (session, sequence, refusal) => this.refused(session, sequence, refusal),
      progressed: (session, sequence, state) => this.progressed(session, sequence, state),
      moved: (link) => this.#moved(link),
      reported: (report, before) => this.#reported(report, before),
      lost: () => this.#lost(),
      denied: (error) => this.close(error),
    });
  }

  /** The agent that it talks to at the moment. */
  get agent(): string | undefined {
    return this.#search.report?.agent;
  }

  get prefersParts(): boolean {
    return this.#status?.members.length === 1;
  }

  propose(commands: readonly Uint8Array[], options?: ProposeOptions): void {
    const { link } = this.#search;
    // Without an agent they are lost; the listeners hear `interrupted` once there is one.
    if (link === undefined) return;
    const taken = link.propose(this.group, commands, options);
    if (taken === commands.length) return;
    const refusal = overloaded(link);
    setImmediate(() => {
      for (const command of commands.slice(taken))
        this.refused(entrySession(command, 0), entrySequence(command, 0), refusal);
    });
  }

  flush(): void {
    this.#search.link?.flush();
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
    if (question.length <= questionBytesMax) {
      const cancel = super.query(question, at, done);
      // Parts give 64 callers a quarter more reads. With PBFT they lose 40 %, because each part costs a signed round.
      if (this.#status?.mechanism !== "pbft") this.#search.link?.flushPart();
      return cancel;
    }
    const hint = `Keep its argument within ${questionBytesMax} bytes, or ask in parts.`;
    const denied = notDone("TOO_LARGE", `A query of ${question.length} bytes is too large.`, hint);
    const immediate = setImmediate(() => done({ kind: "lost", denied }));
    return () => clearImmediate(immediate);
  }

  /** Only the leader can carry out an order. A pinned client connects to it just for that. */
  override order(order: Order, done: (result: OrderOutcome) => void): Cancel {
    const { nextLeader } = this.#search;
    if (nextLeader !== undefined) {
      // Answer for the follower. The move could lose its refusal, and the order would count as begun.
      const immediate = setImmediate(() => done({ kind: "notLeader", leader: nextLeader }));
      return () => clearImmediate(immediate);
    }
    let there: ClientPool | undefined;
    let isOver = false;
    const cancel = super.order(order, (result) => {
      const leader = result.kind === "notLeader" && this.#pool.pin ? result.leader : undefined;
      // The group may be in another cluster than the pool's, whose agents have the same names.
      const cluster = this.#search.link?.cluster;
      const address = leader === undefined ? undefined : this.#pool.addressOf(leader, cluster);
      if (address === undefined) {
        done(result);
        return;
      }
      there = this.#pool.at(address, cluster);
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
      if (report !== undefined) this.#pool.learn(report, this.#search.link?.cluster);
      this.#noteStatus(report?.status);
      done(report?.status === undefined ? { kind: "lost" } : { kind: "status", status: report.status });
    });
  }

  /** Asks the agent in use for the report that is about no group, which has the keys. Undefined if we lose that agent. */
  askAgentReport(done: (report: StatusReport | undefined) => void): Cancel {
    const { link } = this.#search;
    if (link !== undefined) return link.ask("status", "", false, done);
    const immediate = setImmediate(() => done(undefined));
    return () => clearImmediate(immediate);
  }

  now(done: (result: NowResult) => void): Cancel {
    return this.query(anyQuestion, "linearizable", (result) => {
      done(result.kind === "reply" ? { kind: "now", index: answerIndex(result.bytes) } : { kind: "lost" });
    });
  }

  problem(): QuorateError | undefined {
    return this.#search.problem;
  }

  close(error?: QuorateError): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#search.close();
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
    const { link } = this.#search;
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
      else if (failure !== undefined) this.#search.giveUp(failure);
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

  // ── events of the search ──

  #moved(link: ClientLink): void {
    this.#noteCluster(link.cluster);
    for (const call of this.#calls.toArray()) {
      if (!requests[call.kind].repeats && call.takeBack !== undefined) continue;
      call.takeBack?.();
      this.#ask(call, link);
    }
    setImmediate(() => this.interrupted());
  }

  #reported(report: StatusReport, before: StatusReport | undefined): void {
    this.#noteStatus(report.status);
    const now = leadership(report.status);
    // Commands that this agent forwarded to the last leader may be lost.
    if (before !== undefined && now !== "" && now !== leadership(before.status)) this.interrupted();
  }

  #lost(): void {
    for (const call of this.#calls.toArray()) if (!requests[call.kind].repeats) this.#end(call);
  }

  #noteCluster(id: Uint8Array): void {
    const before = this.cluster;
    this.cluster = clusterIdText(id);
    if (before === undefined || before === this.cluster) return;
    this.clusterChanged();
    // End readers whose index belongs to the old log: they would skip entries, or wait for ever. If the new cluster is younger, an
    // index above `unreached` can't be of the old log, so that reader goes on.
    const unreached = unreachedIndexOf(id);
    const oldIndexMax =
      unreached > unreachedIndexOf(clusterIdFrom(before)) ? unreached : Number.POSITIVE_INFINITY;
    for (const call of this.#calls.toArray()) {
      if (call.kind !== "changes" && call.kind !== "entries") continue;
      const { from } = call.question as Questions["entries"];
      if (from > 1 && from <= oldIndexMax) this.#end(call, { kind: "compacted", earliest: 1 });
    }
  }

  #noteStatus(status: GroupStatus | undefined): void {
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
