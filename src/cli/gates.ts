import type { Command } from "commander";

import type { GateState } from "../state/index.ts";
import { openLog, type OpenLog, useGroup, useGroupAsPerson } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { refusal, usageFailure } from "./failure.ts";
import {
  type NamedOptions,
  newCommand,
  wholeNumber,
  withCommands,
  withConnection,
  withName,
} from "./options.ts";
import { duration } from "../platform/numbers.ts";
import { tableLines } from "./terminal/table.ts";
import { shownText } from "./values.ts";

interface ResolveOptions extends NamedOptions {
  readonly ran?: string | true;
  readonly notRun?: boolean;
}

export function gatesCommand(context: CommandContext): Command {
  const command = newCommand("gates", "list actions of `quorate once`; approve or settle them", [
    "quorate gates",
    "quorate gates approve release:v43 --as ann",
    "quorate gates resolve refund:1017 1797896796553 --not-run",
  ]);
  return withCommands(command, [
    listCommand(context),
    approveCommand(context),
    resolveCommand(context),
    forgetCommand(context),
  ]);
}

function listCommand(context: CommandContext): Command {
  const command = newCommand("list", "list all gates (the default)", ["quorate gates list --json"]);
  return useGroup(context, command, async ({ log, call }) => {
    const gates = await log.state.gates.list(call);
    context.result({ gates }, gateLines(gates, context));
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
  return tableLines(["gate", "state", "by", "since", "token", ""], rows, context.printers.out.paint);
}

function stateOf(gate: GateState): string {
  if (gate.kind === "open") return missingApprovals(gate).length > 0 ? "waits for approval" : "may run";
  return { running: "running", inDoubt: "in doubt", ran: "has run" }[gate.kind];
}

function noteOf(gate: GateState): string {
  if (gate.kind === "inDoubt") return gate.because;
  if (gate.kind === "ran" && gate.resolvedBy !== undefined)
    return `according to ${shownText(gate.resolvedBy)}`;
  const missing = missingApprovals(gate);
  return missing.length === 0 ? "" : `asked: ${missing.join(", ")}`;
}

/** Who was asked and has not approved yet; empty once enough have. */
export function missingApprovals(gate: GateState): readonly string[] {
  if (gate.kind !== "open" || gate.approvals === undefined) return [];
  const { from, given, needed } = gate.approvals;
  return given.length >= needed ? [] : from.filter((name) => !given.includes(name));
}

function approveCommand(context: CommandContext): Command {
  const command = newCommand("approve", "approve an action with its current arguments", [
    "quorate gates approve release:v43 --as ann",
  ]).argument("<name>", "the gate");
  return useGroupAsPerson(context, command, async (group, name: string, { as }: NamedOptions) => {
    const { kind, approvals } = await existing(group, name);
    const { gates } = group.log.state;
    if (approvals === undefined || !(await gates.approve(name, approvals.args, group.call))) {
      const isOpen = kind === "open" && approvals !== undefined;
      const why = isOpen
        ? `waits for approval by ${approvals.from.join(", ")}, not by ${as}`
        : "does not wait for approval";
      throw refusal("NOT_ASKED", `${shownText(name)} ${why}.`, "Say who you are with --as.");
    }
    const { args } = approvals;
    context.result({ gate: name, approved: args, by: as }, [`${as} approves ${shownText(args)}`]);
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
    const { ran, notRun = false, as } = options;
    if ((ran !== undefined) === notRun)
      throw usageFailure("Say whether it has run.", "Give --ran or --not-run.");
    await using group = await openLog(options, context);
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
