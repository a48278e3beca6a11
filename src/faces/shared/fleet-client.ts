/** Sends requests to an agent that gossips, and keeps the process alive while a call waits. */
import { badOption } from "../../core/arguments.ts";
import { notDone, QuorateError } from "../../core/errors.ts";
import type { ValueKind } from "../../gossip/index.ts";
import type { FleetGateway } from "../../net/fleet-gateway.ts";
import type { FleetAnswer, FleetRequest, Mark } from "../../net/fleet-wire.ts";
import { nodeFaceClock } from "../../platform/face-clock.ts";
import { Attempts, type Attempt } from "../session/attempts.ts";
import { closedError, mismatchError, tooOldError, unansweredError, unlessEnded } from "../call.ts";
import type { CheckedWait } from "../options.ts";
import { Waiters } from "../waiters.ts";
import { deniedError } from "../../net/gateway.ts";

type AnswerOf<Kind extends FleetAnswer["kind"]> = Extract<FleetAnswer, { readonly kind: Kind }>;

export class FleetClient {
  readonly #gateway: FleetGateway;
  readonly #attempts: Attempts;

  constructor(gateway: FleetGateway, hold?: () => () => void) {
    this.#gateway = gateway;
    this.#attempts = new Attempts(nodeFaceClock, new Waiters(nodeFaceClock, hold, new WeakRef(this)));
  }

  /** Registers a custom kind of value. Throws `BAD_OPTION` if the agent is in another process. */
  learn(kind: ValueKind): void {
    if (this.#gateway.learn === undefined) {
      throw badOption(
        "A function that joins values can't be given to an agent in another process.",
        "Use it with an agent of your own (Agent.start) or within one process (createConsensus).",
      );
    }
    this.#gateway.learn(kind);
  }

  /**
   * Resolves to the answer. Rejects with `TIMEOUT`, `ABORTED`, `CLOSED`, or an error for any answer that is not of this
   * kind.
   */
  async ask<Kind extends FleetAnswer["kind"]>(
    kind: Kind,
    request: FleetRequest,
    wait: CheckedWait,
  ): Promise<AnswerOf<Kind>> {
    // A change may have been made although no answer came.
    let unansweredCount = 0;
    return this.#attempts.attempt((attempt: Attempt<AnswerOf<Kind>>) => {
      unansweredCount += 1;
      attempt.hasBegun = () => request.kind === "change" && unansweredCount > 0;
      return this.#gateway.ask(request, (answer, error) => {
        if (answer.kind !== "lost" && answer.kind !== "closed") unansweredCount -= 1;
        if (answer.kind === kind) attempt.succeed(answer as AnswerOf<Kind>);
        // Retry at once, so that changes keep their order. The gateway backs off.
        else if (answer.kind === "lost" && isIdempotent(request)) attempt.start();
        else attempt.fail(error ?? errorFor(answer));
      });
    }, wait);
  }

  /**
   * Long-polls: after each answer, asks for the changes since then. Ends when the signal aborts or this client closes. The
   * request gets the mark of the last answer.
   */
  async *follow<Kind extends "changes" | "fleet">(
    kind: Kind,
    request: (since: Mark | undefined) => FleetRequest,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<AnswerOf<Kind>, undefined, undefined> {
    const wait = { timeoutMs: Number.POSITIVE_INFINITY, signal };
    let since: Mark | undefined;
    this.#attempts.requireOpen();
    for (;;) {
      const answer = await unlessEnded(this.ask(kind, request(since), wait));
      if (answer === undefined) return undefined;
      yield answer;
      since = (answer as AnswerOf<"changes" | "fleet">).through;
    }
  }

  /** Rejects all calls that wait. Idempotent. */
  close(): void {
    this.#attempts.close(closedError());
  }
}

function isIdempotent(request: FleetRequest): boolean {
  return request.kind !== "change" || request.change.kind !== "add";
}

function errorFor(answer: FleetAnswer): QuorateError {
  switch (answer.kind) {
    case "full":
      return new QuorateError("OVERLOADED", "This agent has reached its limit for shared values.", {
        outcome: "notDone",
        hint: "Deleted and ended keys count for another day; counters and sets grow with each restart. Reuse keys, and keep large values elsewhere.",
      });
    case "refused":
      return notDone("BAD_VALUE", `The agent refuses it: ${answer.why}.`, "Nothing was changed.");
    case "tooLarge":
      return new QuorateError("TOO_LARGE", `The answer has ${answer.byteLength} bytes.`, {
        outcome: "notDone",
        hint: "Store large data elsewhere, and share its name; an agent of your own (Agent.start) has no such limit.",
      });
    case "noFleet":
      return mismatchError(
        "That agent does not gossip.",
        "Start it without `--gossip off` or `gossip: false`, or name only agents that gossip.",
      );
    case "tooOld":
      return tooOldError("agent", "for values that end");
    case "denied":
      return deniedError(answer.why);
    case "busy":
      return unansweredError("OVERLOADED", "notDone");
    case "lost":
      return unansweredError("TIMEOUT", "notDone");
    case "closed":
      return notDone("CLOSED", "The agent has ended.", "Start it again, and make a new handle.");
    case "fleet":
    case "changed":
    case "value":
    case "changes":
    case "there":
    default:
      // An answer to another request, or one that a later version added.
      return new QuorateError("PROTOCOL", "The answer could not be read.", {
        outcome: "unknown",
        hint: "Run versions that fit together.",
      });
  }
}
