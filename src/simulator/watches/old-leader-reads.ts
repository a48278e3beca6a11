/**
 * Reads from old leaders as soon as a newer one has committed something, until they step down. Such a moment is short, so ordinary
 * clients seldom hit it.
 */
import { encodeQuestion } from "../../state/envelope.ts";
import { mapQuestions } from "../../state/map-questions.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { termOf } from "../faults/fault-schedule.ts";
import type { Stage } from "../stage.ts";

/** Reads per election timeout. */
const asksPerTimeout = 8;
/** An old leader should step down long before. */
const asksMax = 40;

export class OldLeaderReads {
  readonly #stage: Stage;
  #term = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** Call this whenever an entry may have been committed. */
  check(): void {
    const { decidingTerm } = this.#stage.checker;
    if (decidingTerm === this.#term) return;
    this.#term = decidingTerm;
    for (const agent of this.#stage.agents) if (termOf(agent) < decidingTerm) this.#ask(agent, asksMax);
  }

  #ask(agent: SimulatedAgent, asks: number): void {
    if (asks === 0 || !agent.leads()) return;
    // `query` itself checks that the answer is not stale.
    agent.query(question, () => {});
    const [timeoutMs] = this.#stage.options.log.electionTimeoutMs;
    this.#stage.events.after((timeoutMs * 1000) / asksPerTimeout, () => this.#ask(agent, asks - 1));
  }
}

const question = encodeQuestion("map", mapQuestions.get("k1"));
