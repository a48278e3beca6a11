/** Commands that wait for a turn, and their division into batches. */
import { assert } from "../core/assert.ts";
import { limits } from "../core/limits.ts";
import { Queue } from "../core/queue.ts";

export class Proposals {
  readonly #commands = new Queue<Uint8Array>();
  /** For each command, in the same order: true if it must not be forwarded. */
  readonly #leaderOnly = new Queue<boolean>();

  get count(): number {
    return this.#commands.count;
  }

  add(commands: readonly Uint8Array[], leaderOnly: boolean): void {
    for (const command of commands) {
      this.#commands.push(command);
      this.#leaderOnly.push(leaderOnly);
    }
  }

  /**
   * Removes the commands for this turn. Unless this agent is leader, those for the leader only go to `refuse`. The count is
   * limited so that followers, disk and client can work on the first commands while this agent handles the next.
   */
  take(leads: boolean, refuse: (command: Uint8Array) => void): readonly Uint8Array[] {
    const taken: Uint8Array[] = [];
    for (let left = Math.min(this.count, limits.commandsPerTurnMax); left > 0; left--) {
      const command = this.#commands.take();
      if (this.#leaderOnly.take() && !leads) refuse(command);
      else taken.push(command);
    }
    return taken;
  }
}

/** Where the batch that starts at `from` ends (exclusive), within the byte limit of `propose`. */
export function batchEnd(commands: readonly Uint8Array[], from: number): number {
  assert(from < commands.length, "a batch holds at least one command");
  let to = from;
  for (let bytes = 0; to < commands.length; to++) {
    bytes += commands[to]?.length ?? 0;
    if (bytes > limits.batchBytesMax && to > from) break;
  }
  return to;
}
