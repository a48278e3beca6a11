/** Gets a certificate from as many agents as have to sign it, checks it, and saves it. */
import type { Command } from "commander";

import { verifyCertificate } from "../../agent/proofs/certificate.ts";
import { QuorateError } from "../../core/errors.ts";
import { decodeText } from "../../core/text.ts";
import type { ReadCall } from "../../faces/options.ts";
import {
  createFileDurably,
  fileBehind,
  refuseExisting,
  replaceFileDurably,
} from "../../files/durable-file.ts";
import { readKeys } from "../../proofs/keys.ts";
import type { StatementsProof } from "../../proofs/sealed.ts";
import { mergeCertificates, type ProofVerdict } from "../../proofs/verify.ts";
import { answerMsMax, queryAgents } from "../../client/diagnosis/query-agents.ts";
import { openLog, type OpenLog } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { type ConnectionOptions, fileName } from "../options.ts";
import { agentPlaces } from "../places.ts";
import { exactText, shownText } from "../input/values.ts";
import { invalidProof } from "./members-file.ts";
import { decodeJson, encodeJson } from "../../core/json.ts";

export interface OutOptions extends ConnectionOptions {
  readonly out?: string;
  readonly force?: boolean;
}

type Fetch = (log: OpenLog["log"], call: ReadCall) => Promise<Uint8Array>;

/** Signatures merge only if the agents are at the same log index, so we may have to ask again. */
const roundsMax = 10;

export function withOut(command: Command): Command {
  return command
    .option("--out <file>", "write it to a file (default: print it)", fileName)
    .option("--force", "replace an existing file");
}

/** Writes the bytes to `--out` and returns true. Without `--out`, prints them and returns false. */
export function saveFile(bytes: Uint8Array, { out, force }: OutOptions, context: CommandContext): boolean {
  if (out === undefined) context.printers.out.raw(decodeText(bytes));
  else {
    if (force !== true) refuseExisting(out);
    const write = force === true ? replaceFileDurably : createFileDurably;
    write(fileBehind(out), decodeText(bytes), 0o644);
  }
  return out !== undefined;
}

export async function saveCertificate(
  { log, call }: OpenLog,
  options: OutOptions,
  context: CommandContext,
  fetch: Fetch,
): Promise<void> {
  let bytes = await fetch(log, call).catch(async (error: unknown) => {
    // A learner refuses to sign.
    const isRefused = error instanceof QuorateError && error.code === "REJECTED";
    const [ofVoter] = isRefused ? await fromEachAgent(options, context, fetch, "linearizable") : [];
    if (ofVoter === undefined) throw error;
    return ofVoter;
  });
  const allKeys = await log.state.statements.keys(call);
  // Verify without the clients' keys first: a client may have signed before it registered its key.
  const keys = encodeJson({ ...(decodeJson(allKeys) as object), clients: {} });
  let verdict = verifyCertificate(bytes, { keys });
  for (
    let round = 0;
    verdict.kind === "invalid" && readKeys(keys).sealsMin > 1 && round < roundsMax;
    round++
  ) {
    // A read through the log would advance the index at which the others sign.
    const all = await fromEachAgent(options, context, fetch, "local");
    const merged = all.map((one) => mergeCertificates([one, ...all]));
    bytes = merged.find((one) => verifyCertificate(one, { keys }).kind === "valid") ?? bytes;
    verdict = verifyCertificate(bytes, { keys });
  }
  if (verdict.kind === "invalid")
    throw invalidProof(
      "The agent's certificate",
      verdict.why,
      "Check that the other agents run, and try again.",
    );
  const strict = verifyCertificate(bytes, { keys: allKeys });
  if (strict.kind === "valid") verdict = strict;
  else
    context.note(
      `Against today's keys, ${shownText(strict.why)}. To verify it, take that name out of "clients" in the file of keys.`,
    );
  if (saveFile(bytes, options, context))
    context.result({ file: options.out, ...verdict }, [`${options.out}:`, ...proofLines(verdict)]);
  else context.printNotes();
}

async function fromEachAgent(
  options: OutOptions,
  context: CommandContext,
  fetch: Fetch,
  at: ReadCall["at"],
): Promise<readonly Uint8Array[]> {
  const places = agentPlaces(options);
  // An address on this machine would not get the keys of the folder by itself.
  const keys = places[0]?.credentials?.path;
  const views = (await queryAgents(places, answerMsMax)).filter(({ report }) => report !== undefined);
  const results = await Promise.allSettled(
    views.map(async ({ id, address }) => {
      const isHere = places.some((place) => place.id === id);
      await using group = await (isHere
        ? openLog(options, context, id)
        : openLog({ ...options, ...(keys && { keys }), agent: [address], pin: true }, context));
      return await fetch(group.log, { ...group.call, at });
    }),
  );
  return results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
}

export function proofLines(verdict: Extract<ProofVerdict, { kind: "valid" }>): readonly string[] {
  return [
    ...contentLines(verdict),
    `  signed by ${verdict.signers.join(", ")}, for the group ${shownText(verdict.group)}`,
    ...verdict.proven.map((line) => `  proves ${shownText(line)}`),
    ...verdict.notProven.map((line) => `  does not prove ${shownText(line)}`),
  ];
}

function contentLines(verdict: Extract<ProofVerdict, { kind: "valid" }>): readonly string[] {
  switch (verdict.of) {
    case "statements":
      return [
        `${shownText(verdict.says)}: sha256 ${verdict.subject.sha256}, as of ${time(verdict.asOf.timeMs)}`,
        ...standLines(verdict),
      ];
    case "receipt":
      return [
        `${shownText(verdict.gate)} ran with ${exactText(verdict.args)}`,
        ...verdict.approvals.map(({ by, atMs }) => `  approved by ${shownText(by)} at ${time(atMs)}`),
        ...(verdict.certified === undefined ? [] : standLines(verdict.certified)),
        `  result ${exactText(verdict.result)} at ${time(verdict.finishedAtMs)}`,
      ];
    case "motion":
      return [
        `${shownText(verdict.motion)}: ${shownText(verdict.question)}`,
        ...verdict.ballots.map(
          ({ voter, ballot, reason }) =>
            `  ${shownText(voter)}: ${exactText(ballot)}${reason ? ` (${shownText(reason)})` : ""}`,
        ),
        `  outcome ${exactText(verdict.outcome)}`,
      ];
    case "decision":
      return [`${verdict.group} decided: ${shownText(verdict.value)}`];
  }
}

function standLines({ stands, untilMs }: StatementsProof): readonly string[] {
  const lines = stands.map(
    ({ by, stands: how, reason }) => `  ${shownText(by)}: ${how}${reason ? ` (${shownText(reason)})` : ""}`,
  );
  if (untilMs === undefined) return lines;
  return [...lines, `  ${untilMs > Date.now() ? "expires" : "HAS EXPIRED"} at ${time(untilMs)}`];
}

function time(ms: number): string {
  return new Date(Math.min(ms, 8.64e15)).toISOString();
}
