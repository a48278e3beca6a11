/** Checks the logged time of a PBFT group against the real time of the simulation. */
import { entryKind, entryTime } from "../../core/entry.ts";
import { limits } from "../../core/limits.ts";
import { byzantineQuorum } from "../../core/quorum.ts";
import { Violation } from "../violation.ts";
import type { ByzantineGroup } from "./group.ts";

export class ClockWatch {
  readonly #group: ByzantineGroup;
  #logged = 0;
  /** The time that leases have counted: logged time without the jumps at no-ops. */
  #counted = 0;
  /** Of all commands so far, the one whose lease would have aged most beyond real time. */
  #oldest = { index: 0, counted: Infinity, proposedAt: 0 };

  constructor(group: ByzantineGroup) {
    this.#group = group;
  }

  /** The first correct member applies an entry. `proposedAt`: the real time at which a client sent it, if one did. */
  applied(index: number, entry: Uint8Array, proposedAt: number | undefined): void {
    const time = entryTime(entry, 0);
    if (time > this.#timeMax()) throw new Violation("timeFlows", `the entry at ${index} is from the future`);
    if (entryKind(entry, 0) !== "noop") this.#counted += time - this.#logged;
    this.#logged = time;
    // A lying primary controls logged time.
    if (this.#group.liars.size === 0) this.#checkLeases(index, proposedAt);
  }

  /** Each member of a quorum has compared the time with its own clock, so the slowest of them limits it. */
  #timeMax(): number {
    const { members, liars, names, wall } = this.#group;
    const errors = members.map(({ id, wallErrorPeak }) => (liars.has(id) ? Infinity : wallErrorPeak));
    const { quorum } = byzantineQuorum(names.length);
    return wall + errors.toSorted((a, b) => b - a)[quorum - 1]! + (limits.clockDifferenceMsMax + 1) * 1000;
  }

  /** B32. A holder counts its lease from when it sent its command. The group must not count more than that. */
  #checkLeases(index: number, proposedAt: number | undefined): void {
    const oldest = this.#oldest;
    const counted = this.#counted - oldest.counted;
    const passed = this.#group.events.now - oldest.proposedAt;
    if (counted > passed)
      throw new Violation(
        "timeFlows",
        `leases count ${counted} µs from entry ${oldest.index} to entry ${index}, but only ${passed} µs have passed`,
      );
    if (proposedAt !== undefined && counted < proposedAt - oldest.proposedAt)
      this.#oldest = { index, counted: this.#counted, proposedAt };
  }
}
