/** B12: checks why a view ends. A needless view change only costs time, so no other check would see it. */
import type { AgentId, Term } from "../../core/ids.ts";
import { firstView, primaryOf, type PbftState } from "../../pbft/state.ts";
import { Violation } from "../violation.ts";

export class ViewWatch {
  readonly #state: PbftState;
  readonly #liars: ReadonlyMap<AgentId, unknown>;
  /** The highest view that a correct member has reached. */
  #highest = firstView;
  /** The correct members that have asked for that view, and those that have complained in it. */
  readonly #arrived = new Set<AgentId>();
  readonly #complained = new Set<AgentId>();

  constructor(state: PbftState, liars: ReadonlyMap<AgentId, unknown>) {
    this.#state = state;
    this.#liars = liars;
  }

  complained(id: AgentId, view: Term): void {
    if (view === this.#highest) this.#complained.add(id);
  }

  /** A member has moved on to `view`. Only the first one needs a reason: the others follow it. */
  moved(id: AgentId, view: Term, wasActive: boolean): void {
    if (this.#liars.has(id) || view < this.#highest) return;
    if (view > this.#highest) {
      if (!this.#mayLeave(id, view, wasActive))
        throw new Violation(
          "viewIsKept",
          `${id} is the first to go beyond view ${this.#highest}, to ${view}`,
        );
      this.#highest = view;
      this.#arrived.clear();
      this.#complained.clear();
    }
    this.#arrived.add(id);
  }

  #mayLeave(id: AgentId, view: Term, wasActive: boolean): boolean {
    const { members, quorum } = this.#state;
    const liars = this.#liars.size;
    if (liars > quorum.faulty) return true;
    if (view !== this.#highest + 1) return false;
    if (!wasActive) return this.#arrived.size + liars >= quorum.quorum;
    const primary = members[primaryOf(this.#state, this.#highest)]!.id;
    const mayHaveResigned = primary === id || this.#liars.has(primary);
    return mayHaveResigned || this.#complained.size + liars > quorum.faulty;
  }
}
