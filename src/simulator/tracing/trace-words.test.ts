/** Traces as readable text. */
import { describe, expect, it } from "vitest";
import { drawOptions } from "../draw-options.ts";
import { Simulation } from "../simulation.ts";
import { isFault, traceInWords, type TraceLine } from "./trace-words.ts";

describe("a trace in words", () => {
  it("has the time, the agent and what it did", () => {
    const line = { time: 1_204_310, name: "becomeLeader", agent: "agent-2", term: 3 };
    expect(traceInWords(line)).toBe("    1.204310 s  agent-2  leads in term 3");
    const message = { from: "agent-1", to: "agent-2", kind: "voteAnswer", term: 3, refused: false };
    expect(traceInWords({ time: 5, name: "send", agent: "agent-1", message })).toBe(
      "    0.000005 s  agent-1  → agent-2: voteAnswer, term: 3, refused: false",
    );
  });

  it("marks all faults", () => {
    const crash = { time: 0, name: "crash", agent: "agent-1", how: "kill" };
    expect(isFault(crash)).toBe(true);
    expect(isFault({ time: 0, name: "send" })).toBe(false);
    expect(traceInWords(crash)).toContain("*** crash, how: kill");
  });

  it("has a sentence for every line of a storm", () => {
    const lines: TraceLine[] = [];
    const trace = (line: string): void => void lines.push(JSON.parse(line) as TraceLine);
    new Simulation(drawOptions(2, { profile: "storm", seconds: 4 }), { trace }).run();
    for (const line of lines) expect(traceInWords(line)).not.toMatch(/undefined|\[object/);
    expect(lines.some(isFault)).toBe(true);
    // A line without a sentence would pass for a fault.
    expect(lines.filter((line) => isFault(line) && ("role" in line || "message" in line))).toEqual([]);
  });
});
