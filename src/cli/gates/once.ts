import type { Writable } from "node:stream";
import type { Command } from "commander";

import { QuorateError } from "../../core/errors.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import {
  type AskedOutcome,
  type GateFace,
  type GateOutcome,
  isDoubtGone,
} from "../../faces/gates/gate-face.ts";
import type { Lease } from "../../faces/leases/held-lease.ts";
import { NothingDone, unconfirmed } from "../../faces/gates/gate-hold.ts";
import type { Call } from "../../faces/options.ts";
import type { Json } from "../../state/index.ts";
import { tokensAbove, within } from "../../platform/within.ts";
import { runChild } from "../child.ts";
import { makeOutputBlocking, relayTo } from "../child-streams.ts";
import { useGroup } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { CommandFailure, interruption, refusal, exitCodes, showFailure, withHint } from "../failure.ts";
import { missingAt } from "../../state/gate-rows.ts";
import { fitsGate } from "../../state/gate-rules.ts";
import { untilInterrupted } from "../interrupts.ts";
import { explainSlowEnd, ttlOption } from "../hold.ts";
import { type NamedOptions, newCommand, repeatedOption, timeMs, withName } from "../options.ts";
import { shownText, textFromValue } from "../input/values.ts";

interface OnceOptions extends NamedOptions {
  readonly ttl: number;
  readonly wait?: number;
  readonly approver: readonly string[];
  readonly ask?: true;
}

/** The stored result of a command that has run: what it printed on standard output. */
type Receipt = {
  readonly output: string;
  /** Absent: it is text. */
  readonly encoding?: "base64";
  /** All that it printed, if only the beginning is kept. */
  readonly byteLength?: number;
};

/** A receipt has to fit into a log entry, so longer output is truncated. */
const outputBytesMax = 64 * 1024;
const silentMs = 1000;
/** `EX_TEMPFAIL` of sysexits.h: nothing was done, so the action may run again. */
const nothingDoneExitCode = 75;

const approverHelp = "who must approve it first (`quorate gates approve`); may be repeated";

const details = `
The command's output is stored, and printed again for later callers. It gets QUORATE_GATE and QUORATE_TOKEN.
If the command fails or is cut off, it is unknown how much it did: the gate is in doubt until you have checked that and settled
it (\`quorate gates resolve\`). Exit code ${nothingDoneExitCode} means that nothing was done, so it may run again.

Exit codes: 0 it has run, now or before; 3 in doubt; 1 it was refused, or the name was used with other arguments;
${nothingDoneExitCode} it waits for approval (--ask); if it fails now, its own.`;

export function onceCommand(context: CommandContext): Command {
  const command = newCommand("once", "run a command at most once", [
    "quorate once refund:1017 -- ./refund.sh 1017 42.00",
    "quorate once release:v43 --approver ann --approver bob -- ./release.sh v43",
  ])
    .usage("[options] <name> -- <command...>")
    .argument("<name>", "name of the action; it runs once per name")
    .argument("<command...>", "what to run; the same name with other arguments is refused")
    .option("--wait <time>", "how long to wait for another run, or for approvals (default: no limit)", timeMs)
    .addOption(ttlOption("in doubt if this process is silent for this long", "10s"))
    .addOption(repeatedOption("--approver <name>", approverHelp))
    .option(
      "--ask",
      `if a rule or --approver wants approvals, ask for them and end with ${nothingDoneExitCode}, instead of waiting`,
    )
    .addHelpText("after", details);
  return useGroup(
    context,
    withName(command).hook("preAction", makeOutputBlocking),
    async ({ log }, name: string, program: readonly string[], options: OnceOptions) => {
      const { ttl: ttlMs, wait: timeoutMs, approver: approvers } = options;
      const { gates } = log.state;
      const run: Run = { token: 0 };
      const output = relayTo(context.json ? process.stderr : process.stdout);
      // The result must be stored, also if our output has no reader any more.
      process.stdout.on("error", () => {});
      using _telling = setTimeout(() => void showWaitReason(gates, name, run, context), silentMs);
      try {
        await refuseWithin(gates, name, { timeoutMs: options.timeout, signal: context.interrupts });
        const call = {
          ttlMs,
          timeoutMs,
          signal: context.interrupts,
          whenAsked: options.ask ? "return" : "wait",
          approvers: approvers.length === 0 ? undefined : approvers,
        } as const;
        const start = async (_: unknown, lease: Lease): Promise<Receipt> =>
          runCommand(program, lease, run, output, context);
        const outcome = Promise.race([
          gates.once(name, program, start, call),
          interruptedAfter(run, context),
        ]);
        const explaining = explainSlowEnd("record how the action ended", context);
        // The command's output comes before our result or failure.
        await Promise.allSettled([outcome]);
        explaining[Symbol.dispose]();
        await new Promise((resolve) => void output.end(resolve));
        return show(name, await outcome, context);
      } catch (error) {
        if (error instanceof NothingDone && error.cause instanceof Error) throw error.cause;
        // The library's hint names a method.
        if (run.exitCode === 0 && error instanceof QuorateError && error.hint.includes("gates.resolve"))
          throw withHint(error, () => resolveHint(name, run.token));
        if (run.exitCode === undefined || run.exitCode === 0) throw error;
        const isInDoubt = run.exitCode !== nothingDoneExitCode;
        const [became, hint] = isInDoubt
          ? await afterFailure(gates, name, run.token)
          : afterNothingDone(name, run.token, error as Error);
        const failure = {
          code: "PROGRAM_FAILED",
          message: `${program[0] ?? ""} ended with ${run.exitCode}. ${became}`,
          hint,
          outcome: isInDoubt ? "unknown" : "notDone",
          exitCode: run.exitCode,
        } as const;
        // Not thrown, because the program's exit code must stay, also after Ctrl-C.
        showFailure(failure, context.printers.err, context.json);
        return run.exitCode;
      }
    },
  );
}

