/** Checks how an agent handles pre-votes and messages of leaders. Each life of a core has its own instance. */
import type { AgentId } from "../../core/ids.ts";
import type { BallotRequest, PreVoteRequest, LogMessage, LogPromise } from "../../log/messages.ts";
import type { SimulatedMessage } from "../tracing/message-facts.ts";
import type { AgentClock } from "../agents/agent-clock.ts";
import { isBehind, unknownTerm, type Mirror } from "../agents/mirror.ts";
import { Violation } from "../violation.ts";

interface WatchedAgent {
  readonly name: AgentId;
  readonly clock: Pick<AgentClock, "monotonic" | "turnMicros">;
  readonly mirror: Pick<Mirror, "oldestVotableLog" | "removedAt">;
}

export class MessageWatch {
  readonly #agent: WatchedAgent;
  readonly #electionTimeoutMinMicros: number;
  /** The pre-vote request that is being handled, if any, and the agent's term before it. */
  #preVote: { readonly request: PreVoteRequest | BallotRequest; readonly term: number } | undefined;
  /** Term of the newest leader heard, and the time of its last message by the agent's clock. */
  #leaderTerm = 0;
  #leaderHeardAt = Number.NEGATIVE_INFINITY;
  /** The message that is being handled is of an earlier term. */
  isOfPastTerm = false;

  constructor(agent: WatchedAgent, electionTimeoutMinMicros: number) {
    this.#agent = agent;
    this.#electionTimeoutMinMicros = electionTimeoutMinMicros;
  }

  /** Before an input of a core in `term`. `message`: undefined for other inputs. */
  beforeInput(message: LogMessage | LogPromise | undefined, term: number): void {
    this.#preVote = undefined;
    this.isOfPastTerm = false;
    if (message?.kind === "preVoteRequest" || message?.kind === "ballotRequest")
      this.#preVote = { request: message, term };
    if (message === undefined || !("term" in message)) return;
    this.isOfPastTerm = message.term < term;
    if (this.isOfPastTerm || (message.kind !== "heartbeat" && message.kind !== "append")) return;
    this.#leaderTerm = message.term;
    // The message arrived before this turn began.
    const { clock } = this.#agent;
    this.#leaderHeardAt = clock.monotonic() - clock.turnMicros;
  }

  /** After that input. */
  afterInput(term: number): void {
    if (this.#preVote === undefined || this.#preVote.term === term) return;
    const { name } = this.#agent;
    throw new Violation(
      "pollIsFree",
      `a pre-vote request moves ${name} from term ${this.#preVote.term} to ${term}`,
    );
  }

  /** Before a core in `term` sends a message. */
  sent(message: SimulatedMessage, term: number): void {
    this.#checkRejoined(message, term);
    const isFree =
      (message.kind === "preVoteAnswer" && message.granted) ||
      (message.kind === "ballotAnswer" && message.isFree);
    if (!isFree) return;
    this.#checkLog();
    if (term !== this.#leaderTerm) return;
    const { name, clock } = this.#agent;
    const silentMicros = clock.monotonic() - this.#leaderHeardAt;
    if (silentMicros >= this.#electionTimeoutMinMicros) return;
    throw new Violation(
      "leaderIsBacked",
      `${name} grants a pre-vote ${silentMicros} µs after it has heard the leader of term ${term}`,
    );
  }

  #checkRejoined(message: SimulatedMessage, term: number): void {
    const { name, mirror } = this.#agent;
    const { removedAt } = mirror;
    if (removedAt === undefined) return;
    const asksEarly =
      message.kind === "preVoteRequest" &&
      isBehind({ index: message.lastIndex, term: message.lastTerm }, removedAt);
    if (term > removedAt.term && !asksEarly) return;
    throw new Violation(
      "safeRejoin",
      `${name}, removed by entry ${removedAt.index} of term ${removedAt.term}, sends ${message.kind} in term ${term}`,
    );
  }

  #checkLog(): void {
    if (this.#preVote?.request.kind !== "preVoteRequest") return;
    const { lastIndex, lastTerm, term } = this.#preVote.request;
    const { name, mirror } = this.#agent;
    const least = mirror.oldestVotableLog(term);
    if (least.term === unknownTerm || !isBehind({ index: lastIndex, term: lastTerm }, least)) return;
    throw new Violation(
      "upToDateVote",
      `${name}, with entry ${least.index} of term ${least.term}, would vote for a log that ends with ${lastIndex} of term ${lastTerm}`,
    );
  }
}
