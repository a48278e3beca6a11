/** Stalled event loops, and clocks that stall or jump. */
import type { SimulatedAgent } from "../agents/agent.ts";
import { lastsOr } from "./recurring.ts";
import type { Stage } from "../stage.ts";

const wallJumpMicros = 60_000_000;

export class TimeFaults {
  readonly #stage: Stage;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): void {
    const { loopStalls, wallJumps, clockJumps, clockStalls } = this.#stage.options;
    const schedule = this.#stage.faultSchedule;
    schedule.recur("loopStalls", loopStalls, () => this.stallLoop(schedule.anyone()));
    schedule.recur("wallJumps", wallJumps, () => this.#jumpWall());
    schedule.recur("clockJumps", clockJumps, () => {
      const by = this.#micros(clockJumps.lastsSeconds);
      this.#note("clockJump", schedule.anyone(), by).clock.jumpAhead(by);
    });
    schedule.recur("clockStalls", clockStalls, () => this.#stallClock());
  }

  /** Sets the wall clock by up to a minute forward or back. */
  #jumpWall(): void {
    const agent = this.#stage.faultSchedule.anyone();
    const micros = this.#stage.faultSchedule.prng.between(-wallJumpMicros, wallJumpMicros);
    this.#note("wallJump", agent, micros).clock.jumpWall(micros);
  }

  stallLoop(agent: SimulatedAgent): void {
    const micros = this.#micros(lastsOr(this.#stage.options.loopStalls, 0.2));
    const what = this.#stage.faultSchedule.prng.pick(["turn", "steps"] as const);
    this.#stage.faultSchedule.counts.loopStalls += 1;
    this.#stage.trace?.write("loopStall", agent.name, { micros, what });
    agent.stall(micros, what);
  }

  /** Stalls both clocks. Afterwards the monotonic clock continues from there or catches up at once. */
  #stallClock(): void {
    const { faultSchedule, events, options } = this.#stage;
    const micros = this.#micros(options.clockStalls.lastsSeconds);
    const { clock } = this.#note("clockStall", faultSchedule.anyone(), micros);
    const stalledMicros = clock.stall(micros);
    if (faultSchedule.prng.chance(0.5)) events.after(micros, () => clock.jumpAhead(stalledMicros));
  }

  #note(what: string, agent: SimulatedAgent, micros: number): SimulatedAgent {
    this.#stage.faultSchedule.counts.clockFaults += 1;
    this.#stage.trace?.write(what, agent.name, { micros });
    return agent;
  }

  #micros(meanSeconds: number): number {
    return Math.ceil(this.#stage.faultSchedule.prng.exponential(meanSeconds * 1_000_000));
  }
}
