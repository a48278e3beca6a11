/**
 * Processes that use leases, areas, gates, a queue, votes and statements. They have faults of their own: they end, or stop for longer than a lease lasts and then
 * continue. Once the faults are over, each must finish what it does, and all tasks must end.
 */
import { checkLinearizable } from "../checking/linearizable.ts";
import { leaseModel, withExpiries, type LeaseInput, type LeaseOutput } from "../checking/lease.ts";
import { ClientCalls } from "../clients/client-calls.ts";
import { SimulatedClient } from "../clients/client.ts";
import type { Stage } from "../stage.ts";
import { streamOf } from "../world/streams.ts";
import { firstRules } from "../agents/agent-state.ts";
import { GatedActions } from "./gated-actions.ts";
import { passGate } from "./gate-use.ts";
import { LeaseLedger } from "./lease-ledger.ts";
import { useLease, type Resource } from "./lease-use.ts";
import { areClocksReliable, HolderProcess, type Coroutine } from "./holder-process.ts";
import { TaskLedger } from "./task-ledger.ts";
import { useQueue } from "./task-use.ts";
import { vote, VoteLedger } from "./vote-use.ts";
import { useAreas } from "./area-use.ts";
import { attest, Statements } from "./statement-use.ts";

/** Mean pause between two uses, as a share of a lease's TTL. */
const restShare = 0.3;
/** Guaranteed share of a TTL in simulated time: agents' clocks drift and count whole milliseconds. */
const promisedShare = 0.94;

export class Holders {
  readonly ledger: LeaseLedger;
  /** Areas have their own sequence of tokens. */
  readonly #areaLedger: LeaseLedger;
  readonly actions: GatedActions = new GatedActions();
  readonly tasks: TaskLedger;
  readonly votes: VoteLedger;
  readonly statements: Statements;
  readonly calls: ClientCalls<LeaseInput, LeaseOutput>;
  readonly #stage: Stage;
  readonly #holders: readonly HolderProcess[];
  /** Those that must still check, once the faults are over, that no task is left. */
  readonly #owingTasks: Set<HolderProcess>;
  readonly #lastClaims = new Map<HolderProcess, string>();
  #uses = 0;

  constructor(stage: Stage) {
    const { options, events } = stage;
    // Holders have their own randomness, so that they don't change the rest of the run.
    this.#stage = { ...stage, prng: streamOf(options.seed, "holders").fork() };
    const { count, wanted, ttlMillis } = options.holders;
    this.ledger = new LeaseLedger(events);
    this.#areaLedger = new LeaseLedger(events);
    this.tasks = new TaskLedger(events, firstRules(stage) > 1);
    const lastsMicros = areClocksReliable(options) ? ttlMillis * 1000 * promisedShare : 0;
    this.calls = new ClientCalls(events, "oneLease", (calls) =>
      checkLinearizable(leaseModel, withExpiries(calls, lastsMicros)),
    );
    this.#holders = Array.from({ length: count }, (_, at) => {
      const client = new SimulatedClient(this.#stage, options.clients.count + at);
      return new HolderProcess(this.#stage, client, (holder) => this.#injectFault(holder));
    });
    const names = this.#holders.map(({ name }) => name);
    this.votes = new VoteLedger(names);
    this.statements = new Statements(names, this.#stage.agents);
    this.#owingTasks = new Set(wanted.includes("task") ? this.#holders : []);
  }

  start(): void {
    const { options, faultSchedule } = this.#stage;
    const { ends, stops, suspendedShare } = options.holders;
    for (const holder of this.#holders) {
      holder.client.start("scripted");
      holder.begin(this.#live(holder));
    }
    if (this.#holders.length === 0) return;
    faultSchedule.recur("holderEnds", ends, () => this.#end(faultSchedule.prng.pick(this.#holders)));
    faultSchedule.recur("holderStops", stops, () => {
      const { prng } = faultSchedule;
      const what = prng.chance(suspendedShare) ? "machine" : "process";
      prng.pick(this.#holders).stop(prng.exponential(stops.lastsSeconds * 1_000_000), what);
    });
  }

  /** The faults have ended. Holders start nothing new. */
  end(): void {
    for (const { client } of this.#holders) client.askLast();
  }

  /** Describes a holder that has not finished; undefined: all have. */
  get waiting(): string | undefined {
    const found = this.#holders.find((holder) => holder.doing !== undefined || this.#owingTasks.has(holder));
    return found && `${found.name} ${found.doing ?? "has not checked the last tasks"}`;
  }

  /** The main loop of a holder: one use after the other. */
  *#live(holder: HolderProcess): Coroutine {
    const { options, faultSchedule, isIdle, prng } = this.#stage;
    for (;;) {
      yield* holder.pause(restShare);
      const isEnding = faultSchedule.isOver;
      if (isEnding && !this.#owingTasks.has(holder)) return;
      if (!isEnding && isIdle()) continue;
      yield* this.#use(holder, isEnding ? "task" : prng.pick(options.holders.wanted));
      holder.doing = undefined;
      if (isEnding) this.#owingTasks.delete(holder);
    }
  }

  #use(process: HolderProcess, what: Resource): Coroutine {
    this.#uses += 1;
    const name = `${process.name}/${this.#uses}`;
    // Rules version 1 has no motions, statements or areas, so we use a gate instead. Voters attest every other time.
    if (what === "vote" && firstRules(this.#stage) > 1)
      return this.#uses % 2 === 0 ? attest(process, this.statements) : vote(process, this.votes);
    if (what === "areas" && firstRules(this.#stage) > 1) return useAreas(process, this.#areaLedger, name);
    if (what === "gate" || what === "vote" || what === "areas") return passGate(process, this.actions, name);
    if (what === "task") return useQueue(process, this.tasks, name, this.#stage.faultSchedule.isOver);
    this.#lastClaims.set(process, name);
    const mayStay = this.#stage.options.holders.stays === true && firstRules(this.#stage) > 1;
    const lastClaims = mayStay ? this.#lastClaims : undefined;
    return useLease({
      process,
      lease: what,
      claim: name,
      lastClaims,
      ledger: this.ledger,
      calls: this.calls,
    });
  }

  #injectFault(holder: HolderProcess): void {
    const { options, faultSchedule, prng } = this.#stage;
    const { badMoments, ttlMillis } = options.holders;
    if (faultSchedule.isOver || !prng.chance(badMoments)) return;
    if (prng.chance(0.3)) this.#end(holder);
    else holder.stop(prng.exponential(ttlMillis * 2000), "process");
  }

  #end(holder: HolderProcess): void {
    holder.end();
    holder.begin(this.#live(holder));
  }
}
