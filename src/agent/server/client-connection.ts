/**
 * The agent's side of a client connection. Answers collect in one buffer, and leave in one write at the end of the turn.
 * Backpressure: we stop reading from a client that does not read its answers, or has too many commands in flight. Its reads are
 * deferred as requests, which are smaller than their answers. A decided command can't be rerun (its answer may be forgotten by
 * then), so we buffer its answer, and admit only as many commands as we can buffer answers for.
 *
 * A flush after every 16 answers would let the client start sooner. With 64 callers, that gains 5 % of the locks, but loses 6 % of the puts.
 */
import type { Refusal } from "../../core/boundary.ts";
import type { ProgressState } from "../../core/decision.ts";
import { entryKind, isProposable, splitCommands } from "../../core/entry.ts";
import { MalformedError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { Queue } from "../../core/queue.ts";
import type { WireVersion } from "../../core/wire-version.ts";
import { writeRefusal } from "../../log/fields.ts";
import { answerIndex, encodeAnswer } from "../../state/index.ts";
import { ClientBackup } from "./client-backup.ts";
import {
  decodeRequest,
  isSameRefusal,
  failureLayout,
  readProposeFlags,
  statusReport,
  writeProgress,
  type RequestFailure,
  type StatusReport,
} from "../../net/client-wire.ts";
import { type Begin, PendingRequests } from "./pending-requests.ts";
import { CommandWindow } from "./command-window.ts";
import type { Connection, ConnectionHandler, FrameSource } from "../../net/connection.ts";
import { FrameWriter, hasFrame, type Frame, type FrameKind } from "../../net/frame.ts";
import type { Cancel } from "../../net/gateway.ts";
import { fleetAnswer, roleFor } from "../../net/fleet-wire.ts";
import type { LoopScheduler } from "../../platform/scheduler.ts";
import type { GroupHub } from "../group-hub.ts";
import type { AgentServer } from "./agent-server.ts";
import { GroupUse } from "./group-use.ts";
import { decodeQuestion, requestsIn, type Answers, type RequestKind } from "../../net/requests.ts";
import { answers, ifAllowed, type RequestHandler } from "../answers.ts";
import type { ClientGuard } from "../client-guard.ts";
import type { Fleet } from "../gossip/fleet.ts";
import type { ClientId } from "../../state/access.ts";

/** What clients use of their agent. */
export interface ClientServices {
  readonly scheduler: LoopScheduler;
  readonly clientGuard: ClientGuard;
  hub(group: string): GroupHub | undefined;
  report(group: GroupHub | undefined): StatusReport;
  /** Absent where the agent does not gossip. */
  fleet?(): Pick<Fleet, "ask"> | undefined;
}

/** The largest answer that fits into a frame together with others. */
const answerBytesMax: number = limits.frameBytesMax - 2 * limits.answerFrameBytesMax;

/** Frames that batch many items of one kind. */
type BatchKind = "answers" | "refusals" | "progress";

type Answering = { readonly [Kind in Exclude<RequestKind, "status" | "fleet">]: RequestHandler<Kind> };
/** `kind`: the frame kind, if it is not the usual answer. */
type Settle = (write: (writer: FrameWriter) => void, kind?: FrameKind) => void;

/** A command's outcome, buffered for a client that reads more slowly than the group decides. */
interface WaitingAnswer {
  readonly group: string;
  readonly session: number;
  readonly sequence: number;
  /** Not copied, so an answer that the session table still holds takes no extra memory. */
  readonly result: Uint8Array | Refusal;
}

/** Overhead per buffered answer, so that the limit also bounds many small ones. */
const waitingAnswerBytes = 128;

export class ClientConnection implements ConnectionHandler, FrameSource {
  readonly client: ClientId;
  readonly #stopWatching: Cancel;
  readonly #version: WireVersion;
  readonly #host: ClientServices;
  readonly #server: AgentServer;
  readonly #uses = new Map<string, GroupUse>();
  readonly #writer = new FrameWriter();
  readonly #requests = new PendingRequests(() => this.#isBehind);
  readonly #backup = new ClientBackup();
  readonly #answering: Answering = { ...answers, ...this.#backup.answers };
  readonly #commands = new CommandWindow();
  readonly #waiting = new Queue<WaitingAnswer>();
  /** Bytes of decided answers that wait for the client. */
  heldBytes = 0;
  /** Undefined once it is closed. */
  #connection: Connection | undefined;
  #open:
    | { readonly kind: BatchKind; readonly group: string; readonly refusal: Refusal | undefined }
    | undefined;
  /** A flush is scheduled for the end of the loop's current batch. */
  #sendsSoon = false;
  readonly #sendNow = (): void => {
    this.#sendsSoon = false;
    this.#connection?.flush();
    this.#resume();
  };
  #paused: NodeJS.Timeout | undefined;
  /** How many bytes the client had read at the last check, and for how long it has read nothing. */
  #taken = 0;
  #untakenMs = 0;

  /** `version`: the negotiated wire version. */
  constructor(
    connection: Connection,
    client: ClientId,
    version: WireVersion,
    host: ClientServices,
    server: AgentServer,
  ) {
    this.client = client;
    this.#stopWatching = host.clientGuard.watch(client, () => this.close("it has lost a right"));
    this.#connection = connection;
    this.#version = version;
    this.#host = host;
    this.#server = server;
  }

  /** Returns the whole send buffer. If that is empty, refills it with about one frame of buffered answers. */
  take(): readonly Uint8Array[] {
    if (this.#gatheredBytes === 0) this.#gatherWaiting();
    this.#closeBatch();
    const bytes = this.#writer.take();
    if (bytes === undefined) return [];
    // We may have room now, and a small write that ends later, as over TLS, is followed by no `drained`.
    if (this.#paused !== undefined) this.#sendSoon();
    return [bytes];
  }

  left(): void {
    this.#writer.reclaim();
  }

  /** Called when the agent closes, or the client loses a right. */
  close(reason: string): void {
    this.#connection?.close(reason);
  }

  /** Disconnects a client with too many unread answers. */
  giveUp(reason: string): void {
    this.#dropWaiting();
    this.#connection?.close(reason, true);
  }

  // ── frames from the client ──

  frame(frame: Frame): void {
    const { kind } = frame;
    const hub = this.#host.hub(frame.group);
    if (kind === "propose") this.#propose(frame, hub);
    else if (kind === "cancel") this.#requests.cancel(decodeRequest(frame.head));
    else if (kind === "status") this.#status(frame, hub);
    else if (!hasFrame(this.#version, kind)) throw foreign(kind);
    else if (kind === "fleet") this.#fleet(frame);
    else if (isAsked(this.#answering, kind)) this.#ask(kind, frame, hub);
    else throw foreign(kind);
    this.#throttle();
  }

  closed(reason: string, malformed: boolean): void {
    clearTimeout(this.#paused);
    this.#paused = undefined;
    this.#connection = undefined;
    this.#stopWatching();
    this.#requests.clear();
    this.#backup.close();
    this.#dropWaiting();
    for (const use of this.#uses.values()) use.leave();
    this.#uses.clear();
    this.#server.gone(this, reason, malformed);
  }

  drained(): void {
    this.#resume();
  }

  // ── events from the groups ──

  answer(group: string, session: number, sequence: number, answer: Uint8Array): void {
    this.#commands.answered(answer.length);
    const result = answer.length > answerBytesMax ? forgotten(answer) : answer;
    this.#tell(group, session, sequence, result);
  }

  refuse(group: string, session: number, sequence: number, refusal: Refusal): void {
    this.#commands.refused();
    this.#tell(group, session, sequence, refusal);
  }

  progress(group: string, session: number, sequence: number, state: ProgressState): void {
    writeProgress(this.#batch("progress", group, undefined), session, sequence, state);
    this.#sendSoon();
  }

  interrupted(): void {
    this.#commands.forgetAll();
    this.#sendSoon();
  }

  tellStatus(request: number, hub: GroupHub | undefined): void {
    const report = this.#host.report(hub);
    // There may be thousands of groups, and a client may ask for each.
    const groups = hub === undefined ? report.groups : [hub.name];
    this.#send("statusAnswer", hub?.name ?? "", (writer) => {
      writer.uint32(request).fields(statusReport, { ...report, groups });
    });
  }

  groupClosed(hub: GroupHub): void {
    this.#backup.close(hub.name);
    this.#uses.delete(hub.name);
    this.#commands.forgetAll();
    this.#fail(hub.name, 0, "closed");
  }

  // ── inside ──

  #use(hub: GroupHub): GroupUse {
    const known = this.#uses.get(hub.name);
    if (known !== undefined) return known;
    const use = new GroupUse(this, hub, this.#server.largeCommandsOf(hub));
    this.#uses.set(hub.name, use);
    return use;
  }

  #propose(frame: Frame, hub: GroupHub | undefined): void {
    const { onlyAsLeader, tracked } = readProposeFlags(frame.head[0] ?? 0xff);
    const commands = splitCommands(frame.head.subarray(1));
    for (const command of commands) checkKind(command);
    if (hub === undefined) this.#fail(frame.group, 0, "unknownGroup");
    else if (commands.length > 0) {
      const use = this.#use(hub);
      if (tracked) use.tracks = true;
      const isWholeBatch = this.#server.noteProposer(this);
      const isOneAtATime = isWholeBatch && commands.length === 1 && this.#commands.isEmpty;
      if (isOneAtATime && hub.hasOneMember) this.#server.busyPoll?.extend();
      else this.#server.busyPoll?.stop();
      this.#commands.add(use, commands, { onlyAsLeader, tracked, isWholeBatch });
      this.#handIn();
    }
  }

  #fleet(frame: Frame): void {
    const { request, question } = decodeQuestion("fleet", frame.head);
    const fleet = this.#host.fleet?.();
    const denied = this.#host.clientGuard.whyAgentUseDenied(this.client, roleFor(question));
    if (fleet === undefined || denied !== undefined) {
      this.#fail("", request, denied === undefined ? "unknownGroup" : { denied });
      return;
    }
    // The closure may live long, and with `frame` it would keep all bytes of that read.
    const byteLength = frame.head.length;
    this.#begin(request, "", "fleetAnswer", question.kind !== "change", (settle) =>
      fleet.ask(question, (answer) => settle((writer) => writer.fields(fleetAnswer, answer)), byteLength),
    );
  }

  #status(frame: Frame, hub: GroupHub | undefined): void {
    const { request, question: subscribe } = decodeQuestion("status", frame.head);
    if (hub === undefined && frame.group !== "") {
      this.#fail(frame.group, request, "unknownGroup");
      return;
    }
    if (subscribe && hub !== undefined) this.#use(hub).watchesStatus = true;
    this.tellStatus(request, hub);
  }

  /** Handles a request of `net/requests.ts`. A deferred request resumes where it was, since earlier history may be compacted. */
  #ask<Kind extends keyof Answering>(kind: Kind, { group, head }: Frame, hub: GroupHub | undefined): void {
    const { request, question } = decodeQuestion(kind, head);
    if (hub === undefined) {
      this.#fail(group, request, "unknownGroup");
      return;
    }
    this.#use(hub);
    const { mayWait, answer: layout } = requestsIn[this.#version][kind];
    const answer = this.#answering[kind];
    let next = question;
    this.#begin(request, group, `${kind}Answer`, mayWait, (settle) => {
      const reply = (value: Answers[Kind]): void => settle((writer) => writer.fields(layout, value));
      const begin = (): Cancel | undefined =>
        answer(hub, next, reply, (rest) => void (next = rest), this.client);
      const deny = (denied: string): void =>
        settle((writer) => writer.fields(failureLayout, { denied }), "failed");
      return ifAllowed(hub, this.client, kind, question, begin, deny);
    });
  }

  /** Registers a request. `settle` sends the answer in a frame of that kind, unless the request was cancelled. */
  #begin(
    number: number,
    group: string,
    kind: FrameKind,
    mayWait: boolean,
    begin: (settle: Settle) => Cancel | undefined,
  ): void {
    if (this.#requests.has(number)) throw new MalformedError(`the request number ${number} is in use`);
    const mayBeLongPoll = mayWait && kind !== "queryAnswer";
    if (
      this.#requests.count >=
      limits.clientRequestsMax + (mayBeLongPoll ? 0 : limits.clientExtraRequestsMax)
    ) {
      this.#fail(group, number, "overloaded");
      return;
    }
    const start: Begin = (answer) =>
      begin((write, asKind = kind) => {
        answer(() => this.#send(asKind, group, (writer) => write(writer.uint32(number))));
      });
    this.#requests.ask(number, mayWait, start, kind === "queryAnswer");
  }

  /** The client has so many unread bytes that another answer would only wait, too. */
  get #isBehind(): boolean {
    return this.#unsentBytes > limits.clientUnreadBytesMax;
  }

  get #unsentBytes(): number {
    return this.#gatheredBytes + this.heldBytes + (this.#connection?.unsentBytes ?? 0);
  }

  get #gatheredBytes(): number {
    return this.#writer.byteLength + this.#writer.openBytes;
  }

  #tell(group: string, session: number, sequence: number, result: Uint8Array | Refusal): void {
    if (this.#connection === undefined || this.#connection.isClosed) return;
    if (this.#waiting.count === 0 && !this.#isBehind) this.#write(group, session, sequence, result);
    else {
      this.#waiting.push({ group, session, sequence, result });
      this.#hold(sizeOf(result));
      this.#checkUnsent();
    }
    this.#sendSoon();
  }

  #checkUnsent(): void {
    if (this.#unsentBytes > limits.clientAnswersBytesMax) this.giveUp("it does not read its answers");
  }

  #resume(): void {
    this.#handIn();
    this.#throttle();
    this.#requests.resume();
  }

  #handIn(): void {
    if (this.#connection !== undefined && !this.#isBehind) this.#commands.handIn();
  }

  #fail(group: string, request: number, failure: RequestFailure): void {
    this.#send("failed", group, (writer) => writer.uint32(request).fields(failureLayout, failure));
  }

  #send(kind: FrameKind, group: string, write: (writer: FrameWriter) => void): void {
    this.#closeBatch();
    write(this.#writer.begin(kind, group));
    this.#writer.end();
    this.#sendSoon();
  }

  #sendSoon(): void {
    if (this.#sendsSoon) return;
    this.#sendsSoon = true;
    this.#host.scheduler.afterBatch(this.#sendNow);
  }

  #gatherWaiting(): void {
    while (this.#waiting.count > 0 && this.#gatheredBytes < limits.answerFrameBytesMax) {
      const { group, session, sequence, result } = this.#waiting.take();
      this.#hold(-sizeOf(result));
      this.#write(group, session, sequence, result);
    }
  }

  #dropWaiting(): void {
    while (this.#waiting.count > 0) this.#waiting.take();
    this.#hold(-this.heldBytes);
  }

  #hold(byBytes: number): void {
    this.heldBytes += byBytes;
    this.#server.held(byBytes);
  }

  #write(group: string, session: number, sequence: number, result: Uint8Array | Refusal): void {
    if (result instanceof Uint8Array) {
      this.#batch("answers", group, undefined).uint53(session).uint53(sequence).bytes(result);
    } else this.#batch("refusals", group, result).uint53(session).uint53(sequence);
  }

  /** The open frame for this kind of answer. Starts a new one if the open frame is of another kind, or full. */
  #batch(kind: BatchKind, group: string, refusal: Refusal | undefined): FrameWriter {
    const open = this.#open;
    const fits = open?.kind === kind && open.group === group && isSameRefusal(open.refusal, refusal);
    if (fits && this.#writer.openBytes < limits.answerFrameBytesMax) return this.#writer;
    this.#closeBatch();
    this.#open = { kind, group, refusal };
    this.#writer.begin(kind, group);
    if (refusal !== undefined) writeRefusal(this.#writer, refusal, this.#version);
    return this.#writer;
  }

  #closeBatch(): void {
    if (this.#open === undefined) return;
    this.#open = undefined;
    this.#writer.end();
  }

  #throttle(): void {
    const connection = this.#connection;
    if (connection === undefined) return;
    this.#checkUnsent();
    if (connection.isClosed) return;
    const full = this.#isBehind || this.#commands.isFull;
    if (full === (this.#paused !== undefined)) return;
    clearTimeout(this.#paused);
    this.#paused = undefined;
    this.#untakenMs = 0;
    if (full) this.#pause(connection);
    else connection.resume();
  }

  #pause(connection: Connection): void {
    connection.pause();
    this.#paused = setTimeout(() => this.#pauseIsLong(connection), limits.clientPausedMsMax);
  }

  #pauseIsLong(connection: Connection): void {
    this.#paused = undefined;
    const stuck = this.#isBehind && connection.takenBytes === this.#taken;
    this.#taken = connection.takenBytes;
    const untakenMs = stuck ? this.#untakenMs + limits.clientPausedMsMax : 0;
    if (untakenMs >= limits.clientUnreadMsMax) {
      this.giveUp(`it has read none of its answers for ${limits.clientUnreadMsMax / 1000} s`);
      return;
    }
    this.#commands.forgetOld();
    connection.resume();
    this.#resume();
    this.#untakenMs = untakenMs;
  }
}

function sizeOf(result: Uint8Array | Refusal): number {
  return waitingAnswerBytes + (result instanceof Uint8Array ? result.length : 0);
}

function isAsked(answering: Answering, kind: FrameKind): kind is keyof Answering {
  return Object.hasOwn(answering, kind);
}

function foreign(kind: FrameKind): MalformedError {
  return new MalformedError(`a frame of kind ${kind} from a client`);
}

/** The command took effect, but its answer is too large to send. */
function forgotten(answer: Uint8Array): Uint8Array {
  return encodeAnswer("forgotten", answerIndex(answer));
}

/** Clients may only propose commands, not the entries that the protocol writes itself. */
function checkKind(command: Uint8Array): void {
  if (!isProposable(command, 0))
    throw new MalformedError(`a client proposed an entry of kind ${entryKind(command, 0)}`);
}
