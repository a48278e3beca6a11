/** Commands that wait for a turn, and their way into the core. */
import { assert } from "../core/assert.ts";
import type { Refusal } from "../core/boundary.ts";
import type { LogIndex } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { Queue } from "../core/queue.ts";
import type { GroupRunner } from "./group.ts";
import type { GroupRules } from "./rules.ts";

/** Each byte is copied and checksummed several times. A longer turn would delay heartbeats. */
const bytesPerTurnMax = limits.batchBytesMax;
/**
 * A leader holds commands back while this much of its log is not applied (D59). More would not commit sooner. It would have to be
 * read back from the journal, which delays heartbeats, and after each election clients would send all of it again.
 */
const unappliedBytesMax = limits.inFlightBytesMax;
/** Only turns of at least this size count towards that limit, so small writes need no bookkeeping. */
const countedBytesMin = 64 * 1024;
const smallBytesMax = 1024;
const reserveBytes = 2 * limits.batchBytesMax;

export class Proposals {
  readonly #group: GroupRunner;
  readonly #refuse: (command: Uint8Array, refusal: Refusal) => void;
  readonly #commands = new Queue<Uint8Array>();
  /** For each command, in the same order: true if it must not be forwarded. */
  readonly #leaderOnly = new Queue<boolean>();
  #waitingBytes = 0;
  /** The large turns of this leadership that may not be applied yet. */
  #unapplied: { readonly last: LogIndex; readonly byteLength: number }[] = [];
  /** This many commands at the front were held back by a leader that has stepped down. */
  #staleCount = 0;

  constructor(group: GroupRunner, refuse: (command: Uint8Array, refusal: Refusal) => void) {
    this.#group = group;
    this.#refuse = refuse;
  }

  get areDue(): boolean {
    return this.#commands.count > 0 && !this.#isHeld();
  }

  add(commands: readonly Uint8Array[], leaderOnly: boolean): void {
    const [inFlight, inFlightMax] = [this.#waitingBytes, limits.uncommittedBytesMax];
    // Leave room for small commands, such as renewals.
    const isFull =
      inFlight >= inFlightMax &&
      (inFlight >= inFlightMax + reserveBytes || commands.some(({ length }) => length > smallBytesMax));
    if (isFull) {
      this.#group.host.soon(() => this.#refuseAll(commands, { kind: "overloaded", inFlight, inFlightMax }));
      return;
    }
    for (const command of commands) {
      this.#commands.push(command);
      this.#leaderOnly.push(leaderOnly);
      this.#waitingBytes += command.length;
    }
  }

  /** We don't forward a backlog: its clients send it to the next leader themselves. */
  roleChanged(): void {
    if (this.#isHeld()) this.#staleCount = this.#commands.count;
    this.#unapplied = [];
  }

  /** Hands this turn's commands to the core. */
  propose(rules: GroupRules | undefined): void {
    const group = this.#group;
    const bytesBefore = this.#waitingBytes;
    const taken = this.#take();
    const byteLength = bytesBefore - this.#waitingBytes;
    const commands = rules?.admitted(taken, this.#refuse) ?? taken;
    // A follower only forwards commands and writes nothing.
    if (group.role === "leader" && group.host.journal.diskFull)
      return this.#refuseAll(commands, { kind: "diskFull" });
    for (let from = 0; from < commands.length;) {
      const to = batchEnd(commands, from);
      const batch = from === 0 && to === commands.length ? commands : commands.slice(from, to);
      const result = group.feed((now, out) => group.core.propose(batch, now, out));
      if (result.kind === "accepted") {
        assert(
          result.count >= 1 && result.count <= batch.length,
          "a core accepts some of a batch, or refuses it",
        );
        from += result.count;
      } else {
        this.#refuseAll(batch, result);
        from = to;
      }
    }
    if (group.role === "leader" && byteLength >= countedBytesMin)
      this.#unapplied.push({ last: group.core.status().last, byteLength });
  }

  /** Not all at once, so that followers, disk and client can work on the first commands while this agent handles the next. */
  #take(): readonly Uint8Array[] {
    const { role, leader } = this.#group;
    const taken: Uint8Array[] = [];
    let bytesLeft = bytesPerTurnMax;
    for (
      let left = Math.min(this.#commands.count, limits.commandsPerTurnMax);
      left > 0 && bytesLeft > 0;
      left--
    ) {
      const command = this.#commands.take();
      const mayForward = !this.#leaderOnly.take() && this.#staleCount === 0;
      if (this.#staleCount > 0) this.#staleCount -= 1;
      this.#waitingBytes -= command.length;
      bytesLeft -= command.length;
      if (role === "leader" || mayForward) taken.push(command);
      else
        this.#refuse(command, leader === undefined ? { kind: "notLeader" } : { kind: "notLeader", leader });
    }
    return taken;
  }

  #isHeld(): boolean {
    if (this.#unapplied.length === 0) return false;
    this.#unapplied = this.#unapplied.filter(({ last }) => last > this.#group.applied);
    return this.#unapplied.reduce((sum, { byteLength }) => sum + byteLength, 0) >= unappliedBytesMax;
  }

  #refuseAll(commands: readonly Uint8Array[], refusal: Refusal): void {
    for (const command of commands) this.#refuse(command, refusal);
  }
}

/** Where the batch that starts at `from` ends (exclusive), within the byte limit of `propose`. */
function batchEnd(commands: readonly Uint8Array[], from: number): number {
  assert(from < commands.length, "a batch holds at least one command");
  let to = from;
  for (let bytes = 0; to < commands.length; to++) {
    bytes += commands[to]?.length ?? 0;
    if (bytes > limits.batchBytesMax && to > from) break;
  }
  return to;
}
