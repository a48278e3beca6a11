/**
 * Votes on a motion. All processes are voters, and each casts ballots until it hears the outcome. A process may end while a ballot is on
 * its way. That ballot may arrive at any later time, or never. Of a voter's acknowledged ballots, only the last may count.
 */
import type { Json } from "../../core/json.ts";
import { majority } from "../../core/quorum.ts";
import type { CastAnswer, MotionState } from "../../state/motions.ts";
import { Violation } from "../violation.ts";
import { type HolderProcess, renewalShare, type Coroutine } from "./holder-process.ts";

/** How long a motion is open, in TTLs. */
const opensForTtls = 4;

/** The ballots of one voter on one motion, named by their reasons. */
interface Cast {
  /** The group has not acknowledged these. */
  readonly open: Set<string>;
  /** The last acknowledged ballot. */
  last?: string;
}

/** The arguments that open a sealed motion of yes or no, which a majority of `voters` decides. */
export function majorityMotion(
  voters: readonly string[],
  question: string,
  closesInMs: number,
): { readonly [field: string]: Json } {
  return {
    question,
    choices: ["yes", "no"],
    rule: "majority",
    voters: voters.map((name) => [name, 1]),
    quorum: majority(voters.length),
    vetoes: [],
    sealed: true,
    closesInMs,
  };
}

export class VoteLedger {
  /** Number of motions whose outcome was heard. */
  closed = 0;
  readonly #voters: readonly string[];
  readonly #cast = new Map<string, Cast>();
  readonly #outcomes = new Map<string, string>();
  #ballots = 0;

  constructor(voters: readonly string[]) {
    this.#voters = voters;
  }

  /** The motion that all processes vote on next. */
  get current(): string {
    return `motion-${this.closed + 1}`;
  }

  /** The arguments that open a motion. */
  opening(ttlMs: number): { readonly [field: string]: Json } {
    return majorityMotion(this.#voters, "Go on?", ttlMs * opensForTtls);
  }

  /** Names the next ballot of a voter. */
  sends(motion: string, voter: string): string {
    this.#ballots += 1;
    const ballot = `${voter}'s ballot ${this.#ballots}`;
    this.#of(motion, voter).open.add(ballot);
    return ballot;
  }

  counted(motion: string, voter: string, ballot: string): void {
    const cast = this.#of(motion, voter);
    cast.open.delete(ballot);
    cast.last = ballot;
  }

  /** A process hears the outcome. */
  heard(motion: string, { outcome, ballots = [] }: MotionState): void {
    const text = JSON.stringify([outcome, ballots]);
    const earlier = this.#outcomes.get(motion);
    if (earlier !== undefined && earlier !== text)
      throw new Violation("votesCount", `${motion} came to ${earlier}, and then to ${text}`);
    for (const voter of this.#voters) {
      const { open, last } = this.#of(motion, voter);
      const counted = ballots.filter((one) => one.voter === voter).map(({ reason }) => reason);
      const isRight = counted.every((ballot) => ballot === last || open.has(ballot ?? ""));
      if (!isRight || counted.length > 1 || (last !== undefined && counted.length === 0))
        throw new Violation("votesCount", `${motion} counts ${counted.join(", ")}, not ${last} of ${voter}`);
    }
    if (earlier === undefined) this.closed += 1;
    this.#outcomes.set(motion, text);
  }

  #of(motion: string, voter: string): Cast {
    const name = `${motion} ${voter}`;
    const cast = this.#cast.get(name) ?? { open: new Set() };
    this.#cast.set(name, cast);
    return cast;
  }
}

/** Ends once the process knows the outcome. */
export function* vote(process: HolderProcess, votes: VoteLedger): Coroutine {
  const name = votes.current;
  process.doing = `votes on ${name}`;
  yield* process.ask("motions", "open", { name, ...votes.opening(process.ttlMs) });
  for (;;) {
    const reason = votes.sends(name, process.name);
    const ballot = { choice: process.chance(0.5) ? "yes" : "no" };
    const [{ kind }] = yield* process.ask<CastAnswer>("motions", "cast", { name, ballot, reason });
    if (kind === "counted") votes.counted(name, process.name, reason);
    else if (kind !== "closed") throw new Error(`unexpected answer of a motion: ${kind}`);
    yield* process.work(renewalShare);
    const [state] = yield* process.ask<MotionState>("motions", "look", { name });
    if (state.outcome !== undefined) {
      votes.heard(name, state);
      return;
    }
  }
}
