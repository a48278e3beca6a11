/**
 * Hashes and signatures, provided by the host of a core. They are synchronous calls, not effects: a core needs few of them (it
 * verifies a signature only if that could complete a quorum), and each takes less time than handing it to another thread.
 */
import { publicKeyBytes, type AgentId } from "./ids.ts";

/** Length of a SHA-256 hash. */
export const digestBytes = 32;
/** Length of an Ed25519 signature. */
export const signatureBytes = 64;

/** SHA-256 of data that arrives in parts. */
export interface RunningHash {
  add(part: Uint8Array): void;
  /** Call it once, at the end. */
  finish(): Uint8Array;
}

const fieldOrder = 2n ** 255n - 19n;
const ofOrder8 = 0x7a03ac9277fdc74ec6cc392cfa53202a0f67100d760b3cba4fd84d3d706a17c7n;
/** The y coordinates of the eight points of small order. */
const smallOrderPoints = new Set([0n, 1n, fieldOrder - 1n, ofOrder8, fieldOrder - ofOrder8]);

/**
 * Whether these 32 bytes are a valid Ed25519 key. All members must judge each signature alike, whatever library they use, or
 * a Byzantine member could divide them. So there is one rule, which honest signers always meet:
 * - The key is encoded as in RFC 8032 (y below the field's order) and is not a point of small order: for such keys anyone can
 *   forge signatures.
 * - S is below the group's order, and the encoding of S·B - k·A equals R. OpenSSL verifies this way and can't be configured
 *   otherwise. Libraries that multiply by the cofactor accept some more signatures.
 */
export function isSigningKey(key: Uint8Array): boolean {
  let y = 0n;
  for (const byte of key.toReversed()) y = y * 256n + BigInt(byte);
  // The highest bit is the sign of x.
  y = BigInt.asUintN(255, y);
  return key.length === publicKeyBytes && y < fieldOrder && !smallOrderPoints.has(y);
}

export interface Cryptography {
  /** SHA-256 of the concatenated parts. */
  hash(parts: readonly Uint8Array[]): Uint8Array;
  /** This agent's Ed25519 signature (RFC 8032). Deterministic, also across restarts. */
  sign(message: Uint8Array): Uint8Array;
  /** Whether that member signed the message. Never throws, even if the signature is malformed. */
  verify(signer: AgentId, message: Uint8Array, signature: Uint8Array): boolean;
}

/** Creates `hash` and `verify` for these public keys. Node and browsers each have an implementation. */
export type VerifierOf = (keys: ReadonlyMap<AgentId, Uint8Array>) => Pick<Cryptography, "hash" | "verify">;
