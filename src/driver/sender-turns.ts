/**
 * Where members may lie, they take turns to send us a snapshot (D60). We can't tell a liar from a slow peer until the whole file is
 * here. So turns get longer in each round, until one is long enough for a correct member.
 */
import { microsFromMs, type AgentId, type LogIndex, type Micros } from "../core/ids.ts";

const firstTurnMicros = microsFromMs(2000);

export class SenderTurns {
  /** The senders of this round. The last one has the turn. */
  #round: AgentId[] = [];
  #turnMicros: number = firstTurnMicros;
  #endsAt = 0;
  #base: LogIndex | undefined;

  /** Whether we accept an offer of this peer now. `base`: our newest snapshot. With a new one, the turns start again. */
  admits(from: AgentId, now: Micros, base: LogIndex | undefined): boolean {
    if (base !== this.#base) {
      this.#base = base;
      this.#round = [];
      this.#turnMicros = firstTurnMicros;
      this.#endsAt = 0;
    }
    if (from === this.#round.at(-1)) return true;
    const hadTurn = this.#round.includes(from);
    // The others go first, so that two liars can't pass the turn to each other.
    if (now < this.#endsAt + (hadTurn ? this.#turnMicros : 0)) return false;
    if (hadTurn) {
      this.#round = [];
      this.#turnMicros *= 2;
    }
    this.#round.push(from);
    this.#endsAt = now + this.#turnMicros;
    return true;
  }
}
