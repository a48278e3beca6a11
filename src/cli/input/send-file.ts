/** Proposes all values of a file, shows the progress, and reports the outcomes. */
import { idIsTaken } from "../../state/request-ids.ts";
import { QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type { Json } from "../../state/index.ts";
import type { OpenLog } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { DecisionSender } from "./decision-sender.ts";
import { type DecisionFile, readDecisions } from "./decisions.ts";
import { failureFrom, type ExitCode, exitCodes, usageFailure } from "../failure.ts";
import { count, counted, duration } from "../../platform/numbers.ts";
import { progressBar } from "../terminal/progress-bar.ts";

export interface FileOptions {
  readonly file?: string;
  readonly text?: true;
  readonly requestId?: string;
  readonly fromLine?: number;
  readonly concurrency: number;
}

const redrawMs = 50;
const undecidedShownMax = 5;

/** `send` resolves once the value is decided. */
export async function sendFile(
  { file = "-", text, fromLine, requestId: idOfAll, concurrency }: FileOptions,
  context: CommandContext,
  connect: () => Promise<OpenLog>,
  send: (group: OpenLog, value: Json, requestId: string | undefined) => Promise<unknown>,
): Promise<ExitCode> {
  if (idOfAll !== undefined) {
    throw usageFailure("--request-id is for one value.", "In a file, give each line an id of its own.");
  }
  const decisions = await readDecisions(file, { text, fromLine, signal: context.interrupts });
  if (decisions.note !== undefined) context.note(decisions.note);
  if (decisions.length - decisions.withoutId > limits.requestIdsMax)
    context.note(
      `The group keeps only its last ${count(limits.requestIdsMax)} ids, so sending this whole file again would decide it twice.`,
    );
  await using group = await connect();
  // On stderr, so that the summary can be piped.
  const region = context.liveRegion("err");
  let drawnAtMs = 0;
  const showProgress = (sent: DecisionSender): void => {
    const { decided, total } = sent;
    const nowMs = performance.now();
    if (!region.isLive || (nowMs - drawnAtMs < redrawMs && decided < total)) return;
    drawnAtMs = nowMs;
    const { p50Ms, p99Ms } = sent.latencies;
    region.draw([`${progressBar(decided, total)}  p50 ${duration(p50Ms)}  p99 ${duration(p99Ms)}`]);
  };
  const sender = new DecisionSender({
    decisions,
    concurrency,
    propose: async (value, requestId) => send(group, value, requestId),
    onDecided: showProgress,
  });
  const startedAtMs = performance.now();
  await sender.run(context.interrupts);
  region.finish();
  return summarize(sender, decisions, performance.now() - startedAtMs, context);
}

function summarize(
  sender: DecisionSender,
  decisions: DecisionFile,
  ms: number,
  context: CommandContext,
): ExitCode {
  const { unknown, failed, notSent, decided, total, latencies } = sender;
  const perSecond = decided === 0 ? 0 : Math.round(decided / (ms / 1000));
  const undecided = [...unknown, ...failed].map(({ decision, error }) => {
    const { code, outcome, message } = failureFrom(error);
    return { line: decision.line, id: decision.id ?? null, code, outcome, message };
  });
  const counts = { total, decided, unknown: unknown.length, failed: failed.length, notSent };
  const fromLine = sender.firstOpenLine();
  const [p50, p99, max] = [latencies.p50Ms, latencies.p99Ms, latencies.maxMs].map(duration);
  context.result({ ...counts, ms: Math.round(ms), perSecond, latencies, undecided, fromLine }, [
    `decided ${count(decided)} of ${count(total)} in ${duration(ms)} (${count(perSecond)}/s)`,
    ...(decided > 0 ? [`latency p50 ${p50}  p99 ${p99}  max ${max}`] : []),
  ]);
  if (decided === total) return exitCodes.ok;
  if (!context.json) tellUndecided(sender, decisions, fromLine, context);
  if (unknown.length > 0) return exitCodes.unknown;
  return context.interrupts.aborted && failed.length === 0 ? exitCodes.interrupted : exitCodes.failed;
}

function tellUndecided(
  sender: DecisionSender,
  decisions: DecisionFile,
  fromLine: number | undefined,
  context: CommandContext,
): void {
  const { err } = context.printers;
  const { unknown, failed, notSent } = sender;
  for (const { decision, error } of [...unknown, ...failed].slice(0, undecidedShownMax)) {
    const { message, code, outcome } = failureFrom(error);
    const sign = outcome === "unknown" ? err.paint("yellow", "?") : err.paint("red", "✖");
    const id = decision.id === undefined ? "" : ` (${decision.id})`;
    err.line(`${sign} line ${decision.line}${id}: ${message}  ${err.paint("dim", code)}`);
  }
  err.line(
    `unknown ${count(unknown.length)}, not decided ${count(failed.length)}, not sent ${count(notSent)}`,
  );
  const refused = failed.filter(({ error }) => error instanceof QuorateError && error.code === "REJECTED");
  if (refused.some(({ error }) => failureFrom(error).message.includes(idIsTaken)))
    err.line("Give refused lines other ids: an id stands for one value in the whole group.");
  if (refused.length === unknown.length + failed.length + notSent) return;
  const { withoutId } = decisions;
  if (fromLine !== undefined) err.line(`To continue, run the same command with --from-line ${fromLine}.`);
  if (withoutId > 0)
    err.line(`${counted(withoutId, "line")} without an id would be decided again if they are sent again.`);
}
