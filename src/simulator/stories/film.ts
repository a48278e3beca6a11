/** A trace indexed by time: each agent's state, the links, and the messages in flight. */
import type { TraceLine } from "../tracing/trace-words.ts";
import { firstPosition } from "../../core/search.ts";

/** An agent from `time` on. Facts that its mechanism lacks are absent. */
export interface AgentFrame {
  readonly time: number;
  readonly name: string;
  readonly condition: "running" | "paused" | "down";
  readonly role?: string;
  readonly term?: number;
  readonly vote?: string | null;
  readonly last?: number;
  readonly commit?: number;
  readonly isSlow?: boolean;
  readonly isLiar?: boolean;
  readonly diskHangsUntil?: number;
  /** Value and index of the key that changed last. */
  readonly value?: string | undefined;
  readonly index?: number | undefined;
  /** What its client waits for. */
  readonly asked: readonly string[];
  /** The agents that it suspects, takes for dead, or has caught lying. */
  readonly doubts: Readonly<Record<string, string>>;
}

export interface Flight {
  readonly time: number;
  readonly from: string;
  readonly to: string;
  readonly kind: string;
  /** Undefined: it is lost, or still on its way at the end. */
  arrives: number | undefined;
}

/** From then on, these directions are cut, as `from>to`. */
interface Links {
  readonly time: number;
  readonly cut: ReadonlySet<string>;
}

/** At this many messages we drop the older half. All other lines stay. */
const flightsMax = 100_000;

type FrameUpdate = (line: TraceLine, before: AgentFrame) => Partial<AgentFrame>;

const changes: Readonly<Record<string, FrameUpdate>> = {
  start: () => ({ condition: "running", doubts: {} }),
  crash: () => ({ condition: "down" }),
  diskFailure: () => ({ condition: "down" }),
  worsen: ({ fate }) => (fate === "down" ? { condition: "down" } : {}),
  pause: () => ({ condition: "paused" }),
  resume: () => ({ condition: "running" }),
  slow: ({ isSlow }) => ({ isSlow: isSlow === true }),
  lie: () => ({ isLiar: true }),
  diskHang: ({ time, micros }, { diskHangsUntil = 0 }) => ({
    diskHangsUntil: Math.max(diskHangsUntil, time + Number(micros)),
  }),
  value: ({ value, index }) => ({ value: value as string | undefined, index: index as number | undefined }),
  ask: ({ value }, { asked }) => ({ asked: [...asked, String(value)] }),
  told: ({ value }, { asked }) => ({ asked: asked.toSpliced(asked.indexOf(String(value)), 1) }),
  believe: ({ of, is }, { doubts }) => ({
    doubts: Object.fromEntries(
      Object.entries({ ...doubts, [String(of)]: String(is) }).filter(([, what]) => what !== "alive"),
    ),
  }),
};

export class Film {
  /** All lines, in order. */
  lines: TraceLine[] = [];
  flights: Flight[] = [];
  /** By name, in order of time. */
  readonly agents: Map<string, AgentFrame[]> = new Map();
  readonly #links: Links[] = [{ time: 0, cut: new Set() }];
  /** Messages in flight, by content. Of equal ones the latest arrives first: earlier ones may be lost. */
  readonly #open = new Map<string, Flight[]>();

  /** A `TraceSink`. */
  readonly add = (text: string): void => {
    const line = JSON.parse(text) as TraceLine;
    this.lines.push(line);
    if (line.name === "begin") for (const name of line["members"] as string[]) this.#framesOf(name);
    if (line.name === "send" || line.name === "receive") this.#addMessage(line);
    else {
      this.#addLinks(line);
      if (line.agent !== undefined) this.#addFrame(line, this.#framesOf(line.agent));
    }
  };

  agentsAt(time: number): readonly AgentFrame[] {
    return [...this.agents.values()].map((frames) => frames[Math.max(0, countUpTo(frames, time) - 1)]!);
  }

  cutAt(time: number): ReadonlySet<string> {
    return this.#links[Math.max(0, countUpTo(this.#links, time) - 1)]!.cut;
  }

