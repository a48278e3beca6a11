/** The handle of a group with an ordered log. */
import { badOption, isList, reading, shown } from "../core/arguments.ts";
import { QuorateError } from "../core/errors.ts";
import { agentId } from "../core/ids.ts";
import {
  decodeLearned,
  encodeLearnQuestion,
  encodeProposal,
  type Json,
  type Plain,
  type Learned,
} from "../state/index.ts";
import type { ProgressState } from "../core/decision.ts";
import type { CampaignResult, Cancel } from "../net/gateway.ts";
import { asUnknownOutcome, errorForCall, hasUnknownOutcome, rejection } from "./call.ts";
import { decidedEntries, type DecidedEntry } from "./decided-entries.ts";
import { LogDecision, type Decision } from "./decision.ts";
import type { GroupClient } from "./group-client.ts";
import {
  checkCall,
  checker,
  checkFrom,
  checkRequestId,
  checkSignal,
  countdown,
  type Call,
  type CheckedCall,
  type CheckedRead,
  type CheckedWait,
  type Checks,
} from "./options.ts";
import { writeBytes } from "./session/pending-command.ts";
import { transferLeadership } from "./transfer-leader.ts";
import { changeMembers, checkMemberChange, type MemberOptions, type MemberRoles } from "./member-changes.ts";
import type { Attempt } from "./session/attempts.ts";
import type { QuestionSender } from "./session/questions.ts";
import { makeFaces, type Faces, type KindsOf } from "./state-kinds.ts";
import { statusChanges, unknownStatus } from "./status-board.ts";
import { stream, type Pull } from "./stream.ts";
import type { EntriesOptions, Log, Status, WatchStatusOptions } from "./types.ts";
import type { HostedMechanism } from "../driver/group-options.ts";
import { accessFace, type AccessFace } from "./access-face.ts";
import { history, type HistoryOptions, type LoggedCommand } from "./history.ts";

export interface LogHandleOptions<S> {
  readonly client: GroupClient;
  readonly name: string;
  readonly mechanism: HostedMechanism;
  readonly kinds: KindsOf<S>;
  /** True for a member's own handle, false for a client's. */
  readonly isMember: boolean;
  /** Returns the handle of another member. Absent if the members are in other processes. */
  readonly peer?: (id: string) => LogHandle<S>;
  /** Called once, after the client has closed. `close` waits for it. */
  readonly onClose?: () => Promise<void>;
}

/** Name of the state machine that holds plain proposed values. Every group has it. */
const proposalsMachine = "";

const appendsInDoubtMax = 1000;

const checkWatch = checker("watch", "{ signal }", {
  signal: checkSignal,
} satisfies Checks<WatchStatusOptions>);

export class LogHandle<S> implements Log<S> {
  readonly name: string;
  readonly state: Faces<S>;
  readonly #client: GroupClient;
  readonly #peer: ((id: string) => LogHandle<S>) | undefined;
  readonly #isMember: boolean;
  readonly #onClose: (() => Promise<void>) | undefined;
  #status: Status;
  #closing: Promise<void> | undefined;

  constructor(options: LogHandleOptions<S>) {
    this.name = options.name;
    this.#client = options.client;
    this.#isMember = options.isMember;
    this.#peer = options.peer;
    this.#onClose = options.onClose;
    this.#status = unknownStatus(options.name, options.mechanism);
    this.state = makeFaces(options.client, options.kinds);
  }

