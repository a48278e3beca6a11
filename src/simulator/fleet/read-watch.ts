/** Checks the values as programs get them: a value ends when it should (G13), and a watcher hears of every change. */
import { canonicalJson, type Json } from "../../core/index.ts";
import type { Gossip, GossipEvent } from "../../gossip/index.ts";
import { lastKind, partsOf, type LastWrite } from "../../gossip/kinds.ts";
import { valueOf } from "../../gossip/operations.ts";
import type { FleetAgent, SimulatedFleet } from "./fleet.ts";

export class ReadWatch {
  /** For each life, by key: what a watcher read at the last event that named the key. */
  readonly #watched = new WeakMap<Gossip, Map<string, string>>();

  /** For `SimulatedFleetOptions.onEvent`. */
  event(agent: FleetAgent, event: GossipEvent, fleet: SimulatedFleet): void {
    if (event.kind !== "values") return;
    const [{ core }, now] = [agent, fleet.nowAt(agent)];
    const watched = this.#watched.get(core) ?? new Map<string, string>();
    this.#watched.set(core, watched);
    for (const key of event.keys) watched.set(key, textOf(valueOf(core.values, key, now.wall)));
  }

  /** What the agent's programs get wrong. It means something only once the fleet agrees on its members and the time. */
  *disagreements({ id, core }: FleetAgent, fleet: SimulatedFleet): Generator<string> {
    const watched = this.#watched.get(core) ?? new Map<string, string>();
    for (const key of new Set([...core.values.keys(), ...watched.keys()])) {
      const read = textOf(valueOf(core.values, key, fleet.now.wall));
      const heard = watched.get(key) ?? textOf(undefined);
      if (heard !== read) yield `${id} reads ${key} as ${read}, but its watchers last heard ${heard}`;
      if (partsOf(key)?.kind !== lastKind.name) continue;
      const due = textOf(liveValue(core.values.read(lastKind, key), fleet));
      if (due !== read) yield `${id} reads ${key} as ${read}, but its last write means ${due}`;
    }
  }
}

/** The write's value, unless it has ended. We look at the running processes, since the generations are under test. */
export function liveValue(write: LastWrite, { agents, now }: SimulatedFleet): Json | undefined {
  const { by, during, untilMs = Infinity } = write;
  const hasWriter =
    during === undefined || agents.some(({ isPresent, core }) => isPresent && core.values.life === by);
  return hasWriter && now.wall < untilMs * 1000 ? write.value : undefined;
}

export function textOf(value: unknown): string {
  return canonicalJson((value ?? null) as Json);
}
