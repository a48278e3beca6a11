/**
 * A simulated client. Like the real one it has a session and several commands in flight, and repeats each with the same session and
 * sequence until it is answered, possibly through another agent.
 */
import { present, unreachable } from "../../core/assert.ts";
import { encodeCommand } from "../../core/entry.ts";
import { decodeText, encodeText } from "../../core/text.ts";
import type { AgentId } from "../../core/ids.ts";
import type { MachineChange } from "../../core/machine.ts";
import type { Prng } from "../../core/prng.ts";
import type { QueryAnswer } from "../../driver/hosted.ts";
import { decodeAnswer, type Answer } from "../../state/answers.ts";
import { encodeCommandEnvelope, encodeQuestion } from "../../state/envelope.ts";
import { mapAnswerCodec, mapCommands } from "../../state/map-codec.ts";
import { mapQuestions, mapReplyCodec } from "../../state/map-questions.ts";
import { encodeProposal } from "../../state/proposals.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import type { MapInput, MapOutput } from "../checking/map.ts";
import { outputOf, type ClientCall } from "./client-calls.ts";
import { happens } from "../faults/recurring.ts";
import type { Stage } from "../stage.ts";
import { Violation } from "../violation.ts";

/** Mean delay before a refused call is repeated. */
const backOffMicros = 50_000;
const changesMax = 50;

type MapCall = ClientCall<MapInput, MapOutput>;

/** A command for the map. */
export type MapCommandInput = Exclude<MapInput, { readonly kind: "get" | "append" }>;

/** An encoded command for another machine. */
export interface MachineInput {
  readonly kind: "machine";
  readonly machine: string;
  readonly command: Uint8Array;
}

type CommandInput = MapCommandInput | MachineInput;

export type SuccessAnswer = Extract<Answer, { readonly kind: "answered" }>;

/** A command to propose. */
interface Request {
  /** Undefined: a plain value for no machine. */
  readonly input: CommandInput | undefined;
  /** Called when the command is done: with the machine's answer and its index, or with nothing if the machine rejected it. */
  readonly settled?: ((answer: SuccessAnswer | undefined) => void) | undefined;
  /** A repeat in another session keeps its request id. May be empty. */
  readonly requestId?: string;
  /** Undefined: the command is not for the map. */
  readonly call?: MapCall | undefined;
}

interface Command extends Request {
  readonly bytes: Uint8Array;
  readonly requestId: string;
}

interface Read {
  readonly call: MapCall;
  readonly answered?: ((value: Uint8Array | undefined) => void) | undefined;
}

export class SimulatedClient {
  readonly index: number;
  /** The client's name, as state machines get it. */
  readonly name: string;
  commandsAnswered = 0;
  readsAnswered = 0;
  readonly #stage: Stage;
  readonly #prng: Prng;
  /** Latest known version of each key, which the next compare-and-set expects. */
  readonly #versions = new Map<string, number>();
  readonly #unsettled = new Map<number, Command>();
  #session: number | undefined;
  #nonce = 0;
  #sequence = 0;
  #read: Read | undefined;
  #agent = 0;
  #home: number | undefined;
  #values = 0;
  #makesCalls = true;
  /** One more command is still to be proposed. */
  #isLastDue = false;
  #resendDue = false;
  /** Commands that wait for a session. */
  #queued: Request[] = [];

  /** `home`: it uses this agent only, until the faults end. */
  constructor(stage: Stage, index: number, home?: number) {
    this.#home = home;
    this.#stage = stage;
    this.index = index;
    this.name = `client-${index + 1}`;
    this.#prng = stage.prng.fork();
  }

