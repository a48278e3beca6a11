import { readFileSync } from "node:fs";
import type { Command } from "commander";

import { groupDefault } from "../../core/ids.ts";
import { refuseExisting } from "../../files/durable-file.ts";
import { findDataFolder } from "../../client/find-socket.ts";
import { signersInCertificate, verifyCertificate } from "../../agent/proofs/certificate.ts";
import { type CertificateVerdict } from "../../proofs/decisions.ts";
import { encodeSigners } from "../../proofs/roster.ts";
import type { CommandContext } from "../context.ts";
import { connectThrough, openLog } from "../connection.ts";
import { usageFailure } from "../failure.ts";
import { noValue } from "../map.ts";
import { newCommand, single, wholeNumber, withConnection } from "../options.ts";
import { reachOf } from "../places.ts";
import { count } from "../../platform/numbers.ts";
import {
  membersFileNear,
  membersFor,
  invalidProof,
  readAsUtf8,
  withMembers,
  type MembersOptions,
} from "./members-file.ts";
import { unreachable } from "../../core/assert.ts";
import { unlessMalformed } from "../../core/errors.ts";
import { decodeText } from "../../core/text.ts";
import { decodeJson, mapCommandCodec, recordKey, recordValue, type MapCommand } from "../../state/index.ts";
import { keysOf } from "../../state/needs.ts";
import { shownText } from "../input/values.ts";
import { type OutOptions, proofLines, saveFile, withOut } from "./save-certificate.ts";
import { subjectOf } from "./subject.ts";
import { checkPolicy } from "../../faces/statement-face.ts";

interface GetOptions extends OutOptions {
  readonly requestId?: string;
  readonly index?: number;
}

type Valid = Extract<CertificateVerdict, { kind: "valid" }>;

const askAnother = "Ask another one: --agent <host:port>.";

export function certCommand(context: CommandContext): Command {
  const command = newCommand("cert", "prove a decision to others (pbft)", [
    "quorate cert get model --out model.cert",
    "quorate cert verify model.cert --members cluster.json",
  ]);
  command.addCommand(getCommand(context));
  command.addCommand(verifyCommand(context));
  return command;
}

function getCommand(context: CommandContext): Command {
  const command = newCommand("get", "get the certificate of a decision, with the members' signatures", [
    "quorate cert get model --out model.cert            # the last change of the key model",
    "quorate cert get --request-id order-17 > order.cert  # the proposal with this id",
  ])
    .argument("[key]", "the key whose last change is to be proven")
    .option("--request-id <id>", "prove what was decided under this id instead")
    .option("--index <number>", "prove what was decided at this log index instead", wholeNumber(1));
  withOut(command);
  return context.act(withConnection(command), async (key: string | undefined, options: GetOptions) => {
    const { requestId, index, out } = options;
    if ([key, requestId, index].filter((given) => given !== undefined).length !== 1) {
      throw usageFailure("Name one decision.", "Give either a key, --request-id or --index.");
    }
    if (out !== undefined && options.force !== true) refuseExisting(out);
    const decision = requestId ?? index ?? (await versionOf(key ?? "", options, context));
    const call = { timeoutMs: options.timeout, signal: context.interrupts };
    await using host = await connectThrough(reachOf(options), call);
    const bytes = await host.group(groupDefault, { mechanism: "pbft" }).certificateOf(decision, call);
    const verdict = verifiedCertificate(bytes, options, context);
    // A lying agent can send a valid certificate of another decision.
    const isOtherRequest = requestId !== undefined && requestId !== verdict.requestId;
    if (isOtherRequest || (key !== undefined && !changesKey(verdict, key)))
      throw invalidProof("The agent's certificate", "it is about another decision", askAnother);
    if (!saveFile(bytes, options, context)) return;
    context.result({ file: out, text: commandText(verdict), ...verdict }, [
      `${out}:`,
      ...verdictLines(verdict),
    ]);
  });
}

/** A key's version is the index of the command that set it. */
async function versionOf(key: string, options: GetOptions, context: CommandContext): Promise<number> {
  await using connection = await openLog(options, context);
  const found = await connection.log.state.map.get(key, connection.call);
  if (found !== undefined) return found.version;
  throw noValue(key, "To prove that a key was deleted, give the index of the deletion: --index.");
}

/** The agent may lie, so we verify its certificate: with the members' keys that are here, or else with those in the certificate. */
function verifiedCertificate(bytes: Uint8Array, { data, agent }: GetOptions, context: CommandContext): Valid {
  const path = agent.length > 0 ? undefined : membersFileNear(data ?? findDataFolder());
  const members = path === undefined ? encodeSigners(signersInCertificate(bytes)) : readFileSync(path);
  const verdict = verifyCertificate(bytes, { members });
  if (verdict.kind !== "valid") throw invalidProof("The agent's certificate", verdict.why, askAnother);
  if (path === undefined)
    context.remark(
      "Checked only with keys that the agent sent. To trust it: quorate cert verify FILE --members cluster.json",
    );
  return verdict;
}

