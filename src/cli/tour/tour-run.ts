/** What the crash tour and the Byzantine tour share: they send decisions from a file, cause a failure half-way, and read every agent's log. */
import { createHash } from "node:crypto";

import { assert, present } from "../../core/assert.ts";
import type { Status } from "../../faces/types.ts";
import { endsWithin } from "../../platform/ends-within.ts";
import type { AgentProcess } from "../cluster/agent-process.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { RunningCluster } from "../cluster/running-cluster.ts";
import { type OpenLog, connectTo } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { DecisionSender } from "../input/decision-sender.ts";
import { refusal } from "../failure.ts";
import { counted, duration } from "../../platform/numbers.ts";
import { progressBar } from "../terminal/progress-bar.ts";
import { TourReport } from "./tour-report.ts";
import type { FileDecision } from "../input/decisions.ts";
import type { Json } from "../../state/index.ts";

export const agentsOnTour = 4;
const electionMsMax = 20_000;
const callMsMax = 20_000;
export const catchUpMsMax = 30_000;
const concurrency = 64;
const redrawMs = 50;

export class TourRun {
  readonly cluster: Cluster;
  readonly folder: string;
  /** Whether the folder has decisions of an earlier run. */
  readonly isContinued: boolean;
  readonly decisions: readonly (FileDecision & { readonly id: string })[];
  readonly report: TourReport;
  readonly interrupts: AbortSignal;
  /** Prefix for new ids of the decisions, because an earlier run may have decided the same values. */
  readonly name: string = `tour-${Date.now().toString(36)}`;
  readonly #path: string;

  /** `path`: names the file of the decisions. */
  constructor(
    context: CommandContext,
    { cluster, folder, isContinued }: RunningCluster,
    decisions: readonly FileDecision[],
    path: string,
  ) {
    this.cluster = cluster;
    this.folder = folder;
    this.isContinued = isContinued;
    this.decisions = decisions.map((decision) => ({ ...decision, id: `${this.name}-${decision.line}` }));
    this.report = new TourReport(context);
    this.interrupts = context.interrupts;
    this.#path = path;
  }

  /** Options for calls that may have to wait for an election. */
  get call(): { readonly timeoutMs: number; readonly signal: AbortSignal } {
    return { timeoutMs: callMsMax, signal: this.interrupts };
  }

  tellStart(left: string, data: object): void {
    const pids = this.cluster.agents.map((agent) => agent.pid);
    this.report.step({
      kind: "note",
      left,
      right: `pids ${pids.join(" ")}`,
      data: { step: "started", agents: pids.length, pids, folder: this.folder, ...data },
    });
  }

  /** Waits until the agent that `log` is connected to reports a status that fits. */
  async statusWhen(log: OpenLog, fits: (status: Status) => boolean): Promise<Status> {
    const late = endsWithin(this.interrupts, electionMsMax);
    for await (const status of log.log.watch({ signal: late })) if (fits(status)) return status;
    throw claimFailed(`The leader did not change within ${duration(electionMsMax)}.`);
  }

  /** Waits for a leader after `term`, and reports it. `sinceMs`: when the old one was lost. `retried`: the calls that were retried. */
  async nextLeader(
    log: OpenLog,
    term: number,
    sinceMs: number = this.#electableAtMs,
    retried?: number,
  ): Promise<string> {
    const next = await this.statusWhen(log, (status) => status.leader !== undefined && status.term > term);
    const ms = Math.max(0, performance.now() - sinceMs);
    const [step, right] =
      retried === undefined
        ? ["elected", `elected in ${duration(ms)}`]
        : ["re-elected", `no leader for ${duration(ms)}; ${counted(retried, "call")} retried`];
    const leader = present(next.leader, "the status names a leader");
    this.report.step({
      kind: "proof",
      left: `${leader} leads, term ${next.term}`,
      right,
      data: { step, leader, term: next.term, ms: Math.round(ms), retried },
    });
    return leader;
  }