  /** The messages sent after `from`, up to and including `to`. */
  flightsIn(from: number, to: number): readonly Flight[] {
    return this.flights.slice(countUpTo(this.flights, from), countUpTo(this.flights, to));
  }

  /** The lines after `from`, up to and including `to`. */
  between(from: number, to: number): readonly TraceLine[] {
    return this.lines.slice(countUpTo(this.lines, from), countUpTo(this.lines, to));
  }

  /** The last `count` matching lines at or before `time`. */
  before(time: number, count: number, fits: (line: TraceLine) => boolean): readonly TraceLine[] {
    const found: TraceLine[] = [];
    for (let at = countUpTo(this.lines, time) - 1; at >= 0 && found.length < count; at--)
      if (fits(this.lines[at]!)) found.unshift(this.lines[at]!);
    return found;
  }

  after(time: number, fits: (line: TraceLine) => boolean): TraceLine | undefined {
    for (let at = countUpTo(this.lines, time); at < this.lines.length; at++)
      if (fits(this.lines[at]!)) return this.lines[at];
    return undefined;
  }

  /**
   * Total time before `until` in which running agents had different values that no log orders. An agent that only lags in a log
   * does not count: it answers no read until it has caught up.
   */
  disagreementMicros(until: number): number {
    const moments = [...this.agents.values()]
      .flatMap((frames) => frames.map(({ time }) => time))
      .filter((time) => time < until);
    const sorted = [...new Set(moments)].toSorted((a, b) => a - b);
    return sorted.reduce((sum, time, at) => {
      const held = this.agentsAt(time).filter(
        ({ condition, isLiar }) => condition === "running" && isLiar !== true,
      );
      const differ = held.some((one) =>
        held.some((other) => one.value !== other.value && one.index === other.index),
      );
      return differ ? sum + (sorted[at + 1] ?? until) - time : sum;
    }, 0);
  }

  #framesOf(name: string): AgentFrame[] {
    const frames = this.agents.get(name) ?? [{ time: 0, name, condition: "running", asked: [], doubts: {} }];
    this.agents.set(name, frames);
    return frames;
  }

  #addFrame(line: TraceLine, frames: AgentFrame[]): void {
    const { time, role, term, vote, last, commit } = line;
    const change = changes[line.name];
    if (change === undefined && role === undefined) return;
    const before = frames.at(-1)!;
    const facts = role === undefined ? {} : ({ role, term, vote, last, commit } as Partial<AgentFrame>);
    frames.push({ ...before, ...facts, ...change?.(line, before), time });
  }

  #addLinks({ time, name, agent, to, cut }: TraceLine): void {
    const before = [...this.#links.at(-1)!.cut];
    const link = `${agent}>${String(to)}`;
    const after: Readonly<Record<string, (() => readonly string[]) | undefined>> = {
      partition: () => cut as string[],
      heal: () => [],
      cut: () => [...before, link],
      mend: () => before.filter((each) => each !== link),
      faultsEnd: () => cut as string[],
    };
    if (after[name] !== undefined) this.#links.push({ time, cut: new Set(after[name]()) });
  }

  #addMessage({ time, name, message }: TraceLine): void {
    const key = JSON.stringify(message);
    const equal = this.#open.get(key) ?? [];
    if (name === "receive") {
      const flight = equal.pop();
      if (flight !== undefined) flight.arrives = time;
      if (equal.length === 0) this.#open.delete(key);
      return;
    }
    const { from, to, kind } = message as Flight;
    const flight = { time, from, to, kind, arrives: undefined };
    this.flights.push(flight);
    equal.push(flight);
    this.#open.set(key, equal);
    if (this.flights.length < flightsMax) return;
    this.flights = this.flights.slice(flightsMax / 2);
    const since = this.flights[0]!.time;
    this.lines = this.lines.filter((line) => line.time >= since || line["message"] === undefined);
    for (const [each, open] of this.#open) {
      open.splice(0, countUpTo(open, since - 1));
      if (open.length === 0) this.#open.delete(each);
    }
  }
}

/** How many of these are at or before that moment. */
function countUpTo(sorted: readonly { readonly time: number }[], time: number): number {
  return firstPosition(0, sorted.length, (at) => sorted[at]!.time > time);
}
