/** Checks answers to clients and effects on agents: each command takes effect once, in order, and stays committed. */
import { equalBytes } from "../../core/bytes.ts";
import { answerIndex, answerStatuses, decodeAnswer, type Answer } from "../../state/answers.ts";
import type { MapAnswer, MapCommand } from "../../state/map-codec.ts";
import type { ClusterChecker, DecidedEntry } from "../watches/cluster-checker.ts";
import { KeyVersions } from "./key-versions.ts";
import { Violation } from "../violation.ts";
import type { MachineStep } from "../agents/watched.ts";

/** Answers with these statuses use up the command's sequence. */
const effective: ReadonlySet<number> = new Set([
  answerStatuses.answered,
  answerStatuses.rejected,
  answerStatuses.unknownMachine,
]);

export class ClientHistory {
  readonly map: KeyVersions = new KeyVersions();
  readonly #cluster: ClusterChecker;
  /** Answers that clients got, by session and sequence. */
  readonly #acknowledgements = new Map<string, Uint8Array>();
  /** By agent and session: the last sequence that took effect since the agent's start. */
  readonly #effects: Map<number, number>[];
  /** By index: the command that took effect there, according to the first agent that applied it. */
  readonly #effectAt: ({ readonly session: number; readonly sequence: number } | undefined)[] = [];
  readonly #contextAt: Pick<MachineStep, "time" | "chance">[] = [];
  readonly #digests = new Map<number, Uint8Array>();
  /** Request ids, by session and sequence. A repeat in another session has the same id. */
  readonly #requests = new Map<string, string>();
  /** Index at which each request took effect, by request id. */
  readonly #ranAt = new Map<string, number>();
  /** Nonces of closed sessions. */
  readonly #closed = new Set<number>();

  constructor(cluster: ClusterChecker, agents: number) {
    this.#cluster = cluster;
    this.#effects = Array.from({ length: agents }, () => new Map<number, number>());
  }

  /** Records a command's request id. */
  named(session: number, sequence: number, requestId: string): void {
    this.#requests.set(`${session}/${sequence}`, requestId);
  }

  /** This is called for every entry on every agent, and most runs have no request ids. */
  #requestOf({ session, sequence }: Pick<DecidedEntry, "session" | "sequence">): string | undefined {
    return this.#requests.size === 0 ? undefined : this.#requests.get(`${session}/${sequence}`);
  }

  /** A client closes its session. A late repeat of the command that opened it then opens another one. */
  closed(nonce: number): void {
    this.#closed.add(nonce);
  }

  restarted(agent: number): void {
    (this.#effects[agent] as Map<number, number>).clear();
  }

  /**
   * An agent has applied an entry. `ran`: the step of a state machine, if it ran one. A command takes effect if a machine ran it or
   * if its answer says so. In both cases this must happen once and in the order of the session.
   */
  applied(
    agent: number,
    index: number,
    entry: DecidedEntry,
    answer: Uint8Array,
    ran: MachineStep | undefined,
  ): void {
    if (entry.kind !== "command") return;
    const request = this.#requestOf(entry);
    // A request that ran in another session gets its old answer, and still uses up a sequence of this session.
    const isNext =
      entry.sequence === ((this.#effects[agent] as Map<number, number>).get(entry.session) ?? 0) + 1;
    const claimed =
      effective.has(answer[0] ?? -1) && (answerIndex(answer) === index || (request !== undefined && isNext));
    if (ran !== undefined || claimed) {
      this.#effect(agent, entry.session, entry.sequence);
      this.#effectAt[index] ??= { session: entry.session, sequence: entry.sequence };
    }
    if (ran === undefined) return;
    if (request !== undefined) this.#checkRequest(request, index);
    this.#checkContext(agent, index, ran);
    if (ran.machine === "map") this.map.applied(index, ran.command as MapCommand, ran.answer as MapAnswer);
  }

  #checkRequest(request: string, index: number): void {
    const first = this.#ranAt.get(request) ?? index;
    this.#ranAt.set(request, first);
    if (first === index) return;
    throw new Violation("exactlyOnce", `request ${request} takes effect at ${first}, and again at ${index}`);
  }

  #checkContext(agent: number, index: number, { time, chance }: MachineStep): void {
    const first = (this.#contextAt[index] ??= { time, chance });
    if (first.time === time && first.chance === chance) return;
    throw new Violation(
      "sameContext",
      `agent ${agent + 1} gets another time or random number at ${index} than others`,
    );
  }

  #effect(agent: number, session: number, sequence: number): void {
    const effects = this.#effects[agent] as Map<number, number>;
    const before = effects.get(session) ?? 0;
    effects.set(session, sequence);
    if (sequence === before + 1) return;
    const what = sequence <= before ? "a second time" : `before ${before + 1}`;
    throw new Violation(
      "exactlyOnce",
      `command ${sequence} of session ${session} takes effect ${what} on agent ${agent + 1}`,
    );
  }

  /** An agent has restored a snapshot, which contains all effects up to `index`. */
  restored(agent: number, index: number, digest: Uint8Array): void {
    if (!this.hasDigest(index)) {
      throw new Violation("equalDigests", `agent ${agent + 1} has a snapshot of ${index} that no agent took`);
    }
    this.digest(agent, index, digest);
    const effects = this.#effects[agent] as Map<number, number>;
    effects.clear();
    for (let at = 1; at <= index; at++) {
      const effect = this.#effectAt[at];
      if (effect !== undefined) effects.set(effect.session, effect.sequence);
    }
  }

  /** Whether the digest at `index` is known. */
  hasDigest(index: number): boolean {
    return this.#digests.has(index);
  }

  /** Compares an agent's digest at `index` with that of other agents. */
  digest(agent: number, index: number, digest: Uint8Array): void {
    const before = this.#digests.get(index);
    if (before === undefined) this.#digests.set(index, digest);
    else if (!equalBytes(before, digest)) {
      throw new Violation(
        "equalDigests",
        `agent ${agent + 1} is in another state at index ${index} than others`,
      );
    }
  }

  /** A client gets the answer to a command. Returns the decoded answer. */
  answered(session: number, sequence: number, bytes: Uint8Array): Answer {
    const answer = decodeAnswer(bytes);
    if (answer.kind !== "answered" && answer.kind !== "rejected") return answer;
    const decided = this.#cluster.decided(answer.index);
    const own = `${session}/${sequence}`;
    const key = this.#requests.get(own) ?? own;
    const there = `${decided?.session}/${decided?.sequence}`;
    if ((this.#requests.get(there) ?? there) !== key) {
      throw new Violation(
        "acknowledgedKept",
        `command ${sequence} of session ${session} was acknowledged at index ${answer.index}, which has another command`,
      );
    }
    const isOpenedAgain = sequence === 0 && this.#closed.has(session);
    const before = isOpenedAgain ? undefined : this.#acknowledgements.get(key);
    if (before === undefined) this.#acknowledgements.set(key, bytes.slice());
    else if (!equalBytes(before, bytes)) {
      throw new Violation(
        "acknowledgedKept",
        `command ${sequence} of session ${session} was answered at index ${answerIndex(before)} and again, differently, at ${answer.index}`,
      );
    }
    return answer;
  }
}
