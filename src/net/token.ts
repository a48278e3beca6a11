/** Tokens, with which clients prove a name without a certificate: 32 random bytes. Groups know only their hashes. */
import { createHash, randomBytes } from "node:crypto";
import { badOption } from "../core/arguments.ts";

/** Lets people, and scanners for leaked secrets, recognise a token. */
const tokenStart = "quorate_";
const tokenForm = /^quorate_[0-9a-f]{64}$/;

export function newToken(): string {
  return tokenStart + randomBytes(32).toString("hex");
}

/** Undefined if the text is not a token. White space around it, as from a file, is ignored. */
export function tokenBytes(text: string): Uint8Array | undefined {
  const token = text.trim();
  return tokenForm.test(token) ? Buffer.from(token.slice(tokenStart.length), "hex") : undefined;
}

/** Throws `BAD_OPTION`, which never shows the text: it may be another secret. */
export function checkToken(text: unknown, name: string): Uint8Array {
  const token = typeof text === "string" ? tokenBytes(text) : undefined;
  if (token !== undefined) return token;
  throw badOption(
    `${name} is not a token.`,
    `A token is ${tokenStart} and 64 hexadecimal digits, as \`quorate access token\` prints it.`,
  );
}

/** Throws `BAD_OPTION`. */
export function tokenOfEnvironment(): Uint8Array | undefined {
  const text = process.env["QUORATE_ACCESS_TOKEN"] ?? "";
  return text === "" ? undefined : checkToken(text, "QUORATE_ACCESS_TOKEN");
}

export function hashOfToken(token: Uint8Array): string {
  return createHash("sha256").update(token).digest("hex");
}
