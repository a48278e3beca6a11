/** Writes random values in a fleet with faults, and checks them: no value that an agent still has may get lost. */
import type { AgentId, Json, Prng } from "../../core/index.ts";
import type { Gossip, GossipEvent } from "../../gossip/index.ts";
import { counterKind, countOf, keyOf, partsOf, stockKinds, type Kind } from "../../gossip/kinds.ts";
import { saidAfter, type ValueChange } from "../../gossip/operations.ts";
import type { SeenBy } from "../../gossip/receipts.ts";
import { Violation } from "../violation.ts";
import type { SimulatedFleet, FleetAgent } from "./fleet.ts";
import { textOf } from "./read-watch.ts";

const keys = ["k", "l"] as const;

interface ObservedWrite {
  readonly key: string;
  readonly state: Json;
  /** How much it adds to a counter. */
  readonly amount: number;
  /** These three identify the write: its writer, that writer's generation, and its position in the writer's log. */
  readonly writer: AgentId;
  readonly generation: number;
  readonly through: number;
  /** The cores that existed at that time. A restarted agent may have had the value and lost it. */
  readonly cores: ReadonlySet<Gossip>;
}

export class ValueWatch {
  readonly #written: ObservedWrite[] = [];

  /** Makes a random write and returns its description. */
  change(fleet: SimulatedFleet, agent: FleetAgent, random: Prng): string {
    const [kind, change] = drawnChange(random);
    const key = keyOf({ name: kind }, "", random.pick(keys));
    const seenBy = random.pick([undefined, undefined, "majority", "all"] as const);
    fleet.act(agent, (core, now, out) => {
      const state = saidAfter(core.values, key, change, now);
      if (state === undefined) return;
      const through = core.write(key, state, now, out);
      const { own } = core.values;
      if (typeof through !== "number" || own === undefined) return;
      if (kind === "last" && textOf(core.values.stateOf(key)) !== textOf(state))
        throw new Violation("valuesAgree", `${agent.id} writes ${key}, but still reads an earlier write`);
      const { writer, generation } = own;
      const cores = new Set(fleet.agents.map((other) => other.core));
      const amount = change.kind === "add" ? change.amount : 0;
      this.#written.push({ key, state, amount, writer, generation, through, cores });
      if (seenBy !== undefined) core.awaitReceipts(through, seenBy, now, out);
    });
    return `${agent.id}: ${key} ${JSON.stringify(change)}${seenBy === undefined ? "" : `, seen by ${seenBy}`}`;
  }

  /** For `SimulatedFleetOptions.onEvent`. */
  event({ core }: FleetAgent, event: GossipEvent, { agents }: SimulatedFleet): void {
    if (event.kind !== "seen") return;
    const { own } = core.values;
    const write = this.#written.find(
      ({ generation, through }) => generation === own?.generation && through === event.sequence,
    );
    if (write === undefined)
      throw new Violation("seenIsTrue", "agents have seen a value that was never written");
    const others = agents.filter((other) => {
      const known = core.membership.roster.get(other.id);
      return known?.kind === "alive" || known?.kind === "suspect";
    });
    const lacking = others.filter((other) => write.cores.has(other.core) && !other.core.values.has(write));
    if (isEnough(event.by, others.length - lacking.length, others.length)) return;
    throw new Violation(
      "seenIsTrue",
      `${lacking.map(({ id }) => id).join(", ")} lack a value that ${event.by} should have seen`,
    );
  }

  /** What the present agents disagree about, or have lost. */
  disagreements(present: readonly FleetAgent[]): readonly string[] {
    const [first, ...others] = present;
    if (first === undefined) return [];
    const keeper = present.find(({ core: { values } }) =>
      [...values.ledgers.all()].some((ledger) => ledger.through === 0 && ledger !== values.own),
    );
    if (keeper !== undefined) return [`${keeper.id} keeps an empty copy of a ledger`];
    const contentsOf = ({ core: { values } }: FleetAgent): string =>
      [...values.keys()]
        .toSorted()
        .map((key) => `${key} ${textOf(values.stateOf(key))}`)
        .join("\n");
    const contents = contentsOf(first);
    const differing = others.filter((agent) => contentsOf(agent) !== contents);
    if (differing.length > 0) return differing.map(({ id }) => `${id} reads other values than ${first.id}`);
    const isKnown = (write: ObservedWrite): boolean => present.some(({ core }) => core.values.has(write));
    const [known, unheard] = [
      this.#written.filter(isKnown),
      this.#written.filter((write) => !isKnown(write)),
    ];
    const lost = known.filter((write) => !isIn(first.core, write));
    return [
      ...lost.map(
        ({ writer, key, state }) => `${writer} wrote ${JSON.stringify(state)} to ${key}, which is lost`,
      ),
      ...keys.flatMap((name) => {
        const key = keyOf(counterKind, "", name);
        // Values that only dead agents had seen may still be part of a sum that others took over.
        if (unheard.some((write) => write.key === key)) return [];
        const sum = known.reduce((all, write) => all + (write.key === key ? write.amount : 0), 0);
        const count = countOf(first.core.values.read(counterKind, key));
        return count === sum ? [] : [`${key} is ${count}, but ${sum} was added in total`];
      }),
    ];
  }
}

function drawnChange(random: Prng): readonly [kind: string, change: ValueChange] {
  const value = random.between(0, 3);
  return random.pick([
    ["last", { kind: "set", value }],
    ["last", { kind: "set", value, endsWithAgent: true }],
    [
      "last",
      { kind: "set", value, ttlMs: random.pick([100, 3000, 12_000]), endsWithAgent: random.chance(0.5) },
    ],
    ["last", { kind: "delete" }],
    ["max", { kind: "raise", to: random.between(-5, 100) }],
    ["count", { kind: "add", amount: random.between(-5, 5) }],
    ["dots", { kind: "insert", value }],
    ["dots", { kind: "remove", value }],
    ["dots", { kind: "replace", value }],
  ] as const);
}

function isEnough(by: SeenBy, count: number, others: number): boolean {
  return by === "all" ? count === others : (count + 1) * 2 > others + 1;
}

/** Whether the current value of the key includes this write. */
function isIn({ values }: Gossip, { key, state }: ObservedWrite): boolean {
  const kind: Kind | undefined = stockKinds.find(({ name }) => name === partsOf(key)?.kind);
  if (kind === undefined) return false;
  const current = values.read(kind, key);
  return textOf(kind.lattice.join(current, state)) === textOf(current);
}
