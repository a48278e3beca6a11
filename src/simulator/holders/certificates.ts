/**
 * Each agent issues a certificate from its own state, however stale, and the real verifier checks it. Then we seal forged records
 * with the agent's key, which the verifier must reject. None of this draws a random number, so it changes no run.
 */
import {
  sign,
  type StatementContent,
  type JsonObject,
  type SignedEnvelope,
  type SigningKey,
  type Subject,
} from "../../attestation/dsse.ts";
import { statementContent } from "../../attestation/verdict.ts";
import { toBase64Url } from "../../core/byte-text.ts";
import { decodeJson, encodeJson, type Json } from "../../core/json.ts";
import { encodeText } from "../../core/text.ts";
import { type ProofVerdict, verifierWith } from "../../proofs/verify.ts";
import { callBytes } from "../../state/calls.ts";
import { recordQuery, type RecordReply, seal } from "../../state/sealed-records.ts";
import type { Explanation } from "../../state/statements.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { cheapHash, simulatedVerifier } from "../byzantine/simulated-keys.ts";
import { Violation } from "../violation.ts";

/** What all statements in a simulation say. */
export const about: { readonly subject: Subject; readonly says: string } = {
  subject: { name: "release", sha256: "0".repeat(64) },
  says: "clean",
};
const cluster = "0".repeat(32);
const verify = verifierWith(simulatedVerifier);

export function keyOf(name: string): SigningKey {
  const publicKey = cheapHash([encodeText(name)]);
  return { publicKey, sign: (message) => cheapHash([publicKey, message]) };
}

/** A forgery has the key of another `signer`, or another `subject`. */
export function statement(
  by: string,
  verdict: "affirm" | "deny",
  number: number,
  signer: string = by,
  subject: Subject = about.subject,
): SignedEnvelope {
  return sign(statementContent({ ...about, subject, verdict, evidence: [] }, by, number), keyOf(signer));
}

/** The agent's local verdict, from a verified certificate if possible. `forgeries`: lists of statements that must not verify. */
export function verdictOf(
  agent: SimulatedAgent,
  question: JsonObject,
  forgeries: readonly (readonly SignedEnvelope[])[][],
): (Pick<Explanation, "asOf" | "stands" | "needed"> & { readonly isCertified?: true }) | undefined {
  const bytes = agent.queryLocally("statements", callBytes(recordQuery, question));
  if (bytes === undefined) return undefined;
  const reply = decodeJson(bytes) as RecordReply<Explanation>;
  if (!("record" in reply)) return "none" in reply ? reply.none : undefined;
  const { record } = reply;
  const verdict = verified(agent.name, record);
  if (verdict.kind === "invalid" || verdict.of !== "statements")
    throw new Violation("oneVerdict", `the certificate of ${agent.name} fails: ${JSON.stringify(verdict)}`);
  for (const [at, words] of forgeries.entries()) {
    const statements: Json = words.map((signed) => ({ signed }));
    if (verified(agent.name, { ...record, predicate: { ...record.predicate, statements } }).kind === "valid")
      throw new Violation("oneVerdict", `the verifier accepts forgery ${at + 1}`);
  }
  return { ...verdict, needed: 0, isCertified: true };
}

function verified(agent: string, record: StatementContent): ProofVerdict {
  const key = keyOf(agent);
  const agents = [{ id: agent, publicKey: toBase64Url(key.publicKey) }];
  const keys = encodeJson({ cluster, agents, mechanism: "raft" });
  return verify(encodeJson(seal(record, { cluster, group: "main" }, key)), { keys });
}