/** Refuses an action that would wait for its own end, since this process runs behind the same gate. */
async function refuseWithin(gates: GateFace, name: string, call: Call): Promise<void> {
  const above = tokensAbove("gate", name);
  const gate = above.length === 0 ? undefined : await gates.get(name, call);
  if (gate?.kind !== "running" || !above.includes(gate.token)) return;
  throw refusal(
    "BUSY",
    `This command is a part of ${shownText(name)} itself, so it would wait for ever.`,
    "Leave out the inner `quorate once`, or give it another name.",
  );
}

/** Rejects at Ctrl-C if the command has exited and its result is being stored. Before that, the command handles Ctrl-C. */
async function interruptedAfter(run: Run, { interrupts }: CommandContext): Promise<never> {
  await untilInterrupted(interrupts);
  if (run.exitCode === undefined) return new Promise(() => {});
  throw interruption(
    "The command has ended, but its result may not be stored.",
    "If it is not, the gate is in doubt: see quorate gates.",
    "unknown",
  );
}

/** Says what the call waits for: approvals, statements, or another run. */
async function showWaitReason(
  gates: GateFace,
  name: string,
  run: Run,
  context: CommandContext,
): Promise<void> {
  if (context.json) return;
  const reason = await waitReason(gates, name).catch(() => undefined);
  if (run.token === 0 && reason !== undefined) context.remark(`waits ${reason} …`);
}

async function waitReason(gates: GateFace, name: string): Promise<string | undefined> {
  const gate = await gates.get(name);
  if (gate?.kind === "running") return `while ${shownText(gate.by)} runs it`;
  if (gate !== undefined && gate.kind !== "open") return undefined;
  const missing = gate === undefined ? [] : missingAt(gate).map(shownText);
  if (missing.length > 0) return `for ${missing.join(", ")} to approve`;
  // A call that waits for statements leaves no trace at the gate.
  const wantsStatements = (await gates.rules()).some(
    (rule) => "policy" in rule && fitsGate(rule.gates, name),
  );
  return wantsStatements ? "for the statements that a rule wants (see: quorate gates rule)" : undefined;
}

/** The state of our own run. */
interface Run {
  /** Undefined until it has ended. */
  exitCode?: number;
  /** Identifies it to the gate; 0 until it has begun. */
  token: number;
}

/** Rejects if the command fails. Then the gate is in doubt, unless nothing was done. */
async function runCommand(
  command: readonly string[],
  { name, token }: Lease,
  run: Run,
  output: Writable,
  context: CommandContext,
): Promise<Receipt> {
  run.token = token;
  const chunks: Buffer[] = [];
  let byteLength = 0;
  const onChunk = (chunk: Buffer): void => {
    if (byteLength < outputBytesMax) chunks.push(chunk.subarray(0, outputBytesMax - byteLength));
    byteLength += chunk.length;
  };
  // If the gate is in doubt by now, the command still runs on: only it knows what it has done.
  const ending = runChild({
    command,
    environment: { ...within("gate", name, token), QUORATE_GATE: name, QUORATE_TOKEN: String(token) },
    relay: { to: output, onChunk },
    remark: (text) => context.remark(text),
  });
  run.exitCode = await ending.catch((cause: unknown) => {
    throw new NothingDone("the command could not be run", { cause });
  });
  if (run.exitCode === nothingDoneExitCode) throw new NothingDone("the command says that nothing was done");
  if (run.exitCode !== 0) throw new Error(`it ended with exit code ${run.exitCode}`);
  const kept = Buffer.concat(chunks);
  const isCut = byteLength > kept.length;
  return { ...encoded(kept, isCut), ...(isCut && { byteLength }) };
}

