/** Goal: the check of B32 allows only the jumps of logged time that the rule names. Method: we give it entries by hand, or steer a group. */
import { expect, it } from "vitest";
import { emptyBytes } from "../../core/bytes.ts";
import { encodeCommand, stampEntry } from "../../core/entry.ts";
import type { LogIndex, Term } from "../../core/ids.ts";
import { ByzantineGroup } from "./group.ts";
import { wallStart } from "./member.ts";
import { reviveBatches } from "./storm.ts";

const second = wallStart + 1_000_000;

/** Applies a command, and at the same real time an entry that is dated a second later. */
function jump(kind: "command" | "noop"): void {
  const { clocks } = new ByzantineGroup({ seed: 1, members: 4 });
  const apply = (index: number, of: typeof kind, time: number): void => {
    const entry = encodeCommand({ kind: of, session: 0, sequence: 0, unsettled: 0 }, emptyBytes);
    stampEntry(entry, 0, index as LogIndex, 2 as Term, time);
    clocks.applied(index, entry, 0);
  };
  apply(1, "command", wallStart);
  apply(2, kind, second);
}

it("finds a jump between two commands", () => {
  expect(() => jump("command")).toThrow("leases count 1000000 µs from entry 1 to entry 2, but only 0 µs");
});

it("allows a jump at a no-op", () => {
  expect(() => jump("noop")).not.toThrow();
});

it("B32: finds no jump when a view change revives batches of a primary whose clock was ahead", () => {
  const group = new ByzantineGroup({ seed: 1, members: 4 });
  group.start();
  group.run(100_000);
  reviveBatches(group, group.members[3]!);
  group.run(3_000_000);
  expect(group.members.map(({ core }) => core!.view)).toEqual([3, 3, 3, 3]);
  expect(group.checker.openCommands()).toEqual([]);
});
