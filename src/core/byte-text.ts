/** Bytes as text, in the forms that our files and proofs use. */
import { MalformedError } from "./errors.ts";

export function toBase64Url(bytes: Uint8Array): string {
  return bytes.toBase64({ alphabet: "base64url", omitPadding: true });
}

/** Reads both alphabets, with or without padding. Throws `MalformedError`, which names `what`. */
export function fromBase64(what: string, given: unknown): Uint8Array {
  const text = typeof given === "string" ? given.replace(/==?$/, "") : "?";
  if (text.length % 4 === 1 || /[^\w+/-]/.test(text)) throw new MalformedError(`${what} is not base64`);
  return Uint8Array.fromBase64(text.replaceAll("-", "+").replaceAll("_", "/"));
}
