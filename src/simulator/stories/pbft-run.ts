/** Plays a story with a PBFT group. */
import { entryKind, entryPayload } from "../../core/entry.ts";
import { byzantineQuorum } from "../../core/quorum.ts";
import { decodeText } from "../../core/text.ts";
import { ByzantineGroup } from "../byzantine/group.ts";
import { Collusion } from "../byzantine/liars/liar-tools.ts";
import { makeLiar } from "../byzantine/liars/select-liars.ts";
import type { Member } from "../byzantine/member.ts";
import { converge } from "../byzantine/convergence.ts";
import { calm } from "../byzantine/storm.ts";
import type { SimulationOptions } from "../options.ts";
import { type Actor, type HeldValue, slowFactor } from "../scenarios/story-run.ts";
import type { TraceSink } from "../tracing/trace.ts";
import { SmallRun } from "./small-run.ts";

export class PbftRun extends SmallRun {
  readonly #group: ByzantineGroup;
  readonly #collusion = new Collusion([]);
  readonly #isSlow: boolean[] = [];
  #puts = 0;

  constructor({ seed, agents: members, network }: SimulationOptions, trace: TraceSink | undefined) {
    const { delayMinMicros, delayMeanMicros: delayMicros, lossRate: loss, repeatRate: repetition } = network;
    const timeoutFactor = Math.max(1, Math.ceil((delayMinMicros + delayMicros) / 6000));
    const group = new ByzantineGroup({
      seed,
      members,
      delayMinMicros,
      delayMicros,
      loss,
      repetition,
      timeoutFactor,
      prefix: "a",
      trace,
    });
    const agents = group.members.map((member, index) => ({
      name: member.id,
      index,
      get condition() {
        return member.condition;
      },
    }));
    super({ events: group.events, trace: group.trace, agents, latencyMicros: delayMinMicros });
    this.#group = group;
    group.start();
  }

  get leader(): Actor | undefined {
    const viewOf = (agent: Actor): number => this.#member(agent).core?.view ?? 0;
    return this.agents
      .filter((agent) => agent.condition === "running" && this.#member(agent).core?.role === "leader")
      .toSorted((a, b) => viewOf(b) - viewOf(a))[0];
  }

  override get excess(): string | undefined {
    const { liars, names } = this.#group;
    const { faulty } = byzantineQuorum(names.length);
    if (liars.size <= faulty) return undefined;
    return `the scenario lets ${liars.size} of ${names.length} members lie, but PBFT tolerates ${faulty}`;
  }

  crash(agent: Actor): void {
    if (agent.condition !== "down") this.#member(agent).crash(1);
  }

  restart(agent: Actor): void {
    this.#member(agent).start();
  }

  pause(agent: Actor): void {
    if (agent.condition === "running") this.#member(agent).suspend();
  }

  resume(agent: Actor): void {
    if (agent.condition === "paused") this.#member(agent).resume();
  }

  hangDisk(agent: Actor, micros: number): void {
    this.trace?.write("diskHang", agent.name, { micros });
    const member = this.#member(agent);
    member.diskHangsUntil = Math.max(member.diskHangsUntil, this.events.now + micros);
  }

  setSlow({ name, index }: Actor, isSlow: boolean): void {
    this.#isSlow[index] = isSlow;
    for (const other of this.agents)
      for (const link of [`${name} ${other.name}`, `${other.name} ${name}`])
        this.#group.slow.set(link, isSlow || this.#isSlow[other.index] === true ? slowFactor : 1);
  }

  setLost(from: Actor, to: Actor, isLost: boolean): void {
    this.#group.setCut(this.#member(from).id, this.#member(to).id, isLost);
  }

  /** Liars equivocate: the last correct member gets different batches than the rest. */
  lie(agent: Actor): void {
    const { names, liars } = this.#group;
    makeLiar(this.#group, this.#member(agent).id, this.#collusion, ["equivocates"]);
    this.#collusion.deceived = new Set(names.filter((name) => !liars.has(name)).slice(-1));
  }

  valueAt(agent: Actor, key: string): HeldValue | undefined {
    if (agent.condition === "down") return undefined;
    const puts = this.#putsOf(agent);
    const at = puts.findLastIndex((put) => put?.[0] === key);
    return at < 0 ? { value: undefined } : { value: puts[at]![1]!, index: at + 1 };
  }

  converge(): void {
    for (const member of this.#group.members) member.diskHangsUntil = 0;
    calm(this.#group);
    converge(this.#group);
  }

  protected put(agent: Actor, key: string, value: string, told: () => void): void {
    const number = String(++this.#puts);
    this.#group.proposeNamed(this.#member(agent), [JSON.stringify([key, value, number])]);
    const look = (): void => {
      if (this.#putsOf(agent).some((put) => put?.[2] === number)) told();
      else this.events.after(2000, look);
    };
    look();
  }

  /** By entry: the key, the value and a number, or undefined for an entry of another kind. */
  #putsOf(agent: Actor): readonly (readonly string[] | undefined)[] {
    return this.#member(agent).entries.map((entry) => {
      const text = entryKind(entry, 0) === "command" ? decodeText(entryPayload(entry, 0)) : "";
      return text.startsWith("[") ? (JSON.parse(text) as string[]) : undefined;
    });
  }

  #member({ index }: Actor): Member {
    return this.#group.members[index]!;
  }
}
