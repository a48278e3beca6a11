/**
 * Where members may lie, they take turns to send us a snapshot (D60). We can't tell a liar from a slow peer until the whole file is
 * here. So turns get longer in each round, until one is long enough for a correct member.
 */
import { microsFromMs, type AgentId, type LogIndex, type Micros } from "../core/ids.ts";

const firstTurnMicros = microsFromMs(2000);
/** During a transfer, a turn lasts this many times as long. A change of sender loses the pieces in flight, or all if the next file differs. */
const activeFactor = 16;

export class SenderTurns {
  /** The senders of this round. The last one has the turn. */
  #round: AgentId[] = [];
  #turnMicros: number = firstTurnMicros;
  #startedAt = -Infinity;
  /** When a peer last asked for its first turn of a round. */
  #newcomerAt = -Infinity;
  #base: LogIndex | undefined;

  /** Whether we accept an offer of this peer now. `base`: our newest snapshot. With a new one, the turns start again. */
  admits(from: AgentId, now: Micros, base: LogIndex | undefined, transfer: "active" | "none"): boolean {
    if (base !== this.#base) {
      this.#base = base;
      this.#round = [];
      this.#turnMicros = firstTurnMicros;
      this.#startedAt = -Infinity;
    }
    if (from === this.#round.at(-1)) return true;
    const hadTurn = this.#round.includes(from);
    const factor = transfer === "active" ? activeFactor : 1;
    const isFree = now >= this.#startedAt + factor * this.#turnMicros;
    if (!hadTurn) this.#newcomerAt = now;
    // Peers without a turn in this round go first, so that two liars can't pass it to each other.
    if (!isFree || (hadTurn && now < this.#newcomerAt + this.#turnMicros)) return false;
    if (hadTurn) {
      this.#round = [];
      this.#turnMicros *= 2;
    }
    this.#round.push(from);
    this.#startedAt = now;
    return true;
  }
}
