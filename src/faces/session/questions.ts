/** Reads of one group's state machines. */
import type { Refusal } from "../../core/boundary.ts";
import { QuorateError } from "../../core/errors.ts";
import type { Gateway, QueryResult } from "../../net/gateway.ts";
import type { FaceClock } from "../../platform/face-clock.ts";
import { decodeAnswer, encodeQuestion } from "../../state/index.ts";
import { Attempts, type Attempt } from "./attempts.ts";
import {
  errorForCall,
  isLeaderless,
  malformedAnswerError,
  rejectedError,
  rejection,
  unansweredError,
  unknownMachineError,
  withMembership,
} from "../call.ts";
import type { LastSeen } from "./last-seen.ts";
import type { CheckedRead } from "../options.ts";
import type { Waiters } from "../waiters.ts";

export interface Question<T> {
  readonly machine: string;
  readonly bytes: Uint8Array;
  /** Throws `MalformedError`. */
  decode(reply: Uint8Array): T;
  /** Set for a ping, whose reply is ignored. It does not update `lastSeen`. */
  readonly isPing?: true;
}

export class QuestionSender extends Attempts {
  readonly #gateway: Gateway;
  readonly #lastSeen: LastSeen;

  constructor(gateway: Gateway, clock: FaceClock, waiters: Waiters, lastSeen: LastSeen) {
    super(clock, waiters);
    this.#gateway = gateway;
    this.#lastSeen = lastSeen;
  }

  /** Queries a state machine. Rejects with `TIMEOUT` or `NO_QUORUM` if no answer came. */
  ask<T>(question: Question<T>, call: CheckedRead): Promise<T> {
    let bytes: Uint8Array;
    try {
      bytes = encodeQuestion(question.machine, question.bytes);
    } catch (error) {
      return rejection(error);
    }
    return this.attempt((attempt: Attempt<T>) => {
      return this.#gateway.query(bytes, call.at, (result) => this.#take(attempt, question, result));
    }, call);
  }

  override noAnswer(refusal: Refusal | undefined): QuorateError {
    const problem = this.#gateway.problem();
    if (problem !== undefined) return errorForCall(problem, "notDone", undefined);
    const code = isLeaderless(this.#gateway, refusal) ? "NO_QUORUM" : "TIMEOUT";
    return withMembership(unansweredError(code, "notDone"), this.#gateway);
  }

  #take<T>(attempt: Attempt<T>, question: Question<T>, result: QueryResult): void {
    if (result.kind === "lost") return attempt.lost(result);
    if (result.kind === "refused") return attempt.again(result.refusal);
    try {
      const answer = decodeAnswer(result.bytes);
      if (question.isPing !== true) this.#lastSeen.read(answer.index, this.clock.nowMs());
      if (answer.kind === "answered") attempt.succeed(question.decode(answer.bytes));
      else if (answer.kind === "rejected") attempt.fail(rejectedError(answer.message));
      else if (answer.kind === "unknownMachine") attempt.fail(unknownMachineError(question.machine));
      else attempt.again(undefined);
    } catch (error) {
      attempt.fail(error instanceof QuorateError ? error : malformedAnswerError(error));
    }
  }
}