  /** When a majority listened: only then can an election begin. */
  get #electableAtMs(): number {
    const listening = this.cluster.agents.map((agent) => agent.listeningAtMs).toSorted((a, b) => a - b);
    return present(listening[Math.floor(listening.length / 2)], "there are several agents");
  }

  /** Sends all decisions through agent `to`. Calls `atHalf` once half of them are decided, and returns its result at the end. */
  async decide<T>(
    log: OpenLog,
    to: AgentProcess,
    atHalf: (sender: DecisionSender) => Promise<T>,
  ): Promise<T> {
    const { decisions, interrupts } = this;
    const path = this.#path;
    this.report.step({
      kind: "note",
      left: `${counted(decisions.length, "decision")} from ${path}, sent to ${to.id} (a follower)`,
      data: { step: "decisions", count: decisions.length, file: path, to: to.id },
    });
    const half = Math.ceil(decisions.length / 2);
    let result: Promise<T> | undefined;
    let drawnAtMs = 0;
    const sender: DecisionSender = new DecisionSender({
      decisions,
      concurrency,
      propose: async (value, requestId) => {
        // On a busy machine, the others may all be decided before the fault takes effect.
        if (requestId === decisions.at(-1)?.id) await result;
        return log.log.propose(value, { requestId, ...this.call });
      },
      onDecided: () => {
        if (sender.decided === half) {
          result = atHalf(sender);
          // Handled after all decisions are sent.
          result.catch(() => {});
        } else if (performance.now() - drawnAtMs > redrawMs && sender.decided !== sender.total) {
          drawnAtMs = performance.now();
          this.report.passing({ kind: "progress", left: progressBar(sender.decided, sender.total) });
        }
      },
    });
    await sender.run(interrupts);
    interrupts.throwIfAborted();
    const came = await result;
    this.#tellDecided(sender);
    claim(sender.decided === decisions.length, undecided(sender));
    return present(came, "half of the decisions were decided on the way to all of them");
  }

  tellHalf(sender: DecisionSender): void {
    const { p50Ms, p99Ms } = sender.latencies;
    this.report.step({
      kind: "progress",
      left: progressBar(sender.decided, sender.total),
      right: `p50 ${duration(p50Ms)}  p99 ${duration(p99Ms)}  fsync on`,
      data: { step: "half", decided: sender.decided, p50Ms, p99Ms, fsync: true },
    });
  }

  #tellDecided(sender: DecisionSender): void {
    this.report.step({
      kind: "progress",
      left: progressBar(sender.decided, sender.total),
      right: `acknowledged ${sender.decided}, unknown ${sender.unknown.length}`,
      data: {
        step: "decided",
        acknowledged: sender.decided,
        unknown: sender.unknown.length,
        failed: sender.failed.length,
      },
    });
  }

  /** Writes an entry to learn the newest log index. */
  async newestIndex(log: OpenLog): Promise<number> {
    return log.log.state.map.put("tour", this.name, this.call);
  }

  /** Decides a text that marks the end of the part to read. No one else proposes it. */
  async mark(log: OpenLog, end: string): Promise<string> {
    const mark = `${this.name}-${end}`;
    await log.log.propose(mark, this.call);
    return mark;
  }

  /** Checks that the log of each of these agents has every decision once and in order. */
  async checkAgents(agents: readonly AgentProcess[], log: OpenLog, from: number): Promise<void> {
    const { decisions } = this;
    const mark = await this.mark(log, "first");
    const lines = decisions.map(({ value }) => `${JSON.stringify(value)}\n`);
    const sha256 = createHash("sha256").update(lines.join("")).digest("hex");
    for (const agent of agents) {
      // oxlint-disable-next-line no-await-in-loop -- one agent after the other
      const values = await this.valuesOf(agent, from, mark);
      const wrong = difference(values, decisions);
      claim(wrong === undefined, `On ${agent.id} ${wrong ?? ""}.`);
    }
    const who =
      agents.length === this.cluster.agents.length ? `all ${agents.length}` : `the other ${agents.length}`;
    this.report.step({
      kind: "proof",
      left: `${who} agents: ${decisions.length} once, in order`,
      right: `sha256 ${sha256.slice(0, 8)} on each`,
      data: { step: "checked", agents: agents.length, decisions: decisions.length, sha256 },
    });
  }

  /** The values in this agent's own log, up to the mark. */
  async valuesOf(agent: AgentProcess, from: number, mark: string): Promise<Json[]> {
    await using own = await connectTo([agent.address], { pin: true });
    await own.log.ready(this.call);
    assert(own.log.status().self === agent.id, "an agent is asked for its own log");
    const values: Json[] = [];
    const late = endsWithin(this.interrupts, catchUpMsMax);
    for await (const { value } of own.log.entries({ from, signal: late })) {
      if (value === mark) return values;
      values.push(value);
    }
    throw claimFailed(`${agent.id} has not applied everything after ${duration(catchUpMsMax)}.`);
  }
}

function undecided(sender: DecisionSender): string {
  const [first] = [...sender.unknown, ...sender.failed];
  const why = first?.error instanceof Error ? `: ${first.error.message}` : "";
  return `${sender.total - sender.decided} of ${sender.total} decisions were not acknowledged${why}`;
}

export function claim(holds: boolean, otherwise: string): asserts holds {
  if (!holds) throw claimFailed(otherwise);
}

function claimFailed(message: string): Error {
  return refusal(
    "CLAIM_FAILED",
    `The tour's claim does not hold. ${message}`,
    "The agents' data and logs are kept; please report this with them.",
  );
}

/** Describes how an agent's values differ from the decisions sent. Undefined if each is there once and in order, and nothing else is. */
export function difference(values: readonly Json[], decisions: readonly FileDecision[]): string | undefined {
  const found = values.map((value) => JSON.stringify(value));
  const sent = decisions.map((decision) => JSON.stringify(decision.value));
  const distinct = new Set(found);
  const missing = Math.max(sent.filter((text) => !distinct.has(text)).length, sent.length - found.length);
  if (missing > 0) return `${missing} of ${sent.length} decisions are not there`;
  if (found.length > sent.length) return `${found.length - sent.length} decisions are there more than once`;
  const at = found.findIndex((text, position) => text !== sent[position]);
  return at === -1 ? undefined : `decision ${at + 1} is out of order`;
}
