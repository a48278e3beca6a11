/** Logged times, right and wrong. Each case is a few entries with the writer's clock. */
import { describe, expect, it } from "vitest";
import { encodeCommand, stampEntry, type EntryKind, type Run } from "../../core/entry.ts";
import { agentId, logIndex, term, type Micros } from "../../core/ids.ts";
import { TimeWatch } from "./time-watch.ts";

/** An entry of term `inTerm` with its logged time, and the monotonic clock of the agent that writes it to its journal. */
type Written = readonly [
  kind: EntryKind,
  index: number,
  inTerm: number,
  time: number,
  agent: string,
  clock: number,
];

function runOf(kind: EntryKind, index: number, inTerm: number, time: number): Run {
  const bytes = encodeCommand({ kind, session: 0, sequence: 0, unsettled: 0 }, new Uint8Array(0));
  stampEntry(bytes, 0, logIndex(index), term(inTerm), time);
  return { first: logIndex(index), last: logIndex(index), bytes };
}

function play(entries: readonly Written[]): void {
  const watch = new TimeWatch();
  for (const [kind, index, inTerm, time, agent, clock] of entries)
    watch.written(agentId(agent), runOf(kind, index, inTerm, time), {
      monotonic: () => clock as Micros,
      turnMicros: 0,
    });
}

describe("logged time", () => {
  it.each<[string, readonly Written[]]>([
    [
      "as the leader's monotonic clock, not a follower's",
      [
        ["noop", 1, 1, 1000, "a", 70],
        ["command", 2, 1, 1005, "a", 75],
        ["noop", 1, 1, 1000, "b", 9],
        ["command", 2, 1, 1005, "b", 9],
        ["members", 3, 1, 1005, "a", 75],
      ],
    ],
    [
      "freely at an entry without a command and between terms",
      [
        ["noop", 1, 1, 1000, "a", 70],
        ["noop", 2, 1, 9000, "a", 71],
        ["command", 3, 1, 9001, "a", 72],
        ["command", 4, 2, 9900, "b", 9],
        ["command", 5, 2, 9901, "b", 10],
      ],
    ],
  ])("advances %s", (_, entries) => {
    expect(() => play(entries)).not.toThrow();
  });

  it.each<[string, EntryKind, number]>([
    ["faster", "command", 1006],
    ["slower", "command", 1004],
    ["faster, where members change", "members", 1006],
  ])("is wrong if it advances %s", (_, kind, time) => {
    const entries: readonly Written[] = [
      ["noop", 1, 1, 1000, "a", 70],
      [kind, 2, 1, time, "a", 75],
    ];
    expect(() => play(entries)).toThrow(
      expect.objectContaining({ name: "Violation", invariant: "timeFlows" }),
    );
  });
});
