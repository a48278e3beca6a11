import type { Command } from "commander";

import { missingAt } from "../../state/gate-rows.ts";
import type { Approvals, GateState } from "../../state/index.ts";
import { openLog, type OpenLog, rightsIn, useGroup, useGroupAsPerson } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { refusal, usageFailure } from "../failure.ts";
import {
  type NamedOptions,
  newCommand,
  wholeNumber,
  withCommands,
  withConnection,
  withName,
} from "../options.ts";
import { duration } from "../../platform/numbers.ts";
import { tableLines } from "../terminal/table.ts";
import { ruleCommand } from "./gate-rules-command.ts";
import { watchRequests } from "./gate-watch.ts";
import { type PageOptions, withUrl } from "../page-url.ts";
import { canAsk, confirm } from "../terminal/confirm.ts";
import { exactText, shownText } from "../input/values.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import { type OutOptions, saveCertificate, withOut } from "../proofs/save-certificate.ts";

interface ResolveOptions extends NamedOptions {
  readonly ran?: string | true;
  readonly notRun?: boolean;
}

export function gatesCommand(context: CommandContext): Command {
  const command = newCommand("gates", "list actions of `quorate once`; approve, refuse or settle them", [
    "quorate gates",
    "quorate gates approve release:v43 --as ann",
    "quorate gates resolve refund:1017 1797896796553 --not-run",
  ]);
  return withCommands(command, [
    listCommand(context),
    approveCommand(context),
    refuseCommand(context),
    ruleCommand(context),
    receiptCommand(context),
    resolveCommand(context),
    forgetCommand(context),
  ]);
}

function listCommand(context: CommandContext): Command {
  const command = newCommand("list", "list all gates (the default), or watch for requests for approval", [
    "quorate gates list --json",
    "quorate gates --watch -- mail -s 'Please approve' ann@example.com",
  ])
    .argument("[command...]", "with --watch: what to run for each request")
    .option("--watch", "print each request for approval with its link, first those that wait, until Ctrl-C")
    .addHelpText(
      "after",
      `
The command gets that line as its input, and QUORATE_GATE, QUORATE_ARGS, QUORATE_BY, QUORATE_MISSING and QUORATE_LINK.
If it fails, it is tried twice more.`,
    );
  type Options = PageOptions & { readonly watch?: true };
  return useGroup(context, withUrl(command), async (group, program: readonly string[], options: Options) => {
    if (options.watch) return watchRequests(group, options, program, context);
    if (program.length > 0) throw usageFailure("A command is run only with --watch.", "Add --watch.");
    const gates = await group.log.state.gates.list(group.call);
    return context.result({ gates }, gateLines(gates, context));
  });
}

function gateLines(gates: readonly GateState[], context: CommandContext): readonly string[] {
  if (gates.length === 0) return ["There are no gates."];
  const nowMs = Date.now();
  const rows = gates.map((gate) => [
    shownText(gate.name),
    stateOf(gate),
    shownText(gate.by),
    duration(Math.max(0, nowMs - gate.since)),
    "token" in gate ? String(gate.token) : "",
    noteOf(gate),
  ]);
  const requests = gates.flatMap((gate) =>
    missingAt(gate).length > 0 ? ["", ...requestLines(gate.name, gate.approvals!)] : [],
  );
  return [
    ...tableLines(["gate", "state", "by", "since", "token", ""], rows, context.printers.out.paint),
    ...requests,
  ];
}

function stateOf(gate: GateState): string {
  if (gate.kind === "open" && gate.approvals?.refused !== undefined) return "refused";
  if (gate.kind === "open") return missingAt(gate).length > 0 ? "waits for approval" : "may run";
  return { running: "running", inDoubt: "in doubt", ran: "has run" }[gate.kind];
}

function noteOf(gate: GateState): string {
  if (gate.kind === "inDoubt") return shownText(gate.because);
  if (gate.kind === "ran" && gate.resolvedBy !== undefined)
    return `according to ${shownText(gate.resolvedBy)}`;
  const { refused, given = [] } = gate.approvals ?? {};
  if (refused !== undefined) return `${shownText(refused.by)}: ${shownText(refused.reason)}`;
  const missing = missingAt(gate);
  if (missing.length === 0 && given.length > 0) return `approved by ${given.map(shownText).join(", ")}`;
  return missing.length === 0 ? "" : `asked: ${missing.map(shownText).join(", ")}`;
}

/** All that an approver needs to know. */
function requestLines(name: string, { args, corrected, runs = 0 }: Approvals): readonly string[] {
  const earlier = corrected?.refusals.at(-1);
  const why =
    earlier === undefined ? "" : ` ${shownText(earlier.by)} refused some: ${shownText(earlier.reason)}`;
  return [
    `${shownText(name)} asks for ${exactText(args)}`,
    ...(corrected === undefined ? [] : [`  It asked for other arguments before.${why}`]),
    ...(runs === 0 ? [] : [`  It was begun before (${runs}×), and is said to have done nothing.`]),
  ];
}

function approveCommand(context: CommandContext): Command {
  const command = newCommand("approve", "approve an action with its current arguments", [
    "quorate gates approve release:v43 --as ann",
    `quorate gates approve refund:1017 --args '{"cents":4200}'`,
  ])
    .argument("<name>", "the gate")
    .option("--args <json>", "approve only if these are its arguments");
  type Options = NamedOptions & { readonly args?: string };
  return useGroupAsPerson(context, command, async (group, name: string, { as, args: seen }: Options) => {
    const gate = await existing(group, name);
    const { approvals } = gate;
    if (approvals === undefined) throw notAsked(gate, as);
    const args = seen === undefined ? approvals.args : context.valueFrom(seen);
    if (seen === undefined && gate.kind === "open") await requireSeen(name, approvals, context);
    if (!(await group.log.state.gates.approve(name, args, { ...group.call, runs: approvals.runs ?? 0 })))
      throw notAsked(await existing(group, name), as);
    context.result({ gate: name, approved: args, by: as }, [`${as} approves ${exactText(args)}`]);
  });
}