  get hasAllAnswers(): boolean {
    if (this.#session === undefined || this.#isLastDue) return false;
    return this.#unsettled.size === 0 && this.#read === undefined;
  }

  /** Whether a command for another machine than the map has no answer yet. */
  get waitsForMachine(): boolean {
    return [...this.#unsettled.values()].some(({ input }) => input?.kind === "machine");
  }

  /** `random`: makes random calls. `scripted`: only makes the calls that it is asked for. */
  start(how: "random" | "scripted"): void {
    this.#openSession();
    if (how === "random") {
      this.#askLater();
      this.#restartLater();
    }
    this.#retryAfterTimeout();
  }

  run(request: Request): void {
    if (this.#session === undefined) this.#queued.push(request);
    else this.#propose(this.#session, request);
  }

  /** Starts a linearizable read. There can be only one at a time. */
  read(key: string, answered?: Read["answered"]): void {
    const call = this.#stage.calls.begin(this.index + 1, { kind: "get", key });
    const read = { call, answered };
    this.#read = read;
    this.#sendRead(read);
  }

  /** Asks once for the changes from an index on. The call may get lost, and the agent may lag behind. */
  changesSince(filter: Uint8Array, from: number, told: (changes: readonly MachineChange[]) => void): void {
    const agent = this.#currentAgent();
    this.#transmit(() => {
      const found = agent.group?.changes(filter, from, changesMax);
      if (found?.kind === "changes") this.#transmit(() => told(found.changes));
    });
  }

  /** Restarts the client's process. The new one only knows the request ids of the open commands. */
  restart(): void {
    if (this.#session !== undefined && this.#unsettled.size === 0 && this.#prng.chance(0.5))
      this.#closeSession();
    const named = [...this.#unsettled.values()].filter(({ requestId }) => requestId !== "");
    this.#openSession();
    this.#queued = named.map(({ input, requestId, call }) => ({ input, requestId, call }));
  }

  /** Proposes one more command, to check that the cluster really works, and then nothing new. */
  askLast(): void {
    this.#makesCalls = false;
    this.#home = undefined;
    this.#isLastDue = true;
    this.#askLastIfDue();
  }

  // ── calls ──

  #askLater(): void {
    const { intervalMillis } = this.#stage.options.clients;
    this.#stage.events.after(this.#prng.exponential(intervalMillis * 1000), () => {
      if (!this.#makesCalls) return;
      this.#ask();
      this.#askLater();
    });
  }

  #ask(): void {
    const { inFlightMax, readShare } = this.#stage.options.clients;
    if (this.#session === undefined || this.#stage.isIdle()) return;
    if (this.#prng.chance(readShare)) {
      if (this.#read === undefined) this.read(this.#pickKey());
      return;
    }
    if (this.#unsettled.size < inFlightMax) this.#askCommand(this.#session);
  }

  #askCommand(session: number): void {
    const key = this.#pickKey();
    const choice = this.#prng.unit();
    this.#propose(session, { input: choice < 0.15 ? undefined : this.#mapInput(choice, key) });
  }

  #askLastIfDue(): void {
    if (!this.#isLastDue || this.#session === undefined) return;
    this.#isLastDue = false;
    this.#askCommand(this.#session);
  }

  #restartLater(): void {
    const { restarts } = this.#stage.options.clients;
    if (!happens(restarts)) return;
    this.#stage.events.after(this.#prng.exponential(restarts.everySeconds * 1_000_000), () => {
      if (!this.#makesCalls) return;
      if (this.#session !== undefined) this.restart();
      this.#restartLater();
    });
  }

  #propose(session: number, { input, settled, ...earlier }: Request): void {
    this.#sequence += 1;
    const sequence = this.#sequence;
    const oldest = this.#unsettled.keys().next().value ?? sequence;
    const mapInput = input?.kind === "machine" ? undefined : input;
    const isNamed = mapInput !== undefined && happens(this.#stage.options.clients.restarts);
    const requestId = earlier.requestId ?? (isNamed ? `${session}/${sequence}` : "");
    const envelope = encodeCommandEnvelope({
      proposer: this.name,
      requestId,
      ...(input === undefined
        ? { machine: "", command: encodeProposal([{ client: this.index, sequence }]) }
        : machineCommand(input)),
    });
    const header = { kind: "command", session, sequence, unsettled: sequence - oldest + 1 } as const;
    const bytes = encodeCommand(header, envelope);
    const call =
      earlier.call ??
      (mapInput === undefined ? undefined : this.#stage.calls.begin(this.index + 1, mapInput));
    if (requestId !== "") this.#stage.history.named(session, sequence, requestId);
    this.#unsettled.set(sequence, { bytes, input, requestId, call, settled });
    this.#send([bytes]);
  }

  #mapInput(choice: number, key: string): MapCommandInput {
    this.#values += 1;
    const value = `"${this.index + 1}.${this.#values}"`;
    if (choice < 0.25) return { kind: "delete", key };
    if (choice < 0.5) return { kind: "cas", key, value, expectedVersion: this.#versions.get(key) ?? 0 };
    return { kind: "put", key, value };
  }

  #pickKey(): string {
    return `k${this.#prng.between(1, this.#stage.options.clients.keys)}`;
  }

  #sendRead(read: Read): void {
    const agent = this.#currentAgent();
    const question = encodeQuestion("map", mapQuestions.get(read.call.input.key));
    this.#transmit(() =>
      agent.query(question, (answer) => this.#transmit(() => this.#readAnswered(read, answer))),
    );
  }

