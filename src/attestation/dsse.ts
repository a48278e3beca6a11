/** DSSE envelopes over in-toto statements, signed with Ed25519. `docs/certificates.md` has the format. */
import { fromBase64, toBase64Url } from "../core/byte-text.ts";
import type { VerifierOf } from "../core/cryptography.ts";
import {
  type AgentId,
  concatBytes,
  decodeText,
  encodeText,
  MalformedError,
  utf8Length,
} from "../core/index.ts";
import { canonicalJson, type Json, plainJson } from "../core/json.ts";

export type Envelope = {
  readonly payloadType: string;
  readonly payload: string;
  /** `keyid` is only a hint: nobody has signed it. */
  readonly signatures: readonly { readonly keyid?: string; readonly sig: string }[];
};

/** The artifact that a statement is about. Only its hash identifies it; the name is for people. */
export type Subject = { readonly name: string; readonly sha256: string };

export type JsonObject = { readonly [field: string]: Json };

/** What an in-toto statement says. `type` is the end of one of our predicate types. */
export type StatementContent = {
  readonly subject: Subject;
  readonly type: string;
  readonly predicate: JsonObject;
};

/** An envelope with one signature, and the public key that made it, in base64url. */
export type SignedEnvelope = { readonly key: string; readonly envelope: Envelope };

export interface SigningKey {
  readonly publicKey: Uint8Array;
  sign(message: Uint8Array): Uint8Array;
}

const payloadType = "application/vnd.in-toto+json";
const statementType = "https://in-toto.io/Statement/v1";
const typeStart = "urn:quorate:v1:";
/** Each signature costs one verification per key. */
const signaturesMax = 32;

/** What is signed: DSSE's pre-authentication encoding. */
export function signedBytes(type: string, payload: Uint8Array): Uint8Array {
  return concatBytes([encodeText(`DSSEv1 ${utf8Length(type)} ${type} ${payload.length} `), payload]);
}

/** Equal contents give equal payloads, so the signatures of several agents can be merged. */
export function sign({ subject, type, predicate }: StatementContent, signer: SigningKey): SignedEnvelope {
  const statement = {
    _type: statementType,
    subject: [descriptorOf(subject)],
    predicateType: typeStart + type,
    predicate,
  };
  const payload = encodeText(canonicalJson(statement));
  const key = toBase64Url(signer.publicKey);
  const signatures = [{ keyid: key, sig: signer.sign(signedBytes(payloadType, payload)).toBase64() }];
  return { key, envelope: { payloadType, payload: payload.toBase64(), signatures } };
}

/** Keeps only what we know, in one spelling. Throws `MalformedError`, as do all functions here that read. */
export function readEnvelope(given: Json | undefined): Envelope {
  const { payloadType: type, payload, signatures } = objectIn("the envelope", given);
  if (type !== payloadType) throw new MalformedError(`its payloadType is not ${payloadType}`);
  return {
    payloadType,
    payload: fromBase64("its payload", payload).toBase64(),
    signatures: listIn("signatures", signatures, signaturesMax).map((each) => {
      return { sig: fromBase64("a signature", objectIn("a signature", each)["sig"]).toBase64() };
    }),
  };
}

/** The signature of this key, if the envelope has one. */
export function signatureOf(
  verifierOf: VerifierOf,
  key: Uint8Array,
  envelope: Envelope,
): Envelope["signatures"][number] | undefined {
  const signer = "" as AgentId;
  const { verify } = verifierOf(new Map([[signer, key]]));
  const message = signedBytes(payloadType, fromBase64("its payload", envelope.payload));
  return envelope.signatures.find(({ sig }) => verify(signer, message, fromBase64("a signature", sig)));
}

/** Checks that the key has signed the envelope. */
export function readSigned(verifierOf: VerifierOf, given: Json | undefined): SignedEnvelope {
  const fields = objectIn("what is signed", given);
  const key = fromBase64("the key", fields["key"]);
  const envelope = readEnvelope(fields["envelope"]);
  const signature = signatureOf(verifierOf, key, envelope);
  if (signature === undefined) throw new MalformedError("the key has not signed the envelope");
  return { key: toBase64Url(key), envelope: { ...envelope, signatures: [signature] } };
}

/** Checks no signature. */
export function contentOf({ payload }: Envelope): StatementContent {
  const { _type, subject, predicateType, predicate } = objectIn(
    "its payload",
    strictJson(fromBase64("its payload", payload)),
  );
  if (_type !== statementType) throw new MalformedError(`its payload is no ${statementType}`);
  if (typeof predicateType !== "string" || !predicateType.startsWith(typeStart))
    throw new MalformedError(`its predicateType does not begin with ${typeStart}`);
  // With several subjects it would be unclear whether the predicate holds for each.
  const [only] = listIn("subject", subject, 1);
  return {
    subject: subjectIn(only),
    type: predicateType.slice(typeStart.length),
    predicate: objectIn("its predicate", predicate),
  };
}

export function descriptorOf({ name, sha256 }: Subject): Json {
  return { name, digest: { sha256 } };
}

export function subjectIn(descriptor: Json | undefined): Subject {
  const { name = "", digest } = objectIn("a subject", descriptor);
  return { name: textIn("a subject's name", name), sha256: hashIn(objectIn("a digest", digest)["sha256"]) };
}

export function sha256Of(verifierOf: VerifierOf, bytes: Uint8Array): string {
  return verifierOf(new Map()).hash([bytes]).toHex();
}

/** Refuses a key that an object has twice: programs differ in which one they take, so they would see different statements. */
export function strictJson(bytes: Uint8Array): Json {
  const text = decodeText(bytes).replace(/^\uFEFF/, "");
  let value: Json;
  try {
    value = plainJson(JSON.parse(text));
  } catch {
    throw new MalformedError("it is not JSON, or is nested too deeply");
  }
  if (keysIn(text) !== keysIn(JSON.stringify(value)))
    throw new MalformedError("an object in it has a key twice");
  return value;
}

/** Counts the colons outside of texts. A regular expression would overflow the stack on a long text. */
function keysIn(json: string): number {
  let [count, isInText] = [0, false];
  for (let at = 0; at < json.length; at++) {
    if (json[at] === "\\") at += 1;
    else if (json[at] === '"') isInText = !isInText;
    else if (json[at] === ":" && !isInText) count += 1;
  }
  return count;
}

export function objectIn(what: string, value: Json | undefined): JsonObject {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as JsonObject;
  throw new MalformedError(`${what} is not an object`);
}

export function listIn(what: string, value: Json | undefined, countMax: number): readonly Json[] {
  if (Array.isArray(value) && value.length <= countMax) return value as readonly Json[];
  throw new MalformedError(`${what} is not a list of up to ${countMax}`);
}

export function textIn(what: string, value: Json | undefined): string {
  if (typeof value === "string") return value;
  throw new MalformedError(`${what} is not a text`);
}

export function wholeIn(what: string, value: Json | undefined): number {
  if (Number.isSafeInteger(value) && Number(value) >= 0) return Number(value);
  throw new MalformedError(`${what} is not a whole number from 0 to 2^53 - 1`);
}

export function hashIn(value: Json | undefined): string {
  if (typeof value === "string" && /^[0-9a-f]{64}$/i.test(value)) return value.toLowerCase();
  throw new MalformedError("sha256 is not 64 hexadecimal digits");
}
