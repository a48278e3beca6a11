/** Lets hours pass in a fleet that has agreed, so that its agents clean up their ledgers and forget those that are gone (G5, G8). */
import type { Steps } from "../../core/index.ts";
import { lastKind, partsOf, type LastWrite } from "../../gossip/kinds.ts";
import { Violation } from "../violation.ts";
import type { FleetAgent, SimulatedFleet } from "./fleet.ts";
import { disagreements } from "./member-watch.ts";
import { liveValue, type ReadWatch, textOf } from "./read-watch.ts";

export const ageingNote = "hours pass";
/** A short `forgetMs`. As in production, it exceeds the hour after which a replaced write is withdrawn. */
export const ageingForgetMs = 4_000_000;
/** A withdrawal is forgotten after twice that time. */
const ageingMs = 2 * ageingForgetMs + 400_000;
const stepMs = 10_000;
/** After a restart or a hang, an agent has this long to get all values back and to copy its earlier ledger. */
const recoveryMs = 200_000;

/** `disturb` may restart or stall one of the agents that it gets, and returns whether it did. */
export function* ageing(
  fleet: SimulatedFleet,
  reads: ReadWatch,
  disturb: (agents: readonly FleetAgent[]) => boolean,
): Steps<void> {
  const present = fleet.agents.filter(({ isPresent }) => isPresent);
  const [seed, ...others] = present;
  // The values that only absent agents wrote end with them.
  const isKept = (key: string): boolean =>
    present.some(({ core }) => core.values.own?.get(key)?.content !== undefined);
  const kept = [...seed!.core.values.keys()]
    .filter(isKept)
    .map((key) => [key, seed!.core.values.stateOf(key)] as const);
  for (const endMs = fleet.nowMs + ageingMs; fleet.nowMs < endMs;) {
    yield* fleet.running(fleet.nowMs + (others.length > 0 && disturb(others) ? recoveryMs : stepMs));
    for (const [key, state] of kept) {
      const value = valueIn(key, state, fleet);
      const valueAt = ({ core }: FleetAgent): string => valueIn(key, core.values.stateOf(key), fleet);
      const wrong = present.find((agent) => valueAt(agent) !== value);
      if (wrong !== undefined)
        throw new Violation(
          "valuesAgree",
          `${key} was ${value}, but ${wrong.id} now reads ${valueAt(wrong)}`,
        );
    }
  }
  const [open] = [
    ...disagreements(fleet),
    ...present.flatMap((agent) => [...leftovers(agent, fleet), ...reads.disagreements(agent, fleet)]),
  ];
  if (open !== undefined) throw new Violation("convergence", `after hours, ${open}`);
}

/** For a last-write-wins key we compare only the live value, because agents eventually forget deletions and ended writes. */
function valueIn(key: string, state: unknown, fleet: SimulatedFleet): string {
  const isWrite = partsOf(key)?.kind === lastKind.name && state !== undefined;
  return textOf(isWrite ? liveValue(state as LastWrite, fleet) : state);
}

/** What the agent should have forgotten. */
function leftovers({ id, core }: FleetAgent, { agents }: SimulatedFleet): readonly string[] {
  return agents.flatMap((other) => {
    if (!other.isPresent && core.membership.roster.get(other.id) !== undefined)
      return [`${id} still knows ${other.id}`];
    const ledgersMax = other.isPresent ? 1 : 0;
    return core.values.ledgers.of(other.id).length > ledgersMax
      ? [`${id} keeps an old ledger of ${other.id}`]
      : [];
  });
}
