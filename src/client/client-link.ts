/**
 * A client's connection to one agent, shared by all groups that use that agent. Requests are pipelined: those of one event loop
 * turn leave in one write, and answers come in any order.
 */
import { ByteReader, emptyBytes } from "../core/bytes.ts";
import { MalformedError, type QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { NumberTable } from "../core/number-table.ts";
import { wireVersionMin, type WireVersion } from "../core/wire-version.ts";
import { readToEnd } from "../log/layout.ts";
import type { HostPort } from "../platform/address.ts";
import {
  proposeFlags,
  readAnswers,
  failureLayout,
  readProgress,
  readRefusals,
  statusReport,
  type RequestFailure,
  type StatusReport,
} from "../net/client-wire.ts";
import type { Connection, ConnectionHandler, FrameSource } from "../net/connection.ts";
import { dial, unreachableAgent } from "../net/dial.ts";
import { FrameWriter, hasFrame, type Frame, type FrameKind } from "../net/frame.ts";
import { batchPartMin, type Cancel, type GatewayListener, type ProposeOptions } from "../net/gateway.ts";
import { requestsIn, type Answers, type Questions, type RequestKind } from "../net/requests.ts";
import type { Welcome } from "../net/handshake.ts";
import type { Credentials } from "../net/tls/credentials.ts";

const pingMs = 300;
const requestNumberMax = 0x8000_0000;
/**
 * Each overdue link makes its client dial another agent, and hundreds of TLS handshakes would starve this process. So only this many
 * links count as overdue at a time. The others wait for their timeout.
 */
export const overdueLinksMax = 16;
const overdueLinks = new Set<ClientLink>();

/** A user of the link, for one group. */
export interface LinkUser extends Pick<GatewayListener, "answered" | "refused" | "progressed"> {
  readonly group: string;
  /** The agent pushed a status change. */
  reported(report: StatusReport): void;
  /** The agent does not host the group, or no longer. */
  groupFailed(failure: LinkFailure): void;
  /** The link's `isOverdue` has changed. */
  overdueChanged(): void;
}

/** `notInVersion`: not sent, because the agent's wire version lacks this request. `unreadable`: the answer was malformed. */
export type LinkFailure = RequestFailure | "notInVersion" | "unreadable";

/** `head` is undefined if the link broke, or if the request failed with `failure`. */
type Settle = (head: ByteReader | undefined, tail: Uint8Array, failure?: LinkFailure) => void;

interface Request {
  readonly answerKind: FrameKind;
  readonly settle: Settle;
}

export interface ClientLinkOptions {
  readonly to: string | HostPort;
  readonly credentials?: Credentials | undefined;
  readonly token?: Uint8Array | undefined;
  readonly cluster: Uint8Array;
  /** For the agent's log. */
  readonly name: string;
  readonly opened: (welcome: Welcome) => void;
  /** Called once, even if the link never opened. */
  readonly closed: (error: QuorateError) => void;
}

export class ClientLink implements ConnectionHandler, FrameSource {
  /** The agent's cluster, once the link is open. */
  cluster: Uint8Array = new Uint8Array(0);
  readonly #options: ClientLinkOptions;
  readonly #connection: Connection;
  readonly #writer = new FrameWriter();
  readonly #users = new Map<string, Set<LinkUser>>();
  /** By group: the users that wait for the answer to `subscribe`. */
  readonly #subscribing = new Map<string, Set<LinkUser>>();
  readonly #requests = new NumberTable<Request>();
  readonly #flushNow = (): void => {
    this.#flushScheduled = false;
    this.#unflushedCount = 0;
    this.#connection.flush();
  };
  /** The negotiated wire version; the lowest one until the handshake is done. */
  #version: WireVersion = wireVersionMin;
  #lastRequest: number;
  /** Every request number has been issued at least once. */
  #hasWrapped = false;
  #securedAtMs = -Infinity;
  #isOpen = false;
  #hasClosed = false;
  #flushScheduled = false;
  /** Requests of this tick that wait for the flush. */
  #unflushedCount = 0;

  /** `lastRequest`: for tests, which can't wait for the numbers to wrap. */
  constructor(options: ClientLinkOptions, lastRequest = 0) {
    this.#lastRequest = lastRequest;
    this.#options = options;
    this.#connection = dial({
      to: options.to,
      credentials: options.credentials,
      hello: {
        role: "client",
        cluster: options.cluster,
        from: options.name,
        to: "",
        ...(options.token !== undefined && { key: options.token }),
      },
      source: this,
      frameBytesMax: limits.frameBytesMax,
      secured: () => (this.#securedAtMs = performance.now()),
      welcomed: (welcome, connection, version) => {
        this.#isOpen = true;
        this.#version = version;
        connection.keepAlive(pingMs, limits.clientSilenceMsMax);
        this.cluster = Uint8Array.from(welcome.cluster);
        options.opened(welcome);
        return this;
      },
      failed: (error) => options.closed(error),
    });
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** The agent has not answered a ping, so it may hang. The link stays open for a while yet. */
  get isOverdue(): boolean {
    return overdueLinks.has(this);
  }

  /** The agent has answered our TLS handshake of late. So it is at work for us, however slowly. */
  get isJustSecured(): boolean {
    return performance.now() - this.#securedAtMs < limits.clientSilenceMsMax;
  }

  get version(): WireVersion {
    return this.#version;
  }

  /** Bytes that wait for the socket. */
  get queuedBytes(): number {
    return this.#writer.byteLength + this.#connection.unsentBytes;
  }

  use(user: LinkUser): Cancel {
    const users = this.#users.getOrInsert(user.group, new Set()).add(user);
    return () => {
      users.delete(user);
      if (users.size === 0 && this.#users.get(user.group) === users) this.#users.delete(user.group);
    };
  }

  /** Asks for the group's status, and for its changes. Users that come at once share the request. */
  subscribe(user: LinkUser): Cancel {
    const { group } = user;
    const users = this.#subscribing.get(group) ?? new Set();
    if (!this.#subscribing.has(group))
      this.ask("status", group, true, (report, failure) => {
        this.#subscribing.delete(group);
        for (const each of users) {
          if (report !== undefined) each.reported(report);
          else if (failure !== undefined) each.groupFailed(failure);
        }
      });
    this.#subscribing.set(group, users.add(user));
    return () => users.delete(user);
  }

  /**
   * Sends as many commands as fit into the queue, and returns how many. With all or none, a batch larger than the queue would
   * never leave.
   */
  propose(group: string, commands: readonly Uint8Array[], options?: ProposeOptions): number {
    const writer = this.#writer;
    const flags = proposeFlags(options);
    let room = limits.linkQueueBytesMax - this.queuedBytes;
    let taken = 0;
    let begun = false;
    for (const command of commands) {
      room -= command.length;
      if (room < 0) break;
      taken += 1;
      if (begun && writer.openBytes + command.length > limits.batchBytesMax) {
        writer.end();
        begun = false;
      }
      if (!begun) writer.begin("propose", group).uint8(flags);
      begun = true;
      writer.raw(command);
    }
    if (begun) writer.end();
    this.#flushSoon();
    return taken;
  }

  /** Sends a request of `net/requests.ts`. Calls `settle` once, with the answer or undefined, unless it is cancelled first. */
  ask<Kind extends RequestKind>(
    kind: Kind,
    group: string,
    question: Questions[Kind],
    settle: (answer: Answers[Kind] | undefined, failure?: LinkFailure) => void,
  ): Cancel {
    const layouts = requestsIn[this.#version][kind];
    const write = (writer: FrameWriter): unknown => writer.fields(layouts.question, question);
    return this.request(kind, `${kind}Answer`, group, write, (head, tail, failure) => {
      let answer: Answers[Kind] | undefined;
      try {
        answer = head && readToEnd(layouts.answer, head, tail);
      } catch (error) {
        // A malformed frame closes the connection, but the caller must still be told.
        if (error instanceof MalformedError) settle(undefined, "unreadable");
        throw error;
      }
      settle(answer, failure);
    });
  }

  /** Like `ask`, but the caller encodes the question and decodes the answer. Released, so it stays public. */
  request(
    kind: FrameKind,
    answerKind: FrameKind,
    group: string,
    write: (writer: FrameWriter) => void,
    settle: Settle,
  ): Cancel {
    if (this.#hasClosed || !hasFrame(this.#version, kind)) {
      const failure = this.#hasClosed ? undefined : "notInVersion";
      const refusing = setImmediate(() => settle(undefined, emptyBytes, failure));
      return () => clearImmediate(refusing);
    }
    const number = this.#nextNumber();
    this.#requests.add(number, { answerKind, settle });
    write(this.#writer.begin(kind, group).uint32(number));
    this.#writer.end();
    this.#unflushedCount += 1;
    this.#flushSoon();
    return () => {
      if (this.#requests.delete(number) === undefined || !this.#isOpen) return;
      this.#writer.begin("cancel", group).uint32(number);
      this.#writer.end();
      this.#flushSoon();
    };
  }

  /** Sends the requests of this tick now if there are many, so that the agent answers them while we prepare more. */
  flushPart(): void {
    if (this.#unflushedCount >= batchPartMin) this.flush();
  }

  flush(): void {
    this.#unflushedCount = 0;
    if (this.#isOpen) this.#connection.flush();
  }

  /** Sends what is queued, as far as the socket takes it: the last command of a client closes its session. */
  close(reason: string): void {
    this.flush();
    this.#connection.close(reason);
  }

  // ── for the connection ──

  take(): readonly Uint8Array[] {
    const bytes = this.#isOpen ? this.#writer.take() : undefined;
    return bytes === undefined ? [] : [bytes];
  }

  left(): void {
    this.#writer.reclaim();
  }

  frame(frame: Frame): void {
    const { kind, group, head } = frame;
    if (kind === "answers") {
      const users = this.#users.get(group);
      if (users === undefined) return;
      readAnswers(head, (session, sequence, answer) => {
        for (const user of users) user.answered(session, sequence, answer);
      });
    } else if (kind === "refusals") {
      readRefusals(head, this.#version, (session, sequence, refusal) => {
        for (const user of this.#users.get(group) ?? []) user.refused(session, sequence, refusal);
      });
    } else if (kind === "progress") {
      readProgress(head, (session, sequence, state) => {
        for (const user of this.#users.get(group) ?? []) user.progressed(session, sequence, state);
      });
    } else this.#answer(frame);
  }

  overdueChanged(isOverdue: boolean): void {
    if (isOverdue && overdueLinks.size < overdueLinksMax) overdueLinks.add(this);
    else if (!overdueLinks.delete(this)) return;
    for (const users of this.#users.values()) for (const user of users) user.overdueChanged();
  }

  closed(reason: string): void {
    this.#isOpen = false;
    this.#hasClosed = true;
    overdueLinks.delete(this);
    this.#writer.take();
    const waiting = this.#requests.toArray();
    this.#requests.clear();
    for (const { settle } of waiting) settle(undefined, emptyBytes);
    this.#users.clear();
    this.#options.closed(unreachableAgent(this.#options.to, reason));
  }

  // ── inside ──

  #answer(frame: Frame): void {
    const reader = new ByteReader(frame.head);
    const number = reader.uint32();
    if (number === 0) {
      this.#handlePush(frame, reader);
      return;
    }
    const request = this.#requests.get(number);
    if (request === undefined) {
      // The request was cancelled before its answer came, unless its number was never issued.
      const issuedMax = this.#hasWrapped ? requestNumberMax : this.#lastRequest;
      if (number > issuedMax) throw new MalformedError("an answer to nothing that was asked");
      return;
    }
    if (frame.kind === "failed") {
      // Decode first: if that throws, `closed` must still find the request.
      const failure = readToEnd(failureLayout, reader, emptyBytes);
      this.#requests.delete(number);
      request.settle(undefined, emptyBytes, failure);
    } else if (frame.kind === request.answerKind) {
      this.#requests.delete(number);
      request.settle(reader, frame.tail);
    } else throw new MalformedError(`a frame of kind ${frame.kind} answers something else`);
  }

  /** Handles a frame that the agent pushed without a request. */
  #handlePush(frame: Frame, reader: ByteReader): void {
    const users = this.#users.get(frame.group) ?? [];
    if (frame.kind === "failed") {
      const failure = readToEnd(failureLayout, reader, emptyBytes);
      for (const user of users) user.groupFailed(failure);
    } else if (frame.kind === "statusAnswer") {
      const report = readToEnd(statusReport, reader, frame.tail);
      for (const user of users) user.reported(report);
    } else throw new MalformedError(`a frame of kind ${frame.kind} without a request`);
  }

  /** From 1 to 2^31, then wraps. Skips numbers that long polls still use. */
  #nextNumber(): number {
    do {
      if (this.#lastRequest >= requestNumberMax) {
        this.#lastRequest = 0;
        this.#hasWrapped = true;
      }
      this.#lastRequest += 1;
    } while (this.#requests.has(this.#lastRequest));
    return this.#lastRequest;
  }

  #flushSoon(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    // Runs after this turn's promise callbacks, so that their calls share the write, and before the event loop waits again.
    process.nextTick(this.#flushNow);
  }
}
