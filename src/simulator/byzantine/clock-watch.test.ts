/** Goal: the check of B32 allows only the jumps of logged time that the rule names. Method: we give it entries by hand. */
import { expect, it } from "vitest";
import { emptyBytes } from "../../core/bytes.ts";
import { encodeCommand, stampEntry } from "../../core/entry.ts";
import type { LogIndex, Term } from "../../core/ids.ts";
import type { PbftRecord } from "../../pbft/messages.ts";
import { ByzantineGroup } from "./group.ts";
import { wallStart } from "./member.ts";

const second = wallStart + 1_000_000;

/** Applies a command, and at the same real time an entry of term 2 that is dated a second later. */
function jump(kind: "command" | "noop", batchView: number): void {
  const { clocks } = new ByzantineGroup({ seed: 1, members: 4 });
  const apply = (index: number, of: typeof kind, time: number): void => {
    const entry = encodeCommand({ kind: of, session: 0, sequence: 0, unsettled: 0 }, emptyBytes);
    stampEntry(entry, 0, index as LogIndex, 2 as Term, time);
    clocks.applied(index, entry, 0);
  };
  apply(1, "command", wallStart);
  clocks.written({ kind: "accepted", batch: { view: batchView, time: second } } as PbftRecord);
  apply(2, kind, second);
}

it("finds a jump between two commands of one primary", () => {
  expect(() => jump("command", 2)).toThrow("leases count 1000000 µs from entry 1 to entry 2, but only 0 µs");
});

it("allows a jump at a no-op, and to the batch of an earlier primary", () => {
  expect(() => jump("noop", 2)).not.toThrow();
  expect(() => jump("command", 1)).not.toThrow();
});