  // ── the session ──

  #openSession(): void {
    this.#session = undefined;
    this.#sequence = 0;
    this.#unsettled.clear();
    if (!this.#makesCalls) this.#isLastDue = true;
    this.#nonce = this.#prng.between(1, Number.MAX_SAFE_INTEGER);
    this.#sendOpen();
  }

  #sendOpen(): void {
    const header = { kind: "openSession", session: this.#nonce, sequence: 0, unsettled: 0 } as const;
    this.#send([encodeCommand(header, new Uint8Array(0))]);
  }

  /** The request may get lost. Then the session expires once others need the room. */
  #closeSession(): void {
    const session = present(this.#session, "only an open session can be closed");
    const header = { kind: "closeSession", session, sequence: this.#sequence + 1, unsettled: 1 } as const;
    this.#stage.history.closed(this.#nonce);
    this.#send([encodeCommand(header, new Uint8Array(0))]);
  }

  // ── sending and retries ──

  #currentAgent(): SimulatedAgent {
    return present(this.#stage.agents[this.#home ?? this.#agent], "a client knows the agents");
  }

  #send(commands: readonly Uint8Array[]): void {
    const agent = this.#currentAgent();
    const onlyAsLeader = this.#home === undefined && this.#prng.chance(0.2);
    this.#transmit(() => agent.propose(this, commands, onlyAsLeader));
  }

  /** Sends something over the connection between client and agent, which may lose it. */
  #transmit(arrive: () => void): void {
    const { delayMinMicros, delayMeanMicros, lossRate } = this.#stage.options.network;
    if (this.#makesCalls && this.#prng.chance(lossRate)) return;
    this.#stage.events.after(delayMinMicros + this.#prng.exponential(delayMeanMicros), arrive);
  }

