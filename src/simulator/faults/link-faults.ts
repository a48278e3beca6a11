/** Link faults: partitions of all shapes, and clogged links. A sender mostly notices a cut a little later. */
import { present } from "../../core/assert.ts";
import type { Prng } from "../../core/prng.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { lastsOr } from "./recurring.ts";
import type { Stage } from "../stage.ts";
import { leaderOf } from "./fault-schedule.ts";

/** Mean time until an agent notices that a link broke or came back. */
const noticeSeconds = 0.02;

type LinkFilter = (from: SimulatedAgent, to: SimulatedAgent) => boolean;

export class LinkFaults {
  readonly #stage: Stage;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  get #agents(): readonly SimulatedAgent[] {
    return this.#stage.agents;
  }

  get #prng(): Prng {
    return this.#stage.faultSchedule.prng;
  }

  start(): void {
    const { options, faultSchedule } = this.#stage;
    faultSchedule.recur("partitions", options.partitions, () => this.#partitionSome());
    faultSchedule.recur("clogs", options.links.clogs, () => this.#clogSome());
  }

  /** Cuts every direction for which `linked` returns false, and restores the others. `facts`: more fields for the trace. */
  partition(linked: LinkFilter, facts: Readonly<Record<string, unknown>> = {}): void {
    this.#stage.faultSchedule.counts.partitions += 1;
    for (const from of this.#agents)
      for (const to of this.#agents) if (from !== to) this.cut(from, to, !linked(from, to));
    this.#stage.trace?.write("partition", undefined, { cut: this.cutDirections, ...facts });
  }

  /** As traces have them: `a1>a2`. */
  get cutDirections(): string[] {
    return this.#agents.flatMap((from) =>
      this.#agents
        .filter((to) => to !== from && this.#stage.network.isCut(from.index, to.index))
        .map((to) => `${from.name}>${to.name}`),
    );
  }

  heal(): void {
    this.#stage.trace?.write("heal", undefined);
    for (const from of this.#agents) for (const to of this.#agents) this.cut(from, to, false);
  }

  cut(from: SimulatedAgent, to: SimulatedAgent, cut: boolean): void {
    if (from === to || this.#stage.network.isCut(from.index, to.index) === cut) return;
    this.#stage.network.setCut(from.index, to.index, cut);
    if (this.#prng.chance(0.7)) this.#notify(from, to, !cut);
  }

  /** Whether messages from one agent to another are lost. Neither agent gets a link event. */
  setLost(from: SimulatedAgent, to: SimulatedAgent, lost: boolean): void {
    this.#stage.trace?.write(lost ? "cut" : "mend", from.name, { to: to.name });
    this.#stage.network.setCut(from.index, to.index, lost);
  }

  /** Informs the others that an agent started or stopped. Some may not notice, except after the faults have ended. */
  notifyOthers(agent: SimulatedAgent, up: boolean): void {
    for (const other of this.#agents)
      if (other !== agent && (this.#stage.faultSchedule.isOver || this.#prng.chance(0.7)))
        this.#notify(other, agent, up);
  }

  #notify(agent: SimulatedAgent, peer: SimulatedAgent, up: boolean): void {
    this.#stage.faultSchedule.after(noticeSeconds, () => agent.linkChanged(peer.name, up));
  }

  // ── random faults ──

  /** Cuts all links of an agent for a while. */
  isolate(agent: SimulatedAgent): void {
    this.partition((from, to) => from !== agent && to !== agent, { shape: "isolated" });
    this.#healLater();
  }

  #partitionSome(): void {
    if (this.#agents.length < 2) return;
    const { chainedShare, partialShare } = this.#stage.options.links;
    const shape = this.#prng.unit();
    if (shape < chainedShare) this.partition(this.#chain(), { shape: "chain" });
    else if (shape < chainedShare + partialShare) this.partition(this.#anyLinks(), { shape: "partial" });
    else this.#inTwo();
    this.#healLater();
  }

  #healLater(): void {
    const { counts } = this.#stage.faultSchedule;
    const { partitions } = counts;
    this.#stage.faultSchedule.after(lastsOr(this.#stage.options.partitions, 0.5), () => {
      if (!this.#stage.faultSchedule.isOver && partitions === counts.partitions) this.heal();
    });
  }

  #inTwo(): void {
    const oneWay = this.#prng.chance(this.#stage.options.partitions.oneWayShare);
    const sides = this.#sides();
    const linked: LinkFilter = (from, to) => {
      const apart = sides[from.index] !== sides[to.index];
      return !apart || (oneWay && present(sides[from.index], "every agent has a side") === 0);
    };
    this.partition(linked, { sides, oneWay });
  }

  /** The side of each agent: one agent alone, the leader alone, or any split. */
  #sides(): number[] {
    const alone = this.#prng.pick(this.#agents).index;
    const leader = leaderOf(this.#agents)?.index ?? alone;
    switch (this.#prng.pick(["one", "leader", "any"] as const)) {
      case "one":
        return this.#agents.map((agent) => (agent.index === alone ? 1 : 0));
      case "leader":
        return this.#agents.map((agent) => (agent.index === leader ? 1 : 0));
      case "any":
        return this.#agents.map(() => this.#prng.between(0, 1));
    }
  }

  /** Agents in a row, each linked only to its neighbours. */
  #chain(): LinkFilter {
    const row = this.#prng.shuffled(this.#agents);
    return (from, to) => Math.abs(row.indexOf(from) - row.indexOf(to)) === 1;
  }

  /** Cuts some links, in both directions or in one. */
  #anyLinks(): LinkFilter {
    const prng = this.#prng;
    const share = prng.pick([0.2, 0.5]);
    const isOneWay = prng.chance(0.3);
    const cut = new Set<string>();
    for (const { index: from } of this.#agents) {
      for (const { index: to } of this.#agents) {
        if (from >= to || !prng.chance(share)) continue;
        const kept = isOneWay ? prng.pick(["there", "back"] as const) : undefined;
        if (kept !== "there") cut.add(`${from} ${to}`);
        if (kept !== "back") cut.add(`${to} ${from}`);
      }
    }
    return (from, to) => !cut.has(`${from.index} ${to.index}`);
  }

  /** Clogs one direction of a link, or everything from or to an agent. */
  #clogSome(): void {
    const prng = this.#prng;
    const [one, other] = prng.shuffled(this.#agents);
    if (one === undefined || other === undefined) return;
    const what = prng.pick(["link", "out", "in"] as const);
    const links = this.#agents
      .filter((agent) => (what === "link" ? agent === other : agent !== one))
      .map((agent) => (what === "in" ? ([agent, one] as const) : ([one, agent] as const)));
    this.#stage.faultSchedule.counts.clogs += 1;
    const named = links.map(([from, to]) => `${from.name}>${to.name}`);
    this.#stage.trace?.write("clog", undefined, { links: named });
    for (const [from, to] of links) this.#stage.network.clog(from.index, to.index);
    this.#stage.faultSchedule.after(this.#stage.options.links.clogs.lastsSeconds, () => {
      this.#stage.trace?.write("unclog", undefined, { links: named });
      for (const [from, to] of links) this.#stage.network.unclog(from.index, to.index);
    });
  }
}
