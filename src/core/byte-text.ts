/** Bytes as text, for the pure folders, which have no `Buffer`. */
import { MalformedError } from "./errors.ts";
import { decodeText, encodeText } from "./text.ts";

const digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const digitCodes = encodeText(digits);
const urlDigitCodes = encodeText(digits.replace("+/", "-_"));
/** The value of each digit, by its character code. */
const values = Uint8Array.from({ length: 128 }, (_, code) =>
  digits.indexOf(String.fromCharCode(code).replace("-", "+").replace("_", "/")),
);

export function toBase64(bytes: Uint8Array): string {
  return inDigits(bytes, digitCodes).padEnd(Math.ceil(bytes.length / 3) * 4, "=");
}

export function toBase64Url(bytes: Uint8Array): string {
  return inDigits(bytes, urlDigitCodes);
}

/** Collects character codes and makes one string: for a megabyte, appending each digit takes longer than an election timeout. */
function inDigits(bytes: Uint8Array, alphabet: Uint8Array): string {
  const codes = new Uint8Array(Math.ceil(bytes.length / 3) * 4);
  for (let at = 0, to = 0; at < bytes.length; at += 3) {
    const bits = (bytes[at]! << 16) | ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0);
    for (let shift = 18; shift >= 0; shift -= 6) codes[to++] = alphabet[(bits >> shift) & 63]!;
  }
  return decodeText(codes, 0, Math.ceil((bytes.length * 4) / 3));
}

/** Reads both alphabets, with or without padding. Throws `MalformedError`, which names `what`. */
export function fromBase64(what: string, given: unknown): Uint8Array {
  const text = typeof given === "string" ? given.replace(/==?$/, "") : "?";
  if (text.length % 4 === 1 || /[^\w+/-]/.test(text)) throw new MalformedError(`${what} is not base64`);
  const bytes = new Uint8Array(Math.floor((text.length * 3) / 4));
  for (let at = 0; at < bytes.length; at++) {
    const first = Math.floor((at * 4) / 3);
    bytes[at] =
      ((values[text.charCodeAt(first)]! << 6) | values[text.charCodeAt(first + 1)]!) >> (4 - 2 * (at % 3));
  }
  return bytes;
}

export function toHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** The text must be pairs of hexadecimal digits. */
export function fromHex(text: string): Uint8Array {
  return Uint8Array.from(text.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}
