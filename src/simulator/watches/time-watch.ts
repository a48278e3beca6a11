/**
 * Checks logged time: between entries of a term it advances as the monotonic clock of that term's leader does, except at entries
 * without a command, where it may jump (R98). We read the simulated clock ourselves instead of trusting the core.
 */
import { entryIndex, entryKind, entryLength, entryTerm, entryTime, type Run } from "../../core/entry.ts";
import type { AgentId } from "../../core/ids.ts";
import type { AgentClock } from "../agents/agent-clock.ts";
import { Violation } from "../violation.ts";

interface EntryTime {
  readonly index: number;
  /** Logged time. */
  readonly time: number;
  /** The leader's monotonic clock at that time. */
  readonly monotonic: number;
  /** The driver may have read the clock this much earlier: 0 unless the turn had slow steps. */
  readonly turnMicros: number;
}

export class TimeWatch {
  /** The newest entry of each term. */
  readonly #newest = new Map<number, EntryTime>();

  /** An agent writes entries to its journal. An entry that is new in its term comes from the term's leader, so this is the leader's clock. */
  written(agent: AgentId, { bytes }: Run, clock: Pick<AgentClock, "monotonic" | "turnMicros">): void {
    const [monotonic, turnMicros] = [clock.monotonic(), clock.turnMicros];
    for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
      const index = entryIndex(bytes, offset);
      const term = entryTerm(bytes, offset);
      const before = this.#newest.get(term);
      if (before !== undefined && index <= before.index) continue;
      const entry = { index, time: entryTime(bytes, offset), monotonic, turnMicros };
      this.#newest.set(term, entry);
      if (before !== undefined && entryKind(bytes, offset) !== "noop") checkPace(agent, before, entry);
    }
  }
}

function checkPace(agent: AgentId, before: EntryTime, entry: EntryTime): void {
  const went = entry.time - before.time;
  const passed = entry.monotonic - before.monotonic;
  if (went >= passed - entry.turnMicros && went <= passed + before.turnMicros) return;
  throw new Violation(
    "timeFlows",
    `${agent} has ${went} µs of logged time between entry ${before.index} and entry ${entry.index}, but ${passed} µs by its monotonic clock`,
  );
}
