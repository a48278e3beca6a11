/** Plays a story with agents that gossip. */
import { gossipProfiles } from "../../gossip/index.ts";
import { keyOf, lastKind } from "../../gossip/kinds.ts";
import { saidAfter } from "../../gossip/operations.ts";
import { SimulatedFleet, type FleetAgent } from "../fleet/fleet.ts";
import type { SimulationOptions } from "../options.ts";
import { type Actor, type HeldValue, slowFactor } from "../scenarios/story-run.ts";
import type { TraceSink } from "../tracing/trace.ts";
import { Violation } from "../violation.ts";
import { SmallRun } from "./small-run.ts";

const agreeMsMax = 300_000;
/** A year. */
const pauseMs = 3e10;

export class GossipRun extends SmallRun {
  readonly leader: undefined;
  readonly #fleet: SimulatedFleet;
  readonly #keys = new Set<string>();

  constructor({ seed, agents: count, network }: SimulationOptions, trace: TraceSink | undefined) {
    const { delayMinMicros, delayMeanMicros, lossRate: loss, repeatRate: repetition } = network;
    const latencyMs = [delayMinMicros / 1000, (delayMinMicros + 2 * delayMeanMicros) / 1000] as const;
    const fleet = new SimulatedFleet({
      seed,
      count,
      timings: gossipProfiles.local,
      latencyMs,
      loss,
      repetition,
      prefix: "a",
      trace,
    });
    const agents = fleet.agents.map((agent, index) => ({
      name: agent.id,
      index,
      get condition() {
        return agent.isUp
          ? agent.stalledUntil > fleet.now.monotonic
            ? "paused"
            : "running"
          : ("down" as Actor["condition"]);
      },
    }));
    super({ events: fleet.queue, trace: fleet.trace, agents, latencyMicros: delayMinMicros });
    this.#fleet = fleet;
  }

  crash(agent: Actor): void {
    this.resume(agent);
    if (agent.condition !== "down") this.#fleet.crash(this.#agent(agent));
  }

  restart(agent: Actor): void {
    const seed =
      this.agents.find((other) => other !== agent && other.condition === "running") ?? this.agents[0]!;
    this.#fleet.restart(this.#agent(agent), this.#agent(seed));
  }

  pause(agent: Actor): void {
    if (agent.condition === "running") this.#fleet.stall(this.#agent(agent), pauseMs);
  }

  /** Messages that came meanwhile are lost, as datagrams are once a buffer is full. */
  resume(agent: Actor): void {
    if (agent.condition === "paused") this.#fleet.resume(this.#agent(agent));
  }

  /** Gossip uses no disk. */
  hangDisk(): void {}

  setSlow(agent: Actor, isSlow: boolean): void {
    this.#agent(agent).delayFactor = isSlow ? slowFactor : 1;
  }

  setLost(from: Actor, to: Actor, isLost: boolean): void {
    this.#fleet.setCut(this.#agent(from), this.#agent(to), isLost);
  }

  lie(): void {
    throw new Violation("expectation", "only a member of a pbft group can lie");
  }

  valueAt(agent: Actor, key: string): HeldValue | undefined {
    if (agent.condition === "down") return undefined;
    const { value } = this.#agent(agent).core.values.read(lastKind, keyOf(lastKind, "", key));
    return { value: typeof value === "string" ? value : undefined };
  }

  converge(): void {
    const fleet = this.#fleet;
    this.heal();
    fleet.loss = 0;
    fleet.repetition = 0;
    for (const agent of this.agents) this.setSlow(agent, false);
    for (const agent of this.agents) this.resume(agent);
    for (const agent of this.agents) if (agent.condition === "down") this.restart(agent);
    const differs = (key: string): boolean =>
      new Set(this.agents.map((agent) => this.valueAt(agent, key)?.value)).size > 1;
    for (
      const endsAtMs = fleet.nowMs + agreeMsMax;
      this.waitingPuts > 0 || [...this.#keys].some(differs);
      fleet.run(fleet.nowMs + 100)
    )
      if (fleet.nowMs > endsAtMs) throw new Violation("valuesAgree", "the agents do not agree");
  }

  protected put(agent: Actor, key: string, value: string, told: () => void): void {
    const whole = keyOf(lastKind, "", key);
    this.#keys.add(key);
    this.#fleet.act(this.#agent(agent), (core, now, out) =>
      core.write(whole, saidAfter(core.values, whole, { kind: "set", value }, now)!, now, out),
    );
    told();
  }

  #agent({ index }: Actor): FleetAgent {
    return this.#fleet.agents[index]!;
  }
}
