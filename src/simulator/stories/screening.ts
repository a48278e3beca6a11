/** One run for the page: defined by a link, and simulated only as far as the viewer has watched. */
import { playByzantine } from "../byzantine/play.ts";
import { type LieName, lieNames } from "../byzantine/liars/lies.ts";
import { drawOptions } from "../draw-options.ts";
import { ageingNote } from "../fleet/ageing.ts";
import { playFleet } from "../fleet/fleet-storm.ts";
import { worldOf } from "../option-differences.ts";
import type { SimulationChoices } from "../options.ts";
import { parseScenario, type StoryMechanism } from "../scenarios/parser.ts";
import type { RunPlan } from "../shrinking.ts";
import { Simulation } from "../simulation.ts";
import type { TraceLine } from "../tracing/trace-words.ts";
import type { TraceSink } from "../tracing/trace.ts";
import { Film } from "./film.ts";
import { type Play, playStory } from "./play-story.ts";

/** A story, or else the random faults of a seed, as `quorate sim` has them. */
export interface Screenplay extends Pick<SimulationChoices, "agents" | "seconds" | "profile"> {
  readonly seed: number;
  readonly mechanism: StoryMechanism;
  readonly story?: string | undefined;
  /** Plays the story as `quorate sim` does: at its end all faults are mended, and all agents must agree. Otherwise the cluster just goes on. */
  readonly ends?: boolean | undefined;
  readonly liars?: number | undefined;
  readonly lies?: readonly LieName[] | undefined;
  /** The text of a file of `--shrink`. */
  readonly plan?: string | undefined;
}

const forever = "wait 1000h";

/** Drops the trace of the hours in which a fleet ages, except the last line. Otherwise the faults would fill only 1 % of the timeline. */
function withoutAgeing(film: Film, sink: TraceSink): TraceSink {
  return (text) => {
    const last = film.lines.at(-1);
    if (last?.["what"] !== ageingNote) return sink(text);
    const line = JSON.parse(text) as TraceLine;
    if (line.name === "end") sink(JSON.stringify({ ...line, time: last.time }));
  };
}

export class Screening {
  readonly film: Film = new Film();
  readonly mechanism: StoryMechanism;
  /** The last line of the trace, once the run is over. */
  end: TraceLine | undefined;
  /** When the story's last line finished; undefined until then. */
  toldAt: number | undefined;
  readonly #play: Play | undefined;
  /** The lines before the first command. */
  readonly #head: readonly string[] = [];

  /** Throws a `ScenarioError`. A run of PBFT or gossip without a story is played whole, at once. */
  constructor(screenplay: Screenplay) {
    const { seed, story, ends, plan, agents, liars, lies } = screenplay;
    if (agents === 0 && (story ?? plan) === undefined) throw new Error("A run needs at least one agent.");
    const unknown = lies?.find((name) => !lieNames.includes(name));
    if (unknown !== undefined)
      throw new Error(`There is no lie "${unknown}". There are ${lieNames.join(", ")}.`);
    const scenario =
      story === undefined
        ? undefined
        : parseScenario(ends === true ? story : `${story}\n${forever}`, { name: "story", file: "story" });
    const mechanism = scenario?.mechanism ?? screenplay.mechanism;
    this.mechanism = mechanism;
    this.#head = story?.split(/\r?\n/).slice(0, scenario?.linesBeforeCommands) ?? [];
    const trace = (text: string): void => {
      this.film.add(text);
      const line = this.film.lines.at(-1)!;
      if (line.name === "end") this.end = line;
      if (line.name === "end" || (line.name === "line" && line["text"] === forever))
        this.toldAt ??= line.time;
    };
    if (plan !== undefined) {
      try {
        const { options, kept } = worldOf(plan) as RunPlan;
        this.#play = new Simulation(options, { kept, scenario, trace });
      } catch (cause) {
        throw new Error("The plan in this link has no run that this version can replay.", { cause });
      }
    } else if (scenario !== undefined) this.#play = playStory(scenario, seed, mechanism, trace);
    else if (mechanism === "gossip") playFleet({ seed, agents, trace: withoutAgeing(this.film, trace) });
    else if (mechanism === "pbft") playByzantine(seed, { trace, members: agents, liars, lies });
    else this.#play = new Simulation(drawOptions(seed, { ...screenplay, mechanism }), { trace });
  }

  /** How far it is played, in microseconds. */
  get time(): number {
    return this.end?.time ?? Math.round((this.#play?.simulatedSeconds ?? 0) * 1e6);
  }

  /** Runs until `time`. Returns false if that needs more than `steps` events. */
  playTo(time: number, steps: number = Infinity): boolean {
    for (let left = steps; this.end === undefined && this.time < time; left -= 20) {
      if (left <= 0) return false;
      this.#play?.advance(20);
    }
    return true;
  }

  /** Cuts the story off at `time`, and appends `command`. */
  storyWith(time: number, command: string): string {
    const played = this.film.lines.filter((line) => line.name === "line");
    const begun = played.filter((line) => line.time <= time);
    const texts = begun.map(({ text }) => String(text));
    const last = begun.at(-1);
    // A line that only waits is cut short. One that acts and then waits has to end first.
    if (last !== undefined && /^(wait|expect)\b/.test(String(last["text"])))
      texts.splice(-1, 1, ...(time > last.time ? [`wait ${Math.ceil((time - last.time) / 1000)}ms`] : []));
    return [...this.#head, ...texts, command].join("\n");
  }
}
