/**
 * Goal: even if old copies of disks are restored and elect a leader, no active member disagrees with its leader
 * (R99). Method: random runs in which members also get back older records. Commits may be lost by that, but in the end all
 * members that have not stopped agree on what is committed.
 */
import { expect, test } from "vitest";
import { Prng, QuorateError } from "../../core/index.ts";
import { TestCluster, texts, type TestAgent } from "./test-cluster.ts";
import { seedsTo } from "../../../test/support/seeds.ts";

const seeds = seedsTo(150);
const steps = 25;

/** An agent crashes if it detects that it lost acknowledged entries. */
class EndingCluster extends TestCluster {
  override step<T>(agent: TestAgent, input: Parameters<TestCluster["step"]>[1]): T {
    try {
      return super.step(agent, input) as T;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      this.crash(agent);
      return undefined as T;
    }
  }
}

class Rewinding {
  readonly cluster: TestCluster;
  readonly #prng: Prng;
  #said = 0;

  constructor(seed: number) {
    this.#prng = new Prng(seed);
    this.cluster = new EndingCluster({ seed }).start();
  }

  get #anybody(): TestAgent {
    return this.#prng.pick(this.cluster.agents);
  }

  step(): void {
    const agent = this.#anybody;
    const { cluster } = this;
    const actions = [
      () => this.decide(),
      () => this.decide(),
      () => this.restart(agent),
      () => this.putBack(agent),
      () => cluster.isolate(agent),
      () => this.heal(),
      () => cluster.run(this.#prng.between(50, 800)),
    ];
    this.#prng.pick(actions)();
  }

  decide(): void {
    const { leader } = this.cluster;
    this.#said += 1;
    if (leader !== undefined) this.cluster.propose(leader, `c${this.#said}`);
    this.cluster.settle();
  }

  /** The host may have saved the last committed entry in time. */
  restart(agent: TestAgent): void {
    const { committed: index, contradiction } = agent.core.status();
    const term = agent.core.termAt(index);
    const decided = term !== undefined && this.#prng.chance(0.5) ? { index, term } : undefined;
    this.cluster.crash(agent);
    this.cluster.restart(agent, undefined, { decided, contradiction });
  }

  /** Restores its whole folder to an earlier state, including what was remembered beside the records. */
  putBack(agent: TestAgent): void {
    const copy = this.#prng.between(1, agent.durable);
    this.cluster.crash(agent);
    agent.keepRecords(copy);
    agent.durable = copy;
    this.cluster.restart(agent, 1);
  }

  heal(): void {
    this.cluster.heal();
    for (const one of this.cluster.agents)
      for (const other of this.cluster.agents)
        if (one !== other && one.running) this.cluster.tellLink(one, other, true);
  }
}

test(
  "R99: in the end, all active members agree on what is committed, whatever some have lost",
  { timeout: 60_000 },
  () => {
    let stopped = 0;
    for (const seed of seeds) {
      const play = new Rewinding(seed);
      for (let step = 0; step < steps; step++) play.step();
      for (const agent of play.cluster.agents) if (agent.down) play.restart(agent);
      play.heal();
      for (let round = 0; round < 3; round++) {
        play.cluster.run(1500);
        play.decide();
      }
      const parting = play.cluster.agents.filter(({ core }) => core.status().contradiction === undefined);
      stopped += play.cluster.agents.length - parting.length;
      const histories = parting
        .map(({ committed }) => texts(committed))
        .toSorted((a, b) => b.length - a.length);
      for (const history of histories)
        expect(history, `seed ${seed}`).toEqual(histories[0]!.slice(0, history.length));
    }
    expect(stopped).toBeGreaterThan(0);
  },
);