  get access(): AccessFace {
    return accessFace(this.#client);
  }

  history(options?: HistoryOptions): AsyncIterable<LoggedCommand> {
    return history(this.#client, options);
  }

  propose<V extends Plain<V>>(value: V, call?: Call): Promise<V> {
    try {
      return this.#propose(value, this.#named(checkCall(call)), () => value);
    } catch (error) {
      return rejection(error);
    }
  }

  submit<V extends Plain<V>>(value: V, call?: Call): Decision<V> {
    return this.track(value, call, () => {});
  }

  /** `onApplied` gets the log index at which the value was first decided. */
  protected track<V extends Plain<V>>(
    value: V,
    call: Call | undefined,
    onApplied: (index: number) => void,
  ): Decision<V> {
    const decode = (_answer: Uint8Array, index: number): V => {
      onApplied(index);
      return value;
    };
    let named: CheckedCall;
    try {
      named = this.#named(checkCall(call));
    } catch (error) {
      // Return a rejected decision, rather than throw.
      return new LogDecision(this.#client.newRequestId(), () => rejection(error));
    }
    return new LogDecision(named.requestId, (observed) => this.#propose(value, named, decode, observed));
  }

  entries<V = Json>(options?: EntriesOptions): AsyncIterable<DecidedEntry<V>> {
    const checked = checkFrom("entries", options);
    const from = checked.from === undefined ? "first" : Math.max(checked.from, 1);
    const entries = stream(
      this.#client.questions,
      () => decidedEntries(this.#client, from, checked.onProgress),
      checked.signal,
    );
    return entries as AsyncIterable<DecidedEntry<V>>;
  }

  async startElection(call?: Call): Promise<boolean> {
    let begun = false;
    const start = (attempt: Attempt<boolean>): Cancel => {
      const before = begun;
      begun = true;
      attempt.hasBegun = () => begun;
      return this.#client.gateway.campaign((result) => {
        if (result.kind === "refused" || "denied" in result) begun = before;
        endCampaign(attempt, result);
      });
    };
    return this.#client.questions.attempt(start, checkCall(call));
  }

  async appendEntries<V extends Plain<V>>(entries: readonly V[], call?: Call): Promise<boolean> {
    const checked = this.#named(checkCall(call));
    try {
      return await this.#append(encodeProposal(listOf(entries)), checked);
    } catch (error) {
      if (hasUnknownOutcome(error) && !this.#isInDoubt(checked))
        this.#client.siblings.appendsInDoubt.add(checked.requestId);
      throw error;
    }
  }

  async #append(bytes: Uint8Array, checked: CheckedCall): Promise<boolean> {
    const { clock, closedBecause, gateway, session } = this.#client;
    const isOpen = closedBecause === undefined;
    const leads = isOpen && gateway.status("brief")?.role === "leader";
    if (isOpen && bytes.length === 0) return leads;
    const rest = countdown(clock, checked);
    const command = { machine: proposalsMachine, write: writeBytes, decode: () => true };
    // A member knows whether it leads. A client lets the leader decide.
    const isFollower = isOpen && this.#isMember && !leads;
    if (!isFollower && (await session.run({ unlessLeader: { value: false }, ...command }, bytes, checked)))
      return true;
    // The agent may have led during an earlier call with this id. Any agent can get that call's answer.
    return (await this.#isRetry(rest())) && session.run(command, bytes, rest());
  }

  /** Whether a command with the call's request id was applied, or is on its way from this handle. */
  async #isRetry(call: CheckedCall): Promise<boolean> {
    const { gateway, session, questions } = this.#client;
    if (call.isFirst === true) return false;
    if (session.isSending(call.requestId)) return true;
    // Programs rely on a prompt `false` while there is no quorum. So we wait for one only if they repeat a call.
    const at = this.#isInDoubt(call) ? "linearizable" : "local";
    // A member that is starting, under repair or stopped has no status, and answers no local read.
    if (at === "local" && this.#isMember && gateway.status("brief") === undefined) return false;
    try {
      return (await learn(questions, call.requestId, call, at)).kind !== "unknown";
    } catch (error) {
      const unknown = asUnknownOutcome(error, "Call again with the same request id.") as QuorateError;
      throw errorForCall(unknown, "unknown", call.requestId);
    }
  }

  #isInDoubt({ requestId }: CheckedCall): boolean {
    const { appendsInDoubt } = this.#client.siblings;
    return appendsInDoubt.has(requestId) || appendsInDoubt.size === appendsInDoubtMax;
  }

  async changeMembers(members: MemberRoles, options?: MemberOptions): Promise<void> {
    return changeMembers(this.#client, checkMemberChange(members, options));
  }

  async transferLeadership(to?: string, call?: Call): Promise<string> {
    const target = to === undefined ? undefined : agentId(to);
    return transferLeadership(this.#client, target, checkCall(call));
  }

  async learnDecision<V = Json>(id: string, call?: Call): Promise<V | undefined> {
    const wait = checkCall(call);
    const learned = await learn(this.#client.questions, checkRequestId("The decision's id", id), wait);
    return decidedValue(learned) as V | undefined;
  }

  async ready(call?: Call): Promise<void> {
    const { timeoutMs, signal } = checkCall(call);
    const question = {
      machine: proposalsMachine,
      bytes: encodeLearnQuestion(""),
      decode: () => {},
      isPing: true,
    } as const;
    const { gateway, questions } = this.#client;
    questions.requireOpen();
    // Callers read `status` next, and the gateway may have it from an earlier handle. The agent answers this first.
    const cancel = gateway.status("brief") && gateway.refreshStatus(() => {}, "brief");
    await questions.ask(question, { timeoutMs, signal, at: "linearizable" }).finally(cancel);
  }

  status(): Status {
    this.#status = this.#client.gateway.status() ?? this.#status;
    return this.#status;
  }

  watch(options?: WatchStatusOptions): AsyncIterable<Status> {
    const changes = (): Pull<Status> => statusChanges(this.#client, () => this.status());
    return stream(this.#client.questions, changes, checkWatch(options).signal);
  }

  peer(id: string): this {
    if (this.#peer === undefined) {
      throw badOption(
        "The members of this group are in other processes.",
        "peer() gives the handles of an in-process group; elsewhere ask each agent for its own.",
      );
    }
    // The mechanism decides the class of a handle, so all members have the same.
    return this.#peer(id) as this;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #propose<V extends Plain<V>>(
    value: V,
    call: CheckedCall,
    decode: (answer: Uint8Array, index: number) => V,
    progressed?: (state: ProgressState) => void,
  ): Promise<V> {
    try {
      const command = { machine: proposalsMachine, write: writeBytes, decode, progressed };
      return this.#client.session.run(command, encodeProposal([value]), call);
    } catch (error) {
      return rejection(error);
    }
  }

  /**
   * Makes sure that there is a request id, so that `learnDecision` finds the value. The group rejects the same id with
   * another value.
   */
  #named(call: CheckedCall): CheckedCall {
    if (call.requestId !== "") return call;
    return { ...call, requestId: this.#client.newRequestId(), isFirst: true };
  }

  async #close(): Promise<void> {
    // Store the last status, so that `status` still returns it afterwards.
    this.status();
    await this.#client.closeGracefully();
    await this.#onClose?.();
  }
}

/** What the group knows of a request id. */
export function learn(
  questions: QuestionSender,
  id: string,
  { timeoutMs, signal }: CheckedWait,
  at: CheckedRead["at"] = "linearizable",
): Promise<Learned> {
  const question = { machine: proposalsMachine, bytes: encodeLearnQuestion(id), decode: decodeLearned };
  return questions.ask(question, { timeoutMs, signal, at });
}

/** Throws `BAD_VALUE` unless it is a list. */
function listOf(entries: unknown): readonly unknown[] {
  if (isList(entries)) return reading("The list of entries", () => [...entries]);
  throw new QuorateError("BAD_VALUE", `The entries are ${shown(entries)}, not a list.`, {
    outcome: "notDone",
    hint: 'Give a list of values, like [{ type: "update" }]; for one value there is propose().',
  });
}

function endCampaign(attempt: Attempt<boolean>, result: CampaignResult): void {
  switch (result.kind) {
    case "over":
      attempt.succeed(result.leading);
      return;
    case "refused":
      attempt.again(result.refusal);
      return;
    case "lost":
      attempt.lost(result);
      return;
  }
}

function decidedValue(learned: Learned): Json | undefined {
  switch (learned.kind) {
    case "unknown":
      return undefined;
    case "decided":
      return learned.values.length === 1 ? learned.values[0] : learned.values;
    case "applied":
      return { machine: learned.machine };
  }
}
