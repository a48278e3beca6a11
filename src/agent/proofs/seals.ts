/** An agent signs its groups' records, to attest that they come from the log. */
import { toBase64Url } from "../../core/byte-text.ts";
import { concatBytes, equalBytes, hasAt } from "../../core/bytes.ts";
import { decodeJson, encodeJson, type Json } from "../../core/json.ts";
import type { AnyStateMachine } from "../../core/machine.ts";
import type { Signer } from "../../platform/cryptography.ts";
import { decodeAnswer, encodeRejection } from "../../state/answers.ts";
import { callBytes } from "../../state/calls.ts";
import { decodeQuestion } from "../../state/envelope.ts";
import { recordQuery, type RecordReply, seal } from "../../state/sealed-records.ts";
import { TableMachine } from "../../state/table.ts";

export interface SealOptions {
  readonly cluster: Uint8Array;
  readonly group: string;
  readonly mechanism: string;
  readonly signer: Signer;
  readonly machines: Readonly<Record<string, AnyStateMachine>>;
  /** The group's voters, each with its public key if this agent knows it. */
  readonly members: () => readonly (readonly [id: string, key: Uint8Array | undefined])[];
}

const recordCall = callBytes(recordQuery, undefined);

export function isForRecord(question: Uint8Array): boolean {
  return hasAt(question, 1 + (question[0] ?? 0), recordCall);
}

/** Rewrites the answer to a record query for the client: a certificate replaces the record. */
export function sealed(options: SealOptions, question: Uint8Array, bytes: Uint8Array): Uint8Array {
  const answer = decodeAnswer(bytes);
  if (
    answer.kind !== "answered" ||
    !(options.machines[decodeQuestion(question).machine] instanceof TableMachine)
  )
    return bytes;
  const found = decodeJson(answer.bytes) as RecordReply<Json>;
  // The file of keys lists only the voters, so nobody could verify another agent's signature.
  if ("record" in found && !isVoter(options))
    return encodeRejection(answer.index, "This agent is no voter, so it signs no certificates. Ask a voter.");
  const reply = replyFor(options, found);
  return concatBytes([bytes.subarray(0, bytes.length - answer.bytes.length), encodeJson(reply)]);
}

function isVoter({ members, signer }: SealOptions): boolean {
  return members().some(([, key]) => key !== undefined && equalBytes(key, signer.publicKey));
}

function replyFor(
  { cluster: id, group, mechanism, signer, members }: SealOptions,
  reply: RecordReply<Json>,
): Json {
  const cluster = id.toHex();
  if ("none" in reply) return reply;
  if ("clients" in reply) {
    const agents = members().map(([member, key]) => ({
      id: member,
      publicKey: key === undefined ? null : toBase64Url(key),
    }));
    return { file: { format: 1, cluster, agents, mechanism, clients: reply.clients } };
  }
  return { file: seal(reply.record, { cluster, group }, signer) };
}
