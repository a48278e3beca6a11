import { readFileSync } from "node:fs";
import type { Command } from "commander";

import { MalformedError } from "../../core/errors.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import { type EvidenceSummary, readEvidence, verifyEvidence } from "../../agent/proofs/evidence.ts";
import { evidenceFilesIn } from "../../files/evidence-folder.ts";
import type { CommandContext } from "../context.ts";
import { withCommands, newCommand, NearestOption } from "../options.ts";
import { dataFolders } from "../places.ts";
import { membersFor, invalidProof, withMembers, type MembersOptions } from "./members-file.ts";

/** An evidence file of an agent, not verified yet. */
type EvidenceFile = { readonly file: string } & (EvidenceSummary | { readonly why: string });

export function evidenceCommand(context: CommandContext): Command {
  const command = newCommand("evidence", "list members that are proven to have lied (pbft)", [
    "quorate evidence",
    "quorate evidence verify .quorate/agent_2/evidence/main-agent_1.json",
  ]);
  return withCommands(command, [listCommand(context), showCommand(context), verifyCommand(context)]);
}

function listCommand(context: CommandContext): Command {
  const command = newCommand("list", "list the evidence that the agents here have found (the default)", [
    "quorate evidence list --json",
  ]).addOption(new NearestOption());
  return context.act(command, async ({ data }: { readonly data?: string }) => {
    const evidence = dataFolders(data).flatMap(evidenceIn);
    const lines = evidence.flatMap((one) => [
      "why" in one ? `? can't be read: ${one.why}` : accusationLine(one),
      `  ${one.file}`,
    ]);
    context.result({ evidence }, lines.length === 0 ? ["No member is proven to have lied."] : lines);
  });
}

/** The evidence in an agent's data folder. */
export function evidenceIn(dataFolder: string): readonly EvidenceFile[] {
  return evidenceFilesIn(dataFolder).map(readEvidenceFile);
}

function readEvidenceFile(file: string): EvidenceFile {
  try {
    const { accused, group, did, said } = readEvidence(readFileSync(file));
    return { file, accused, group, did, said };
  } catch (error) {
    if (error instanceof MalformedError) return { file, why: error.message };
    throw error;
  }
}

function showCommand(context: CommandContext): Command {
  const command = newCommand("show", "describe an evidence file, without verifying it", [
    "quorate evidence show main-agent_1.json",
  ]).argument("<file>", "a file listed by `quorate evidence`");
  return context.act(command, async (file: string) => {
    const found = readEvidenceFile(file);
    if ("why" in found) throw invalidProof(file, found.why, "List the files: quorate evidence");
    context.result({ ...found, checked: false }, [
      ...accusationLines(found),
      `To verify it: quorate evidence verify ${shellQuoted(file)}`,
    ]);
  });
}

function verifyCommand(context: CommandContext): Command {
  const command = newCommand("verify", "verify that a file proves a lie; needs no running agent", [
    "quorate evidence verify main-agent_1.json --members cluster.json",
  ]).argument("<file>", "a file listed by `quorate evidence`");
  return context.act(withMembers(command), async (file: string, options: MembersOptions) => {
    const verdict = verifyEvidence(readFileSync(file), { members: membersFor(options.members) });
    if (verdict.kind === "invalid") throw invalidProof(file, verdict.why, "Don't blame any member for it.");
    const { paint } = context.printers.out;
    const [what = "", ...said] = accusationLines(verdict);
    context.result({ file, ...verdict }, [
      `${paint("green", "✔")} ${what}`,
      ...said,
      "  It signed both. A member that follows the protocol never does, even if agents crash or messages get lost.",
    ]);
  });
}

export function accusationLine({ accused, group, did }: EvidenceSummary): string {
  return `${accused} lied in ${group}: it ${did}`;
}

/** The accusation, and the signed statements that prove it. */
function accusationLines(accusation: EvidenceSummary): string[] {
  return [accusationLine(accusation), ...accusation.said.map((words) => `  ${words}`)];
}