  /** Repeats all open calls after a timeout, in order and sometimes through another agent. */
  #retryAfterTimeout(): void {
    const micros = this.#stage.options.clients.patienceMillis * 1000;
    this.#stage.events.after(micros / 2 + this.#prng.exponential(micros / 2), () => {
      // A connection to an agent that is down is refused.
      const isGone = this.#currentAgent().condition === "down";
      if (isGone || this.#prng.chance(0.5))
        this.#agent = this.#prng.between(0, this.#stage.agents.length - 1);
      this.#sendAgain();
      this.#retryAfterTimeout();
    });
  }

  #sendAgain(): void {
    if (this.#session === undefined) this.#sendOpen();
    else if (this.#unsettled.size > 0)
      this.#send(Array.from(this.#unsettled.values(), (command) => command.bytes));
    if (this.#read !== undefined) this.#sendRead(this.#read);
  }

  #sendAgainSoon(): void {
    if (this.#resendDue) return;
    this.#resendDue = true;
    this.#stage.events.after(this.#prng.exponential(backOffMicros), () => {
      this.#resendDue = false;
      this.#sendAgain();
    });
  }

  // ── answers ──

  answered(session: number, sequence: number, answer: Uint8Array): void {
    const bytes = answer.slice();
    this.#transmit(() => this.#heard(session, sequence, bytes));
  }

  refused(session: number, leader: AgentId | undefined): void {
    this.#transmit(() => {
      if (session !== this.#session && session !== this.#nonce) return;
      this.#switchTo(leader);
      this.#sendAgainSoon();
    });
  }

  /** Switches to the given leader. Without one we try a random agent, once per retry: ours may have left the group. */
  #switchTo(leader: AgentId | undefined): void {
    if (leader !== undefined) this.#agent = this.#stage.names.indexOf(leader);
    else if (!this.#resendDue) this.#agent = this.#prng.between(0, this.#stage.agents.length - 1);
  }

  #heard(session: number, sequence: number, bytes: Uint8Array): void {
    if (sequence === 0) {
      this.#opened(session, bytes);
      return;
    }
    const answer = this.#stage.history.answered(session, sequence, bytes);
    if (session !== this.#session) return;
    switch (answer.kind) {
      case "forgotten":
        // The client reports with each command which answers it still needs, so the session must keep them.
        if (this.#unsettled.has(sequence))
          throw new Violation(
            "acknowledgedKept",
            `session ${session} forgot the answer ${sequence}, but its client waits for it`,
          );
        return;
      case "answered":
      case "rejected":
      case "unknownMachine":
        this.#settle(sequence, answer.kind === "answered" ? answer : undefined);
        return;
      case "outOfOrder":
        this.#sendAgainSoon();
        return;
      case "sessionExpired":
        throw new Violation(
          "sessionsLast",
          `session ${session} has expired, but its client has just used it`,
        );
      default:
        unreachable(answer);
    }
  }

  #opened(nonce: number, bytes: Uint8Array): void {
    const answer = this.#stage.history.answered(nonce, 0, bytes);
    if (nonce !== this.#nonce || this.#session !== undefined || answer.kind !== "answered") return;
    this.#session = answer.index;
    for (const request of this.#queued.splice(0)) this.run(request);
    this.#askLastIfDue();
  }

  #settle(sequence: number, answer: SuccessAnswer | undefined): void {
    const command = this.#unsettled.get(sequence);
    if (command === undefined) return;
    this.#unsettled.delete(sequence);
    this.commandsAnswered += 1;
    // Only a script may send an invalid command.
    if (answer === undefined && command.call !== undefined && command.settled === undefined)
      throw new Violation("plainMap", `the map rejects a valid ${command.call.input.kind}`);
    command.settled?.(answer);
    if (command.call === undefined || answer === undefined) return;
    const outcome = mapAnswerCodec.decode(answer.bytes);
    this.#stage.calls.end(command.call, outputOf(outcome));
    this.#versions.set(command.call.input.key, "version" in outcome ? outcome.version : 0);
  }

  #readAnswered(read: Read, answer: QueryAnswer): void {
    if (this.#read !== read) return;
    if (answer.kind === "refused") {
      if (answer.refusal.kind === "notLeader") this.#switchTo(answer.refusal.leader);
      this.#sendAgainSoon();
      return;
    }
    const envelope = decodeAnswer(answer.bytes);
    if (envelope.kind !== "answered") throw new Error(`a read was answered with ${envelope.kind}`);
    const reply = mapReplyCodec.decode(envelope.bytes);
    const found = reply.kind === "found" ? reply : undefined;
    this.#read = undefined;
    this.readsAnswered += 1;
    this.#stage.calls.end(
      read.call,
      found === undefined
        ? { kind: "absent" }
        : { kind: "found", value: decodeText(found.value), version: found.version },
    );
    read.answered?.(found?.value);
  }
}

function machineCommand(input: CommandInput): Pick<MachineInput, "machine" | "command"> {
  return input.kind === "machine" ? input : { machine: "map", command: encodeMapCommand(input) };
}

function encodeMapCommand(input: MapCommandInput): Uint8Array {
  switch (input.kind) {
    case "delete":
      return mapCommands.delete(input.key);
    case "cas":
      return mapCommands.cas(input.key, input.expectedVersion, encodeText(input.value));
    case "put":
      return mapCommands.put(input.key, encodeText(input.value));
    default:
      return unreachable(input);
  }
}
