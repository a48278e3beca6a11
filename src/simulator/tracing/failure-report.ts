/** Describes why a run failed. */
import { Violation, type Invariant } from "../violation.ts";

export interface Failure {
  readonly invariant: Invariant;
  readonly detail: string;
  readonly error: unknown;
  /** One line for each agent, with its state at the time of the failure. */
  readonly agents: readonly string[];
  /** The faults before the failure, one per line. Only for random runs of PBFT and gossip. */
  readonly story: readonly string[];
}

/** An error that is no violation counts as a crash. */
export function failureOf(error: unknown, agents: readonly string[], story: readonly string[] = []): Failure {
  const invariant = error instanceof Violation ? error.invariant : "noCrash";
  return { invariant, detail: error instanceof Error ? error.message : String(error), error, agents, story };
}
