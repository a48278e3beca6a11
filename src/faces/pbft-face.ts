/** The handle of a PBFT group, with certificates of decisions and evidence against members that lied. */
import { badOption } from "../core/arguments.ts";
import { unreachable } from "../core/assert.ts";
import { isSettled } from "../core/decision.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import { decodeAnswer, type Learned, type Plain } from "../state/index.ts";
import type { CertificateResult } from "../net/gateway.ts";
import type { FoundEvidence, GroupProofs } from "../agent/proofs/group-proofs.ts";
import { listenToAbort, stopListeningToAbort } from "../platform/signals.ts";
import { encodeSigners, type Signers } from "../proofs/roster.ts";
import { abortedError, tooOldError } from "./call.ts";
import type { Decision } from "./decision.ts";
import type { GroupClient } from "./group-client.ts";
import { learn, LogHandle, type LogHandleOptions } from "./log-face.ts";
import { checkCall, checkRequestId, type Call, type CheckedWait } from "./options.ts";
import type { Attempt } from "./session/attempts.ts";
import type { CertifiedDecision, PbftLog } from "./types.ts";

/** What a member's own handle knows without a request. */
export interface OwnProofs {
  readonly signers: () => Signers;
  /** Undefined while the member is starting. */
  readonly found: () => GroupProofs | undefined;
}

export interface PbftHandleOptions<S> extends LogHandleOptions<S> {
  /** Absent where the members are in other processes. */
  readonly proofs?: OwnProofs | undefined;
}

/** Makes the handle for the group's mechanism. */
export function makeLogHandle<S>(options: PbftHandleOptions<S>): LogHandle<S> {
  return options.mechanism === "pbft" ? new PbftHandle(options) : new LogHandle(options);
}

class PbftHandle<S> extends LogHandle<S> implements PbftLog<S> {
  readonly #client: GroupClient;
  readonly #proofs: OwnProofs | undefined;

  constructor(options: PbftHandleOptions<S>) {
    super(options);
    this.#client = options.client;
    this.#proofs = options.proofs;
  }

  override submit<V extends Plain<V>>(value: V, call?: Call): CertifiedDecision<V> {
    // Not by its id: the group forgets old ids, and then another value may take this one.
    let index = 0;
    const decision = this.track(value, call, (applied) => (index = applied));
    const certificate = async (given?: Call): Promise<Uint8Array> => {
      const wait = checkCall(given);
      await resultOf(decision, wait.signal);
      return certificateAt(this.#client, index, wait);
    };
    return Object.assign(decision, { certificate });
  }

  async certificateOf(decision: string | number, call?: Call): Promise<Uint8Array> {
    const wait = checkCall(call);
    const index =
      typeof decision === "number"
        ? checkIndex(decision)
        : await this.#indexOf(checkRequestId("The decision's id", decision), wait);
    return certificateAt(this.#client, index, wait);
  }

  evidence(): readonly FoundEvidence[] {
    return [...(this.#own().found()?.evidence ?? [])];
  }

  roster(): Uint8Array {
    return encodeSigners(this.#own().signers());
  }

  async #indexOf(id: string, wait: CheckedWait): Promise<number> {
    const index = indexIn(await learn(this.#client.questions, id, wait));
    if (index !== undefined) return index;
    throw badOption(
      `There is no decision with the request id ${id}.`,
      "Check the request id. One that is very old is forgotten: name the decision by its index instead.",
    );
  }

  #own(): OwnProofs {
    if (this.#proofs !== undefined) return this.#proofs;
    throw badOption(
      "The members of this group are in other processes.",
      "Their agents keep evidence against members that lied in their data folders (`quorate evidence`), and the members' keys in cluster.json.",
    );
  }
}

/** An abort ends only this wait, not the proposal. */
async function resultOf(decision: Decision<unknown>, signal: AbortSignal | undefined): Promise<unknown> {
  if (signal === undefined || isSettled(decision.state)) return decision.result();
  return new Promise((resolve, reject) => {
    const listener = { aborted: () => reject(abortedError("unknown", decision.id)) };
    if (signal.aborted) return listener.aborted();
    listenToAbort(signal, listener);
    void decision
      .result()
      .then(resolve, reject)
      .finally(() => stopListeningToAbort(signal, listener));
  });
}

function checkIndex(index: number): number {
  if (Number.isSafeInteger(index) && index >= 1) return index;
  throw badOption(`The decision's index is ${index}.`, "Give a whole number from 1 on, or a request id.");
}

function indexIn(learned: Learned): number | undefined {
  switch (learned.kind) {
    case "unknown":
      return undefined;
    case "decided":
      return learned.index;
    case "applied":
      return decodeAnswer(learned.answer).index;
    default:
      return unreachable(learned);
  }
}

/** Waits until the entry is decided. */
async function certificateAt(client: GroupClient, index: number, wait: CheckedWait): Promise<Uint8Array> {
  const { gateway, questions } = client;
  return questions.attempt((attempt: Attempt<Uint8Array>) => {
    attempt.whenLate = () =>
      lateError(questions.noAnswer(attempt.refusal), index, gateway.status("brief")?.applied);
    return gateway.ask("certificate", { index }, (result) => settle(attempt, index, result));
  }, wait);
}

function settle(attempt: Attempt<Uint8Array>, index: number, result: CertificateResult): void {
  switch (result.kind) {
    case "certificate":
      attempt.succeed(result.bytes);
      return;
    case "lost":
      attempt.lost(result);
      return;
    case "compacted":
      attempt.fail(compactedError(index, result.earliest));
      return;
    case "noCommand":
      attempt.fail(
        badOption(
          `The entry at index ${index} is one of the group's own, not a proposal, or it was denied.`,
          "Name the index of a proposal, or its request id.",
        ),
      );
      return;
    case "unsigned":
      attempt.fail(
        badOption(
          "The members of this group don't sign decisions, so there are no certificates.",
          "Only groups that decide by pbft have certificates: quorate up --mechanism pbft.",
        ),
      );
      return;
    case "tooOld":
      attempt.fail(tooOldError("agent", "to give certificates"));
      return;
    default:
      unreachable(result);
  }
}

function compactedError(index: number, earliest: number): QuorateError {
  return notDone(
    "COMPACTED",
    `The decision at index ${index} is no longer in the log, which begins at ${earliest}: its signatures are gone.`,
    "Get a certificate soon after the decision, and keep it. What was decided still holds.",
  );
}

function lateError(error: QuorateError, index: number, applied: number | undefined): QuorateError {
  if (applied === undefined || applied >= index) return error;
  return new QuorateError("TIMEOUT", `Nothing is decided at index ${index} yet: the last is ${applied}.`, {
    outcome: "notDone",
    hint: "Name an earlier one, or wait for longer.",
  });
}