interface VerifyOptions extends MembersOptions {
  readonly keys?: string;
  readonly about?: string;
  readonly says?: string;
  readonly policy?: string;
}

export function verifyCommand(context: CommandContext): Command {
  const command = newCommand("verify", "verify any certificate; needs no running agent", [
    "quorate cert verify model.cert --members cluster.json",
    "quorate attest verify app.cert --keys keys.json --about app.tgz --says clean --policy '2 of clamav, yara, ann'",
  ])
    .argument("<file>", "from `cert get`, `attest certify`, `gates receipt` or `vote record`")
    .option(
      "--keys <file>",
      "public keys from `quorate attest keys`, from a trusted source; instead of --members",
    )
    .option("--about <thing>", "it must be about this file, or this SHA-256", single)
    .option("--says <text>", "its statements must say this", single)
    .option("--policy <policy>", "its statements must meet this policy", single);
  return context.act(withMembers(command), async (file: string, options: VerifyOptions) => {
    const bytes = readAsUtf8(file);
    const { about, says, policy, members, keys = members } = options;
    if (keys === undefined && bytes.includes('"payloadType"'))
      throw usageFailure(
        "Say whose signatures you trust.",
        "Give --keys with a file from `quorate attest keys`.",
      );
    const expected = {
      sha256: about === undefined ? undefined : (await subjectOf(about, context.interrupts)).sha256,
      says,
      policy: policy === undefined ? undefined : checkPolicy(policy),
    };
    const trusted = { keys: membersFor(keys) };
    const verdict = verifyCertificate(bytes, { ...trusted, ...expected });
    if (verdict.kind === "invalid") {
      throw invalidProof(
        file,
        shownText(verdict.why),
        verifyCertificate(bytes, trusted).kind === "invalid"
          ? "Don't rely on it. Check that the file is complete, and that it was made by these members. Use the keys from its time."
          : "Don't rely on it for that. To see what it does prove, verify it without --about, --says and --policy.",
      );
    }
    const [what = "", ...more] = verdict.of === "decision" ? verdictLines(verdict) : proofLines(verdict);
    const text = verdict.of === "decision" && { text: commandText(verdict) };
    context.result({ file, ...text, ...verdict }, [
      `${context.printers.out.paint("green", "✔")} ${what}`,
      ...more,
    ]);
  });
}

function verdictLines(verdict: Valid): string[] {
  const { group, requestId, signers, sequence } = verdict;
  const asked = requestId === "" ? "" : `, request ${shownText(requestId)}`;
  return [
    `${group} decided: ${commandText(verdict)}`,
    `  signed by ${signers.join(", ")}; batch ${count(sequence)}${asked}`,
    "  As long as less than a third of the members lie, nothing else was decided in its place.",
  ];
}

function commandText(verdict: Valid): string {
  const command = mapCommandIn(verdict);
  return (command && unlessMalformed(() => mapCommandText(command))) ?? shownText(verdict.value);
}

function changesKey(verdict: Valid, key: string): boolean {
  const command = mapCommandIn(verdict);
  const writes = command?.kind === "transact" ? command.writes : [command];
  return writes.some((write) => write && unlessMalformed(() => keysOf(write).includes(key)));
}

function mapCommandIn({ machine, value }: Valid): MapCommand | undefined {
  if (machine !== "map") return undefined;
  const { command } = value as { readonly command: string };
  // Another group may use the name "map" for a machine of its own.
  return unlessMalformed(() => mapCommandCodec.decode(Buffer.from(command, "base64url")));
}

function mapCommandText(command: MapCommand): string {
  switch (command.kind) {
    case "put":
      return recordText(command.record);
    case "delete":
      return `delete ${shownText(decodeText(command.key))}`;
    case "cas":
      return `${recordText(command.record)}, if its version is ${command.expectedVersion}`;
    case "transact": {
      const writes = command.writes.map(mapCommandText).join("; ");
      const conditions = command.compares.map(
        ({ key, expectedVersion }) => `the version of ${shownText(decodeText(key))} is ${expectedVersion}`,
      );
      return conditions.length === 0 ? writes : `if ${conditions.join(" and ")}: ${writes}`;
    }
    default:
      return unreachable(command);
  }
}

function recordText(record: Uint8Array): string {
  return `${shownText(recordKey(record))} = ${shownText(decodeJson(recordValue(record)))}`;
}