function encoded(bytes: Buffer, isCut: boolean): Receipt {
  try {
    // With `stream`, a character that was cut in the middle is left out.
    return {
      output: new TextDecoder("utf8", { fatal: true, ignoreBOM: true }).decode(bytes, { stream: isCut }),
    };
  } catch {
    return { output: bytes.toString("base64"), encoding: "base64" };
  }
}

function show(name: string, outcome: GateOutcome<Receipt> | AskedOutcome, context: CommandContext): number {
  const { err, out } = context.printers;
  switch (outcome.kind) {
    case "ran":
    case "alreadyRan":
      if (context.json) out.line(JSON.stringify({ gate: name, ...outcome }));
      else if (outcome.kind === "alreadyRan") {
        process.stdout.write(printed(outcome.receipt));
        const { byteLength } = Object(outcome.receipt) as Partial<Receipt>;
        const rest =
          byteLength === undefined
            ? ""
            : `; of its ${byteLength} bytes, only the first ${outputBytesMax} were kept`;
        context.remark(`${shownText(name)} has run before, by ${shownText(outcome.by)}${rest}`);
      }
      return exitCodes.ok;
    case "inDoubt":
      throw new CommandFailure({
        code: "IN_DOUBT",
        message: `${shownText(name)} is in doubt: ${shownText(outcome.by)} started it at ${new Date(outcome.since).toLocaleString()}, and its result is unknown.`,
        hint: resolveHint(name, outcome.token),
        outcome: "unknown",
        exitCode: exitCodes.unknown,
      });
    case "asked":
      if (context.json) out.line(JSON.stringify({ gate: name, ...outcome }));
      else err.line(`${shownText(name)} waits for ${awaited(outcome)}. Run this again then.`);
      return nothingDoneExitCode;
    case "refused":
      throw refusal(
        "REFUSED",
        `${shownText(outcome.by)} has refused ${shownText(name)}: ${shownText(outcome.reason)}`,
        "Don't ask again with the same arguments.",
      );
    case "argumentsDiffer":
      throw refusal(
        "ARGUMENTS_DIFFER",
        `${shownText(name)} was used before, with another command or other arguments.`,
        "See what it has done: quorate gates. Use another name only for another action.",
      );
  }
}

function awaited({ needed, missing, statements }: Extract<AskedOutcome, { readonly kind: "asked" }>): string {
  if (statements !== undefined) return `statements (quorate attest affirm), and ${shownText(statements)}`;
  return `${needed} of ${missing.map(shownText).join(", ")} to approve`;
}

/** A gate that was settled by hand, or run by a program, may have another kind of receipt. */
function printed(receipt: Json): string | Buffer {
  const { output, encoding } = Object(receipt) as { readonly output?: Json; readonly encoding?: Json };
  if (typeof output === "string" && encoding === "base64") return Buffer.from(output, encoding);
  return output === undefined ? `${textFromValue(receipt)}\n` : textFromValue(output);
}

async function afterFailure(
  gates: GateFace,
  name: string,
  token: number,
): Promise<readonly [became: string, hint: string]> {
  if (!(await isDoubtGone(gates, name, token))) return ["The gate is in doubt.", resolveHint(name, token)];
  return [
    "The gate is not in doubt: a client has settled this run, or the cluster was replaced.",
    "It may run again, or have run twice: check what was done, and see quorate gates.",
  ];
}

function afterNothingDone(
  name: string,
  token: number,
  error: Error,
): readonly [became: string, hint: string] {
  if (!unconfirmed.has(error)) return ["Nothing was done: it may run again.", ""];
  return [
    "Nothing was done, but no agent has confirmed that, so the gate may be in doubt, or settled by hand.",
    `See quorate gates. If it is in doubt, run: quorate gates resolve ${shellQuoted(name)} ${token} --not-run`,
  ];
}

function resolveHint(name: string, token: number): string {
  return `Check what was done, then run: quorate gates resolve ${shellQuoted(name)} ${token} --ran, or --not-run`;
}
