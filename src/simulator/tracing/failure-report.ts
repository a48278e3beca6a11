/** Describes why a run failed. */
import { Violation, type Invariant } from "../violation.ts";

export interface Failure {
  readonly invariant: Invariant;
  readonly detail: string;
  readonly error: Error;
  /** One line for each agent, with its state at the time of the failure. */
  readonly agents: readonly string[];
}

/** The failure of a random run of PBFT or gossip. */
export interface ToldFailure extends Omit<Failure, "error"> {
  /** The faults before the failure, one per line. */
  readonly story: readonly string[];
  /** What was thrown, if the code crashed. */
  readonly cause?: unknown;
}

/** An error that is not a violation counts as a crash. */
export function failureOf(thrown: unknown, agents: readonly string[]): Failure {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown), { cause: thrown });
  const invariant = error instanceof Violation ? error.invariant : "noCrash";
  return { invariant, detail: error.message, error, agents };
}

export function failureWithStory(
  thrown: unknown,
  agents: readonly string[],
  story: readonly string[],
): ToldFailure {
  return { ...failureOf(thrown, agents), story, cause: thrown instanceof Violation ? thrown.cause : thrown };
}
