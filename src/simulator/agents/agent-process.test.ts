import { describe, expect, it } from "vitest";
import { AgentClock } from "./agent-clock.ts";
import { SimulatedProcess } from "./agent-process.ts";
import { EventQueue } from "../world/event-queue.ts";

function begun() {
  const events = new EventQueue();
  const process = new SimulatedProcess(events);
  process.start();
  const told: string[] = [];
  const tell = (what: string) => (): void => void told.push(`${what} at ${events.now}`);
  return {
    events,
    process,
    told,
    tell,
    settle: () => {
      while (events.step());
    },
  };
}

describe("an agent's process", () => {
  it("delays sends and inputs until the end of a long turn", () => {
    const { events, process, told, tell, settle } = begun();
    process.stall(1000, "turn");
    process.turn(0, () => {
      tell("begins")();
      process.output(tell("an answer leaves"));
    });
    events.step();
    expect(process.condition).toBe("paused");
    events.after(300, () => process.input(tell("a message is read")));
    events.after(400, () => process.diskAnswers(tell("a sync has ended")));
    process.later(500, tell("a timer fires"));
    settle();
    expect(told).toEqual([
      "begins at 0",
      "an answer leaves at 1000",
      "a message is read at 1000",
      "a timer fires at 1000",
      "a sync has ended at 1000",
    ]);
    process.turn(0, () => process.output(tell("the next one leaves")));
    events.step();
    expect(told.at(-1)).toBe("the next one leaves at 1000");
  });

  it("moves its clock by each slow step, and resumes only after the last one", () => {
    const { events, process, told, tell, settle } = begun();
    const clock = new AgentClock(events, { rate: 1, origin: 0, wallOffset: 0 }, process);
    process.stall(12_000, "steps");
    process.turn(0, () => {
      for (let step = 0; step < 4; step++) {
        process.output(tell(`sent ${clock.monotonic()}, leaves`));
        process.step();
      }
    });
    events.after(100, () => process.resume());
    settle();
    const late = [6000, 12_000, 12_000].map((micros) => `sent ${micros}, leaves at 12000`);
    expect([told, clock.monotonic()]).toEqual([["sent 0, leaves at 0", ...late], 12_000]);
  });

  it("sends nothing from a long turn during which it ends", () => {
    const { events, process, told, tell, settle } = begun();
    process.stall(1000, "turn");
    process.turn(0, () => process.output(tell("an answer leaves")));
    events.step();
    events.after(500, () => {
      process.end();
      process.start();
    });
    settle();
    expect([told, process.condition]).toEqual([[], "running"]);
  });

  it("drops the tasks of an earlier life", () => {
    const { process, told, tell, settle } = begun();
    process.later(10, tell("a timer fires"));
    process.end();
    process.input(tell("a message is read"));
    process.start();
    process.later(20, tell("another timer fires"));
    settle();
    expect(told).toEqual(["another timer fires at 20"]);
  });
});