/** The request may have changed since the person looked at it. */
async function requireSeen(name: string, approvals: Approvals, context: CommandContext): Promise<void> {
  if (approvals.rule === undefined || approvals.refused !== undefined) return;
  const request = requestLines(name, approvals).join("\n");
  if (canAsk(context)) {
    context.printers.err.line(request);
    return confirm(context, request, "Approve?");
  }
  if (approvals.corrected === undefined && approvals.runs === undefined) return;
  throw usageFailure(request, `To approve that, add --args ${shellQuoted(exactText(approvals.args))}`);
}

function refuseCommand(context: CommandContext): Command {
  const command = newCommand("refuse", "say no to an action", [
    'quorate gates refuse refund:1017 "The order was 42.00, not 420.00"',
  ])
    .argument("<name>", "the gate")
    .argument("<reason>", "what its callers are told");
  return useGroupAsPerson(
    context,
    command,
    async (group, name: string, reason: string, { as }: NamedOptions) => {
      if (!(await group.log.state.gates.refuse(name, reason, group.call)))
        throw notAsked(await existing(group, name), as);
      context.result({ gate: name, refused: reason, by: as }, [`${as} refuses ${shownText(name)}`]);
    },
  );
}

function notAsked(gate: GateState, person: string): Error {
  const { from = [], asker, refused } = gate.kind === "open" ? (gate.approvals ?? {}) : {};
  const fails = (why: string, hint: string): Error =>
    refusal("NOT_ASKED", `${shownText(gate.name)} ${why}.`, hint);
  if (refused !== undefined) return fails(`was refused by ${shownText(refused.by)}`, "See: quorate gates");
  if (asker?.name === person)
    return fails(`was asked for by ${person}, who can't approve it`, "Ask another approver.");
  if (from.length === 0) return fails("does not wait for approval", "See: quorate gates");
  return fails(
    `waits for approval by ${from.map(shownText).join(", ")}, not by ${person}`,
    "Say who you are with --as.",
  );
}

function receiptCommand(context: CommandContext): Command {
  const command = newCommand("receipt", "get a certificate of who allowed an action, and what came out", [
    "quorate gates receipt refund:1017 --out refund.cert",
  ]).argument("<name>", "the gate");
  return useGroup(context, withOut(command), async (group, name: string, options: OutOptions) => {
    await existing(group, name);
    await saveCertificate(group, options, context, async ({ state }, call) =>
      state.gates.receipt(name, call),
    );
  });
}

function resolveCommand(context: CommandContext): Command {
  const command = newCommand("resolve", "settle a gate in doubt, after checking what was done", [
    "quorate gates resolve refund:1017 1797896796553 --ran",
    "quorate gates resolve refund:1017 1797896796553 --not-run    # then it may run again",
  ])
    .argument("<name>", "the gate")
    .argument("<token>", "token of the run that you checked, as `quorate gates` shows it", wholeNumber(1))
    .option("--ran [receipt]", "it has run; the receipt, JSON or text, is what later callers get")
    .option("--not-run", "nothing was done, or it was undone");
  const resolve = async (name: string, token: number, options: ResolveOptions) => {
    const { ran, notRun = false } = options;
    if ((ran !== undefined) === notRun)
      throw usageFailure("Say whether it has run.", "Give --ran or --not-run.");
    await using group = await openLog(options, context);
    // An upgraded group stores a proven name, whatever the client calls itself.
    const as = (await rightsIn(group)).name ?? options.as;
    const receipt = typeof ran === "string" ? context.valueFrom(ran) : { output: "" };
    const outcome = notRun ? "notRun" : { ran: receipt };
    if (!(await group.log.state.gates.resolve(name, token, outcome, group.call))) {
      const { kind } = await existing(group, name);
      const why = kind === "running" ? "It is running at the moment." : "That run is not in doubt.";
      throw refusal("NO_DOUBT", why, "See: quorate gates");
    }
    context.result({ gate: name, token, outcome: notRun ? "notRun" : "ran", by: as }, [
      `${shownText(name)} ${notRun ? "may run again" : "has run"}, says ${as}.`,
    ]);
  };
  return context.act(withConnection(withName(command)), resolve);
}

function forgetCommand(context: CommandContext): Command {
  const command = newCommand("forget", "forget that an action has run, so that it can run again", [
    "quorate gates forget release:v43",
  ]).argument("<name>", "the gate");
  return useGroup(context, command, async (group, name: string) => {
    if (!(await group.log.state.gates.forget(name, group.call))) {
      await existing(group, name);
      throw refusal("IN_DOUBT", `${shownText(name)} is running or in doubt.`, "See: quorate gates");
    }
    context.result({ gate: name, forgotten: true }, [`${shownText(name)} is forgotten.`]);
  });
}

async function existing({ log, call }: OpenLog, name: string): Promise<GateState> {
  const gate = await log.state.gates.get(name, call);
  if (gate !== undefined) return gate;
  throw refusal("NO_SUCH_GATE", `There is no gate ${shownText(name)}.`, "See: quorate gates");
}
