/** The one verifier: of decisions, statements, receipts and motions. It needs public keys and nothing else. */
import { contentOf, objectIn, readEnvelope, strictJson, textIn } from "../attestation/dsse.ts";
import type { Policy } from "../attestation/policy.ts";
import type { VerifierOf } from "../core/cryptography.ts";
import { encodeText, limits, MalformedError } from "../core/index.ts";
import { type CertificateVerdict, verifyDecision } from "./decisions.ts";
import { readKeys, sealsOn } from "./keys.ts";
import { fromKeys } from "./roster.ts";
import {
  type ProofSummary,
  motionIn,
  type MotionProof,
  receiptIn,
  type ReceiptProof,
  statementsIn,
  type StatementsProof,
} from "./sealed.ts";

/** What the verifier trusts, and what it expects. Anybody can get a certificate for a policy or a thing of their own choice. */
export interface VerifyOptions {
  /** From someone you trust: a file of `quorate attest keys`, or the `cluster.json` of a PBFT cluster. */
  readonly keys: Uint8Array;
  /** The expected hash of the statements' subject. Without statements: of the action's arguments, or of the motion. */
  readonly sha256?: string | undefined;
  /** It must certify statements that say this. */
  readonly says?: string | undefined;
  /** It must certify statements that meet this policy, too. */
  readonly policy?: Policy | string | undefined;
}

type Decision = Omit<Extract<CertificateVerdict, { kind: "valid" }>, "kind"> & { readonly of: "decision" };

export type ProofVerdict =
  | ({
      readonly kind: "valid";
      /** Check this: the same agents may have several groups. */
      readonly group: string;
      /** The agents that have signed. */
      readonly signers: readonly string[];
      /** In sentences. They quote what clients wrote. */
      readonly proven: readonly string[];
      readonly notProven: readonly string[];
    } & (Decision | StatementsProof | ReceiptProof | MotionProof))
  | { readonly kind: "invalid"; readonly why: string };

export interface Verify {
  /** Accepts only decisions of PBFT. `members`: the bytes of a `cluster.json`, or the result of `roster()`, from someone you trust. */
  (bytes: Uint8Array, options: { readonly members: Uint8Array }): CertificateVerdict;
  /** Accepts every kind of certificate; `of` says which it is. */
  (bytes: Uint8Array, options: VerifyOptions): ProofVerdict;
}

export function verifierWith(verifierOf: VerifierOf): Verify {
  return ((bytes: Uint8Array, options: VerifyOptions | { readonly members: Uint8Array }) => {
    try {
      refuseUnknown(options, "keys" in options ? "keys" : "members");
      if ("keys" in options) return verify(verifierOf, bytes, options);
      refuseExpectations(options);
      return verifyDecision(verifierOf, bytes, options.members);
    } catch (error) {
      if (error instanceof MalformedError) return { kind: "invalid", why: error.message };
      throw error;
    }
  }) as Verify;
}

/** A misspelt expectation would go unchecked. */
function refuseUnknown(options: object, trusted: "keys" | "members"): void {
  const unknown = Object.keys(options).find((name) => ![trusted, "sha256", "says", "policy"].includes(name));
  if (unknown !== undefined)
    throw new MalformedError(
      `the verifier has no option ${unknown}, only ${trusted}, sha256, says and policy`,
    );
}

function verify(verifierOf: VerifierOf, bytes: Uint8Array, options: VerifyOptions): ProofVerdict {
  if (bytes.length > limits.certificateBytesMax)
    throw new MalformedError(`it has more than ${limits.certificateBytesMax} bytes`);
  const file = objectIn("it", strictJson(bytes));
  if (file["kind"] === "certificate") return decisionIn(verifierOf, bytes, options);
  const keys = fromKeys(options.keys, readKeys);
  const envelope = readEnvelope(file);
  const content = contentOf(envelope);
  // Before the signatures: with the keys of another cluster, they would all seem forged.
  if (content.predicate["cluster"] !== keys.cluster.toHex())
    throw new MalformedError("it is of another cluster than the keys given");
  const signers = sealsOn(verifierOf, envelope, keys);
  const read = readers.get(content.type);
  if (read === undefined)
    throw new MalformedError(`this version reads no certificate of the type ${content.type}`);
  const { notProven, ...found } = read({ verifierOf, keys, content, policy: options.policy });
  requireExpected(
    content.subject.sha256,
    found.of === "receipt" ? found.certified : found.of === "statements" ? found : undefined,
    options,
  );
  const trust =
    keys.sealsMin === 1
      ? `that ${signers.join(" or ")} told the truth about the log`
      : "that fewer than a third of the agents lie";
  const group = textIn("group", content.predicate["group"]);
  return { kind: "valid", ...found, group, signers, notProven: [...notProven, trust] };
}

const readers = new Map<
  string,
  (given: Parameters<typeof statementsIn>[0]) => ProofSummary & (StatementsProof | ReceiptProof | MotionProof)
>([
  ["statements", statementsIn],
  ["receipt", receiptIn],
  ["motion", motionIn],
]);

/** `statements`: those that it certifies, or that allowed its action to run. */
function requireExpected(
  own: string,
  statements: StatementsProof | undefined,
  { sha256, says, policy }: VerifyOptions,
): void {
  const hash = statements?.subject.sha256 ?? own;
  if (sha256 !== undefined && sha256.toLowerCase() !== hash)
    throw new MalformedError(`it is about another thing, with the hash ${hash}`);
  if ((says ?? policy) !== undefined && statements === undefined)
    throw new MalformedError("it certifies no statements");
  if (says !== undefined && says !== statements?.says)
    throw new MalformedError("its statements say something else");
}

function decisionIn(verifierOf: VerifierOf, bytes: Uint8Array, options: VerifyOptions): ProofVerdict {
  refuseExpectations(options);
  const verdict = verifyDecision(verifierOf, bytes, options.keys);
  if (verdict.kind === "invalid") return verdict;
  return {
    ...verdict,
    of: "decision",
    proven: [`${verdict.group} decided this, and nothing else in its place`],
    notProven: ["what came of it when it was applied", "that fewer than a third of the agents lie"],
  };
}

/** A decision can meet none of them, and must not pass as if it did. */
function refuseExpectations(options: object): void {
  const { sha256, says, policy }: Partial<VerifyOptions> = options;
  if ((sha256 ?? says ?? policy) !== undefined)
    throw new MalformedError("it certifies a decision, and no statements");
}

/** Merges the signatures of all certificates with the first one's payload. PBFT needs several. Throws `MalformedError`. */
export function mergeCertificates(certificates: readonly Uint8Array[]): Uint8Array {
  const [first, ...others] = certificates.map((bytes) => readEnvelope(strictJson(bytes)));
  if (first === undefined) throw new MalformedError("there is no certificate");
  const all = [first, ...others.filter(({ payload }) => payload === first.payload)].flatMap(
    ({ signatures }) => signatures,
  );
  const signatures = [...new Set(all.map(({ sig }) => sig))].map((sig) => ({ sig }));
  return encodeText(`${JSON.stringify({ ...first, signatures }, undefined, 2)}\n`);
}
